"""A lab node without Kubernetes: it boots, keeps its disk, is isolated from this machine and leaves nothing behind."""

import os
import signal
import subprocess
import sys
from collections.abc import Iterator
from contextlib import contextmanager
from pathlib import Path

import pytest

from etcd_renumber.assets import template
from etcd_renumber.model.problem import Refused
from etcd_renumber.rehearsal.kubeadm import lab, requirements
from etcd_renumber.rehearsal.kubeadm.machine import Machine
from harness.paths import ROOT
from tests.support.rehearse_command import interfaces_and_mounts
from tests.support.single_node import booted_node
from tests.support.waiting import wait_for

pytestmark = pytest.mark.skipif(os.geteuid() != 0, reason="a lab node needs root")
OWNER_PROGRAM = """
import time
from tests.support.single_node import booted_node
with booted_node() as node:
    state = node.run(["systemctl", "is-system-running", "--wait"]).out.strip()
    hierarchy = node.run_or_fail(["stat", "--file-system", "--format=%T", "/sys/fs/cgroup"]).strip()
    print(node.namespaces.pid, state, hierarchy, flush=True)
    time.sleep(120)
"""


@pytest.fixture
def node() -> Iterator[Machine]:
    with booted_node() as booted:
        yield booted


def cgroups_of(pid: int) -> list[Path]:
    return [path for path in lab.existing_cgroups() if path.name == f"{lab.CGROUP_PREFIX}{pid}"]


def test_a_power_cut_keeps_the_disk_and_loses_everything_else(node: Machine) -> None:
    assert node.run_or_fail(["systemctl", "is-system-running", "--wait"]) == "running\n"
    node.write_text("/etc/kept", "yes")
    node.write_text("/run/lost", "yes")
    node.run_or_fail(["ip", "address", "add", "192.0.2.99/24", "dev", "eth0"])
    node.run_or_fail(["nft", "add", "table", "ip", "lost"])
    node.add_address("198.51.100.10/24")
    node.down()
    assert not node.is_on and node.read_text("/etc/kept") == "yes"
    node.remove_address("192.0.2.10/24")
    node.up()
    assert node.path("/etc/kept").exists() and not node.path("/run/lost").exists()
    assert [node.has_address(a) for a in ("192.0.2.10", "192.0.2.99", "198.51.100.10")] == [False, False, True]
    assert node.run_or_fail(["ip", "route", "show", "default"]).startswith("default via 198.51.100.1 ")
    assert node.run_or_fail(["nft", "list", "tables"]) == ""


def test_a_node_that_reboots_itself_comes_back(node: Machine) -> None:
    node.write_text("/run/before", "")
    before = node.pid_file.read_text()
    node.run(["systemctl", "reboot"])
    node.wait_for(lambda: node.pid_file.exists() and node.pid_file.read_text() not in ("", before), 120, "reboot")
    node.up()
    assert node.has_address("192.0.2.10") and not node.path("/run/before").exists()


def test_a_node_cannot_see_the_disk_or_change_the_machine(node: Machine, tmp_path: Path) -> None:
    assert not node.path(str(tmp_path)).exists()
    assert node.run_or_fail(["find", "/dev", "-type", "b"]) == ""
    mounts = [line.split() for line in node.run_or_fail(["cat", "/proc/mounts"]).splitlines()]
    assert [source for source, *_ in mounts if source.startswith("/dev/")] == []
    assert node.run_or_fail(["test", "-w", "/proc/sys/net/ipv4/ip_forward"]) == ""
    for path in ("/proc/sys/vm/swappiness", "/proc/sys/kernel/core_pattern", "/sys/kernel"):
        assert node.run(["test", "-w", path]).exit == 1, path
    status = dict(line.split(":", 1) for line in node.run_or_fail(["cat", "/proc/1/status"]).splitlines())
    cap_sys_module, cap_sys_time = 1 << 16, 1 << 25
    assert int(status["CapBnd"], 16) & (cap_sys_module | cap_sys_time) == 0


