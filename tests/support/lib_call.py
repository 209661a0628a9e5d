"""Calls functions of the bash library as master1 of three members. Only files are used, and no etcd runs."""

from __future__ import annotations

import subprocess
from pathlib import Path

from harness import command_coverage
from harness.paths import TEMPLATES

SCRIPT = """set -o errexit -o nounset -o pipefail
export LC_ALL=C
cd {folder}
source lib/all.sh
etcd_member master1 192.168.100.10 {new}
etcd_member master2 192.168.100.11 192.168.110.11
etcd_member master3 192.168.100.12 192.168.100.12
this_member master1
STEPS=(1:preflight)
set_active_members
STATE={root}/state BACKUP={root}/state/backup VERB={verb} PHASE=prepare
# The real function searches this machine's /etc.
discard_staged_files() {{ staged_files=(); }}
install_traps
begin_journal
{code}
exit_status=0
"""


def call(
    root: Path, code: str, *, verb: str = "apply", new: str = "192.168.110.10", folder: Path = TEMPLATES
) -> subprocess.CompletedProcess[str]:
    """Run this code as the body of a phase. The state directory is `root/state`, and `folder` contains lib/."""
    (root / "state").mkdir(exist_ok=True)
    script = SCRIPT.format(folder=folder, root=root, new=new, verb=verb, code=code)
    return command_coverage.run_bash(root, "-c", script, seconds=60)


def call_in_empty_network(root: Path, code: str) -> subprocess.CompletedProcess[str]:
    """Run this code in a network namespace of its own, and require that it succeeds."""
    (root / "state").mkdir()
    script = SCRIPT.format(folder=TEMPLATES, root=root, new="192.168.110.10", verb="apply", code=code)
    command = ["unshare", "--map-root-user", "--net", "bash", "-c", script]
    result = subprocess.run(command, capture_output=True, text=True, check=False)
    assert result.returncode == 0, result.stdout + result.stderr
    return result


def shown(result: subprocess.CompletedProcess[str]) -> list[str]:
    """Return the text after "= " in each line that starts with that."""
    return [line[2:] for line in result.stdout.splitlines() if line.startswith("= ")]
