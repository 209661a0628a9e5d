"""Runs the runbooks of a rendered change folder on a simulated cluster."""

from __future__ import annotations

import re
import time
from collections.abc import Mapping, Sequence
from contextlib import AbstractContextManager, ExitStack
from types import TracebackType

from etcd_renumber.manifests.systemd_service import is_unit_file
from etcd_renumber.model.change import PlanStep
from etcd_renumber.rehearsal import subnets
from etcd_renumber.rehearsal.driver import ChangeDriver, printed_commands
from etcd_renumber.rehearsal.host_setup import apiserver_specs_of
from etcd_renumber.rehearsal.lab.host import LabHost
from etcd_renumber.rehearsal.lab.host_spec import HostSpec, Nic
from etcd_renumber.rehearsal.lab.load import WriteLoad
from etcd_renumber.rehearsal.lab.process import CommandResult, RunningCommand
from etcd_renumber.rehearsal.simulated import pki
from etcd_renumber.rehearsal.simulated.cluster import SimulatedCluster
from harness import command_coverage
from harness.bootstrap_watch import BootstrapWatcher
from harness.command_audit import check_runbook_result
from harness.etcd import etcd_folder
from harness.plan_steps import steps_between
from harness.scenario import Scenario, bracketed


class SimulatedChange(ChangeDriver):
    """A running simulated cluster and its change folder.

    `bits` is the prefix length of every address.

    With `wide_certificates`, the certificates contain both addresses from the start, as after an earlier attempt.
    This saves about 15 seconds of openssl when three hosts are prepared.

    `endpoint` is the HOST:PORT of the API in admin.conf and kubelet.conf on every host. Without it, each host uses its
    own address.
    """

    lab: SimulatedCluster

    def __init__(
        self,
        scenario: Scenario,
        version: str,
        *,
        bits: int = 24,
        nics: Mapping[str, Sequence[Nic]] | None = None,
        extra_hosts: Sequence[HostSpec] = (),
        device: str = "eth0",
        gateway: str = "",
        ca_set: str = pki.DEFAULT_CA_SET,
        wide_certificates: bool = False,
        endpoint: str = "",
    ) -> None:
        self.scenario, self.version, self.gateway = scenario, version, gateway
        specs, apiservers = [], scenario.change.cluster.mapping.apiservers
        for m in scenario.members:
            first, *extra_nics = (nics or {}).get(m.name) or [Nic("wire", (f"{m.old}/{bits}",))]
            settings = {"addresses": first.addresses, "network": first.network, "gateway": first.gateway}
            settings |= {"endpoint": endpoint, "kubelet_server": endpoint, "standalone": apiservers is not None}
            sans = (m.new,) if wide_certificates else ()
            pods = {file: text for file, text in scenario.facts[m.name].items() if not is_unit_file(file)}
            unit = {file: text for file, text in scenario.facts[m.name].items() if is_unit_file(file)}
            specs.append(HostSpec(m.name, pods, extra_nics=tuple(extra_nics), sans=sans, unit_files=unit, **settings))  # type: ignore[arg-type]
        self.durations: list[tuple[str, float]] = []
        lab = SimulatedCluster(
            [*specs, *apiserver_specs_of(scenario.change), *extra_hosts], etcd_folder(version), ca_set=ca_set
        )
        non_members, prefix_length_of = [a.name for a in apiservers or ()], lambda address: bits
        super().__init__(
            scenario.change, scenario.folder, lab, prefix_length_of, device, self.add_default_route, non_members
        )

    def __enter__(self) -> SimulatedChange:
        self._stack = ExitStack()
        self._stack.enter_context(self.lab)
        self.copy_folders()
        command_coverage.install_listener(self)
        for name in self.non_members:
            subnets.add_routes(self[name], self.change)
        self.lab.wait_healthy()
        self.wait_for_apis()
        self.bootstrap_watcher = BootstrapWatcher(self.lab.members)
        self._stack.callback(self.bootstrap_watcher.stop)
        self.lab.members[0].wait_for(
            lambda: self.bootstrap_watcher.rounds > 0, 30, "the watcher has checked every host"
        )
        return self

    def __exit__(
        self, kind: type[BaseException] | None, error: BaseException | None, trace: TracebackType | None
    ) -> None:
        command_coverage.read_host_logs(self)
        self._stack.close()
        if error is None:
            assert self.bootstrap_watcher.rounds > 0 and self.bootstrap_watcher.unsafe_hosts == [], (
                "an etcd manifest beside an empty data folder"
            )

    def wait_for_apis(self) -> None:
        """Wait until the API ports are open, so that a test's first query does not come too early."""
        for host in self.lab.members:
            if host.path("/etc/kubernetes/manifests/kube-apiserver.yaml").exists():
                host.wait_for(lambda h=host: ":6443" in h.run_or_fail(["ss", "-Hltn"]), 60, "the API listens")

    # --- the runbook ---

    def start(self, host: str, *arguments: str, env: Mapping[str, str] | None = None) -> RunningCommand:
        """Start a runbook. Record which of its lines change the host, unless it is to be killed."""
        return super().start(host, *arguments, env={**command_coverage.HOST_ENVIRONMENT, **(env or {})})

    def apply(self, host: str, phase: str, *arguments: str, expect: int = 0) -> CommandResult:
        """Apply a phase and require its exit status. A failure shows the output. `durations` records the seconds."""
        began = time.monotonic()
        result = self._run_checked(host, expect, "apply", phase, *arguments)
        self.durations.append((phase, time.monotonic() - began))
        return result

    def undo(self, host: str, phase: str, *arguments: str, expect: int = 0) -> CommandResult:
        return self._run_checked(host, expect, "undo", phase, *arguments)

    def verify(self, host: str, *arguments: str, expect: int = 0) -> CommandResult:
        return self._run_checked(host, expect, "verify", *arguments)

    def status(self, host: str) -> str:
        return self._run_checked(host, 0, "status").text

    def _run_checked(self, host: str, expect: int, *arguments: str) -> CommandResult:
        result = self.runbook(host, *arguments)
        check_runbook_result(self.scenario.change, host, arguments, result, expect)
        return result

    def run_and_kill(
        self, host: str, phase: str, after: int = 10000, verb: str = "apply", before: str = ""
    ) -> CommandResult:
        """Run `apply PHASE` and kill it after that many commands or before the named one, unless it ends first."""
        arguments = self.prepare_apply(phase, host) if verb == "apply" else (verb, phase)
        return self.start_killed(host, *arguments, after=after, before=before).wait(300)

    # --- the plan ---

    def run_plan(self, until: str = "", start: str = "") -> None:
        """Run the steps of the plan, including the operator's, from `start` to just before `until`.

        Both have the form "HOST PHASE" or "HOST ACTION".
        """
        for step in steps_between(self.scenario.change, start, until):
            if step.kind == "phase":
                self.run_step(step)
            else:
                self.do_address_step(step.host, step.phase or step.action)

    def run_step(self, step: PlanStep, *arguments: str) -> CommandResult:
        """Run one step. In a restore, use the output of the earlier steps and copy the snapshot to every host."""
        host = step.host
        result = self.apply(host, step.phase, *self.prepare_phase(step.phase, host), *arguments)
        self.after_phase(host, step.phase, result)
        return result

    def assert_idempotent(self) -> None:
        """Apply every phase again after the change. No command may run, and every check must pass."""
        for step in self.scenario.change.order:
            if step.kind == "phase":
                host = step.host
                result = self.apply(host, step.phase, *self.prepare_phase(step.phase, host))
                assert printed_commands(result) == [], result.text
                assert f"apply {step.phase} on {host}: done, 0 commands run" in result.text
                self.verify(host, step.phase)

    def do_address_step(self, host: str, action: str) -> None:
        """Change an address as a network administrator would. `verify` must pass before an old address is removed."""
        if action == "remove":
            self.verify(host, self.phase_to_verify)
        elif action == "replace" and self.change.cluster.mapping.addresses == "replace":
            self.verify(host, "leave")
        super().do_address_step(host, action)

    def crash_all(self, except_host: str = "") -> None:
        """Send SIGKILL to every etcd, and change the address of every host except `except_host`."""
        for m in self.scenario.members:
            self.lab[m.name].kill_etcd()
        for m in self.scenario.members:
            if not m.stays and m.name != except_host:
                self.remove_old(m.name)
                self.add_new(m.name)

    def add_old(self, host: str) -> None:
        self.lab[host].add_address(self.interface(self.member(host).old))

    def remove_new(self, host: str) -> None:
        self.lab[host].remove_address(self.interface(self.member(host).new), self.device)

    def prepare_all(self) -> None:
        """Run `preflight` and `prepare` on every host, and add every new address."""
        first = next(m.name for m in self.scenario.members if not m.stays)
        phase = "move" if self.scenario.change.cluster.mapping.addresses == "both" else "leave"
        self.run_plan(until=f"{first} {phase}")

    def add_default_route(self, host: LabHost) -> None:
        """Add the default route for the new address, if the hosts reach each other through a router."""
        if self.non_members:
            subnets.add_routes(host, self.change)
        if self.gateway and self.has_address(host.name, self.member(host.name).new):
            next_hop = ["via", self.gateway, "dev", self.device]
            host.run_or_fail(["ip", "route", "replace", "default", *next_hop, "metric", "50"])

    # --- the state of the cluster ---

    def writer(self, writers: int = 4, rate: float = 30) -> AbstractContextManager[WriteLoad]:
        """Return writers that use the client addresses of every member, including the future ones."""
        return self.lab.writer(writers, rate)

    def ids(self, host: str) -> dict[str, str]:
        """Return the ID of each member by name, including members that are down."""
        return {name: row[0] for name, row in self.members(host).items()}

    def cluster_id(self, host: str) -> str:
        text = self.lab[host].etcdctl("endpoint", "status", "-w", "fields").out
        return re.findall(r'"ClusterID" : (\d+)', text)[0]

    def leader(self) -> str:
        """Return the name of the leader."""
        for m in self.scenario.members:
            text = self.lab[m.name].etcdctl("endpoint", "status", "-w", "fields").out
            member_id, leader_id = re.findall(r'"MemberID" : (\d+)', text), re.findall(r'"Leader" : (\d+)', text)
            if member_id and member_id == leader_id:
                return m.name
        return ""

    def hand_leadership_to(self, name: str) -> None:
        """Make this member the leader."""
        leader = self.leader()
        if leader != name:
            result = self.lab[leader].etcdctl("move-leader", self.members(leader)[name][0])
            assert result.exit == 0, result.text

    def urls(self, side: str) -> dict[str, tuple[str, str]]:
        """Return the peer URL and client URL of each member by name, for the `old` or the `new` addresses."""
        return {
            m.name: tuple(f"https://{bracketed(getattr(m, side))}:{p}" for p in (2380, 2379))
            for m in self.scenario.members
        }  # type: ignore[misc]


def ca_pem() -> str:
    """Return the CA certificate that all simulated clusters of this process share, as the facts contain it."""
    return pki.authority("etcd-ca").crt
