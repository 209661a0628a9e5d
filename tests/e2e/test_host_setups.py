"""Moves and recoveries of clusters that differ from the lab's default. Each cluster combines several differences."""

from __future__ import annotations

from dataclasses import replace
from pathlib import Path
from typing import Any

import pytest

from etcd_renumber.rehearsal.kubeadm import acceptance
from etcd_renumber.rehearsal.kubeadm.cluster import LabCluster
from harness.lab_move import NEW_SUBNET, SINGLE, accept_without_old_subnet, collect, without_disruption
from harness.lab_recovery import assert_recovered, assert_reports_pass, plan_next_addresses, recover, running_nodes
from tests.support import host_setups
from tests.support.lab_cluster import lab_cluster

WITH_NAME = replace(SINGLE, endpoint="lb", joining=())
(MASTER,) = WITH_NAME.nodes
OLD_BALANCER, NEW_BALANCER, THIRD_BALANCER = "192.168.100.254", "192.168.110.254", "192.168.120.254"
WITH_ADDRESS = replace(WITH_NAME, name=OLD_BALANCER)
# These fail for some seconds with --iface, because flannel then switches only after the old address is gone.
POD_PATHS = ("pod", "service", "dns", "nodeport")


def test_three_network_managers_behind_an_external_balancer_move_and_are_recovered(tmp_path: Path) -> None:
    with lab_cluster(WITH_NAME) as cluster:
        set_up_mixed_hosts(cluster)
        move_behind_balancer(cluster, tmp_path)
        accept_without_old_subnet(cluster)
        boot_in_third_subnet(cluster)
        recover_behind_balancer(cluster, tmp_path)
        assert_recovered(cluster)


def set_up_mixed_hosts(cluster: LabCluster) -> None:
    host_setups.set_flannel_arguments(cluster, "--iface=eth0")
    host_setups.configure_balancer(cluster.gateway, [OLD_BALANCER], [MASTER.old])
    host_setups.serve_api_name(cluster, OLD_BALANCER)
    # Advertisements need a link-local address, which the lab's machines do not get.
    cluster.gateway.run_or_fail(["ip", "address", "add", "fe80::1/64", "dev", "eth0", "nodad"])
    host_setups.send_router_advertisements(cluster.gateway)
    host_setups.use_network_manager(cluster["master1"])
    host_setups.use_ifupdown(cluster["worker1"])
    host_setups.use_local_balancer(cluster["worker2"], "master1")
    cluster.reboot()
    acceptance.wait_until_working(cluster)
    assert cluster["master1"].run_or_fail(["ip", "address", "show", "to", "fd00:7::/64"])


def move_behind_balancer(cluster: LabCluster, directory: Path) -> None:
    move = collect(cluster, directory)
    with without_disruption(cluster):
        move.run_sh("apply", "--to", move.steps_of("check-balancers")[0].line - 1)
        host_setups.configure_balancer(cluster.gateway, [OLD_BALANCER, NEW_BALANCER], [MASTER.old, MASTER.new])
        host_setups.point_api_name(cluster, NEW_BALANCER)
        move.run_sh("apply", "--confirm", "check-balancers", "--to", move.steps_of("check-references")[-1].line)
    with without_disruption(cluster, may_fail=POD_PATHS):
        move.run_sh("apply")
    move.report()


def boot_in_third_subnet(cluster: LabCluster) -> None:
    addresses = {node.name: str(node.new).replace(".110.", ".120.") for node in running_nodes(cluster)}
    plan_next_addresses(cluster, **addresses)
    for machine in cluster.hosts.values():
        machine.down()
        host_setups.edit_network_files(machine, "192.168.110.", "192.168.120.")
    cluster.retire_subnet(NEW_SUBNET)
    cluster.gateway.add_address("192.168.120.1/24")
    cluster.boot(cluster.hosts)


def move_balancer_to_third_subnet(cluster: LabCluster) -> None:
    cluster.gateway.add_address(f"{THIRD_BALANCER}/24")
    host_setups.configure_balancer(cluster.gateway, [THIRD_BALANCER], [cluster.spec.nodes[0].new])


def recover_behind_balancer(cluster: LabCluster, directory: Path) -> None:
    (master,) = cluster.spec.nodes
    assert cluster.spec.endpoint_name in recover(cluster, directory, [master], expect=2).text
    move_balancer_to_third_subnet(cluster)
    host_setups.point_api_name(cluster, THIRD_BALANCER)
    # worker1 reaches the API as soon as that is up. It must be found and repaired all the same.
    recover(cluster, directory, [master], f"--api-address={THIRD_BALANCER}")
    assert_reports_pass(cluster, directory)


