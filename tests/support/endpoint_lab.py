"""Lab nodes with keepalived and HAProxy, and a small TLS server in place of kube-apiserver. There is no Kubernetes."""

from __future__ import annotations

import json
import threading
from collections.abc import Iterator, Mapping, Sequence
from contextlib import closing, contextmanager
from dataclasses import dataclass, replace
from itertools import pairwise
from pathlib import Path

from etcd_renumber.artifacts.folder_writer import write_folder
from etcd_renumber.model.addresses import Address
from etcd_renumber.model.change import Change
from etcd_renumber.model.checksums import sha256
from etcd_renumber.model.mapping import ApiAddress
from etcd_renumber.model.nodes import ConfigFile, Node
from etcd_renumber.rehearsal.kubeadm import lab
from etcd_renumber.rehearsal.kubeadm.machine import Machine
from etcd_renumber.rehearsal.kubeadm.node_image import node_image
from etcd_renumber.rehearsal.lab.host_spec import HostSpec
from etcd_renumber.rehearsal.lab.process import CommandResult, RunningCommand
from etcd_renumber.render.change_folder import render
from harness.command_audit import undeclared_commands
from harness.versions import used_versions
from tests.support.pki import make_ca, make_leaf
from tests.support.whole_cluster import plan_move

HAPROXY = "/etc/haproxy/haproxy.cfg"
KEEPALIVED = "/etc/keepalived/keepalived.conf"
CHECK_SCRIPT = "/etc/keepalived/check_apiserver.sh"
PKI = "/etc/kubernetes/pki"
PORT = 8443
# The worker also has this address, from which it plays a client outside the cluster.
OUTSIDE = "192.168.100.200"

SERVER = f"""
import socketserver, ssl
context = ssl.SSLContext(ssl.PROTOCOL_TLS_SERVER)
context.load_cert_chain("{PKI}/api.crt", "{PKI}/api.key")
class Handler(socketserver.BaseRequestHandler):
    def handle(self):
        try:
            with context.wrap_socket(self.request, server_side=True) as stream:
                stream.recv(4096)
                stream.sendall(b"HTTP/1.0 200 OK\\r\\n\\r\\nok")
        except OSError:
            pass
socketserver.ThreadingTCPServer.allow_reuse_address = True
socketserver.ThreadingTCPServer(("", 6443), Handler).serve_forever()
"""
SERVICE = "[Service]\nExecStart=/usr/bin/python3 /etc/api.py\n"
# Connects ten times a second until /run/stop exists, then prints how many connections worked and how many failed.
CLIENT = f"""
import os, socket, ssl, sys, time
context = ssl.create_default_context(cafile="{PKI}/ca.crt")
counts = [0, 0]
while not os.path.exists("/run/stop"):
    try:
        plain = socket.create_connection((sys.argv[1], {PORT}), 3)
        with context.wrap_socket(plain, server_hostname=sys.argv[1]) as stream:
            stream.sendall(b"GET / HTTP/1.0\\r\\n\\r\\n")
            counts[not stream.recv(99).endswith(b"ok")] += 1
    except OSError:
        counts[1] += 1
    time.sleep(0.1)
print(*counts)
"""
# Waits on one connection, as a watch does. It exits with status 7 when that is reset.
WATCHER = f"""
import socket, sys
stream = socket.create_connection((sys.argv[1], {PORT}), source_address=(sys.argv[2], 0))
try:
    stream.recv(1)
except ConnectionResetError:
    sys.exit(7)
"""
# Runs a program as kubelet would run a static pod: in the host's network, with one path of the host mounted into it.
CONTAINER = """
root=/run/container-$1 source=$2 target=$3
mkdir -p "$root" && mount -t tmpfs none "$root" && cd "$root" || exit
mkdir -p usr proc dev tmp run old var/log/nginx var/lib/nginx etc ".${target%/*}"
cp -P /bin /sbin /lib* . && cp /etc/passwd /etc/group etc
if [[ -d $source ]]; then mkdir -p ".$target"; else touch ".$target"; fi
mount --bind /usr usr && mount --rbind /dev dev && mount -t proc none proc && mount --bind "$source" ".$target" || exit
cp /etc/hosts "$root.hosts" && touch etc/hosts && mount --bind "$root.hosts" etc/hosts || exit
pivot_root . old && umount -l /old && exec "${@:4}"
"""


