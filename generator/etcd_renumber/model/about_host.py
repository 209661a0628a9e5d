"""What a host said of itself when its facts were collected: host.txt."""

from __future__ import annotations

import re
from collections.abc import Iterable
from dataclasses import dataclass
from datetime import datetime, timezone
from ipaddress import IPv4Interface, IPv6Interface, ip_interface

from etcd_renumber.model.addresses import addresses_in
from etcd_renumber.model.etcd_on_host import Address

INTERFACE_NAME = re.compile(r"[A-Za-z0-9][A-Za-z0-9_.:-]{0,14}")


@dataclass(frozen=True)
class Link:
    """The prefix length and the interface with which `ip address` adds or deletes an address."""

    prefix: int
    interface: str


@dataclass(frozen=True)
class AboutHost:
    """`addresses`: interface address to whether it is leased. `resolves`: where its own name leads. `networks`: (address, file of
    the network configuration that has it). Sizes in KiB; 0 where nothing was said. `reached`: where ssh has arrived.
    `servers`: (kubeconfig, URL). `members`: (name, peer URL), as its etcd has them. `callers`: the clients of that etcd.
    `virtual`: (address, file) of keepalived."""

    collected: datetime | None = None
    kubelet: str = ""
    addresses: tuple[tuple[IPv4Interface | IPv6Interface, bool], ...] = ()
    resolves: str = ""
    has_ca_key: bool = True
    free: int = 0
    data: int = 0
    networks: tuple[tuple[str, str], ...] = ()
    etcd: str = ""
    reached: str = ""
    servers: tuple[tuple[str, str], ...] = ()
    members: tuple[tuple[str, str], ...] = ()
    callers: tuple[Address, ...] = ()
    virtual: tuple[tuple[str, str], ...] = ()
    interfaces: tuple[tuple[IPv4Interface | IPv6Interface, str], ...] = ()  # each address, with its interface's name


def about_host(text: str) -> AboutHost:
    """Lines that cannot be read count as missing: a host may say anything."""
    lines = [line.split("\t") for line in text.splitlines()]
    said = {words[0]: words[1:] for words in lines if len(words) > 1}
    sizes = [int(size) if size.isdecimal() and len(size) < 16 else 0 for size in (*said.get("space", ()), "", "")]
    return AboutHost(
        collected=_time(said.get("collected", [""])[0]),
        kubelet=said.get("kubelet", [""])[0].removeprefix("v"),
        addresses=tuple(_addresses(words[1:] for words in lines if words[0] == "address")),
        resolves=said.get("resolves", [""])[0],
        has_ca_key=said.get("ca-key") != ["elsewhere"],
        free=sizes[0],
        data=sizes[1],
        networks=_pairs(lines, "network"),
        etcd=said.get("etcd", [""])[0],
        reached=said.get("reached", [""])[0],
        servers=_pairs(lines, "server"),
        virtual=_pairs(lines, "virtual"),
        interfaces=tuple(
            (address, name)
            for text, name in _pairs(lines, "address")
            for address, _ in _addresses([[text]])
            if INTERFACE_NAME.fullmatch(name)
        ),
        members=_pairs(lines, "member"),
        callers=tuple(address for words in lines if words[0] == "caller" for address, _ in addresses_in(words[-1])),
    )


def _pairs(lines: list[list[str]], kind: str) -> tuple[tuple[str, str], ...]:
    return tuple((words[1], words[2]) for words in lines if words[0] == kind and len(words) > 2)


def _time(text: str) -> datetime | None:
    try:
        return datetime.strptime(text, "%Y-%m-%dT%H:%M:%SZ").replace(tzinfo=timezone.utc)
    except ValueError:
        return None


def _addresses(lines: Iterable[list[str]]) -> Iterable[tuple[IPv4Interface | IPv6Interface, bool]]:
    for words in lines:
        try:
            yield ip_interface(words[0]), words[-1] == "lease"
        except (ValueError, IndexError):
            continue
