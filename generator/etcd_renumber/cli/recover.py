"""`etcd-renumber recover`: repairs a cluster whose addresses have already changed.

The API lists the workers only once the control plane is back. The command therefore surveys the cluster again
after each recovery, and may render a second one. When all nodes work, it searches for references, and may render one
more folder that rewrites API objects. The checks of the cluster run last, because they may depend on those objects.
"""

from __future__ import annotations

import os
import shlex
import subprocess
import sys
import time
from collections.abc import Callable, Iterable, Mapping, Sequence
from dataclasses import dataclass, field, replace
from ipaddress import ip_address, ip_network
from itertools import chain
from pathlib import Path
from typing import Annotated, NoReturn

import typer

from etcd_renumber.artifacts.folder_writer import write_folder
from etcd_renumber.artifacts.lint import find_unsafe_values
from etcd_renumber.cli.recover_messages import (
    format_findings,
    format_impact,
    kubeconfig_warning,
    left_out_warning,
    lost_node_error,
    worker_repair_commands,
)
from etcd_renumber.cli.recover_questions import Questions, authenticate_sudo
from etcd_renumber.cli.recover_references import (
    format_rewrites,
    format_search_scope,
    open_references_error,
    print_open_references,
    reference_warnings,
)
from etcd_renumber.cli.terminal import (
    format_names,
    print_problems,
    print_text,
    show_status,
)
from etcd_renumber.cli.validated_change import load_validated_change
from etcd_renumber.inputs.collect import THIS_MACHINE
from etcd_renumber.model.addresses import Address
from etcd_renumber.model.change import Change
from etcd_renumber.model.fact_lines import address_or_none
from etcd_renumber.model.mapping import Network
from etcd_renumber.model.problem import Problem, Refused
from etcd_renumber.recovery import failed_queries, history, kubeconfig, obstacles
from etcd_renumber.recovery.addresses import possible_former_addresses
from etcd_renumber.recovery.applications import Assessment, assess
from etcd_renumber.recovery.cluster_check import check_cluster
from etcd_renumber.recovery.diagnosis import Diagnosis, NodeFinding, diagnose
from etcd_renumber.recovery.folders import Recovery, read_recovery, write_input
from etcd_renumber.recovery.history import History
from etcd_renumber.recovery.hosts import MissingNode, RecoverySurvey
from etcd_renumber.recovery.overrides import (
    EXIT_NOT_READY,
    PHASE_NAMES,
    REFERENCE_ID,
    STEP_NUMBER,
    Overrides,
    step_that_needs_consent,
)
from etcd_renumber.recovery.survey import search_hosts, survey_cluster
from etcd_renumber.recovery.unfinished import (
    ABANDON_HINT,
    contradicts_options,
    find_begun_recoveries,
    find_unfinished_recoveries,
    not_continued_warning,
    unfinished_error,
)
from etcd_renumber.render.change_folder import render

KUBELET_CONF = "/etc/kubernetes/kubelet.conf"
# One recovery for the control plane, one for the nodes that the API lists, and one for those that the user then names.
MAX_RECOVERIES = 3
# How long run.sh retries a step that is not ready.
WAIT_SECONDS = 120
# After a repair, the API can fail briefly, for example while the VIP moves. These are the pauses between surveys.
SURVEY_PAUSE_SECONDS = (2, 4, 8, 16, 30)
SEARCH_PAUSE_SECONDS = (15, 45)
# The exit status of run.sh if a host is not in the state for which the change was rendered.
EXIT_NOT_AS_REVIEWED = 4
EXIT_CHECK_FAILED = 5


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
    RecoverySession(targets, questions, new_api_address, without or [], out, render_only, overrides, stated).run()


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
        if not REFERENCE_ID.fullmatch(text):
            raise typer.BadParameter(f"{text!r} is not an ID as a step prints it", param_hint="--allow-reference")
    for text in confirmations:
        if text not in PHASE_NAMES and not STEP_NUMBER.fullmatch(text):
            message = f"{text!r} is neither the number of a step nor one of these phases: {', '.join(PHASE_NAMES)}"
            raise typer.BadParameter(message, param_hint="--confirm")
    return Overrides(tuple(references), tuple(confirmations))


