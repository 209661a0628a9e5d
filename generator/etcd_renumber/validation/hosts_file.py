"""Reads the entries of /etc/hosts from a host's facts."""

from __future__ import annotations

from functools import lru_cache

from etcd_renumber.model.about_host import AboutHost
from etcd_renumber.model.addresses import url_of
from etcd_renumber.model.change import Address
from etcd_renumber.model.fact_lines import address_or_none


def hosts_entries(about: AboutHost) -> dict[Address, set[str]]:
    """Return the names of each address in the host's /etc/hosts."""
    return _entries(next((file.lines for file in about.files if file.kind == "hosts"), ()))


def api_names_for(about: AboutHost, address: Address) -> list[str]:
    """Return the servers in the host's kubeconfigs that its /etc/hosts leads to this address."""
    names = hosts_entries(about).get(address, set())
    return sorted(names.intersection(url_of(server).host for _, server in about.servers))


@lru_cache(maxsize=16)  # many nodes have the same file
def _entries(lines: tuple[str, ...]) -> dict[Address, set[str]]:
    entries: dict[Address, set[str]] = {}
    for words in (line.lower().split() for line in lines):
        if words and (address := address_or_none(words[0])):
            entries.setdefault(address, set()).update(words[1:])
    return entries
