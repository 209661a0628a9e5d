"""The facts of a cluster whose nodes have booted with other addresses, as `recover` collects them."""

from __future__ import annotations

from collections.abc import Callable
from dataclasses import dataclass, field
from ipaddress import ip_address
from pathlib import Path

from etcd_renumber.cli.validated_change import load_validated_change
from etcd_renumber.inputs.collect import Files
from etcd_renumber.model.change import Change
from etcd_renumber.model.problem import Problem, Refused
from etcd_renumber.recovery.addresses import candidate_addresses
from etcd_renumber.recovery.applications import assess
from etcd_renumber.recovery.diagnosis import Diagnosis, diagnose
from etcd_renumber.recovery.folders import write_input
from etcd_renumber.recovery.history import History
from etcd_renumber.recovery.hosts import RecoverySurvey, SurveyedHost
from harness import scenario
from tests.support.cluster_facts import HAPROXY, KEEPALIVED, NODES, VIP, facts, file_facts, moved
from tests.support.etcd_services import SERVICE_LAYOUTS
from tests.support.etcd_services import service_facts as unit_facts

CLUSTER_CA = "A1" * 32
TIME = "2030-01-02T03:04:05Z"
API_QUERIES = ("nodes", "leases", "daemonsets", "kube-proxy", "kubeadm-config", "cluster-info")


@dataclass
class MovedCluster:
    """By default, every file has the addresses of NODES, every node is in 192.168.110.0/24, and the API is down.

    `present` replaces a node's address, and `configured` the one in all files.
    `extra_facts` adds lines to a node's host.txt.
    """

    names: tuple[str, ...] = ("master1", "worker1", "worker2")
    present: dict[str, str] = field(default_factory=dict)
    configured: dict[str, str] = field(default_factory=dict)
    extra_facts: dict[str, tuple[str, ...]] = field(default_factory=dict)
    edit: Callable[[str, str, str], str] = lambda node, path, text: text
    vip: str = ""
    is_up: bool = False
    etcd_service: bool = False

    @property
    def members(self) -> list[str]:
        return [name for name in self.names if name.startswith("master")]

    def address(self, name: str) -> str:
        return self.present.get(name, moved(NODES[name]))

    def in_files(self, name: str) -> str:
        return self.configured.get(name, NODES[name])

    def files(self, name: str) -> Files:
        texts = {"host.txt": self._host_text(name) + facts(*self.extra_facts.get(name, ()))}
        if name in self.members:
            members = [scenario.Host(member, self.in_files(member), self.address(member)) for member in self.members]
            host = members[self.members.index(name)]
            if self.etcd_service:
                member_files = unit_facts(SERVICE_LAYOUTS["Kubespray"], host, members)
            else:
                member_files = scenario.manifests(host, members, version="3.6")
            texts |= {
                f"manifests/{file}" if file.endswith(".yaml") else file: text for file, text in member_files.items()
            }
            texts["pki/etcd/ca.crt"] = (scenario.EXAMPLE_MANIFESTS.parent / "pki/etcd/ca.crt").read_text()
        return {path: self.edit(name, path, text).encode() for path, text in texts.items()}

    def at(self, target: str) -> Files:
        """Return the files of the node that has the address of this SSH target."""
        for name in self.names:
            if target.rpartition("@")[2] == self.address(name):
                return self.files(name)
        raise Refused(unreachable(target))

    def survey(self, *names: str) -> RecoverySurvey:
        return RecoverySurvey(
            tuple(SurveyedHost(f"admin@{self.address(name)}", self.files(name)) for name in names or self.names)
        )

    def diagnosis(self, *names: str) -> Diagnosis:
        survey = self.survey(*names)
        return diagnose(survey, {host.name: candidate_addresses(survey, host)[0] for host in survey.hosts}, None)

    def change(self, directory: Path) -> Change:
        return load_validated_change(write_input(directory, self.diagnosis()), None)[0]

    def _host_text(self, name: str) -> str:
        server = f"{self.vip}:8443" if self.vip else f"{self.in_files('master1')}:6443"
        text = facts(
            f"role | {'control-plane' if name in self.members else 'worker'}",
            f"node-name | {name}",
            f"host-name | {name}",
            f"configured-node-ip | {self.in_files(name)}",
            f"cluster-ca | {CLUSTER_CA}",
            f"ssh-key | ssh-ed25519 | AAAA{name}",
            f"address | {self.address(name)}/24 | eth0 | stays",
            "address | 10.244.0.1/24 | cni0 | stays",
            f"route | default via {self.address(name).rpartition('.')[0]}.1 dev eth0",
            f"server | /etc/kubernetes/kubelet.conf | https://{server}",
            "cni | flannel",
            "searched | files",
        )
        text += file_facts("hosts", "/etc/hosts", *(f"{self.in_files(node)} {node}" for node in self.names))
        return text + (self._member_text(name, server) if name in self.members else "")

    def _member_text(self, name: str, server: str) -> str:
        names = ", ".join(
            f"IP Address:{item}" for item in dict.fromkeys((NODES[name], "127.0.0.1", self.in_files(name)))
        )
        text = facts(*(f"certificate | /etc/kubernetes/pki/etcd/{item}.crt | {names}" for item in ("server", "peer")))
        kind = "member" if self.is_up else "stored-member"
        text += facts(*(f"{kind} | {item} | https://{self.in_files(item)}:2380" for item in self.members))
        if self.vip:
            backends = (f"server ... {self.in_files(item)}:6443 check" for item in self.members)
            text += file_facts("haproxy", HAPROXY, *backends) + file_facts("keepalived", KEEPALIVED, self.vip)
            text += facts(f"virtual | {self.vip} | {KEEPALIVED}")
        if not self.is_up:
            return text + facts("not-checked | api | The connection was refused")
        return text + facts(
            *(f"node | {item} | {self.in_files(item)} | True | worker |  | linux" for item in self.names),
            *(f"lease | {item} | {TIME}" for item in self.names),
            "searched | objects",
            f"leases-read | {TIME}",
            f"kube-proxy-server | https://{server}",
            *(f"checked | {query}" for query in API_QUERIES),
        )


