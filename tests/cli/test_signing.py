"""`sign` creates signatures and `verify` checks them. The list of allowed signers never comes from the folder."""

from __future__ import annotations

import subprocess
from pathlib import Path

import pytest
from typer.testing import CliRunner

from etcd_renumber.cli.main import app
from etcd_renumber.model.problem import Problem, Refused, Severity
from harness.scenario import Scenario, hosts, make_scenario
from tests.support.command_line import codes


@pytest.fixture
def scenario(tmp_path: Path) -> Scenario:
    return make_scenario(tmp_path, hosts(1))


@pytest.mark.parametrize("severity", ["note", "warning"])
def test_sign_prints_what_review_could_not_compare_before_it_uses_the_key(
    scenario: Scenario, monkeypatch: pytest.MonkeyPatch, severity: Severity
) -> None:
    problems = [
        Problem("not compared", severity=severity, code="other-release"),
        Problem("unrelated", severity="note", code="bootstrap-member"),
    ]
    monkeypatch.setattr("etcd_renumber.artifacts.signatures.review", lambda folder: problems)
    result = CliRunner().invoke(app, ["sign", str(scenario.folder), "--key", str(scenario.folder / "missing")])
    assert codes(result.stderr, "warning") == ["other-release"]
    assert isinstance(result.exception, Refused) and result.exception.problems[0].code == "public-key-unreadable"


def sign_with_ssh_keygen(scenario: Scenario, keys: Path, key_name: str, name: str) -> None:
    """Sign the folder with ssh-keygen, because `sign` would refuse fake runbooks."""
    arguments = ["-Y", "sign", "-f", str(keys / key_name), "-n", "etcd-renumber"]
    checksums = (scenario.folder / "SHA256SUMS").read_bytes()
    result = subprocess.run(["ssh-keygen", *arguments], input=checksums, capture_output=True, check=True)
    (scenario.folder / "signatures").mkdir(exist_ok=True)
    (scenario.folder / "signatures" / f"{name}.sig").write_bytes(result.stdout)


# --- etcd-renumber verify: it runs no code from the folder ---


def test_verify_needs_a_list_of_signers_or_checksums_only(
    scenario: Scenario, tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    monkeypatch.setattr("etcd_renumber.artifacts.signatures.ALLOWED_SIGNERS", tmp_path / "missing")
    refused = CliRunner().invoke(app, ["verify", str(scenario.folder)]).exception
    assert isinstance(refused, Refused)
    assert [(p.code, "--checksums-only" in p.hint) for p in refused.problems] == [("allowed-signers-unreadable", True)]
    arguments = ["verify", str(scenario.folder), "--checksums-only"]
    result = CliRunner().invoke(app, arguments)
    assert (result.exit_code, result.stderr) == (0, "") and "signed" not in result.stdout
    for option in ("--needed=1", "--allowed-signers=x"):
        assert CliRunner().invoke(app, [*arguments, option]).exit_code == 2
    (scenario.folder / "run.sh").write_text("edited")
    result = CliRunner().invoke(app, arguments)
    assert (result.exit_code, result.stdout) == (1, "") and str(scenario.folder / "run.sh") in result.stderr
