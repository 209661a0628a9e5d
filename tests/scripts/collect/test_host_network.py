"""From a worker's network, through collect.sh, to the problems that `plan` reports."""

from __future__ import annotations

from pathlib import Path

import pytest

from etcd_renumber.inputs.mapping import load
from etcd_renumber.validation.validator import validate_cluster
from tests.support.cluster_facts import NETPLAN, write_cluster
from tests.support.fake_host import FakeHost
from tests.support.lib_call import call

STATIC = "network:\n  ethernets:\n    eth0:\n      addresses: [192.168.100.20/24]\n      gateway4: 192.168.100.1\n"
IP = """case $* in
  '-4 rule show') cat /run/rules ;;
  *'proto 148' | -6*) ;;
  *address*) cat /run/addresses ;;
  -4*) cat /run/routes ;;
esac"""


@pytest.fixture
def host(tmp_path: Path) -> FakeHost:
    host = FakeHost(tmp_path / "host")
    host.write("/run/systemd/netif/links/2", "NETWORK_FILE=/run/systemd/network/10-netplan-eth0.network\n")
    host.write(NETPLAN, STATIC)
    host.write("/run/rules", "")
    host.program("ip", IP)
    return host


def codes_of_plan(host: FakeHost, **keys: object) -> list[str]:
    collected = host.collect()["host.txt"].decode()
    mapping = write_cluster(host.root.parent, lambda name, text: collected if name == "worker1" else text, **keys)
    return [problem.code for problem in validate_cluster(load(mapping))]


@pytest.mark.parametrize(
    ("rules", "is_stranded"),
    [
        (["from 192.168.100.0/24 lookup 102", "from 192.168.110.0/24 lookup 103"], True),
        (["from all to 192.168.100.20 lookup 102"], True),
        (["from 192.168.100.0/24 lookup 102 proto static", "from 192.168.110.20 lookup 102"], False),
        (["from 192.168.0.0/16 lookup 102", "from 192.168.100.128/25 lookup 103", "from all lookup main"], False),
    ],
)
def test_plan_and_preflight_agree_on_routing_rules(host: FakeHost, rules: list[str], is_stranded: bool) -> None:
    host.write("/run/rules", "".join(f"{number}:\t{rule}\n" for number, rule in enumerate(rules)))
    code = f"""
        OLD=192.168.100.20 NEW=192.168.110.20
        ip() {{ if [[ $2 == rule ]]; then cat {host.path("/run/rules")}; fi; }}
        find_stranded_routes
        refuse_blocking_references ''
    """
    assert call(host.root, code).returncode == (3 if is_stranded else 0)
    assert codes_of_plan(host) == ["routing-rule-left-behind"] * is_stranded


@pytest.mark.parametrize(
    ("hop", "is_stranded"), [("192.168.100.254", True), ("192.168.100.1 proto bird", True), ("192.168.100.21", False)]
)
def test_a_route_that_no_step_switches_is_reported(host: FakeHost, hop: str, is_stranded: bool) -> None:
    host.write("/run/routes", f"default via 192.168.100.1 dev eth0\n10.9.0.0/16 via {hop} dev eth0\n")
    assert codes_of_plan(host) == ["route-left-behind"] * is_stranded


@pytest.mark.parametrize(
    "more", ["      routing-policy: [{from: 192.168.100.20}]\n", "    eth1: {routes: [{via: 192.168.100.1}]}\n"]
)
def test_plan_refuses_what_the_editor_would_refuse(host: FakeHost, more: str) -> None:
    host.write(NETPLAN, STATIC + more)
    assert codes_of_plan(host) == ["network-not-editable"]


def use_cloud_init(host: FakeHost, network: str = STATIC) -> None:
    host.program("cloud-init", "true")
    host.write("/etc/cloud/cloud.cfg", "cloud_final_modules: [scripts-per-boot]\n")
    host.path(NETPLAN).unlink()
    host.write("/etc/netplan/50-cloud-init.yaml", network)


@pytest.mark.parametrize(("path", "mark"), [("/etc/netplan/50-vagrant.yaml", ""), (NETPLAN, "#VAGRANT-BEGIN\n")])
def test_only_the_provisioner_of_the_moving_interface_counts(host: FakeHost, path: str, mark: str) -> None:
    use_cloud_init(host, "network: {ethernets: {eth1: {dhcp4: true}}}\n")
    host.write(path, mark + STATIC)
    assert codes_of_plan(host) == ["network-from-vagrant"]


@pytest.mark.parametrize(
    ("path", "text"), [("/proc/cmdline", "ro network-config=disabled\n"), ("/var/lib/cloud/data/upgraded-network", "")]
)
def test_cloud_init_can_be_disabled_outside_its_configuration(host: FakeHost, path: str, text: str) -> None:
    use_cloud_init(host)
    host.write(path, text)
    assert codes_of_plan(host) == []


@pytest.mark.parametrize(
    ("source", "user_data", "code"),
    [
        ("NoCloud", "bootcmd: []\nupdates: {network: {when: [boot-new-instance]}}", "network-from-cloud-init"),
        ("ConfigDrive", "# updates: {network: {when: [boot]}}", "network-from-cloud-init"),
        ("NoCloud", "updates:\n    network:\n        when:\n        - boot\n", "auto-with-cloud-init"),
        ("NoCloudNet", "", "auto-with-cloud-init"),
    ],
)
def test_cloud_init_is_automated_if_a_boot_keeps_the_file(
    host: FakeHost, source: str, user_data: str, code: str
) -> None:
    use_cloud_init(host)
    host.write("/var/lib/cloud/instance/datasource", f"DataSource{source}: DataSource{source}\n")
    host.write("/var/lib/cloud/instance/cloud-config.txt", user_data)
    assert codes_of_plan(host) == [code]


def test_cloud_init_is_reported_in_manual_mode_too(host: FakeHost) -> None:
    use_cloud_init(host)
    assert "network-from-cloud-init" in codes_of_plan(host, host_network="manual")
