"""flannel's device and temporary routes, on the real kernel in an empty network namespace."""

from __future__ import annotations

from pathlib import Path

import pytest

from tests.support.lib_call import call_in_empty_network, shown

NODE = """
ip link set lo up
ip link add eth0 up type veth peer name eth1
ip link set eth1 up
"""


@pytest.mark.parametrize("interface", ["eth0", "eth1"])
def test_the_device_follows_the_address_to_its_interface_and_back(tmp_path: Path, interface: str) -> None:
    code = f"""ip address add $OLD/24 dev eth0; ip address add $NEW/24 dev {interface}
    ip link add flannel.1 up type vxlan id 1 local $OLD dev eth0 dstport 8472
    show() {{ echo "= $(ip -d link show flannel.1 | grep -o 'local .* dev eth.')"; }}
    flannel_switch_devices $OLD $NEW; show
    flannel_switch_devices $NEW $OLD; show"""
    expected = [f"local 192.168.110.10 dev {interface}", "local 192.168.100.10 dev eth0"]
    assert shown(call_in_empty_network(tmp_path, NODE + code)) == expected


@pytest.mark.parametrize(
    ("prefix", "routes"),
    [(24, ["192.168.100.11 via 192.168.110.11"]), (16, []), (32, [])],
    ids=["another subnet", "the same subnet", "no shared subnet"],
)
def test_an_old_address_is_reached_without_a_router(tmp_path: Path, prefix: int, routes: list[str]) -> None:
    code = f"""ip address add $NEW/{prefix} dev eth0
    show() {{ our_routes_from $NEW | awk '{{ print "=", $1, $2, $3 }}'; }}
    add_routes_to_old_addresses; add_routes_to_old_addresses; show; echo "= $commands_run commands"
    remove_routes_to_old_addresses; show"""
    assert shown(call_in_empty_network(tmp_path, NODE + code)) == [*routes, f"{len(routes)} commands"]
