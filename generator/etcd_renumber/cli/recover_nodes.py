"""The first part of `recover`: the repair of the nodes.

The API lists the workers only once the control plane is back. The command therefore surveys the cluster again
after each recovery, and may render a second one.
"""

from __future__ import annotations

import time
from collections.abc import Mapping, Sequence
from dataclasses import dataclass, field, replace
from itertools import chain

import typer

from etcd_renumber.cli.password_prompt import with_password
from etcd_renumber.cli.recover_certificates import CertificateRenewal
from etcd_renumber.cli.recover_messages import (
    format_findings,
    format_impact,
    kubeconfig_warning,
    lost_node_error,
    worker_repair_commands,
)
from etcd_renumber.cli.recover_session import (
    EXIT_NOT_AS_REVIEWED,
    Session,
    fail,
    unreached_nodes,
)
from etcd_renumber.cli.recover_verdict import Verdict
from etcd_renumber.cli.terminal import (
    print_paragraph,
    print_problems,
    print_text,
    show_status,
)
from etcd_renumber.inputs.collect import THIS_MACHINE
from etcd_renumber.model.addresses import Address
from etcd_renumber.model.problem import Problem, Refused
from etcd_renumber.recovery import failed_queries, kubeconfig, obstacles
from etcd_renumber.recovery.addresses import possible_former_addresses
from etcd_renumber.recovery.cluster_check import check_cluster
from etcd_renumber.recovery.diagnosis import Diagnosis, diagnose
from etcd_renumber.recovery.folders import Recovery, write_input
from etcd_renumber.recovery.hosts import MissingNode, RecoverySurvey
from etcd_renumber.recovery.survey import survey_cluster
from etcd_renumber.recovery.unfinished import (
    ABANDON_HINT,
    find_unfinished_recoveries,
    not_continued_warning,
    unfinished_error,
)

# One recovery for the control plane, one for the nodes that the API lists, and one for those that the user then names.
MAX_RECOVERIES = 3
# After a repair, the API can fail briefly, for example while the VIP moves. These are the pauses between surveys.
SURVEY_PAUSE_SECONDS = (2, 4, 8, 16, 30)
# The pauses while the control plane and the kubelets start with renewed certificates.
RENEWAL_PAUSE_SECONDS = (5, 10, 10, 15, 20, 30, 30)


