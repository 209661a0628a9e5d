"""Rules over files with an old address that a move of the whole cluster would leave as they are."""

from __future__ import annotations

from collections.abc import Iterator

from etcd_renumber.manifests.kept import Place, where
from etcd_renumber.manifests.renumber import kept_in
from etcd_renumber.model.addresses import addresses_in
from etcd_renumber.model.change import Address
from etcd_renumber.model.nodes import NETWORK_KINDS
from etcd_renumber.model.problem import Problem
from etcd_renumber.validation.entries import host_file, listed, location
from etcd_renumber.validation.hosts_file import api_names_for, hosts_entries
from etcd_renumber.validation.survey import Survey


def config_file_rules(survey: Survey) -> Iterator[Problem]:
    """Yield one problem of each kind, for all nodes that have it."""
    yield from hosts_file_rewritten(survey) if survey.mapping.hosts_file else _hosts_file_unchanged(survey)
    yield from _files_out_of_reach(survey)
    yield from _manifests(survey)


def _hosts_file_unchanged(survey: Survey) -> Iterator[Problem]:
    stale = [
        (node, about, found)
        for node, about in survey.hosts
        if (found := survey.departing.intersection(hosts_entries(about)))
    ]
    api_names = [
        (node.name, name)
        for node, about, found in stale
        for address in sorted(found, key=int)
        for name in api_names_for(about, address)
    ]
    place = location(survey.mapping, "hosts_file")
    if api_names:
        fact = (
            f"/etc/hosts on {listed(host for host, _ in api_names)} leads the API's name {api_names[0][1]} to an old "
            "address"
        )
        hint = "set `hosts_file: true`. Otherwise kubelet and kube-proxy keep that address, and lose the API"
        yield Problem(fact, *place, hint, code="api-name-in-hosts-file")
    elif stale:
        fact = f"/etc/hosts on {listed(node.name for node, _, _ in stale)} contains old addresses"
        hint = "set `hosts_file: true`, or update the file manually: `check-references` does not pass before that"
        yield Problem(fact, *place, hint, "warning", code="hosts-file-not-updated")


def hosts_file_rewritten(survey: Survey) -> Iterator[Problem]:
    """Warn if the next boot would undo the edit of /etc/hosts."""
    if names := [node.name for node, about in survey.hosts if about.cloud_init_hosts and node.files_of("hosts")]:
        fact = f"cloud-init writes /etc/hosts on {listed(names)} at every boot, which can restore the old addresses"
        hint = "set `manage_etc_hosts: false` for cloud-init, or update its template in /etc/cloud/templates"
        place = host_file(survey.mapping, names[0])
        yield Problem(fact, place, names[0], hint, "warning", code="hosts-file-from-cloud-init")


def _files_out_of_reach(survey: Survey) -> Iterator[Problem]:
    mapping = survey.mapping
    api_moves = bool(mapping.moves() or mapping.api_address)
    edits_network = mapping.host_network == "auto"
    if refused := [
        (node.name, path)
        for node, about in survey.hosts
        for kind, path in about.refused_files
        if ((edits_network and node.moves) if kind in NETWORK_KINDS else api_moves)
    ]:
        files = listed(f"{path} on {name}" for name, path in refused)
        fact = f"the runbook cannot edit files with blanks or control characters in their path: {files}"
        hint = "rename them, then collect the facts again"
        yield Problem(fact, host_file(mapping, refused[0][0]), refused[0][0], hint, code="file-path-unsupported")


def _manifests(survey: Survey) -> Iterator[Problem]:
    """`move` replaces only the members' addresses in static pods. The files of the endpoint have their own phases."""
    mapping = survey.mapping
    others = {old: new for old, new in mapping.all_moves().items() if old in survey.departing}
    for old in mapping.moves():
        others.pop(old, None)
    found: dict[Address, list[Place]] = {}
    for node in survey.nodes:
        facts = survey.cluster.facts.get(node.name)
        edited = {file.path.rpartition("/")[2] for file in node.files}
        for file, text in facts.manifests.items() if facts else ():
            matches = [(address, line) for address, line in addresses_in(text) if address in others]
            # A token issuer or an image name is meant to stay.
            kept = {one.line for one in kept_in(text, others)} if matches else set()
            for address, line in matches:
                if file not in edited and line not in kept:
                    found.setdefault(address, []).append((node.name, file, line))
    for address, places in found.items():
        host, file, line = places[0]
        yield Problem(
            f"{address} is left unchanged in {where(places)}",
            f"{mapping.facts / host / 'manifests' / file}:{line}",
            file,
            f"a pod that connects to it is cut off once it is removed. Use a DNS name there before the change, or "
            f"write {others[address]} after the last step",
            "warning",
            code="manifest-keeps-old-address",
        )
