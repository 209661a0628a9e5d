"""The operator's actions on a test cluster: run a runbook, change an address, copy a snapshot, query etcd."""

from __future__ import annotations

import re
from collections.abc import Callable, Mapping, Sequence
from functools import partial
from pathlib import Path
from typing import NamedTuple, Protocol

from etcd_renumber.model.addresses import Address
from etcd_renumber.model.change import Change
from etcd_renumber.model.mapping import Member
from etcd_renumber.rehearsal.lab.host import LabHost
from etcd_renumber.rehearsal.lab.process import CommandResult, RunningCommand

# The place of a host's own part of the change folder.
FOLDER_ON_HOST = "/root/change"
KILL_SCRIPT = Path(__file__).with_name("kill_after.bash")
KILL_SCRIPT_ON_HOST = "/run/kill_after.bash"
# A runbook prints each command after this prefix.
COMMAND_PREFIX = "    # "

# Each command has its own session, and the kernel schedules each session as a group. `nice` has an effect only inside
# a group, so the script also lowers the priority of the group. It retries, because the kernel accepts only ten such
# changes per second from users other than root.
LOW_PRIORITY_SCRIPT = """group=/proc/self/autogroup
for _ in 1 2 3 4 5 6 7 8 9; do [[ ! -e $group ]] || echo 19 >$group && break; sleep 0.05; done 2>/dev/null
exec nice -n 19 "$@"
"""

# Example: 8e9e05c52164694d, started, master1, https://192.0.2.1:2380, https://192.0.2.1:2379
MEMBER_ROW = re.compile(r"^([0-9a-f]+), started, ([^,]+), ([^,]+), ([^,\s]+)", re.MULTILINE)
# Example: "RaftTerm" : 3
STATUS_FIELD = re.compile(r'^"(\w+)" : (.+)$', re.MULTILINE)


class DrivenCluster(Protocol):
    """A simulated cluster or a kubeadm cluster. Its hosts are looked up by name."""

    def __getitem__(self, name: str, /) -> LabHost: ...

    def wait_healthy(self, seconds: float, /) -> None:
        """Wait until every member agrees with a majority. Raises TimeoutError."""


class HostSnapshot(NamedTuple):
    """The snapshot that the phase `quiesce` has taken on one host."""

    revision: int
    sha256: str
    file: str


