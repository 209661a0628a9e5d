"""Runs `etcd-renumber recover` on a model of a cluster, without ssh and without run.sh."""

from __future__ import annotations

import json
import re
from dataclasses import dataclass, field, replace
from pathlib import Path

import pytest
from typer.testing import CliRunner

from etcd_renumber.cli import recover, recover_nodes, recover_session, recover_verdict
from etcd_renumber.cli.main import app
from etcd_renumber.inputs.collect import THIS_MACHINE, Files
from etcd_renumber.model.checksums import fingerprint
from etcd_renumber.model.problem import Refused
from etcd_renumber.recovery import cluster_check, survey
from etcd_renumber.recovery.folders import Recovery
from etcd_renumber.recovery.hosts import RecoverySurvey
from harness.paths import EXAMPLE
from tests.support import moved_cluster
from tests.support.cluster_facts import NODES, moved
from tests.support.moved_cluster import MovedCluster, recovered

OLD, NEW = NODES["master1"], moved(NODES["master1"])
MASTER = f"--host=admin@{NEW}"
CA = (EXAMPLE / "facts/master1/pki/etcd/ca.crt").read_text()


@dataclass
class FakeEnvironment:
    """Fakes the cluster and run.sh. The cluster passes to its next state whenever run.sh repairs something."""

    directory: Path
    states: list[MovedCluster] = field(default_factory=list)
    without_ssh: tuple[str, ...] = ()
    statuses: list[int] = field(default_factory=list)
    runs: list[tuple[list[str], str]] = field(default_factory=list)
    commands: list[list[str]] = field(default_factory=list)
    output: str = ""
    # The exit status of the checks of the nodes. `runs` and `statuses` have only the check of the cluster.
    finish_status: int = 0
    cluster_check: str = "checked\n"

    def collect(self, target: str, with_references: bool = False, **_options: object) -> Files:
        files = self._files_at(target)
        if not with_references:
            files["host.txt"] = re.sub(rb"(?m)^(reference|(un)?searched)\t.*\n", b"", files["host.txt"])
        return files

    def _files_at(self, target: str) -> Files:
        if target == THIS_MACHINE:
            return self.states[0].files("master1")
        if target.endswith(self.without_ssh):
            raise Refused(moved_cluster.unreachable(target))
        return self.states[0].at(target)

    def apply(self, recovery: Recovery, recovery_survey: RecoverySurvey, first: int, last: int, *options: str) -> int:
        hosts = [host.name for host in (*recovery.mapping.members, *recovery.mapping.workers)]
        self.commands.append([*recover_session.run_sh_command(recovery, recovery_survey), *options])
        if first == recovery.first_check:
            return self.finish_status
        self.runs.append(
            (hosts, "rewrite" if recovery.mapping.recovers_objects else "repair" if first == 1 else "check")
        )
        status = self.statuses.pop(0) if self.statuses else 0
        log = recovery.folder / "evidence" / recovery.digest / "run.jsonl"
        log.parent.mkdir(parents=True, exist_ok=True)
        with log.open("a") as file:
            print(json.dumps({"event": "end", "line": last, "exit": status}), file=file)
        if first == 1 and not status and len(self.states) > 1:
            del self.states[0]
        return status

    def recover(self, *arguments: str, answers: str = "") -> int | set[str]:
        """Return the exit status, or the codes of a refusal."""
        result = CliRunner().invoke(app, ["recover", "-o", str(self.directory), *arguments], input=answers)
        self.output = result.output
        if isinstance(result.exception, Refused):
            return {problem.code for problem in result.exception.problems}
        assert result.exception is None or isinstance(result.exception, SystemExit), result.exception
        return result.exit_code

    @property
    def folders(self) -> list[Path]:
        return sorted(self.directory.glob("recovery-*/out/*"))


def fake_environment(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> FakeEnvironment:
    """Replace ssh, sudo and run.sh with fakes."""
    fake = FakeEnvironment(tmp_path)
    monkeypatch.setattr(survey, "collect_at_new_address", fake.collect)
    monkeypatch.setattr(recover_session, "_run_steps", fake.apply)
    monkeypatch.setattr(recover, "authenticate_sudo", lambda: None)
    monkeypatch.setattr(recover, "KUBELET_CONF", str(tmp_path / "kubelet.conf"))
    monkeypatch.setattr(moved_cluster, "CLUSTER_CA", fingerprint(CA))
    monkeypatch.setattr(recover_nodes, "SURVEY_PAUSE_SECONDS", (0, 0))
    monkeypatch.setattr(recover_verdict, "SEARCH_PAUSE_SECONDS", (0, 0))
    monkeypatch.setattr(cluster_check, "run_at_new_address", lambda *arguments: fake.cluster_check.encode())
    monkeypatch.setenv("HOME", str(tmp_path))
    monkeypatch.delenv("SUDO_USER", raising=False)
    return fake


def workers_cut_off(*names: str) -> MovedCluster:
    """Return the cluster after the recovery of its control plane."""

    def edit(node: str, path: str, text: str) -> str:
        for name in names:
            text = text.replace(f"lease\t{name}\t", "no-lease\t")
        return text.replace(f"https://{NEW}", f"https://{OLD}") if node in names else text

    return replace(recovered(edit=edit), configured={n: moved(NODES[n]) for n in NODES if n not in names})
