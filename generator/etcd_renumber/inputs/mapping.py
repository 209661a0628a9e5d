"""mapping.yaml and the facts folder to a Cluster. All that is wrong with either is said at once."""

from __future__ import annotations

import difflib
from dataclasses import replace
from ipaddress import ip_address
from pathlib import Path
from typing import Any

import jsonschema
from pydantic import TypeAdapter, ValidationError

from etcd_renumber.inputs import apiservers, located_yaml, unfit
from etcd_renumber.inputs.facts import facts_of, worker_facts
from etcd_renumber.inputs.workers import NAME, SSH, WORKERS, ssh_of, workers_of
from etcd_renumber.methods import METHODS
from etcd_renumber.model.change import ApiAddress, Cluster, Mapping, Member, Network, Problem, Worker
from etcd_renumber.model.errors import Refused

FILE = "mapping.yaml"
TEXT = {"type": "string", "minLength": 1}
SCHEMA: dict[str, Any] = {
    "type": "object",
    "required": ["cluster", "members"],
    "additionalProperties": False,
    "properties": {
        "cluster": {"type": "string", "pattern": NAME},
        "change": {"type": "string", "pattern": NAME},
        "method": {"enum": [*METHODS]},
        "addresses": {"enum": ["both", "replace"]},
        "facts": {"type": "string", "minLength": 1},
        "members": {
            "type": "array",
            "minItems": 1,
            "items": {
                "type": "object",
                "required": ["name"],
                "additionalProperties": False,
                "properties": {
                    "name": {"type": "string", "pattern": NAME},
                    "old": {"type": "string"},
                    "new": {"type": "string"},
                    "stays": {"type": "boolean"},
                    "old_stays": {"type": "boolean"},
                    "ssh": {"anyOf": [SSH, {"type": "array", "minItems": 1, "items": SSH}]},
                },
            },
        },
        "workers": WORKERS,
        "networks": {
            "type": "array",
            "items": {
                "type": "object",
                "additionalProperties": False,
                "properties": {"old": TEXT, "new": TEXT, "gateway": TEXT},
            },
        },
        "api_address": {"type": "object", "additionalProperties": False, "properties": {"old": TEXT, "new": TEXT}},
        "host_network": {"enum": ["manual", "auto"]},
        "batch_size": {"type": "integer", "minimum": 1},
        "apiservers": apiservers.APISERVERS,
        "snapshots": {"enum": ["one", "each", "none"]},
        "objects": {"enum": ["list", "kubeadm"]},
        "accept_loss": {"type": "boolean"},
        "bump_revision": {"type": "integer", "minimum": 0},
        "tools": {"type": ["string", "null"]},
        "address_command": {"type": ["string", "null"]},
        "hosts_file": {"type": "boolean"},
        "endpoint": {"type": "string", "pattern": NAME},
        "certificates": {"enum": ["wide", "narrow"]},
        "contacts": {
            "type": "object",
            "additionalProperties": False,
            "properties": {"decides": TEXT, "on_call": TEXT},
        },
        "window": TEXT,
        "notes": TEXT,
    },
}
KEPT = SCHEMA["properties"].keys() - {
    "cluster",
    "change",
    "facts",
    "members",
    "workers",
    "apiservers",
    "networks",
    "api_address",
}
# The code and the hint for each keyword of the schema that a value can fail.
SCHEMA_PROBLEMS = {
    "pattern": (
        "invalid-name",
        "use at most 63 letters, digits, dots, underscores and hyphens, and start with a letter or digit. "
        "A comma or = would break --initial-cluster, and a slash would break the folder name",
    ),
    "required": ("missing-key", "add the key. `etcd-renumber init DIR` writes a mapping with all required keys"),
    "anyOf": ("invalid-ssh-target", "write [USER@]HOST, or a list of such targets"),
    "enum": ("invalid-choice", "use one of the listed values"),
    "type": ("wrong-type", "use a value of that type. Put quotes around numbers and dates that are meant as text"),
    "minLength": ("empty-value", "write a value, or remove the key"),
    "minItems": ("empty-list", "add at least one entry"),
    "minimum": ("number-too-small", "use a number that is not below the minimum"),
}


