"""How run.sh identifies a host, what it copies there, and how a phase survives the loss of its connection."""

from __future__ import annotations

import signal
import subprocess

import pytest

from etcd_renumber.model.checksums import sha256
from tests.support.checksums import update_checksums
from tests.support.fake_runbooks import FakeRunbooks, error_code
from tests.support.waiting import wait_for

MANIFEST = "/etc/kubernetes/manifests/etcd.yaml"


def test_the_reviewed_etcd_manifest_identifies_a_member(three_hosts: FakeRunbooks) -> None:
    host = three_hosts.lab["master2"]
    host.write_text(MANIFEST, host.read_text(MANIFEST).replace("--name=master2", "--name=other"))
    result = three_hosts.run("apply", "--yes", expect=4)
    assert error_code(result) == "wrong-host" and "master2      | 192.168.100.11: " in result.text
    assert not three_hosts.state("master1").exists() and not three_hosts.state("master2").exists()


@pytest.mark.parametrize("directory", ["aside", "backup/manifests"])
def test_a_manifest_that_was_moved_away_still_identifies_it(three_hosts: FakeRunbooks, directory: str) -> None:
    three_hosts.run("apply", "--yes", "--to", "1")
    (three_hosts.state("master1") / directory).mkdir(parents=True)
    three_hosts.lab["master1"].path(MANIFEST).rename(three_hosts.state("master1") / directory / "etcd.yaml")
    three_hosts.run("apply", "--yes", "--from", "1", "--to", "1")


def test_a_folder_is_copied_when_it_differs_and_only_then(three_hosts: FakeRunbooks) -> None:
    assert three_hosts.apply_through("master3", "preflight", "--verbose").text.count("Copying hosts/") == 3
    state = three_hosts.state("master1")
    assert state.stat().st_mode & 0o777 == 0o700 and (state / "folder").stat().st_mode & 0o777 == 0o700
    assert "Copying hosts/" not in three_hosts.apply_through("master3", "preflight", "--from", "1", "--verbose").text
    (state / "folder" / "manifests" / "etcd.yaml").write_text("edited on the host")
    assert three_hosts.run("apply", "--yes", "--from", "1", "--to", "1", "--verbose").text.count("Copying hosts/") == 1
    subprocess.run(["sha256sum", "--quiet", "--check", "SHA256SUMS"], cwd=state / "folder", check=True)


@pytest.mark.parametrize("name", ["hosts/master1/runbook.sh", "change.json", "hosts/master1/manifests/etcd.yaml"])
def test_a_folder_that_was_edited_after_rendering_runs_nowhere(three_hosts: FakeRunbooks, name: str) -> None:
    path = three_hosts.scenario.folder / name
    path.write_text(path.read_text() + "\n")
    assert error_code(three_hosts.run("apply", "--yes", expect=4)) == "folder-changed"
    update_checksums(three_hosts.scenario.folder)
    three_hosts.run("apply", "--yes", expect=4)
    update_checksums(three_hosts.scenario.folder / "hosts/master1")
    update_checksums(three_hosts.scenario.folder)
    three_hosts.run("apply", "--yes", expect=4)
    assert three_hosts.calls("master1") == []


def test_a_killed_phase_exits_with_status_1_and_runs_again(three_hosts: FakeRunbooks) -> None:
    three_hosts.set_phase("master1", "prepare.1", "kill -KILL $PPID; kill -KILL $(ps -o ppid= -p $PPID)")
    assert error_code(three_hosts.apply_through("master1", "prepare", expect=1)) == "phase-killed"
    three_hosts.apply_through("master1", "prepare")
    assert three_hosts.calls("master1") == ["apply preflight", "apply prepare", "apply prepare"]


def test_ctrl_c_ends_run_sh_and_not_the_phase(three_hosts: FakeRunbooks) -> None:
    three_hosts.set_phase("master1", "prepare", "echo begun; sleep 3; echo ended >/run/ended")
    running = three_hosts.start("apply", "--yes", "--verbose", "--to", str(three_hosts.step("master1", "prepare")))
    wait_for(lambda: "| begun" in running.text, running.text)
    running.kill_all(signal.SIGINT)
    result = running.wait(30)
    assert result.exit == 130 and error_code(result) == "interrupted"
    wait_for(lambda: three_hosts.lab["master1"].path("/run/ended").exists(), "the phase continues")


