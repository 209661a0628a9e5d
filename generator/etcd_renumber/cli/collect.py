"""`etcd-renumber collect`: collects the facts of every host over SSH."""

from __future__ import annotations

import os
from collections.abc import Collection, Iterator
from dataclasses import replace
from ipaddress import ip_address, ip_network
from pathlib import Path
from typing import Annotated

import typer

from etcd_renumber.cli.password_prompt import with_password
from etcd_renumber.cli.terminal import format_count, print_problems, print_text, show_status
from etcd_renumber.inputs.collect import Files, collect_script_text, fetch, hosts_of, passwords_in, write
from etcd_renumber.inputs.collected_mapping import Destination, complete_draft, is_host_address, open_draft
from etcd_renumber.inputs.discovery import discover
from etcd_renumber.inputs.mapping import FILE
from etcd_renumber.inputs.mapping_text import Draft, cluster_name, mapping_text
from etcd_renumber.inputs.scaffold import write_new_files
from etcd_renumber.model.mapping_types import NAME
from etcd_renumber.model.problem import Problem, Refused, refuse_os_errors

COLLECT_STATUS = "collecting facts over SSH"


def collect_command(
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
    cutover: Annotated[
        bool,
        typer.Option(
            "--cutover", help="With --to: the nodes cannot be in both networks at once, so plan to shut them down."
        ),
    ] = False,
    print_script: Annotated[
        bool, typer.Option("--script", help="Print the script that runs on each host, for sites without ssh.")
    ] = False,
) -> None:
    """Collect the facts for `plan` from every host over ssh.

    Reads manifests, a public certificate, addresses and versions. Of other configuration files it reads only checksums
    and addresses. Does not copy keys, tokens or kubeconfig files, and changes nothing on the hosts.
    """
    destination = _parse_destination(to, gateway, cutover)
    if not hosts and (to, change) != (None, None):
        raise typer.BadParameter("--to and --change are for a new mapping, so they need --host")
    if change is not None and not NAME.fullmatch(change):
        hint = "use at most 63 letters, digits, dots, underscores and hyphens"
        raise typer.BadParameter(f"{change!r} is not a valid ID; {hint}", param_hint="--change")

    if print_script:
        print_text(collect_script_text().rstrip("\n"))
    elif hosts:
        folder = mapping or Path()
        _create_mapping(folder.parent if folder.name == FILE else folder, hosts, destination, change or "")
    elif mapping:
        _refresh_facts(mapping)
    else:
        raise typer.BadParameter("give a MAPPING, or a host of the cluster with --host")


def _parse_destination(to: str | None, gateway: str | None, cutover: bool) -> Destination | None:
    """Return the values of --to, --gateway and --cutover, or None without --to."""
    if to is None:
        if gateway is not None or cutover:
            raise typer.BadParameter("this option needs --to", param_hint="--cutover" if cutover else "--gateway")
        return None
    try:
        subnet = ip_network(to)
    except ValueError:
        subnet = None
    if subnet is None or "/" not in to or "%" in to:
        hint = "write its first address and its prefix length, such as 192.168.110.0/24"
        raise typer.BadParameter(f"{to!r} is not a subnet; {hint}", param_hint="--to")
    if gateway is None:
        return Destination(subnet, cutover=cutover)
    try:
        address = ip_address(gateway)
    except ValueError:
        raise typer.BadParameter(f"{gateway!r} is not an IP address", param_hint="--gateway") from None
    if not is_host_address(address, subnet):
        raise typer.BadParameter(f"{address} is not the address of a host in {subnet}", param_hint="--gateway")
    return Destination(subnet, address, cutover)


def _refresh_facts(mapping: Path) -> None:
    """Collect the facts of the hosts in an existing mapping."""
    hosts = hosts_of(mapping)
    with show_status(COLLECT_STATUS):
        files_by_host, problems = with_password(lambda: fetch(hosts.targets, hosts.members, hosts.workers))
    _store_facts(hosts.facts, files_by_host, hosts.workers)
    problems = problems + passwords_in(files_by_host, hosts.facts)
    _print_outcome(problems, f"etcd-renumber plan {mapping}")


