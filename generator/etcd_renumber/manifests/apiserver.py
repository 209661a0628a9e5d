"""Rewrites and verifies --etcd-servers in the kube-apiserver.yaml of a cluster with external etcd.

The flag's value is replaced in the text, so all other bytes stay the same.
"""

from __future__ import annotations

import re
from collections.abc import Mapping

from etcd_renumber.manifests.static_pod import process_of_pod
from etcd_renumber.model.addresses import Address, addresses_in, url_of
from etcd_renumber.model.change import ApiManifests
from etcd_renumber.model.problem import Problem

FILE = "kube-apiserver.yaml"
SERVERS_FLAG = "--etcd-servers="
OVERRIDES_FLAG = "--etcd-servers-overrides="
# Example: --etcd-servers=https://192.0.2.1:2379,https://192.0.2.2:2379
SERVERS_ARGUMENT = re.compile(r"(?m)(?<![\w-])--etcd-servers=([^\s\"']+)")


def servers_of(text: str) -> list[str]:
    """Return the URLs in --etcd-servers, in order. The list is empty if the flag is missing."""
    values = [
        argument.removeprefix(SERVERS_FLAG)
        for argument in process_of_pod(text).argv
        if argument.startswith(SERVERS_FLAG)
    ]
    return [server for server in values[-1].split(",") if server] if values else []


def servers_in_flags(flags: Mapping[str, str]) -> list[str]:
    """Return the URLs in --etcd-servers of a kube-apiserver with these flags."""
    return [server for server in flags.get("etcd-servers", "").split(",") if server]


def address_of(server: str) -> Address | None:
    """Return the IP address in a URL, or None if it has a host name."""
    return url_of(server).address


def flags_of(text: str) -> dict[str, str]:
    """Return the flags of the form --name=value, by their names without dashes."""
    return dict(
        argument.removeprefix("--").split("=", 1)
        for argument in process_of_pod(text).argv
        if argument.startswith("--") and "=" in argument
    )


def rewrite_etcd_servers(text: str, moves: Mapping[Address, Address]) -> ApiManifests:
    """Return the manifest as it is, with the old and the new URLs, and with only the new URLs."""
    servers = servers_of(text)
    pairs = [(server, _rewrite_url(server, moves)) for server in servers]
    widened = _set_servers(text, [*servers, *(new for old, new in pairs if new != old)])
    switched = _set_servers(text, [new for _, new in pairs])
    return ApiManifests(text, widened, switched)


def _rewrite_url(server: str, moves: Mapping[Address, Address]) -> str:
    """Return the URL with the new address of its member. It stays the same if that address does not move."""
    address = address_of(server)
    new = moves.get(address) if address else None
    if new is None:
        return server
    port = url_of(server).port
    host = f"[{new}]" if new.version == 6 else str(new)
    return f"https://{host}:{port}" if port else f"https://{host}"


def _set_servers(text: str, servers: list[str]) -> str:
    """Return the manifest with these URLs in --etcd-servers, without duplicates."""
    value = ",".join(dict.fromkeys(servers))
    return SERVERS_ARGUMENT.sub(lambda match: match[0].replace(match[1], value), text, count=1)


def verify_etcd_servers(old: str, new: str, place: str) -> list[Problem]:
    """Check that only the value of --etcd-servers differs, and that the process gets the new value."""
    before = SERVERS_ARGUMENT.sub(SERVERS_FLAG, old)
    after = SERVERS_ARGUMENT.sub(SERVERS_FLAG, new)
    if (
        before != after
        or len(SERVERS_ARGUMENT.findall(old)) != 1
        or [servers_of(new)] != [value.split(",") for value in SERVERS_ARGUMENT.findall(new)]
    ):
        hint = (
            f"write {SERVERS_FLAG}URL,URL as a single argument of the kube-apiserver command, and only once in the file"
        )
        return [
            Problem(
                "the value of --etcd-servers cannot be rewritten without changing something else in the manifest",
                place,
                "etcd-servers",
                hint,
                code="etcd-servers-rewrite-unsafe",
            )
        ]
    return []


def find_addresses_outside_servers(text: str, addresses: set[Address]) -> list[tuple[Address, int]]:
    """Return (address, line) for each of these addresses that appears outside --etcd-servers."""
    return [(address, line) for address, line in addresses_in(SERVERS_ARGUMENT.sub("", text)) if address in addresses]
