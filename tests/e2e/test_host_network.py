"""`host_network: auto` under each network manager, on a booted node without Kubernetes."""

from __future__ import annotations

import re
from itertools import count
from pathlib import Path

import pytest

from etcd_renumber.rehearsal.lab.process import CommandResult
from tests.support.network_node import IPV4, IPV6, SAME_SUBNET, Addresses, booted_worker, no_packet_lost

BEFORE_GATEWAY = ("preflight", "add-address", "test-paths")
UNDO_ORDER = ("release", "remove-address", "confirm-gateway", "gateway", "add-address")


def on_managers(*, ipv4: list[str], ipv6: list[str]) -> pytest.MarkDecorator:
    """Select the cases of a test. Between them, the tests run each manager with both IP versions."""
    cases = [pytest.param(manager, IPV4, id=f"{manager}-IPv4") for manager in ipv4]
    cases += [pytest.param(manager, IPV6, id=f"{manager}-IPv6") for manager in ipv6]
    return pytest.mark.parametrize(("manager", "addresses"), cases)


def status_and_codes(result: CommandResult) -> tuple[int, list[str]]:
    return result.exit, re.findall(r"\[([a-z-]+)\]$", result.err, re.MULTILINE)


@on_managers(ipv4=["NetworkManager", "ifupdown"], ipv6=["netplan", "netplan with NetworkManager", "networkd"])
def test_the_node_boots_in_every_state(manager: str, addresses: Addresses, tmp_path: Path) -> None:
    with booted_worker(manager, addresses, tmp_path) as worker:
        for phases, state in (
            (BEFORE_GATEWAY, ({addresses.old, addresses.new}, addresses.old_gateway, addresses.old)),
            (("gateway", "confirm-gateway"), ({addresses.old, addresses.new}, addresses.new_gateway, addresses.new)),
            (
                ("check-references", "remove-address", "release"),
                ({addresses.new}, addresses.new_gateway, addresses.new),
            ),
        ):
            worker.run_or_fail("apply", *phases)
            worker.expect(*state)
            assert not worker.has_timer()
            worker.reboot()
            worker.expect(*state)

        worker.run_or_fail("undo", *UNDO_ORDER)
        worker.expect({addresses.old}, addresses.old_gateway, addresses.old)
        assert worker.node.read_text(worker.path) == worker.original
        assert worker.undeclared_commands() == []


@on_managers(ipv4=["netplan", "netplan with NetworkManager", "networkd"], ipv6=["NetworkManager", "ifupdown"])
def test_no_packet_vip_or_route_is_lost_and_the_manager_forgets_the_old_address(
    manager: str, addresses: Addresses, tmp_path: Path
) -> None:
    with booted_worker(manager, addresses, tmp_path) as worker:
        node = worker.node
        worker.run_or_fail("apply", *BEFORE_GATEWAY)
        node.run_or_fail(
            ["ip", "address", "add", addresses.vip, "dev", "eth0", *(["nodad"] if addresses.version == 6 else [])]
        )
        node.run_or_fail(
            ["ip", "route", "add", addresses.remote, "via", addresses.old_gateway, "src", addresses.new, "proto", "147"]
        )

        with no_packet_lost(worker, addresses.new, addresses.vip):
            output = worker.run_or_fail("apply", "gateway", "confirm-gateway", "check-references", "remove-address")
            output += worker.run_or_fail("apply", "release", "finish")
            worker.run_or_fail(
                "verify", "add-address", "gateway", "confirm-gateway", "remove-address", "release", "finish"
            )
            worker.expect({addresses.new, addresses.vip}, addresses.new_gateway, addresses.new)
        assert ("[reload-due]" in output) == ("NetworkManager" in manager and addresses is IPV6)
        assert [route["gateway"] for route in worker.ip("route", "show", "proto", "147")] == [addresses.new_gateway]

        # ifupdown does not react to the link, and the kernel keeps the addresses.
        worker.unplug_briefly()
        node.run(["ip", "address", "del", addresses.vip, "dev", "eth0"])
        worker.expect({addresses.new}, addresses.new_gateway, addresses.new)

        # Without its first step, to show that `undo remove-address` also reverts the files.
        with no_packet_lost(worker, addresses.new):
            output = worker.run_or_fail("undo", "remove-address", "gateway")
        assert ("[reload-due]" in output) == ("NetworkManager" in manager and addresses is IPV6)
        with no_packet_lost(worker, addresses.old):
            worker.run_or_fail("undo", "add-address")
        worker.expect({addresses.old}, addresses.old_gateway, addresses.old)
        assert node.read_text(worker.path) == worker.original
        assert worker.undeclared_commands() == []


