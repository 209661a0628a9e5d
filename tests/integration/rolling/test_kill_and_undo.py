"""After SIGKILL between any two commands of a phase, its undo restores the initial state."""

from __future__ import annotations

from collections.abc import Iterator
from contextlib import contextmanager
from dataclasses import dataclass
from pathlib import Path

import pytest

from harness.scenario import hosts, make_scenario
from harness.simulated_change import SimulatedChange, ca_pem
from tests.support.restored_cluster import DATA

COMPARED_FOLDERS = ("etc/kubernetes", "var/lib/kubelet")


@dataclass(frozen=True)
class Case:
    """A phase to kill. `sampled_kill_points` are those that `make test-all` uses."""

    method: str
    host: str
    phase: str
    addresses: str = "both"
    sampled_kill_points: tuple[int, ...] = ()

    @property
    def first_step(self) -> str:
        """Return the earliest step of the plan that the rollback undoes."""
        return f"{self.host} {self.phase}"


CASES = [
    Case("rolling", "master2", "prepare", sampled_kill_points=(6,)),
    Case("rolling", "master2", "move"),
    Case("rolling", "master2", "leave", "replace"),
]


def case_id(case: Case) -> str:
    return f"{case.method}, {case.phase}" + (", replace" if case.addresses == "replace" else "")


@contextmanager
def simulate_until_phase(case: Case, directory: Path) -> Iterator[SimulatedChange]:
    """Provide a cluster on which every step before this phase is done.

    Both addresses are in one subnet, so that a host whose address is replaced still reaches the others.
    """
    bits = 16 if case.addresses == "replace" else 24
    mapping = {"method": case.method} | ({"addresses": "replace"} if case.addresses == "replace" else {})
    scenario = make_scenario(directory, hosts(3), ca_pem(), "3.5", **mapping)
    with SimulatedChange(scenario, "3.5", wide_certificates=True, bits=bits) as simulation:
        simulation.run_plan(until=case.first_step)
        yield simulation


def state_of(simulation: SimulatedChange, case: Case) -> dict[str, object]:
    """Return the files of kubelet and the control plane, the member list, and the arguments of etcd if it runs."""
    host = simulation[case.host]
    root = host.path("/")
    files = {
        str(path): path.read_bytes()
        for folder in COMPARED_FOLDERS
        for path in (root / folder).rglob("*")
        if path.is_file()
    }
    has_quorum = case.method == "rolling"
    members = simulation.members("master1") if has_quorum else {}
    if members and not host.processes("etcd"):  # etcd publishes its client URL only when it starts.
        members[case.host] = (*members[case.host][:2], "")
    command_lines = [Path(f"/proc/{pid}/cmdline").read_text() for pid in host.processes("etcd")] if has_quorum else []
    return {
        "files": files,
        "data": host.path(f"{DATA}/member/snap/db").exists(),
        "members": members,
        "etcd": command_lines,
        "kubelet": "ActiveState=active" in host.run(["systemctl", "show", "-p", "ActiveState", "kubelet"]).out,
    }


def kill_and_undo(simulation: SimulatedChange, case: Case, kill_point: int, initial_state: dict[str, object]) -> bool:
    """Kill the phase once and undo it. Return False if the phase ends before the kill point."""
    result = simulation.run_and_kill(case.host, case.phase, kill_point)
    assert result.exit in (0, 137), result.text
    simulation.undo(case.host, case.phase)
    state = state_of(simulation, case)
    assert {key: state[key] for key in state if key != "files"} == {
        key: initial_state[key] for key in initial_state if key != "files"
    }
    files, files_before = state["files"], initial_state["files"]
    assert isinstance(files, dict) and isinstance(files_before, dict)
    changed_files = {path for path in {*files, *files_before} if files.get(path) != files_before.get(path)}
    assert changed_files == set(), f"killed after {kill_point} commands"
    return result.exit == 137


@pytest.mark.parametrize("case", [case for case in CASES if case.sampled_kill_points], ids=case_id)
def test_a_phase_killed_at_sampled_commands_can_be_undone(case: Case, tmp_path: Path) -> None:
    with simulate_until_phase(case, tmp_path) as simulation:
        initial_state = state_of(simulation, case)
        for kill_point in case.sampled_kill_points:
            assert kill_and_undo(simulation, case, kill_point, initial_state)


@pytest.mark.slow
@pytest.mark.parametrize("case", [case for case in CASES if not case.sampled_kill_points], ids=case_id)
def test_a_phase_killed_at_any_command_can_be_undone_and_then_completed(case: Case, tmp_path: Path) -> None:
    with simulate_until_phase(case, tmp_path) as simulation:
        initial_state, kill_point = state_of(simulation, case), 0
        while kill_and_undo(simulation, case, kill_point, initial_state):
            kill_point += 1
        assert kill_point > 2
        simulation.run_plan(start=case.first_step)
        assert {name: row[1:] for name, row in simulation.members("master1").items()} == simulation.urls("new")