def test_a_manual_move_to_another_interface_with_a_dns_name(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> None:
    with lab_cluster(WITH_NAME) as cluster:
        set_up_second_link(cluster, monkeypatch)
        move_to_second_link(cluster, tmp_path)
        accept_without_old_subnet(cluster)


def by_hand(mapping: dict[str, Any]) -> None:
    mapping |= {"host_network": "manual", "address_command": "lab-address"}


def set_up_second_link(cluster: LabCluster, monkeypatch: pytest.MonkeyPatch) -> None:
    """The name leads straight to the control plane node. Only the test's writers use the load balancer."""
    host_setups.serve_api_name(cluster, MASTER.old)
    cluster.gateway.run_or_fail(["systemctl", "restart", "haproxy"])
    host_setups.add_second_link(cluster, monkeypatch)
    acceptance.wait_until_working(cluster)


def move_to_second_link(cluster: LabCluster, directory: Path) -> None:
    move = collect(cluster, directory, by_hand)
    with without_disruption(cluster):
        move.run_sh("apply", "--to", move.steps_of("check-balancers")[0].line - 1)
        host_setups.point_api_name(cluster, MASTER.new)
        move.run_sh("apply", "--to", move.steps_of("check-references")[0].line - 1)
        for machine in cluster.hosts.values():
            host_setups.move_default_route_to_second_link(machine)
        move.run_sh("apply")
    move.report()


def test_vagrant_hosts_behind_a_balancers_address_move_manually_and_are_recovered(tmp_path: Path) -> None:
    with lab_cluster(WITH_ADDRESS) as cluster:
        set_up_vagrant_hosts(cluster)
        move_vagrant_hosts(cluster, tmp_path)
        accept_without_old_subnet(cluster)
        boot_in_third_subnet(cluster)
        recover_with_balancers_address(cluster, tmp_path)
        assert_recovered(cluster)


def set_up_vagrant_hosts(cluster: LabCluster) -> None:
    host_setups.set_flannel_arguments(cluster, "--iface=eth0")
    host_setups.configure_balancer(cluster.gateway, [OLD_BALANCER], [MASTER.old])
    for machine in cluster.hosts.values():
        machine.run_or_fail(["sed", "-i", f"/{OLD_BALANCER}/d", "/etc/hosts"])
        host_setups.route_as_in_vagrant(machine)
    cluster.reboot()
    acceptance.wait_until_working(cluster)


def move_vagrant_hosts(cluster: LabCluster, directory: Path) -> None:
    def edit(mapping: dict[str, Any]) -> None:
        mapping |= {"host_network": "manual", "api_address": {"old": OLD_BALANCER, "new": NEW_BALANCER}}
        del mapping["networks"][0]["gateway"]

    move = collect(cluster, directory, edit)
    nodes = {node.name: node for node in running_nodes(cluster)}
    with without_disruption(cluster):
        move.run_sh("apply", "--to", move.steps_of("prepare")[-1].line)
        for node in nodes.values():
            cluster[node.name].add_address(f"{node.new}/24")
        host_setups.configure_balancer(cluster.gateway, [OLD_BALANCER, NEW_BALANCER], [MASTER.old, MASTER.new])
        move.run_sh("apply", "--confirm", "check-balancers", "--to", move.steps_of("check-references")[-1].line)
    with without_disruption(cluster, may_fail=POD_PATHS):
        for step in move.steps_of("release"):
            cluster[step.host].remove_address(f"{nodes[step.host].old}/24")
            move.run_sh("apply", "--to", step.line)
        move.run_sh("apply")
    move.report()
    assert not any(cluster[name].run_or_fail(["ip", "route", "show", "proto", "147"]) for name in nodes)


def recover_with_balancers_address(cluster: LabCluster, directory: Path) -> None:
    nodes = running_nodes(cluster)
    # Each node has two addresses, so `recover` would ask.
    addresses = [f"--address={node.new}" for node in nodes]
    move_balancer_to_third_subnet(cluster)
    recover(cluster, directory, nodes, *addresses, f"--api-address={THIRD_BALANCER}")
    assert_reports_pass(cluster, directory)