@pytest.mark.parametrize("manager", ["netplan"])
def test_a_wrong_gateway_is_refused_or_rolled_back(manager: str, tmp_path: Path) -> None:
    addresses = IPV4
    with booted_worker(manager, addresses, tmp_path) as worker:
        router = worker.router
        worker.run_or_fail("apply", *BEFORE_GATEWAY)
        config_with_both_addresses = worker.node.read_text(worker.path)

        router.remove_address(f"{addresses.new_gateway}/24")
        assert status_and_codes(worker.run("apply", "gateway")) == (3, ["gateway-unreachable"])
        assert not worker.has_timer()

        # This machine answers ARP, but forwards nothing.
        with worker.machine_that_forwards_nothing(addresses.new_gateway):
            worker.run_or_fail("apply", "gateway", TIMER=6)
            assert worker.node.run(["ping", "-c", "1", "-w", "1", addresses.remote]).exit == 1
            worker.expect({addresses.old, addresses.new}, addresses.old_gateway, addresses.old)
        assert status_and_codes(worker.run("apply", "confirm-gateway")) == (5, ["rolled-back"])
        assert worker.completed()[-1] == "test-paths"
        assert worker.node.read_text(worker.path) == config_with_both_addresses

        router.add_address(f"{addresses.new_gateway}/24")
        worker.run_or_fail("apply", "gateway", "confirm-gateway")
        worker.expect({addresses.old, addresses.new}, addresses.new_gateway, addresses.new)


def test_a_timer_or_a_reboot_reverts_what_is_not_confirmed(tmp_path: Path) -> None:
    addresses = IPV4
    with booted_worker("networkd", addresses, tmp_path) as worker:
        worker.run_or_fail("apply", *BEFORE_GATEWAY, "gateway")
        worker.reboot()
        worker.expect({addresses.old, addresses.new}, addresses.old_gateway, addresses.old)
        assert status_and_codes(worker.run("apply", "confirm-gateway")) == (5, ["rolled-back"])
        worker.run_or_fail("apply", "gateway", "gateway", "confirm-gateway", "gateway", "confirm-gateway")
        assert not worker.has_timer()

        assert status_and_codes(worker.run("apply", "remove-address")) == (3, ["phase-not-completed"])
        worker.run_or_fail("apply", "check-references")
        for revert in (lambda: None, worker.reboot):
            worker.run_or_fail("apply", "remove-address", TIMER=2)
            revert()
            worker.expect({addresses.old, addresses.new}, addresses.new_gateway, addresses.new)
            assert status_and_codes(worker.run("apply", "release")) == (5, ["rolled-back"])
            assert worker.completed()[-1] == "check-references"
        for phase in ("add-address", "gateway"):
            worker.run_or_fail("apply", "remove-address")
            assert status_and_codes(worker.run("undo", phase)) == (3, ["later-phase-applied"])
        worker.run_or_fail("undo", "remove-address")
        assert not worker.has_timer()


