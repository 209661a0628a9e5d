"""The phase name-servers with each resolver, on a booted node without Kubernetes. dnsmasq runs on the router."""

from __future__ import annotations

import re
from collections.abc import Iterator
from contextlib import contextmanager
from itertools import count
from pathlib import Path

import pytest

from tests.support.network_node import IPV4, IPV6, Addresses, BootedWorker, Resolver, booted_worker

RESOLVED = {"package": "systemd-resolved", "link": "../run/systemd/resolve/stub-resolv.conf"}
IN_NETPLAN = ("      routes:", '      nameservers: {{addresses: ["{old_gateway}"]}}\n')
IN_KEYFILE = ("route1=", "dns={old_gateway};\n")
IN_STANZA = ("    up ip", "    dns-nameservers {old_gateway}\n")
RESOLVED_CONF = {"/etc/systemd/resolved.conf": "[Resolve]\nDNS={old_gateway}\n"}
# With IPv6, NetworkManager cannot be reloaded.
SETUPS = {
    "plain": ("netplan", IPV4, Resolver(setting=IN_NETPLAN, files={"/etc/resolv.conf": "nameserver {old_gateway}\n"})),
    "networkd-resolved": ("networkd", IPV6, Resolver(setting=("IPv6Accept", "DNS={old_gateway}\n"), **RESOLVED)),
    "resolved.conf": ("networkd", IPV4, Resolver(files=RESOLVED_CONF, **RESOLVED)),
    "NetworkManager": ("NetworkManager", IPV4, Resolver(setting=IN_KEYFILE)),
    "NetworkManager-IPv6": ("NetworkManager", IPV6, Resolver(setting=IN_KEYFILE)),
    "openresolv": ("ifupdown", IPV4, Resolver("openresolv", IN_STANZA)),
    "resolvconf": ("ifupdown", IPV4, Resolver("resolvconf", IN_STANZA, link="../run/resolvconf/resolv.conf")),
}
# Each server has its own answer for all names.
FROM_OLD, FROM_NEW = "203.0.113.101", "203.0.113.102"
UNCACHED_NAMES = (f"host{number}.example.org" for number in count())


def serve(worker: BootedWorker, address: str, answer: str) -> None:
    options = [f"--listen-address={address}", f"--address=/example.org/{answer}", "--local=/example.org/"]
    dnsmasq = ["dnsmasq", "--no-resolv", "--bind-interfaces", f"--pid-file=/run/{answer}.pid", *options]
    worker.router.run_or_fail(["systemd-run", "--service-type=forking", *dnsmasq])


def expect_answer(worker: BootedWorker, answer: str) -> None:
    command = ["getent", "hosts"]
    worker.node.wait_for(lambda: answer in worker.node.run([*command, next(UNCACHED_NAMES)]).out, 20, answer)


@contextmanager
def prepared_worker(setup: str, tmp: Path) -> Iterator[tuple[BootedWorker, Addresses]]:
    manager, addresses, resolver = SETUPS[setup]
    with booted_worker(manager, addresses, tmp, resolver) as worker:
        serve(worker, addresses.old_gateway, FROM_OLD)
        expect_answer(worker, FROM_OLD)
        worker.run_or_fail("apply", "preflight", "add-address", "test-paths")
        yield worker, addresses
        assert worker.undeclared_commands() == []


@pytest.mark.parametrize("setup", SETUPS)
def test_the_node_switches_boots_and_rolls_back(setup: str, tmp_path: Path) -> None:
    with prepared_worker(setup, tmp_path) as (worker, addresses):
        assert "[name-server-silent]" in worker.run_or_fail("apply", "name-servers")
        serve(worker, addresses.new_gateway, FROM_NEW)
        for verb, answer in (("plan", FROM_OLD), ("apply", FROM_NEW), ("undo", FROM_OLD), ("apply", FROM_NEW)):
            worker.run_or_fail(verb, "name-servers")
            expect_answer(worker, answer)
            worker.expect({addresses.old, addresses.new}, addresses.old_gateway, addresses.old)
        assert not re.search(r"^ +# ", worker.run_or_fail("apply", "name-servers"), re.MULTILINE)

        worker.run_or_fail("apply", "gateway", "confirm-gateway", "check-references", "remove-address", "release")
        worker.run_or_fail("apply", "finish")
        worker.run_or_fail("verify", "add-address", "name-servers")
        worker.expect({addresses.new}, addresses.new_gateway, addresses.new)
        expect_answer(worker, FROM_NEW)
        worker.reboot()
        worker.expect({addresses.new}, addresses.new_gateway, addresses.new)
        expect_answer(worker, FROM_NEW)

        worker.run_or_fail("undo", "release", "remove-address", "confirm-gateway", "gateway")
        worker.run_or_fail("undo", "name-servers", "add-address")
        expect_answer(worker, FROM_OLD)
        assert worker.node.read_text(worker.path) == worker.original


@pytest.mark.parametrize("setup", ["plain"])
def test_a_run_that_was_killed_can_be_repeated_or_undone(setup: str, tmp_path: Path) -> None:
    with prepared_worker(setup, tmp_path) as (worker, addresses):
        serve(worker, addresses.new_gateway, FROM_NEW)
        before = worker.node.read_text(worker.path)
        for commands in count(1):
            if worker.run("apply", "name-servers", KILL_AT=commands).exit == 0:
                break
            if commands % 2:
                worker.run_or_fail("apply", "name-servers")
                expect_answer(worker, FROM_NEW)
            worker.run("undo", "name-servers", KILL_AT=commands)
            worker.run_or_fail("undo", "name-servers")
            expect_answer(worker, FROM_OLD)
            assert worker.node.read_text(worker.path) == before


def test_the_copy_of_a_pod_is_read_through_its_cgroup(tmp_path: Path) -> None:
    with prepared_worker("plain", tmp_path) as (worker, _):
        worker.node.write_text("/opt/copy", "nameserver 192.0.2.99\n")
        options = ["--slice=kubepods-pod12_ab.slice", "--property=BindReadOnlyPaths=/opt/copy:/etc/resolv.conf"]
        worker.node.run_or_fail(["systemd-run", "--service-type=exec", *options, "sleep", "60"])
        script = "cd /opt/workers; source lib/all.sh; name_servers_of_pod 12-ab"
        assert worker.node.run_or_fail(["bash", "-c", script]).split() == ["192.0.2.99"]
