"""Compares the runbook with a restart before `member update`, while three members move under four writers."""

from __future__ import annotations

import re
import tempfile
import time
from collections.abc import Callable, Iterator
from dataclasses import dataclass
from pathlib import Path

from etcd_renumber.rehearsal.lab.load import WriteLoad
from harness.scenario import hosts, make_scenario
from harness.simulated_change import SimulatedChange, ca_pem

ETCD_MANIFEST = "/etc/kubernetes/manifests/etcd.yaml"
CASES = (("3.4", "another subnet"), ("3.5", "another subnet"), ("3.5", "OLD's own subnet"))
# Writes per second. At 60, the longest gap would be the pause of the writers themselves.
RATE = 200
# Seconds under load before the first change. The longest gap in this time is the baseline.
BASELINE_SECONDS = 3
# Seconds that the writers get to reconnect.
RECONNECT_SECONDS = 200


@dataclass(frozen=True)
class Measurement:
    """The result of one procedure.

    It has the longest gaps between writes in seconds: before the change, while members move, and while old addresses
    are removed. It also counts failed requests, raft terms and lost writes.
    """

    baseline_gap: float
    move_gap: float
    removal_gap: float
    failed: int
    terms: int
    lost: int


def restart_first(simulation: SimulatedChange) -> None:
    """On each member in turn, edit the manifest, kill the container, and run `member update` after its restart."""
    for member in simulation.scenario.members:
        host = simulation[member.name]
        member_id = simulation.members(member.name)[member.name][0]
        host.write_text(
            ETCD_MANIFEST, (simulation.scenario.host_folder(member.name) / "manifests" / "etcd.yaml").read_text(), 0o600
        )
        host.kill_etcd()
        host.wait_for(lambda m=member: f"{m.new}:2380" in simulation[m.name].run_or_fail(["ss", "-Hltn"]), 90, "etcd")  # type: ignore[misc]
        host.wait_for(host.healthy, 90, "healthy")
        url = simulation.urls("new")[member.name][0]
        updated = host.etcdctl("member", "update", member_id, f"--peer-urls={url}")
        assert updated.exit == 0, updated.text
        time.sleep(2)


def runbook(simulation: SimulatedChange) -> None:
    """Make the same three moves with the runbooks."""
    for member in simulation.scenario.members:
        simulation.apply(member.name, "move")


def remove_old_addresses(simulation: SimulatedChange, writer: WriteLoad) -> None:
    """Remove the old addresses host by host. Then wait until writes have succeeded for five seconds without a gap."""
    for member in simulation.scenario.members:
        simulation.remove_old(member.name)
        time.sleep(5)
    deadline = time.monotonic() + RECONNECT_SECONDS
    while time.monotonic() < deadline:
        now = time.monotonic()
        if writer.largest_gap(now - 5, now) < 1:
            return
        time.sleep(0.5)


def measure(version: str, network: str, procedure: Callable[[SimulatedChange], None]) -> Measurement:
    """Measure one procedure on a new cluster."""
    new = "192.168.110.{}" if network == "another subnet" else "192.168.100.1{}"
    with (
        tempfile.TemporaryDirectory() as tmp,
        SimulatedChange(make_scenario(Path(tmp), hosts(3, new=new), ca_pem()), version) as simulation,
    ):
        for member in simulation.scenario.members:
            for device in ("all", "eth0"):
                simulation[member.name].sysctl(f"net.ipv4.conf.{device}.promote_secondaries", "1")
        simulation.prepare_all()
        term_before = raft_term(simulation)
        with simulation.writer(rate=RATE) as writer:
            writer.wait_for(10)
            time.sleep(BASELINE_SECONDS)
            began = time.monotonic()
            procedure(simulation)
            middle = time.monotonic()
            remove_old_addresses(simulation, writer)
            end = time.monotonic()
        baseline_gap = writer.largest_gap(began - BASELINE_SECONDS, began)
        move_gap, removal_gap = writer.largest_gap(began, middle), writer.largest_gap(middle, end)
        return Measurement(
            baseline_gap,
            move_gap,
            removal_gap,
            len(writer.failed),
            raft_term(simulation) - term_before,
            len(writer.lost()),
        )


def raft_term(simulation: SimulatedChange) -> int:
    """Return the highest raft term that any member reports."""
    texts = [simulation[m.name].etcdctl("endpoint", "status", "-w", "fields").out for m in simulation.scenario.members]
    return max((int(t) for text in texts for t in re.findall(r'"RaftTerm" : (\d+)', text)), default=0)


def table() -> Iterator[str]:
    """Yield a Markdown row for each case and procedure as it is measured, then the ratio of their longest gaps."""
    yield from (
        "| etcd | new addresses in | procedure | largest gap before | during the moves | during the removals "
        "| failed requests | raft terms | lost writes |",
        "|---|---|---|---|---|---|---|---|---|",
    )
    for version, network in CASES:
        results = {
            name: measure(version, network, procedure)
            for name, procedure in (("restart first", restart_first), ("runbook", runbook))
        }
        for name, result in results.items():
            yield (
                f"| {version} | {network} | {name} | {result.baseline_gap:.3f} s | {result.move_gap:.3f} s "
                f"| {result.removal_gap:.3f} s | {result.failed} | {result.terms} | {result.lost} |"
            )
        worst = {name: max(result.move_gap, result.removal_gap) for name, result in results.items()}
        yield f"| {version} | {network} | *ratio* | *{worst['restart first'] / worst['runbook']:.0f} : 1* | | | | | |"
