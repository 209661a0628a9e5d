"""Address layouts and routes that the tests of several methods share."""

from __future__ import annotations

from harness.simulated_change import SimulatedChange

SAME_SUBNET = "192.168.100.1{}"


def add_route_to_new_network(rig: SimulatedChange) -> None:
    rig["master3"].run_or_fail(["ip", "route", "add", "192.168.110.0/24", "dev", "eth0"])
