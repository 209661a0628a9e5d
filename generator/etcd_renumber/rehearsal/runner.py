"""The runner of a plan on a test cluster under load. It times each step, runs the drills and checks `status`."""

from __future__ import annotations

import time
from dataclasses import dataclass, replace
from itertools import zip_longest
from typing import NamedTuple, Protocol

from etcd_renumber.model.change import Change, PlanStep
from etcd_renumber.model.run import StepRecord
from etcd_renumber.rehearsal.drills import Drills
from etcd_renumber.rehearsal.driver import ChangeDriver, printed_commands
from etcd_renumber.rehearsal.lab.load import WriteLoad
from etcd_renumber.rehearsal.lab.process import CommandResult, RunningCommand
from etcd_renumber.rehearsal.options import Options
from etcd_renumber.rehearsal.progress import Progress, ProgressCallback
from etcd_renumber.rehearsal.verdict import EtcdState, check_final_state, check_writes, query_etcd_state

# The rate of each writer.
WRITES_PER_SECOND = 10.0
STEP_TIMEOUT_SECONDS = 900.0
STATUS_TIMEOUT_SECONDS = 120.0
# The record keeps this many lines of a failed step's output.
KEPT_OUTPUT_LINES = 30

EXIT_CHECK_FAILED = 3
EXIT_TIMED_OUT = 124
EXIT_KILLED = 137

READ_ONLY_PHASES = ("preflight", "release")
# A runbook prints the title of each action after this prefix.
TITLE_PREFIX = "==> "


class PausableLoad(Protocol):
    """A write load that can disconnect for a while."""

    paused: bool

    def send(self, command: str, /) -> None:
        """Send the command "pause" or "resume"."""


@dataclass(frozen=True)
class PlanOutcome:
    """The result of running a plan."""

    runner: PlanRunner
    before: EtcdState
    after: EtcdState
    # Keys that were acknowledged but are missing.
    lost_keys: tuple[str, ...]
    # The faults of the steps come first, then those of the final checks.
    faults: tuple[str, ...]


def run_plan(
    driver: ChangeDriver,
    writer: WriteLoad,
    options: Options,
    drills: Drills,
    on_progress: ProgressCallback,
    api_load: PausableLoad | None = None,
) -> PlanOutcome:
    """Run the plan on a healthy cluster under load, stop the load, and check the result."""
    method = driver.change.method
    before = query_etcd_state(driver)
    runner = PlanRunner(driver, writer, drills, on_progress, api_load)
    try:
        driver.add_preexisting_addresses()
        writer.wait_for(options.writers * 5)
        if options.crash or method.begins_down:
            runner.reboot_members(options.crash)
        if options.crash and not method.keeps_quorum:
            driver.start_etcd_on_loopback()
        runner.run_steps()
        if not runner.faults:
            writer.wait_for(options.writers * 5)
    except (RuntimeError, TimeoutError) as error:
        runner.faults.append(f"after {runner.describe_last_step()}: {error}")
    writer.stop()

    faults, lost_keys = check_writes(writer)
    after = query_etcd_state(driver)
    if not runner.faults:
        faults += check_final_state(driver, before, after)
    return PlanOutcome(runner, before, after, tuple(lost_keys), (*runner.faults, *faults))


