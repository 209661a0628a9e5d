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
from etcd_renumber.rehearsal.kubeadm.acceptance import accept
from etcd_renumber.rehearsal.kubeadm.cluster import LabCluster
from etcd_renumber.rehearsal.kubeadm.load import ApiLoad
from etcd_renumber.rehearsal.kubeadm.spec import ClusterSpec, worker
from etcd_renumber.rehearsal.kubeadm.workstation import ADDRESS_COMMAND
from etcd_renumber.rehearsal.lab.process import CommandResult
from harness.command_audit import strange
from harness.kills import killed_at_every_command
from harness.scenario import Host, rendered
from harness.simulated_change import BROKEN
from harness.versions import NOW

STOP, START = "systemctl stop kubelet", "systemctl start kubelet"
# The cluster of `make cluster`, for a change in which only the control plane moves.
COMPLETE = ClusterSpec(NOW, endpoint="vip", workers=(worker(1), worker(2)))


def on_workstation(cluster: LabCluster, directory: Path, *words: object, timeout: float = 900) -> str:
    """Run a command in this directory with ssh access to the nodes, and return its output. It must succeed."""
    ran = cluster.workstation.run(["env", "--chdir", directory, *words], timeout)
    assert ran.exit == 0, f"{words}: exit {ran.exit}\n{ran.text[-8000:]}"
    return ran.text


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
def operator_at_work(cluster: LabCluster, folder: Path) -> Iterator[None]:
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
        replica = KubeadmDriver(open_change_folder(folder), folder, cluster)
        for line in replica.change.order:
            if line.manual and wait_for_step(line.line):
                replica.do_manual_step(line.host, line.phase)

    with ThreadPoolExecutor(1) as pool:
        operator = pool.submit(work)
        try:
            yield
        finally:
            finished.set()
            operator.result()


def sums(cluster: LabCluster) -> set[tuple[str, str]]:
    """Return the host and the sha256sum line of each file in /etc and in kubelet's directory.

    pods/ is left out, because each container that starts gets files there.
    """
    find = "find /etc /var/lib/kubelet -xdev -path /var/lib/kubelet/pods -prune -o -type f -exec sha256sum {} +"
    return {
        (n.name, line) for n in cluster.spec.machines for line in cluster[n.name].run_or_fail(find.split()).splitlines()
    }


class LabChange(KubeadmDriver):
    """A change of a lab cluster, rendered from its facts by the tool's own functions and copied to its hosts.

    `told` lists the commands in order. Each entry has "HOST VERB PHASE", the start on the monotonic clock, and the
    result.
    """

    def __init__(self, cluster: LabCluster, tmp: Path, **mapping: object) -> None:
        cluster.facts(tmp / "facts")
        members = [Host(n.name, str(n.old), str(n.new)) for n in cluster.spec.members]
        if cluster.spec.etcd_hosts:
            mapping = {"apiservers": [{"name": n.name, "address": str(n.old)} for n in cluster.spec.nodes]} | mapping
        made = rendered(tmp, members, {}, **mapping)
        given = made.change.cluster.mapping
        workers = [one.name for one in (*given.workers, *(given.apiservers or ()))]
        super().__init__(made.change, made.folder, cluster, workers)
        self.state = made.state
        self.last_removal = time.monotonic()
        self.told: list[tuple[str, float, CommandResult]] = []
        for name in (*(m.name for m in self.planned_members), *self.non_members):
            cluster[name].run(["rm", "-rf", FOLDER_ON_HOST])
        self.copy_folders()

    # --- the runbook ---

    def say(self, host: str, *words: str, expect: int = 0) -> CommandResult:
        """Run one command of RUNBOOK.md and require its exit status. A failure shows the output."""
        began = time.monotonic()
        ran = self.runbook(host, *words)
        self.told.append((f"{host} {' '.join(words[:2])}", began, ran))
        assert ran.exit == expect, f"{host}: {' '.join(words)}: exit {ran.exit}, not {expect}\n{ran.text}"
        assert not BROKEN.search(ran.text), ran.text
        assert strange(self.change, host, words, ran) == [], "not on the page"
        return ran

    def seconds(self) -> str:
        """Return the duration of each step, as text for the test's output."""
        return "\n".join(f"{ran.seconds:6.1f} s  {words}" for words, _, ran in self.told)

    def apply(self, host: str, phase: str, expect: int = 0) -> CommandResult:
        """Apply a phase. In a restore, its arguments come from the output of earlier steps."""
        ran = self.say(host, *self.prepare_apply(phase, host), expect=expect)
        if not expect:
            self.after_phase(host, phase, ran)
        return ran

    def undo(self, host: str, phase: str, expect: int = 0) -> CommandResult:
        return self.say(host, "undo", phase, expect=expect)

    def status(self, host: str) -> str:
        return self.say(host, "status").text

    def follow_the_order(self, until: str = "", start: str = "") -> None:
        """Run the steps of the plan, including the operator's, from `start` to just before `until`.

        Both have the form "HOST WHAT".
        """
        doing = not start
        for line in self.change.order:
            host, what = line.host, line.phase or line.action
            doing = doing or f"{host} {what}" == start
            if f"{host} {what}" == until:
                return
            if doing and line.kind == "phase":
                self.apply(host, what)
            elif doing:
                self.do_address_step(host, what)

    def do_address_step(self, host: str, action: str) -> None:
        """Change an address as a network administrator would. `verify` must pass before an old address is removed."""
        if action == "remove":
            self.say(host, "verify", self.phase_to_verify)
        super().do_address_step(host, action)

    def after_phase(self, host: str, phase: str, ran: CommandResult) -> None:
        """These phases remove the last traces of an old address: one on lo, its routes, or reconnect's NAT."""
        super().after_phase(host, phase, ran)
        if phase in ("release", "finish", "reopen"):
            self.last_removal = time.monotonic()

    # --- kills ---

    def killed(self, host: str, verb: str, phase: str, after: int = 10000, before: str = "") -> CommandResult:
        """Send SIGKILL after that many commands, or before the named one. A phase with fewer commands completes."""
        words = self.prepare_apply(phase, host) if verb == "apply" else (verb, phase)
        ran = self.start_killed(host, *words, after=after, before=before).wait(300)
        assert ran.exit in (0, 137), ran.text
        return ran

    def killed_at_every_command(self, host: str, verb: str, phase: str) -> int:
        """Repeat a step and kill it one command later each time. Return the number of kills."""
        times, ran = killed_at_every_command(
            self, host, *(self.prepare_apply(phase, host) if verb == "apply" else (verb, phase))
        )
        if verb == "apply":
            self.after_phase(host, phase, ran)
        return times


@contextmanager
def under_load(cluster: LabCluster, tmp: Path, until: str) -> Iterator[tuple[LabChange, ApiLoad]]:
    """Run all steps before this one, and keep the cluster under load during the block.

    No write may be lost. The cluster must then pass the acceptance check, in the middle of its change.
    """
    real = LabChange(cluster, tmp)
    with ApiLoad(cluster) as load:
        real.follow_the_order(until=until)
        yield real, load
        load.wait_for(100)
    print(load.summary())
    assert load.lost() == []
    accept(cluster)
