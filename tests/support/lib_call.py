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
