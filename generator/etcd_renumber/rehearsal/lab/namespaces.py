"""Sets of Linux namespaces. A lab has an outer set with the bridges, and one set inside it for each host.

The first process of the outer set reads from a pipe that this process keeps open. When this process ends, in whatever
way, the pipe closes and the first process exits. The kernel then removes every process, mount and device inside.

Namespaces are identified by a process ID, never by a name. `unshare --map-root-user` lets an ordinary user create
bridges, veth pairs and mounts, whereas `ip netns add` needs root.
"""

from __future__ import annotations

import os
import select
import subprocess
import sys
from pathlib import Path

from etcd_renumber.model.problem import Problem, Refused
from etcd_renumber.rehearsal.lab.process import child_pids

PATH = "/usr/local/sbin:/usr/local/bin:/usr/sbin:/usr/bin:/sbin:/bin"
# With this environment, a new interpreter finds the same modules as this one.
PYTHON_ENVIRONMENT = {"PYTHONPATH": os.pathsep.join(filter(None, (str(Path(__file__).parents[3]), *sys.path)))}
REQUIRED_PROGRAMS = ("unshare", "nsenter", "mount", "pivot_root", "ip", "ss", "hostname", "openssl")
WAIT_FOR_END_OF_INPUT = "echo ready; while read -r _; do :; done"


class Namespaces:
    """The namespaces of the process `pid`."""

    def __init__(self, pid: int) -> None:
        self.pid = pid

    def enter(self, *kinds: str) -> list[str]:
        """Return the prefix that runs a command in these kinds of namespace, such as "net" and "pid"."""
        user = ["--user", "--preserve-credentials"] if os.geteuid() else []
        return ["nsenter", "-t", str(self.pid), *user, *(f"--{kind}" for kind in kinds)]

    def close(self, timeout: float = 10) -> None:
        """Do nothing, because another process owns these namespaces."""


class OwnedNamespaces(Namespaces):
    """New namespaces that last until `close`, or until this process ends.

    `argv` creates them, prints a line, and waits until its input closes. The first process in the namespaces is
    `depth` generations below `argv`. `description` names them in an error message.
    """

    def __init__(self, argv: list[str], depth: int, description: str) -> None:
        self.popen = subprocess.Popen(
            argv,
            stdin=subprocess.PIPE,
            stdout=subprocess.PIPE,
            stderr=subprocess.PIPE,
            start_new_session=True,
            env=os.environ | {"PATH": PATH, "LC_ALL": "C"},
        )
        self._wait_until_ready(description)
        pid = self.popen.pid
        for _ in range(depth):
            pid = child_pids(pid)[0]
        super().__init__(pid)

    def _wait_until_ready(self, description: str) -> None:
        assert self.popen.stdout
        readable, _, _ = select.select([self.popen.stdout], [], [], 30)
        if not readable or not self.popen.stdout.readline():
            self.popen.kill()
            _, err = self.popen.communicate()
            hint = "the kernel or the container does not allow it; check the sysctl kernel.unprivileged_userns_clone"
            fact = f"cannot create {description}: {err.decode(errors='replace').strip()}"
            raise Refused(Problem(fact, hint=hint, code="machine-restricted"))

    def close(self, timeout: float = 10) -> None:
        """End the first process, and wait until the kernel has removed everything inside."""
        assert self.popen.stdin and self.popen.stdout and self.popen.stderr
        self.popen.stdin.close()
        try:
            self.popen.wait(timeout)
        except subprocess.TimeoutExpired:
            self.popen.kill()
            self.popen.wait()
        self.popen.stdout.close()
        self.popen.stderr.close()


def require_programs() -> None:
    """Raise Refused with every required program that this machine lacks."""
    folders = [Path(folder) for folder in PATH.split(":")]
    missing = [tool for tool in REQUIRED_PROGRAMS if not any((folder / tool).exists() for folder in folders)]
    if missing:
        hint = "install iproute2, util-linux, hostname and openssl"
        raise Refused(*(Problem(f"{tool} is not installed", hint=hint, code="lab-program-missing") for tool in missing))


def create_outer_namespaces() -> OwnedNamespaces:
    """Create a network and a PID namespace. An ordinary user also gets a user namespace."""
    require_programs()
    user = ["--user", "--map-root-user"] if os.geteuid() else []
    argv = ["unshare", *user, "--net", "--pid", "--fork", "--kill-child", "bash", "-c", WAIT_FOR_END_OF_INPUT]
    return OwnedNamespaces(argv, depth=1, description="namespaces on this machine")
