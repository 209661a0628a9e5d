"""Checks the mapping's `name_servers`, and reports the name servers that the nodes may lose."""

from __future__ import annotations

from collections.abc import Iterator

from etcd_renumber.model.addresses import Address
from etcd_renumber.model.mapping import NameServer
from etcd_renumber.model.name_servers import affected_name_servers
from etcd_renumber.model.problem import Problem
from etcd_renumber.validation.entries import format_list, location_of
from etcd_renumber.validation.whole_cluster.survey import NodeSurvey


def check_name_servers(survey: NodeSurvey) -> Iterator[Problem]:
    """Yield the problems of each entry, and one for each name server that is left behind."""
    yield from _check_entries(survey)
    yield from _check_kept_servers(survey)


def _check_entries(survey: NodeSurvey) -> Iterator[Problem]:
    mapping = survey.mapping
    in_use = {server for node in survey.nodes for server in node.name_servers}
    for number, network in enumerate(mapping.networks):
        for position, server in enumerate(network.name_servers):
            where = location_of(mapping, f"networks.{number}.name_servers.{position}")
            if reason := _reason_against(server, mapping.name_server_moves(), survey.departing):
                fact = f"the name server {server.old} cannot become {server.new}: {reason}"
                yield Problem(fact, *where, "correct or remove this entry", code="name-server-invalid")
            elif server.old not in in_use:
                fact = f"the facts show no node that uses the name server {server.old}, so no step replaces it"
                hint = "correct or remove this entry. If an earlier release collected the facts, collect them again"
                yield Problem(fact, *where, hint, "warning", code="name-server-unused")


def _reason_against(server: NameServer, moves: dict[Address, Address], departing: frozenset[Address]) -> str:
    new = server.new
    if new.version != server.old.version:
        return "their IP versions differ"
    if new.is_loopback or new.is_unspecified or new.is_multicast:
        return "pods cannot reach that address"
    if moves[server.old] != new:
        return f"another entry replaces it with {moves[server.old]}"
    if new in moves or new in departing:
        return "that is an old address in this mapping"
    return ""


def _check_kept_servers(survey: NodeSurvey) -> Iterator[Problem]:
    mapping = survey.mapping
    where = location_of(mapping, "networks" if mapping.networks else "members")
    for use in affected_name_servers(survey.nodes, mapping):
        if use.new:
            continue
        fact = f"no step replaces the name server {use.old} of {format_list(use.nodes)}, which is in the old network"
        remedy = f"add `name_servers: [{{old: {use.old}, new: ADDRESS}}]` to the entry in `networks`"
        if use.old in mapping.name_server_moves():
            remedy = "replace it yourself: the runbook does not change the network of a node that stays"
        hint = f"make sure that it stays reachable, or {remedy}"
        yield Problem(fact, *where, hint, "warning" if use.old in survey.departing else "note", code="old-name-server")