def test_a_phase_that_run_sh_starts_as_a_systemd_service_gets_sigpipe(node: Machine) -> None:
    """A service ignores SIGPIPE by default. Pipelines that end early would then print "Broken pipe"."""
    node.run_or_fail(["mkdir", "-p", "/root/state/folder"])
    command = "grep -o 'etcd-renumber.*service' /proc/self/cgroup | sort -u; yes | head -n 1"
    functions = template("lib/core/progress.sh") + template("run_sh/remote.sh")
    script = f'STATE=/root/state\n{functions}\nremote_follow 1-apply-move 1 test bash -c "$1"'
    node.run_or_fail(["bash", "-c", script, "-", command])
    assert node.read_text("/root/state/output/1-apply-move.out") == "etcd-renumber-1-apply-move.service\ny\n"


@contextmanager
def owner_process(*prefix: str) -> Iterator[tuple[subprocess.Popen[str], int, list[str]]]:
    """Start a process that owns a node. Provide it, the node's systemd, and the node's state and cgroup type."""
    argv = [*prefix, sys.executable, "-c", OWNER_PROGRAM]
    with subprocess.Popen(argv, cwd=ROOT, stdout=subprocess.PIPE, text=True) as owner:
        try:
            pid, *facts = owner.stdout.readline().split()
            yield owner, int(pid), facts
        finally:
            owner.kill()


def wait_until_removed(owner: int, systemd: int) -> None:
    wait_for(
        lambda: not cgroups_of(owner) and not Path(f"/proc/{systemd}").exists(),
        "the node and its cgroups are removed",
        details=lambda: str(cgroups_of(owner)),
    )


@pytest.mark.parametrize("signal_number", [signal.SIGINT, signal.SIGKILL], ids=lambda signal_number: signal_number.name)
def test_nothing_is_left_when_the_owner_gets_a_signal(signal_number: signal.Signals) -> None:
    before = interfaces_and_mounts()
    with owner_process() as (owner, systemd, _):
        assert cgroups_of(owner.pid) and interfaces_and_mounts() == before
        owner.send_signal(signal_number)
        owner.wait(90)
    wait_until_removed(owner.pid, systemd)
    assert interfaces_and_mounts() == before


def test_a_node_boots_with_cgroup_v2_alone() -> None:
    """On a machine with both versions, v1 is hidden. The controllers stay with v1, so kubelet could not run."""
    hide_v1 = '[ ! -d /sys/fs/cgroup/unified ] || mount --bind /sys/fs/cgroup/unified /sys/fs/cgroup; exec "$@"'
    with owner_process("unshare", "--mount", "sh", "-c", hide_v1, "-") as (owner, systemd, facts):
        assert facts == ["running", "cgroup2fs"]
    wait_until_removed(owner.pid, systemd)


def test_the_next_lab_removes_abandoned_cgroups_and_no_others() -> None:
    with subprocess.Popen(["true"]) as dead, subprocess.Popen(["sleep", "60"]) as alive:
        dead.wait()
        parent = lab.cgroup_parents()[0]
        (parent / f"{lab.CGROUP_PREFIX}{alive.pid}/node").mkdir(parents=True)
        (parent / f"{lab.CGROUP_PREFIX}{dead.pid}").mkdir()
        lab.remove_abandoned_cgroups()
        has_cgroups = [bool(cgroups_of(process.pid)) for process in (dead, alive)]
        alive.kill()
    lab.remove_abandoned_cgroups()
    assert has_cgroups == [False, True] and not cgroups_of(alive.pid)


def test_all_missing_requirements_are_reported_together(monkeypatch: pytest.MonkeyPatch) -> None:
    requirements.check()
    monkeypatch.setitem(requirements.PROGRAMS, "no-such-program", "its-package")
    monkeypatch.setitem(requirements.KERNEL_FEATURES, "magic", ("its_module", "ip link add name one type magic"))
    with pytest.raises(Refused) as refused:
        requirements.check()
    assert [problem.hint.split()[-1] for problem in refused.value.problems] == ["its-package", "its_module"]