@dataclass
class EndpointLab:
    change: Change
    machines: dict[str, Machine]

    @property
    def masters(self) -> list[str]:
        return [member.name for member in self.change.cluster.mapping.members]

    def start(self, name: str, *arguments: str) -> RunningCommand:
        return self.machines[name].start(["bash", "/root/change/runbook.sh", *arguments])

    def run(self, name: str, *arguments: str, expect: int = 0) -> CommandResult:
        """Run the runbook, and check its exit status and that its phase declares every command."""
        return self._checked(name, arguments, self.start(name, *arguments).wait(200), expect)

    def run_at_once(self, names: Sequence[str], *arguments: str) -> dict[str, CommandResult]:
        started = {name: self.start(name, *arguments) for name in names}
        return {name: self._checked(name, arguments, running.wait(200), 0) for name, running in started.items()}

    def _checked(self, name: str, arguments: tuple[str, ...], result: CommandResult, expect: int) -> CommandResult:
        print(result.text)
        assert result.exit == expect, result.text + self.machines[name].log("keepalived")
        assert undeclared_commands(self.change, name, arguments, result) == []
        return result

    def pretend_completed(self, phase: str) -> None:
        """Journal a phase that needs Kubernetes as complete on every node."""
        entry = {"at": "", "event": "end", "verb": "apply", "phase": phase, "exit": 0, "ms": 0}
        for machine in self.machines.values():
            with machine.path(f"{self.change.state_directory}/journal.jsonl").open("a") as journal:
                journal.write(json.dumps(entry, separators=(",", ":")) + "\n")

    def use_server(self, address: Address) -> None:
        """Point the kubeconfig of each control plane node to this address."""
        for name in self.masters:
            _write_kubeconfig(self.machines[name], str(address))

    def holders(self, vip: Address) -> list[str]:
        def has_vip(machine: Machine) -> bool:
            fields = Path(f"/proc/{machine.namespaces.pid}/net/fib_trie").read_text().split()
            return any(fields[n : n + 4] == [str(vip), "/32", "host", "LOCAL"] for n in range(len(fields)))

        return [name for name in self.masters if has_vip(self.machines[name])]

    def wait_for_holder(self, vip: Address, name: str) -> None:
        self.machines[name].wait_for(lambda: self.holders(vip) == [name], 40, f"only {name} has {vip}")

    def watch(self, vip: Address | str, source: Address | str) -> RunningCommand:
        """Open a connection from the worker that stays open."""
        worker = self.machines["worker1"]
        running = worker.start(["python3", "-c", WATCHER, str(vip), str(source)])
        connections = ["ss", "-Htn", "state", "established", "src", str(source), "dst", str(vip)]
        worker.wait_for(lambda: bool(worker.run_or_fail(connections)), 20, "the client is connected")
        return running

    @contextmanager
    def probing(self, *addresses: Address | str, may_fail: int = 0) -> Iterator[None]:
        """Check that connections from the worker to these addresses work throughout the block."""
        worker = self.machines["worker1"]
        worker.path("/run/stop").unlink(missing_ok=True)
        clients = [worker.start(["python3", "-c", CLIENT, str(address)]) for address in addresses]
        try:
            yield
        finally:
            worker.write_text("/run/stop", "")
        counts = [tuple(map(int, client.wait(20).out.split())) for client in clients]
        print("connections that worked and failed:", counts)
        assert all(worked > 0 and failed <= may_fail for worked, failed in counts), counts

    @contextmanager
    def never_two_holders(self, vip: Address) -> Iterator[None]:
        """Check that no two nodes have the VIP in two samples in a row. A handover can fall within one sample."""
        done, samples = threading.Event(), []

        def sample() -> None:
            while not done.wait(0.2):
                samples.append(len(self.holders(vip)))

        thread = threading.Thread(target=sample)
        thread.start()
        try:
            yield
        finally:
            done.set()
            thread.join()
        assert 1 in samples and max(map(min, pairwise(samples))) == 1, samples

    def reboot(self, *names: str) -> None:
        for name in names:
            self.machines[name].down()
        for name in names:
            self.machines[name].up()

    def texts(self, path: str) -> list[str]:
        return [self.machines[name].read_text(path) for name in self.masters]


