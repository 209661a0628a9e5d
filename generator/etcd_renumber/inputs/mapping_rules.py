"""Finds keys of the mapping that contradict each other, and addresses that are missing.

These rules read the plain data, so that they also apply if some values are invalid.
"""

from __future__ import annotations

from collections.abc import Iterator
from typing import Any

from etcd_renumber.inputs.mapping_form import place_of
from etcd_renumber.methods import METHODS
from etcd_renumber.model.mapping import SERVER_KEYS, Mapping
from etcd_renumber.model.mapping_keys import keys_of
from etcd_renumber.model.problem import Problem

Data = dict[str, Any]
Places = dict[str, str]


def check_method_keys(data: Data, places: Places) -> Iterator[Problem]:
    """Yield a problem for each key that has no effect with the mapping's method."""
    method = _value(data, "method")
    if not isinstance(method, str) or method not in METHODS:
        return
    for key in dict.fromkeys(key for other in METHODS.values() for key in other.keys):
        if key not in METHODS[method].keys and _value(data, key) != _value({}, key):
            fact = f"`{key}: {data[key]}` has no effect with `method: {method}`"
            owners = " or ".join(f"`method: {other.name}`" for other in METHODS.values() if key in other.keys)
            hint = f"remove the key: only {owners} uses it"
            yield Problem(fact, place_of(key, places), key, hint, code="key-of-other-method")


def check_old_stays(data: Data, places: Places) -> Iterator[Problem]:
    """Yield a problem for each host that is to keep its old address in a change that cannot allow it."""
    method = _value(data, "method")
    addresses = _value(data, "addresses")
    hint = (
        "remove `old_stays`, because the address is replaced while etcd is stopped. If other services need the old "
        "address, add it again afterwards"
    )
    if not METHODS[method].allows_both_addresses:
        setting = f"method: {method}"
    elif addresses != "both":
        setting = f"addresses: {addresses}"
    elif _value(data, "certificates") == "narrow":
        setting = "certificates: narrow"
        hint = "remove one of the two keys. `narrow` cannot yet detect which clients use an address that stays"
    else:
        return
    for path, host in _hosts_in(data):
        if host.get("old_stays"):
            fact = f"{host['name']} has `old_stays: true`, which cannot be combined with `{setting}`"
            key = f"{path}.old_stays"
            yield Problem(fact, place_of(key, places), key, hint, code="old-stays-conflict")


def check_stays(data: Data, places: Places) -> Iterator[Problem]:
    """Yield a problem for each host that has `stays: true` and a key of a host that moves."""
    for path, host in _hosts_in(data):
        if host.get("stays") and "new" in host:
            fact = f"{host['name']} has both `stays: true` and a new address"
            key = f"{path}.new"
            yield Problem(fact, place_of(key, places), key, "remove one of them", code="stays-with-new-address")
        if host.get("stays") and host.get("old_stays"):
            fact = f"{host['name']} has both `stays: true` and `old_stays: true`"
            key = f"{path}.old_stays"
            hint = (
                "remove one of them. Use `stays` if the host keeps its address. Use `old_stays` if the host moves "
                "and keeps both addresses"
            )
            yield Problem(fact, place_of(key, places), key, hint, code="stays-with-old-stays")


def check_missing_addresses(data: Data, places: Places) -> Iterator[Problem]:
    """Yield a problem for each entry whose `old` or `new` has not been filled in."""

    def missing(path: str, entry: Data, subject: str, noun: str, hint: str, code: str) -> Iterator[Problem]:
        required = ["old"] if entry.get("stays") else ["old", "new"]
        if sides := [side for side in required if side not in entry]:
            fact = f"{subject} has no {' and no '.join(sides)} {noun}"
            key = f"{path}.{sides[0]}"
            yield Problem(fact, place_of(key, places), key, hint, code=code)

    for path, host in _hosts_in(data):
        hint = (
            "write the addresses after `old:` and `new:`. If the host keeps its address, write `stays: true` instead "
            "of `new:`"
        )
        if path.startswith(SERVER_KEYS):
            yield from missing(path, host, host["name"], "address", hint, "member-address-missing")
        # A worker needs no addresses. But an empty `old:` or `new:` shows that they were meant to be filled in.
        elif any(host.get(key) or f"{path}.{key}:blank" in places for key in ("old", "new", "stays", "old_stays")):
            yield from missing(path, host, host["name"], "address", hint, "worker-address-missing")
    for number, network in enumerate(data.get("networks", ())):
        hint = "write the subnets after `old:` and `new:`, such as 192.168.110.0/24, or remove the entry"
        yield from missing(f"networks.{number}", network, "this network", "subnet", hint, "network-subnet-missing")
        for position, server in enumerate(network.get("name_servers", ())):
            path = f"networks.{number}.name_servers.{position}"
            hint = "write the addresses after `old:` and `new:`, or remove the entry"
            yield from missing(path, server, "this name server", "address", hint, "name-server-address-missing")
    if "api_address" in data:
        hint = "write the addresses after `old:` and `new:`. If the API keeps its address, remove `api_address`"
        yield from missing("api_address", data["api_address"], "api_address", "address", hint, "api-address-missing")


def _hosts_in(data: Data) -> Iterator[tuple[str, Data]]:
    """Yield the path and the entry of each server and worker."""
    for key in (*SERVER_KEYS, "workers"):
        yield from ((f"{key}.{number}", host) for number, host in enumerate(data.get(key, ())))


def _value(data: Data, key: str) -> Any:
    return data.get(key, keys_of(Mapping)[key].default)
