"""After SIGKILL between any two commands of a phase, its undo restores the initial state."""

from __future__ import annotations

from collections.abc import Iterator
from contextlib import contextmanager
from dataclasses import dataclass
from pathlib import Path

import pytest

from harness.scenario import hosts, make_scenario
from harness.simulated_change import SimulatedChange, ca_pem

DATA = "/var/lib/etcd"
FOLDERS = ("etc/kubernetes", "var/lib/kubelet")


@dataclass(frozen=True)
class Case:
    """A phase to kill. `few` are the kill points that `make test-all` samples."""

    method: str
    host: str
    phase: str
    addresses: str = "both"
    few: tuple[int, ...] = ()

    @property
    def is_second_half(self) -> bool:
        """Return whether the rollback must continue with the old address and `undo leave`."""
        return (self.addresses, self.phase) == ("replace", "move")

    @property
    def line(self) -> str:
        """Return the step of the plan at which the rollback ends."""
        return f"{self.host} {'leave' if self.is_second_half else self.phase}"


CASES = [
    Case("rolling", "master2", "prepare", few=(6,)),
    Case("rolling", "master2", "move"),
    Case("rolling", "master2", "leave", "replace"),
    Case("rolling", "master2", "move", "replace"),
]


def named(case: Case) -> str:
    return f"{case.method}, {case.phase}" + (", replace" if case.addresses == "replace" else "")


@contextmanager
def just_before(case: Case, tmp: Path) -> Iterator[SimulatedChange]:
    """Provide a cluster on which every step before this phase is done.

    Both addresses are in one subnet, so that a host whose address is replaced still reaches the others.
    """
    bits = 16 if case.addresses == "replace" else 24
    method = {"method": case.method} | ({"addresses": "replace"} if case.addresses == "replace" else {})
    with SimulatedChange(
        make_scenario(tmp, hosts(3), ca_pem(), "3.5", **method), "3.5", wide_certificates=True, bits=bits
    ) as rig:
        rig.run_plan(until=case.line)
        yield rig


def world(rig: SimulatedChange, case: Case) -> dict[str, object]:
    """Return the files of kubelet and the control plane, the member list, and the arguments of etcd if it runs."""
    host = rig[case.host]
    root = host.path("/")
    files = {str(p): p.read_bytes() for folder in FOLDERS for p in (root / folder).rglob("*") if p.is_file()}
    up = case.method == "rolling"
    members = rig.members("master1") if up else {}
    if members and not host.processes("etcd"):  # it publishes its client URL when it starts
        members[case.host] = (*members[case.host][:2], "")
    started = [Path(f"/proc/{pid}/cmdline").read_text() for pid in host.processes("etcd")] if up else []
    return {
        "files": files,
        "data": host.path(f"{DATA}/member/snap/db").exists(),
        "members": members,
        "etcd": started,
        "kubelet": "ActiveState=active" in host.run(["systemctl", "show", "-p", "ActiveState", "kubelet"]).out,
    }


def goes_back(rig: SimulatedChange, case: Case, after: int, before: dict[str, object]) -> bool:
    """Kill the phase once and undo it. Return False if the phase ends before the kill point."""
    if case.is_second_half:
        rig.run_plan(start=case.line, until=f"{case.host} move")
    ran = rig.run_and_kill(case.host, case.phase, after)
    assert ran.exit in (0, 137), ran.text
    rig.undo(case.host, case.phase)
    if case.is_second_half:
        rig.remove_new(case.host)
        rig.add_old(case.host)
        rig.undo(case.host, "leave")
    now = world(rig, case)
    assert {key: now[key] for key in now if key != "files"} == {key: before[key] for key in before if key != "files"}
    files, were = now["files"], before["files"]
    assert isinstance(files, dict) and isinstance(were, dict)
    assert {p for p in {*files, *were} if files.get(p) != were.get(p)} == set(), f"killed after {after} commands"
    return ran.exit == 137


@pytest.mark.parametrize("case", [c for c in CASES if c.few], ids=named)
def test_a_phase_killed_at_sampled_commands_can_be_undone(case: Case, tmp_path: Path) -> None:
    with just_before(case, tmp_path) as rig:
        before = world(rig, case)
        for after in case.few:
            assert goes_back(rig, case, after, before)


@pytest.mark.slow
@pytest.mark.parametrize("case", CASES, ids=named)
def test_a_phase_killed_at_any_command_can_be_undone_and_then_completed(case: Case, tmp_path: Path) -> None:
    with just_before(case, tmp_path) as rig:
        before, after = world(rig, case), 0
        while goes_back(rig, case, after, before):
            after += 1
        assert after > 2
        rig.run_plan(start=case.line)
        assert {n: m[1:] for n, m in rig.members("master1").items()} == rig.urls("new")
