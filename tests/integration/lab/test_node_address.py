"""The address that the fake kubelet reports for its node if --node-ip is an unspecified address."""

from __future__ import annotations

import pytest

from etcd_renumber.rehearsal.lab.host_spec import Flags
from etcd_renumber.rehearsal.simulated.node import address_of


@pytest.mark.parametrize("flag", ["--node-ip=::", "--node-ip=0.0.0.0"])
def test_an_unspecified_node_ip_does_not_become_the_nodes_address(flag: str) -> None:
    assert address_of(Flags((flag,)), "") not in ("::", "0.0.0.0")
