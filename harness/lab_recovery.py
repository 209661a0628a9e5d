"""A lab cluster that is switched off and boots with other addresses, and `etcd-renumber recover` on it."""

from __future__ import annotations

from collections.abc import Iterable
from dataclasses import replace
from ipaddress import ip_address
from pathlib import Path

from etcd_renumber.rehearsal.kubeadm import acceptance
from etcd_renumber.rehearsal.kubeadm.cluster import LabCluster
from etcd_renumber.rehearsal.kubeadm.machine import Machine
from etcd_renumber.rehearsal.kubeadm.manual_steps import boot_with_addresses
from etcd_renumber.rehearsal.kubeadm.spec import NodeSpec
from etcd_renumber.rehearsal.lab.process import CommandResult, RunningCommand
from harness.lab_change import on_workstation
from harness.lab_move import assert_cluster_is_on


def running_nodes(cluster: LabCluster) -> tuple[NodeSpec, ...]:
    return cluster.spec.installed_machines


def boot_in_new_subnet(cluster: LabCluster, keep_name_server: bool = False) -> None:
    cluster.retire_subnet(cluster.spec.subnets[0])
    boot_with_addresses(cluster, keep_name_server=keep_name_server)


def boot_in_first_subnet(cluster: LabCluster) -> None:
    """Boot a moved cluster in the subnet that it has left, with addresses that it has never had."""
    cluster.gateway.add_address(cluster.spec.gateways[0])
    cluster.retire_subnet(cluster.spec.subnets[1])
    plan_next_addresses(cluster, **{node.name: str(node.old + 10) for node in running_nodes(cluster)})
    boot_with_addresses(cluster)


def plan_next_addresses(cluster: LabCluster, **addresses: str) -> None:
    """Make the present addresses the old ones in the cluster's description, and these the new ones."""

    def moved(nodes: tuple[NodeSpec, ...]) -> tuple[NodeSpec, ...]:
        return tuple(NodeSpec(node.name, node.new, ip_address(addresses.get(node.name, node.new))) for node in nodes)

    spec = cluster.spec
    cluster.spec = replace(
        spec, nodes=moved(spec.nodes), workers=moved(spec.workers), etcd_hosts=moved(spec.etcd_hosts), new_vip=""
    )


def start_recover(cluster: LabCluster, directory: Path, nodes: Iterable[NodeSpec], *options: str) -> RunningCommand:
    """Start the command on the workstation, in a process group of its own, with --host for these nodes."""
    hosts = [f"--host=admin@{node.new}" for node in nodes]
    command = ["etcd-renumber", "recover", "--yes", *hosts, *options]
    return cluster.workstation.start(["env", "--chdir", directory, f"HOME={directory}", *command])


def recover(
    cluster: LabCluster, directory: Path, nodes: Iterable[NodeSpec], *options: str, expect: int = 0
) -> CommandResult:
    result = start_recover(cluster, directory, nodes, *options).wait(900)
    print(result.text, f"recover: {result.seconds:.0f} s", sep="\n")
    assert result.exit == expect, f"recover: exit {result.exit}\n{result.text[-6000:]}"
    return result


def change_folders(directory: Path) -> list[Path]:
    return sorted(directory.glob("recovery-*/out/*"))


def assert_reports_pass(cluster: LabCluster, directory: Path) -> None:
    """Check that each change folder has its evidence, and that only its planned commands were run."""
    assert change_folders(directory)
    for folder in change_folders(directory):
        on_workstation(cluster, folder, "etcd-renumber", "report", ".")


def assert_recovered(cluster: LabCluster) -> None:
    """Check that no file has an old address and no NAT is left, then reboot and run the acceptance check."""
    nodes = running_nodes(cluster)
    # A worker may have a former address of another node.
    if not {node.old for node in nodes if node.old != node.new} & {node.new for node in nodes}:
        assert_cluster_is_on(cluster, "new")
    for node in nodes:
        state = cluster[node.name].run_or_fail(
            ["bash", "-c", "nft list tables; iptables -t nat -S; ip route show table all"]
        )
        assert not any(mark in state for mark in ("etcd_renumber", "proto 147", "proto 148")), node.name
    acceptance.accept(cluster)


def as_admin(machine: Machine, command: str) -> CommandResult:
    result = machine.run(["runuser", "--login", "admin", "--command", command], timeout=600)
    print(result.text)
    return result
