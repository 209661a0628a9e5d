"""The operator's workstation: programs of this machine, run in the gateway's network with ssh access to the nodes."""

from __future__ import annotations

import os
import shlex
import shutil
import subprocess
import sys
from collections.abc import Sequence
from pathlib import Path

from etcd_renumber.rehearsal.kubeadm.machine import Machine
from etcd_renumber.rehearsal.lab.namespaces import PATH, PYTHON_ENVIRONMENT
from etcd_renumber.rehearsal.lab.process import CommandResult, RunningCommand, start

USER = "admin"
ADDRESS_COMMAND = "lab-address"


class Workstation:
    """Its `ssh` logs in as admin and knows every node's host key by the node's old address only.

    Its `lab-address` is an `address_command` for a mapping.
    """

    def __init__(self, gateway: Machine) -> None:
        self.gateway = gateway
        self.home = gateway.lab.directory / "workstation"
        self.programs = gateway.lab.directory / "workstation-bin"

    def authorize(self, machine: Machine, address: str) -> None:
        """Give a node a host key and the operator's public key, and add it to known_hosts."""
        self.home.mkdir(exist_ok=True)
        _, public = _key_pair(self.home / "operator")
        machine.write_text("/etc/ssh/authorized_keys", public)
        private, public = _key_pair(self.home / f"host-{machine.name}")
        machine.write_text("/etc/ssh/ssh_host_ed25519_key", private, 0o600)
        with (self.home / "known_hosts").open("a") as known_hosts:
            known_hosts.write(f"{address} {public}")

    def install_programs(self) -> None:
        """Write `ssh`, `scp`, `sftp` and `lab-address`, which contain the paths of this lab."""
        self.programs.mkdir()
        config = self.programs / "ssh_config"
        config.write_text(
            f'User {USER}\nIdentityFile "{self.home}/operator"\nUserKnownHostsFile "{self.home}/known_hosts"\n'
            "IdentitiesOnly yes\nUpdateHostKeys no\n"
        )
        commands = {name: [shutil.which(name, path=PATH) or name, "-F", str(config)] for name in ("ssh", "scp", "sftp")}
        lab = f"--lab={self.gateway.lab.namespaces.pid}"
        python = ["env", f"PYTHONPATH={PYTHON_ENVIRONMENT['PYTHONPATH']}", sys.executable]
        commands[ADDRESS_COMMAND] = [*python, "-m", __package__ or "", "address", lab]
        for name, argv in commands.items():
            (self.programs / name).write_text(f'#!/bin/sh\nexec {shlex.join(argv)} "$@"\n')
            (self.programs / name).chmod(0o755)

    def enter(self) -> list[str]:
        """Return the prefix that runs a command on the workstation."""
        path = os.pathsep.join((str(self.programs), str(Path(sys.executable).parent), os.environ.get("PATH", PATH)))
        return [*self.gateway.namespaces.enter("net"), "env", f"PATH={path}"]

    def start(self, argv: Sequence[object]) -> RunningCommand:
        """Start a command."""
        return start([str(argument) for argument in argv], self.enter())

    def run(self, argv: Sequence[object], timeout: float = 900) -> CommandResult:
        """Run a command to its end."""
        return self.start(argv).wait(timeout)


def _key_pair(path: Path) -> tuple[str, str]:
    """Return the private and the public key. Create them if they do not exist."""
    if not path.exists():
        argv = ["ssh-keygen", "-q", "-t", "ed25519", "-N", "", "-C", path.name, "-f", str(path)]
        subprocess.run(argv, check=True, stdin=subprocess.DEVNULL, env={"PATH": PATH})
    return path.read_text(), Path(f"{path}.pub").read_text()
