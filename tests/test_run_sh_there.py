# ruff: noqa: F811  the fixture is an argument
"""What run.sh does on a host: whose host it is, what it copies there, and a phase that outlives its connection."""

from __future__ import annotations

import re
import signal
import subprocess

import pytest

from tests.stub import Stubs, hash_again, three, wait_for  # noqa: F401

MANIFEST = "/etc/kubernetes/manifests/etcd.yaml"


def test_the_reviewed_manifest_of_etcd_says_whose_host_it_is(three: Stubs) -> None:
    host = three.bed["master2"]
    host.write_text(MANIFEST, host.read_text(MANIFEST).replace("--name=master2", "--name=other"))
    ran = three.run("apply", "--yes", expect=4)
    assert "192.168.100.11: this is another host than master2" in ran.text
    assert not three.state("master1").exists() and not three.state("master2").exists()


@pytest.mark.parametrize("place", ["aside", "backup/manifests"])
def test_so_does_a_manifest_that_was_moved_away(three: Stubs, place: str) -> None:
    three.run("apply", "--yes", "--to", "1")
    (three.state("master1") / place).mkdir(parents=True)
    three.bed["master1"].path(MANIFEST).rename(three.state("master1") / place / "etcd.yaml")
    three.run("apply", "--yes", "--from", "1", "--to", "1")


def test_a_folder_is_copied_when_it_differs_and_only_then(three: Stubs) -> None:
    assert three.run("apply", "--yes", "--to", "3").text.count("copying hosts/") == 3
    state = three.state("master1")
    assert state.stat().st_mode & 0o777 == 0o700 and (state / "folder").stat().st_mode & 0o777 == 0o700
    assert "copying hosts/" not in three.run("apply", "--yes", "--from", "1", "--to", "3").text
    (state / "folder" / "manifests" / "etcd.yaml").write_text("somebody was here")
    assert three.run("apply", "--yes", "--from", "1", "--to", "1").text.count("copying hosts/") == 1
    subprocess.run(["sha256sum", "--quiet", "--check", "SHA256SUMS"], cwd=state / "folder", check=True)


@pytest.mark.parametrize("name", ["hosts/master1/runbook.sh", "change.json", "hosts/master1/manifests/etcd.yaml"])
def test_a_folder_that_is_not_as_it_was_rendered_runs_nowhere(three: Stubs, name: str) -> None:
    path = three.made.folder / name
    path.write_text(path.read_text() + "\n")
    three.run("apply", "--yes", expect=4)
    hash_again(three.made.folder)
    three.run("apply", "--yes", expect=4)
    hash_again(three.made.folder / "hosts/master1")
    hash_again(three.made.folder)
    three.run("apply", "--yes", expect=4)
    assert three.calls("master1") == []


def test_a_phase_that_was_killed_there_is_1_and_the_same_line_again(three: Stubs) -> None:
    three.does("master1", "prepare.1", "kill -KILL $PPID; kill -KILL $(ps -o ppid= -p $PPID)")
    three.run("apply", "--yes", "--to", "3")
    ran = three.run("apply", "--yes", "--to", "4", expect=1)
    assert "master1: it was killed on the host" in ran.text
    three.run("apply", "--yes", "--to", "4")


def test_ctrl_c_ends_run_sh_and_not_the_phase(three: Stubs) -> None:
    three.does("master1", "prepare", "echo begun; sleep 3; echo ended >/run/ended")
    running = three.start("apply", "--yes", "--to", "4")
    wait_for(lambda: "| begun" in running.text, running.text)
    running.kill_all(signal.SIGINT)
    ran = running.wait(30)
    assert ran.exit == 130 and "What was started on a host goes on there" in ran.text
    wait_for(lambda: three.bed["master1"].path("/run/ended").exists(), "the phase went on")


def test_evidence_with_a_link_is_not_unpacked(three: Stubs) -> None:
    """A host could lead run.sh into the operator's own files."""
    three.run("apply", "--yes", "--to", "1")
    evidence = three.made.folder / "evidence" / three.made.change.digest / "master1"
    (three.state("master1") / "before.txt").symlink_to("/etc/passwd")
    ran = three.run("collect", expect=255)
    assert "its evidence holds something else than plain files" in ran.text
    assert sorted(p.name for p in evidence.iterdir()) == ["journal.jsonl", "output"]


def test_what_a_host_says_cannot_clear_the_screen(three: Stubs) -> None:
    three.does("master1", "preflight", "printf 'a\\e[2Jb\\n'; printf 'runbook.sh: c\\ad\\n'; exit 1")
    ran = three.run("apply", "--yes", "--to", "1", expect=1)
    assert "a?[2Jb" in ran.text and "master1: c?d" in ran.text and not {"\x1b", "\x07"} & {*ran.text}


SYSTEMD_RUN = {
    "a unit of its own": 'while [[ $1 == --* ]]; do shift; done\nsetsid "$@" </dev/null >/dev/null 2>&1 &\n',
    "a session of its own, where systemd-run is refused": 'echo "Failed to connect to bus" >&2\nexit 1\n',
}


@pytest.mark.parametrize("case", SYSTEMD_RUN)
def test_where_systemd_runs_the_phase_has(three: Stubs, case: str) -> None:
    """With a stand-in for systemd-run: the bed has no systemd. It notes what it was called with."""
    three.bed["master1"].path("/run/systemd/system").mkdir(parents=True)
    stand_in = f'#!/bin/bash\necho "$*" >>/run/called\n{SYSTEMD_RUN[case]}'
    three.bed["master1"].write_text("/usr/local/sbin/systemd-run", stand_in, 0o755)
    three.run("apply", "--yes", "--to", "1")
    words = three.bed["master1"].read_text("/run/called").split()
    assert words[:2] == ["--quiet", "--property=IgnoreSIGPIPE=no"]
    assert words[2].startswith("--unit=etcd-renumber-") and words[3] == "bash"
    assert three.calls("master1") == ["apply preflight"]


@pytest.mark.parametrize("three", [{"method": "restore"}], indirect=True, ids=["restore"])
def test_no_host_is_restored_while_one_has_not_said_what_it_holds(three: Stubs) -> None:
    (line,) = re.findall(r"^ +(\d+) +master1 +bash runbook.sh apply restore ", three.run().text, re.M)
    ran = three.run("apply", "--yes", "--from", line, "--to", line, expect=3)
    assert "its phase quiesce is not done" in ran.text and three.calls("master1") == []
    three.run("apply", "--yes", "--to", "9")
    ran = three.run("apply", "--yes", "--from", line, "--to", line, expect=3)
    assert "its phase quiesce is not done" in ran.text, "it has printed no line"


@pytest.mark.parametrize("three", [{"method": "restore"}], indirect=True, ids=["restore"])
@pytest.mark.parametrize("words", [[], ["/root/mine.db"], ["master9:/root/mine.db"]])
def test_a_snapshot_without_its_host_or_file_is_named(three: Stubs, words: list[str]) -> None:
    assert "not HOST:/FILE" in three.run("apply", "--snapshot", *words, expect=2).text
