"""A jump host, and a real sshd on every test host, for the tests of run.sh and Ansible."""

from __future__ import annotations

import os
import re
import shutil
import subprocess
import sys
import tempfile
import threading
import time
from collections.abc import Iterator, Mapping
from contextlib import contextmanager
from pathlib import Path

import pytest

from etcd_renumber.rehearsal.lab.host import LabHost
from etcd_renumber.rehearsal.lab.host_spec import HostSpec
from etcd_renumber.rehearsal.lab.process import CommandResult, RunningCommand
from harness.scenario import Scenario
from harness.simulated_change import SimulatedChange

# In CI these tests are never skipped.
AS_ROOT = pytest.mark.skipif(os.geteuid() != 0 and not os.environ.get("CI"), reason="sshd needs root to switch users")
JUMP = HostSpec("jump", addresses=("192.168.100.200/24", "192.168.110.200/24"))
OUT = "/root/out/test"
ADMIN = "admin"  # an ordinary user with sudo
SSHD = """Port 22
HostKey /etc/ssh/host_key
AuthorizedKeysFile /etc/ssh/keys/%u
PidFile none
UsePAM no
UseDNS no
# The default key exchange takes most of the processor time of a short connection.
KexAlgorithms curve25519-sha256
Subsystem sftp internal-sftp
PasswordAuthentication no
KbdInteractiveAuthentication no
"""
HOOK = "/root/hook.sh"
# An address_command as a team might write it. "replace" removes the address that its own connection uses.
HOOK_TEXT = """#!/bin/bash
echo "$*" >>/root/hook.calls
case $2 in
  add) ssh "$3" "sudo -n ip addr add $4/BITS dev eth0" ;;
  remove) ssh -o "HostKeyAlias=$3" "$4" "sudo -n ip addr del $3/BITS dev eth0" ;;
  replace)
    change="sleep 0.5; ip addr del $3/BITS dev eth0; ip addr add $4/BITS dev eth0"
    ssh "$3" "sudo -n setsid bash -c '$change' >/dev/null 2>&1 &"
    ;;
esac
"""
PAM = "".join(f"{kind} sufficient pam_permit.so\n" for kind in ("auth", "account", "session"))


def key_pair(folder: Path, name: str) -> tuple[str, str]:
    """Return the private and the public key of a throwaway key pair."""
    path = folder / name
    if not path.exists():
        command = ["ssh-keygen", "-q", "-t", "ed25519", "-N", "", "-C", name, "-f", str(path)]
        subprocess.run(command, check=True, stdin=subprocess.DEVNULL)
    return path.read_text(), path.with_name(f"{name}.pub").read_text()


def start_sshd(host: LabHost, keys: Path, config: str = SSHD) -> RunningCommand:
    """Start the host's sshd, and create the users and files that it needs."""
    host.write_text("/etc/ssh/host_key", key_pair(keys, host.name)[0], 0o600)
    host.write_text("/etc/ssh/sshd_config", config)
    users = f"sshd:x:100:65534::/run/sshd:/usr/sbin/nologin\n{ADMIN}:*:1000:1000::/home/{ADMIN}:/bin/bash\n"
    if ADMIN not in host.read_text("/etc/passwd"):
        host.write_text("/etc/passwd", host.read_text("/etc/passwd") + users)
        host.write_text("/etc/group", host.read_text("/etc/group") + f"{ADMIN}:x:1000:\n")
    for user in ("root", ADMIN):
        host.write_text(f"/etc/ssh/keys/{user}", key_pair(keys, "operator")[1])
    host.run_or_fail(["install", "-d", "-m", "0755", "/run/sshd"])
    host.run_or_fail(["install", "-d", "-o", ADMIN, f"/home/{ADMIN}"])
    host.write_text("/etc/sudoers", f"root ALL=(ALL) ALL\n{ADMIN} ALL=(ALL) NOPASSWD: ALL\n", 0o440)
    host.write_text("/etc/pam.d/sudo", PAM)
    server = host.start(["/usr/sbin/sshd", "-D", "-e", "-f", "/etc/ssh/sshd_config"])
    host.wait_for(lambda: ":22 " in host.run_or_fail(["ss", "-Htln"]), 10, f"sshd: {server.text}")
    return server


def ssh_config(keys: Path, known: Mapping[str, str], extra_config: str = "") -> Path:
    """Write an ssh configuration with the operator's key. `known` maps each address to the host whose key it has."""
    (keys / "known_hosts").write_text(
        "".join(f"{address} {key_pair(keys, name)[1]}" for address, name in known.items())
    )
    (keys / "config").write_text(f"IdentityFile {keys}/operator\nUserKnownHostsFile {keys}/known_hosts\n{extra_config}")
    return keys / "config"