@dataclass
class RecoverySession:
    """One run of the command."""

    targets: list[str]
    questions: Questions
    api_address: Address | None
    # The values of --without.
    removed_members: list[str]
    out: Path
    render_only: bool
    overrides: Overrides
    # The values of --moved.
    stated: History
    # The recoveries whose repair steps have been started. Their final checks run at the end.
    applied: list[Recovery] = field(default_factory=list)
    # The changes of API objects that have been started.
    rewrites: list[Recovery] = field(default_factory=list)
    # The workers that were found after the first repair and cannot be recovered, each with the reasons.
    blocked_workers: dict[str, list[Problem]] = field(default_factory=dict)
    # The errors for unfinished recoveries that this run cannot continue. They must not delay a new recovery.
    unfinished_errors: list[Problem] = field(default_factory=list)
    printed_warnings: set[Problem] = field(default_factory=set)

    def run(self) -> None:
        """Repair the cluster until it uses no former address, then check it. Exit with status 1 if that fails."""
        survey = self._survey(is_first=True)
        if unfinished := self._find_recoveries_to_resume(survey):
            self._resume(unfinished, survey)
            survey = self._survey()
        for recovery_count in range(MAX_RECOVERIES + 1):
            diagnosis = diagnose(survey, self.questions.choose_addresses(survey), self.api_address)
            if not diagnosis.has_former_addresses:
                break
            self._warn([*self.unfinished_errors, *failed_queries.find_failed_queries(survey)])
            print_text(format_findings(survey, diagnosis))
            if recovery_count == MAX_RECOVERIES:
                message = f"these old addresses are still in use after {recovery_count} recoveries"
                _fail(Problem(message, hint="replace them manually", code="old-address-remains"))
            recovery = self._render(survey, diagnosis)
            if self.render_only:
                self._print_next_command(recovery, survey)
                return
            self._confirm("Recover the cluster?")
            self._require_success(recovery, survey, self._repair(recovery, survey))
            survey = self._survey()

        # The kubeconfig may have an address that no recovery has replaced, because no node used it any more.
        api_moves = self._all_api_moves(survey, diagnosis)
        self._update_kubeconfig(survey, api_moves)
        self._require_all_nodes(survey, diagnosis, api_moves)
        self._check_nodes(survey)
        self._conclude(survey, diagnosis)

    def _survey(self, is_first: bool = False) -> RecoverySurvey:
        """Collect the facts, and ask the user for the nodes that are not found. Raises Refused."""
        while True:
            with show_status("collecting facts"):
                survey, ssh_problems = self._collect_facts()
            # Without this check, a typing error in --host would make the command work on this machine's cluster.
            reached = {host.target for host in survey.hosts} & set(self.targets)
            if is_first and ssh_problems and reached <= {THIS_MACHINE}:
                raise Refused(*ssh_problems)
            is_first = False
            self._warn(ssh_problems)
            survey = self._exclude_blocked_workers(survey)
            survey = replace(survey, deferred=frozenset(old for each in self.applied for old in each.api_moves))
            # Without the Leases, every node seems to be cut off, and every address of the API seems to be dead.
            if "leases" in failed_queries.unanswered_cluster_queries(survey):
                _fail(failed_queries.cluster_query_error(survey, "leases"))
            self.targets = [host.target for host in survey.hosts]
            new_targets = self.questions.ask_for_targets(survey, self._lost_nodes(survey))
            if not new_targets:
                return survey
            self.targets += new_targets

    def _collect_facts(self) -> tuple[RecoverySurvey, list[Problem]]:
        """Survey the cluster. After a repair, try again while a query to the API or to etcd fails."""
        for pause in SURVEY_PAUSE_SECONDS if self.applied else ():
            survey, ssh_problems = survey_cluster(self.targets, self.questions.chosen_addresses)
            if survey.api.nodes is not None and not failed_queries.unanswered_cluster_queries(survey):
                return survey, ssh_problems
            time.sleep(pause)
        return survey_cluster(self.targets, self.questions.chosen_addresses)

    def _exclude_blocked_workers(self, survey: RecoverySurvey) -> RecoverySurvey:
        """Return the survey without the workers that have a fault which no address change explains.

        Before the first repair, such a fault on any node raises Refused. After it, only a fault on a member does,
        because one worker must not delay the others.
        """
        problems_by_host = {host: list(obstacles.find_host_faults(host)) for host in survey.hosts}
        all_problems = list(chain.from_iterable(problems_by_host.values()))
        if all_problems and (not self.applied or any(problems_by_host[member] for member in survey.members)):
            raise Refused(*all_problems)
        self.blocked_workers |= {host.name: problems for host, problems in problems_by_host.items() if problems}
        return replace(survey, hosts=tuple(host for host in survey.hosts if not problems_by_host[host]))

    def _lost_nodes(self, survey: RecoverySurvey) -> list[MissingNode]:
        """Return the nodes that are disconnected for an unknown reason."""
        explained = {*self.removed_members, *self.blocked_workers}
        return [node for node in survey.missing if not node.is_connected and node.name not in explained]

    def _find_recoveries_to_resume(self, survey: RecoverySurvey) -> Sequence[Recovery]:
        """Return the unfinished recoveries that this run continues, and record why it does not continue the others."""
        found = find_unfinished_recoveries(self.out, survey, self.api_address)
        self._warn(problem for problem in found.problems if problem.severity == "warning")
        self.unfinished_errors = [problem for problem in found.problems if problem.severity == "error"]
        if not self.render_only:
            return found.recoveries
        for recovery in found.recoveries:
            self.unfinished_errors.append(unfinished_error(recovery, "run this command without --render-only"))
        return ()

    def _resume(self, unfinished: Sequence[Recovery], survey: RecoverySurvey) -> None:
        """Repeat the steps of unfinished recoveries.

        A reboot may have undone some of the steps. The others change nothing when they are repeated.
        """
        # While the API is down, the workers are listed only in the folders.
        new_targets = []
        for recovery in unfinished:
            new_targets += [recovery.targets[name] for name in _unreached_nodes(recovery, survey)]
        if new_targets:
            self.targets += new_targets
            survey = self._survey()
        for recovery in unfinished:
            print_text(f"{recovery.folder} is unfinished. {ABANDON_HINT}.")
            self._confirm("Continue it?")
            exit_status = self._repair(recovery, survey)
            if exit_status == EXIT_NOT_AS_REVIEWED:
                self._warn([not_continued_warning(recovery, "the hosts have changed since it was rendered")])
                self.applied.remove(recovery)
            else:
                self._require_success(recovery, survey, exit_status)

    def _render(self, survey: RecoverySurvey, diagnosis: Diagnosis) -> Recovery:
        """Write the mapping, the facts and the change folder. Raises Refused."""
        problems = list(obstacles.find_recovery_obstacles(survey, diagnosis, self.removed_members))
        if any(problem.severity == "error" for problem in problems):
            raise Refused(*problems)
        self._warn(problem for problem in problems if problem.severity == "warning")
        return self._write_change_folder(write_input(self.out, diagnosis), format_impact)

    def _write_change_folder(self, input_folder: Path, describe: Callable[[Change], str]) -> Recovery:
        """Render the mapping in this folder, and print what the change does. Raises Refused."""
        change, warnings = load_validated_change(input_folder, None)
        self._warn(problem for problem in warnings if problem.severity == "warning")
        files = render(change)
        # ShellCheck would prolong the outage by seconds. It has checked the templates, and `review` runs it.
        if unsafe := find_unsafe_values(files):
            raise Refused(*unsafe)
        folder = input_folder / "out" / change.cluster.mapping.cluster
        write_folder(folder, files, change.digest)
        print_text(f"{describe(change)}\nThe steps are in {folder}/RUNBOOK.md.\n")
        return read_recovery(folder)

    def _print_next_command(self, recovery: Recovery, survey: RecoverySurvey) -> None:
        command = shlex.join([*_run_sh_command(recovery, survey), *self.overrides.options_for(recovery)])
        print_text(f"next: read {recovery.folder}/RUNBOOK.md, then run {command}")

    def _repair(self, recovery: Recovery, survey: RecoverySurvey) -> int:
        """Run the steps before the final checks, and return the exit status of run.sh."""
        self.applied.append(recovery)
        exit_status = self._run_with_consent(
            recovery, survey, 1, recovery.first_check - 1, *self.overrides.options_for(recovery)
        )
        # The user needs a working kubectl even if a later recovery fails or is declined.
        if exit_status == 0:
            self._update_kubeconfig(survey, recovery.api_moves)
        return exit_status

    def _run_with_consent(
        self, recovery: Recovery, survey: RecoverySurvey, first: int, last: int, *options: str
    ) -> int:
        """Run these steps. If one stops because a webhook is down, ask whether to relax it, and continue."""
        exit_status = _run_steps(recovery, survey, first, last, *options)
        step = step_that_needs_consent(recovery) if exit_status == EXIT_NOT_READY else None
        if step and self.questions.consents_to_relax_webhooks():
            return _run_steps(recovery, survey, step, last, *options, "--confirm", str(step))
        return exit_status

    def _all_api_moves(self, survey: RecoverySurvey, diagnosis: Diagnosis) -> dict[Address, Address]:
        """Return the present address for each former address of the API."""
        moves = {}
        for node in diagnosis.nodes:
            if node.host.is_member:
                for former in possible_former_addresses(survey, node.host):
                    moves[former] = node.address
        for recovery in self.applied:
            moves |= recovery.api_moves
        return moves

    def _update_kubeconfig(self, survey: RecoverySurvey, moves: Mapping[Address, Address]) -> None:
        """Replace former API addresses in the user's kubeconfig. If no recovery has run, only print a warning."""
        path = kubeconfig.own_kubeconfig()
        try:
            text = kubeconfig.renumber_servers(path, survey.members[0].about.state.cluster_ca, moves)
        except (OSError, ValueError) as error:
            self._warn([Problem(f"{path} cannot be read: {error}", hint="check its `server:`", code="not-checked")])
            return
        if text is None:
            return
        if not self.applied:
            self._warn([kubeconfig_warning(f"{path} may have an old address of the API", moves)])
            return
        try:
            backup = kubeconfig.replace_with_backup(path, text, self.applied[0].mapping.change)
        except OSError as error:
            message = f"{path} has an old address of the API, and cannot be written: {error.strerror}"
            self._warn([kubeconfig_warning(message, moves)])
            return
        print_text(f"{path} now has the API's new address. Its backup is {backup}.")

    def _require_all_nodes(
        self, survey: RecoverySurvey, diagnosis: Diagnosis, api_moves: Mapping[Address, Address]
    ) -> None:
        """If nodes are still disconnected, print how to repair them and exit with status 1."""
        lost_nodes = self._lost_nodes(survey)
        if not lost_nodes and not self.blocked_workers:
            return
        if not self.applied:
            print_text("No changed address was found on the nodes that were reached.")
        print_problems([*chain.from_iterable(self.blocked_workers.values()), *map(lost_node_error, lost_nodes)])
        for node in lost_nodes:
            if not node.is_member:
                commands = worker_repair_commands(node, api_moves, diagnosis.nodes[0].address)
                print_text(f"\nOn {node.name}, run:\n" + "".join(f"    {command}\n" for command in commands))
        print_text("The cluster is NOT recovered. When those nodes are repaired, run this command again.")
        raise typer.Exit(1)

    def _check_nodes(self, survey: RecoverySurvey) -> None:
        """Run the final checks of each recovery, except for the last step, which checks the whole cluster."""
        for recovery in self.applied:
            # A worker that is not in an earlier recovery may have a member's old address. The last one checks that.
            options = [] if recovery is self.applied[-1] else ["--allow-reference", "hosts"]
            options += self.overrides.options_for(recovery)
            exit_status = self._run_with_consent(
                recovery, survey, recovery.first_check, recovery.last_step - 1, *options
            )
            self._require_success(recovery, survey, exit_status)

    def _require_success(self, recovery: Recovery, survey: RecoverySurvey, exit_status: int) -> None:
        """Exit with status 1 if a step has failed. If the API answers, first list the references, which may be why."""
        if exit_status == 0:
            return
        if exit_status in (EXIT_NOT_READY, EXIT_CHECK_FAILED):
            survey = self._search(survey)
            if survey.api.nodes is not None:
                addresses = recovery.new_addresses
                nodes = (NodeFinding(host, addresses[host.name], ()) for host in survey.hosts if host.name in addresses)
                print_open_references(self._assess(survey, Diagnosis(tuple(nodes), None)))
        _fail(_step_error(recovery, exit_status))

    def _conclude(self, survey: RecoverySurvey, diagnosis: Diagnosis) -> None:
        """Rewrite the objects, check the cluster, and print the verdict. Exit with status 1 if something is left."""
        faults = self._find_faults(survey)
        if survey.api.nodes is None:
            _fail(*faults)
        history.require_possible(survey, self.stated)
        assessment, errors = self._rewrite_objects(survey, diagnosis)
        if self.applied and assessment.open_ids:
            print_text(f"Still to do: {format_names(assessment.open_ids)}. The details follow the last check.")
        faults += self._check_cluster(survey, diagnosis)

        self._warn(reference_warnings(assessment))
        if assessment.open_ids:
            errors.append(open_references_error(assessment))
        if not faults and not errors:
            self._print_success(survey, assessment)
            return
        if not faults:
            print_text("\nKubernetes is back, but the recovery is not complete.")
        print_open_references(assessment)
        _fail(*faults, *errors)

    def _rewrite_objects(self, survey: RecoverySurvey, diagnosis: Diagnosis) -> tuple[Assessment, list[Problem]]:
        """Rewrite what the user agrees to. Return what is left, and the errors. With --render-only, this can exit."""
        errors = self._resume_rewrites(survey)
        assessment = self._search_and_assess(survey, diagnosis)
        if errors or not assessment.rewritable:
            return assessment, errors
        try:
            input_folder = write_input(self.out, assessment.diagnosis, assessment.mapping)
            rewrite = self._write_change_folder(input_folder, format_rewrites)
        except Refused as refused:
            return assessment, list(refused.problems)
        if self.render_only:
            print_open_references(replace(assessment, rewritable=[]))
            self._print_next_command(rewrite, survey)
            raise typer.Exit(0)
        if not self.questions.confirm("Rewrite these objects?"):
            print_text("No object was changed. To rewrite them without this question, add --yes.")
            return assessment, []
        if exit_status := self._run_rewrite(rewrite, survey):
            errors.append(_step_error(rewrite, exit_status))
        return self._search_and_assess(survey, diagnosis), errors

    def _resume_rewrites(self, survey: RecoverySurvey) -> list[Problem]:
        """Continue the unfinished changes of API objects. Return an error if one remains unfinished."""
        found = find_unfinished_recoveries(self.out, survey, None, of_objects=True)
        # The search shows whatever such a folder has left undone.
        self._warn(problem for problem in found.problems if problem not in self.unfinished_errors)
        # A later folder replaces the earlier ones, because it was rendered from what they had left.
        for rewrite in found.recoveries[-1:]:
            if contradicts_options(rewrite, self.stated, self.overrides.allowed_references):
                self._warn([not_continued_warning(rewrite, "--allow-reference or --moved contradicts its edits")])
                continue
            print_text(f"{rewrite.folder} is unfinished. {ABANDON_HINT}.")
            if self.render_only or not self.questions.confirm("Continue it?"):
                return [unfinished_error(rewrite, "run this command without --render-only, and agree")]
            exit_status = self._run_rewrite(rewrite, survey)
            if exit_status == EXIT_NOT_AS_REVIEWED:
                self._warn([not_continued_warning(rewrite, "the hosts have changed since it was rendered")])
            elif exit_status:
                return [_step_error(rewrite, exit_status)]
        return []

    def _run_rewrite(self, rewrite: Recovery, survey: RecoverySurvey) -> int:
        self.rewrites.append(rewrite)
        return _run_steps(rewrite, survey, 1, rewrite.last_step, *self.overrides.options_for(rewrite))

    def _search_and_assess(self, survey: RecoverySurvey, diagnosis: Diagnosis) -> Assessment:
        """Search for references. After a repair, allow aggregated APIs and conversion webhooks some time to return."""
        assessment = self._assess(self._search(survey), diagnosis)
        for pause in SEARCH_PAUSE_SECONDS if self.applied and not self.rewrites else ():
            if not assessment.gaps:
                break
            print_text(f"The search for references is incomplete. Trying again in {pause} s.")
            time.sleep(pause)
            assessment = self._assess(self._search(survey), diagnosis)
        return assessment

    def _search(self, survey: RecoverySurvey) -> RecoverySurvey:
        with show_status("searching for references"):
            survey, ssh_problems = search_hosts(survey)
        self._warn(ssh_problems)
        return survey

    def _assess(self, survey: RecoverySurvey, diagnosis: Diagnosis) -> Assessment:
        mappings = [recovery.mapping for recovery in (*find_begun_recoveries(self.out, survey), *self.applied)]
        return assess(survey, diagnosis, mappings, self.stated, self.overrides.allowed_references)

    def _check_cluster(self, survey: RecoverySurvey, diagnosis: Diagnosis) -> list[Problem]:
        """Run the last step of each recovery, or else the same checks without a folder. Return the errors."""
        if not self.applied:
            with show_status("checking the cluster"):
                problems = list(check_cluster(survey, diagnosis.nodes[0], self.overrides))
            self._warn(problem for problem in problems if problem.severity == "warning")
            return [problem for problem in problems if problem.severity == "error"]
        for recovery in self.applied:
            step = recovery.last_step
            if exit_status := _run_steps(recovery, survey, step, step, *self.overrides.options_for(recovery)):
                return [_step_error(recovery, exit_status)]
        return []

    def _find_faults(self, survey: RecoverySurvey) -> list[Problem]:
        """Return the faults that the facts show, and print their warnings."""
        problems = [*obstacles.find_other_faults(survey), *failed_queries.find_failed_queries(survey)]
        self._warn(problem for problem in problems if problem.severity == "warning")
        faults = [problem for problem in problems if problem.severity == "error"]
        # The survey is older than the final checks, which have waited for the Nodes.
        if self.applied:
            faults = [fault for fault in faults if fault.code not in obstacles.TRANSIENT_CODES]
            self._warn(self.unfinished_errors)
        else:
            faults += self.unfinished_errors
        return faults

    def _print_success(self, survey: RecoverySurvey, assessment: Assessment) -> None:
        """Print that the cluster works, with warnings for the nodes that were left out or not checked."""
        left_out = [node for node in survey.missing if not node.is_connected]
        self._warn(map(left_out_warning, left_out))
        exception = f", except for {format_names([node.name for node in left_out])}" if left_out else ""
        unchecked = [node.name for node in survey.missing if node.is_connected]
        if unchecked:
            message = f"these nodes are connected, but their files were not checked: {format_names(unchecked, 5)}"
            hint = "add --host for each of them, to check their files and that reconnect.sh is off"
            self._warn([Problem(message, hint=hint, severity="warning", code="node-not-checked")])
        if not self.applied and not self.rewrites:
            scope = " that were checked" if survey.missing else ""
            nodes = "Every other Node" if left_out else "Every Node"
            print_text(
                f"The cluster is healthy{exception}. {nodes} is Ready, reconnect.sh is off, "
                f"and Kubernetes uses the present addresses of the nodes{scope}.\n{format_search_scope(assessment)}"
            )
            return
        print_text(f"\nThe cluster is recovered{exception}.\n{format_search_scope(assessment)}")
        for recovery in (*self.applied, *self.rewrites):
            print_text(f'See "After the change" in {recovery.folder}/RUNBOOK.md. That folder also has the evidence.')

    def _confirm(self, question: str) -> None:
        if not self.questions.confirm(question):
            print_text("Stopped without a further change. To continue without this question, add --yes.")
            raise typer.Exit(1)

    def _warn(self, problems: Iterable[Problem]) -> None:
        """Print these problems as warnings, unless they have been printed before."""
        warnings = (replace(problem, severity="warning") for problem in problems)
        new_problems = [warning for warning in warnings if warning not in self.printed_warnings]
        self.printed_warnings.update(new_problems)
        print_problems(new_problems)


