"""Runs a change of the members on a lab cluster."""

from __future__ import annotations

import re
import threading
import time
from collections.abc import Iterator
from concurrent.futures import ThreadPoolExecutor
from contextlib import contextmanager
from pathlib import Path

from etcd_renumber.rehearsal.change_reader import open_change_folder
from etcd_renumber.rehearsal.control_plane.kubeadm_driver import KubeadmDriver
from etcd_renumber.rehearsal.driver import FOLDER_ON_HOST
from etcd_renumber.rehearsal.kubeadm.cluster import LabCluster
from etcd_renumber.rehearsal.kubeadm.spec import ClusterSpec, worker
from etcd_renumber.rehearsal.kubeadm.workstation import ADDRESS_COMMAND
from etcd_renumber.rehearsal.lab.process import CommandResult
from harness.command_audit import check_runbook_result
from harness.plan_steps import steps_between
from harness.scenario import Host, render_scenario
from harness.versions import CURRENT_VERSION

START = "systemctl start kubelet"
# The cluster of `make cluster`, for a change in which only the control plane moves.
COMPLETE = ClusterSpec(CURRENT_VERSION, endpoint="vip", workers=(worker(1), worker(2)))


def on_workstation(cluster: LabCluster, directory: Path, *arguments: object, timeout: float = 900) -> str:
    """Run a command in this directory with ssh access to the nodes, and return its output. It must succeed."""
    result = cluster.workstation.run(["env", "--chdir", directory, *arguments], timeout)
    assert result.exit == 0, f"{arguments}: exit {result.exit}\n{result.text[-8000:]}"
    return result.text


def collect_and_render(cluster: LabCluster, directory: Path) -> Path:
    """Follow README.md up to the change folder. Only the mapping is edited."""
    hosts = [f"--host=admin@{node.old}" for node in cluster.spec.nodes]
    on_workstation(cluster, directory, "etcd-renumber", "collect", "prod", *hosts)
    mapping = directory / "prod/mapping.yaml"
    text = re.sub(r"(\d+), new: ", r"\1, new: 192.168.110.\1", mapping.read_text())
    mapping.write_text(text.replace("\nchange: ", "\nchange: CHG-7") + f"address_command: {ADDRESS_COMMAND}\n")
    on_workstation(cluster, directory, "etcd-renumber", "render", "prod")
    return directory / "out/prod"


@contextmanager
def performing_manual_steps(cluster: LabCluster, folder: Path) -> Iterator[None]:
    """While run.sh runs in this folder, perform each manual step when its log shows that the step has begun."""
    finished = threading.Event()

    def wait_for_step(number: int) -> bool:
        while not any(f'"line":{number},' in log.read_text() for log in folder.glob("evidence/*/run.jsonl")):
            if finished.wait(0.2):
                return False
        return True

    def work() -> None:
        if not wait_for_step(1):
            return
        driver = KubeadmDriver(open_change_folder(folder), folder, cluster)
        for step in driver.change.order:
            if step.manual and wait_for_step(step.line):
                driver.do_manual_step(step.host, step.phase)

    with ThreadPoolExecutor(1) as pool:
        operator = pool.submit(work)
        try:
            yield
        finally:
            finished.set()
            operator.result()


def file_checksums(cluster: LabCluster) -> set[tuple[str, str]]:
    """Return the host and the sha256sum line of each file in /etc and in kubelet's directory.

    pods/ and kubelet's lists of pods are left out, because they change with each pod that starts.
    """
    find = (
        "find /etc /var/lib/kubelet -xdev -path /var/lib/kubelet/pods -prune "
        "-o -type f ! -name *_pods_state -exec sha256sum {} +"
    )
    return {
        (n.name, line) for n in cluster.spec.machines for line in cluster[n.name].run_or_fail(find.split()).splitlines()
    }


class LabChange(KubeadmDriver):
    """A change of a lab cluster, rendered from its facts by the tool's own functions and copied to its hosts.

    `history` lists the commands in order. Each entry has "HOST VERB PHASE", the start on the monotonic clock, and the
    result.
    """

    def __init__(self, cluster: LabCluster, tmp: Path, **mapping: object) -> None:
        cluster.facts(tmp / "facts")
        members = [Host(n.name, str(n.old), str(n.new)) for n in cluster.spec.members]
        if cluster.spec.etcd_hosts:
            mapping = {"apiservers": [{"name": n.name, "address": str(n.old)} for n in cluster.spec.nodes]} | mapping
        scenario = render_scenario(tmp, members, {}, **mapping)
        loaded_mapping = scenario.change.cluster.mapping
        workers = [node.name for node in (*loaded_mapping.workers, *(loaded_mapping.apiservers or ()))]
        super().__init__(scenario.change, scenario.folder, cluster, workers)
        self.state = scenario.state
        self.last_removal = time.monotonic()
        self.history: list[tuple[str, float, CommandResult]] = []
        for name in (*(m.name for m in self.planned_members), *self.non_members):
            cluster[name].run(["rm", "-rf", FOLDER_ON_HOST])
        self.copy_folders()

    # --- the runbook ---

    def run_checked(self, host: str, *arguments: str, expect: int = 0) -> CommandResult:
        """Run one command of RUNBOOK.md and require its exit status. A failure shows the output."""
        began = time.monotonic()
        result = self.runbook(host, *arguments)
        self.history.append((f"{host} {' '.join(arguments[:2])}", began, result))
        check_runbook_result(self.change, host, arguments, result, expect)
        return result

    def format_durations(self) -> str:
        """Return the duration of each step, as text for the test's output."""
        return "\n".join(f"{result.seconds:6.1f} s  {command}" for command, _, result in self.history)

    def apply(self, host: str, phase: str, expect: int = 0) -> CommandResult:
        """Apply a phase. In a restore, its arguments come from the output of earlier steps."""
        result = self.run_checked(host, *self.prepare_apply(phase, host), expect=expect)
        if not expect:
            self.after_phase(host, phase, result)
        return result

    def undo(self, host: str, phase: str, expect: int = 0) -> CommandResult:
        return self.run_checked(host, "undo", phase, expect=expect)

    def run_plan(self, until: str = "", start: str = "") -> None:
        """Run the steps of the plan, including the operator's, from `start` to just before `until`.

        Both have the form "HOST PHASE" or "HOST ACTION".
        """
        for step in steps_between(self.change, start, until):
            if step.kind == "phase":
                self.apply(step.host, step.phase)
            else:
                self.do_address_step(step.host, step.phase or step.action)

    def do_address_step(self, host: str, action: str) -> None:
        """Change an address as a network administrator would. `verify` must pass before an old address is removed."""
        if action == "remove":
            self.run_checked(host, "verify", self.phase_to_verify)
        super().do_address_step(host, action)

    def after_phase(self, host: str, phase: str, result: CommandResult) -> None:
        """Record the time if the phase removes the last traces of an old address: on lo, in routes or in NAT."""
        super().after_phase(host, phase, result)
        if phase in ("release", "finish", "reopen"):
            self.last_removal = time.monotonic()

    # --- kills ---

    def run_and_kill(self, host: str, verb: str, phase: str, after: int = 10000, before: str = "") -> CommandResult:
        """Send SIGKILL after that many commands, or before the named one. A phase with fewer commands completes."""
        arguments = self.prepare_apply(phase, host) if verb == "apply" else (verb, phase)
        result = self.start_killed(host, *arguments, after=after, before=before).wait(300)
        assert result.exit in (0, 137), result.text
        return result
