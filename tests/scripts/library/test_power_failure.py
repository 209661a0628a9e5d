"""A file is synced after its last write and before its rename, so that a power failure cannot leave it empty."""

from __future__ import annotations

from pathlib import Path

import pytest

from tests.support.bash_tree import BASH, calls
from tests.support.lib_call import call

# `sync` records the checksum and path of each file. `mv` looks up every file that it renames in that record.
# A file that was written again after its sync has another checksum, and so counts as unsynced.
RECORD_RENAMES = """sync() {
  find "$@" -maxdepth 0 -type f -exec sha256sum {} + >>"$WORK/synced"
}
mv() {
  local entry
  while read -r entry; do
    if grep -qxF "$entry" "$WORK/synced"; then
      echo "synced ${entry##*/}"
    else
      echo "unsynced ${entry##*/}"
    fi
  done < <(find "${@: -2:1}" -type f -exec sha256sum {} +) >>"$WORK/renamed"
  command mv "$@"
}
"""
FILES = ("etcd.yaml", "peer.crt", "etcdctl", "data/member/snap/db", "data/member/wal/0.wal")
# Library code, and the names of the files that it renames. A directory stands for the files in it.
WRITERS = {
    "staged file": ("stage_output $WORK/etcd.yaml echo new; install_staged_files", [".etcd.yaml.etcd-renumber"]),
    "new manifest": (
        "write_manifest $WORK/kube-vip.yaml echo new",
        [".kube-vip.yaml.etcd-renumber", "config-checksums.part"],
    ),
    "original of a configuration": ("save_original $WORK/etcd.yaml", ["etcd.yaml.part"]),
    "backup": (
        'reviewed_files() { echo "checksum $WORK/etcd.yaml"; }; CERTIFICATES=("$WORK/peer.crt")\n'
        "back_up_manifests_and_certificates",
        ["etcd.yaml", "peer.crt"],
    ),
    "copy of a tool": (
        "tool_directory() { echo $STATE; }; require_lasting_tool() { :; }; save_tool $WORK/etcdctl",
        [".etcdctl"],
    ),
    "copy of etcd's data": ("DATA_DIR=$WORK/data WAL_DIR=$WORK/data/member/wal; copy_etcd_data", ["0.wal", "db"]),
    "note": ("remember switched new; forget switched", ["switched.note.part"] * 2),
    "baseline": ("node_faults() { :; }; save_baseline node", ["node-faults.part"]),
    "allowed reference": ("allowed_references=(hosts); blocking_reference hosts text", ["allowed-references.part"]),
    "member list": ("print_member_list() { echo member; }; save_member_list", ["before.txt.part"]),
    "ConfigMap": ("kubectl() { :; }; replace_configmap a/b old new", ["b.json.new.part", "b.json.part"]),
    "former annotation": (
        "own_node() { echo $OLD - -; }; node_api() { :; }; repair_tunnel_annotations",
        ["annotations.part"],
    ),
    "rollback commands": ("record_rollback gateway 'route replace default'", ["gateway.rollback.part"]),
}


def renames_of(root: Path, code: str) -> list[str]:
    """Run library code. Return "synced NAME" or "unsynced NAME" for each file that it renames, in sorted order."""
    for name in (*FILES, "synced", "renamed"):
        (root / name).parent.mkdir(parents=True, exist_ok=True)
        (root / name).write_text(name if name in FILES else "")
    result = call(root, f"WORK={root}\n{RECORD_RENAMES}{code}")
    assert result.returncode == 0, result.stdout + result.stderr
    return sorted((root / "renamed").read_text().splitlines())


@pytest.mark.parametrize("writer", WRITERS)
def test_each_file_is_synced_between_its_last_write_and_its_rename(tmp_path: Path, writer: str) -> None:
    code, names = WRITERS[writer]
    assert renames_of(tmp_path, code) == [f"synced {name}" for name in names]


@pytest.mark.parametrize(
    "code",
    [
        "echo new >$WORK/part; sync $WORK/etcd.yaml; mv $WORK/part $WORK/final",
        "echo old >$WORK/part; sync $WORK/part; echo new >$WORK/part; mv $WORK/part $WORK/final",
        "echo new >$WORK/part; mv $WORK/part $WORK/final; sync $WORK/final",
    ],
    ids=["another file", "before the last write", "after the rename"],
)
def test_a_misplaced_sync_is_detected(tmp_path: Path, code: str) -> None:
    assert renames_of(tmp_path, code) == ["unsynced part"]


def test_a_note_that_cannot_be_written_keeps_its_value_and_stops_the_phase(tmp_path: Path) -> None:
    """Inside `if`, errexit would not stop it."""
    result = call(tmp_path, "remember peer first; sync() { false; }; if remember peer second; then :; fi")
    assert result.returncode == 1 and "[state-not-saved]" in result.stderr
    assert (tmp_path / "state/peer.note").read_text() == "first\n"


def test_every_copy_is_followed_by_a_sync_in_its_function() -> None:
    """This also covers the copies that are never renamed, and functions that WRITERS does not list yet."""
    is_synced: dict[str, bool] = {}
    for file in BASH:
        for command in calls(file):
            if command.words[:2] == ("run", "cp"):
                is_synced[command.function] = False
            elif command.words[:2] == ("run", "sync"):
                is_synced[command.function] = True
    # The timer's file is in /run, and must not outlive a reboot. A container gets a new hosts file at each start.
    not_synced = {function for function, synced in is_synced.items() if not synced}
    assert not_synced == {"arm_rollback_timer", "refresh_hosts_file_of"}
