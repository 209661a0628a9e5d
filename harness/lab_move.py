"""A move of a whole lab cluster over ssh, with the commands of README.md."""

from __future__ import annotations

import time
from collections.abc import Callable, Iterator, Sequence
from contextlib import contextmanager
from dataclasses import dataclass, replace
from ipaddress import ip_address
from pathlib import Path
from typing import Any

import yaml

from etcd_renumber.model.change import Change, PlanStep
from etcd_renumber.rehearsal.change_reader import open_change_folder
from etcd_renumber.rehearsal.kubeadm import acceptance
from etcd_renumber.rehearsal.kubeadm.cluster import ADMIN_CONF, LabCluster
from etcd_renumber.rehearsal.kubeadm.load import ApiLoad
from etcd_renumber.rehearsal.kubeadm.probes import Probes
from etcd_renumber.rehearsal.kubeadm.spec import ClusterSpec, NodeSpec, moving_masters, worker
from etcd_renumber.rehearsal.lab.process import CommandResult
from harness.kills import kill_until_complete
from harness.lab_change import on_workstation
from harness.versions import CURRENT_VERSION

OLD_SUBNET, NEW_SUBNET, NEW_GATEWAY = "192.168.100.0/24", "192.168.110.0/24", "192.168.110.1"
WORKERS = (worker(1, moves=True), worker(2, moves=True))
# A machine in the new subnet, which joins after the move.
NEWCOMER = NodeSpec("newcomer", ip_address("192.168.110.99"), ip_address("192.168.110.99"))
WHOLE = ClusterSpec(CURRENT_VERSION, endpoint="vip", workers=WORKERS, new_vip="192.168.110.5", joining=(NEWCOMER,))
SINGLE = ClusterSpec(CURRENT_VERSION, nodes=moving_masters(1, 1), endpoint="none", workers=WORKERS, joining=(NEWCOMER,))
WHOLE_WITH_APPLICATIONS = replace(WHOLE, applications=True)
# This is the topology of `make cluster APPLICATIONS=yes ENDPOINT=none`, so both boot the same saved cluster.
SINGLE_WITH_APPLICATIONS = replace(SINGLE, joining=(), applications=True)
# What a node reads at boot. Certificates keep the old addresses, and so do kubeadm's records of the installation.
BOOT_FILES = (
    "/etc/hosts /etc/netplan /etc/haproxy /etc/keepalived /etc/default /etc/kubernetes/*.conf "
    "/etc/etcd.env /etc/kubernetes/manifests /var/lib/kubelet/*.env /var/lib/kubelet/*.yaml"
)


@dataclass
class Move:
    """A rendered change folder, and the cluster for which it is."""

    cluster: LabCluster
    folder: Path

    @property
    def change(self) -> Change:
        return open_change_folder(self.folder)

    def steps_of(self, phase: str) -> list[PlanStep]:
        return [step for step in self.change.order if step.phase == phase]

    def run_sh(self, *arguments: object, wait: int = 120, expect: int = 0) -> CommandResult:
        result = self.cluster.workstation.run(
            ["bash", self.folder / "run.sh", *arguments, "--yes", "--wait", wait], timeout=1800
        )
        print(result.text)
        assert result.exit == expect, f"run.sh {arguments}: exit {result.exit}\n{result.text[-6000:]}"
        logs = [path.read_text() for path in self.folder.glob("evidence/*/trace.log")]
        assert not any("Broken pipe" in text for text in (result.text, *logs))
        return result

    def kill_at_every_command(self, step: PlanStep) -> int:
        """Run this step on its host again and again, and kill it one command later each time. Return how often."""
        machine = self.cluster[step.host]
        runbook = ["bash", f"{self.change.state_directory}/folder/runbook.sh", "apply", step.phase]
        kills, _ = kill_until_complete(machine.write_text, lambda env: machine.run(runbook, env, timeout=400))
        return kills

    def report(self) -> None:
        on_workstation(self.cluster, self.folder, "etcd-renumber", "report", ".")


