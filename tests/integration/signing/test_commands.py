"""The command line as a user meets it: what is printed, where, and with which exit code."""

import re
import subprocess
import sys
from pathlib import Path

from etcd_renumber.assets import folder
from harness.paths import ROOT

EXAMPLE = folder("examples") / "three-masters"


def cli(*words: str, cwd: Path | None = None, given: str | None = None) -> tuple[int, str, str]:
    ran = subprocess.run(
        [sys.executable, "-c", "from etcd_renumber.cli.main import main; main()", *words],
        cwd=cwd,
        input=given,
        capture_output=True,
        encoding="utf-8",
        check=False,
        env={
            "PATH": "/usr/bin:/bin",
            "PYTHONPATH": str(ROOT / "generator"),
            "COLUMNS": "40",
            "LC_ALL": "C.UTF-8",
        },
    )
    assert "Traceback" not in ran.stderr, ran.stderr
    assert "\x1b" not in ran.stdout + ran.stderr, "a pipe gets no colour"
    return ran.returncode, ran.stdout, ran.stderr


def codes(err: str, severity: str = "error") -> list[str]:
    """Return the code of each problem of this severity in terminal output."""
    return re.findall(rf"^{severity}: .* \[([a-z0-9-]+)\]$", err, re.MULTILINE)


def test_sign_report_and_bundle_are_commands(tmp_path: Path) -> None:
    assert cli("render", str(EXAMPLE / "mapping.yaml"), cwd=tmp_path)[0] == 0
    words = ["ssh-keygen", "-q", "-t", "ed25519", "-N", "", "-C", "ann", "-f", str(tmp_path / "key")]
    subprocess.run(words, check=True)
    assert cli("sign", "out/three-masters", "--key", "key", cwd=tmp_path)[:2] == (
        0,
        "signed: out/three-masters/signatures/ann.sig\n",
    )
    assert cli("review", "out/three-masters", cwd=tmp_path)[0] == 0, "a signature is none of its files"
    code, out, err = cli("report", "out/three-masters", cwd=tmp_path)
    assert (code, out) == (2, "") and codes(err) == ["no-evidence"] and "bash run.sh collect" in err
    code, out, _ = cli("bundle", "out/three-masters", cwd=tmp_path)
    assert code == 0 and re.fullmatch(r"[0-9a-f]{64}  out/three-masters.tar.gz\n", out)
    assert (tmp_path / "out" / "three-masters.tar.gz").is_file()
