"""What can keep a node down, as its host.txt reports it. These facts need no running etcd or kubelet."""

from __future__ import annotations

import re
from collections.abc import Iterator
from dataclasses import dataclass

from etcd_renumber.model.addresses import Address
from etcd_renumber.model.fact_lines import FactLines, address_or_none, addresses_of

# Example: ssh-ed25519 AAAAC3Nza
SSH_KEY = re.compile(r"[a-z][a-z0-9@.-]* [A-Za-z0-9+/=]+")
# In place of a node's name.
API = "(api)"


@dataclass(frozen=True)
class Move:
    """An address that a change has replaced, or was to replace."""

    owner: str  # the name of a node, "(api)" or "(service)"
    old: Address
    new: Address


@dataclass(frozen=True)
class NodeState:
    """A field has its default if the host did not report it, as older releases do not."""

    kubelet_name: str = ""  # the name under which kubelet registers: --hostname-override, or else the host name
    configured_node_ips: tuple[Address, ...] = ()  # kubelet's --node-ip, even if kubelet is not running
    cluster_ca: str = ""  # the fingerprint of Kubernetes' CA
    etcd_ca: str = ""  # the fingerprint of the CA for connections between kube-apiserver and etcd
    ssh_keys: tuple[str, ...] = ()  # its public host keys, as known_hosts has them
    distribution: str = ""  # such as "K3s", on a host that kubeadm has not set up
    expired: tuple[tuple[str, str], ...] = ()  # (file, expiry date) of certificates and kubeconfigs
    is_reconnected: bool = False
    reconnect_addresses: tuple[Address, ...] = ()  # the old addresses that reconnect.sh has added to lo
    # (name, peer URL) in the database of an etcd that is down. A member can also appear with its earlier URLs.
    stored_members: tuple[tuple[str, str], ...] = ()
    earlier_changes: tuple[Move, ...] = ()  # from the folders in its state directory
    advertised: tuple[Address, ...] = ()  # of kube-apiserver, also in backups and in kubeadm's configuration


def parse_node_state(lines: FactLines) -> NodeState:
    """Read these facts from the lines of a host.txt."""
    node_ips = addresses_of(lines.value("configured-node-ip"))
    return NodeState(
        kubelet_name=(lines.value("hostname-override") or lines.value("host-name")).lower(),
        configured_node_ips=tuple(address for address in node_ips if not address.is_unspecified),
        cluster_ca=lines.value("cluster-ca"),
        etcd_ca=lines.value("etcd-ca"),
        ssh_keys=tuple(key for key in map(" ".join, lines.pairs("ssh-key")) if SSH_KEY.fullmatch(key)),
        distribution=lines.value("distribution"),
        expired=lines.pairs("expired"),
        is_reconnected=lines.value("reconnect") == "on",
        reconnect_addresses=addresses_of(" ".join(lines.values("reconnect-address"))),
        stored_members=lines.pairs("stored-member"),
        earlier_changes=tuple(_earlier_changes(lines)),
        advertised=addresses_of(" ".join(lines.values("advertised"))),
    )


def _earlier_changes(lines: FactLines) -> Iterator[Move]:
    for owner, *texts in lines.rows("earlier-change", 3):
        old, new = map(address_or_none, texts)
        if old and new and old.version == new.version:
            yield Move(owner, old, new)
