"""The prompts of `etcd-renumber recover`. Without a terminal, the options must give the answers."""

from __future__ import annotations

import os
import sys
from collections.abc import Sequence
from dataclasses import replace

import typer

from etcd_renumber.cli.password_prompt import with_password
from etcd_renumber.cli.terminal import print_text
from etcd_renumber.inputs.collect import THIS_MACHINE, TIMEOUT_SECONDS, run_at_new_address
from etcd_renumber.inputs.discovery import as_same_user
from etcd_renumber.model.addresses import Address
from etcd_renumber.model.fact_lines import address_or_none
from etcd_renumber.model.mapping_types import SSH_TARGET
from etcd_renumber.model.problem import Problem, Refused
from etcd_renumber.recovery.addresses import candidate_addresses
from etcd_renumber.recovery.hosts import MissingNode, RecoverySurvey, SurveyedHost


class Questions:
    """Asks each question once. `addresses` are the values of --address."""

    def __init__(self, assume_yes: bool, addresses: Sequence[Address]) -> None:
        self.assume_yes = assume_yes
        self._can_ask = has_terminal() and not assume_yes
        self.chosen_addresses = list(addresses)
        self._prompted_nodes: set[str] = set()

    def confirm(self, question: str) -> bool:
        """Return whether the user agrees. Without a terminal, only --yes counts as agreement."""
        return self.assume_yes or (self._can_ask and typer.confirm(question))

    def consents_to_relax_webhooks(self) -> bool:
        """Return whether the user agrees at the terminal. --yes is not that consent."""
        return self._can_ask and typer.confirm(
            "Relax the webhook named above, and any other that is down and blocks the recovery? "
            "Writes of all users pass them unchecked until the recovery restores them."
        )

    def consents_to_renew_certificates(self) -> bool:
        """Return whether the user agrees at the terminal. --yes is not that consent."""
        return self._can_ask and typer.confirm(
            "A renewal keeps the keys, saves the old files, and restarts kubelet and the\n"
            "programs that use the certificates. It also covers nodes that are found later.\n"
            "Renew the certificates for one year?"
        )

    def choose_addresses(self, survey: RecoverySurvey) -> dict[str, Address]:
        """Return the address that each node will use. Raises Refused with every node for which that is unclear."""
        survey = replace(survey, chosen=frozenset(self.chosen_addresses))
        addresses = {}
        problems = []
        for host in survey.hosts:
            choices = candidate_addresses(survey, host)
            if len(choices) == 1:
                addresses[host.name] = choices[0]
            elif choices and self._can_ask:
                addresses[host.name] = self._ask_for_address(host, choices)
            elif choices:
                message = f"{host.name} has several addresses: {', '.join(map(str, choices))}"
                hint = "add --address with the one on which the other nodes reach it"
                problems.append(Problem(message, host.place, hint=hint, code="several-addresses"))
            else:
                message = f"{host.name} has no IPv{survey.version} address"
                problems.append(Problem(message, host.place, hint="connect it to its network", code="no-address"))
        if problems:
            raise Refused(*problems)
        return addresses

    def _ask_for_address(self, host: SurveyedHost, choices: Sequence[Address]) -> Address:
        print_text(f"{host.name} has several addresses:")
        for interface, device in host.about.interfaces:
            if interface.ip in choices:
                print_text(f"  {interface.ip} on {device}")
        while True:
            address = address_or_none(typer.prompt("On which one do the other nodes reach it?"))
            if address is not None and address in choices:
                self.chosen_addresses.append(address)
                return address
            print_text("Type one of the addresses above.")

    def ask_for_targets(self, survey: RecoverySurvey, nodes: Sequence[MissingNode]) -> list[str]:
        """Return the SSH targets that the user gives for these nodes."""
        if not self._can_ask:
            return []
        targets = []
        for node in nodes:
            if node.name in self._prompted_nodes:
                continue
            self._prompted_nodes.add(node.name)
            if answer := _ask_for_target(node):
                targets.append(answer if "@" in answer else as_same_user(survey.login, answer))
        return targets


def _ask_for_target(node: MissingNode) -> str:
    """Return a valid SSH target for this node, or "" if the user gives none."""
    question = f"{node.name} was not found. Type its new address as [USER@]HOST, or press Enter to continue without it"
    while True:
        answer: str = typer.prompt(question, "", show_default=False).strip()
        if not answer or SSH_TARGET.fullmatch(answer):
            return answer
        print_text("Type an address such as admin@192.0.2.10.")


def has_terminal() -> bool:
    """Return whether a person can answer."""
    return sys.stdin.isatty()


def authenticate_sudo() -> None:
    """Ask for the password if sudo needs one on this machine. Raises Refused without root access."""
    if os.geteuid() == 0:
        return
    hint = "run this command as root, or as a user who may use sudo. For another machine, add --host"
    try:
        with_password(lambda: run_at_new_address(THIS_MACHINE, "", TIMEOUT_SECONDS))
    except Refused as refused:
        raise Refused(Problem(refused.problems[0].fact, hint=hint, code="not-root")) from None
