"""An installer's backup script follows the members in a move and in a recovery, and their rollbacks restore it."""

from hashlib import sha256

import pytest

from harness.paths import TEMPLATES
from tests.support.lib_call import call

BEFORE = "ENDPOINTS='https://192.168.100.10:2379'\nscp snapshot.db 192.168.100.100:\n"
AFTER = BEFORE.replace("100.10:", "110.10:")
MOVE = ("stage_backup_scripts new; install_staged_files", "stage_backup_scripts old; install_staged_files")
RECOVERY = ("recovery; repair_config_files -", "recovery; restore_config_files")


@pytest.fixture
def script(tmp_path):
    file = tmp_path / "etcd-backup.sh"
    file.write_text(BEFORE)
    file.chmod(0o750)
    (tmp_path / "lib").symlink_to(TEMPLATES / "lib")
    (tmp_path / "config-files.txt").write_text(f"master1 etcd-backup {sha256(BEFORE.encode()).hexdigest()} {file}\n")
    return file


def status_of(script, code, verb="apply"):
    return call(script.parent, f"whole_cluster; pids_of() {{ :; }}; {code}", verb=verb, folder=script.parent).returncode


@pytest.mark.parametrize(("apply", "undo"), [MOVE, RECOVERY], ids=["move", "recovery"])
def test_it_is_rewritten_and_restored(script, apply, undo):
    for _ in range(2):
        assert status_of(script, apply) == 0
        assert (script.read_text(), script.stat().st_mode & 0o777) == (AFTER, 0o750)
    assert status_of(script, undo, "undo") == 0
    assert script.read_text() == BEFORE


def test_a_rollback_does_not_overwrite_an_edit(script):
    apply, undo = MOVE
    status_of(script, apply)
    script.write_text(AFTER + "sync\n")
    assert status_of(script, undo, "undo") == 4
    assert script.read_text() == AFTER + "sync\n"