def unreachable(target: str) -> Problem:
    return Problem("no route to host", target, code="ssh-failed")


def recovered(names: tuple[str, ...] = MovedCluster.names, **options: object) -> MovedCluster:
    """Return the same cluster after its recovery. Only the certificates still have the old addresses."""
    return MovedCluster(names, configured={name: moved(NODES[name]) for name in names}, is_up=True, **options)


# What the search finds in a cluster with applications, and what an earlier recovery has left on a host.
ENDPOINT = "reference | endpoint | Endpoints | endpoints | shop/db | /subsets/0/addresses/0/ip | 192.168.100.20 | -"
POOL = (
    "reference | metallb-pool | IPAddressPool | ipaddresspools.metallb.io | lb/front | /spec/addresses/0 | "
    "192.168.100.240-192.168.100.250 | Helm"
)
SERVICE = (
    "reference | service-address | Service | services | shop/web | /status/loadBalancer/ingress/0/ip | "
    "192.168.100.243 | -"
)
RECORDS = tuple(f"earlier-change | {name} | {NODES[name]} | {moved(NODES[name])}" for name in MovedCluster.names)


def plan_rewrite(directory: Path) -> Change:
    cluster = recovered(extra_facts={"master1": (*RECORDS, ENDPOINT, POOL, SERVICE)})
    assessment = assess(cluster.survey(), cluster.diagnosis(), (), History(), ())
    return load_validated_change(write_input(directory, assessment.diagnosis, assessment.mapping), None)[0]


def plan_vip_in_no_file(directory: Path) -> Change:
    survey = MovedCluster(
        ("master1",), vip=VIP, edit=lambda node, path, text: text.replace("keepalived", "other")
    ).survey()
    addresses = {host.name: candidate_addresses(survey, host)[0] for host in survey.hosts}
    diagnosis = diagnose(survey, addresses, ip_address(moved(VIP)))
    return load_validated_change(write_input(directory, diagnosis), None)[0]


WITH_VIP = MovedCluster(tuple(NODES), vip=VIP)
PLANS: dict[str, Callable[[Path], Change]] = {
    "recovery of one member and workers": MovedCluster(
        extra_facts={"worker1": ("server-tls-bootstrap | true", "name-server | 192.168.110.1")}
    ).change,
    "recovery of three members and a VIP": WITH_VIP.change,
    "recovery of a VIP that is in no file": plan_vip_in_no_file,
    "recovery of etcd as a service": MovedCluster(("master1",), etcd_service=True).change,
    "recovery of edited manifests and an earlier address": MovedCluster(
        edit=lambda node, path, text: text.replace("192.168.100.10", "192.168.105.10") if "manifests" in path else text
    ).change,
    "recovery of objects": plan_rewrite,
    "recovery of a worker": MovedCluster(present={"master1": NODES["master1"]}).change,
    "recovery after kubeadm init": MovedCluster(
        edit=lambda node, path, text: text.replace("192.168.100.10", "192.168.110.10") if "manifests" in path else text
    ).change,
}
