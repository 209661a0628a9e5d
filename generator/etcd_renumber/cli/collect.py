"""`etcd-renumber collect`: the facts of every host, over ssh."""

from __future__ import annotations

import os
from collections.abc import Collection, Iterator
from dataclasses import replace
from ipaddress import ip_address, ip_network
from pathlib import Path
from typing import Annotated

import typer

from etcd_renumber.cli.output import complain, say, status
from etcd_renumber.inputs.collect import Files, fetch, hosts_of, passwords_in, write
from etcd_renumber.inputs.collect_script import script
from etcd_renumber.inputs.collected_mapping import Destination, complete_draft, is_host_address, open_draft
from etcd_renumber.inputs.discovery import discover
from etcd_renumber.inputs.mapping import FILE
from etcd_renumber.inputs.mapping_text import Draft, cluster_name, mapping_text
from etcd_renumber.inputs.scaffold import begin
from etcd_renumber.model.mapping_types import NAME
from etcd_renumber.model.problem import Problem, Refused, refusing

COLLECTING = "collecting facts over SSH"


def collect(
    mapping: Annotated[
        Path | None, typer.Argument(metavar="MAPPING", help="The mapping.yaml file, or the folder that contains it.")
    ] = None,
    hosts: Annotated[
        list[str] | None,
        typer.Option(
            "--host",
            metavar="[USER@]HOST",
            help="Create the mapping from this etcd host. The other members and the workers are found from it, and "
            "reached as the same user. Repeat it for members that need another SSH target.",
        ),
    ] = None,
    to: Annotated[
        str | None,
        typer.Option(
            "--to",
            metavar="CIDR",
            help="Write a complete mapping that moves the cluster to this subnet. Each address keeps its host part.",
        ),
    ] = None,
    gateway: Annotated[
        str | None, typer.Option("--gateway", metavar="IP", help="The default gateway in the subnet of --to.")
    ] = None,
    change: Annotated[
        str | None, typer.Option("--change", metavar="ID", help="The ID of the change ticket, for the new mapping.")
    ] = None,
    is_script: Annotated[
        bool, typer.Option("--script", help="Print the script that runs on each host, for sites without ssh.")
    ] = False,
) -> None:
    """Collect the facts for `plan` from every host over ssh.

    Reads manifests, a public certificate, addresses and versions. Of other configuration files it reads only checksums
    and addresses. Does not copy keys, tokens or kubeconfig files, and changes nothing on the hosts.
    """
    destination = _destination(to, gateway)
    if not hosts and (to, change) != (None, None):
        raise typer.BadParameter("--to and --change are for a new mapping, so they need --host")
    if change is not None and not NAME.fullmatch(change):
        hint = "use at most 63 letters, digits, dots, underscores and hyphens"
        raise typer.BadParameter(f"{change!r} is not a valid ID; {hint}", param_hint="--change")

    if is_script:
        say(script().rstrip("\n"))
    elif hosts:
        folder = mapping or Path()
        _begin(folder.parent if folder.name == FILE else folder, hosts, destination, change or "")
    elif mapping:
        _refresh(mapping)
    else:
        raise typer.BadParameter("give a MAPPING, or a host of the cluster with --host")


def _destination(to: str | None, gateway: str | None) -> Destination | None:
    if to is None:
        if gateway is not None:
            raise typer.BadParameter("it needs --to", param_hint="--gateway")
        return None
    try:
        subnet = ip_network(to)
    except ValueError:
        subnet = None
    if subnet is None or "/" not in to or "%" in to:
        hint = "write its first address and its prefix length, such as 192.168.110.0/24"
        raise typer.BadParameter(f"{to!r} is not a subnet; {hint}", param_hint="--to")
    if gateway is None:
        return Destination(subnet)
    try:
        address = ip_address(gateway)
    except ValueError:
        raise typer.BadParameter(f"{gateway!r} is not an IP address", param_hint="--gateway") from None
    if not is_host_address(address, subnet):
        raise typer.BadParameter(f"{address} is not the address of a host in {subnet}", param_hint="--gateway")
    return Destination(subnet, address)


def _refresh(mapping: Path) -> None:
    """Collect the facts of the hosts in a mapping."""
    hosts = hosts_of(mapping)
    with status(COLLECTING):
        found, problems = fetch(hosts.targets, hosts.members, hosts.workers)
    _store(hosts.facts, found, hosts.workers)
    _finish(problems + passwords_in(found, hosts.facts), f"etcd-renumber plan {mapping}")


def _begin(folder: Path, targets: list[str], destination: Destination | None, change: str) -> None:
    """Find the cluster of these hosts, and write its mapping and its facts."""
    if os.path.lexists(folder / FILE):
        hint = f"to collect its facts again, run `etcd-renumber collect {folder}`. For a new mapping, remove it first"
        raise Refused(Problem("this file already exists", str(folder / FILE), hint=hint, code="file-exists"))
    with status(COLLECTING):
        found, problems, of_discovered = discover(targets)
    if not found.members:
        complain(problems)
        raise typer.Exit(1)

    if destination:
        draft = complete_draft(cluster_name(folder), change, found, destination)
    else:
        draft = open_draft(cluster_name(folder), change, found)
        of_discovered = [replace(problem, severity="warning") for problem in of_discovered]
    begin(folder, {FILE: mapping_text(draft).encode()})
    files = {host.name: host.files for host in found.hosts if host.files}
    _store(folder / "facts", files, {worker.name for worker in found.workers})
    say(f"{folder / FILE}: " + "\n  ".join(_summary(draft)))

    if destination and change:
        next_step = f"read the mapping, then run etcd-renumber render {folder}"
    else:
        missing = [*([] if destination else ["the new addresses"]), *([] if change else ["the change ID"])]
        next_step = f"fill in {' and '.join(missing)}, then run etcd-renumber plan {folder}"
    problems += [*of_discovered, *passwords_in(files, folder / "facts")]
    _finish(problems, next_step, f"etcd-renumber collect {folder}")


def _summary(draft: Draft) -> Iterator[str]:
    yield f"found {_count(len(draft.members), 'member')} and {_count(len(draft.workers), 'worker')}"
    if not draft.networks:
        return
    hosts = (*draft.members, *draft.workers)
    moving = sum(host.old != host.new for host in hosts)
    yield f"{draft.networks[0].old} -> {draft.networks[0].new}: {moving} of {_count(len(hosts), 'node')}"
    if draft.api_address:
        yield f"API address: {draft.api_address.old} -> {draft.api_address.new}"
    yield ". ".join(
        filter(None, (f"host_network: {draft.settings['host_network']}", draft.comments.get("host_network")))
    )


def _store(facts: Path, found: dict[str, Files], workers: Collection[str]) -> None:
    """Write the files of each host. Print one line for each member, and one for all workers."""
    changed = {}
    for name, files in found.items():
        with refusing(facts / name):
            changed[name] = write(facts / name, files)
        if name not in workers:
            say(f"{facts / name}: {len(files)} files, {changed[name]} new or changed")
    if of_workers := [count for name, count in changed.items() if name in workers]:
        say(f"{facts}: host.txt of {_count(len(of_workers), 'worker')}, {sum(map(bool, of_workers))} new or changed")


def _finish(problems: list[Problem], next_step: str, retry: str = "") -> None:
    complain(problems)
    if any(problem.severity == "error" for problem in problems):
        if retry:
            say(f"next: correct the errors above, then run {retry}")
        raise typer.Exit(1)
    say(f"next: {next_step}")


def _count(number: int, noun: str) -> str:
    return f"{number} {noun}{'' if number == 1 else 's'}"
