"""Which URL each application check requests before the change, and which one after it."""

from __future__ import annotations

from dataclasses import dataclass, replace

from etcd_renumber.model.addresses import Address
from etcd_renumber.model.check_url import Url, parse_url
from etcd_renumber.model.mapping import Mapping


@dataclass(frozen=True)
class ApplicationCheck:
    """An entry of `checks`. `before` is None for an address that need only answer at the end."""

    id: str
    before: Url | None
    after: Url


def application_checks(mapping: Mapping) -> list[ApplicationCheck]:
    """Return the checks of the mapping, in its order."""
    return [
        ApplicationCheck(f"check:{number}", *_before_and_after(parse_url(text), mapping))
        for number, text in enumerate(mapping.checks, start=1)
    ]


def _before_and_after(url: Url, mapping: Mapping) -> tuple[Url | None, Url]:
    host = url.host
    if isinstance(host, str) or host in kept_addresses(mapping):
        return url, url
    for old, new in mapping.all_moves().items():
        if host in (old, new):
            return replace(url, host=old), replace(url, host=new)
    # Such a URL may fail in the baseline, which would excuse it for the whole change.
    if any(host in network.new and host not in network.old for network in mapping.networks):
        return None, url
    return url, url


def kept_addresses(mapping: Mapping) -> set[Address]:
    """Return the old addresses that nodes still have after the change."""
    return {node.old for node in mapping.nodes if node.old and (node.stays or node.old_stays)}