def run_in_container(machine: Machine, source: str, target: str, *argv: str) -> None:
    """Start a program that sees the host's file or directory `source` as `target`."""
    unshare = ["unshare", "--mount", "--pid", "--fork", "bash", "/etc/container.sh"]
    machine.write_text("/etc/container.sh", CONTAINER)
    machine.run_or_fail(["systemd-run", *unshare, argv[0], source, target, *argv])
    machine.wait_for(lambda: len(machine.processes(argv[0])) > 1, 30, f"{argv[0]} runs")


def _write_kubeconfig(machine: Machine, server: str) -> None:
    lines = (f"server: https://{server}:{PORT}", f"client-certificate: {PKI}/node.crt", f"client-key: {PKI}/node.key")
    machine.write_text("/etc/kubernetes/kubelet.conf", "\n".join(lines) + "\n")


def _config_file(path: str, text: str) -> ConfigFile:
    return ConfigFile(Path(path).parent.name, path, sha256(text), tuple(text.splitlines()))


@contextmanager
def endpoint_lab(
    tmp: Path, files: Mapping[Node, Mapping[str, str]], vip: ApiAddress, in_containers: Sequence[str] = ()
) -> Iterator[EndpointLab]:
    """Boot these nodes with their files and both of their addresses. The last one is the worker.

    On the nodes `in_containers`, the test starts the programs itself.
    """
    nodes = [
        replace(node, files=tuple(_config_file(*file) for file in node_files.items()))
        for node, node_files in files.items()
    ]
    change = plan_move(tmp, nodes[:-1], nodes[-1:], api_address=vip if vip.old != vip.new else None)
    write_folder(tmp / "change", render(change), change.digest)
    addresses = {"127.0.0.1", vip.old, vip.new, *(address for node in nodes for address in (node.old, node.new))}
    ca = make_ca(tmp / "pki")
    make_leaf(tmp / "pki/api.crt", ca, names=", ".join(f"IP:{address}" for address in addresses))
    make_leaf(tmp / "pki/node.crt", ca, subject="/CN=system:node:worker1")

    used_versions.append("Debian 12")
    image = node_image(docker=False, report=lambda line: None)
    with closing(lab.create()) as namespaces:
        (namespaces.directory / "programs").mkdir()
        machines = {}
        for number, (node, node_files) in enumerate(files.items(), 1):
            is_worker = number == len(files)
            machine = machines[node.name] = Machine(HostSpec(node.name), namespaces, number, image.root, Path())
            for address in (node.old, node.new, *([OUTSIDE] if is_worker else [])):
                machine.add_address(f"{address}/24")
            for path, text in node_files.items():
                machine.write_text(path, text, 0o755 if path == CHECK_SCRIPT else 0o644)
            _write_kubeconfig(machine, "127.0.0.1" if is_worker else str(vip.old))
            machine.copy_in(tmp / "pki", PKI)
            machine.copy_in(tmp / "change" / ("workers" if is_worker else f"hosts/{node.name}"), "/root/change")
            machine.write_text("/etc/api.py", SERVER)
            nonlocal_bind = "ExecStartPre=/usr/sbin/sysctl -w net.ipv4.ip_nonlocal_bind=1\n"
            machine.write_text(
                "/etc/systemd/system/api.service", "[Unit]\nBefore=haproxy.service\n" + SERVICE + nonlocal_bind
            )
            machine.enable("api", "/etc/systemd/system")
            for program in {Path(path).parent.name for path in node_files} if node.name not in in_containers else ():
                machine.enable(program)
            machine.up()
        yield EndpointLab(change, machines)
