"""The stages into which the steps of a plan are grouped."""

import pytest

from etcd_renumber.methods import ALL_ORDERS
from etcd_renumber.model.method import Stage
from tests.support.whole_cluster import plan_complete_move


@pytest.mark.parametrize("method", ALL_ORDERS, ids=lambda method: f"{method.name}-{method.page}")
def test_every_method_begins_with_a_stage_and_repeats_none(method):
    names = [entry.name for entry in method.order if isinstance(entry, Stage)]
    assert isinstance(method.order[0], Stage)
    assert len(names) == len(set(names))


def test_a_move_has_five_stages_and_asks_after_the_hold(tmp_path):
    change = plan_complete_move(tmp_path)
    assert [stage.name for stage in change.stages] == ["prepare", "move", "hold", "remove", "verify"]
    assert [stage.name for stage in change.stages if stage.question] == ["remove"]
    assert tuple(line for lines in change.stages.values() for line in lines) == change.order
    assert {line.phase for line in change.order if line.stage == "hold"} == {"check-references"}
