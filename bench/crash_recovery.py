"""Measures one recovery procedure once.

    python -m bench.crash_recovery PROCEDURE ETCD MEBIBYTES

All members are killed at a random moment under sixteen writers, and every address changes. Then the procedure starts.
The output is JSON. It has the acknowledged and the lost writes, the seconds to the first new write, the number of
commands, and the changed files of kubelet and the control plane.
"""

from __future__ import annotations

import json
import random
import sys
import tempfile
import time
from collections.abc import Callable
from pathlib import Path

from etcd_renumber.rehearsal.driver import printed_commands
from harness.scenario import hosts, make_scenario
from harness.simulated_change import SimulatedChange, ca_pem

WRITERS, RATE = 16, 320
DATA, MANIFEST = "/var/lib/etcd", "/etc/kubernetes/manifests/etcd.yaml"
CHECKSUM_COMMAND = "find /etc/kubernetes /var/lib/kubelet -xdev -type f ! -name '*.log' -exec sha256sum {} +"
MEBIBYTE = 2**20


class CountingChange(SimulatedChange):
    """A simulated change that counts the commands which it runs."""

    command_count = 0

    def apply(self, host: str, phase: str, *arguments: str, expect: int = 0):  # type: ignore[no-untyped-def]
        """Apply a phase, and count it."""
        result = super().apply(host, phase, *arguments, expect=expect)
        self.command_count += len(printed_commands(result))
        return result

    def run_by_hand(self, name: str, *command: str) -> None:
        """Run a command that an operator would type, and count it."""
        self[name].run_or_fail([*command], timeout=300)
        self.command_count += 1


def copy_one_database(simulation: CountingChange) -> None:
    """Restore every member from the first member's database file, because a dead cluster gives no snapshot."""
    first, names = simulation["master1"], [m.name for m in simulation.scenario.members]
    for name in names:
        simulation.run_by_hand(name, "mv", MANIFEST, "/root/etcd.yaml")
        simulation[name].kill_etcd()
    simulation.run_by_hand("master1", "cp", f"{DATA}/member/snap/db", "/tmp/snapshot.db")
    for name in names[1:]:
        simulation[name].path("/tmp/snapshot.db").write_bytes(first.path("/tmp/snapshot.db").read_bytes())
    initial_cluster = ",".join(f"{m.name}=https://{m.new}:2380" for m in simulation.scenario.members)
    for member in simulation.scenario.members:
        simulation.bootstrap_watcher.exempt_hosts.add(member.name)
        restore = (
            f"ETCDCTL_API=3 etcdctl snapshot restore /tmp/snapshot.db --skip-hash-check --name {member.name} "
            f"--initial-cluster {initial_cluster} --initial-advertise-peer-urls https://{member.new}:2380 "
            f"--data-dir {DATA}"
        )
        simulation.run_by_hand(member.name, "rm", "-rf", DATA)
        simulation.run_by_hand(member.name, "bash", "-c", restore)
    for name in names:
        new_manifest = simulation.scenario.host_folder(name) / "manifests" / "etcd.yaml"
        simulation[name].write_text(MANIFEST, new_manifest.read_text(), 0o600)
        simulation.command_count += 1


def reconnect(simulation: CountingChange) -> None:
    """Run `bash reconnect.sh on` on each host."""
    for member in simulation.scenario.members:
        output = simulation[member.name].run_or_fail(["bash", "/root/change/reconnect.sh", "on"])
        simulation.command_count += sum(line.startswith("# ") for line in output.splitlines())


def restore(simulation: CountingChange) -> None:
    """Follow docs/guides/restore.md.

    Each killed etcd runs once more, with its old address on loopback, to complete its database.
    """
    for member in simulation.scenario.members:
        simulation.run_by_hand(member.name, "ip", "address", "add", f"{member.old}/32", "dev", "lo")
        simulation.run_by_hand(member.name, "systemctl", "restart", "kubelet")
    for member in simulation.scenario.members:
        simulation[member.name].wait_for(simulation[member.name].etcd_pid, 60, "etcd runs")
    simulation.run_plan(until="master1 replace")
    for member in simulation.scenario.members:
        simulation.run_by_hand(member.name, "ip", "address", "del", f"{member.old}/32", "dev", "lo")
    simulation.run_plan(start="master1 restore")


PROCEDURES: dict[str, tuple[dict[str, object], Callable[[CountingChange], None]]] = {
    "copy one database": ({"method": "bridge"}, copy_one_database),
    "reconnect": ({"method": "bridge"}, reconnect),
    "restore": ({"method": "restore", "accept_loss": True}, restore),
}


def main(procedure: str, version: str, mebibytes: int) -> None:
    """Measure one cluster and print the results."""
    mapping, run_procedure = PROCEDURES[procedure]
    with tempfile.TemporaryDirectory() as tmp:
        scenario = make_scenario(Path(tmp), hosts(3), ca_pem(), version, **mapping)
        # copy_one_database reissues no certificate, so both addresses must be in them already.
        with CountingChange(scenario, version, wide_certificates=run_procedure is copy_one_database) as simulation:
            fill(simulation, mebibytes)
            with simulation.writer(WRITERS, RATE) as writer:
                writer.wait_for(100)
                time.sleep(3 * random.random())
                simulation.crash_all()
                acked_before, checksums_before = len(writer.acked), file_checksums(simulation)
                began = time.monotonic()
                run_procedure(simulation)
                writer.wait_for(1, 120)
                recovery_seconds = min(at for _, at in writer.acked[acked_before:]) - began
            checksums_after = file_checksums(simulation)
            changed = sum(
                checksums_after.get(file) != checksums_before.get(file)
                for file in {*checksums_after, *checksums_before}
            )
            lost = len(writer.lost())
            print(json.dumps([acked_before, lost, round(recovery_seconds, 1), simulation.command_count, changed]))


def file_checksums(simulation: SimulatedChange) -> dict[str, str]:
    """Return the checksum of each file on each host."""
    lines = [
        (m.name, line)
        for m in simulation.scenario.members
        for line in simulation[m.name].run_or_fail(["bash", "-c", CHECKSUM_COMMAND]).splitlines()
    ]
    return {f"{name} {line[66:]}": line[:64] for name, line in lines}


def fill(simulation: SimulatedChange, mebibytes: int) -> None:
    """Write this much data, one mebibyte for each key."""
    host, pki = simulation["master1"], "/etc/kubernetes/pki/etcd"
    host.run_or_fail(["bash", "-c", f"head -c {MEBIBYTE * 3 // 4} /dev/urandom | base64 -w 0 >/root/value"])
    etcdctl = f"ETCDCTL_API=3 etcdctl --endpoints=https://127.0.0.1:2379 --cacert={pki}/ca.crt --cert={pki}/server.crt"
    for number in range(mebibytes):
        host.run_or_fail(["bash", "-c", f"{etcdctl} --key={pki}/server.key put fill/{number} </root/value"])


if __name__ == "__main__":
    main(sys.argv[1], sys.argv[2], int(sys.argv[3]))
