"""Names where addresses are wanted, and the other way round: allowed names, peers by name, members under another name."""

from __future__ import annotations

import pytest

from etcd_renumber.rehearsal.lab.host_spec import Flags
from etcd_renumber.rehearsal.simulated.node import address_of


@pytest.mark.parametrize("flag", ["--node-ip=::", "--node-ip=0.0.0.0"])
def test_a_kubelet_that_chooses_its_address_has_none_of_these(flag: str) -> None:
    assert address_of(Flags((flag,)), "") not in ("::", "0.0.0.0")
