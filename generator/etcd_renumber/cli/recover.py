"""`etcd-renumber recover`: repairs a cluster whose addresses have already changed.

The API lists the workers only once the control plane is back. So the command looks at the cluster again after each
recovery, and may render a second one. The final checks of both run at the end.
"""

from __future__ import annotations

import os
import shlex
import subprocess
import sys
from collections.abc import Iterable
from dataclasses import dataclass, field, replace
from pathlib import Path
from typing import Annotated, NoReturn

import typer

from etcd_renumber.artifacts.folder_writer import write_folder
from etcd_renumber.artifacts.lint import find_unsafe_values
from etcd_renumber.cli import recover_text
from etcd_renumber.cli.checked import planned
from etcd_renumber.cli.output import complain, say, status
from etcd_renumber.cli.recover_questions import Questions, authenticate_sudo
from etcd_renumber.inputs.collect import THIS_MACHINE
from etcd_renumber.model.change import Address
from etcd_renumber.model.fact_lines import address_or_none
from etcd_renumber.model.problem import Problem, Refused
from etcd_renumber.recovery import kubeconfig, obstacles
from etcd_renumber.recovery.addresses import possible_former_addresses
from etcd_renumber.recovery.diagnosis import Diagnosis, diagnose
from etcd_renumber.recovery.folders import Recovery, read_recovery, unfinished_recoveries, write_input
from etcd_renumber.recovery.hosts import Missing, Survey
from etcd_renumber.recovery.survey import survey
from etcd_renumber.render.change_folder import render
from etcd_renumber.render.markdown import listed

KUBELET_CONF = "/etc/kubernetes/kubelet.conf"
# One for the control plane, one for the nodes that the API lists, and one for the nodes that the user names then.
MOST_RECOVERIES = 3
# How long run.sh retries a step that is not ready.
WAIT_SECONDS = 120
NOT_AS_REVIEWED = 4


def recover(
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
    render_only: Annotated[
        bool, typer.Option("--render-only", help="Write the change folder, and change nothing.")
    ] = False,
    addresses: Annotated[
        list[str] | None,
        typer.Option("--address", metavar="IP", help="The address to use on a node that has several. Repeatable."),
    ] = None,
    api_address: Annotated[
        str | None,
        typer.Option("--api-address", metavar="IP", help="The new address of the API's VIP or load balancer."),
    ] = None,
    without: Annotated[
        list[str] | None,
        typer.Option("--without", metavar="NAME", help="An etcd member that no longer exists. Repeatable."),
    ] = None,
    out: Annotated[
        Path, typer.Option("-o", "--out", metavar="DIR", help="Where to keep the folders of recoveries.")
    ] = Path(),
) -> None:
    """Repair a cluster whose IP addresses have already changed.

    Needs no mapping and no running API. Prints what it has found, writes a change folder, asks, runs it and checks the
    cluster. After an interruption, run it again in the same directory.
    """
    targets = list(hosts or ())
    if not targets or os.path.lexists(KUBELET_CONF):
        authenticate_sudo()
        targets.insert(0, THIS_MACHINE)
    questions = Questions(assume_yes, [_address(text, "--address") for text in addresses or ()])
    new_api_address = _address(api_address, "--api-address") if api_address else None
    Session(targets, questions, new_api_address, without or [], out, render_only).run()


def _address(text: str, option: str) -> Address:
    address = address_or_none(text)
    if address is None or "/" in text:
        raise typer.BadParameter(f"{text!r} is not an IP address", param_hint=option)
    return address