class PlanRunner:
    """Runs the steps of a plan, and collects their results and faults.

    `api_load` writes through the API of a real control plane. With it, each step waits for the `status` checks.
    """

    def __init__(
        self,
        driver: ChangeDriver,
        writer: WriteLoad,
        drills: Drills,
        on_progress: ProgressCallback,
        api_load: PausableLoad | None = None,
    ) -> None:
        self.driver = driver
        self.writer = writer
        # The times in the results are relative to this one.
        self.start_time = time.monotonic()
        self.results: list[StepRecord] = []
        self.faults: list[str] = []
        self._drills = drills
        self._on_progress = on_progress
        self._api_load = api_load
        # The runbooks that were started before their turn, by step number.
        self._started_early: dict[int, RunningCommand] = {}
        self._status_checks = StatusChecks(driver, blocking=api_load is not None)
        self._rollback_step = _step_to_roll_back(driver.change)

    def run_steps(self) -> None:
        """Run the steps until one fails. Steps on workers that the test cluster does not have are skipped."""
        steps = self.driver.change.member_steps_with(*self.driver.non_members)
        # The preflight steps come first. They run in parallel, unless a drill kills one of them.
        kills_preflight = any(kill.phase == "preflight" for kill in self._drills.kills)
        parallel_steps = [] if kills_preflight else [step for step in steps if step.phase == "preflight"]

        for step, next_step in zip_longest(steps, steps[1:]):
            if parallel_steps and step == parallel_steps[0]:
                self._started_early = {parallel.line: self._start_phase(parallel) for parallel in parallel_steps}
            if not self._run_step(step):
                break
            # Consecutive address changes share one round of `status`.
            if step.kind == "address" and not (next_step and next_step.kind == "address"):
                self._status_checks.start_round(f"after {_describe_step(step)}")

        # If a parallel step has failed, the results of the others are reported too.
        for step in steps:
            if step.line in self._started_early:
                self._run_phase(step)
        self.faults += self._status_checks.collect_faults()

    def reboot_members(self, crash: bool) -> None:
        """Kill or stop all members, change every address, and start the hosts again."""
        began = time.monotonic()
        self.driver.reboot_on_new_addresses(crash)
        event = "all members are killed" if crash else "all members are stopped"
        self._record_action(began, "all hosts", f"{event}, then every address changes")

    def describe_last_step(self) -> str:
        """Return the name of the step that finished last, for a fault message."""
        if not self.results:
            return "the start"
        last = self.results[-1]
        return f"step {last.line}, {last.what} on {last.host}"

    # --- One step. Each `_run_` method returns whether the plan can continue. ---

    def _run_step(self, step: PlanStep) -> bool:
        down = self._drills.down_for(step)
        if down and not self._run_down_drill(step, down.host):
            return False
        if step.kind == "address":
            return self._run_address_step(step)
        return self._run_phase(step)

    def _run_phase(self, step: PlanStep) -> bool:
        if step.phase == "quiesce" and self._api_load and not self._api_load.paused:
            self._api_load.send("pause")

        note = ""
        if kill := self._drills.kill_for(step):
            arguments = self.driver.prepare_apply(step.phase, step.host)
            running = self.driver.start_killed(step.host, *arguments, after=kill.after)
            status = self._finish_phase(step, running, EXIT_KILLED, f"drill: killed after {kill.after} commands")
            if status == 0:
                self.faults.append(f"{_describe_step(step)}: not killed, because it runs at most {kill.after} commands")
                return True
            if status != EXIT_KILLED:
                return False
            note = "rerun after the kill"

        status = self._finish_phase(step, self._start_phase(step), 0, note)
        if step.phase == "reopen":
            self._resume_loads()
        if status != 0:
            return False
        if step == self._rollback_step:
            return self._run_rollback_drill(step)
        return True

    def _run_address_step(self, step: PlanStep) -> bool:
        """Change an address. As RUNBOOK.md requires, `verify` must succeed before an old address is removed."""
        began = time.monotonic()
        phase = self.driver.phase_to_verify
        verification = None
        if step.action == "remove":
            verification = self._wait_with_progress(step, self.driver.start(step.host, "verify", phase))
        if verification and verification.exit:
            self.faults.append(f"{_describe_step(step)}: verify {phase}: exit status {verification.exit}")
            self._record_action(began, step.host, step.action, step, failure=verification)
            return False
        self.driver.do_address_step(step.host, step.action)
        self._record_action(began, step.host, step.action, step)
        return True

    def _run_rollback_drill(self, step: PlanStep) -> bool:
        """Undo a finished step and apply it again. Operators depend on the rollback when everything else has failed."""
        undo = self.driver.start(step.host, "undo", step.phase)
        if self._finish_phase(step, undo, 0, "drill: rolled back") != 0:
            return False
        return self._finish_phase(step, self._start_phase(step), 0, "rerun after the rollback") == 0

    def _run_down_drill(self, step: PlanStep, down_host: str) -> bool:
        """Stop another member, check that the step's health check fails, and start the member again."""
        began = time.monotonic()
        self.driver[down_host].down()
        self._record_action(began, down_host, "drill: this member is stopped")

        note = f"drill: {down_host} is down, so the health check must fail"
        status = self._finish_phase(step, self._start_phase(step), EXIT_CHECK_FAILED, note)

        began = time.monotonic()
        self.driver[down_host].up()
        self.driver.lab.wait_healthy(120)
        self._record_action(began, down_host, "drill: this member is started again")
        return status == EXIT_CHECK_FAILED

    def _resume_loads(self) -> None:
        for load in (self.writer, self._api_load):
            if load and load.paused:
                load.send("resume")

    # --- Runbook processes ---

    def _start_phase(self, step: PlanStep) -> RunningCommand:
        if running := self._started_early.pop(step.line, None):
            return running
        return self.driver.start(step.host, *self.driver.prepare_apply(step.phase, step.host))

    def _finish_phase(self, step: PlanStep, running: RunningCommand, expected_status: int, note: str) -> int:
        """Wait for a runbook, record its result, and return the recorded exit status.

        If the phase changes a host, `status` is then started on all hosts.
        """
        began = running.started
        process = self._wait_with_progress(step, running)
        result = StepRecord(
            line=step.line,
            host=step.host,
            kind="phase",
            what=step.phase,
            at=began - self.start_time,
            seconds=process.seconds,
            exit=process.exit,
            expected=expected_status,
            gap=self.writer.largest_gap(began, began + process.seconds),
            acked=len(self.writer.acked),
            note=note,
            ran=tuple(printed_commands(process)),
        )
        ended_before_kill = expected_status == EXIT_KILLED and process.exit == 0
        if process.exit != expected_status and not ended_before_kill:
            self.faults.append(
                f"{_describe_step(step)}: exit status {process.exit}, expected {expected_status}, "
                f"during: {_last_title(process)}"
            )
            result = replace(result, said=_last_lines(process))
        elif expected_status == 0:
            try:
                self.driver.after_phase(step.host, step.phase, process)
            except RuntimeError as error:
                self.faults.append(f"{_describe_step(step)}: {error}")
                result = replace(result, exit=1, said=_last_lines(process))
        result = replace(result, term=self._query_raft_term(step.host))

        if step.phase not in READ_ONLY_PHASES and not step.manual:
            self._status_checks.start_round(f"after {_describe_step(step)}")
        self.results.append(result)
        self._report(step.line, step.host, step.phase or step.action, result.seconds, result.exit)
        return result.exit

    def _wait_with_progress(self, step: PlanStep, running: RunningCommand) -> CommandResult:
        while running.is_running and time.monotonic() - running.started < STEP_TIMEOUT_SECONDS:
            self._report(step.line, step.host, step.phase or step.action, time.monotonic() - running.started)
            time.sleep(0.05)
        try:
            return running.wait(1)
        except TimeoutError as error:
            return CommandResult(running.argv, EXIT_TIMED_OUT, "", "", str(error), STEP_TIMEOUT_SECONDS)

    # --- Results and progress ---

    def _record_action(
        self, began: float, host: str, action: str, step: PlanStep | None = None, failure: CommandResult | None = None
    ) -> None:
        """Record an address step or, without `step`, an event that is not in the plan."""
        ended = time.monotonic()
        number = step.line if step else 0
        result = StepRecord(
            line=number,
            host=host,
            kind="address" if step else "event",
            what=action,
            at=began - self.start_time,
            seconds=ended - began,
            exit=failure.exit if failure else 0,
            gap=self.writer.largest_gap(began, ended),
            acked=len(self.writer.acked),
            said=_last_lines(failure) if failure else (),
        )
        self.results.append(result)
        self._report(number, host, action, ended - began, 0)

    def _report(self, number: int, host: str, activity: str, seconds: float, status: int | None = None) -> None:
        total = self.driver.change.order[-1].line
        self._on_progress(Progress(number, total, host, activity, seconds, len(self.writer.acked), status))

    def _query_raft_term(self, preferred_host: str) -> int:
        """Return the raft term from the first member that responds, or 0 if none does."""
        others = [member.name for member in self.driver.planned_members if member.name != preferred_host]
        for host in (preferred_host, *others):
            if term := self.driver.endpoint_status(host).get("RaftTerm"):
                return int(term)
        return 0


