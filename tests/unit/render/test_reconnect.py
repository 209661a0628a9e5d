"""Rendering reconnect.sh from a mapping: its values, its help, and the mappings that are refused."""

from __future__ import annotations

import re
import subprocess
from pathlib import Path

import pytest
import yaml
from typer.testing import CliRunner

from etcd_renumber.cli.main import app
from etcd_renumber.inputs.mapping import load_mapping
from etcd_renumber.model.problem import Refused
from etcd_renumber.planning.reconnect import plan_reconnect
from etcd_renumber.render.reconnect import render_reconnect_sh
from tests.support.problem_matcher import Expected


def write_mapping(tmp_path: Path, *members: dict[str, object]) -> Path:
    path = tmp_path / "mapping.yaml"
    path.write_text(yaml.safe_dump({"cluster": "prod", "change": "CHG-1", "members": list(members)}))
    return path


def test_the_script_is_rendered_from_only_names_and_addresses(tmp_path: Path) -> None:
    rows = [{"name": f"m{n}", "old": f"10.0.0.{n}", "new": f"10.0.1.{n}"} for n in (1, 2, 3)]
    out = tmp_path / "r.sh"
    result = CliRunner().invoke(
        app, ["reconnect", str(write_mapping(tmp_path, *rows)), "-o", str(out), "--peer-port", "12380"]
    )
    assert result.exit_code == 0 and "sudo bash r.sh on" in result.output, result.output
    text = out.read_text()
    assert text.splitlines()[1].startswith("# reconnect.sh -- ")
    assert "'m2 10.0.0.2 10.0.1.2'" in text and "CLIENT_PORT=2379\n" in text and "PEER_PORT=12380\n" in text
    assert subprocess.run(["bash", "-n", out], check=False).returncode == 0


def test_the_help_names_every_sysctl_that_on_sets(tmp_path: Path) -> None:
    text = render_reconnect_sh(
        plan_reconnect(load_mapping(write_mapping(tmp_path, {"name": "a", "old": "10.0.0.1", "new": "10.0.1.1"})))
    )
    (tmp_path / "r.sh").write_text(text)
    help_text = subprocess.run(["bash", tmp_path / "r.sh", "--help"], capture_output=True, text=True, check=True).stdout
    settings = " ".join(re.findall("run sysctl -qw (.*)", text)).split()
    assert len(settings) == 2 and all(setting in help_text for setting in settings)
    assert "Usage:  bash reconnect.sh" in help_text


def test_all_reasons_that_prevent_a_reconnect_are_reported_together(tmp_path: Path) -> None:
    rows = [{"name": "a", "old": "10.0.0.1", "new": "10.0.0.2"}, {"name": "b", "old": "10.0.0.2", "new": "10.0.0.3"}]
    with pytest.raises(Refused) as refused:
        plan_reconnect(load_mapping(write_mapping(tmp_path, *rows)))
    assert Expected("reconnect-address-reused", "10.0.0.2", " a ", " b") in refused.value.problems
    with pytest.raises(Refused) as refused:
        plan_reconnect(load_mapping(write_mapping(tmp_path, {"name": "a", "old": "10.0.0.1", "stays": True})))
    assert Expected("nothing-to-change") in refused.value.problems
