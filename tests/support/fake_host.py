"""A host of plain files on which collect.sh runs without root. Programs that query the system are fakes."""

from __future__ import annotations

import re
import shutil
import subprocess
from pathlib import Path

from etcd_renumber.inputs.collect import Files, collect_script_text, unpack_archive
from etcd_renumber.model.host_facts import HostFacts, parse_host_facts

TOOLS = (
    "awk base64 bash cat cut date df du find grep install mkdir mktemp paste readlink rm sed sha256sum sleep sort "
    "tail tar timeout tr wc head nice xargs"
)
# The start of a path on the host. Example: /etc in "source /etc/network/interfaces.d/*"
HOST_PATH = re.compile(r"(?<![\w/*}.])/(?=(?:\(?etc|run|proc|var|usr/local/bin/kube-scripts)\b)")


class FakeHost:
    """The host's paths are below `root`, both in the script and in the files."""

    def __init__(self, root: Path, name: str = "worker1", address: str = "192.168.100.20") -> None:
        self.root = root.resolve()
        self.bin = self.root / "bin"
        self.bin.mkdir(parents=True)
        for tool in TOOLS.split():
            (self.bin / tool).symlink_to(shutil.which(tool) or tool)
        self.address = address
        self._last_pid = 100
        self.write("/proc/uptime", "100.00 100.00\n")
        self.write("/proc/mounts", "")
        self.program("uname", f"echo {name}")
        self.program("getent", f"echo {address} STREAM")
        self.program("kubelet", "echo Kubernetes v1.34.3")
        self.program("systemctl", "[[ $1 == show || -e /run/enabled/${*: -1} ]]")
        self.program("pgrep", "cat /run/pids/${*: -1} 2>/dev/null")
        self.program("openssl", "[[ $1 == s_client ]] && cat /run/members.json")
        self.program("ss", "true")
        self.program("ip", "case $* in *'proto 148') ;; *address*) cat /run/addresses ;; -4*) cat /run/routes ;; esac")
        self.write("/run/addresses", f"2: eth0    inet {address}/24 scope global eth0\\  valid_lft forever\n")
        self.write(
            "/run/routes",
            "default via 192.168.100.1 dev eth0 proto static\n"
            f"192.168.100.0/24 dev eth0 proto kernel scope link src {address}\n",
        )

    def path(self, path: str) -> Path:
        """Return the real path of a file of the host, and create its directory."""
        real_path = self.root / path.lstrip("/")
        real_path.parent.mkdir(parents=True, exist_ok=True)
        return real_path

    def write(self, path: str, text: str) -> None:
        self.path(path).write_text(self._below_root(text))

    def program(self, name: str, code: str) -> None:
        self.write(f"/bin/{name}", f"#!/bin/bash\n{code}\n")
        (self.bin / name).chmod(0o755)

    def start(self, name: str, *arguments: str, in_container: bool = False) -> str:
        """Add a process, and return its directory in /proc. `arguments` start with its own name."""
        self._last_pid += 1
        self.write(f"/proc/{self._last_pid}/cmdline", "".join(f"{word}\0" for word in arguments))
        self.write(f"/proc/{self._last_pid}/cgroup", "" if in_container else f"0::/system.slice/{name}.service\n")
        if not in_container:
            self.path(f"/proc/{self._last_pid}/root").symlink_to("/")
        with self.path(f"/run/pids/{name}").open("a") as pids:
            pids.write(f"{self._last_pid}\n")
        return f"/proc/{self._last_pid}"

    def collect(self, *options: str) -> Files:
        """Run the script, and return the files in its archive."""
        text = self._below_root(collect_script_text()).replace("$EUID != 0", "0 != 0")
        text = re.sub(r"(?m)^export PATH=.*", f"export PATH={self.bin}", text)
        command = ["bash", "-s", f"192.0.2.9 50000 {self.address} 22", *options]
        result = subprocess.run(command, input=text.encode(), capture_output=True, timeout=60, check=False)
        assert result.returncode == 0, result.stderr
        self.stderr = result.stderr.decode()
        files = unpack_archive(result.stdout, "host", "host")
        return {path: content.replace(bytes(self.root), b"") for path, content in files.items()}

    def host_facts(self) -> HostFacts:
        return parse_host_facts(self.collect()["host.txt"].decode())

    def _below_root(self, text: str) -> str:
        return HOST_PATH.sub(f"{self.root}/", text)
