"""A change folder with fake runbooks, on test hosts without etcd. It tests the decisions of run.sh itself."""

from __future__ import annotations

import os
import re
from collections.abc import Iterator, Mapping, Sequence
from contextlib import contextmanager
from pathlib import Path

import pytest

from etcd_renumber.model.checksums import sha256
from etcd_renumber.model.mapping import Member, Worker
from etcd_renumber.rehearsal.lab.host_spec import HostSpec
from etcd_renumber.rehearsal.lab.process import CommandResult, RunningCommand, start
from etcd_renumber.rehearsal.simulated.cluster import SimulatedCluster
from harness.etcd import etcd_folder
from harness.scenario import Scenario, hosts, make_scenario
from tests.support.checksums import update_checksums

ENTER = Path(__file__).parent / "enter.sh"
# The fake runbook runs /run/PHASE.N on its Nth call, or else /run/PHASE, with its own arguments. By default it succeeds.
FAKE_RUNBOOK = """#!/usr/bin/env bash
STATE=@STATE@
[[ $1 != phases ]] || exit 0
count=0
[[ ! -e /run/$2.count ]] || count=$(</run/$2.count)
count=$((count + 1))
echo "$count" >"/run/$2.count"
echo "$*" >>/run/calls
at() { date -u +%Y-%m-%dT%H:%M:%S.%3NZ; }
form='{"at":"%s","event":"%s","verb":"%s","phase":"%s","step":"","result":"","exit":%d,"ms":0}\\n'
# shellcheck disable=SC2059
line() { printf "$form" "$(at)" "$@" >>"$STATE/journal.jsonl"; }
[[ $1 == verify ]] || line begin "$1" "$2" 0
echo "$1 $2 begins"
status=0
for script in "/run/$2.$count" "/run/$2"; do
  [[ -e $script ]] || continue
  bash "$script" "$@" || status=$?
  break
done
[[ $1 == verify ]] || line end "$1" "$2" "$status"
exit "$status"
"""


def step_number(scenario: Scenario, host: str, name: str, occurrence: int = 0) -> int:
    """Return the number of a host's phase or address change."""
    steps = [step for step in scenario.change.order if step.host == host and name in (step.phase, step.action)]
    return steps[occurrence].line


def only_step(number: int) -> tuple[str, ...]:
    """Return the options of run.sh that select one step."""
    return "--from", str(number), "--to", str(number)


def error_code(result: CommandResult) -> str:
    """Return the code of the error with which run.sh has exited. A hint must follow the error."""
    (code,) = re.findall(r"^run\.sh: .* \[([a-z0-9-]+)\]\nrun\.sh: hint: \S", result.text, re.M)
    return str(code)


def step_states(result: CommandResult) -> dict[int, str]:
    """Return "done" or "open" for each step in the output of run.sh without a verb."""
    rows = re.findall(r"^ +(\d+)  .*  (done|open)(?:  <- next)?$", result.text, re.M)
    return {int(number): state for number, state in rows}


def next_step(result: CommandResult) -> int:
    """Return the step that the output of run.sh without a verb marks as the next one."""
    (number,) = re.findall(r"^ +(\d+)  .*<- next$", result.text, re.M)
    return int(number)


