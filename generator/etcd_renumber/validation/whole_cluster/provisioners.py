"""Warns about programs that keep a node's old address outside the host, and can write it again."""

from __future__ import annotations

from collections.abc import Callable, Iterator

from etcd_renumber.model.host_facts import HostFacts
from etcd_renumber.model.network_obstacles import changing_files
from etcd_renumber.model.problem import Problem
from etcd_renumber.validation.entries import format_list, host_facts_path
from etcd_renumber.validation.whole_cluster.survey import NodeSurvey

DATA_SOURCE_HINT = (
    "after the last step, write the new address, gateway and name servers into its data source: `network-config` for "
    "NoCloud, or `qm set VMID --ipconfig0 ip=ADDRESS/PREFIX,gw=GATEWAY` on Proxmox. There, any change of the cloud-init "
    "settings gives a new instance ID, and new SSH host keys, at the next start"
)


def check_provisioners(survey: NodeSurvey) -> Iterator[Problem]:
    """Yield the warnings for cloud-init and Vagrant."""
    yield from _check_cloud_init(survey)
    if names := _nodes_that_change(survey, lambda about: about.vagrant_files):
        fact = f"Vagrant writes the network configuration of {format_list(names)}, which can restore the old addresses"
        hint = "after the change, write the new ones into the Vagrantfile before any `vagrant up` or `vagrant reload`"
        place = host_facts_path(survey.mapping, names[0])
        yield Problem(fact, place, names[0], hint, "warning", code="network-from-vagrant")


def _check_cloud_init(survey: NodeSurvey) -> Iterator[Problem]:
    cases = {"if the instance ID changes": _nodes_that_change(survey, lambda about: about.cloud_init_per_instance)}
    # With `auto`, this case is an error.
    if survey.mapping.host_network != "auto":
        cases["at any boot"] = _nodes_that_change(survey, lambda about: about.cloud_init_network)
    for when, names in cases.items():
        if names:
            fact = f"cloud-init can restore the old network configuration of {format_list(names)} {when}"
            place = host_facts_path(survey.mapping, names[0])
            yield Problem(fact, place, names[0], DATA_SOURCE_HINT, "warning", code="network-from-cloud-init")


def _nodes_that_change(survey: NodeSurvey, files_of: Callable[[HostFacts], tuple[str, ...]]) -> list[str]:
    return [
        node.name
        for node, about in survey.hosts
        if node.moves and (files := files_of(about)) and changing_files(node, about).intersection(files)
    ]
