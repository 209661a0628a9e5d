"""The second part of `recover`, once all nodes work.

It searches for references, and may render one more folder that rewrites API objects. The checks of the cluster run
last, because they may depend on those objects.
"""

from __future__ import annotations

import time
from dataclasses import dataclass, field, replace

import typer

from etcd_renumber.cli.recover_ending import format_failure, format_next_tasks
from etcd_renumber.cli.recover_messages import (
    left_out_warning,
)
from etcd_renumber.cli.recover_references import (
    format_rewrites,
    format_search_scope,
    open_references_error,
    print_open_references,
    reference_warnings,
)
from etcd_renumber.cli.recover_session import (
    EXIT_CHECK_FAILED,
    EXIT_NOT_AS_REVIEWED,
    Session,
    fail,
    step_error,
)
from etcd_renumber.cli.terminal import (
    format_names,
    print_paragraph,
    print_problems,
    print_text,
    show_status,
)
from etcd_renumber.model.problem import Problem, Refused
from etcd_renumber.recovery import failed_queries, history, obstacles
from etcd_renumber.recovery.applications import Assessment, assess
from etcd_renumber.recovery.cluster_check import check_cluster
from etcd_renumber.recovery.diagnosis import Diagnosis, NodeFinding
from etcd_renumber.recovery.folders import Recovery, write_input
from etcd_renumber.recovery.history import History
from etcd_renumber.recovery.hosts import RecoverySurvey
from etcd_renumber.recovery.overrides import (
    EXIT_NOT_READY,
)
from etcd_renumber.recovery.survey import search_hosts
from etcd_renumber.recovery.unfinished import (
    ABANDON_HINT,
    contradicts_options,
    find_begun_recoveries,
    find_unfinished_recoveries,
    not_continued_warning,
    unfinished_error,
)
from etcd_renumber.validation.pod_ranges import check_recovered_addresses

SEARCH_PAUSE_SECONDS = (15, 45)