def load(path: Path, method: str | None = None) -> Cluster:
    """The cluster that a mapping and its facts describe; `method` wins over the mapping's. Raises Refused, all at once."""
    cluster, problems = read(path, method)
    if problems:
        raise Refused(*problems)
    return cluster


def read(path: Path, method: str | None = None) -> tuple[Cluster, list[Problem]]:
    """The same, with what is wrong beside it; then it has no facts, and no members unless each has its addresses.

    Raises Refused where the mapping does not say whose facts there must be.
    """
    mapping, names, problems = _mapping(path, method)
    if not mapping.change and not any(p.key == "change" for p in problems):
        hint = (
            "write an ID after `change:`, for example the ticket number. It is used to name this change's directory "
            "on the hosts"
        )
        problems.append(
            Problem(
                "the change has no ID",
                mapping.places.get("change", mapping.places[""]),
                "change",
                hint,
                code="change-id-missing",
            )
        )
    facts, found = facts_of(mapping.facts, names, {a.name for a in (*mapping.workers, *(mapping.apiservers or ()))})
    of_apis, missing = apiservers.manifests_of(mapping) if mapping.facts.is_dir() else ({}, [])
    workers, unreadable = worker_facts(mapping)
    problems += [*found, *missing, *unreadable]
    return Cluster(mapping, {} if problems else facts, apiservers=of_apis, workers=workers), problems


def load_mapping(path: Path, method: str | None = None) -> Mapping:
    """mapping.yaml alone, whose change needs no id yet. Raises Refused with every problem, each with file, line and column."""
    mapping, _, problems = _mapping(path, method)
    if problems:
        raise Refused(*problems)
    return mapping


def _mapping(path: Path, method: str | None) -> tuple[Mapping, list[str], list[Problem]]:
    """The mapping without the keys that are wrong, the names of all its members, and what is wrong. `path` may be its folder."""
    path, data, places, problems = raw(path, method)
    problems += unfit.keys_of_others(data, places, path)
    wrong = {p.key.partition(".")[0] for p in problems}
    if not isinstance(data, dict) or "members" not in data or wrong & {"members", "facts", "apiservers"}:
        raise Refused(*problems)
    data = {key: value for key, value in data.items() if key not in wrong}
    problems += unfit.never_both(data, places, path)
    members = [_member(m, f"members.{n}", places, problems) for n, m in enumerate(data["members"])]
    mapping = Mapping(
        data.get("cluster", ""),
        data.get("change", ""),
        tuple(m for m in members if m is not None) if all(members) else (),
        path.parent / data.get("facts", "facts"),
        workers=_workers(data, members, places, problems),
        networks=_typed(tuple[Network, ...], data, "networks", places, problems) or (),
        api_address=_typed(ApiAddress, data, "api_address", places, problems),
        apiservers=apiservers.apiservers_of(data, places, problems),
        places=places,
        **{k: data[k] for k in KEPT if k in data},
    )
    return mapping, [m["name"] for m in data["members"]], problems


def _workers(
    data: dict[str, Any], members: list[Member | None], places: dict[str, str], problems: list[Problem]
) -> tuple[Worker, ...]:
    workers = list(workers_of(data, members))
    for number, given in enumerate(data.get("workers", [])):
        has_addresses = any(given.get(key) for key in ("old", "new", "stays", "old_stays"))
        if has_addresses and (one := _member(given, f"workers.{number}", places, problems)):
            workers[number] = replace(
                workers[number], old=one.old, new=one.new, stays=one.stays, old_stays=one.old_stays
            )
    return tuple(workers)


def _typed(kind: Any, data: dict[str, Any], key: str, places: dict[str, str], problems: list[Problem]) -> Any:
    try:
        return TypeAdapter(kind).validate_python(data[key]) if key in data else None
    except ValidationError as error:
        problems += [Problem(e["msg"], places[key], key, code="invalid-value") for e in error.errors()]
        return None


def raw(path: Path, method: str | None = None) -> tuple[Path, Any, dict[str, str], list[Problem]]:
    """(the file, its data, the place of each key, what has not the form of a mapping). New addresses may still be open."""
    path = path / FILE if path.is_dir() else path
    data, places, problems = located_yaml.read(path)
    data = _filled(data)
    if isinstance(data, dict) and method is not None:
        data = data | {"method": method}
    return path, data, places, problems + _shape(data, places, path)


