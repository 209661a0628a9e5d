"""All network plugins. Those that only need a restart are declared here."""

from __future__ import annotations

from dataclasses import replace

from etcd_renumber.model.command_pattern import Command
from etcd_renumber.model.nodes import PluginSetup
from etcd_renumber.model.topology import Condition
from etcd_renumber.plugins.calico import CALICO
from etcd_renumber.plugins.cilium import CILIUM
from etcd_renumber.plugins.flannel import FLANNEL
from etcd_renumber.plugins.record import Hook, NetworkPlugin

ANTREA = NetworkPlugin(
    "antrea",
    title="Antrea",
    ports="6081/udp (Geneve); 10349/tcp (controller)",
    labels={"component=antrea-agent": "antrea"},
    devices=("antrea-.*",),
)
KUBE_OVN = NetworkPlugin(
    "kube-ovn",
    title="Kube-OVN",
    ports="6081/udp (Geneve); 6641/tcp and 6642/tcp (OVN)",
    labels={"app=kube-ovn-cni": "kube-ovn"},
    devices=("ovn0",),
    # `plan` must always recognise it, because its databases cannot be moved.
    recognised_by_cni=True,
)
WEAVE = NetworkPlugin(
    "weave",
    title="Weave Net",
    ports="6783/tcp, 6783/udp and 6784/udp",
    labels={"name=weave-net": "weave-net"},
    devices=("weave",),
)
KUBE_ROUTER = NetworkPlugin(
    "kube-router",
    title="kube-router",
    ports="179/tcp (BGP) and IP protocol 4",
    labels={"k8s-app=kube-router": "bridge"},
)
UNKNOWN = NetworkPlugin("unknown", title="an unknown plugin", ports="Those of the network plugin")
NO_PLUGIN = NetworkPlugin("", title="none found", ports="", is_tested=lambda setup: True)

# kube-router follows the other products, because it often runs beside one of them, only for network policies.
PLUGINS = (CALICO, FLANNEL, CILIUM, ANTREA, KUBE_OVN, WEAVE, KUBE_ROUTER, UNKNOWN, NO_PLUGIN)

PLUGINS_BY_NAME = {plugin.name: plugin for plugin in PLUGINS}
PLUGINS_BY_LABEL = {label: plugin for plugin in PLUGINS for label in plugin.labels}
PLUGIN_DEVICES = "|".join(device for plugin in PLUGINS for device in plugin.devices)
PLUGIN_VARIABLES = "|".join(variable for plugin in PLUGINS for variable in plugin.variables)
# Lines of "LABEL KIND RESOURCE SELECTOR FIELD..." for collect.sh.
PLUGIN_RANGE_QUERIES = "\n".join(
    " ".join((label, query.kind, query.resource, f"--field-selector={query.selector}", *query.fields))
    for label, plugin in PLUGINS_BY_LABEL.items()
    for query in plugin.range_queries
)


def hook_commands(hook: Hook) -> tuple[Command, ...]:
    """Return the commands of this hook. Each is allowed only in a cluster with its plugin."""
    return tuple(
        replace(command, when=_has_plugin(plugin)) for plugin in PLUGINS for command in plugin.hooks.get(hook, ())
    )


def commands_of_any_plugin(hook: Hook) -> tuple[Command, ...]:
    """Return the commands of a hook that also runs in a recovery, which does not know the plugin."""
    return tuple(command for plugin in PLUGINS for command in plugin.hooks.get(hook, ()))


def functions_of_all_plugins(hook: Hook) -> list[str]:
    """Return the bash functions of such a hook. Each does nothing in a cluster without its plugin."""
    return [plugin.functions(PluginSetup())[hook] for plugin in PLUGINS if hook in plugin.hooks]


def _has_plugin(plugin: NetworkPlugin) -> Condition:
    return lambda topology: topology.plugin == plugin.name
