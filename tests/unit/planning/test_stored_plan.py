"""Reading a change.json in which the path of a CA is empty."""

import re

import pytest

from etcd_renumber.model.problem import Refused
from etcd_renumber.planning.plan import from_json


def with_empty_flag(change, flag):
    edited, count = re.subn(rf"(--{flag}=)[\w./-]+", r"\1", change.json)
    assert count
    return edited


@pytest.mark.parametrize("flag", ["trusted-ca-file", "peer-trusted-ca-file"])
def test_an_etcd_without_a_ca_is_refused(three_members, flag):
    with pytest.raises(Refused):
        from_json(with_empty_flag(three_members.change, flag))


def test_an_empty_client_ca_of_the_api_server_counts_as_not_set(three_members):
    change = from_json(with_empty_flag(three_members.change, "client-ca-file"))
    assert change.server_plans["master1"].layout == three_members.change.server_plans["master1"].layout
