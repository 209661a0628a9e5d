"""Reads mapping.yaml and the facts folder. Every problem of both is reported at once."""

from __future__ import annotations

from collections.abc import Iterable
from dataclasses import dataclass, replace
from pathlib import Path
from typing import Any, get_type_hints

from pydantic import TypeAdapter, ValidationError

from etcd_renumber.inputs import located_yaml, mapping_form, mapping_rules
from etcd_renumber.inputs.facts import facts_of, read_apiserver_manifests, read_worker_facts
from etcd_renumber.model.change import Cluster
from etcd_renumber.model.mapping import SERVER_KEYS, Mapping, adapter
from etcd_renumber.model.problem import Problem, Refused

FILE = "mapping.yaml"
# `collect` runs before these are filled in. Other code reports them if they are missing.
FILLED_IN_LATER = ("change", "old", "new")
INVALID_ADDRESS = ("address-not-ip", "network-not-cidr")


@dataclass(frozen=True)
class _Document:
    """A mapping file as plain data. `mapping` is None unless every value is valid and present."""

    path: Path
    data: Any
    places: dict[str, str]
    mapping: Mapping | None
    form_problems: list[Problem]
    address_problems: list[Problem]


def load(path: Path, method: str | None = None) -> Cluster:
    """Return the cluster that a mapping and its facts describe. `method` overrides the mapping's. Raises Refused."""
    cluster, problems = read(path, method)
    if problems:
        raise Refused(*problems)
    return cluster


def read(path: Path, method: str | None = None) -> tuple[Cluster, list[Problem]]:
    """Return the cluster and its errors. With errors it has no facts, and no members unless all addresses are valid.

    Raises Refused if the mapping does not even show which hosts must have facts.
    """
    document = _read_document(path, method)
    mapping, problems = _build_mapping(document)
    if not mapping.change and not any(p.key == "change" for p in problems):
        hint = (
            "write an ID after `change:`, for example the ticket number. It is used to name this change's directory "
            "on the hosts"
        )
        place = mapping_form.place_of("change", mapping.places)
        problems.append(Problem("the change has no ID", place, "change", hint, code="change-id-missing"))
    others = [*_names(document, "workers"), *_names(document, "apiservers")]
    facts, fact_problems = facts_of(
        mapping.facts, _names(document, "members"), others, _names(document, "control_plane")
    )
    api_manifests, missing = read_apiserver_manifests(mapping) if mapping.facts.is_dir() else ({}, [])
    workers, unreadable = read_worker_facts(mapping)
    problems += [*fact_problems, *missing, *unreadable]
    return Cluster(mapping, {} if problems else facts, apiservers=api_manifests, workers=workers), problems


def load_mapping(path: Path, method: str | None = None) -> Mapping:
    """Return the mapping without its facts. It needs no change ID yet. Raises Refused with every problem."""
    mapping, problems = _build_mapping(_read_document(path, method))
    if problems:
        raise Refused(*problems)
    return mapping


def read_plain_mapping(path: Path, method: str | None = None) -> tuple[Path, Any, dict[str, str], list[Problem]]:
    """Return the file, its plain data, the place of each key, and the problems of its form.

    Addresses are not checked, and may be missing. Keys without a value are left out.
    """
    document = _read_document(path, method)
    return document.path, document.data, document.places, document.form_problems


def _read_document(path: Path, method: str | None) -> _Document:
    """Read a mapping file, or the one in a folder, and validate it."""
    path = path / FILE if path.is_dir() else path
    data, places, problems = located_yaml.read(path)
    mapping_form.check_counts(data, places)
    data, key_problems = mapping_form.normalize_data(data, places)
    key_problems += mapping_form.check_ssh_ports(data, places)
    if isinstance(data, dict) and method is not None:
        data = data | {"method": method}
        places = places | {"method": "--method"}
    mapping = None
    errors = []
    try:
        mapping = adapter().validate_python(_with_new_addresses(data))
    except ValidationError as failure:
        errors = [e for e in failure.errors() if e["type"] != "missing" or e["loc"][-1] not in FILLED_IN_LATER]
    value_problems = [mapping_form.problem_of(error, places) for error in errors]
    # The `new` of a host that stays is a copy of its `old`, whose problem is reported already.
    value_problems = [
        p for p in value_problems if not p.key.endswith(".new") or (p.key in places and f"{p.key}:blank" not in places)
    ]
    problems += key_problems + [p for p in value_problems if p.code not in INVALID_ADDRESS]
    return _Document(path, data, places, mapping, problems, [p for p in value_problems if p.code in INVALID_ADDRESS])


def _build_mapping(document: _Document) -> tuple[Mapping, list[Problem]]:
    """Return the mapping without the keys that are wrong, and every problem."""
    data = document.data
    places = document.places
    if not isinstance(data, dict):
        raise Refused(*document.form_problems)
    problems = [*document.form_problems, *mapping_rules.check_method_keys(data, places)]
    wrong = _top_keys(problems)
    if "members" not in data or wrong & {*SERVER_KEYS, "facts", "apiservers"}:
        raise Refused(*problems, *document.address_problems)
    data = {key: value for key, value in data.items() if key not in wrong}
    incomplete = [*mapping_rules.check_missing_addresses(data, places), *document.address_problems]
    problems += [*mapping_rules.check_old_stays(data, places), *mapping_rules.check_stays(data, places), *incomplete]
    mapping = document.mapping
    if mapping is None or problems:
        # Rules that compare addresses would report errors that only follow from the missing ones.
        left_out = _top_keys(incomplete) | ({"members"} if incomplete else set())
        mapping = _partial_mapping({key: value for key, value in data.items() if key not in left_out})
    first = next((member.name for member in mapping.members if not member.stays), "")
    workers = tuple(replace(worker, calls=worker.calls or first) for worker in mapping.workers)
    return replace(mapping, facts=document.path.parent / mapping.facts, workers=workers, places=places), problems


def _partial_mapping(data: dict[str, Any]) -> Mapping:
    """Return a mapping with these keys, even if required ones are missing."""
    types = get_type_hints(Mapping, include_extras=True)
    values = {key: TypeAdapter(types[key]).validate_python(value) for key, value in _with_new_addresses(data).items()}
    return replace(Mapping("", "", ()), **values)


def _with_new_addresses(data: Any) -> Any:
    """Return the data with `new` set to `old` for each host that stays."""
    if isinstance(data, list):
        return [_with_new_addresses(entry) if isinstance(entry, dict) else entry for entry in data]
    if not isinstance(data, dict):
        return data
    if data.get("stays") is True and "old" in data:
        return {"new": data["old"], **data}
    return data | {key: _with_new_addresses(data[key]) for key in (*SERVER_KEYS, "workers") if key in data}


def _names(document: _Document, key: str) -> list[str]:
    """Return the names in a list of hosts, or none if the list has the wrong form."""
    if key in _top_keys(document.form_problems):
        return []
    return [host["name"] for host in document.data.get(key, ())]


def _top_keys(problems: Iterable[Problem]) -> set[str]:
    return {problem.key.partition(".")[0] for problem in problems}
