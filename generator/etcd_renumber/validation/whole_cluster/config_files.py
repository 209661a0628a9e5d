"""Checks for files with an old address that a move of the whole cluster would not update."""

from __future__ import annotations

from collections.abc import Iterator

from etcd_renumber.manifests.kept_values import FilePosition, describe_positions, find_kept_values
from etcd_renumber.model.addresses import Address, addresses_in
from etcd_renumber.model.nodes import NETWORK_KINDS
from etcd_renumber.model.problem import Problem
from etcd_renumber.validation.entries import format_list, host_facts_path, location_of
from etcd_renumber.validation.hosts import api_names_for, hosts_entries
from etcd_renumber.validation.whole_cluster.survey import NodeSurvey


def check_config_files(survey: NodeSurvey) -> Iterator[Problem]:
    """Yield one problem of each kind, for all nodes that have it."""
    yield from check_cloud_init_hosts_file(survey) if survey.mapping.hosts_file else _check_unchanged_hosts_file(survey)
    yield from _check_unsupported_paths(survey)
    yield from _check_manifests(survey)


def _check_unchanged_hosts_file(survey: NodeSurvey) -> Iterator[Problem]:
    stale = [
        (node, about, addresses)
        for node, about in survey.hosts
        if (addresses := survey.departing.intersection(hosts_entries(about)))
    ]
    api_names = [
        (node.name, name)
        for node, about, addresses in stale
        for address in sorted(addresses, key=int)
        for name in api_names_for(about, address)
    ]
    place = location_of(survey.mapping, "hosts_file")
    if api_names:
        fact = (
            f"/etc/hosts on {format_list(host for host, _ in api_names)} leads the API's name {api_names[0][1]} "
            "to an old address"
        )
        hint = "set `hosts_file: true`. Otherwise kubelet and kube-proxy keep that address, and lose the API"
        yield Problem(fact, *place, hint, code="api-name-in-hosts-file")
    elif stale:
        fact = f"/etc/hosts on {format_list(node.name for node, _, _ in stale)} contains old addresses"
        hint = "set `hosts_file: true`, or update the file manually: `check-references` does not pass before that"
        yield Problem(fact, *place, hint, "warning", code="hosts-file-not-updated")


def check_cloud_init_hosts_file(survey: NodeSurvey) -> Iterator[Problem]:
    """Warn if the next boot would undo the edit of /etc/hosts."""
    if names := [node.name for node, about in survey.hosts if about.cloud_init_hosts and node.files_of("hosts")]:
        fact = (
            f"cloud-init writes /etc/hosts on {format_list(names)} at every boot, which can restore the old addresses"
        )
        hint = (
            "after the change, write the lines with the new addresses into /etc/cloud/templates/hosts.*.tmpl. "
            "`manage_etc_hosts: false` in /etc/cloud has no effect if the user data sets that key, as Proxmox's does"
        )
        place = host_facts_path(survey.mapping, names[0])
        yield Problem(fact, place, names[0], hint, "warning", code="hosts-file-from-cloud-init")


def _check_unsupported_paths(survey: NodeSurvey) -> Iterator[Problem]:
    mapping = survey.mapping
    api_moves = bool(mapping.moves() or mapping.api_address)
    edits_network = mapping.host_network == "auto"
    if refused := [
        (node.name, path)
        for node, about in survey.hosts
        for kind, path in about.refused_files
        if ((edits_network and node.moves) if kind in (*NETWORK_KINDS, "resolver") else api_moves)
    ]:
        files = format_list(f"{path} on {name}" for name, path in refused)
        fact = f"the runbook cannot edit files with spaces or control characters in their path: {files}"
        hint = "rename them, then collect the facts again"
        yield Problem(fact, host_facts_path(mapping, refused[0][0]), refused[0][0], hint, code="file-path-unsupported")


def _check_manifests(survey: NodeSurvey) -> Iterator[Problem]:
    """Warn about old addresses of workers or of the API in static pods.

    `move` replaces only the members' addresses there. The files of the endpoint have their own phases.
    """
    mapping = survey.mapping
    others = {old: new for old, new in mapping.all_moves().items() if old in survey.departing}
    for old in mapping.moves():
        others.pop(old, None)
    positions: dict[Address, list[FilePosition]] = {}
    for node in survey.nodes:
        facts = survey.cluster.facts.get(node.name)
        edited = {file.path.rpartition("/")[2] for file in node.files}
        for file, text in facts.manifests.items() if facts else ():
            matches = [(address, line) for address, line in addresses_in(text) if address in others]
            # A token issuer or an image name is meant to stay.
            kept = {value.line for value in find_kept_values(text, others)} if matches else set()
            for address, line in matches:
                if file not in edited and line not in kept:
                    positions.setdefault(address, []).append((node.name, file, line))
    for address, places in positions.items():
        host, file, line = places[0]
        yield Problem(
            f"{address} is left unchanged in {describe_positions(places)}",
            f"{mapping.facts / host / 'manifests' / file}:{line}",
            file,
            f"a pod that connects to it is cut off once it is removed. Use a DNS name there before the change, or "
            f"write {others[address]} after the last step",
            "warning",
            code="manifest-keeps-old-address",
        )