@dataclass
class Verdict:
    """Rewrites the API objects, and decides whether the cluster is recovered."""

    session: Session
    # The values of --moved.
    stated: History
    # The changes of API objects that have been started.
    rewrites: list[Recovery] = field(default_factory=list)
    # The first folder in which a rewrite or the check of the cluster has failed.
    failed: Recovery | None = None

    def conclude(self, survey: RecoverySurvey, diagnosis: Diagnosis) -> None:
        """Rewrite the objects, check the cluster, and print the verdict. Exit with status 1 if something is left."""
        faults = self._find_faults(survey)
        if survey.api.nodes is None:
            fail(*faults)
        history.require_possible(survey, self.stated)
        assessment, errors = self._rewrite_objects(survey, diagnosis)
        if self.session.applied and assessment.open_ids:
            print_paragraph(f"Still to do: {format_names(assessment.open_ids)}. The details follow the last check.")
        faults += self._check_cluster(survey, diagnosis)

        self.session.warn(reference_warnings(assessment))
        if assessment.open_ids:
            errors.append(open_references_error(assessment))
        if not faults and not errors:
            self._print_success(survey, assessment)
            return
        if not faults:
            print_text("\nKubernetes is back, but the recovery is not complete.")
        print_open_references(assessment)
        print_problems([*faults, *errors])
        if recovery := self.failed:
            print_text(format_failure(recovery, "The nodes are repaired.", repeats_cause=bool(assessment.open_ids)))
        raise typer.Exit(1)

    def require_success(self, recovery: Recovery, survey: RecoverySurvey, exit_status: int) -> None:
        """Exit with status 1 if a step has failed. If the API answers, first list the references, which may be why."""
        if exit_status == 0:
            return
        state = "The API was not checked after this failure."
        has_references = False
        if exit_status in (EXIT_NOT_READY, EXIT_CHECK_FAILED):
            survey = self._search(survey)
            state = "The API does not answer."
            if survey.api.nodes is not None:
                state = "The API answers, but pods and Services may not work yet."
                addresses = recovery.new_addresses
                nodes = (NodeFinding(host, addresses[host.name], ()) for host in survey.hosts if host.name in addresses)
                assessment = self._assess(survey, Diagnosis(tuple(nodes), None))
                print_open_references(assessment)
                has_references = bool(assessment.open_ids)
        print_problems([step_error(recovery, exit_status)])
        print_text(format_failure(recovery, state, repeats_cause=has_references))
        raise typer.Exit(1)

    def _rewrite_objects(self, survey: RecoverySurvey, diagnosis: Diagnosis) -> tuple[Assessment, list[Problem]]:
        """Rewrite what the user agrees to. Return what is left, and the errors. With --render-only, this can exit."""
        errors = self._resume_rewrites(survey)
        assessment = self._search_and_assess(survey, diagnosis)
        if errors or not assessment.rewritable:
            return assessment, errors
        try:
            input_folder = write_input(self.session.out, assessment.diagnosis, assessment.mapping)
            rewrite = self.session.write_change_folder(input_folder, format_rewrites)
        except Refused as refused:
            return assessment, list(refused.problems)
        if self.session.render_only:
            print_open_references(replace(assessment, rewritable=[]))
            self.session.print_next_command(rewrite, survey)
            raise typer.Exit(0)
        if not self.session.questions.confirm("Rewrite these objects?"):
            print_text("No object was changed. To rewrite them without this question, add --yes.")
            return assessment, []
        if exit_status := self._run_rewrite(rewrite, survey):
            errors.append(self._record_failure(rewrite, exit_status))
        return self._search_and_assess(survey, diagnosis), errors

    def _resume_rewrites(self, survey: RecoverySurvey) -> list[Problem]:
        """Continue the unfinished changes of API objects. Return an error if one remains unfinished."""
        found = find_unfinished_recoveries(self.session.out, survey, None, of_objects=True)
        # The search shows whatever such a folder has left undone.
        self.session.warn(problem for problem in found.problems if problem not in self.session.unfinished_errors)
        # A later folder replaces the earlier ones, because it was rendered from what they had left.
        for rewrite in found.recoveries[-1:]:
            if contradicts_options(rewrite, self.stated, self.session.overrides.allowed_references):
                self.session.warn(
                    [not_continued_warning(rewrite, "--allow-reference or --moved contradicts its edits")]
                )
                continue
            print_paragraph(f"{rewrite.folder} is unfinished. {ABANDON_HINT}.")
            if self.session.render_only or not self.session.questions.confirm("Continue it?"):
                return [unfinished_error(rewrite, "run this command without --render-only, and agree")]
            exit_status = self._run_rewrite(rewrite, survey)
            if exit_status == EXIT_NOT_AS_REVIEWED:
                self.session.warn([not_continued_warning(rewrite, "the hosts have changed since it was rendered")])
            elif exit_status:
                return [self._record_failure(rewrite, exit_status)]
        return []

    def _record_failure(self, recovery: Recovery, exit_status: int) -> Problem:
        self.failed = self.failed or recovery
        return step_error(recovery, exit_status)

    def _run_rewrite(self, rewrite: Recovery, survey: RecoverySurvey) -> int:
        self.rewrites.append(rewrite)
        return self.session.run_steps(rewrite, survey, 1, rewrite.last_step)

    def _search_and_assess(self, survey: RecoverySurvey, diagnosis: Diagnosis) -> Assessment:
        """Search for references. After a repair, allow aggregated APIs and conversion webhooks some time to return."""
        assessment = self._assess(self._search(survey), diagnosis)
        for pause in SEARCH_PAUSE_SECONDS if self.session.applied and not self.rewrites else ():
            if not assessment.gaps:
                break
            print_text(f"The search for references is incomplete. Trying again in {pause} s.")
            time.sleep(pause)
            assessment = self._assess(self._search(survey), diagnosis)
        return assessment

    def _search(self, survey: RecoverySurvey) -> RecoverySurvey:
        with show_status("searching for references"):
            survey, ssh_problems = search_hosts(survey)
        self.session.warn(ssh_problems)
        return survey

    def _assess(self, survey: RecoverySurvey, diagnosis: Diagnosis) -> Assessment:
        mappings = [
            recovery.mapping for recovery in (*find_begun_recoveries(self.session.out, survey), *self.session.applied)
        ]
        return assess(survey, diagnosis, mappings, self.stated, self.session.overrides.allowed_references)

    def _check_cluster(self, survey: RecoverySurvey, diagnosis: Diagnosis) -> list[Problem]:
        """Run the last step of each recovery, or else the same checks without a folder. Return the errors."""
        if not self.session.applied:
            with show_status("checking the cluster"):
                problems = list(check_cluster(survey, diagnosis.nodes[0], self.session.overrides))
            self.session.warn(problem for problem in problems if problem.severity == "warning")
            return [problem for problem in problems if problem.severity == "error"]
        for recovery in self.session.applied:
            step = recovery.last_step
            if exit_status := self.session.run_steps(recovery, survey, step, step):
                return [self._record_failure(recovery, exit_status)]
        return []

    def _find_faults(self, survey: RecoverySurvey) -> list[Problem]:
        """Return the faults that the facts show, and print their warnings."""
        problems = [*obstacles.find_other_faults(survey), *failed_queries.find_failed_queries(survey)]
        self.session.warn(problem for problem in problems if problem.severity == "warning")
        faults = [problem for problem in problems if problem.severity == "error"]
        # The survey is older than the final checks, which have waited for the Nodes.
        if self.session.applied:
            faults = [fault for fault in faults if fault.code not in obstacles.TRANSIENT_CODES]
            self.session.warn(self.session.unfinished_errors)
            self.session.warn(check_recovered_addresses(survey.api))
        else:
            faults += self.session.unfinished_errors
        return faults

    def _print_success(self, survey: RecoverySurvey, assessment: Assessment) -> None:
        """Print that the cluster works, with warnings for the nodes that were left out or not checked."""
        left_out = [node for node in survey.missing if not node.is_connected]
        self.session.warn(map(left_out_warning, left_out))
        exception = f", except for {format_names([node.name for node in left_out])}" if left_out else ""
        unchecked = [node.name for node in survey.missing if node.is_connected]
        if unchecked:
            message = f"these nodes are connected, but their files were not checked: {format_names(unchecked, 5)}"
            hint = "add --host for each of them, to check their files and that reconnect.sh is off"
            self.session.warn([Problem(message, hint=hint, severity="warning", code="node-not-checked")])
        if not self.session.applied and not self.rewrites:
            scope = " that were checked" if survey.missing else ""
            nodes = "Every other Node" if left_out else "Every Node"
            print_paragraph(
                f"The cluster is healthy{exception}. {nodes} is Ready, reconnect.sh is off, "
                f"and Kubernetes uses the present addresses of the nodes{scope}."
            )
            print_text(format_search_scope(assessment))
            return
        minutes, seconds = divmod(round(time.monotonic() - self.session.started), 60)
        print_text(f"\nThe cluster is recovered{exception}. This took {minutes} min {seconds} s.")
        print_text(format_search_scope(assessment))
        print_text(format_next_tasks([*self.session.applied, *self.rewrites]))
