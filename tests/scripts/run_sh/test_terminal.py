"""What run.sh prints and asks in a move of two nodes. ssh is a fake, whose hosts remember no completed step."""

from __future__ import annotations

import os
import pty
import re
import subprocess
from contextlib import suppress
from pathlib import Path

import pytest

from etcd_renumber.artifacts.folder_writer import write_folder
from etcd_renumber.rehearsal.lab.process import CommandResult, start
from etcd_renumber.render.change_folder import render
from harness.paths import ROOT
from tests.support.fake_runbooks import error_code
from tests.support.typed_answers import run_in_terminal
from tests.support.whole_cluster import NETPLAN, masters, plan_move, workers

APPLY = "bash 'my change/run.sh' apply"


class Site:
    """The operator's directory, which is also that of fake_ssh.sh."""

    def __init__(self, path: Path) -> None:
        self.path = path
        change = plan_move(path / "plan", masters(1, NETPLAN), workers(1, NETPLAN))
        write_folder(path / "my change", render(change), change.digest)
        self.log = path / "my change/evidence" / change.digest / "trace.log"
        self.env = {"PATH": os.environ["PATH"], "ETCD_RENUMBER_SSH": f"bash {ROOT}/tests/compat/fake_ssh.sh {path}"}
        for node in change.cluster.nodes.values():
            (path / f"facts/{node.new}").mkdir(parents=True)
        (path / "repaired").symlink_to("facts")
        (path / "status").write_text("0")

    def run(self, command: str, expect: int = 0, answers: str = "") -> CommandResult:
        result = start(["bash", "-c", f"cd {self.path}; {command}"], env=self.env, stdin=answers).wait(300)
        assert result.exit == expect, result.text
        return result

    def last_phase(self) -> str:
        return (self.path / "phases").read_text().split()[-1]


@pytest.fixture
def site(tmp_path: Path) -> Site:
    return Site(tmp_path)


def test_two_answers_run_a_move_and_only_the_log_has_the_commands(site: Site) -> None:
    (site.path / "check-references.out").write_text("    # cp a b\n    NOTE: a client\n")
    (site.path / "switch.out").write_text("    WARNING: reload it [reload-due]\n")
    output = site.run(APPLY, answers="y\ny\n").out
    assert "# cp a b" in site.log.read_text() and "# cp a b" not in output
    assert re.findall(r"a client|^HOLD|^DONE", output, re.M) == ["a client", "HOLD", "DONE"]
    assert "[reload-due]" in output.partition("verify-cluster")[2]
    assert max(map(len, output.splitlines())) <= 80 and "\x1b" not in output


def test_nothing_is_removed_without_the_answer_at_the_hold(site: Site) -> None:
    assert error_code(site.run(APPLY, expect=3)) == "stopped" and not site.log.parent.exists()
    assert error_code(site.run(f"{APPLY} --from hold", expect=3, answers="y\nn\n")) == "stopped"
    assert site.last_phase() == "check-references"
    site.run(f"{APPLY} --yes --from hold --to remove")
    assert site.last_phase() == "release"


def test_a_failure_is_printed_once_with_a_command_that_can_be_pasted(site: Site) -> None:
    (site.path / "status").write_text("5")
    (site.path / "preflight.out").write_text("runbook.sh: no disk [no-space]\nrunbook.sh: hint: buy one\n")
    result = site.run(f"{APPLY} --yes --to 2", expect=5)
    assert (result.text.count("no disk"), result.text.count("buy one")) == (1, 1) and "worker1" in result.err
    (site.path / "status").write_text("0")
    site.run(result.err.splitlines()[-1].removeprefix("Continue"))
    assert site.last_phase() == "preflight"


@pytest.mark.parametrize("no_color", ["", "1"])
def test_a_terminal_gets_styles_unless_no_color_is_set(site: Site, no_color: str) -> None:
    (site.path / "preflight.out").write_text("==> \x1b[2J\n    NOTE: \x1b[2J\n")
    reader, terminal = pty.openpty()
    env = site.env | {"TERM": "xterm", "NO_COLOR": no_color}
    output = b""
    with subprocess.Popen(["bash", "-c", f"{APPLY} --yes --to 1"], cwd=site.path, env=env, stdout=terminal) as process:
        os.close(terminal)
        # Linux reports the end of a terminal's output as an error.
        with suppress(OSError):
            while chunk := os.read(reader, 4096):
                output += chunk
    os.close(reader)
    assert process.returncode == 0 and b"\x1b[2J" not in output
    assert bool(re.search(rb"\x1b\[\d+m", output)) != bool(no_color)


def test_a_terminal_gets_wrapped_prose_and_whole_commands(site: Site) -> None:
    prose = "the disk is full, " * 9
    command = "kubectl describe pod -A -l k8s-app=kube-proxy --field-selector spec.nodeName=master1"
    (site.path / "status").write_text("5")
    (site.path / "preflight.out").write_text(
        f"    NOTE: {prose}\nrunbook.sh: {prose}[no-space]\nrunbook.sh: hint: {prose}so run: {command}. Or {prose}\n"
    )
    env = site.env | {"TERM": "xterm", "NO_COLOR": "1"}
    _, output = run_in_terminal(["bash", "-c", f"cd {site.path}; {APPLY} --yes"], [], env)
    lines = [line.rpartition("\x1b[K")[2] for line in output.split("\r\n")]
    assert [line.strip() for line in lines if len(line) > 80] == [f"{command}."]
    assert f"{prose}[no-space]" in site.log.read_text()
    assert "--to hold" in output
