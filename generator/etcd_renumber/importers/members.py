"""A member as etcd lists it, to a row: its address is that of its one peer URL, and of nothing else."""

from __future__ import annotations

from dataclasses import dataclass
from ipaddress import ip_address
from urllib.parse import urlsplit

from etcd_renumber.importers.cells import is_name
from etcd_renumber.importers.reading import Reading, Row
from etcd_renumber.model.addresses import addresses_in
from etcd_renumber.model.change import Address


@dataclass(frozen=True)
class Listed:
    """One member of a list. `id` in the spelling that etcdctl's other commands take; `line` is 0 where it is not known."""

    line: int
    id: str
    name: str
    peers: tuple[str, ...]
    clients: tuple[str, ...] = ()
    is_learner: bool = False


def take(member: Listed, reading: Reading) -> None:
    """The member's row, or why it has none."""
    urls = " and ".join(member.peers) or "none"
    update = f"`etcdctl member update {member.id or 'ID'} --peer-urls=https://ADDRESS:2380`"
    if not member.name:
        fact = f"the member {member.id} (peer URL {urls}) has no name because it was added but has never started"
        hint = (
            f"start it, or remove it with `etcdctl member remove {member.id}`. Then try again with the new member list"
        )
        reading.refuse(fact, member.line, hint, code="member-not-started")
        return
    if not is_name(member.name):
        hint = "a name may contain at most 63 letters, digits, dots, hyphens and underscores"
        reading.refuse(f"{member.name} is not a valid member name", member.line, hint, code="invalid-name")
        return
    if len(member.peers) != 1:
        fact = f"{member.name} has {len(member.peers)} peer URLs ({urls}), but this tool requires exactly one"
        reading.refuse(
            fact,
            member.line,
            f"set a single peer URL with {update}, then try again with the new member list",
            code="several-peer-urls",
        )
        return
    host, address = _host(member.peers[0])
    if address is None:
        fact = f"the peer URL of {member.name} is {urls}, and {host} is not an IP address"
        if clients := _of(member.clients):
            fact += f". The address in its client URL ({', '.join(map(str, clients))}) is not used as a substitute"
        hint = (
            "if peers connect to this member by host name, change its address in DNS instead of using this tool. If "
            "they connect by IP address, write a CSV with the columns name, old and new"
        )
        reading.refuse(fact, member.line, hint, code="peer-url-host-name")
    elif address.is_loopback or address.is_unspecified:
        fact = (
            f"the peer URL of {member.name} is {urls}. Other members cannot connect to {host}, so it cannot be the "
            "old address"
        )
        told = f" (its client URL has {', '.join(map(str, _of(member.clients)))})" if _of(member.clients) else ""
        reading.refuse(
            fact,
            member.line,
            f"register the host's address{told} with {update}, then try again with the new member list",
            code="peer-url-unreachable",
        )
    else:
        if member.is_learner:
            reading.note(f"{member.name} is a learner. The runbook's health check fails if the cluster has a learner")
        reading.take(member.line, Row(member.name, address, None))


def _host(url: str) -> tuple[str, Address | None]:
    """The host of a URL, and the address that it is; every host's own for localhost."""
    try:
        host = urlsplit(url).hostname or url
    except ValueError:
        return url, None
    try:
        return host, ip_address("127.0.0.1" if host == "localhost" else host)
    except ValueError:
        return host, None


def _of(urls: tuple[str, ...]) -> list[Address]:
    return list(dict.fromkeys(address for url in urls for address, _ in addresses_in(url)))
