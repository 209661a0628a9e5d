"""Every key of mapping.yaml, with its type, default and description.

The reader, change.json and the JSON Schema all follow from these classes.
"""

from __future__ import annotations

from collections.abc import Mapping as Dict
from dataclasses import dataclass, field
from functools import cache, cached_property
from pathlib import Path
from typing import Annotated, Any, Literal

from pydantic import ConfigDict, Field, StrictBool, StrictInt, TypeAdapter, with_config
from typing_extensions import TypedDict

from etcd_renumber.model.addresses import Address
from etcd_renumber.model.check_url import CheckUrl
from etcd_renumber.model.mapping_keys import Section, key
from etcd_renumber.model.mapping_types import (
    NOT_EMPTY,
    RECOVERY_METHOD,
    Folder,
    FreeText,
    IpAddress,
    MethodName,
    Name,
    NodeName,
    OneLine,
    ReferenceId,
    SshTargets,
    Subnet,
)

OLD = "The IP address before the change."
NEW = "The IP address after the change."
STAYS = "true: the host keeps its address, and has no `new`."
OLD_STAYS = "true: the host keeps its old address in addition to the new one, for other services."
EARLIER = "For a recovery: further former addresses of the host that some files still contain."
SSH = "How to connect to the host: [USER@]HOST, or a list of such targets."
NODE = "The name of the Node, as `kubectl get nodes` shows it."
# The keys whose entries are in `Mapping.servers`.
SERVER_KEYS = ("members", "control_plane")


@dataclass(frozen=True)
class Member(Section):
    """An etcd member. `new` equals `old` if it stays."""

    name: Name = key("The value of `etcd --name`.")
    old: IpAddress = key(OLD)
    new: IpAddress = key(NEW)
    stays: StrictBool = key(STAYS, False, stored=True)
    ssh: SshTargets = key(SSH, (), stored=True)
    old_stays: StrictBool = key(OLD_STAYS, False)
    earlier: tuple[IpAddress, ...] = key(EARLIER, ())


@dataclass(frozen=True)
class ControlPlaneNode(Member):
    """A node that runs kube-apiserver, but no etcd. It has the same keys as a member."""

    name: NodeName = key(NODE)


@dataclass(frozen=True)
class Worker(Section):
    """A node without an etcd member. It has addresses only in a move of the whole cluster."""

    name: NodeName = key(NODE)
    calls: Name = key("The member whose old address is in kubelet.conf. Default: the first member that moves.", "")
    ssh: SshTargets = key(SSH, (), stored=True)
    old: IpAddress | None = key(OLD, None)
    new: IpAddress | None = key(NEW, None)
    stays: StrictBool = key(STAYS, False)
    old_stays: StrictBool = key(OLD_STAYS, False)
    earlier: tuple[IpAddress, ...] = key(EARLIER, ())


@dataclass(frozen=True)
class NameServer(Section):
    """A name server that the nodes use, and the one that replaces it."""

    old: IpAddress = key(OLD)
    new: IpAddress = key(NEW)


@dataclass(frozen=True)
class Network(Section):
    """An old subnet, the one that replaces it, and the gateway of the new one."""

    old: Subnet = key("The subnet before the change, such as 192.168.100.0/24.")
    new: Subnet = key("The subnet after the change. It gives the new addresses their prefix length.")
    gateway: IpAddress | None = key("The default gateway in the new subnet.", None)
    name_servers: tuple[NameServer, ...] = key("The name servers that change with this subnet.", ())


@dataclass(frozen=True)
class ApiAddress(Section):
    """The API's own address, which is no node's: a VIP, a load balancer or a public address."""

    old: IpAddress = key(OLD)
    new: IpAddress = key(NEW)


@dataclass(frozen=True)
class Apiserver(Section):
    """A host that runs kube-apiserver and connects to external etcd."""

    name: NodeName = key(NODE)
    address: IpAddress = key("The host's IP address, which does not change.")
    ssh: SshTargets = key(SSH, (), stored=True)
    calls_from: tuple[IpAddress, ...] = key("Other source addresses from which the host connects to etcd.", ())


@with_config(ConfigDict(extra="forbid"))
class Contacts(TypedDict, total=False):
    """Free text for the head of RUNBOOK.md."""

    operator: Annotated[FreeText, Field(description="Who runs the steps, with a phone number.")]
    decides: Annotated[FreeText, Field(description="Who decides on a rollback, with a phone number.")]
    on_call: Annotated[FreeText, Field(description="Who is on call, with a phone number.")]
    applications: Annotated[FreeText, Field(description="Who prepares and tests applications. Default: the operator.")]
    network: Annotated[FreeText, Field(description="Who changes firewalls and DNS. Default: the operator.")]


