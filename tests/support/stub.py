"""A change folder with fake runbooks, on test hosts without etcd. It tests the decisions of run.sh itself."""

from __future__ import annotations

import os
import re
import time
from collections.abc import Callable, Iterator, Mapping, Sequence
from contextlib import contextmanager
from pathlib import Path

import pytest

from etcd_renumber.model.checksums import sha256
from etcd_renumber.model.mapping import Member, Worker
from etcd_renumber.rehearsal.lab.host_spec import HostSpec
from etcd_renumber.rehearsal.lab.process import CommandResult, RunningCommand, start
from etcd_renumber.rehearsal.simulated.cluster import SimulatedCluster
from harness.etcd import etcd_folder
from harness.scenario import Scenario, hosts, scenario

ENTER = Path(__file__).parent / "enter.sh"
# The fake runbook runs /run/PHASE.N on its Nth call, or else /run/PHASE, with its own arguments. By default it succeeds.
STUB = """#!/usr/bin/env bash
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
for what in "/run/$2.$count" "/run/$2"; do
  [[ -e $what ]] || continue
  bash "$what" "$@" || status=$?
  break
done
[[ $1 == verify ]] || line end "$1" "$2" "$status"
exit "$status"
"""


def step_number(made: Scenario, host: str, name: str, occurrence: int = 0) -> int:
    """Return the number of a host's phase or address change."""
    steps = [step for step in made.change.order if step.host == host and name in (step.phase, step.action)]
    return steps[occurrence].line


def only_step(number: int) -> tuple[str, ...]:
    """Return the options of run.sh that select one step."""
    return "--from", str(number), "--to", str(number)


def error_code(ran: CommandResult) -> str:
    """Return the code of the error with which run.sh has exited. A hint must follow the error."""
    (code,) = re.findall(r"^run\.sh: .* \[([a-z0-9-]+)\]\nrun\.sh: hint: \S", ran.text, re.M)
    return str(code)


def step_states(ran: CommandResult) -> dict[int, str]:
    """Return "done" or "open" for each step in the output of run.sh without a verb."""
    rows = re.findall(r"^ +(\d+)  .*  (done|open)(?:  <- next)?$", ran.text, re.M)
    return {int(number): state for number, state in rows}


def next_step(ran: CommandResult) -> int:
    """Return the step that the output of run.sh without a verb marks as the next one."""
    (number,) = re.findall(r"^ +(\d+)  .*<- next$", ran.text, re.M)
    return int(number)


