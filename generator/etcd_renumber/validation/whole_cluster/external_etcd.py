"""Checks a move of the whole cluster in which etcd and kube-apiserver do not run on the same hosts."""

from __future__ import annotations

from collections.abc import Iterator

from etcd_renumber.manifests.apiserver import address_of, servers_in_flags
from etcd_renumber.model.addresses import addresses_in
from etcd_renumber.model.endpoint_drivers import ENDPOINT_KINDS
from etcd_renumber.model.problem import Problem
from etcd_renumber.planning.host_layout import api_flags
from etcd_renumber.validation.entries import format_list, host_facts_path
from etcd_renumber.validation.whole_cluster.survey import NodeSurvey

TWO_CHANGES_HINT = (
    "move only the members first, as docs/guides/external-etcd.md describes. Then move the other hosts in a second "
    "change, with `stays: true` for the members"
)


def check_etcd_clients(survey: NodeSurvey) -> Iterator[Problem]:
    """Report each API server without a local member that would lose etcd in the order of planning/order.py."""
    mapping = survey.mapping
    if not mapping.moving_members:
        return
    for node in mapping.control_plane:
        facts = survey.cluster.facts[node.name]
        listed = set(map(address_of, servers_in_flags(api_flags(facts))))
        where = (str(facts.folder / "manifests"), "etcd-servers")
        subject = f"kube-apiserver on {node.name}"
        if node.stays:
            fact = f"{node.name} keeps its address, so no step would give its kube-apiserver the new addresses of etcd"
            yield Problem(fact, *where, TWO_CHANGES_HINT, code="control-plane-stays")
        elif len(mapping.members) == 1:
            fact = f"{subject} would have no etcd from the move of the only member until its own move"
            yield Problem(fact, *where, TWO_CHANGES_HINT, code="single-external-member")
        elif missing := [member.name for member in mapping.members if member.old not in listed]:
            fact = f"{subject} could lose etcd during the move, because --etcd-servers lacks {format_list(missing)}"
            hint = "add every member's present address to the flag, one host at a time, then collect the facts again"
            yield Problem(fact, *where, hint, code="etcd-servers-incomplete")


def check_etcd_overrides(survey: NodeSurvey) -> Iterator[Problem]:
    """Report each API server that uses a second etcd on a host that moves."""
    moving = {member.old for member in survey.mapping.moving_members}
    for node in survey.mapping.control_plane:
        facts = survey.cluster.facts[node.name]
        overrides = api_flags(facts).get("etcd-servers-overrides", "")
        if any(address in moving for address, _ in addresses_in(overrides)):
            where = (str(facts.folder / "manifests"), "etcd-servers")
            fact = f"--etcd-servers-overrides on {node.name} contains the old address of a member"
            hint = "a second etcd on the members' hosts is not supported. Remove it and the flag for the change"
            yield Problem(fact, *where, hint, code="etcd-servers-overrides")


def check_etcd_hosts(survey: NodeSurvey) -> Iterator[Problem]:
    """Report load balancers and VIPs on hosts that are no Kubernetes nodes. Their phases need a client of the API."""
    for node in survey.nodes:
        if not node.is_kubernetes_node and (files := node.files_of(*ENDPOINT_KINDS)):
            fact = f"{node.name} is not a Kubernetes node, but runs a load balancer or a VIP manager: {files[0].path}"
            hint = (
                "the runbook cannot test the API from this host, so it does not edit that file. Move the program to "
                "a node or to a machine outside the cluster, then collect the facts again"
            )
            place = host_facts_path(survey.mapping, node.name)
            yield Problem(fact, place, node.name, hint, code="endpoint-on-etcd-host")
