"""Runs `collect` and related commands in the test process, and reads the facts that they write."""

from pathlib import Path

from typer.testing import CliRunner

from etcd_renumber.cli.main import app
from etcd_renumber.model.problem import Problem, Refused


def files(folder: Path) -> dict[str, bytes]:
    """Return the content of every file below the folder, by relative path."""
    return {str(p.relative_to(folder)): p.read_bytes() for p in folder.rglob("*") if p.is_file()}


def output_of(status: int, *arguments: object) -> str:
    """Run etcd-renumber, require this exit status, and return its output."""
    result = CliRunner().invoke(app, [str(word) for word in arguments])
    assert result.exit_code == status, result.output
    return result.output


def problems_of(*arguments: object) -> tuple[Problem, ...]:
    """Run etcd-renumber, and return the problems with which it refuses the input."""
    result = CliRunner().invoke(app, [str(word) for word in arguments])
    assert isinstance(result.exception, Refused)
    return result.exception.problems