class Stubs:
    """The test hosts and the folder. run.sh runs on this machine, and enters the hosts with nsenter."""

    def __init__(self, bed: SimulatedCluster, made: Scenario) -> None:
        self.bed, self.made = bed, made

    @property
    def env(self) -> dict[str, str]:
        pids = " ".join(str(host.namespaces.pid) for host in self.bed.hosts.values())
        user = "--user --preserve-credentials" if os.geteuid() else ""
        scratch = str(self.made.folder.parent)  # a run.sh that is killed can leave temporary files
        return {**os.environ, "ETCD_RENUMBER_SSH": f"bash {ENTER}", "BED": pids, "BED_USER": user, "TMPDIR": scratch}

    def start(self, *words: str, env: Mapping[str, str] | None = None, stdin: str | None = None) -> RunningCommand:
        command = ["bash", str(self.made.folder / "run.sh"), *words]
        return start(command, env=self.env | dict(env or {}), stdin=stdin)

    def run(
        self, *words: str, expect: int = 0, env: Mapping[str, str] | None = None, stdin: str | None = None
    ) -> CommandResult:
        ran = self.start(*words, env=env, stdin=stdin).wait(120)
        assert ran.exit == expect, f"run.sh {' '.join(words)}: exit {ran.exit}, not {expect}\n{ran.text}"
        return ran

    def run_on_the_host(self, *words: str, expect: int = 0) -> CommandResult:
        """Run run.sh on the first host, which has its own /etc. From there, it can reach only that host."""
        host = self.bed[self.made.members[0].name]
        host.run_or_fail(["rm", "-rf", "/root/out"])
        host.copy_in(self.made.folder, "/root/out/test")
        host.write_text("/root/self.sh", 'exec bash -c "$2"\n')
        ran = host.run(["bash", "/root/out/test/run.sh", *words], {"ETCD_RENUMBER_SSH": "bash /root/self.sh"})
        assert ran.exit == expect, f"run.sh {' '.join(words)}: exit {ran.exit}, not {expect}\n{ran.text}"
        return ran

    def step(self, host: str, name: str, occurrence: int = 0) -> int:
        return step_number(self.made, host, name, occurrence)

    def apply_through(self, host: str, name: str, *words: str, expect: int = 0) -> CommandResult:
        """Run all open steps up to and including this one."""
        return self.run("apply", "--yes", "--to", str(self.step(host, name)), *words, expect=expect)

    def apply_only(self, host: str, name: str, *words: str, expect: int = 0) -> CommandResult:
        """Run this step, even if it is done."""
        return self.run("apply", "--yes", *only_step(self.step(host, name)), *words, expect=expect)

    def does(self, host: str, phase: str, text: str) -> None:
        """Set the bash that a host's runbook runs for a phase. PHASE.N applies only to the Nth call."""
        self.bed[host].write_text(f"/run/{phase}", text + "\n")

    def calls(self, host: str) -> list[str]:
        """Return the arguments of each call of a host's runbook."""
        path = self.bed[host].path("/run/calls")
        return path.read_text().splitlines() if path.exists() else []

    def state(self, host: str) -> Path:
        return self.bed[host].path(self.made.state)

    def add_new(self, name: str) -> None:
        self.bed[name].add_address(f"{self.addresses(name).new}/24")

    def remove_old(self, name: str) -> None:
        self.bed[name].remove_address(f"{self.addresses(name).old}/24")

    def addresses(self, name: str) -> Member | Worker:
        mapping = self.made.change.cluster.mapping
        return next(host for host in (*mapping.members, *mapping.workers) if host.name == name)


@contextmanager
def stubs(made: Scenario, workers: Sequence[HostSpec] = ()) -> Iterator[Stubs]:
    """Start the members, with manifests but without etcd, and the workers. Put fake runbooks into the folder."""
    stub_runbooks(made)
    specs = [HostSpec(m.name, made.facts[m.name], (f"{m.old}/24",)) for m in made.members]
    with SimulatedCluster([*specs, *workers], etcd_folder("3.5"), bootstrap=False) as bed:
        for host in bed.hosts.values():
            host.install()
        yield Stubs(bed, made)


def stub_runbooks(made: Scenario) -> None:
    """Replace the runbooks with fakes, and update every checksum that covers them."""
    script = made.folder / "run.sh"
    text = script.read_text()
    folders = [made.host_folder(member.name) for member in made.members]
    for folder in [*folders, *(p for p in (made.folder / "workers",) if p.is_dir())]:
        before = sha256((folder / "SHA256SUMS").read_bytes())
        (folder / "runbook.sh").write_text(STUB.replace("@STATE@", str(made.state)))
        hash_again(folder)
        text = text.replace(before, sha256((folder / "SHA256SUMS").read_bytes()))
    script.write_text(text)
    hash_again(made.folder)


def hash_again(folder: Path) -> None:
    """Update the checksums in a folder's SHA256SUMS."""
    names = [line.split("  ", 1)[1] for line in (folder / "SHA256SUMS").read_text().splitlines()]
    lines = [f"{sha256((folder / n).read_bytes())}  {n}\n" for n in names]
    (folder / "SHA256SUMS").write_text("".join(lines))


def wait_for(what: Callable[[], bool], text: str, seconds: float = 60) -> None:
    """Wait until the condition is true."""
    deadline = time.monotonic() + seconds
    while not what():
        assert time.monotonic() < deadline, f"not within {seconds} s: {text}"
        time.sleep(0.05)


@pytest.fixture
def three(tmp_path: Path, request: pytest.FixtureRequest) -> Iterator[Stubs]:
    """Provide three hosts. The fixture's parameter can add keys to the mapping."""
    with stubs(scenario(tmp_path, hosts(3), **getattr(request, "param", {}))) as s:
        yield s
