"""Runs the phase `cluster` of a rendered runbook against a real kube-apiserver. Its etcd queries are faked."""

from __future__ import annotations

import os
import shutil
import subprocess
import time
from dataclasses import dataclass, field
from pathlib import Path

from etcd_renumber.model.checksums import sha256
from etcd_renumber.rehearsal.driver import KILL_SCRIPT
from etcd_renumber.rehearsal.lab.process import CommandResult
from harness import command_coverage
from harness.scenario import Scenario
from tests.support.api_server import Api

# This host is not in a cluster. The members and their registered addresses are tested elsewhere.
AROUND = r"""
require_root() { :; }
require_reviewed_host() { :; }
find_etcdctl() { :; }
read_member_list() { member_list=$RECORDED; }
members_are_healthy() { read_member_list; }
api_get() { [[ " $SILENT " == *" $1 "* ]] || echo ok; }
"""


def library_checksum(folder: Path) -> str:
    """Return the checksum of lib/ as runbook.sh computes it."""
    files = sorted((folder / "lib").glob("*.sh"))
    return sha256("".join(f"{sha256(file.read_bytes())}  lib/{file.name}\n" for file in files).encode())


@dataclass
class Member:
    """A simulated host whose directories are below `folder`. Its runbook can run only the phase `cluster`.

    `recorded` gives the registered address of each member, as "old" or "new". `silent` lists the addresses at which
    no API server responds.
    """

    made: Scenario
    folder: Path
    api: Api
    recorded: str = "new new new"
    silent: str = ""
    before: list[str] = field(default_factory=list)  # bash that comes after everything is defined
    killing: tuple[str, ...] = ()

    @property
    def kubernetes(self) -> Path:
        return self.folder / "etc/kubernetes"

    @property
    def saved(self) -> Path:
        """Return the location of the objects' backups."""
        return self.folder / self.made.state.lstrip("/") / "configmaps"

    def script(self) -> Path:
        programs = self.folder / "bin"
        programs.mkdir(parents=True, exist_ok=True)
        (programs / "kubectl").unlink(missing_ok=True)
        (programs / "kubectl").symlink_to(self.api.programs / "kubectl")
        self.kubernetes.mkdir(parents=True, exist_ok=True)
        (self.kubernetes / "admin.conf").write_text(self.api.kubeconfig.read_text())
        source = self.made.host_folder("master1")
        shutil.copytree(source / "lib", self.folder / "lib", dirs_exist_ok=True)
        for file in (self.folder / "lib").iterdir():
            text = file.read_text().replace("/var/lib/etcd-renumber", str(self.folder / "var/lib/etcd-renumber"))
            text = text.replace("/etc/kubernetes", str(self.kubernetes))
            file.write_text(text.replace("PATH=/usr/local/sbin:", f"PATH={programs}:"))
        text = (source / "runbook.sh").read_text()
        text = text.replace(library_checksum(source), library_checksum(self.folder))
        members = zip(self.made.members, self.recorded.split(), strict=True)
        recorded = "\n".join(f"1 https://{getattr(m, which)}:2380 {m.name}" for m, which in members)
        values = f"RECORDED='{recorded}' SILENT='{self.silent}'"
        assert text.endswith('main "$@"\n')
        text = "\n".join([text.removesuffix('main "$@"\n'), values, AROUND, *self.before, 'main "$@"\n'])
        path = self.folder / "runbook.sh"
        path.write_text(text)
        return path

    def runbook(self, *words: str, expect: int = 0) -> str:
        """Run the runbook, and return its stdout followed by its stderr."""
        done = command_coverage.bash(self.folder, self.script(), *words, seconds=120)
        text = done.stdout + done.stderr
        assert done.returncode == expect, f"{' '.join(words)}: exit {done.returncode}, not {expect}\n{text}"
        assert "unbound variable" not in text and "command not found" not in text, text
        return text

    def start_killed(self, host: str, *words: str, after: int = 10000, before: str = "") -> Member:
        """Prepare a run that is killed with SIGKILL.

        The kill comes after `after` commands, or before the first kubectl command with the verb `before`.
        """
        command = f"kubectl --kubeconfig={self.kubernetes}/admin.conf --request-timeout=20s {before}" if before else ""
        self.killing = (*words, str(after), command)
        return self

    def wait(self, seconds: float) -> CommandResult:
        *words, after, before = self.killing
        time.sleep(1)  # kubectl restarts a DaemonSet once a second at most
        env = {**os.environ, "BASH_ENV": str(KILL_SCRIPT), "KILL_AFTER": after, "KILL_BEFORE": before}
        argv = ("bash", str(self.script()), *words)
        ran = subprocess.run(argv, env=env, capture_output=True, text=True, timeout=seconds, check=False)
        text = ran.stdout + ran.stderr
        return CommandResult(argv, 137 if ran.returncode == -9 else ran.returncode, ran.stdout, ran.stderr, text, 0)