@pytest.mark.parametrize("manager", ["networkd", "NetworkManager"])
def test_every_phase_is_killed_at_ever_later_commands_and_run_again(manager: str, tmp_path: Path) -> None:
    addresses = IPV4
    with booted_worker(manager, addresses, tmp_path) as worker:

        def run_with_kills(verb: str, *phases: str) -> None:
            for phase in phases:
                for number in count(1):
                    result = worker.run(verb, phase, KILL_AT=number)
                    if result.exit == 0:
                        break
                    assert result.exit in (-9, 137), result.text

        run_with_kills("apply", *BEFORE_GATEWAY, "gateway", "confirm-gateway", "check-references")
        run_with_kills("apply", "remove-address", "release", "finish")
        worker.expect({addresses.new}, addresses.new_gateway, addresses.new)
        assert not worker.has_timer()
        run_with_kills("undo", *UNDO_ORDER)
        worker.expect({addresses.old}, addresses.old_gateway, addresses.old)
        assert worker.node.read_text(worker.path) == worker.original
        assert worker.node.run_or_fail(["find", "/etc", "/run", "-name", "*etcd-renumber*"]) == ""
        assert worker.undeclared_commands() == []


@pytest.mark.parametrize(
    ("manager", "with_vip"), [("netplan", True), ("ifupdown", False)], ids=["netplan with a VIP", "ifupdown"]
)
def test_a_new_address_in_the_old_subnet_becomes_the_source(manager: str, with_vip: bool, tmp_path: Path) -> None:
    addresses = SAME_SUBNET
    with booted_worker(manager, addresses, tmp_path) as worker:
        node, vips = worker.node, [addresses.vip] if with_vip else []

        def sources() -> set[str]:
            return {
                worker.ip("route", "get", destination)[0]["prefsrc"]
                for destination in (addresses.remote, addresses.branch, addresses.old_gateway)
            }

        for name in ("all", "eth0"):
            node.sysctl(f"net.ipv4.conf.{name}.promote_secondaries", "0")
        for vip in vips:
            node.run_or_fail(["ip", "address", "add", f"{vip}/24", "dev", "eth0"])
        worker.run_or_fail("apply", *BEFORE_GATEWAY, "check-references")
        assert status_and_codes(worker.run("apply", "gateway")) == (2, ["unknown-phase"])

        with no_packet_lost(worker, addresses.new, *vips):
            worker.run_or_fail("apply", "remove-address", "release", "finish")
            worker.run_or_fail("verify", "remove-address")
        worker.expect({addresses.new, *vips}, addresses.old_gateway, addresses.new)
        assert sources() == {addresses.new}

        worker.run_or_fail("undo", "remove-address", "add-address")
        worker.expect({addresses.old, *vips}, addresses.old_gateway, addresses.old)
        assert sources() == {addresses.old}
        assert worker.undeclared_commands() == []


def test_preflight_reports_what_depends_on_the_old_subnet(tmp_path: Path) -> None:
    with booted_worker("networkd", IPV4, tmp_path) as worker:
        worker.node.write_text("/etc/resolv.conf", "nameserver 192.0.2.53\nnameserver 203.0.113.53\n")
        worker.node.run_or_fail(["ip", "route", "add", "10.9.0.0/16", "via", "192.0.2.254"])
        assert status_and_codes(worker.run("apply", "preflight")) == (3, ["blocking-reference"])
        result = worker.run("apply", "preflight", "--allow-reference", "route:10.9.0.0/16")
        assert result.exit == 0, result.text
        assert re.findall(r"name server (\S+) .*\[old-name-server\]", result.out) == ["192.0.2.53"]

        before = worker.state()
        worker.run_or_fail("plan", "add-address", "gateway", "confirm-gateway", "remove-address", "release")
        assert (worker.state(), worker.node.read_text(worker.path)) == (before, worker.original)
        assert not worker.has_timer()


def test_networkmanager_is_not_reloaded_if_that_would_remove_an_ipv6_vip(tmp_path: Path) -> None:
    with booted_worker("NetworkManager", SAME_SUBNET, tmp_path) as worker:
        worker.node.run_or_fail(["ip", "address", "add", "fd00:9::5", "dev", "eth0"])
        worker.run_or_fail("apply", *BEFORE_GATEWAY, "check-references", "remove-address", "release")
        assert "[reload-due]" in worker.run_or_fail("apply", "finish")
        assert "fd00:9::5" in worker.node.run_or_fail(["ip", "address", "show", "dev", "eth0"])