class FakeRunbooks:
    """The test hosts and the folder. run.sh runs on this machine, and enters the hosts with nsenter."""

    def __init__(self, lab: SimulatedCluster, scenario: Scenario) -> None:
        self.lab, self.scenario = lab, scenario

    @property
    def env(self) -> dict[str, str]:
        pids = " ".join(str(host.namespaces.pid) for host in self.lab.hosts.values())
        user = "--user --preserve-credentials" if os.geteuid() else ""
        scratch = str(self.scenario.folder.parent)  # a run.sh that is killed can leave temporary files
        return {
            **os.environ,
            "ETCD_RENUMBER_SSH": f"bash {ENTER}",
            "HOST_PIDS": pids,
            "NSENTER_USER_OPTIONS": user,
            "TMPDIR": scratch,
        }

    def start(self, *arguments: str, env: Mapping[str, str] | None = None, stdin: str | None = None) -> RunningCommand:
        command = ["bash", str(self.scenario.folder / "run.sh"), *arguments]
        return start(command, env=self.env | dict(env or {}), stdin=stdin)

    def run(
        self, *arguments: str, expect: int = 0, env: Mapping[str, str] | None = None, stdin: str | None = None
    ) -> CommandResult:
        result = self.start(*arguments, env=env, stdin=stdin).wait(120)
        assert result.exit == expect, f"run.sh {' '.join(arguments)}: exit {result.exit}, not {expect}\n{result.text}"
        return result

    def run_on_the_host(self, *arguments: str, expect: int = 0) -> CommandResult:
        """Run run.sh on the first host, which has its own /etc. From there, it can reach only that host."""
        host = self.lab[self.scenario.members[0].name]
        host.run_or_fail(["rm", "-rf", "/root/out"])
        host.copy_in(self.scenario.folder, "/root/out/test")
        host.write_text("/root/self.sh", 'exec bash -c "$2"\n')
        result = host.run(["bash", "/root/out/test/run.sh", *arguments], {"ETCD_RENUMBER_SSH": "bash /root/self.sh"})
        assert result.exit == expect, f"run.sh {' '.join(arguments)}: exit {result.exit}, not {expect}\n{result.text}"
        return result

    def step(self, host: str, name: str, occurrence: int = 0) -> int:
        return step_number(self.scenario, host, name, occurrence)

    def apply_through(self, host: str, name: str, *arguments: str, expect: int = 0) -> CommandResult:
        """Run all open steps up to and including this one."""
        return self.run("apply", "--yes", "--to", str(self.step(host, name)), *arguments, expect=expect)

    def apply_only(self, host: str, name: str, *arguments: str, expect: int = 0) -> CommandResult:
        """Run this step, even if it is done."""
        return self.run("apply", "--yes", *only_step(self.step(host, name)), *arguments, expect=expect)

    def set_phase(self, host: str, phase: str, text: str) -> None:
        """Set the bash that a host's runbook runs for a phase. PHASE.N applies only to the Nth call."""
        self.lab[host].write_text(f"/run/{phase}", text + "\n")

    def calls(self, host: str) -> list[str]:
        """Return the arguments of each call of a host's runbook."""
        path = self.lab[host].path("/run/calls")
        return path.read_text().splitlines() if path.exists() else []

    def state(self, host: str) -> Path:
        return self.lab[host].path(self.scenario.state)

    def add_new(self, name: str) -> None:
        self.lab[name].add_address(f"{self.addresses(name).new}/24")

    def remove_old(self, name: str) -> None:
        self.lab[name].remove_address(f"{self.addresses(name).old}/24")

    def addresses(self, name: str) -> Member | Worker:
        mapping = self.scenario.change.cluster.mapping
        return next(host for host in (*mapping.members, *mapping.workers) if host.name == name)


@contextmanager
def fake_runbooks(scenario: Scenario, workers: Sequence[HostSpec] = ()) -> Iterator[FakeRunbooks]:
    """Start the members, with manifests but without etcd, and the workers. Put fake runbooks into the folder."""
    install_fake_runbooks(scenario)
    specs = [HostSpec(m.name, scenario.facts[m.name], (f"{m.old}/24",)) for m in scenario.members]
    with SimulatedCluster([*specs, *workers], etcd_folder("3.5"), bootstrap=False) as lab:
        for host in lab.hosts.values():
            host.install()
        yield FakeRunbooks(lab, scenario)


def install_fake_runbooks(scenario: Scenario) -> None:
    """Replace the runbooks with fakes, and update every checksum that covers them."""
    script = scenario.folder / "run.sh"
    text = script.read_text()
    folders = [scenario.host_folder(member.name) for member in scenario.members]
    for folder in [*folders, *(p for p in (scenario.folder / "workers",) if p.is_dir())]:
        before = sha256((folder / "SHA256SUMS").read_bytes())
        (folder / "runbook.sh").write_text(FAKE_RUNBOOK.replace("@STATE@", str(scenario.state)))
        update_checksums(folder)
        text = text.replace(before, sha256((folder / "SHA256SUMS").read_bytes()))
    script.write_text(text)
    update_checksums(scenario.folder)


@pytest.fixture
def three_hosts(tmp_path: Path, request: pytest.FixtureRequest) -> Iterator[FakeRunbooks]:
    """Provide three hosts. The fixture's parameter can add keys to the mapping."""
    with fake_runbooks(make_scenario(tmp_path, hosts(3), **getattr(request, "param", {}))) as runbooks:
        yield runbooks
