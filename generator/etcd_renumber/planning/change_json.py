"""Reads change.json, and validates its structure and its consistency before any value is used."""

from __future__ import annotations

import json
from collections import Counter
from collections.abc import Iterator
from contextlib import contextmanager
from functools import cache
from ipaddress import ip_address
from itertools import zip_longest
from typing import Annotated, Any, Literal

from pydantic import Field, StrictBool, StrictInt, StrictStr, TypeAdapter, ValidationError
from pydantic_core import ErrorDetails
from typing_extensions import NotRequired, TypedDict

from etcd_renumber.model.addresses import Address
from etcd_renumber.model.mapping import SERVER_KEYS, adapter
from etcd_renumber.model.mapping_types import InvalidValue, IpAddress, Name, NodeName, describe_value
from etcd_renumber.model.problem import Problem, Refused

HINT = "restore change.json from a copy of the reviewed folder, or render the folder again"
# In a plan of release 0.2.0, the host of a step that may run on any member.
ANY_HOST = "-"
# The type of pydantic's error for a key that the mapping does not declare.
UNKNOWN_KEY = "unexpected_keyword_argument"


class _Manifest(TypedDict):
    old: StrictStr
    old_sha256: StrictStr
    new_sha256: StrictStr
    path: NotRequired[StrictStr]


class _Server(TypedDict):
    old: IpAddress
    new: IpAddress
    manifests: dict[str, _Manifest]


class _Member(_Server):
    name: Name


class _ControlPlaneNode(_Server):
    name: NodeName


class _ApiManifests(TypedDict):
    old: StrictStr
    old_sha256: StrictStr
    widened_sha256: StrictStr
    switched_sha256: StrictStr


class _Step(TypedDict):
    line: StrictInt
    host: StrictStr
    kind: Literal["phase", "address"]
    phase: StrictStr
    action: Literal["", "add", "remove", "replace"]
    text: StrictStr
    command: NotRequired[StrictStr]
    manual: NotRequired[StrictBool]
    batch: NotRequired[StrictInt]
    stage: NotRequired[StrictStr]


class _Change(TypedDict):
    format: Literal[1]
    tool: dict[str, Any]
    mapping: dict[str, Any]
    ca_fingerprint: NotRequired[StrictStr]
    members: Annotated[list[_Member], Field(min_length=1)]
    control_plane: NotRequired[list[_ControlPlaneNode]]
    apiservers: NotRequired[dict[NodeName, _ApiManifests]]
    order: Annotated[list[_Step], Field(min_length=1)]


class _StoredHost(TypedDict):
    ssh: list[Any]
    old: NotRequired[StrictStr]
    new: NotRequired[StrictStr]


class _StoredMapping(TypedDict):
    """What mapping.yaml may omit or abbreviate, but change.json may not. The model checks the values."""

    method: Any
    members: list[_StoredHost]
    control_plane: NotRequired[list[_StoredHost]]
    workers: NotRequired[list[_StoredHost]]
    apiservers: NotRequired[list[_StoredHost]]


@cache
def _adapter(model: type) -> TypeAdapter[Any]:
    return TypeAdapter(model)


def read_change(text: str, place: str) -> tuple[dict[str, Any] | None, list[Problem]]:
    """Return the data of a change.json, or None and what is wrong with it."""
    try:
        data = json.loads(text)
        # An escape such as \ud83d gives an unpaired surrogate, which cannot be written to a file.
        json.dumps(data, ensure_ascii=False).encode()
    except UnicodeEncodeError as error:
        fact = f"{error.object[error.start]!a} is an incomplete Unicode character (an unpaired surrogate)"
        return None, [Problem(fact, place, hint=HINT, code="change-json-invalid")]
    except ValueError as error:
        return None, [Problem(str(error), place, hint=HINT, code="change-json-invalid")]
    except RecursionError:
        return None, [Problem("the JSON is nested too deeply", place, hint=HINT, code="change-json-too-deep")]
    problems = _check_schema(_adapter(_Change), data, place)
    if isinstance(data, dict) and isinstance(data.get("mapping"), dict):
        problems += _check_schema(adapter(), data["mapping"], place, "mapping")
    # Each further check relies on the previous ones.
    if not problems:
        problems = _check_schema(_adapter(_StoredMapping), data["mapping"], place, "mapping")
    if not problems:
        contradictions = (*_find_host_contradictions(data), *_find_step_contradictions(data))
        problems = [Problem(fact, place, key, HINT, code="change-json-inconsistent") for key, fact in contradictions]
    return (None if problems else data), problems


def _check_schema(model: TypeAdapter[Any], data: object, place: str, parent: str = "") -> list[Problem]:
    try:
        model.validate_python(data)
    except ValidationError as failure:
        # A later release may add keys.
        errors = [error for error in failure.errors() if error["type"] != UNKNOWN_KEY]
        return _problems_of(errors, place, parent)
    return []


def _problems_of(errors: list[ErrorDetails], place: str, parent: str) -> list[Problem]:
    problems = []
    for error in errors:
        cause = error.get("ctx", {}).get("error")
        is_address = isinstance(cause, InvalidValue) and cause.code == "address-not-ip"
        code = "change-json-invalid" if is_address else "change-json-schema"
        key = ".".join(map(str, (parent, *error["loc"]))).removeprefix(".")
        problems.append(Problem(str(cause or _describe_error(error)), place, key, HINT, code=code))
    return problems