def _create_mapping(folder: Path, targets: list[str], destination: Destination | None, change_id: str) -> None:
    """Discover the cluster of these hosts, and write its mapping and its facts."""
    if os.path.lexists(folder / FILE):
        hint = f"to collect its facts again, run `etcd-renumber collect {folder}`. For a new mapping, remove it first"
        raise Refused(Problem("this file already exists", str(folder / FILE), hint=hint, code="file-exists"))
    with show_status(COLLECT_STATUS):
        cluster, problems, discovered_host_problems = with_password(lambda: discover(targets))
    if not cluster.members:
        print_problems(problems)
        raise typer.Exit(1)

    if destination:
        draft = complete_draft(cluster_name(folder), change_id, cluster, destination)
    else:
        draft = open_draft(cluster_name(folder), change_id, cluster)
        discovered_host_problems = [replace(problem, severity="warning") for problem in discovered_host_problems]
    write_new_files(folder, {FILE: mapping_text(draft).encode()})
    files_by_host = {host.name: host.files for host in cluster.hosts if host.files}
    _store_facts(folder / "facts", files_by_host, {worker.name for worker in cluster.workers})
    print_text(f"{folder / FILE}: " + "\n  ".join(_summarize_draft(draft)))

    missing_values = []
    if not destination:
        missing_values.append("the new addresses")
    if not change_id:
        missing_values.append("the change ID")
    if missing_values:
        next_step = f"fill in {' and '.join(missing_values)}, then run etcd-renumber plan {folder}"
    else:
        next_step = f"read the mapping, then run etcd-renumber render {folder}"
    problems += [*discovered_host_problems, *passwords_in(files_by_host, folder / "facts")]
    _print_outcome(problems, next_step, retry_command=f"etcd-renumber collect {folder}")


def _summarize_draft(draft: Draft) -> Iterator[str]:
    """Yield the lines that describe a new mapping."""
    servers = format_count(len(draft.members), "member")
    if draft.control_plane:
        servers += f", {format_count(len(draft.control_plane), 'control plane node')} without etcd"
    yield f"found {servers} and {format_count(len(draft.workers), 'worker')}"
    if not draft.networks:
        return
    network = draft.networks[0]
    hosts = (*draft.members, *draft.control_plane, *draft.workers)
    moving_count = sum(host.old != host.new for host in hosts)
    yield f"{network.old} -> {network.new}: {moving_count} of {format_count(len(hosts), 'node')}"
    if draft.api_address:
        yield f"API address: {draft.api_address.old} -> {draft.api_address.new}"
    setting = f"host_network: {draft.settings['host_network']}"
    comment = draft.comments.get("host_network")
    yield f"{setting}. {comment}" if comment else setting


def _store_facts(facts: Path, files_by_host: dict[str, Files], workers: Collection[str]) -> None:
    """Write the files of each host. Print one line for each member, and one for all workers."""
    worker_count = 0
    changed_worker_count = 0
    for name, files in files_by_host.items():
        with refuse_os_errors(facts / name):
            changed_file_count = write(facts / name, files)
        if name in workers:
            worker_count += 1
            if changed_file_count:
                changed_worker_count += 1
        else:
            print_text(f"{facts / name}: {len(files)} files, {changed_file_count} new or changed")
    if worker_count:
        all_workers = format_count(worker_count, "worker")
        print_text(f"{facts}: host.txt of {all_workers}, {changed_worker_count} new or changed")


def _print_outcome(problems: list[Problem], next_step: str, retry_command: str = "") -> None:
    """Print the problems and the next step. Exit with status 1 if there is an error."""
    print_problems(problems)
    if any(problem.severity == "error" for problem in problems):
        if retry_command:
            print_text(f"next: correct the errors above, then run {retry_command}")
        raise typer.Exit(1)
    print_text(f"next: {next_step}")