def run_on_workstation(host: LabHost, config: Path, *arguments: object, expect: int = 0) -> str:
    """Run a program of this machine in the host's network with this ssh configuration, and return its output."""
    workstation = config.parents[1]
    for program in ("ssh", "sftp", "scp"):
        (config.parent / program).write_text(f'#!/bin/sh\nexec {shutil.which(program)} -F {config} "$@"\n')
        (config.parent / program).chmod(0o755)
    env = {
        "PATH": f"{config.parent}:{Path(sys.executable).parent}:{os.environ['PATH']}",
        "LC_ALL": "C.UTF-8",
        "ANSIBLE_HOME": str(workstation / ".ansible"),
        "ANSIBLE_PIPELINING": "true",
        "ANSIBLE_PYTHON_INTERPRETER": "/usr/bin/python3",
        "ANSIBLE_SSH_ARGS": "-o ControlMaster=auto -o ControlPersist=10s",
    }
    with tempfile.TemporaryDirectory() as sockets:  # the path of a socket is limited to 108 bytes
        env |= {"ANSIBLE_SSH_CONTROL_PATH_DIR": sockets}
        argv = [*host.namespaces.enter("net"), *map(str, arguments)]
        result = subprocess.run(
            argv, cwd=workstation, env=os.environ | env, input="", capture_output=True, text=True, timeout=1200
        )
    assert result.returncode == expect, (
        f"{arguments}: exit {result.returncode}\n{result.stdout[-8000:]}\n{result.stderr}"
    )
    return result.stdout + result.stderr


class JumpHost:
    """A test cluster with a jump host. ssh logs in as `user`, and knows the host keys only by the old addresses."""

    def __init__(self, simulation: SimulatedChange, keys: Path, user: str = "root") -> None:
        self.simulation, self.keys, self.user = simulation, keys, user
        self.host: LabHost = simulation.lab["jump"]
        self.servers: dict[str, RunningCommand] = {}
        keys.mkdir(exist_ok=True)
        for member in simulation.scenario.members:
            self.serve(member.name)
        self.host.write_text("/root/.ssh/id_ed25519", key_pair(keys, "operator")[0], 0o600)
        self.host.write_text("/root/.ssh/config", f"User {user}\n", 0o600)
        self.write_known_hosts({m.old: m.name for m in simulation.scenario.members})
        self.host.copy_in(simulation.scenario.folder, OUT)

    def serve(self, name: str) -> None:
        self.servers[name] = start_sshd(self.simulation[name], self.keys)

    def write_known_hosts(self, addresses: Mapping[str, str]) -> None:
        """Write known_hosts. `addresses` maps each address to the host whose key it has."""
        lines = [f"{address} {key_pair(self.keys, name)[1]}" for address, name in addresses.items()]
        self.host.write_text("/root/.ssh/known_hosts", "".join(lines), 0o600)

    def connections(self, name: str) -> list[int]:
        """Return the host's sshd processes that serve a connection."""
        first = self.servers[name].pid
        return [pid for pid in self.simulation[name].processes("sshd") if pid != first]

    # --- run.sh ---

    def start(self, *arguments: str, env: Mapping[str, str] | None = None, stdin: str | None = None) -> RunningCommand:
        """Start run.sh with --verbose, so that a test can react to a line of the runbook."""
        return self.host.start(["bash", f"{OUT}/run.sh", *arguments, "--verbose"], env=env, stdin=stdin)

    def run(
        self, *arguments: str, expect: int = 0, env: Mapping[str, str] | None = None, stdin: str | None = None
    ) -> CommandResult:
        result = self.start(*arguments, env=env, stdin=stdin).wait(600)
        assert result.exit == expect, f"run.sh {' '.join(arguments)}: exit {result.exit}, not {expect}\n{result.text}"
        return result

    def wait_for_output(self, running: RunningCommand, text: str, seconds: float = 180) -> None:
        """Wait until the process has printed this text."""
        deadline = time.monotonic() + seconds
        while text not in running.text:
            assert running.popen.poll() is None, f"it exited without printing {text!r}:\n{running.text}"
            assert time.monotonic() < deadline, f"it has not printed {text!r}:\n{running.text}"
            time.sleep(0.02)


@contextmanager
def changing_addresses(simulation: SimulatedChange, running: RunningCommand) -> Iterator[None]:
    """Act as the operator: make each address change that run.sh prints, until the block ends."""
    finished = threading.Event()
    thread = threading.Thread(target=_change_addresses, args=(simulation, running, finished), daemon=True)
    thread.start()
    try:
        yield
    finally:
        finished.set()
        thread.join()


def _change_addresses(simulation: SimulatedChange, running: RunningCommand, finished: threading.Event) -> None:
    done = 0
    while not finished.wait(0.1):
        requests = re.findall(r"^(\S+) +\| NOW: (add|remove|replace) ", running.text, re.M)
        for host, verb in requests[done:]:
            if verb in ("remove", "replace"):
                simulation.remove_old(host)
            if verb in ("add", "replace"):
                simulation.add_new(host)
            done += 1


@contextmanager
def jump_host(
    scenario: Scenario, version: str, keys: Path, user: str = "root", **options: object
) -> Iterator[JumpHost]:
    """Start the cluster with an sshd on every host, and copy the change folder to the jump host."""
    with SimulatedChange(scenario, version, extra_hosts=[JUMP], **options) as simulation:  # type: ignore[arg-type]
        yield JumpHost(simulation, keys, user)
