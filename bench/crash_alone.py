"""Measures one recovery procedure once.

    python -m bench.crash_alone WAY ETCD MEBIBYTES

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
from harness.scenario import hosts, scenario
from harness.simulated_change import SimulatedChange, ca_pem

WRITERS, RATE = 16, 320
DATA, MANIFEST = "/var/lib/etcd", "/etc/kubernetes/manifests/etcd.yaml"
FILES = "find /etc/kubernetes /var/lib/kubelet -xdev -type f ! -name '*.log' -exec sha256sum {} +"
MEBIBYTE = 2**20


class Counting(SimulatedChange):
    """A simulated change that counts the commands which it runs."""

    count = 0

    def apply(self, host: str, phase: str, *words: str, expect: int = 0):  # type: ignore[no-untyped-def]
        """Apply a phase, and count it."""
        ran = super().apply(host, phase, *words, expect=expect)
        self.count += len(printed_commands(ran))
        return ran

    def must(self, name: str, *words: str) -> None:
        """Run a command that an operator would type, and count it."""
        self[name].run_or_fail([*words], timeout=300)
        self.count += 1


def copy_one_database(rig: Counting) -> None:
    """Restore every member from the first member's database file, because a dead cluster gives no snapshot."""
    first, names = rig["master1"], [m.name for m in rig.made.members]
    for name in names:
        rig.must(name, "mv", MANIFEST, "/root/etcd.yaml")
        rig[name].kill_etcd()
    rig.must("master1", "cp", f"{DATA}/member/snap/db", "/tmp/snapshot.db")
    for name in names[1:]:
        rig[name].path("/tmp/snapshot.db").write_bytes(first.path("/tmp/snapshot.db").read_bytes())
    every = ",".join(f"{m.name}=https://{m.new}:2380" for m in rig.made.members)
    for member in rig.made.members:
        rig.watch.excused.add(member.name)
        own = f"--name {member.name} --initial-cluster {every} --initial-advertise-peer-urls https://{member.new}:2380"
        restore = f"ETCDCTL_API=3 etcdctl snapshot restore /tmp/snapshot.db --skip-hash-check {own} --data-dir {DATA}"
        rig.must(member.name, "rm", "-rf", DATA)
        rig.must(member.name, "bash", "-c", restore)
    for name in names:
        new = rig.made.host_folder(name) / "manifests" / "etcd.yaml"
        rig[name].write_text(MANIFEST, new.read_text(), 0o600)
        rig.count += 1


def reconnect(rig: Counting) -> None:
    """Run `bash reconnect.sh on` on each host."""
    for member in rig.made.members:
        said = rig[member.name].run_or_fail(["bash", "/root/change/reconnect.sh", "on"])
        rig.count += sum(line.startswith("# ") for line in said.splitlines())


def restore(rig: Counting) -> None:
    """Follow docs/guides/restore.md.

    Each killed etcd runs once more, with its old address on loopback, to complete its database.
    """
    for member in rig.made.members:
        rig.must(member.name, "ip", "address", "add", f"{member.old}/32", "dev", "lo")
        rig.must(member.name, "systemctl", "restart", "kubelet")
    for member in rig.made.members:
        rig[member.name].wait_for(rig[member.name].etcd_pid, 60, "etcd runs")
    rig.follow_the_order(until="master1 replace")
    for member in rig.made.members:
        rig.must(member.name, "ip", "address", "del", f"{member.old}/32", "dev", "lo")
    rig.follow_the_order(start="master1 restore")


WAYS: dict[str, tuple[dict[str, object], Callable[[Counting], None]]] = {
    "copy one database": ({"method": "bridge"}, copy_one_database),
    "reconnect": ({"method": "bridge"}, reconnect),
    "restore": ({"method": "restore", "accept_loss": True}, restore),
}


def main(way: str, version: str, mebibytes: int) -> None:
    """Measure one cluster and print the results."""
    mapping, go = WAYS[way]
    with tempfile.TemporaryDirectory() as tmp:
        made = scenario(Path(tmp), hosts(3), ca_pem(), version, **mapping)
        # copy_one_database reissues no certificate, so both addresses must be in them already.
        with Counting(made, version, wide=go is copy_one_database) as rig:
            fill(rig, mebibytes)
            with rig.writer(WRITERS, RATE) as writer:
                writer.wait_for(100)
                time.sleep(3 * random.random())
                rig.everybody_crashes()
                before, files = len(writer.acked), sums(rig)
                began = time.monotonic()
                go(rig)
                writer.wait_for(1, 120)
                back = min(at for _, at in writer.acked[before:]) - began
            now = sums(rig)
            changed = sum(now.get(file) != files.get(file) for file in {*now, *files})
            print(json.dumps([before, len(writer.lost()), round(back, 1), rig.count, changed]))


def sums(rig: SimulatedChange) -> dict[str, str]:
    """Return the checksum of each file on each host."""
    lines = [
        (m.name, line) for m in rig.made.members for line in rig[m.name].run_or_fail(["bash", "-c", FILES]).splitlines()
    ]
    return {f"{name} {line[66:]}": line[:64] for name, line in lines}


def fill(rig: SimulatedChange, mebibytes: int) -> None:
    """Write this much data, one mebibyte for each key."""
    host, pki = rig["master1"], "/etc/kubernetes/pki/etcd"
    host.run_or_fail(["bash", "-c", f"head -c {MEBIBYTE * 3 // 4} /dev/urandom | base64 -w 0 >/root/value"])
    ctl = f"ETCDCTL_API=3 etcdctl --endpoints=https://127.0.0.1:2379 --cacert={pki}/ca.crt --cert={pki}/server.crt"
    for number in range(mebibytes):
        host.run_or_fail(["bash", "-c", f"{ctl} --key={pki}/server.key put fill/{number} </root/value"])


if __name__ == "__main__":
    main(sys.argv[1], sys.argv[2], int(sys.argv[3]))
