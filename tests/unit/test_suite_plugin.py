"""`pytest --suite` on a small project of its own."""

from __future__ import annotations

import os
import subprocess
import sys
from pathlib import Path

from harness.paths import ROOT
from tests.support.suite_record import Record

CASES = """
import os, pytest
from harness.versions import used_versions

pytestmark = pytest.mark.slow
FAULT = os.environ["FAULT"]

@pytest.fixture(scope="module")
def shared():
    used_versions.append("etcd 3.5")

@pytest.fixture
def checked_afterwards():
    yield
    assert not FAULT

def test_a(shared):
    used_versions.append("bash 4.4")
    with open("runs", "a") as file:
        file.write("a")

def test_b(shared, checked_afterwards):
    pass

def test_c():
    if FAULT:
        pytest.skip()

def test_d():
    if FAULT:
        os.kill(os.getpid(), 9)
"""


def test_a_killed_suite_resumes_and_can_start_afresh(tmp_path: Path) -> None:
    file = tmp_path / "tests/integration/test_cases.py"
    file.parent.mkdir(parents=True)
    file.write_text(CASES)
    (tmp_path / "pytest.ini").write_text("[pytest]\nmarkers = slow\n")
    record = Record(tmp_path, "chaos")

    def run(*options: str, fault: str = "") -> tuple[int, list[str]]:
        command = [sys.executable, "-m", "pytest", "-p", "tests.support.suite_plugin", "--suite=chaos", *options]
        env = os.environ | {"PYTHONPATH": str(ROOT), "PYTEST_DISABLE_PLUGIN_AUTOLOAD": "1", "FAULT": fault}
        status = subprocess.run(command, cwd=tmp_path, env=env, check=False).returncode
        return status, [result.outcome for result in record.read().values()]

    assert run(fault="yes") == (-9, ["passed", "failed", "skipped", "not run"])
    assert [result.versions for result in record.read().values()] == ["bash 4.4, etcd 3.5", "etcd 3.5", "", ""]
    assert "| D |  | not run |" in record.page.read_text()

    assert run("-p", "xdist.plugin", "--numprocesses=2") == (0, ["passed"] * 4)
    assert run() == (0, ["passed"] * 4)
    assert (tmp_path / "runs").read_text() == "a"

    file.write_text("import missing_module")
    assert run() == (2, ["passed"] * 4)

    file.write_text(CASES.partition("def test_d")[0])
    assert run("--afresh", "-k", "test_b", "--setup-only") == (0, ["passed", "not run", "passed"])
