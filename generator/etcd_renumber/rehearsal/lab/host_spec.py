"""The description of a lab host, and the command line flags of its programs."""

from __future__ import annotations

from collections.abc import Mapping
from dataclasses import dataclass, field

from etcd_renumber.manifests.static_pod import process_of_pod
from etcd_renumber.manifests.systemd_service import etcd_of_unit, unit_of
from etcd_renumber.model.etcd_config import Unit
from etcd_renumber.rehearsal.lab.addresses import strip_prefix


@dataclass(frozen=True)
class Nic:
    """A network device. `network` names a bridge. `addresses` are like "192.0.2.1/24".

    `gateway` creates a default route. The gateway need not exist: a management network whose default route leads
    nowhere is a common case.
    """

    network: str = "wire"
    addresses: tuple[str, ...] = ()
    gateway: str | None = None


@dataclass(frozen=True)
class HostSpec:
    """A host. `network`, `addresses` and `gateway` describe eth0. `extra_nics` are eth1, eth2 and so on.

    `manifests` are the files of /etc/kubernetes/manifests. Without any, this is a plain host, or a router if `forwards`
    is set. `unit_files` belong to an etcd that runs as a systemd service, by their names in the facts.

    `sans` are added to those that kubeadm puts in the certificates. `files` are further files, by path. `links` lead
    from a folder's path in a container to its path on the host, because simulated pods run in the host's root.

    `standalone` means a kubelet with static pods and no API. `endpoint` is the NAME:PORT in admin.conf; by default it
    is the host itself. `kubelet_server` is the HOST:PORT in a member's kubelet.conf, if that is not the member's own
    API server, as with kubeadm up to 1.32.

    `calls` makes the host a worker, and is the HOST:PORT in its kubelet.conf. A worker can have static pods too.
    """

    name: str
    manifests: Mapping[str, str] = field(default_factory=dict)
    addresses: tuple[str, ...] = ()
    network: str = "wire"
    gateway: str | None = None
    extra_nics: tuple[Nic, ...] = ()
    sans: tuple[str, ...] = ()
    files: Mapping[str, str] = field(default_factory=dict)
    links: Mapping[str, str] = field(default_factory=dict)
    forwards: bool = False
    endpoint: str = ""
    kubelet_server: str = ""
    calls: str = ""
    unit_files: Mapping[str, str] = field(default_factory=dict)
    standalone: bool = False

    @property
    def nics(self) -> tuple[Nic, ...]:
        """All network devices, eth0 first."""
        return (Nic(self.network, self.addresses, self.gateway), *self.extra_nics)

    @property
    def apiserver(self) -> Flags | None:
        """The flags of the host's kube-apiserver, if it has one."""
        processes = (process_of_pod(text) for text in self.manifests.values())
        return next((Flags(p.argv) for p in processes if p.name == "kube-apiserver"), None)

    @property
    def address(self) -> str:
        """The address in the manifests: etcd's, or else the API server's, or else the host's first one."""
        first = strip_prefix(self.addresses[0]) if self.addresses else ""
        advertised = self.apiserver.get("advertise-address") if self.apiserver else ""
        return (self.etcd.address if self.etcd else "") or advertised or first

    @property
    def unit(self) -> Unit | None:
        """The systemd service that runs etcd, if there is one."""
        return unit_of(self.unit_files, "")[0] if self.unit_files else None

    @property
    def etcd(self) -> Flags | None:
        """The flags of the host's etcd, if it has one."""
        return etcd_flags_of({}, self) if self.unit or "etcd.yaml" in self.manifests else None

    @property
    def etcd_files(self) -> Mapping[str, str]:
        """The paths of the files that define etcd's flags, by their names in the facts."""
        if self.unit:
            return self.unit.paths
        return {"etcd.yaml": "/etc/kubernetes/manifests/etcd.yaml"}


@dataclass(frozen=True)
class Flags:
    """A command line. If a flag is repeated, the last one counts, as in Go's flag package."""

    argv: tuple[str, ...]

    def get(self, flag: str, default: str = "") -> str:
        """Return the value of a flag. `flag` has no dashes."""
        result = default
        for argument, following in zip(self.argv, (*self.argv[1:], ""), strict=True):
            name, equals, value = argument.lstrip("-").partition("=")
            if argument.startswith("-") and name == flag:
                result = value if equals else following
        return result

    @property
    def data_dir(self) -> str:
        """etcd's data directory, with etcd's own default."""
        return self.get("data-dir", f"/{self.get('name', 'default')}.etcd")

    @property
    def peer_url(self) -> str:
        """etcd's first advertised peer URL."""
        return self.get("initial-advertise-peer-urls").split(",")[0]

    @property
    def client_port(self) -> int:
        """The port of etcd's first client URL."""
        return int(self.get("listen-client-urls", "https://127.0.0.1:2379").split(",")[0].rsplit(":", 1)[1])

    @property
    def address(self) -> str:
        """The address in the advertised peer URL, without brackets."""
        return self.peer_url.split("://", 1)[1].rsplit(":", 1)[0].strip("[]")


def etcd_flags_of(files: Mapping[str, str], spec: HostSpec) -> Flags:
    """Return etcd's flags from etcd.yaml, or from a service's files, whose variables count as flags.

    A file that is missing from `files` is taken from `spec`.
    """
    if not spec.unit:
        return Flags(process_of_pod(files.get("etcd.yaml") or spec.manifests["etcd.yaml"]).argv)
    etcd, problems = etcd_of_unit({**spec.unit_files, **files}, "")
    if etcd is None:
        raise ValueError("; ".join(p.fact for p in problems))
    return Flags(("etcd", *(f"--{name}={value}" for name, value in etcd.flags.items())))