def _filled(data: Any) -> Any:
    """Without the keys that have no value: `new:` with nothing behind it is as good as no such line."""
    if isinstance(data, dict):
        return {key: _filled(value) for key, value in data.items() if value is not None}
    return [_filled(value) for value in data] if isinstance(data, list) else data


def _shape(data: Any, places: dict[str, str], path: Path) -> list[Problem]:
    """Every place where the data is not what the schema says."""
    found = []
    for error in jsonschema.Draft202012Validator(SCHEMA).iter_errors(data):
        key = ".".join(str(p) for p in error.absolute_path)
        if error.validator == "additionalProperties":
            found += _unknown(error, key, places, path)
            continue
        code, hint = SCHEMA_PROBLEMS.get(str(error.validator), ("invalid-value", ""))
        if error.validator == "type" and not key:
            code = "not-a-mapping-file"
            hint = "this is not a mapping file. To create one from a table, run `etcd-renumber init DIR --from FILE`"
        text = error.message
        if error.validator in ("pattern", "anyOf"):  # their messages are about expressions and schemas
            text = f"{error.instance!r} is not a valid {'name' if error.validator == 'pattern' else 'SSH target'}"
        fact = text if len(text) < 200 else text[:120] + " … " + text[-60:]
        found.append(Problem(fact, places.get(key, str(path)), key, hint, code=code))
    return found


def _unknown(error: jsonschema.ValidationError, key: str, places: dict[str, str], path: Path) -> list[Problem]:
    known = list(error.schema["properties"])  # type: ignore[index]
    found = []
    for name in error.instance:  # type: ignore[union-attr]
        if name not in known:
            below = f"{key}.{name}" if key else str(name)
            near = difflib.get_close_matches(str(name), known, 1)
            hint = f"did you mean {near[0]}?" if near else f"known keys: {', '.join(known)}"
            found.append(
                Problem(f"unknown key {name}", places.get(below + ":key", str(path)), below, hint, code="unknown-key")
            )
    return found


def _member(data: dict[str, Any], key: str, places: dict[str, str], problems: list[Problem]) -> Member | None:
    """One line; its addresses are addresses, or a problem each."""
    stays = data.get("stays", False)
    missing = [side for side in (["old"] if stays else ["old", "new"]) if side not in data]
    if missing:
        place = places.get(f"{key}.{missing[0]}", places[key])
        hint = (
            "write the addresses after `old:` and `new:`. If the member keeps its address, write `stays: true` "
            "instead of `new:`"
        )
        fact = f"{data['name']} has no {' and no '.join(missing)} address"
        problems.append(Problem(fact, place, f"{key}.{missing[0]}", hint, code="member-address-missing"))
    if stays and "new" in data:
        fact = f"{data['name']} has both `stays: true` and a new address"
        problems.append(
            Problem(fact, places[f"{key}.new"], f"{key}.new", "remove one of them", code="stays-with-new-address")
        )
    old_stays = data.get("old_stays", False)
    if stays and old_stays:
        fact = f"{data['name']} has both `stays: true` and `old_stays: true`"
        hint = (
            "remove one of them. Use `stays` if the member keeps its address. Use `old_stays` if the member moves "
            "and the host keeps both addresses"
        )
        problems.append(
            Problem(fact, places[f"{key}.old_stays"], f"{key}.old_stays", hint, code="stays-with-old-stays")
        )
    found = {}
    for side in ("old", "new"):
        if side not in data:
            continue
        try:
            found[side] = ip_address(data[side])
        except ValueError:
            hint = "write only the IP address, without a prefix length, port or host name"
            problems.append(
                Problem(
                    f"{data[side]!r} is not an IP address",
                    places[f"{key}.{side}"],
                    f"{key}.{side}",
                    hint,
                    code="address-not-ip",
                )
            )
    if "old" not in found or (not stays and "new" not in found):
        return None
    return Member(
        data["name"],
        found["old"],
        found["old"] if stays else found["new"],
        stays,
        ssh_of(data),
        old_stays,
    )