def test_evidence_with_a_link_is_not_unpacked(three_hosts: FakeRunbooks) -> None:
    """A link could make tar overwrite the operator's own files."""
    three_hosts.run("apply", "--yes", "--to", "1")
    evidence = three_hosts.scenario.folder / "evidence" / three_hosts.scenario.change.digest / "master1"
    (three_hosts.state("master1") / "before.txt").symlink_to("/etc/passwd")
    result = three_hosts.run("collect", expect=255)
    assert error_code(result) == "unsafe-evidence"
    assert sorted(p.name for p in evidence.iterdir()) == ["journal.jsonl", "output"]


def test_the_output_of_a_host_cannot_clear_the_screen(three_hosts: FakeRunbooks) -> None:
    three_hosts.set_phase("master1", "preflight", "printf 'a\\e[2Jb\\n'; printf 'runbook.sh: c\\ad\\n'; exit 1")
    result = three_hosts.run("apply", "--yes", "--to", "1", expect=1)
    assert "a?[2Jb" in result.text and "master1: c?d" in result.text and not {"\x1b", "\x07"} & {*result.text}


SYSTEMD_RUN = {
    "as a service": 'while [[ $1 == --* ]]; do shift; done\nsetsid "$@" </dev/null >/dev/null 2>&1 &\n',
    "in a new session if systemd-run fails": 'echo "Failed to connect to bus" >&2\nexit 1\n',
}


@pytest.mark.parametrize("case", SYSTEMD_RUN)
def test_a_phase_is_detached_on_a_host_with_systemd(three_hosts: FakeRunbooks, case: str) -> None:
    """The test hosts have no systemd, so a fake systemd-run records its arguments."""
    three_hosts.lab["master1"].path("/run/systemd/system").mkdir(parents=True)
    fake = f'#!/bin/bash\necho "$*" >>/run/called\n{SYSTEMD_RUN[case]}'
    three_hosts.lab["master1"].write_text("/usr/local/sbin/systemd-run", fake, 0o755)
    three_hosts.run("apply", "--yes", "--to", "1")
    arguments = three_hosts.lab["master1"].read_text("/run/called").split()
    assert arguments[:2] == ["--quiet", "--property=IgnoreSIGPIPE=no"]
    assert arguments[2].startswith("--unit=etcd-renumber-") and arguments[3] == "bash"
    assert three_hosts.calls("master1") == ["apply preflight"]


RESTORE = pytest.mark.parametrize("three_hosts", [{"method": "restore"}], indirect=True, ids=["restore"])
QUIESCE = 'echo "snapshot {0} revision={1} sha256=$(sha256sum </root/db | cut -c -64) file=/root/db"'


@RESTORE
def test_no_host_is_restored_while_a_revision_is_unknown(three_hosts: FakeRunbooks) -> None:
    result = three_hosts.apply_only("master1", "restore", "--confirm", "check-balancers", expect=3)
    assert error_code(result) == "revision-unknown" and three_hosts.calls("master1") == []
    three_hosts.apply_through("master3", "quiesce")
    result = three_hosts.apply_only("master1", "restore", expect=3)
    assert error_code(result) == "revision-unknown", "quiesce has printed no snapshot line"


@RESTORE
def test_the_database_with_the_highest_revision_is_restored_unless_one_is_named(three_hosts: FakeRunbooks) -> None:
    for name, revision in (("master1", 9), ("master2", 10)):
        three_hosts.lab[name].write_text("/root/db", f"data of {name}")
        three_hosts.set_phase(name, "quiesce", QUIESCE.format(name, revision))
    three_hosts.set_phase("master3", "quiesce", "echo snapshot master3 none")
    three_hosts.apply_through("master3", "quiesce")
    copy = three_hosts.state("master3") / "snapshot.db"

    three_hosts.apply_only("master3", "restore")
    assert copy.read_text() == "data of master2" and copy.stat().st_mode & 0o777 == 0o600
    assert three_hosts.calls("master3")[-1] == f"apply restore {sha256('data of master2')}"

    result = three_hosts.apply_only("master3", "restore", "--snapshot", "master1:/root/none", expect=3)
    assert error_code(result) == "snapshot-missing"
    three_hosts.apply_only("master3", "restore", "--snapshot", "master1:/root/db")
    assert copy.read_text() == "data of master1"
    assert three_hosts.calls("master3")[-1] == f"apply restore {sha256('data of master1')} older"

    copy.with_suffix(".db.part").mkdir()
    assert error_code(three_hosts.apply_only("master3", "restore", expect=1)) == "snapshot-not-copied"


@RESTORE
def test_a_snapshot_needs_a_host_and_a_file(three_hosts: FakeRunbooks) -> None:
    for arguments, code in (([], "usage"), (["/root/mine.db"], "usage"), (["master9:/root/mine.db"], "unknown-host")):
        assert error_code(three_hosts.run("apply", "--snapshot", *arguments, expect=2)) == code
