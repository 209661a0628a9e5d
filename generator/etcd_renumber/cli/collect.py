"""`etcd-renumber collect`: the facts of every host, over ssh."""

from __future__ import annotations

from pathlib import Path
from typing import Annotated

import typer

from etcd_renumber.cli.output import complain, say
from etcd_renumber.inputs.collect import Files, fetch, hosts_of, write
from etcd_renumber.inputs.collect_script import script
from etcd_renumber.inputs.collected_mapping import collected_mapping
from etcd_renumber.inputs.mapping import FILE
from etcd_renumber.inputs.mapping_text import cluster_name
from etcd_renumber.inputs.scaffold import begin
from etcd_renumber.model.change import Problem
from etcd_renumber.model.errors import refusing


def collect(
    mapping: Annotated[
        Path | None, typer.Argument(metavar="MAPPING", help="The mapping.yaml file, or the folder that contains it.")
    ] = None,
    hosts: Annotated[
        list[str] | None,
        typer.Option(
            "--host",
            metavar="[USER@]HOST",
            help="Create the mapping from this etcd host, if there is no mapping yet. Repeat for each host.",
        ),
    ] = None,
    is_script: Annotated[
        bool, typer.Option("--script", help="Print the script that runs on each host, for sites without ssh.")
    ] = False,
) -> None:
    """Collect the facts for `plan` from every host over ssh.

    Reads manifests, a public certificate, addresses and versions. Does not read keys, tokens or kubeconfig files, and
    changes nothing on the hosts.
    """
    if is_script:
        say(script().rstrip("\n"))
        return
    if mapping is None:
        if not hosts:
            raise typer.BadParameter("give a MAPPING, or list the hosts with --host")
        mapping = Path()
    if hosts:
        facts, found, problems = _begin(mapping.parent if mapping.name == FILE else mapping, hosts)
    else:
        facts, targets, members = hosts_of(mapping)
        found, problems = fetch(targets, members)
    for name, files in found.items():
        with refusing(facts / name):
            say(f"{facts / name}: {len(files)} files, {write(facts / name, files)} new or changed")
    complain(problems)
    if problems:
        raise typer.Exit(1)
    say(f"next: {'complete the mapping, then run ' if hosts else ''}etcd-renumber plan {mapping}")


def _begin(folder: Path, hosts: list[str]) -> tuple[Path, dict[str, Files], list[Problem]]:
    """Write a mapping, where any of these hosts has an etcd: the facts folder, the files of each member, what is missing."""
    answers, problems = fetch({host: [host] for host in hosts})
    text, found, missing = collected_mapping(cluster_name(folder), answers)
    if found:
        begin(folder, {FILE: text.encode()})
        say(f"{folder / FILE}: found {len(found)} members; fill in their new addresses and the change ID")
    return folder / "facts", found, problems + missing
