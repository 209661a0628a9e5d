"""What the tool knows about a network plugin. CONTRIBUTING.md describes the hooks."""

from __future__ import annotations

from collections.abc import Callable, Collection, Mapping
from dataclasses import dataclass, field
from typing import Literal

from etcd_renumber.model.addresses import Address
from etcd_renumber.model.cluster_facts import DaemonSet
from etcd_renumber.model.command_pattern import Command
from etcd_renumber.model.nodes import PluginSetup
from etcd_renumber.model.problem import Problem

# A node's addresses, each with the name of its interface.
Interfaces = Collection[tuple[Address, str]]
Hook = Literal[
    "check_node",
    "check_cluster",
    "require_settings",
    "widen",
    "undo_widen",
    "keep_paths",
    "switch",
    "announce",
    "require_paths",
    "release_paths",
    "begin_edits",
    "end_edits",
    "references",
    "narrow",
    "undo_narrow",
    "finish",
    "repair_is_admitted",
    "repair",
    "undo_repair",
]


@dataclass(frozen=True)
class RangeQuery:
    """Where `collect` finds the ranges of pods. A node gets its blocks from a pool."""

    kind: Literal["pool", "block"]
    resource: str
    fields: tuple[str, ...]  # as JSONPaths
    selector: str = ""  # a field selector


@dataclass(frozen=True)
class NetworkPlugin:
    """A network plugin. Without hooks, `switch` only restarts its pod."""

    name: str  # as in change.json; also the prefix of its bash functions
    title: str
    ports: str  # between the nodes
    # For each label of its pods: the type that the CNI configuration then has.
    labels: Mapping[str, str] = field(default_factory=dict)
    # Its type in the CNI configuration is enough to recognise it, even if its pods are unknown.
    recognised_by_cni: bool = False
    # Extended regular expressions for its network devices, and for the variables whose values `collect` may store.
    devices: tuple[str, ...] = ()
    variables: tuple[str, ...] = ()
    range_queries: tuple[RangeQuery, ...] = ()
    # The functions NAME_HOOK in templates/lib/plugins/NAME.sh, each with the commands that it may run.
    hooks: Mapping[Hook, tuple[Command, ...]] = field(default_factory=dict)
    recovery_commands: tuple[Command, ...] = ()
    undo_recovery_commands: tuple[Command, ...] = ()
    page: str = "any_plugin"  # in templates/pages/runbook/plugins/
    # Derives the setup from its DaemonSet, and from the nodes' devices that have an address or are VXLAN tunnels.
    read_setup: Callable[[DaemonSet, Collection[str]], PluginSetup] = lambda agent, devices: PluginSetup()
    # Whether the real program has been moved on a cluster with this setup.
    is_tested: Callable[[PluginSetup], bool] = lambda setup: False
    warnings: Callable[[PluginSetup], tuple[Problem, ...]] = lambda setup: ()
    # Whether a DaemonSet makes it publish an address that the node may not have, such as that of a NAT.
    sets_public_address: Callable[[DaemonSet], bool] = lambda daemon_set: False
    # The settings of its DaemonSet that keep it from starting on a node with these interfaces.
    unmatched_selectors: Callable[[DaemonSet, Interfaces], list[str]] = lambda agent, interfaces: []

    def describe(self, setup: PluginSetup) -> str:
        """Return a name for people, such as "Calico (VXLAN, operator)"."""
        details = ", ".join(filter(None, (setup.mode, "operator" if setup.installer == "operator" else "")))
        return f"{self.title} ({details})" if details else self.title

    def functions(self, setup: PluginSetup) -> dict[str, str]:
        """Return the bash function of each hook. A plugin that switches late can only be restarted."""
        if setup.switches_late:
            return {}
        return {hook: f"{self.name.replace('-', '_')}_{hook}" for hook in self.hooks}


def annotate_node(name_expression: str, json_value: str) -> Command:
    """Return the command that sets an annotation of this host's Node."""
    patch = '{"metadata":{"annotations":{"ANNOTATION":' + json_value + "}}}"
    return Command(
        "node_api PATCH /api/v1/nodes/{node}/status " + patch, placeholders=(("ANNOTATION", name_expression),)
    )
