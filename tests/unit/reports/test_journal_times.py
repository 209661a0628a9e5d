"""Journal times are parsed alike on every supported Python. Python 3.10 accepts only three or six decimals."""

import pytest

from etcd_renumber.reports.evidence.journal import is_time, seconds_between

SECONDS = {"": 5.0, ".2": 5.2, ".25": 5.25, ".250": 5.25, ".2500": 5.25, ".250001": 5.250001}


@pytest.mark.parametrize("fraction", SECONDS)
def test_a_time_is_read_with_any_number_of_digits(fraction: str) -> None:
    ended = f"2030-01-02T03:00:05{fraction}Z"
    assert is_time(ended)
    assert seconds_between("2030-01-02T03:00:00Z", ended) == SECONDS[fraction]


def test_an_invalid_date_is_not_parsed() -> None:
    assert not is_time("2030-02-30T03:00:00.000Z")
