"""Helpers for all checks: the mapping's address entries, the locations of problems, and lists in messages."""

from __future__ import annotations

from collections.abc import Iterable, Sequence
from dataclasses import dataclass
from pathlib import Path

from etcd_renumber.model.addresses import Address
from etcd_renumber.model.change import Facts
from etcd_renumber.model.mapping import Mapping, Member, Worker

API_KEY = "api_address"
MAX_LISTED_ITEMS = 5
RECOVER = "`etcd-renumber recover`"


@dataclass(frozen=True)
class AddressEntry:
    """A server, a worker or the API's address. `key` is its dotted key in the mapping, such as `workers.2`."""

    key: str
    name: str
    old: Address
    new: Address
    stays: bool = False

    @property
    def is_api(self) -> bool:
        """Whether this is the API's own address."""
        return self.key == API_KEY


def hosts_by_key(mapping: Mapping) -> dict[str, Sequence[Member | Worker]]:
    """Return the servers and the workers by the key that lists them."""
    return {"members": mapping.members, "control_plane": mapping.control_plane, "workers": mapping.workers}


def entries_of(mapping: Mapping) -> list[AddressEntry]:
    """Return the servers, the workers that have addresses, and the API's address."""
    entries = [
        AddressEntry(f"{kind}.{number}", host.name, host.old, host.new, host.stays)
        for kind, hosts in hosts_by_key(mapping).items()
        for number, host in enumerate(hosts)
        if host.old and host.new
    ]
    if api := mapping.api_address:
        entries.append(AddressEntry(API_KEY, "the API", api.old, api.new))
    return entries


def location_of(mapping: Mapping, key: str) -> tuple[str, str]:
    """Return the place and the key of a problem with this key of the mapping. A key that is absent has no line."""
    return mapping.places.get(key) or mapping.places.get("", ""), key


def host_facts_path(mapping: Mapping, host: str) -> str:
    """Return the path of this host's host.txt."""
    return str(mapping.facts / host / "host.txt")


def format_list(items: Iterable[object]) -> str:
    """Return the first few items and the number of the others, such as "a, b, c, d, e and 95 more"."""
    names = list(dict.fromkeys(map(str, items)))
    others = len(names) - MAX_LISTED_ITEMS
    return ", ".join(names[:MAX_LISTED_ITEMS]) + (f" and {others} more" if others > 0 else "")


def path_in_facts(facts: Facts, file: str) -> Path:
    """Return the path of a manifest or a service file in a member's facts."""
    return facts.folder / file if file in facts.unit_files else facts.folder / "manifests" / file