def _step_error(recovery: Recovery, exit_status: int) -> Problem:
    result = "not all objects are rewritten" if recovery.mapping.recovers_objects else "the cluster is not recovered"
    message = f"{result}: run.sh exited with status {exit_status}"
    hint = "fix the cause above, then run this command again. It continues where it stopped"
    if exit_status == EXIT_NOT_READY:
        hint += ". If a hint above names --confirm or --allow-reference, you can add that option to this command"
    return Problem(message, str(recovery.folder), hint=hint, code="recovery-failed")


def _fail(*problems: Problem) -> NoReturn:
    print_problems(problems)
    raise typer.Exit(1)


def _unreached_nodes(recovery: Recovery, survey: RecoverySurvey) -> list[str]:
    """Return the names of this recovery's nodes that the survey has not reached."""
    reached = {host.name for host in survey.hosts}
    return [name for name in recovery.targets if name not in reached]


def _run_sh_command(recovery: Recovery, survey: RecoverySurvey) -> list[str]:
    """Return the command that runs the steps."""
    command = ["bash", str(recovery.folder / "run.sh"), "apply", "--known-hosts", str(recovery.known_hosts)]
    for host in survey.hosts:
        if host.target == THIS_MACHINE and host.name in recovery.targets:
            command += ["--local", host.name]
    for name in _unreached_nodes(recovery, survey):
        command += ["--without", name]
    return command


def _run_steps(recovery: Recovery, survey: RecoverySurvey, first: int, last: int, *extra_options: str) -> int:
    """Run the steps from `first` to `last`, and return the exit status of run.sh."""
    sys.stdout.flush()
    options = ["--yes", "--from", str(first), "--to", str(last), "--wait", str(WAIT_SECONDS), *extra_options]
    return subprocess.run([*_run_sh_command(recovery, survey), *options], check=False).returncode
