"""`sign`, `report` and `bundle` from the command line, with a real ssh-keygen."""

import re
import subprocess
from pathlib import Path

from harness.paths import EXAMPLE
from tests.support.command_line import cli, codes


def test_sign_report_and_bundle_run_on_a_rendered_folder(tmp_path: Path) -> None:
    assert cli("render", str(EXAMPLE / "mapping.yaml"), cwd=tmp_path)[0] == 0
    keygen = ["ssh-keygen", "-q", "-t", "ed25519", "-N", "", "-C", "ann", "-f", str(tmp_path / "key")]
    subprocess.run(keygen, check=True)
    assert cli("sign", "out/three-masters", "--key", "key", cwd=tmp_path)[:2] == (
        0,
        "signed: out/three-masters/signatures/ann.sig\n",
    )
    assert cli("review", "out/three-masters", cwd=tmp_path)[0] == 0, "review accepts a folder with a signature"
    status, out, err = cli("report", "out/three-masters", cwd=tmp_path)
    assert (status, out) == (2, "") and codes(err) == ["no-evidence"] and "bash run.sh collect" in err
    status, out, _ = cli("bundle", "out/three-masters", cwd=tmp_path)
    assert status == 0 and re.fullmatch(r"[0-9a-f]{64}  out/three-masters.tar.gz\n", out)
    assert (tmp_path / "out" / "three-masters.tar.gz").is_file()
