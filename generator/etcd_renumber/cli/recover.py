"""`etcd-renumber recover`: repairs a cluster whose addresses have already changed. This module has its options."""

from __future__ import annotations

import os
from collections.abc import Sequence
from ipaddress import ip_address, ip_network
from pathlib import Path
from typing import Annotated

import typer

from etcd_renumber.cli.recover_certificates import CertificateRenewal
from etcd_renumber.cli.recover_nodes import NodeRepair
from etcd_renumber.cli.recover_questions import Questions, authenticate_sudo
from etcd_renumber.cli.recover_session import (
    Session,
)
from etcd_renumber.cli.recover_verdict import Verdict
from etcd_renumber.inputs.collect import THIS_MACHINE
from etcd_renumber.model.addresses import Address
from etcd_renumber.model.fact_lines import address_or_none
from etcd_renumber.model.mapping import Network
from etcd_renumber.recovery import history
from etcd_renumber.recovery.history import History
from etcd_renumber.recovery.overrides import (
    PHASE_NAMES,
    PRINTED_ID,
    STEP_NUMBER,
    Overrides,
)

KUBELET_CONF = "/etc/kubernetes/kubelet.conf"


def recover_command(
    hosts: Annotated[
        list[str] | None,
        typer.Option(
            "--host",
            metavar="[USER@]HOST",
            help="A node, at its new address. Repeat it for each node that is not found. On a control plane node, "
            "that node needs no --host.",
        ),
    ] = None,
    assume_yes: Annotated[bool, typer.Option("--yes", help="Ask no questions.")] = False,
    verbose: Annotated[bool, typer.Option("--verbose", help="Print the hosts' output. It is always logged.")] = False,
    render_only: Annotated[
        bool, typer.Option("--render-only", help="Write the change folder, and change nothing.")
    ] = False,
    renew_certificates: Annotated[
        bool,
        typer.Option("--renew-certificates", help="Renew expired certificates without asking. --yes does not do this."),
    ] = False,
    addresses: Annotated[
        list[str] | None,
        typer.Option("--address", metavar="IP", help="The address to use on a node that has several. Repeatable."),
    ] = None,
    api_address: Annotated[
        str | None,
        typer.Option("--api-address", metavar="IP", help="The new address of the API's VIP or load balancer."),
    ] = None,
    moved: Annotated[
        list[str] | None,
        typer.Option(
            history.OPTION,
            metavar="OLD=NEW",
            help="A former address or subnet, and its present one, for the search for references. Repeatable.",
        ),
    ] = None,
    without: Annotated[
        list[str] | None,
        typer.Option("--without", metavar="NAME", help="An etcd member that no longer exists. Repeatable."),
    ] = None,
    allowed_references: Annotated[
        list[str] | None,
        typer.Option(
            "--allow-reference",
            metavar="ID",
            help="Continue although this reference to an old address remains. Repeatable.",
        ),
    ] = None,
    confirmations: Annotated[
        list[str] | None,
        typer.Option(
            "--confirm",
            metavar="N|PHASE",
            help="Confirm the step at which a recovery has stopped, or every step of a phase. Repeatable.",
        ),
    ] = None,
    out: Annotated[
        Path, typer.Option("-o", "--out", metavar="DIR", help="Where to keep the folders of recoveries.")
    ] = Path(),
) -> None:
    """Repair a cluster whose IP addresses have already changed.

    Needs no mapping and no running API. Prints its findings, writes a change folder, asks for confirmation, runs the
    steps and checks the cluster. After an interruption, run it again in the same directory.
    """
    overrides = _parse_overrides(allowed_references or (), confirmations or ())
    stated = _parse_moves(moved or ())
    targets = list(hosts or ())
    if not targets or os.path.lexists(KUBELET_CONF):
        authenticate_sudo()
        targets.insert(0, THIS_MACHINE)
    questions = Questions(assume_yes, [_parse_address(text, "--address") for text in addresses or ()])
    new_api_address = _parse_address(api_address, "--api-address") if api_address else None
    session = Session(questions, out, render_only, overrides, verbose=verbose)
    renewal = CertificateRenewal(session, renew_certificates or None)
    NodeRepair(session, Verdict(session, stated), renewal, targets, new_api_address, without or []).run()


def _parse_address(text: str, option: str) -> Address:
    address = address_or_none(text)
    if address is None or "/" in text:
        raise typer.BadParameter(f"{text!r} is not an IP address", param_hint=option)
    return address


def _parse_moves(texts: Sequence[str]) -> History:
    moves = {}
    networks = []
    for text in texts:
        old, _, new = (part.strip() for part in text.partition("="))
        try:
            if ("/" in old, ":" in old) != ("/" in new, ":" in new) or "%" in text:
                raise ValueError(text)
            if "/" in old:
                networks.append(Network(ip_network(old), ip_network(new)))
            else:
                moves[ip_address(old)] = ip_address(new)
        except ValueError:
            message = f"{text!r} is not a pair such as 192.0.2.7=198.51.100.7 or 192.0.2.0/24=198.51.100.0/24"
            raise typer.BadParameter(message, param_hint=history.OPTION) from None
    if len(moves) + len({network.old for network in networks}) < len(set(texts)):
        raise typer.BadParameter("an old value has two new ones", param_hint=history.OPTION)
    return History(moves, tuple(dict.fromkeys(networks)))


def _parse_overrides(references: Sequence[str], confirmations: Sequence[str]) -> Overrides:
    for text in references:
        if not PRINTED_ID.fullmatch(text):
            raise typer.BadParameter(f"{text!r} is not an ID as a step prints it", param_hint="--allow-reference")
    for text in confirmations:
        if text not in PHASE_NAMES and not STEP_NUMBER.fullmatch(text):
            message = f"{text!r} is neither the number of a step nor one of these phases: {', '.join(PHASE_NAMES)}"
            raise typer.BadParameter(message, param_hint="--confirm")
    return Overrides(tuple(references), tuple(confirmations))
