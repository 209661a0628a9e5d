"""What `etcd-renumber recover` asks the user. Without a terminal, the options must give the answers."""

from __future__ import annotations

import os
import subprocess
import sys
from collections.abc import Sequence
from dataclasses import replace

import typer

from etcd_renumber.cli.output import say
from etcd_renumber.inputs.discovery import as_same_user
from etcd_renumber.model.change import Address
from etcd_renumber.model.fact_lines import address_or_none
from etcd_renumber.model.mapping_types import SSH_TARGET
from etcd_renumber.model.problem import Problem, Refused
from etcd_renumber.recovery.addresses import candidates
from etcd_renumber.recovery.hosts import Host, Missing, Survey


class Questions:
    """Asks each question once. `addresses` are the values of --address."""

    def __init__(self, assume_yes: bool, addresses: Sequence[Address]) -> None:
        self.assume_yes = assume_yes
        self._can_ask = has_terminal() and not assume_yes
        self.chosen = list(addresses)
        self._asked_for: set[str] = set()

    def agrees(self, question: str) -> bool:
        """Return whether the user agrees."""
        return self.assume_yes or (self._can_ask and typer.confirm(question))

    def addresses(self, survey: Survey) -> dict[str, Address]:
        """Return the address of each node from now on. Raises Refused for all that cannot be decided."""
        survey = replace(survey, chosen=frozenset(self.chosen))
        found, problems = {}, []
        for host in survey.hosts:
            choices = candidates(survey, host)
            if len(choices) == 1:
                found[host.name] = choices[0]
            elif choices and self._can_ask:
                found[host.name] = self._choose(host, choices)
            elif choices:
                fact = f"{host.name} has several addresses: {', '.join(map(str, choices))}"
                hint = "add --address with the one on which the other nodes reach it"
                problems.append(Problem(fact, host.place, hint=hint, code="several-addresses"))
            else:
                fact = f"{host.name} has no IPv{survey.version} address"
                problems.append(Problem(fact, host.place, hint="connect it to its network", code="no-address"))
        if problems:
            raise Refused(*problems)
        return found

    def _choose(self, host: Host, choices: Sequence[Address]) -> Address:
        say(f"{host.name} has several addresses:")
        for own, device in host.about.interfaces:
            if own.ip in choices:
                say(f"  {own.ip} on {device}")
        while (address := address_or_none(typer.prompt("On which one do the other nodes reach it?"))) not in choices:
            say("Type one of the addresses above.")
        assert address is not None
        self.chosen.append(address)
        return address

    def targets(self, survey: Survey, missing: Sequence[Missing]) -> list[str]:
        """Return the SSH targets that the user gives for these nodes."""
        targets = []
        for node in missing if self._can_ask else ():
            if node.name in self._asked_for:
                continue
            self._asked_for.add(node.name)
            question = f"{node.name} was not found. Its new address as [USER@]HOST, or nothing to go on without it"
            while (answer := typer.prompt(question, "", show_default=False).strip()) and not SSH_TARGET.fullmatch(
                answer
            ):
                say("Type an address such as admin@192.0.2.10.")
            if answer:
                targets.append(answer if "@" in answer else as_same_user(survey.login, answer))
        return targets


def has_terminal() -> bool:
    """Return whether a person can answer."""
    return sys.stdin.isatty()


def authenticate_sudo() -> None:
    """Let sudo ask for the password now, because the steps cannot. Raises Refused without root access."""
    if os.geteuid() == 0:
        return
    hint = "run this command as root, or as a user who may use sudo. For another machine, add --host"
    try:
        status = subprocess.run(["sudo", *([] if has_terminal() else ["-n"]), "true"], check=False).returncode
    except OSError as error:
        raise Refused(Problem(f"cannot run sudo: {error.strerror}", hint=hint, code="not-root")) from None
    if status:
        raise Refused(Problem(f"sudo exited with status {status} on this machine", hint=hint, code="not-root"))
