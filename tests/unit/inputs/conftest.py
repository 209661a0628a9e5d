"""Fixtures for the tests of `collect`."""

import pytest

from etcd_renumber.cli import terminal
from etcd_renumber.model.problem import Problem


@pytest.fixture
def reported_problems(monkeypatch: pytest.MonkeyPatch) -> list[Problem]:
    """Record the problems that the command line prints during the test."""
    problems: list[Problem] = []
    format_problem = terminal.format_problem

    def record(problem: Problem) -> str:
        problems.append(problem)
        return format_problem(problem)

    monkeypatch.setattr(terminal, "format_problem", record)
    return problems