def _describe_error(error: ErrorDetails) -> str:
    if error["type"] == "missing":
        return f"the key {error['loc'][-1]!r} is missing"
    if error["type"] == UNKNOWN_KEY:
        return f"this release does not have the key {error['loc'][-1]!r}"
    return f"found {describe_value(error['input'])}: {error['msg']}"


def _find_host_contradictions(change: dict[str, Any]) -> Iterator[tuple[str, str]]:
    """Yield a key and a message for each difference between the hosts of the plan and those of its mapping."""
    mapping = change["mapping"]
    for key in SERVER_KEYS:
        planned_hosts = map(_describe_member, change.get(key, ()))
        mapped_hosts = map(_describe_member, mapping.get(key, ()))
        for index, (planned, mapped) in enumerate(zip_longest(planned_hosts, mapped_hosts, fillvalue="no host")):
            if planned != mapped:
                yield f"{key}.{index}", f"the plan has {planned}, but its mapping has {mapped}"
        for index, host in enumerate(mapping.get(key, ())):
            if host.get("stays") and host["old"] != host["new"]:
                yield f"mapping.{key}.{index}.stays", f"{_describe_member(host)} has `stays`, but two addresses"

    for name, count in Counter(_hosts_of(change)).items():
        if count > 1:
            yield "mapping", f"the mapping has {count} hosts named {name}"

    with_manifest = change.get("apiservers", {}).keys()
    api_servers = {host["name"] for host in mapping.get("apiservers", [])}
    for name in sorted(api_servers - with_manifest):
        yield "apiservers", f"the mapping has the API server {name}, but the plan has no manifest for it"
    for name in sorted(with_manifest - api_servers):
        yield f"apiservers.{name}", f"the plan has a manifest for {name}, which is not an API server in its mapping"


def _describe_member(member: dict[str, Any]) -> str:
    return f"{member['name']} (old {member['old']}, new {member['new']})"


def _find_step_contradictions(change: dict[str, Any]) -> Iterator[tuple[str, str]]:
    """Yield a key and a message for each step with an unknown host or no work, and for the first wrong number."""
    hosts = {*_hosts_of(change), ANY_HOST}
    for index, step in enumerate(change["order"]):
        if step["host"] not in hosts:
            yield f"order.{index}.host", f"{describe_value(step['host'])} is not a host in the mapping"
        required, unused = ("phase", "action") if step["kind"] == "phase" else ("action", "phase")
        if not step[required]:
            yield f"order.{index}.{required}", f"a step of the kind {step['kind']} has an empty `{required}`"
        if step[unused]:
            fact = f"a step of the kind {step['kind']} has the {unused} {describe_value(step[unused])}"
            yield f"order.{index}.{unused}", fact

    for index, step in enumerate(change["order"]):
        if step["line"] != index + 1:
            yield f"order.{index}.line", f"step {index + 1} has the number {step['line']}"
            break


def _hosts_of(change: dict[str, Any]) -> list[str]:
    return [*(server["name"] for server in servers_in(change["mapping"])), *non_member_hosts_of(change)]


@contextmanager
def refuse_unusable_plan(place: str, key: str = "") -> Iterator[None]:
    """Turn any error in this block into Refused. The block plans or renders the content of a change.json.

    Planning and rendering rely on validation. It cannot be repeated, because change.json lacks most of the facts. An
    edited value can therefore cause an exception of any type.
    """
    try:
        yield
    except Refused as refused:
        facts = (f"{problem.place}: {problem.fact}".removeprefix(": ") for problem in refused.problems)
        raise Refused(*(_unusable_plan_error(fact, place, key) for fact in facts)) from None
    except ValidationError as failure:
        raise Refused(*_problems_of(failure.errors(), place, key)) from None
    except KeyError as error:
        raise Refused(_unusable_plan_error(f"the key {error} is missing", place, key)) from None
    except Exception as error:
        raise Refused(_unusable_plan_error(str(error) or repr(error), place, key)) from None


def _unusable_plan_error(reason: str, place: str, key: str) -> Problem:
    """Return the error for a change.json that has the right structure, but cannot be planned again."""
    return Problem(f"cannot use this change.json: {reason}", place, key, HINT, code="change-json-unusable")


def servers_in(data: dict[str, Any]) -> list[dict[str, Any]]:
    """Return the members and the other control plane nodes of a change.json, or of its mapping."""
    return [server for key in SERVER_KEYS for server in data.get(key, ())]


def non_member_hosts_of(change: dict[str, Any]) -> list[str]:
    """Return the names of the workers and the API servers, in the order of the mapping."""
    return [host["name"] for key in ("workers", "apiservers") for host in change["mapping"].get(key, [])]


def moves_of(change: dict[str, Any]) -> dict[Address, Address]:
    """Return the new address for each old one, of the servers that move."""
    pairs = ((ip_address(server["old"]), ip_address(server["new"])) for server in servers_in(change))
    return {old: new for old, new in pairs if old != new}