def _step_to_roll_back(change: Change) -> PlanStep | None:
    """Return the first `move`, if the members keep their quorum and have both addresses during it."""
    if change.method.keeps_quorum and change.cluster.mapping.addresses == "both":
        return next((step for step in change.order if step.phase == "move"), None)
    return None


def _describe_step(step: PlanStep) -> str:
    return f"step {step.line}, {step.phase or step.action} on {step.host}"


def _last_title(process: CommandResult) -> str:
    for line in reversed(process.text.splitlines()):
        if line.startswith(TITLE_PREFIX):
            return line.removeprefix(TITLE_PREFIX)
    return "startup"


def _last_lines(process: CommandResult) -> tuple[str, ...]:
    return tuple(process.text.splitlines()[-KEPT_OUTPUT_LINES:])


class _PendingStatus(NamedTuple):
    host: str
    description: str
    process: RunningCommand


class StatusChecks:
    """Runs `status` on every member between the steps. It must succeed in every state of the change.

    If `blocking` is false, the checks run in the background with the lowest CPU priority. A host that is still running
    its previous check is skipped, so that checks do not pile up.

    If `blocking` is true, the plan waits for each round. A real control plane leaves so little CPU time that
    background checks would slow down the steps that are measured.
    """

    def __init__(self, driver: ChangeDriver, blocking: bool = False) -> None:
        self._driver = driver
        self._blocking = blocking
        self._pending: list[_PendingStatus] = []
        self._faults: list[str] = []

    def start_round(self, occasion: str) -> None:
        """Start `status` on every host that is powered on and has finished the previous one."""
        start = self._driver.start if self._blocking else self._driver.start_low_priority
        busy_hosts = {check.host for check in self._pending if check.process.is_running}
        for member in self._driver.planned_members:
            host = member.name
            if host not in busy_hosts and self._driver[host].is_on:
                self._pending.append(_PendingStatus(host, f"{occasion}: status on {host}", start(host, "status")))
        if self._blocking:
            self._wait()

    def collect_faults(self) -> list[str]:
        """Wait for all checks, and return a fault for each one that has failed since the last call."""
        self._wait()
        faults = self._faults
        self._faults = []
        return faults

    def _wait(self) -> None:
        for check in self._pending:
            status = _wait_for_status(check.process)
            # On a busy machine, a background check may get no CPU time. That is not a fault of the change.
            if status is None and not self._blocking:
                status = _wait_for_status(self._driver.start(check.host, "status"))
            if status is None:
                self._faults.append(f"{check.description}: timed out after {STATUS_TIMEOUT_SECONDS:g} s")
            elif status:
                self._faults.append(f"{check.description}: exit status {status}")
        self._pending = []


def _wait_for_status(running: RunningCommand) -> int | None:
    """Return the exit status, or None after a timeout."""
    try:
        return running.wait(STATUS_TIMEOUT_SECONDS).exit
    except TimeoutError:
        return None
