"""pip installs the tool into an empty environment, from the wheel and from git, and its commands work there."""

import os
import re
import subprocess
import sys
from pathlib import Path

import pytest

from harness.paths import ROOT
from tests.support.dist import build_dist
from tests.support.release_archives import FINISHED_FOLDERS, change_folder


@pytest.fixture(scope="module")
def dist(tmp_path_factory: pytest.TempPathFactory) -> Path:
    return build_dist(tmp_path_factory.mktemp("built") / "dist")


@pytest.mark.parametrize("source", ["wheel", "git"])
def test_pip_installs_it_into_an_empty_environment(source: str, request: pytest.FixtureRequest, tmp_path: Path) -> None:
    """The dependencies come from the package index. An installation from git uses the last commit."""
    requirement = f"git+{ROOT.as_uri()}" if source == "git" else str(*request.getfixturevalue("dist").glob("*.whl"))
    subprocess.run([sys.executable, "-m", "venv", str(tmp_path / "venv")], check=True)
    env = {name: value for name, value in os.environ.items() if name != "PYTHONPATH"}
    pip = [tmp_path / "venv" / "bin" / "pip", "install", "--quiet", "--retries", "1", requirement]
    result = subprocess.run(pip, env=env, capture_output=True, text=True, check=False)
    if missing := re.search("No matching distribution found for .*", result.stderr):
        pytest.skip(f"pip install was not tried, no package index answers: {missing[0]}")
    assert result.returncode == 0, result.stderr

    cwd = tmp_path / "empty"
    cwd.mkdir()
    for line in ("init e --example", "plan e/mapping.yaml", "render e/mapping.yaml", "review out/three-masters"):
        run_installed(tmp_path / "venv", cwd, line)

    # The archived code of earlier releases must work without the packages for development.
    if source == "wheel":
        for version, case in FINISHED_FOLDERS:
            folder = change_folder(version, case, tmp_path / version)
            assert "[earlier-release]" in run_installed(tmp_path / "venv", folder, "review .")
            assert "[commands-not-compared]" not in run_installed(tmp_path / "venv", folder, "report .")


def run_installed(venv: Path, cwd: Path, arguments: str) -> str:
    """Run the installed command, require exit status 0, and return its standard error."""
    command = [str(venv / "bin" / "etcd-renumber"), *arguments.split()]
    result = subprocess.run(command, cwd=cwd, env={"PATH": os.defpath}, capture_output=True, text=True, check=False)
    assert result.returncode == 0, f"{arguments} in {cwd}: {result.stderr}"
    return result.stderr
