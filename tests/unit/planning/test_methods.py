"""What `plan` says of bridge, where nothing is to be misread."""

from __future__ import annotations

import pytest

from etcd_renumber.methods import METHODS


@pytest.mark.parametrize(("size", "majority"), [(1, 1), (2, 2), (3, 2), (5, 3)])
def test_plan_says_how_long_a_bridge_is_down(size: int, majority: int) -> None:
    said = METHODS["bridge"].describe_availability(size)
    assert said.startswith(f"etcd is down until `reconnect` is done on {majority} of {size} hosts. ")
