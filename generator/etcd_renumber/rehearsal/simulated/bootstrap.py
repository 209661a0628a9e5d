"""The bootstrap of a simulated cluster's etcd, either empty or from a snapshot."""

from __future__ import annotations

import shutil
from collections.abc import Callable, Sequence
from functools import partial
from pathlib import Path

from etcd_renumber.rehearsal.lab.process import RunningCommand
from etcd_renumber.rehearsal.simulated.host import SimulatedHost

TOKEN = "rehearsal"
# With the default timing, the first election would take a second or two.
FAST_ELECTION = ("--heartbeat-interval=50", "--election-timeout=250")


def bootstrap_empty(members: Sequence[SimulatedHost], initial_cluster: str, wait_healthy: Callable[[], None]) -> None:
    """Start every member with the complete member list, wait until all are healthy, and kill them.

    Everything that they have acknowledged is then on their disks.

    They start one after another. A new member checks with every other one whether it is already registered, and loses a
    second at a port that is open but not served yet. It creates its WAL after that check.
    """
    started: list[RunningCommand] = []
    try:
        for host in members:
            assert host.spec.etcd
            arguments = [
                *host.spec.etcd.argv,
                f"--initial-cluster={initial_cluster}",
                "--initial-cluster-state=new",
                *FAST_ELECTION,
            ]
            running = host.start(arguments)
            started.append(running)
            host.wait_for(partial(_has_wal_or_exited, host, running), 30, "etcd has a WAL")
        wait_healthy()
    except TimeoutError as error:
        raise RuntimeError("; ".join([str(error), *dict.fromkeys(last_log_lines(r.text) for r in started)])) from None
    for host, running in zip(members, started, strict=True):
        host.kill_etcd()
        running.wait()


def last_log_lines(text: str) -> str:
    """Return etcd's last lines of output as one line, without the usage text that follows an unknown flag."""
    lines = [
        line.strip() for line in text.partition("\nUsage:")[0].partition("\nusage:")[0].splitlines() if line.strip()
    ]
    return " / ".join(lines[-3:])[-1000:]


def _has_wal_or_exited(host: SimulatedHost, running: RunningCommand) -> bool:
    """Return whether etcd has created its WAL or has exited. The health check reports an exit later."""
    flags = host.spec.etcd
    assert flags
    log = host.path(flags.get("wal-dir") or f"{flags.data_dir}/member/wal")
    return log.exists() or not running.is_running


def bootstrap_from_snapshot(snapshot: Path, members: Sequence[SimulatedHost], initial_cluster: str) -> None:
    """Restore the snapshot on every member, with its name and old peer URL. Raises RuntimeError."""
    for host in members:
        flags = host.spec.etcd
        assert flags
        copy = "/root/snapshot.db"
        scratch = f"{flags.data_dir}/.restoring"
        shutil.copyfile(snapshot, host.path(copy))
        arguments = ["snapshot", "restore", copy, f"--name={flags.get('name')}", f"--initial-cluster={initial_cluster}"]
        arguments += [f"--initial-advertise-peer-urls={flags.peer_url}", f"--initial-cluster-token={TOKEN}"]
        arguments += [f"--data-dir={scratch}"]
        tool = "etcdutl" if host.path("/usr/local/bin/etcdutl").exists() else "etcdctl"
        result = host.run([tool, *arguments], {"ETCDCTL_API": "3"}, timeout=600)
        if result.exit:
            raise RuntimeError(f"{host.name}: {tool} snapshot restore: exit {result.exit}\n{result.text[-2000:]}")
        host.run_or_fail(["mv", f"{scratch}/member", flags.data_dir])
        host.run_or_fail(["rm", "-r", scratch, copy])
        if wal := flags.get("wal-dir"):
            host.run_or_fail(["mkdir", "-p", wal])
            host.run_or_fail(
                ["bash", "-c", 'mv "$1"/member/wal/* "$2" && rmdir "$1/member/wal"', "-", flags.data_dir, wal]
            )