def collect(
    cluster: LabCluster,
    directory: Path,
    edit: Callable[[dict[str, Any]], None] | None = None,
    options: Sequence[str] = (),
) -> Move:
    """Run `collect` and `render`. `edit` changes the mapping in between, for a move of less than everything."""
    host = f"--host=admin@{cluster.spec.nodes[0].old}"
    target = (f"--to={NEW_SUBNET}", f"--gateway={NEW_GATEWAY}", "--change=CHG-1042")
    print(on_workstation(cluster, directory, "etcd-renumber", "collect", "prod", host, *target, *options))
    if edit:
        path = directory / "prod/mapping.yaml"
        mapping = yaml.safe_load(path.read_text())
        edit(mapping)
        path.write_text(yaml.safe_dump(mapping))
    print(on_workstation(cluster, directory, "etcd-renumber", "render", "prod"))
    return Move(cluster, directory / "out/prod")


@contextmanager
def without_disruption(
    cluster: LabCluster,
    may_fail: tuple[str, ...] = (),
    may_restart: tuple[str, ...] = (),
    services: tuple[str, ...] = (),
) -> Iterator[tuple[Probes, ApiLoad]]:
    """Require that no pod or Service connection fails in this block, no pod restarts, and no write is lost.

    With a single control plane node, the Service `kubernetes` fails while its API server restarts.
    `may_fail` exempts kinds of paths, such as "loadbalancer". `may_restart` exempts pods by prefix, such as "apps/reports".
    `services` are further Services to probe.
    """
    began = time.monotonic()
    with Probes(cluster, services) as probes, ApiLoad(cluster, writers=2, pause=0.1) as load:
        try:
            yield probes, load
            load.wait_for(50)
        finally:
            print(f"{time.monotonic() - began:.0f} s", probes.summary(), load.summary(), sep="\n")
            print("longest gaps:", [(round(at - began), round(seconds, 2)) for at, seconds in load.gaps()[:5]])
            for route, attempts in probes.attempts.items():
                for attempt in [attempt for attempt in attempts if attempt.error][:5]:
                    print(f"{attempt.at - began:6.1f} s  {route}: {attempt.error}")
    traffic = probes.traffic()
    assert load.lost() == []
    assert traffic.restarted is not None
    assert [pod for pod in traffic.restarted if not pod.startswith(may_restart)] == []
    failed = {kind: part.failed for kind, part in traffic.by_kind().items() if part.failed and kind not in may_fail}
    assert failed.keys() <= ({"api"} if len(cluster.spec.nodes) == 1 else set()), failed


def files_with(cluster: LabCluster, addresses: list[str]) -> list[str]:
    """Return "NODE FILE" for each file that a node reads at boot and that contains one of these addresses."""
    search = f"grep -rlFw {' '.join(f'-e {address}' for address in addresses)} {BOOT_FILES} 2>/dev/null"
    nodes = cluster.spec.installed_machines
    return [f"{n.name} {file}" for n in nodes for file in cluster[n.name].run(["bash", "-c", search]).out.split()]


def assert_cluster_is_on(cluster: LabCluster, side: str) -> None:
    """Check that the nodes and the VIP use their "old" or their "new" addresses, and nothing has the others."""
    spec = cluster.spec
    nodes = spec.installed_machines
    other = "old" if side == "new" else "new"
    unused_addresses = [str(getattr(node, other)) for node in nodes if node.old != node.new]
    if spec.new_vip:
        unused_addresses.append(spec.vip if side == "new" else spec.new_vip)

    assert files_with(cluster, unused_addresses) == []
    for node in nodes:
        addresses = cluster[node.name].run_or_fail(["ip", "-o", "address"]).replace("/", " ").split()
        assert set(addresses) & set(unused_addresses) == set(), node.name
    reported = {item["metadata"]["name"]: item["status"]["addresses"][0] for item in cluster.get("nodes")["items"]}
    assert {name: entry["address"] for name, entry in reported.items()} == {
        n.name: str(getattr(n, side)) for n in (*spec.nodes, *spec.workers)
    }


def accept_without_old_subnet(cluster: LabCluster) -> None:
    assert_cluster_is_on(cluster, "new")
    cluster.retire_subnet(cluster.spec.subnets[0])
    acceptance.accept(cluster)


def join_newcomer(cluster: LabCluster) -> None:
    """Join a worker with the command that kubeadm prints."""
    create = ["kubeadm", "token", "create", "--print-join-command", f"--kubeconfig={ADMIN_CONF}"]
    command = cluster[cluster.spec.nodes[0].name].run_or_fail(create).splitlines()[-1]
    cluster[NEWCOMER.name].run_or_fail([*command.split(), "--ignore-preflight-errors=all"], timeout=300)
    cluster.wait_ready([NEWCOMER.name])
