"""Warns about programs that keep a node's old address outside the host, and can write it again."""

from __future__ import annotations

from collections.abc import Callable, Iterator

from etcd_renumber.model.host_facts import HostFacts
from etcd_renumber.model.network_obstacles import changing_files
from etcd_renumber.model.problem import Problem
from etcd_renumber.validation.entries import format_list, host_facts_path
from etcd_renumber.validation.whole_cluster.survey import NodeSurvey


def check_provisioners(survey: NodeSurvey) -> Iterator[Problem]:
    """Yield one warning for each program."""
    if names := _nodes_that_change(survey, lambda about: about.vagrant_files):
        fact = f"Vagrant writes the network configuration of {format_list(names)}, which can restore the old addresses"
        hint = "after the change, write the new ones into the Vagrantfile before any `vagrant up` or `vagrant reload`"
        place = host_facts_path(survey.mapping, names[0])
        yield Problem(fact, place, names[0], hint, "warning", code="network-from-vagrant")


def _nodes_that_change(survey: NodeSurvey, files_of: Callable[[HostFacts], tuple[str, ...]]) -> list[str]:
    return [
        node.name
        for node, about in survey.hosts
        if node.moves and (files := files_of(about)) and changing_files(node, about).intersection(files)
    ]