@dataclass
class Session:
    """One run of the command.

    `applied` are the recoveries whose final checks have not run yet. `blocked` has the reasons why a worker that was
    found after the first repair cannot be recovered.
    """

    targets: list[str]
    questions: Questions
    api_address: Address | None
    gone: list[str]
    out: Path
    render_only: bool
    applied: list[Recovery] = field(default_factory=list)
    blocked: dict[str, list[Problem]] = field(default_factory=dict)
    reported: set[Problem] = field(default_factory=set)

    def run(self) -> None:
        """Repair the cluster until it uses no former address, then check it. Exits with status 1 if it does not work."""
        found = self._survey(is_first=True)
        if not self.render_only and self._resume(found):
            found = self._survey()
        for count in range(MOST_RECOVERIES + 1):
            diagnosis = diagnose(found, self.questions.addresses(found), self.api_address)
            if not diagnosis.has_former_addresses:
                break
            say(recover_text.findings(found, diagnosis))
            if count == MOST_RECOVERIES:
                fact = f"these old addresses are still in use after {count} recoveries"
                self._fail(Problem(fact, hint="replace them by hand", code="old-address-remains"))
            recovery = self._render(found, diagnosis)
            if self.render_only:
                say(f"next: read {recovery.folder}/RUNBOOK.md, then run {shlex.join(_run_sh(recovery, found))}")
                return
            self._confirm("Recover the cluster?")
            self._require_success(self._repair(recovery, found))
            found = self._survey()
        self._conclude(found, diagnosis)

    def _survey(self, is_first: bool = False) -> Survey:
        """Collect the facts, and ask for the nodes that are not found. Raises Refused."""
        while True:
            with status("collecting facts"):
                found, unreached = survey(self.targets, self.questions.chosen)
            # Otherwise a typing error in --host would make the command work on this machine's cluster.
            reached = {host.target for host in found.hosts} & set(self.targets)
            if is_first and unreached and reached <= {THIS_MACHINE}:
                raise Refused(*unreached)
            is_first = False
            self._warn(replace(problem, severity="warning") for problem in unreached)
            found = self._without_blocked_workers(found)
            self.targets = [host.target for host in found.hosts]
            if not (named := self.questions.targets(found, self._lost(found))):
                return found
            self.targets += named

    def _without_blocked_workers(self, found: Survey) -> Survey:
        """Raise Refused for causes other than an address. After a repair, one worker must not hold up the others."""
        problems = {host: list(obstacles.of_host(host)) for host in found.hosts}
        every = [problem for some in problems.values() for problem in some]
        if every and (not self.applied or any(problems[member] for member in found.members)):
            raise Refused(*every)
        self.blocked |= {host.name: some for host, some in problems.items() if some}
        return replace(found, hosts=tuple(host for host in found.hosts if not problems[host]))

    def _lost(self, found: Survey) -> list[Missing]:
        """Return the nodes that are cut off for an unknown reason."""
        return [
            node for node in found.missing if not node.is_connected and node.name not in (*self.gone, *self.blocked)
        ]

    def _resume(self, found: Survey) -> bool:
        """Repeat the steps of unfinished recoveries. A reboot may have undone some, and the others change nothing."""
        unfinished = unfinished_recoveries(self.out, found, self.api_address)
        # While the API is down, only the folders know the workers.
        if more := [one.targets[name] for one in unfinished for name in _absent(one, found)]:
            self.targets += more
            found = self._survey()
        for recovery in unfinished:
            say(f"{recovery.folder} is unfinished. To abandon it, move it to another directory.")
            self._confirm("Continue it?")
            exit_status = self._repair(recovery, found)
            if exit_status == NOT_AS_REVIEWED:
                say("The hosts have changed since that recovery was rendered, so it is left as it is.")
                self.applied.remove(recovery)
            else:
                self._require_success(exit_status)
        return bool(unfinished)

    def _render(self, found: Survey, diagnosis: Diagnosis) -> Recovery:
        """Write the mapping, the facts and the change folder. Raises Refused."""
        problems = list(obstacles.before_recovery(found, diagnosis, self.gone))
        if any(problem.severity == "error" for problem in problems):
            raise Refused(*problems)
        folder = write_input(self.out, diagnosis)
        change, warnings = planned(folder, None)
        self._warn(problem for problem in (*problems, *warnings) if problem.severity == "warning")
        files = render(change)
        # ShellCheck would prolong the outage by seconds. It has checked the templates, and `review` runs it.
        if unsafe := find_unsafe_values(files):
            raise Refused(*unsafe)
        folder = folder / "out" / change.cluster.mapping.cluster
        write_folder(folder, files, change.digest)
        say(f"{recover_text.impact(change)}\nThe steps are in {folder}/RUNBOOK.md.\n")
        return read_recovery(folder)

    def _repair(self, recovery: Recovery, found: Survey) -> int:
        self.applied.append(recovery)
        exit_status = _apply(recovery, found, 1, recovery.first_check - 1)
        if exit_status == 0:
            self._update_kubeconfig(found, recovery.api_moves)
        return exit_status

    def _conclude(self, found: Survey, diagnosis: Diagnosis) -> None:
        """Report the nodes that are still cut off, or run the final checks."""
        moves = self._api_moves(found, diagnosis)
        self._update_kubeconfig(found, moves)
        lost = self._lost(found)
        if lost or self.blocked:
            if not self.applied:
                say("No changed address was found on the nodes that were reached.")
            complain([*(one for some in self.blocked.values() for one in some), *map(recover_text.unreached, lost)])
            for node in (node for node in lost if not node.is_member):
                commands = recover_text.worker_commands(node, moves, diagnosis.nodes[0].address)
                say(f"\nOn {node.name}, run:\n" + "".join(f"    {command}\n" for command in commands))
            say("The cluster is NOT recovered. When those nodes are repaired, run this command again.")
            raise typer.Exit(1)

        for recovery in self.applied:
            # A worker that an earlier recovery does not know may have a member's old address. The last one checks that.
            options = [] if recovery is self.applied[-1] else ["--allow-reference", "hosts"]
            self._require_success(_apply(recovery, found, recovery.first_check, recovery.last_step, *options))
        # These facts are from before the final checks, which have waited for the Nodes.
        faults = [p for p in obstacles.other_faults(found) if not self.applied or p.code not in obstacles.TRANSIENT]
        if faults:
            self._fail(*faults)
        if names := [node.name for node in found.missing if node.is_connected]:
            fact = f"these nodes are connected, but their files were not checked: {listed(names, 5)}"
            hint = "add --host for each to check them, and that reconnect.sh is off there"
            self._warn([Problem(fact, hint=hint, severity="warning", code="node-not-checked")])
        if not self.applied:
            where = " on the nodes that were checked" if names else ""
            say(
                f"The cluster is healthy. Every Node is Ready, reconnect.sh is off, and no old address is in use{where}."
            )
            return
        say("\nThe cluster is recovered.")
        for recovery in self.applied:
            say(f'See "After the change" in {recovery.folder}/RUNBOOK.md. That folder also has the evidence.')

    def _api_moves(self, found: Survey, diagnosis: Diagnosis) -> dict[Address, Address]:
        """Return the present address for each one at which the API used to be."""
        members = [node for node in diagnosis.nodes if node.host.is_member]
        moves = {old: node.address for node in members for old in possible_former_addresses(found, node.host)}
        for recovery in self.applied:
            moves |= recovery.api_moves
        return moves

    def _update_kubeconfig(self, found: Survey, moves: dict[Address, Address]) -> None:
        path = kubeconfig.own_kubeconfig()
        text = kubeconfig.repaired_text(path, found.members[0].about.state.cluster_ca, moves)
        if text is None:
            return
        hint = f"in its `server:`, replace {listed([f'{old} with {new}' for old, new in moves.items()])}"
        fact = f"{path} may have an old address of the API"
        if self.applied:
            try:
                backup = kubeconfig.replace_with_backup(path, text, self.applied[0].mapping.change)
            except OSError as error:
                fact = f"{path} has an old address of the API, and cannot be written: {error.strerror}"
            else:
                say(f"{path} has the API's new address. Its former version is {backup}.")
                return
        self._warn([Problem(fact, hint=hint, severity="warning", code="own-kubeconfig-has-old-address")])

    def _confirm(self, question: str) -> None:
        if not self.questions.agrees(question):
            say("Stopped without a further change. To go on without this question, add --yes.")
            raise typer.Exit(1)

    def _require_success(self, exit_status: int) -> None:
        if exit_status:
            fact = f"the cluster is not recovered: run.sh exited with status {exit_status}"
            hint = "fix the cause above, then run this command again. It continues where it stopped"
            self._fail(Problem(fact, str(self.applied[-1].folder), hint=hint, code="recovery-failed"))

    def _warn(self, problems: Iterable[Problem]) -> None:
        new = [problem for problem in problems if problem not in self.reported]
        self.reported.update(new)
        complain(new)

    def _fail(self, *problems: Problem) -> NoReturn:
        complain(problems)
        raise typer.Exit(1)


def _absent(recovery: Recovery, found: Survey) -> list[str]:
    """Return the nodes of this recovery that are not reached any more."""
    reached = {host.name for host in found.hosts}
    return [name for name in recovery.targets if name not in reached]


def _run_sh(recovery: Recovery, found: Survey) -> list[str]:
    """Return the command that runs the steps."""
    words = ["bash", str(recovery.folder / "run.sh"), "apply", "--known-hosts", str(recovery.known_hosts)]
    for host in found.hosts:
        if host.target == THIS_MACHINE and host.name in recovery.targets:
            words += ["--local", host.name]
    for name in _absent(recovery, found):
        words += ["--without", name]
    return words


def _apply(recovery: Recovery, found: Survey, first: int, last: int, *more: str) -> int:
    """Run these steps, and return the exit status of run.sh."""
    sys.stdout.flush()
    options = ["--yes", "--from", str(first), "--to", str(last), "--wait", str(WAIT_SECONDS), *more]
    return subprocess.run([*_run_sh(recovery, found), *options], check=False).returncode
