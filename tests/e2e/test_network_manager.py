"""Debian 13's NetworkManager, which restores the addresses and routes of its profile at each router advertisement."""

from __future__ import annotations

import time
from collections.abc import Iterator
from contextlib import contextmanager
from pathlib import Path

import pytest

from tests.support.debian_packages import use_network_manager_of_debian_13
from tests.support.host_setups import send_router_advertisements
from tests.support.network_node import IPV4, SAME_SUBNET, Addresses, BootedWorker, booted_worker, no_packet_lost

BEFORE_GATEWAY = ("preflight", "add-address", "test-paths")


@contextmanager
def worker_with_advertisements(manager: str, addresses: Addresses, tmp: Path) -> Iterator[BootedWorker]:
    with booted_worker(manager, addresses, tmp) as worker:
        send_router_advertisements(worker.router)
        use_network_manager_of_debian_13(worker.node)
        worker.reboot()
        show = ["ip", "address", "show", "to", "fd00:7::/64"]
        worker.node.wait_for(lambda: bool(worker.node.run_or_fail(show)), 60, "an advertisement has arrived")
        yield worker


def expect_to_last(worker: BootedWorker, addresses: set[str], gateway: str, source: str) -> None:
    """Expect this state after two more advertisements."""
    time.sleep(9)
    worker.expect(addresses, gateway, source)


@pytest.mark.parametrize("manager", ["NetworkManager with SLAAC", "netplan with SLAAC"])
def test_each_change_and_each_rollback_lasts(manager: str, tmp_path: Path) -> None:
    old, new, vip = IPV4.old, IPV4.new, IPV4.vip
    with worker_with_advertisements(manager, IPV4, tmp_path) as worker:
        node = worker.node
        worker.run_or_fail("apply", *BEFORE_GATEWAY)
        node.run_or_fail(["ip", "address", "add", vip, "dev", "eth0"])
        node.run_or_fail(["ip", "route", "add", "10.244.1.0/24", "dev", "eth0", "proto", "bird"])
        old_gateway = ({old, new, vip}, IPV4.old_gateway, old)
        new_gateway = ({old, new, vip}, IPV4.new_gateway, new)
        new_only = ({new, vip}, IPV4.new_gateway, new)

        for phase, before, after, following in (
            ("gateway", old_gateway, new_gateway, ("confirm-gateway", "check-references")),
            ("remove-address", new_gateway, new_only, ("release", "finish")),
        ):
            saved = node.read_text(worker.path)
            with no_packet_lost(worker, new, vip):
                worker.run_or_fail("apply", phase)
                expect_to_last(worker, *after)
            assert node.read_text(worker.path) == saved
            node.run_or_fail(["systemctl", "start", f"etcd-renumber-rollback-{phase}.service"])
            expect_to_last(worker, *before)

            worker.run_or_fail("apply", phase)
            worker.run_or_fail("undo", phase)
            expect_to_last(worker, *before)

            assert "[reload-due]" not in worker.run_or_fail("apply", phase, phase, *following)
            worker.run_or_fail("verify", phase)
            expect_to_last(worker, *after)

        worker.run_or_fail("undo", "release", "remove-address", "confirm-gateway", "gateway", "add-address")
        expect_to_last(worker, {old, vip}, IPV4.old_gateway, old)
        assert worker.ip("route", "show", "proto", "bird")
        assert node.read_text(worker.path) == worker.original
        assert worker.undeclared_commands() == []


def test_a_move_inside_the_subnet_is_refused_with_an_ipv6_vip_and_lasts_without(tmp_path: Path) -> None:
    with worker_with_advertisements("NetworkManager with SLAAC", SAME_SUBNET, tmp_path) as worker:
        worker.node.run_or_fail(["ip", "address", "add", "fd00:9::5", "dev", "eth0"])
        result = worker.run("apply", "preflight")
        assert result.exit == 4 and "[network-not-editable]" in result.err
        assert worker.collect().enforced_profiles == (("eth0", True),)

        worker.node.run_or_fail(["ip", "address", "del", "fd00:9::5", "dev", "eth0"])
        worker.node.run_or_fail(["ip", "route", "add", "10.244.1.0/24", "dev", "eth0", "proto", "bird"])
        worker.run_or_fail("apply", *BEFORE_GATEWAY, "check-references", "remove-address")
        worker.node.run_or_fail(["systemctl", "start", "etcd-renumber-rollback-remove-address.service"])
        time.sleep(9)
        assert worker.state()[0] == {SAME_SUBNET.old, SAME_SUBNET.new}
        assert worker.ip("route", "show", "proto", "bird")

        worker.run_or_fail("apply", "remove-address", "release", PAUSE=5)
        expect_to_last(worker, {SAME_SUBNET.new}, SAME_SUBNET.old_gateway, SAME_SUBNET.new)
        worker.run_or_fail("undo", "release", "remove-address", "add-address", PAUSE=5)
        expect_to_last(worker, {SAME_SUBNET.old}, SAME_SUBNET.old_gateway, SAME_SUBNET.old)
        assert worker.ip("route", "show", "proto", "bird")
