"""The description of the method bridge that `plan` prints."""

from __future__ import annotations

import pytest

from etcd_renumber.methods import METHODS


@pytest.mark.parametrize(("size", "majority"), [(1, 1), (2, 2), (3, 2), (5, 3)])
def test_the_bridge_description_gives_the_quorum(size: int, majority: int) -> None:
    assert f"{majority} of {size}" in METHODS["bridge"].describe_availability(size)
