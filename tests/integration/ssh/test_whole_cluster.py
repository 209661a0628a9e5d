"""Which logins run.sh and Ansible make in a move of the whole cluster. The sshd is real; the runbooks are fakes."""

from __future__ import annotations

import re
from collections.abc import Callable, Iterator
from functools import partial
from pathlib import Path

import pytest

from tests.support.fake_cluster_move import NODES, fake_cluster_move
from tests.support.fake_runbooks import FakeRunbooks
from tests.support.playbooks import ADDRESS_TASKS, PLAY
from tests.support.run_sh_fakes import ROLLED_BACK
from tests.support.ssh import AS_ROOT, JUMP, run_on_workstation, ssh_config, start_sshd
from tests.support.waiting import wait_for

pytestmark = [AS_ROOT, pytest.mark.slow]
# Appends the phase, and both ends of each login that is open while it runs.
RECORD_LOGINS = (
    """ss -Htn state established 'sport = :22' | awk -v phase="$2" '{ print phase, $3, $4 }' >>/run/logins"""
)


class Workstation:
    """The hosts with an sshd each. `run` starts a program that knows their keys only by the old addresses."""

    def __init__(self, cluster: FakeRunbooks, keys: Path) -> None:
        keys.mkdir()
        self.cluster = cluster
        for name in NODES:
            start_sshd(cluster.lab[name], keys)
        known = {str(cluster.addresses(name).old): name for name in NODES}
        self.run: Callable[..., str] = partial(run_on_workstation, cluster.lab["jump"], ssh_config(keys, known))

    def logins(self, name: str, phase: str) -> set[tuple[str, str]]:
        """Return the server's address and the client's port of each login that was open during a phase."""
        return {*re.findall(rf"^{phase} (\S+):22 \S+:(\d+)$", self.cluster.lab[name].read_text("/run/logins"), re.M)}


@pytest.fixture
def workstation(tmp_path: Path, request: pytest.FixtureRequest) -> Iterator[Workstation]:
    with fake_cluster_move(tmp_path, [JUMP], **getattr(request, "param", {})) as cluster:
        yield Workstation(cluster, tmp_path / "keys")


def test_run_sh_shares_a_login_between_steps_but_not_with_a_confirmation(workstation: Workstation) -> None:
    cluster = workstation.cluster
    for phase in ("preflight", "switch", "gateway", "confirm-gateway", "release"):
        cluster.set_phase("worker1", phase, RECORD_LOGINS)
    workstation.run("bash", cluster.scenario.folder / "run.sh", "apply", "--yes", "--only", "worker1")

    assert workstation.logins("worker1", "preflight") == workstation.logins("worker1", "switch") != set()
    separate_logins = [workstation.logins("worker1", phase) for phase in ("gateway", "confirm-gateway", "release")]
    assert [[address for address, _ in logins] for logins in separate_logins] == [["192.168.110.51"]] * 3
    assert len(set().union(*separate_logins)) == 3
    wait_for(
        lambda: not cluster.lab["worker1"].run_or_fail(["ss", "-Htn", "state", "established"]), "no login is left", 5
    )
    workstation.run("bash", cluster.scenario.folder / "run.sh", "undo", "--yes", "--confirm", "check-references")
    # The undo of preflight checks that the cluster works as it did before.
    assert cluster.calls("worker1")[-2:] == ["undo add-address", "undo preflight"]


def test_ansible_confirms_each_host_at_once_over_a_new_login(workstation: Workstation) -> None:
    cluster, names = workstation.cluster, ("worker1", "worker2")
    for name in names:
        cluster.add_new(name)
        cluster.state(name).mkdir(parents=True)
    for phase in ("gateway", "confirm-gateway"):
        cluster.set_phase("worker1", phase, RECORD_LOGINS)
    cluster.set_phase("worker2", "confirm-gateway", ROLLED_BACK)
    first, last = (cluster.step(name, "gateway") for name in names)

    workstation.run("etcd-renumber", "export", "ansible", cluster.scenario.folder)
    options = f"cluster=test from_line={first} to_line={last} allow_reference=hosts"
    output = workstation.run(*PLAY, "fleet/hosts.yml", "-e", options, expect=2)
    assert "[rolled-back]" in output and f"-e from_line={last}" in output
    calls = [f"apply {phase} --allow-reference hosts" for phase in ("gateway", "confirm-gateway")]
    assert [cluster.calls(name) for name in names] == [calls, calls]
    started = [int(number) for number in re.findall(r"TASK \[Run step (\d+),", output)]
    assert started == [cluster.step(name, phase) for name in names for phase in ("gateway", "confirm-gateway")]
    logins = workstation.logins("worker1", "gateway") & workstation.logins("worker1", "confirm-gateway")
    assert "192.168.110.51" not in {address for address, _ in logins}


@pytest.mark.parametrize("workstation", [{"host_network": "manual"}], indirect=True, ids=["manual"])
def test_ansible_changes_the_addresses_of_a_worker(workstation: Workstation, tmp_path: Path) -> None:
    cluster = workstation.cluster
    cluster.state("worker3").mkdir(parents=True)
    workstation.run("etcd-renumber", "export", "ansible", cluster.scenario.folder)
    (tmp_path / "fleet/site_tasks.yml").write_text(ADDRESS_TASKS)
    for first, last in (("add", "add"), ("remove", "release")):
        steps = f"from_line={cluster.step('worker3', first)} to_line={cluster.step('worker3', last)}"
        workstation.run(
            *PLAY,
            "fleet/hosts.yml",
            "-e",
            f"cluster=test address_tasks=site_tasks.yml confirm=check-references {steps}",
        )
    assert cluster.calls("worker3") == ["verify check-references", "apply release"]
    assert [cluster.lab["worker3"].has_address(f"192.168.{net}.53") for net in (100, 110)] == [False, True]
