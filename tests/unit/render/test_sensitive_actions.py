"""RUNBOOK.md lists the sensitive actions of its own plan."""

from __future__ import annotations

import re

import pytest

from etcd_renumber.assets import template
from etcd_renumber.methods import METHODS
from etcd_renumber.methods.whole_cluster import WHOLE_CLUSTER
from etcd_renumber.model.method import Phase
from etcd_renumber.render.page_actions import SENSITIVE_COMMANDS
from tests.support.markdown_tables import table
from tests.support.topologies import files_of


def test_every_action_has_a_declared_command_and_a_text() -> None:
    steps = [step for method in (*METHODS.values(), WHOLE_CLUSTER) for step in method.all_steps()]
    patterns = {command.pattern for step in steps if isinstance(step, Phase) for command in step.commands}
    for action, expression in SENSITIVE_COMMANDS.items():
        assert any(re.search(expression, pattern) for pattern in patterns), action
    with_text = re.findall(r'call row\("(\w+)"', template("pages/runbook/sensitive_actions.md.j2"))
    assert sorted(with_text) == sorted(SENSITIVE_COMMANDS)


def phases_with(topology: str, subject: str) -> list[str]:
    rows = table(files_of(topology)["RUNBOOK.md"], "Action", "Details")
    return [phase for _, details, phases in rows if subject in details for phase in re.findall("`(.*?)`", phases)]


@pytest.mark.parametrize(
    ("subject", "phase"),
    [
        ("9 certificates", "prepare"),
        ("before.db", "prepare"),
        ("/registry/masterleases/", "move"),
        ("default/kubernetes", "move"),
        ("SIGKILL", "move"),
        ("promote_secondaries", "add-address"),
        ("systemd-networkd", "finish"),
    ],
)
def test_a_move_lists_the_action_with_its_phase(subject: str, phase: str) -> None:
    assert phase in phases_with("whole cluster", subject)


@pytest.mark.parametrize(
    ("topology", "subject"),
    [
        ("rolling", "/registry/masterleases/"),
        ("whole cluster", "failurePolicy"),
        ("whole cluster by hand", "systemd-networkd"),
        ("whole cluster by hand", "default/kubernetes"),
        ("whole cluster with IPv6", "promote_secondaries"),
        ("only workers, in their subnet", "certificates"),
        ("only workers, in their subnet", "systemd-networkd"),
        ("only the VIP", "before.db"),
    ],
)
def test_an_action_that_does_not_apply_is_left_out(topology: str, subject: str) -> None:
    assert phases_with(topology, subject) == []