@dataclass
class NodeRepair:
    """Finds the nodes, and repairs those that use a former address."""

    session: Session
    verdict: Verdict
    renewal: CertificateRenewal
    targets: list[str]
    api_address: Address | None
    # The values of --without.
    removed_members: list[str]
    # The workers that were found after the first repair and cannot be recovered, each with the reasons.
    blocked_workers: dict[str, list[Problem]] = field(default_factory=dict)

    def run(self) -> None:
        """Repair the cluster until it uses no former address, then check it. Exit with status 1 if that fails."""
        survey = self._survey(is_first=True)
        if unfinished := self._find_recoveries_to_resume(survey):
            self._resume(unfinished, survey)
            survey = self._survey()
        for recovery_count in range(MAX_RECOVERIES + 1):
            survey, diagnosis = self._diagnose(survey)
            if not diagnosis.has_former_addresses:
                break
            self.session.warn([*self.session.unfinished_errors, *failed_queries.find_failed_queries(survey)])
            print_text(format_findings(survey, diagnosis))
            if recovery_count == MAX_RECOVERIES:
                message = f"these old addresses are still in use after {recovery_count} recoveries"
                fail(Problem(message, hint="replace them manually", code="old-address-remains"))
            recovery = self._render(survey, diagnosis)
            if self.session.render_only:
                self.session.print_next_command(recovery, survey)
                return
            self.session.confirm("Recover the cluster?")
            self.verdict.require_success(recovery, survey, self._repair(recovery, survey))
            survey = self._survey()

        # The kubeconfig may have an address that no recovery has replaced, because no node used it any more.
        api_moves = self._all_api_moves(survey, diagnosis)
        self._update_kubeconfig(survey, api_moves)
        self._require_all_nodes(survey, diagnosis, api_moves)
        self._check_nodes(survey)
        self.verdict.conclude(survey, diagnosis)

    def _diagnose(self, survey: RecoverySurvey) -> tuple[RecoverySurvey, Diagnosis]:
        """Find the former addresses. If certificates were the only fault, wait until the nodes have started."""
        pauses = list(RENEWAL_PAUSE_SECONDS) if self.renewal.tried_hosts else []
        while True:
            diagnosis = diagnose(survey, self.session.questions.choose_addresses(survey), self.api_address)
            if diagnosis.has_former_addresses or not pauses or not self._may_be_starting(survey, diagnosis):
                return survey, diagnosis
            with show_status("waiting for the nodes to start"):
                time.sleep(pauses.pop(0))
            survey = self._survey()

    def _may_be_starting(self, survey: RecoverySurvey, diagnosis: Diagnosis) -> bool:
        """Return whether the API, a Node or the pod network does not work. A recovery waits for the last itself."""
        faults = obstacles.find_other_faults(survey)
        if survey.api.nodes is None or any(fault.code in obstacles.TRANSIENT_CODES for fault in faults):
            return True
        if self.session.applied:
            return False
        problems = check_cluster(survey, diagnosis.nodes[0], self.session.overrides)
        return any(problem.severity == "error" for problem in problems)

    def _survey(self, is_first: bool = False) -> RecoverySurvey:
        """Collect the facts, and ask the user for the nodes that are not found. Raises Refused."""
        while True:
            with show_status("collecting facts"):
                survey, ssh_problems = with_password(self._collect_facts)
            # Without this check, a typing error in --host would make the command work on this machine's cluster.
            reached = {host.target for host in survey.hosts} & set(self.targets)
            if is_first and ssh_problems and reached <= {THIS_MACHINE}:
                raise Refused(*ssh_problems)
            is_first = False
            self.session.warn(ssh_problems)
            if self.renewal.offer(survey):
                continue
            survey = self._exclude_blocked_workers(survey)
            survey = replace(survey, deferred=frozenset(old for each in self.session.applied for old in each.api_moves))
            # Without the Leases, every node seems to be cut off, and every address of the API seems to be dead.
            if "leases" in failed_queries.unanswered_cluster_queries(survey):
                fail(failed_queries.cluster_query_error(survey, "leases"))
            self.targets = [host.target for host in survey.hosts]
            new_targets = self.session.questions.ask_for_targets(survey, self._lost_nodes(survey))
            if not new_targets:
                return survey
            self.targets += new_targets

    def _collect_facts(self) -> tuple[RecoverySurvey, list[Problem]]:
        """Survey the cluster. After a repair, try again while a query to the API or to etcd fails."""
        for pause in SURVEY_PAUSE_SECONDS if self.session.applied or self.renewal.tried_hosts else ():
            survey, ssh_problems = survey_cluster(self.targets, self.session.questions.chosen_addresses)
            # A renewal alone does not bring back an API whose address has changed.
            if survey.api.nodes is None and not self.session.applied:
                return survey, ssh_problems
            if survey.api.nodes is not None and not failed_queries.unanswered_cluster_queries(survey):
                return survey, ssh_problems
            time.sleep(pause)
        return survey_cluster(self.targets, self.session.questions.chosen_addresses)

    def _exclude_blocked_workers(self, survey: RecoverySurvey) -> RecoverySurvey:
        """Return the survey without the workers that have a fault which no address change explains.

        Before the first repair, such a fault on any node raises Refused. After it, only a fault on a server does,
        because one worker must not delay the others.
        """
        problems_by_host = {host: list(obstacles.find_host_faults(host)) for host in survey.hosts}
        all_problems = list(chain.from_iterable(problems_by_host.values()))
        if all_problems and (not self.session.applied or any(problems_by_host[server] for server in survey.servers)):
            raise Refused(*all_problems)
        self.blocked_workers |= {host.name: problems for host, problems in problems_by_host.items() if problems}
        return replace(survey, hosts=tuple(host for host in survey.hosts if not problems_by_host[host]))

    def _lost_nodes(self, survey: RecoverySurvey) -> list[MissingNode]:
        """Return the nodes that are disconnected for an unknown reason."""
        explained = {*self.removed_members, *self.blocked_workers}
        return [node for node in survey.missing if not node.is_connected and node.name not in explained]

    def _find_recoveries_to_resume(self, survey: RecoverySurvey) -> Sequence[Recovery]:
        """Return the unfinished recoveries that this run continues, and record why it does not continue the others."""
        found = find_unfinished_recoveries(self.session.out, survey, self.api_address)
        self.session.warn(problem for problem in found.problems if problem.severity == "warning")
        self.session.unfinished_errors = [problem for problem in found.problems if problem.severity == "error"]
        if not self.session.render_only:
            return found.recoveries
        for recovery in found.recoveries:
            self.session.unfinished_errors.append(unfinished_error(recovery, "run this command without --render-only"))
        return ()

    def _resume(self, unfinished: Sequence[Recovery], survey: RecoverySurvey) -> None:
        """Repeat the steps of unfinished recoveries.

        A reboot may have undone some of the steps. The others change nothing when they are repeated.
        """
        # While the API is down, the workers are listed only in the folders.
        new_targets = []
        for recovery in unfinished:
            new_targets += [recovery.targets[name] for name in unreached_nodes(recovery, survey)]
        if new_targets:
            self.targets += new_targets
            survey = self._survey()
        for recovery in unfinished:
            print_paragraph(f"{recovery.folder} is unfinished. {ABANDON_HINT}.")
            self.session.confirm("Continue it?")
            exit_status = self._repair(recovery, survey)
            if exit_status == EXIT_NOT_AS_REVIEWED:
                self.session.warn([not_continued_warning(recovery, "the hosts have changed since it was rendered")])
                self.session.applied.remove(recovery)
            else:
                self.verdict.require_success(recovery, survey, exit_status)

    def _render(self, survey: RecoverySurvey, diagnosis: Diagnosis) -> Recovery:
        """Write the mapping, the facts and the change folder. Raises Refused."""
        problems = list(obstacles.find_recovery_obstacles(survey, diagnosis, self.removed_members))
        if any(problem.severity == "error" for problem in problems):
            raise Refused(*problems)
        self.session.warn(problem for problem in problems if problem.severity == "warning")
        return self.session.write_change_folder(write_input(self.session.out, diagnosis), format_impact)

    def _repair(self, recovery: Recovery, survey: RecoverySurvey) -> int:
        """Run the steps before the final checks, and return the exit status of run.sh."""
        self.session.applied.append(recovery)
        exit_status = self.session.run_with_consent(recovery, survey, 1, recovery.first_check - 1)
        # The user needs a working kubectl even if a later recovery fails or is declined.
        if exit_status == 0:
            self._update_kubeconfig(survey, recovery.api_moves)
        return exit_status

    def _all_api_moves(self, survey: RecoverySurvey, diagnosis: Diagnosis) -> dict[Address, Address]:
        """Return the present address for each former address of the API."""
        moves = {}
        for node in diagnosis.nodes:
            if node.host.roles.control_plane:
                for former in possible_former_addresses(survey, node.host):
                    moves[former] = node.address
        for recovery in self.session.applied:
            moves |= recovery.api_moves
        return moves

    def _update_kubeconfig(self, survey: RecoverySurvey, moves: Mapping[Address, Address]) -> None:
        """Replace former API addresses in the user's kubeconfig. If no recovery has run, only print a warning."""
        path = kubeconfig.own_kubeconfig()
        try:
            text = kubeconfig.renumber_servers(path, survey.control_plane[0].about.state.cluster_ca, moves)
        except (OSError, ValueError) as error:
            self.session.warn(
                [Problem(f"{path} cannot be read: {error}", hint="check its `server:`", code="not-checked")]
            )
            return
        if text is None:
            return
        if not self.session.applied:
            self.session.warn([kubeconfig_warning(f"{path} may have an old address of the API", moves)])
            return
        try:
            backup = kubeconfig.replace_with_backup(path, text, self.session.applied[0].mapping.change)
        except OSError as error:
            message = f"{path} has an old address of the API, and cannot be written: {error.strerror}"
            self.session.warn([kubeconfig_warning(message, moves)])
            return
        print_paragraph(f"{path} now has the API's new address. Its backup is {backup}.")

    def _require_all_nodes(
        self, survey: RecoverySurvey, diagnosis: Diagnosis, api_moves: Mapping[Address, Address]
    ) -> None:
        """If nodes are still disconnected, print how to repair them and exit with status 1."""
        lost_nodes = self._lost_nodes(survey)
        if not lost_nodes and not self.blocked_workers:
            return
        if not self.session.applied:
            print_text("No changed address was found on the nodes that were reached.")
        print_problems([*chain.from_iterable(self.blocked_workers.values()), *map(lost_node_error, lost_nodes)])
        for node in lost_nodes:
            if not node.is_member and not node.is_control_plane:
                commands = worker_repair_commands(node, api_moves, diagnosis.nodes[0].address)
                print_text(f"\nOn {node.name}, run:\n" + "".join(f"    {command}\n" for command in commands))
        if lost_nodes and self.renewal.tried_hosts:
            print_paragraph("Their certificates may have expired too. To renew them, name the nodes with --host.")
        print_paragraph("The cluster is NOT recovered. When those nodes are repaired, run this command again.")
        raise typer.Exit(1)

    def _check_nodes(self, survey: RecoverySurvey) -> None:
        """Run the final checks of each recovery, except for the last step, which checks the whole cluster."""
        for recovery in self.session.applied:
            # A worker that is not in an earlier recovery may have a member's old address. The last one checks that.
            options = [] if recovery is self.session.applied[-1] else ["--allow-reference", "hosts"]
            exit_status = self.session.run_with_consent(
                recovery, survey, recovery.first_check, recovery.last_step - 1, *options
            )
            self.verdict.require_success(recovery, survey, exit_status)
