"""Runs the phase `cluster` of a rendered runbook against a real kube-apiserver. Its etcd queries are faked."""

from __future__ import annotations

import os
import shutil
import subprocess
import time
from dataclasses import dataclass, field
from pathlib import Path

from etcd_renumber.rehearsal.driver import KILL_SCRIPT
from etcd_renumber.rehearsal.lab.process import CommandResult
from etcd_renumber.render.library import library_checksum
from harness import command_coverage
from harness.api_server import ApiServer
from harness.scenario import Scenario

# This host is not in a cluster. The members and their registered addresses are tested elsewhere.
FAKES = r"""
require_root() { :; }
require_reviewed_host() { :; }
find_etcdctl() { :; }
read_member_list() { member_list=$MEMBER_LIST; }
members_are_healthy() { read_member_list; }
api_get() { [[ " $UNREACHABLE " == *" $1 "* ]] || echo ok; }
"""


def checksum_of_library(folder: Path) -> str:
    """Return the checksum of lib/ as runbook.sh computes it."""
    return library_checksum({str(file.relative_to(folder)): file.read_text() for file in folder.glob("lib/**/*.sh")})


@dataclass
class FakeMember:
    """A simulated host whose directories are below `folder`. Its runbook can run only the phase `cluster`.

    `registered` gives the registered address of each member, as "old" or "new". `unreachable` lists the addresses
    at which no API server responds.
    """

    scenario: Scenario
    folder: Path
    api: ApiServer
    registered: str = "new new new"
    unreachable: str = ""
    extra_code: list[str] = field(default_factory=list)  # bash that comes after everything is defined
    pending_kill: tuple[str, ...] = ()

    @property
    def kubernetes(self) -> Path:
        return self.folder / "etc/kubernetes"

    @property
    def backups(self) -> Path:
        """Return the location of the objects' backups."""
        return self.folder / self.scenario.state.lstrip("/") / "configmaps"

    def script(self) -> Path:
        programs = self.folder / "bin"
        programs.mkdir(parents=True, exist_ok=True)
        (programs / "kubectl").unlink(missing_ok=True)
        (programs / "kubectl").symlink_to(self.api.programs / "kubectl")
        self.kubernetes.mkdir(parents=True, exist_ok=True)
        (self.kubernetes / "admin.conf").write_text(self.api.kubeconfig.read_text())
        source = self.scenario.host_folder("master1")
        shutil.copytree(source / "lib", self.folder / "lib", dirs_exist_ok=True)
        for file in (self.folder / "lib").rglob("*.sh"):
            text = file.read_text().replace("/var/lib/etcd-renumber", str(self.folder / "var/lib/etcd-renumber"))
            text = text.replace("/etc/kubernetes", str(self.kubernetes))
            file.write_text(text.replace("PATH=/usr/local/sbin:", f"PATH={programs}:"))
        text = (source / "runbook.sh").read_text()
        text = text.replace(checksum_of_library(source), checksum_of_library(self.folder))
        members = zip(self.scenario.members, self.registered.split(), strict=True)
        member_list = "\n".join(f"1 https://{getattr(m, side)}:2380 {m.name}" for m, side in members)
        values = f"MEMBER_LIST='{member_list}' UNREACHABLE='{self.unreachable}'"
        assert text.endswith('main "$@"\n')
        text = "\n".join([text.removesuffix('main "$@"\n'), values, FAKES, *self.extra_code, 'main "$@"\n'])
        path = self.folder / "runbook.sh"
        path.write_text(text)
        return path

    def runbook(self, *arguments: str, expect: int = 0) -> str:
        """Run the runbook, and return its stdout followed by its stderr."""
        result = command_coverage.run_bash(self.folder, self.script(), *arguments, seconds=120)
        text = result.stdout + result.stderr
        assert result.returncode == expect, f"{' '.join(arguments)}: exit {result.returncode}, not {expect}\n{text}"
        assert "unbound variable" not in text and "command not found" not in text, text
        return text

    def start_killed(self, host: str, *arguments: str, after: int = 10000, before: str = "") -> FakeMember:
        """Prepare a run that is killed with SIGKILL.

        The kill comes after `after` commands, or before the first kubectl command with the verb `before`.
        """
        command = f"kubectl --kubeconfig={self.kubernetes}/admin.conf --request-timeout=20s {before}" if before else ""
        self.pending_kill = (*arguments, str(after), command)
        return self

    def wait(self, seconds: float) -> CommandResult:
        *arguments, after, before = self.pending_kill
        time.sleep(1)  # kubectl restarts a DaemonSet once a second at most
        env = {**os.environ, "BASH_ENV": str(KILL_SCRIPT), "KILL_AFTER": after, "KILL_BEFORE": before}
        argv = ("bash", str(self.script()), *arguments)
        result = subprocess.run(argv, env=env, capture_output=True, text=True, timeout=seconds, check=False)
        text = result.stdout + result.stderr
        return CommandResult(
            argv, 137 if result.returncode == -9 else result.returncode, result.stdout, result.stderr, text, 0
        )
