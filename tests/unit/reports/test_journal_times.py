"""Times of a journal mean the same with every Python that the tool runs on: 3.10 itself reads three or six digits only."""

import pytest

from etcd_renumber.reports.evidence.journal import is_time, seconds_between

SECONDS = {"": 5.0, ".2": 5.2, ".25": 5.25, ".250": 5.25, ".2500": 5.25, ".250001": 5.250001}


@pytest.mark.parametrize("fraction", SECONDS)
def test_a_time_is_read_with_any_number_of_digits(fraction: str) -> None:
    ended = f"2030-01-02T03:00:05{fraction}Z"
    assert is_time(ended)
    assert seconds_between("2030-01-02T03:00:00Z", ended) == SECONDS[fraction]


def test_a_day_that_does_not_exist_is_no_time() -> None:
    assert not is_time("2030-02-30T03:00:00.000Z")