class ChangeDriver:
    """Performs the steps of a change on a test cluster, as an operator would.

    `prefix_length` returns the prefix length of an address. New addresses are added to `device`.
    `restore_routes` is called after each address change, because the kernel removes routes together with an address.
    `non_members` are the workers and API servers that the test cluster has in addition to the members.
    """

    def __init__(
        self,
        change: Change,
        folder: Path,
        lab: DrivenCluster,
        prefix_length: Callable[[Address], int],
        device: str = "eth0",
        restore_routes: Callable[[LabHost], None] = lambda host: None,
        non_members: Sequence[str] = (),
    ) -> None:
        self.change = change
        self.folder = folder
        self.lab = lab
        self.prefix_length = prefix_length
        self.device = device
        self.restore_routes = restore_routes
        self.non_members = tuple(non_members)
        # Only the method `restore` uses these two: the snapshot of each host, and the one that all hosts restore.
        self.snapshots: dict[str, HostSnapshot] = {}
        self.distributed_sha256 = ""

    def __getitem__(self, name: str) -> LabHost:
        return self.lab[name]

    @property
    def planned_members(self) -> tuple[Member, ...]:
        """The members of the mapping, in its order."""
        return self.change.cluster.mapping.members

    def member(self, name: str) -> Member:
        """Return the member of the mapping that has this name."""
        return next(member for member in self.planned_members if member.name == name)

    def copy_folders(self) -> None:
        """Copy to each host its own part of the change folder, and nothing else. The hosts must be running."""
        for member in self.planned_members:
            self.lab[member.name].copy_in(self.folder / "hosts" / member.name, FOLDER_ON_HOST)
        for name in self.non_members:
            self.lab[name].copy_in(self.folder / self.change.folder_of(name), FOLDER_ON_HOST)

    # --- Runbooks ---

    def start(self, host: str, *arguments: str, env: Mapping[str, str] | None = None) -> RunningCommand:
        """Start `bash runbook.sh ARGUMENTS` as root on a host, and do not wait for it."""
        return self.lab[host].start(["bash", f"{FOLDER_ON_HOST}/runbook.sh", *arguments], env=env)

    def runbook(self, host: str, *arguments: str, env: Mapping[str, str] | None = None) -> CommandResult:
        """Run the runbook on a host, and wait up to five minutes for its result."""
        return self.start(host, *arguments, env=env).wait(300)

    def start_low_priority(self, host: str, *arguments: str) -> RunningCommand:
        """Start the runbook with the lowest CPU priority."""
        runbook = ["bash", f"{FOLDER_ON_HOST}/runbook.sh", *arguments]
        return self.lab[host].start(["bash", "-c", LOW_PRIORITY_SCRIPT, "low-priority", *runbook])

    def start_killed(self, host: str, *arguments: str, after: int = 10000, before: str = "") -> RunningCommand:
        """Start the runbook so that it gets SIGKILL after `after` commands, or before the command `before`.

        `before` is the beginning of a command. A runbook that reaches neither point ends normally.
        """
        self.lab[host].write_text(KILL_SCRIPT_ON_HOST, KILL_SCRIPT.read_text(encoding="utf-8"))
        env = {"BASH_ENV": KILL_SCRIPT_ON_HOST, "KILL_AFTER": str(after), "KILL_BEFORE": before}
        return self.start(host, *arguments, env=env)

    # --- The operator's work before and after a phase ---

    def prepare_apply(self, phase: str, host: str) -> tuple[str, ...]:
        """Do what the operator does before this phase, and return all arguments of `bash runbook.sh`."""
        return ("apply", phase, *self.prepare_phase(phase, host))

    def prepare_phase(self, phase: str, host: str) -> tuple[str, ...]:
        """Do what the operator does before this phase, and return the phase's arguments."""
        declared = self.change.phase_named(host, phase)
        if declared and declared.manual:
            self.do_manual_step(host, phase)
            return ("--confirm",)
        if declared and "SHA256" in declared.arguments:
            return (self.distribute_newest_snapshot(),)
        return ()

    def do_manual_step(self, host: str, phase: str) -> None:
        """Do the work that a manual phase checks. Without Kubernetes there is none."""

    def after_phase(self, host: str, phase: str, result: CommandResult) -> None:
        """Store what later steps need from the output of a successful phase. Raises RuntimeError if it is missing."""
        if phase != "quiesce":
            return
        self.snapshots.pop(host, None)
        snapshot_line = rf"(?m)^snapshot {host} revision=(\d+) sha256=([0-9a-f]{{64}}) file=(/\S+)$"
        if match := re.search(snapshot_line, result.out):
            self.snapshots[host] = HostSnapshot(int(match[1]), match[2], match[3])
        elif f"\nsnapshot {host} none\n" not in result.out:
            raise RuntimeError(f"the output has no `snapshot` line:\n{result.out[-500:]}")

    def start_etcd_on_loopback(self) -> None:
        """Put each old address on lo and restart kubelet, so that etcd can complete its data from its log.

        `preflight` asks the operator for this if a member's old address is gone.
        """
        for member in self.planned_members:
            self.lab[member.name].run_or_fail(["ip", "address", "add", str(member.old), "dev", "lo"])
            self.lab[member.name].run_or_fail(["systemctl", "restart", "kubelet"])
        for member in self.planned_members:
            host = self.lab[member.name]
            host.wait_for(partial(_etcd_is_listening, host), 60, "etcd listens on its old address")

    def distribute_newest_snapshot(self) -> str:
        """Copy the snapshot with the highest revision to the other hosts for `restore`, and return its checksum.

        The same snapshot is copied only once.
        """
        source = max(self.snapshots, key=lambda name: self.snapshots[name].revision)
        snapshot = self.snapshots[source]
        if self.distributed_sha256 != snapshot.sha256:
            content = self.lab[source].path(snapshot.file).read_bytes()
            for member in self.planned_members:
                host = self.lab[member.name]
                host.run(["ip", "address", "flush", "dev", "lo", "to", str(member.old)])
                if member.name != source:
                    host.path(f"{self.change.state_directory}/snapshot.db").write_bytes(content)
            self.distributed_sha256 = snapshot.sha256
        return snapshot.sha256

    # --- Addresses ---

    @property
    def phase_to_verify(self) -> str:
        """The phase whose `verify` must succeed on a host before its old address is removed."""
        return self.change.method.last_change

    def do_address_step(self, host: str, action: str) -> None:
        """Perform the action "add", "remove" or "replace" on a host's addresses, unless it is done already."""
        member = self.member(host)
        if action in ("remove", "replace") and self.has_address(host, member.old):
            self.remove_old(host)
        if action in ("add", "replace") and not self.has_address(host, member.new):
            self.add_new(host)

    def add_preexisting_addresses(self) -> None:
        """Add each new address that the real host had before the change. The plan has no step for it."""
        change = self.change
        if change.method.needs_quorum and not change.topology.one_address_at_a_time:
            for member in self.planned_members:
                if change.cluster.network(member.name).has_new_address:
                    self.do_address_step(member.name, "add")

    def reboot_on_new_addresses(self, crash: bool) -> None:
        """Power off or shut down all members, replace their addresses, and start them while no API is available."""
        for member in self.planned_members:
            if crash:
                self[member.name].down()
            else:
                self[member.name].shut_down()
        for member in self.planned_members:
            if not member.stays:
                self.do_address_step(member.name, "replace")
        for member in self.planned_members:
            self[member.name].up()

    def has_address(self, host: str, address: Address) -> bool:
        """Return whether the host has this address now. An address on lo belongs to reconnect.sh."""
        return self.lab[host].has_address(str(address))

    def add_new(self, host: str) -> None:
        """Add the new address to the addresses that the host has."""
        self.lab[host].add_address(self.interface(self.member(host).new), self.device)
        self.restore_routes(self.lab[host])

    def remove_old(self, host: str) -> None:
        """Remove the old address, even if it is in use."""
        self.lab[host].remove_address(self.interface(self.member(host).old))
        self.restore_routes(self.lab[host])

    def interface(self, address: Address) -> str:
        """Return the address with its prefix length, in the notation of `ip`."""
        return f"{address}/{self.prefix_length(address)}"

    # --- Queries ---

    def members(self, host: str) -> dict[str, tuple[str, str, str]]:
        """Return the member list of this host's etcd: the ID, peer URL and client URL of each member, by name."""
        rows = MEMBER_ROW.findall(self.lab[host].etcdctl("member", "list").out)
        return {name: (member_id, peer_url, client_url) for member_id, name, peer_url, client_url in rows}

    def endpoint_status(self, host: str) -> dict[str, str]:
        """Return the fields of `etcdctl endpoint status`. There are none if this host's etcd does not respond."""
        if not self.lab[host].etcd_pid():
            return {}
        timeouts = ("--dial-timeout=1s", "--command-timeout=2s")
        output = self.lab[host].etcdctl(*timeouts, "endpoint", "status", "-w", "fields").out
        return {key: value.strip('"') for key, value in STATUS_FIELD.findall(output)}

    def old_connections(self) -> list[str]:
        """Return etcd's connections, on all hosts, that have a removed address at either end."""
        removed = {str(member.old) for member in self.planned_members if not member.stays and not member.old_stays}
        connections = []
        for member in self.planned_members:
            for row in self.lab[member.name].run_or_fail(["ss", "-Htnp", "state", "established"]).splitlines():
                if '"etcd"' in row and any(address_of_socket(socket) in removed for socket in row.split()[2:4]):
                    connections.append(f"{member.name}: {row}")
        return connections


def printed_commands(result: CommandResult) -> list[str]:
    """Return the commands that a runbook printed. If the runbook was killed, the last one may not have run."""
    return [line.removeprefix(COMMAND_PREFIX) for line in result.text.splitlines() if line.startswith(COMMAND_PREFIX)]


def address_of_socket(socket: str) -> str:
    """Return the address in a socket column of `ss`, for example "192.0.2.1" for "[::ffff:192.0.2.1]:6443"."""
    return socket.rpartition(":")[0].strip("[]").removeprefix("::ffff:")


def _etcd_is_listening(host: LabHost) -> bool:
    return '"etcd"' in host.run_or_fail(["ss", "-Hltnp"])
