"""The model lists the names of the methods itself, because it cannot import methods/."""

from etcd_renumber.methods import METHODS
from etcd_renumber.model.mapping_types import METHOD_NAMES


def test_the_mapping_accepts_exactly_the_declared_methods() -> None:
    assert tuple(METHODS) == METHOD_NAMES
