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
from harness.bootstrap_watch import Watch
from harness.command_audit import strange
from harness.etcd import etcd_folder
from harness.scenario import Scenario, bracketed

# A `$(...)` that fails with such an error is empty, which often means "none". No exit status shows the error.
BROKEN = re.compile(r"unbound variable|syntax error|bad substitution|ambiguous redirect|division by 0")


class SimulatedChange(ChangeDriver):
    """A running simulated cluster and its change folder.

    `bits` is the prefix length of every address.

    With `wide`, the certificates contain both addresses from the start, as after an earlier attempt. This saves about
    15 seconds of openssl when three hosts are prepared.

    `endpoint` is the HOST:PORT of the API in admin.conf and kubelet.conf on every host. Without it, each host uses its
    own address.
    """

    lab: SimulatedCluster

    def __init__(
        self,
        made: Scenario,
        version: str,
        *,
        bits: int = 24,
        legs: Mapping[str, Sequence[Nic]] | None = None,
        extra: Sequence[HostSpec] = (),
        device: str = "eth0",
        gateway: str = "",
        of: str = pki.DEFAULT_CA_SET,
        wide: bool = False,
        endpoint: str = "",
    ) -> None:
        self.made, self.version, self.gateway = made, version, gateway
        specs, apis = [], made.change.cluster.mapping.apiservers
        for m in made.members:
            first, *also = (legs or {}).get(m.name) or [Nic("wire", (f"{m.old}/{bits}",))]
            where = {"addresses": first.addresses, "network": first.network, "gateway": first.gateway}
            where |= {"endpoint": endpoint, "kubelet_server": endpoint, "standalone": apis is not None}
            sans = (m.new,) if wide else ()
            pods = {file: text for file, text in made.facts[m.name].items() if not is_unit_file(file)}
            unit = {file: text for file, text in made.facts[m.name].items() if is_unit_file(file)}
            specs.append(HostSpec(m.name, pods, extra_nics=tuple(also), sans=sans, unit_files=unit, **where))  # type: ignore[arg-type]
        self.took: list[tuple[str, float]] = []
        bed = SimulatedCluster([*specs, *apiserver_specs_of(made.change), *extra], etcd_folder(version), ca_set=of)
        there, bits_of = [a.name for a in apis or ()], lambda address: bits
        super().__init__(made.change, made.folder, bed, bits_of, device, self.put_default_route, there)

    def __enter__(self) -> SimulatedChange:
        self._stack = ExitStack()
        self._stack.enter_context(self.lab)
        self.copy_folders()
        command_coverage.listen(self)
        for name in self.non_members:
            subnets.add_routes(self[name], self.change)
        self.lab.wait_healthy()
        self.wait_for_apis()
        self.watch = Watch(self.lab.members)
        self._stack.callback(self.watch.stop)
        self.lab.members[0].wait_for(lambda: self.watch.looks > 0, 30, "the watch has had its first look")
        return self

    def __exit__(
        self, kind: type[BaseException] | None, error: BaseException | None, trace: TracebackType | None
    ) -> None:
        command_coverage.collect(self)
        self._stack.close()
        if error is None:
            assert self.watch.looks > 0 and self.watch.seen == [], "an etcd manifest beside an empty data folder"

    def wait_for_apis(self) -> None:
        """Wait until the API ports are open, so that a test's first query does not come too early."""
        for host in self.lab.members:
            if host.path("/etc/kubernetes/manifests/kube-apiserver.yaml").exists():
                host.wait_for(lambda h=host: ":6443" in h.run_or_fail(["ss", "-Hltn"]), 60, "the API listens")

    # --- the runbook ---

    def start(self, host: str, *words: str, env: Mapping[str, str] | None = None) -> RunningCommand:
        """Start a runbook. Record which of its lines change the host, unless it is to be killed."""
        return super().start(host, *words, env={**command_coverage.ON_A_HOST, **(env or {})})

    def apply(self, host: str, phase: str, *words: str, expect: int = 0) -> CommandResult:
        """Apply a phase and require its exit status. A failure shows the output. `took` records the seconds."""
        began = time.monotonic()
        ran = self._expect(host, expect, "apply", phase, *words)
        self.took.append((phase, time.monotonic() - began))
        return ran

    def undo(self, host: str, phase: str, *words: str, expect: int = 0) -> CommandResult:
        return self._expect(host, expect, "undo", phase, *words)

    def verify(self, host: str, *words: str, expect: int = 0) -> CommandResult:
        return self._expect(host, expect, "verify", *words)

    def status(self, host: str) -> str:
        return self._expect(host, 0, "status").text

    def _expect(self, host: str, expect: int, *words: str) -> CommandResult:
        ran = self.runbook(host, *words)
        assert ran.exit == expect, f"{host}: {' '.join(words)}: exit {ran.exit}, not {expect}\n{ran.text}"
        assert not BROKEN.search(ran.text), ran.text
        assert strange(self.made.change, host, words, ran) == [], "not on the page"
        return ran

    def killed(self, host: str, phase: str, after: int = 10000, verb: str = "apply", before: str = "") -> CommandResult:
        """Run `apply PHASE` and kill it after that many commands or before the named one, unless it ends first."""
        words = self.prepare_apply(phase, host) if verb == "apply" else (verb, phase)
        return self.start_killed(host, *words, after=after, before=before).wait(300)

    # --- the order of RUNBOOK.md ---

    def follow_the_order(self, until: str = "", start: str = "") -> None:
        """Run the steps of the plan, including the operator's, from `start` to just before `until`.

        Both have the form "HOST WHAT".
        """
        doing = not start
        for line in self.made.change.order:
            what = line.phase or line.action
            doing = doing or f"{line.host} {what}" == start
            if f"{line.host} {what}" == until:
                return
            if doing and line.kind == "phase":
                self.carry_out(line)
            elif doing:
                self.do_address_step(line.host, what)

    def carry_out(self, line: PlanStep, *words: str) -> CommandResult:
        """Run one step. In a restore, use the output of the earlier steps and copy the snapshot to every host."""
        host = line.host
        ran = self.apply(host, line.phase, *self.prepare_phase(line.phase, host), *words)
        self.after_phase(host, line.phase, ran)
        return ran

    def everything_again_changes_nothing(self) -> None:
        """Apply every phase again after the change. No command may run, and every check must pass."""
        for line in self.made.change.order:
            if line.kind == "phase":
                host = line.host
                ran = self.apply(host, line.phase, *self.prepare_phase(line.phase, host))
                assert printed_commands(ran) == [], ran.text
                assert f"apply {line.phase} on {host}: done, 0 commands run" in ran.text
                self.verify(host, line.phase)

    def do_address_step(self, host: str, action: str) -> None:
        """Change an address as a network administrator would. `verify` must pass before an old address is removed."""
        if action == "remove":
            self.verify(host, self.phase_to_verify)
        elif action == "replace" and self.change.cluster.mapping.addresses == "replace":
            self.verify(host, "leave")
        super().do_address_step(host, action)

    def everybody_crashes(self, keeps: str = "") -> None:
        """Send SIGKILL to every etcd, and change the address of every host except `keeps`."""
        for m in self.made.members:
            self.lab[m.name].kill_etcd()
        for m in self.made.members:
            if not m.stays and m.name != keeps:
                self.remove_old(m.name)
                self.add_new(m.name)

    def add_old(self, host: str) -> None:
        self.lab[host].add_address(self.interface(self.member(host).old))

    def remove_new(self, host: str) -> None:
        self.lab[host].remove_address(self.interface(self.member(host).new), self.device)

    def prepare_all(self) -> None:
        """Run `preflight` and `prepare` on every host, and add every new address."""
        first = next(m.name for m in self.made.members if not m.stays)
        what = "move" if self.made.change.cluster.mapping.addresses == "both" else "leave"
        self.follow_the_order(until=f"{first} {what}")

    def put_default_route(self, host: LabHost) -> None:
        """Add the default route for the new address, if the hosts reach each other through a router."""
        if self.non_members:
            subnets.add_routes(host, self.change)
        if self.gateway and self.has_address(host.name, self.member(host.name).new):
            way = ["via", self.gateway, "dev", self.device]
            host.run_or_fail(["ip", "route", "replace", "default", *way, "metric", "50"])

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
        for m in self.made.members:
            text = self.lab[m.name].etcdctl("endpoint", "status", "-w", "fields").out
            own, lead = re.findall(r'"MemberID" : (\d+)', text), re.findall(r'"Leader" : (\d+)', text)
            if own and own == lead:
                return m.name
        return ""

    def hand_leadership_to(self, name: str) -> None:
        """Make this member the leader."""
        leader = self.leader()
        if leader != name:
            moved = self.lab[leader].etcdctl("move-leader", self.members(leader)[name][0])
            assert moved.exit == 0, moved.text

    def urls(self, which: str) -> dict[str, tuple[str, str]]:
        """Return the peer URL and client URL of each member by name, for the `old` or the `new` addresses."""
        return {
            m.name: tuple(f"https://{bracketed(getattr(m, which))}:{p}" for p in (2380, 2379))
            for m in self.made.members
        }  # type: ignore[misc]


def ca_pem() -> str:
    """Return the CA certificate that all simulated clusters of this process share, as the facts contain it."""
    return pki.authority("etcd-ca").crt
