"""Reading a change.json that somebody has edited."""

import pytest

from etcd_renumber.planning.plan import from_json


def test_a_plan_whose_etcd_has_no_ca_is_not_accepted(planned):
    edited = planned.change.json.replace("--peer-trusted-ca-file=", "--unknown-flag=")
    assert edited != planned.change.json
    with pytest.raises(ValueError, match="CA"):
        from_json(edited)
