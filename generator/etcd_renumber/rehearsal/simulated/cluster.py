"""A simulated control plane: hosts in namespaces, connected by bridges, each with a real etcd.

with SimulatedCluster([HostSpec("master1", manifests, ("192.0.2.1/24",)), ...], etcd=Path("folder")) as cluster:
    cluster.wait_healthy()
    with cluster.writer() as load:
        cluster["master1"].run(["bash", "/root/runbook/runbook.sh", "apply", "move"])
    assert load.lost() == []
"""

from __future__ import annotations

import subprocess
import time
from collections.abc import Iterator, Sequence
from contextlib import contextmanager
from functools import partial
from pathlib import Path

from etcd_renumber.model.problem import Problem, Refused
from etcd_renumber.rehearsal.lab.host_spec import HostSpec, Nic
from etcd_renumber.rehearsal.lab.load import WriteLoad, etcd_load
from etcd_renumber.rehearsal.lab.namespaces import Namespaces, create_outer_namespaces
from etcd_renumber.rehearsal.lab.network import connect_to_bridge, create_bridge, run_ip, set_link
from etcd_renumber.rehearsal.simulated import pki
from etcd_renumber.rehearsal.simulated.bootstrap import bootstrap_empty, bootstrap_from_snapshot
from etcd_renumber.rehearsal.simulated.host import SimulatedHost, create_host_namespaces
from etcd_renumber.rehearsal.simulated.host_files import write_host_files
from etcd_renumber.rehearsal.simulated.load_host import LoadHost


