"""The place that is reported for a key of the mapping."""

import pytest

from etcd_renumber.inputs.mapping_form import place_of


@pytest.mark.parametrize(
    ("places", "expected"),
    [
        ({"": "m:1:1", "members.0": "m:4:3"}, "m:4:3"),
        ({"": "m:1:1"}, "m:1:1"),
        ({"cluster": "m:1:10"}, ""),
        ({}, ""),
    ],
)
def test_the_closest_known_place_is_used(places: dict[str, str], expected: str) -> None:
    assert place_of("members.0.new", places) == expected
