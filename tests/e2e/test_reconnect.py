"""A real control plane crashes under load, in several networks. It is reconnected, and then the change is completed."""

from __future__ import annotations

import time
from collections.abc import Callable, Iterator
from contextlib import contextmanager
from ipaddress import ip_address
from pathlib import Path

import pytest

from etcd_renumber.rehearsal.kubeadm.acceptance import accept
from etcd_renumber.rehearsal.kubeadm.cluster import LabCluster
from etcd_renumber.rehearsal.kubeadm.load import ApiLoad
from etcd_renumber.rehearsal.kubeadm.spec import ClusterSpec, NodeSpec, worker
from harness.lab_change import LabChange, file_checksums
from harness.versions import CURRENT_VERSION, OLD_VERSION
from tests.support import cluster_checks
from tests.support.lab_cluster import spec_id

SCRIPT = "/root/reconnect.sh"


def master_specs(count: int, old: str, new: str) -> tuple[NodeSpec, ...]:
    return tuple(
        NodeSpec(f"master{n}", ip_address(old.format(n)), ip_address(new.format(n))) for n in range(1, count + 1)
    )


def on_clusters(*specs: ClusterSpec) -> pytest.MarkDecorator:
    return pytest.mark.parametrize("cluster", specs, indirect=True, ids=spec_id)


@contextmanager
def reconnected(lab_change: LabChange, crash: Callable[[], None]) -> Iterator[None]:
    """Crash the cluster, run `on` on every host, run the block, and complete the change. No write may be lost."""
    cluster, spec = lab_change.cluster, lab_change.cluster.spec
    hosts = [cluster[node.name] for node in (*spec.nodes, *spec.workers)]
    for host in hosts:
        host.write_text(SCRIPT, (lab_change.folder / "reconnect.sh").read_text())
    with ApiLoad(cluster, pause=0.1) as load:
        load.wait_for(100)
        crash()
        checksums, began, writes_before = file_checksums(cluster), time.monotonic(), len(load.acked)
        for host in hosts:
            host.run_or_fail(["bash", SCRIPT, "on"])
        load.wait_for(50, 90)
        cluster.wait_healthy(60)
        print(f"every member is back {time.monotonic() - began:.1f} s after the first `on`")
        assert file_checksums(cluster) == checksums
        yield
        move_began = time.monotonic()
        lab_change.run_plan(start="master1 preflight")
    first_write = load.acked[writes_before][1] - began
    print(f"first write after {first_write:.1f} s; largest gap then {load.largest_gap(move_began):.2f} s")
    print(load.summary(), lab_change.format_durations(), sep="\n")
    assert load.lost() == []
    cluster_checks.assert_change_is_complete(cluster, lab_change)
    cluster.wait_ready([host.name for host in hosts])
    accept(cluster)


@on_clusters(
    ClusterSpec(CURRENT_VERSION, nodes=master_specs(3, "192.168.100.1{}", "192.168.11{}.10"), workers=(worker(1),))
)
def test_reconnect_across_a_router_with_only_iptables(cluster: LabCluster, tmp_path: Path) -> None:
    """On one host, `on` is also killed after each of its commands, with `off` before each attempt."""
    master3 = cluster["master3"]
    for host in cluster.hosts.values():
        host.write_text("/usr/local/sbin/nft", "#!/bin/sh\nexit 1\n", 0o755)
    lab_change = LabChange(cluster, tmp_path, method="bridge")
    with reconnected(lab_change, lambda: lab_change.reboot_on_new_addresses(crash=True)):
        assert " via 192.168.113.1 " in master3.run_or_fail(["ip", "route", "get", "192.168.100.11"])
        assert "etcd_renumber" in master3.run_or_fail(["iptables", "-w", "-t", "nat", "-S"])
        after, killed = 0, True
        while killed:
            after += 1
            master3.run_or_fail(["bash", SCRIPT, "off"])
            kill = f"command_count=0\nprint_command() {{ ((++command_count <= {after})) || kill -9 $$;"
            master3.write_text("/root/cut.sh", master3.read_text(SCRIPT).replace("print_command() {", kill, 1))
            killed = master3.run(["bash", "/root/cut.sh", "on"]).exit == 137
            master3.run_or_fail(["bash", SCRIPT, "on"])
            cluster.wait_healthy(60)
        assert after > 10
        cluster_checks.assert_leases_are_renewed(cluster)


@on_clusters(ClusterSpec(OLD_VERSION, nodes=master_specs(5, "192.168.100.1{}", "192.168.100.2{}")))
def test_reconnect_five_hosts_in_their_old_subnet_with_a_taken_address(cluster: LabCluster, tmp_path: Path) -> None:
    """The gateway takes the old address of master1."""
    lab_change, gateway = LabChange(cluster, tmp_path, method="bridge"), cluster.gateway

    def crash() -> None:
        lab_change.reboot_on_new_addresses(crash=True)
        gateway.add_address("192.168.100.11/24")

    with reconnected(lab_change, crash):
        # Its neighbour cache still has entries for the old addresses.
        gateway.run_or_fail(["ip", "neigh", "flush", "all"])
        result = gateway.run(["bash", "-c", "exec 3<>/dev/tcp/192.168.100.12/2380"])
        assert "No route to host" in result.text, "no host answers ARP for an old address"


@on_clusters(ClusterSpec(CURRENT_VERSION, nodes=master_specs(3, "192.168.100.1{}", "192.168.100.2{}")))
def test_reconnect_one_host_of_three(cluster: LabCluster, tmp_path: Path) -> None:
    """The others have quorum, so the method is `rolling`. Its `preflight` names the command that helps."""
    lab_change = LabChange(cluster, tmp_path)

    def crash() -> None:
        cluster["master3"].down()
        lab_change.do_address_step("master3", "replace")
        cluster["master3"].up()
        assert "bash reconnect.sh on" in lab_change.apply("master1", "preflight", expect=3).text

    with reconnected(lab_change, crash):
        assert cluster["master3"].etcdctl("put", "back", "again").exit == 0


@on_clusters(
    ClusterSpec(
        CURRENT_VERSION,
        nodes=master_specs(3, "fd00:a::1{}", "fd00:b::1{}"),
        pods="fd00:244::/56",
        services="fd00:96::/112",
    )
)
def test_reconnect_with_ipv6(cluster: LabCluster, tmp_path: Path) -> None:
    lab_change = LabChange(cluster, tmp_path, method="bridge")
    with reconnected(lab_change, lambda: lab_change.reboot_on_new_addresses(crash=True)):
        assert "fd00:a::11" in cluster["master1"].run_or_fail(["ip", "-6", "address", "show", "lo"])