class SimulatedCluster:
    """The hosts by name. `etcd` is a folder with etcd, etcdctl and, from 3.5 on, etcdutl.

    `kind` is the type of the keys: EC keys are quick to generate, and kubeadm uses RSA. Clusters with the same
    `ca_set` share their CAs. Without `bootstrap`, the hosts get their files but start no process. With a `snapshot`,
    etcd starts with the data in that file.
    """

    def __init__(
        self,
        hosts: Sequence[HostSpec],
        etcd: Path,
        *,
        kind: pki.KeyType = "EC",
        ca_set: str = pki.DEFAULT_CA_SET,
        bootstrap: bool = True,
        bootstrap_timeout: float = 30,
        snapshot: Path | None = None,
    ) -> None:
        self.specs = tuple(hosts)
        self.etcd = etcd
        self.kind = kind
        self.ca_set = ca_set
        self.bootstrap = bootstrap
        self.bootstrap_timeout = bootstrap_timeout
        self.snapshot = snapshot
        self.networks = list(dict.fromkeys(nic.network for spec in hosts for nic in spec.nics))
        self.hosts: dict[str, SimulatedHost] = {}
        self.namespaces: list[Namespaces] = []
        self.loads: list[WriteLoad] = []

    def __enter__(self) -> SimulatedCluster:
        try:
            self._create_hosts()
            if self.bootstrap:
                self._bootstrap()
        except BaseException:
            self.close()
            raise
        return self

    def __exit__(self, *exception: object) -> None:
        self.close()

    def __getitem__(self, name: str) -> SimulatedHost:
        return self.hosts[name]

    @property
    def members(self) -> list[SimulatedHost]:
        """The hosts with an etcd."""
        return [host for host in self.hosts.values() if host.spec.etcd]

    def close(self) -> None:
        """End every process. The kernel then removes the mounts and the network devices."""
        for load in self.loads:
            load.stop()
        for namespaces in reversed(self.namespaces):
            namespaces.close()
        self.namespaces = []
        self.hosts = {}
        self.loads = []

    # -- hosts and network

    def _create_hosts(self) -> None:
        missing = [tool for tool in ("etcd", "etcdctl") if not (self.etcd / tool).exists()]
        if missing:
            facts = [f"the folder contains no {tool}" for tool in missing]
            raise Refused(*(Problem(fact, str(self.etcd), code="etcd-program-missing") for fact in facts))
        self.outer = create_outer_namespaces()
        self.namespaces.append(self.outer)
        for network in self.networks:
            create_bridge(self.outer, self._bridge_name(network))

        first, *others = self.networks
        client = self._create_host(HostSpec("writer", network=first, extra_nics=tuple(map(Nic, others))), 0)
        taken = [interface for spec in self.specs for nic in spec.nics for interface in nic.addresses]
        self.load_host = LoadHost(client.namespaces, self.networks, taken, self._send_to_loads)

        for number, spec in enumerate(self.specs, 1):
            self.hosts[spec.name] = host = self._create_host(spec, number)
            self._configure_network(host)
            write_host_files(host, self.kind, self.ca_set)

    def _create_host(self, spec: HostSpec, number: int) -> SimulatedHost:
        """Create a host whose devices are up but have no addresses."""
        namespaces = create_host_namespaces(self.outer, spec.name, self.etcd)
        self.namespaces.append(namespaces)
        for index, nic in enumerate(spec.nics):
            port = _port_name(number, index)
            connect_to_bridge(self.outer, self._bridge_name(nic.network), port, namespaces, f"eth{index}")
        return SimulatedHost(spec, namespaces)

    def _configure_network(self, host: SimulatedHost) -> None:
        host.on_address_added = partial(self.load_host.follow_new_address, host)
        host.on_address_removed = self.load_host.forget_address
        for index, nic in enumerate(host.spec.nics):
            device = f"eth{index}"
            for interface in nic.addresses:
                host.add_address(interface, device)
            if nic.gateway:
                family = ["-6"] if ":" in nic.gateway else []
                run_ip(host.namespaces, *family, "route", "add", "default", "via", nic.gateway, "dev", device)
        if host.spec.forwards:
            host.sysctl("net.ipv4.ip_forward", "1")
            host.sysctl("net.ipv6.conf.all.forwarding", "1")

    def cut(self, name: str, nic: int = 0) -> None:
        """Unplug a host's cable at the bridge."""
        set_link(self.outer, self._port_of(name, nic), up=False)

    def reconnect(self, name: str, nic: int = 0) -> None:
        """Plug the cable in again."""
        set_link(self.outer, self._port_of(name, nic), up=True)

    def _bridge_name(self, network: str) -> str:
        return f"net{self.networks.index(network)}"

    def _port_of(self, name: str, nic: int) -> str:
        return _port_name(1 + [spec.name for spec in self.specs].index(name), nic)

    # -- etcd

    def _bootstrap(self) -> None:
        """Bootstrap etcd, then let kubelet or systemd run it.

        kubeadm gives each member another `--initial-cluster`, because it lists only the members that had joined by
        then. So the members are first started with one complete list. Afterwards, etcd ignores that flag.
        """
        hosts = [host for host in self.hosts.values() if host.spec.manifests or host.spec.unit or host.spec.calls]
        # The fake systemd gets ready while etcd is bootstrapped.
        for host in hosts:
            host.start_systemd()
        member_flags = [host.spec.etcd for host in self.members if host.spec.etcd]
        initial_cluster = ",".join(f"{flags.get('name')}={flags.peer_url}" for flags in member_flags)
        if self.snapshot:
            bootstrap_from_snapshot(self.snapshot, self.members, initial_cluster)
        elif member_flags:
            bootstrap_empty(self.members, initial_cluster, lambda: self.wait_healthy(self.bootstrap_timeout))
        for host in hosts:
            host.install()
            if host.spec.unit:
                host.start_unit()
            if host.spec.manifests or host.spec.calls:
                host.start_kubelet(at_once=True)

    def wait_healthy(self, seconds: float = 60, names: Sequence[str] = ()) -> None:
        """Wait until all members, or the named ones, are healthy. Raises TimeoutError with their logs."""
        deadline = time.monotonic() + seconds
        waiting = [host for host in self.members if not names or host.name in names]
        while waiting := [host for host in waiting if not host.etcd_pid() or not host.healthy()]:
            if time.monotonic() > deadline:
                logs = ", ".join(map(_recent_logs_of, waiting))
                raise TimeoutError(f"timed out after {seconds:g} s waiting for etcd to be healthy: {logs}")
            time.sleep(0.1)

    # -- the load

    @contextmanager
    def writer(self, writers: int = 4, rate: float = 80) -> Iterator[WriteLoad]:
        """Write `rate` keys a second to etcd until the block ends. The load follows the members' addresses."""
        client = pki.etcd_client(self.kind, self.ca_set)
        source = self.load_host
        with etcd_load(source.namespaces, self.members, source.urls, client, writers, rate, self._api_path()) as load:
            self.loads.append(load)
            try:
                yield load
            finally:
                self.loads.remove(load)

    def _send_to_loads(self, command: str) -> None:
        for load in self.loads:
            load.send(command)

    def _api_path(self) -> str:
        """Return the path of the JSON gateway in this version of etcd."""
        output = subprocess.run([self.etcd / "etcd", "--version"], capture_output=True, text=True, check=True).stdout
        return "/v3beta" if "etcd Version: 3.3." in output else "/v3"


def _port_name(host_number: int, nic: int) -> str:
    return f"h{host_number}e{nic}"


def _recent_logs_of(host: SimulatedHost) -> str:
    path = host.path("/var/log/pods/etcd.log")
    etcd_log = path.read_text(errors="replace")[-2000:] if path.exists() else ""
    systemd_log = host.systemd.text if host.systemd else ""
    return f"{host.name}\n{etcd_log}\n{host.kubelet_log()[-2000:]}\n{systemd_log}"
