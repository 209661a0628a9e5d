"""What both parts of `recover` share: the options, the warnings, and how a folder is written and run."""

from __future__ import annotations

import shlex
import subprocess
import sys
import time
from collections.abc import Callable, Iterable
from dataclasses import dataclass, field, replace
from pathlib import Path
from typing import NoReturn

import typer

from etcd_renumber.artifacts.folder_writer import write_folder
from etcd_renumber.artifacts.lint import find_unsafe_values
from etcd_renumber.cli.recover_questions import Questions
from etcd_renumber.cli.terminal import (
    print_paragraph,
    print_problems,
    print_text,
)
from etcd_renumber.cli.validated_change import load_validated_change
from etcd_renumber.inputs.collect import THIS_MACHINE
from etcd_renumber.inputs.password import supply_password
from etcd_renumber.model.change import Change
from etcd_renumber.model.problem import Problem, Refused
from etcd_renumber.recovery.folders import Recovery, read_recovery
from etcd_renumber.recovery.hosts import RecoverySurvey
from etcd_renumber.recovery.overrides import (
    EXIT_NOT_READY,
    Overrides,
    step_that_needs_consent,
)
from etcd_renumber.render.change_folder import render

# How long run.sh retries a step that is not ready.
WAIT_SECONDS = 120
# The exit status of run.sh if a host is not in the state for which the change was rendered.
EXIT_NOT_AS_REVIEWED = 4
EXIT_CHECK_FAILED = 5


@dataclass
class Session:
    """One run of the command."""

    questions: Questions
    out: Path
    render_only: bool
    overrides: Overrides
    verbose: bool = False
    started: float = field(default_factory=time.monotonic)
    # The recoveries whose repair steps have been started. Their final checks run at the end.
    applied: list[Recovery] = field(default_factory=list)
    # The errors for unfinished recoveries that this run cannot continue. They must not delay a new recovery.
    unfinished_errors: list[Problem] = field(default_factory=list)
    printed_warnings: set[Problem] = field(default_factory=set)

    def write_change_folder(self, input_folder: Path, describe: Callable[[Change], str]) -> Recovery:
        """Render the mapping in this folder, and print what the change does. Raises Refused."""
        change, warnings = load_validated_change(input_folder, None)
        self.warn(problem for problem in warnings if problem.severity == "warning")
        files = render(change)
        # ShellCheck would prolong the outage by seconds. It has checked the templates, and `review` runs it.
        if unsafe := find_unsafe_values(files):
            raise Refused(*unsafe)
        folder = input_folder / "out" / change.cluster.mapping.cluster
        write_folder(folder, files, change.digest)
        print_text(f"{describe(change)}\nThe steps are in {folder}/RUNBOOK.md.")
        return read_recovery(folder)

    def print_next_command(self, recovery: Recovery, survey: RecoverySurvey) -> None:
        """Print the command that runs a folder which was only rendered."""
        command = shlex.join([*run_sh_command(recovery, survey), *self.overrides.options_for(recovery)])
        print_text(f"next: read {recovery.folder}/RUNBOOK.md, then run {command}")

    def run_steps(self, recovery: Recovery, survey: RecoverySurvey, first: int, last: int, *options: str) -> int:
        """Run these steps with the operator's overrides, and return the exit status of run.sh."""
        if recovery.has_stages:
            options = ("--embedded", *(["--verbose"] if self.verbose else []), *options)
        return _run_steps(recovery, survey, first, last, *options, *self.overrides.options_for(recovery))

    def run_with_consent(self, recovery: Recovery, survey: RecoverySurvey, first: int, last: int, *options: str) -> int:
        """Run these steps. If one stops because a webhook is down, ask whether to relax it, and continue."""
        exit_status = self.run_steps(recovery, survey, first, last, *options)
        step = step_that_needs_consent(recovery) if exit_status == EXIT_NOT_READY else None
        if step and self.questions.consents_to_relax_webhooks():
            return self.run_steps(recovery, survey, step, last, *options, "--confirm", str(step))
        return exit_status

    def confirm(self, question: str) -> None:
        """Exit with status 1 unless the user agrees."""
        if not self.questions.confirm(question):
            print_paragraph("Stopped without a further change. To continue without this question, add --yes.")
            raise typer.Exit(1)

    def warn(self, problems: Iterable[Problem]) -> None:
        """Print these problems as warnings, unless they have been printed before."""
        warnings = (replace(problem, severity="warning") for problem in problems)
        new_problems = [warning for warning in warnings if warning not in self.printed_warnings]
        self.printed_warnings.update(new_problems)
        print_problems(new_problems)


def step_error(recovery: Recovery, exit_status: int) -> Problem:
    """Return the error for a run.sh that has failed."""
    result = "not all objects are rewritten" if recovery.mapping.recovers_objects else "the cluster is not recovered"
    message = f"{result}: run.sh exited with status {exit_status}"
    hint = "fix the cause above, then run this command again"
    if exit_status == EXIT_NOT_READY:
        hint += ". If a hint above names --confirm or --allow-reference, you can add that option to this command"
    return Problem(message, str(recovery.folder), hint=hint, code="recovery-failed")


def fail(*problems: Problem) -> NoReturn:
    """Print the problems, and exit with status 1."""
    print_problems(problems)
    raise typer.Exit(1)


def unreached_nodes(recovery: Recovery, survey: RecoverySurvey) -> list[str]:
    """Return the names of this recovery's nodes that the survey has not reached."""
    reached = {host.name for host in survey.hosts}
    return [name for name in recovery.targets if name not in reached]


def run_sh_command(recovery: Recovery, survey: RecoverySurvey) -> list[str]:
    """Return the command that runs the steps."""
    command = ["bash", str(recovery.folder / "run.sh"), "apply", "--known-hosts", str(recovery.known_hosts)]
    for host in survey.hosts:
        if host.target == THIS_MACHINE and host.name in recovery.targets:
            command += ["--local", host.name]
    for name in unreached_nodes(recovery, survey):
        command += ["--without", name]
    return command


def _run_steps(recovery: Recovery, survey: RecoverySurvey, first: int, last: int, *extra_options: str) -> int:
    """Run the steps from `first` to `last`, and return the exit status of run.sh."""
    sys.stdout.flush()
    options = ["--yes", "--from", str(first), "--to", str(last), "--wait", str(WAIT_SECONDS), *extra_options]
    with supply_password() as password_pipe:
        return subprocess.run([*run_sh_command(recovery, survey), *options], check=False, **password_pipe).returncode