@dataclass(frozen=True)
class Mapping(Section):
    """The old and the new IP addresses of a cluster, and how to change them."""

    cluster: Name = key("The name of the cluster, and of its change folder.")
    change: Name = key("The ID of the change ticket.")
    members: Annotated[tuple[Member, ...], NOT_EMPTY] = key("The etcd members, in the order in which they are changed.")
    facts: Folder = key("The folder with the facts of the hosts, relative to this file.", Path("facts"), stored=False)
    method: MethodName = key(
        "rolling: changes one member at a time. The cluster stays available.\n"
        "bridge: makes the old addresses of the members work again with NAT, then changes one member at a time.\n"
        "restore: creates a new etcd cluster from one snapshot.\n"
        "recover: repairs all nodes of a cluster whose addresses have already changed.",
        "rolling",
        stored=True,
    )
    addresses: Literal["both", "replace"] = key(
        "both: each host has its old and its new address during the change.\n"
        "replace: a host never has both addresses at the same time. For the whole cluster, this is a cut-over.",
        "both",
        stored=True,
    )
    snapshots: Literal["one", "each", "none"] = key(
        "Where to take an etcd snapshot: one (on the first host), each (on every host) or none.", "one", stored=True
    )
    objects: Literal["list", "kubeadm", "all"] = key(
        "list: the runbook lists kubeadm's ConfigMaps that contain old addresses, and you update them.\n"
        "kubeadm: the runbook updates them.\n"
        "all: in a move of the whole cluster, it also rewrites the applications' objects that RUNBOOK.md lists.",
        "list",
        stored=True,
    )
    allow_references: tuple[ReferenceId, ...] = key(
        "The IDs of references to old addresses that stay as they are, and do not stop a move.", (), kw_only=True
    )
    accept_loss: StrictBool = key(
        "For a restore without quorum. true: the last acknowledged writes may be lost.", False, stored=True
    )
    bump_revision: Annotated[StrictInt, Field(ge=0)] = key(
        "For a restore: how much to increase etcd's revision. 0 leaves it unchanged.", 1_000_000_000, stored=True
    )
    tools: OneLine | None = key(
        "A directory on the hosts that contains etcdctl and etcdutl in the cluster's version.", None, stored=True
    )
    address_command: OneLine | None = key(
        "A command that run.sh runs instead of a manual address change: COMMAND HOST add|remove|replace OLD NEW.",
        None,
        stored=True,
    )
    hosts_file: StrictBool = key("true: the runbook replaces old addresses in /etc/hosts.", False, stored=True)
    endpoint: Name = key("The member whose old address is the controlPlaneEndpoint.", "")
    certificates: Literal["wide", "narrow"] = key(
        "wide: certificates keep the old addresses after the change.\nnarrow: a final phase removes them.", "wide"
    )
    contacts: Contacts = key("The people whom RUNBOOK.md names.", default_factory=dict, hash=False)
    reason: FreeText = key("Why the change is needed. Free text for RUNBOOK.md.", "", kw_only=True)
    window: FreeText = key("When the change takes place. Free text for RUNBOOK.md.", "")
    notes: FreeText = key("What else the reviewers need to know. Free text for RUNBOOK.md.", "")
    control_plane: tuple[ControlPlaneNode, ...] = key(
        "The control plane nodes that have no etcd member, in a move of the whole cluster or a recovery.",
        (),
        kw_only=True,
    )
    workers: tuple[Worker, ...] = key("The nodes that run neither etcd nor kube-apiserver.", ())
    apiservers: tuple[Apiserver, ...] | None = key(
        "The kube-apiserver hosts of a cluster with external etcd. [] means that no Kubernetes cluster uses this etcd.",
        None,
    )
    networks: tuple[Network, ...] = key("The subnets that change, with the gateway of each new one.", ())
    api_address: ApiAddress | None = key("The VIP, load balancer or public address of the API, if it changes.", None)
    host_network: Literal["manual", "auto"] = key(
        "manual: you or address_command add and remove the hosts' addresses.\n"
        "auto: the runbook changes the addresses, the gateway and the network configuration files.",
        "manual",
    )
    batch_size: Annotated[StrictInt, Field(ge=1)] | None = key("How many hosts run a step at the same time.", None)
    checks: tuple[CheckUrl, ...] = key("URLs of applications that must still answer: http, https or tcp.", ())

    # Not a key. The reader records `FILE:LINE:COLUMN` here for each path, such as `members.0.new`.
    places: Dict[str, str] = field(default_factory=dict, compare=False)

    @property
    def servers(self) -> tuple[Member, ...]:
        """The hosts whose manifests are part of the plan: the members, then the control plane nodes without one."""
        return (*self.members, *self.control_plane)

    @property
    def nodes(self) -> tuple[Member | Worker, ...]:
        """The servers, then the workers."""
        return (*self.servers, *self.workers)

    @property
    def moving_members(self) -> tuple[Member, ...]:
        """The members that get a new address, in the order in which they move."""
        return tuple(member for member in self.members if not member.stays)

    def moves(self) -> dict[Address, Address]:
        """Return the new address for each old one, of the servers that move, in the order of the mapping."""
        return {old: server.new for server in self.servers if not server.stays for old in (server.old, *server.earlier)}

    @property
    def recovers(self) -> bool:
        """Whether the nodes already have their new addresses, and the change repairs all of them."""
        return self.method == RECOVERY_METHOD

    @property
    def recovers_objects(self) -> bool:
        """Whether this is the last part of a recovery, which only rewrites the applications' objects."""
        return self.recovers and self.objects == "all"

    @property
    def moves_cluster(self) -> bool:
        """Whether the change covers the whole cluster, with its workers, the API's address and the pod network."""
        has_addresses = self.control_plane or any(worker.old for worker in self.workers)
        return bool(self.networks or self.api_address or has_addresses or self.host_network == "auto" or self.recovers)

    @property
    def cuts_over(self) -> bool:
        """Whether the nodes are shut down, and boot with their new addresses."""
        return self.addresses == "replace" and self.moves_cluster and not self.recovers

    @property
    def repairs(self) -> bool:
        """Whether the cluster's files change only after the old addresses are gone."""
        return self.recovers or self.cuts_over

    def all_moves(self) -> dict[Address, Address]:
        """Return the new address for each old one: of servers, of workers and of the API."""
        pairs = [(entry.old, entry.new) for entry in (*self.workers, self.api_address) if entry]
        pairs += [(address, worker.new) for worker in self.workers for address in worker.earlier]
        return {old: new for old, new in pairs if old and new and old != new} | self.moves()

    def name_server_moves(self) -> dict[Address, Address]:
        """Return the new name server for each old one."""
        return {server.old: server.new for network in self.networks for server in network.name_servers}

    def request_texts(self) -> dict[str, str]:
        """Return the requester's text for the first sheet of RUNBOOK.md, by key. It is empty if the key is missing."""
        contacts = {f"contacts.{role}": str(self.contacts.get(role, "")) for role in ("operator", "decides", "on_call")}
        return {"reason": self.reason, "window": self.window, "notes": self.notes, **contacts}

    def missing_request_keys(self) -> list[str]:
        """Return the keys without which RUNBOOK.md is a draft. A recovery is an emergency, and needs none."""
        return [] if self.recovers else [name for name, text in self.request_texts().items() if not text]

    def is_worker(self, host: str) -> bool:
        """Return whether this host is one of the workers."""
        return host in self._worker_names

    @cached_property
    def _worker_names(self) -> frozenset[str]:
        return frozenset(worker.name for worker in self.workers)

    def is_apiserver(self, host: str) -> bool:
        """Return whether this host is one of the API servers of external etcd."""
        return any(server.name == host for server in self.apiservers or ())

    def is_non_member(self, host: str) -> bool:
        """Return whether this host is a worker or an API server, and therefore has no etcd member."""
        return self.is_worker(host) or self.is_apiserver(host)


@cache
def adapter() -> TypeAdapter[Mapping]:
    """Return pydantic's validator and serializer. It is built on first use, so that `--help` does not wait for it."""
    return TypeAdapter(Mapping)


def to_json_data(mapping: Mapping) -> dict[str, Any]:
    """Return the mapping as change.json stores it."""
    return dict(adapter().dump_python(mapping, mode="json", exclude={"places"}))


def from_json_data(data: object) -> Mapping:
    """Return the mapping of a change.json of any release so far. Raises ValueError if it is not one."""
    return adapter().validate_python(data)
