"""Compares the runbook with a restart before `member update`, while three members move under four writers."""

from __future__ import annotations

import re
import tempfile
import time
from collections.abc import Callable, Iterator
from dataclasses import dataclass
from pathlib import Path

from etcd_renumber.rehearsal.lab.load import WriteLoad
from harness.scenario import hosts, scenario
from harness.simulated_change import SimulatedChange, ca_pem

ETCD = "/etc/kubernetes/manifests/etcd.yaml"
CASES = (("3.4", "another subnet"), ("3.5", "another subnet"), ("3.5", "OLD's own subnet"))
# Writes per second. At 60, the longest gap would be the pause of the writers themselves.
RATE = 200
# Seconds under load before the first change. The longest gap in this time is the baseline.
QUIET = 3
# Seconds that the writers get to reconnect.
AFTER_REMOVAL = 200


@dataclass(frozen=True)
class Figures:
    """The result of one procedure.

    It has the longest gaps between writes in seconds: before the change, while members move, and while old addresses
    are removed. It also counts failed requests, raft terms and lost writes.
    """

    quiet: float
    moving: float
    leaving: float
    failed: int
    terms: int
    lost: int


def restart_first(rig: SimulatedChange) -> None:
    """On each member in turn, edit the manifest, kill the container, and run `member update` after its restart."""
    for member in rig.made.members:
        host = rig[member.name]
        number = rig.members(member.name)[member.name][0]
        host.write_text(ETCD, (rig.made.host_folder(member.name) / "manifests" / "etcd.yaml").read_text(), 0o600)
        host.kill_etcd()
        host.wait_for(lambda m=member: f"{m.new}:2380" in rig[m.name].run_or_fail(["ss", "-Hltn"]), 90, "etcd")  # type: ignore[misc]
        host.wait_for(host.healthy, 90, "healthy")
        url = rig.urls("new")[member.name][0]
        updated = host.etcdctl("member", "update", number, f"--peer-urls={url}")
        assert updated.exit == 0, updated.text
        time.sleep(2)


def runbook(rig: SimulatedChange) -> None:
    """Make the same three moves with the runbooks."""
    for member in rig.made.members:
        rig.apply(member.name, "move")


def addresses_go(rig: SimulatedChange, writer: WriteLoad) -> None:
    """Remove the old addresses host by host. Then wait until writes have succeeded for five seconds without a gap."""
    for member in rig.made.members:
        rig.remove_old(member.name)
        time.sleep(5)
    until = time.monotonic() + AFTER_REMOVAL
    while time.monotonic() < until:
        now = time.monotonic()
        if writer.largest_gap(now - 5, now) < 1:
            return
        time.sleep(0.5)


def measured(version: str, network: str, way: Callable[[SimulatedChange], None]) -> Figures:
    """Measure one procedure on a new cluster."""
    new = "192.168.110.{}" if network == "another subnet" else "192.168.100.1{}"
    with (
        tempfile.TemporaryDirectory() as tmp,
        SimulatedChange(scenario(Path(tmp), hosts(3, new=new), ca_pem()), version) as rig,
    ):
        for member in rig.made.members:
            for device in ("all", "eth0"):
                rig[member.name].sysctl(f"net.ipv4.conf.{device}.promote_secondaries", "1")
        rig.prepare_all()
        before = term(rig)
        with rig.writer(rate=RATE) as writer:
            writer.wait_for(10)
            time.sleep(QUIET)
            began = time.monotonic()
            way(rig)
            middle = time.monotonic()
            addresses_go(rig, writer)
            end = time.monotonic()
        quiet = writer.largest_gap(began - QUIET, began)
        moving, leaving = writer.largest_gap(began, middle), writer.largest_gap(middle, end)
        return Figures(quiet, moving, leaving, len(writer.failed), term(rig) - before, len(writer.lost()))


def term(rig: SimulatedChange) -> int:
    """Return the highest raft term that any member reports."""
    texts = [rig[m.name].etcdctl("endpoint", "status", "-w", "fields").out for m in rig.made.members]
    return max((int(t) for text in texts for t in re.findall(r'"RaftTerm" : (\d+)', text)), default=0)


def table() -> Iterator[str]:
    """Yield a Markdown row for each case and procedure as it is measured, then the ratio of their longest gaps."""
    yield from (
        "| etcd | NEW in | way | largest gap before | moving | old addresses going | failed requests | terms | lost |",
        "|---|---|---|---|---|---|---|---|---|",
    )
    for version, network in CASES:
        found = {
            name: measured(version, network, way)
            for name, way in (("restart first", restart_first), ("runbook", runbook))
        }
        for name, f in found.items():
            yield (
                f"| {version} | {network} | {name} | {f.quiet:.3f} s | {f.moving:.3f} s | {f.leaving:.3f} s "
                f"| {f.failed} | {f.terms} | {f.lost} |"
            )
        worst = {name: max(f.moving, f.leaving) for name, f in found.items()}
        yield f"| {version} | {network} | *ratio* | *{worst['restart first'] / worst['runbook']:.0f} : 1* | | | | | |"
