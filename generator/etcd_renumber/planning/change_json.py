"""Reads change.json, and validates its structure before any value is used."""

from __future__ import annotations

import json
from functools import cache
from ipaddress import ip_address
from typing import Annotated, Any, Literal

from pydantic import Field, StrictStr, TypeAdapter, ValidationError
from typing_extensions import NotRequired, TypedDict

from etcd_renumber.model.addresses import Address
from etcd_renumber.model.mapping import adapter
from etcd_renumber.model.mapping_types import InvalidValue, IpAddress, Name, NodeName
from etcd_renumber.model.problem import Problem

HINT = "render the folder again"


class _Manifest(TypedDict):
    old: StrictStr
    old_sha256: StrictStr
    new_sha256: StrictStr
    path: NotRequired[StrictStr]


class _Member(TypedDict):
    name: Name
    old: IpAddress
    new: IpAddress
    manifests: dict[str, _Manifest]


class _ApiManifests(TypedDict):
    old: StrictStr
    old_sha256: StrictStr
    widened_sha256: StrictStr
    switched_sha256: StrictStr


class _Step(TypedDict):
    line: Any
    host: Any
    kind: Any
    phase: Any
    action: Any


class _Mapping(TypedDict):
    """What mapping.yaml may omit, but change.json may not. The model checks the values."""

    method: Any


class _Change(TypedDict):
    format: Literal[1]
    tool: dict[str, Any]
    mapping: _Mapping
    members: Annotated[list[_Member], Field(min_length=1)]
    apiservers: NotRequired[dict[NodeName, _ApiManifests]]
    order: list[_Step]


@cache
def _adapter() -> TypeAdapter[_Change]:
    return TypeAdapter(_Change)


def read_change(text: str, place: str) -> tuple[dict[str, Any] | None, list[Problem]]:
    """Return the data of a change.json, or None and what is wrong with it."""
    try:
        data = json.loads(text)
    except ValueError as error:
        return None, [Problem(str(error), place, hint=HINT, code="change-json-invalid")]
    except RecursionError:
        return None, [Problem("the JSON is nested too deeply", place, hint=HINT, code="change-json-too-deep")]
    problems = _problems(_adapter(), data, place)
    if isinstance(data, dict) and isinstance(data.get("mapping"), dict):
        problems += _problems(adapter(), data["mapping"], place, "mapping")
    return (None if problems else data), problems


def _problems(model: TypeAdapter[Any], data: object, place: str, *parents: str) -> list[Problem]:
    try:
        model.validate_python(data)
    except ValidationError as failure:
        # A later release may add keys.
        errors = [error for error in failure.errors() if error["type"] != "unexpected_keyword_argument"]
    else:
        return []
    problems = []
    for error in errors:
        cause = error.get("ctx", {}).get("error")
        is_address = isinstance(cause, InvalidValue) and cause.code == "address-not-ip"
        code = "change-json-invalid" if is_address else "change-json-schema"
        key = ".".join(map(str, (*parents, *error["loc"])))
        problems.append(Problem(str(cause or error["msg"]), place, key, HINT, code=code))
    return problems


def non_member_hosts_of(change: dict[str, Any]) -> list[str]:
    """Return the names of the workers and the API servers, in the order of the mapping."""
    return [host["name"] for key in ("workers", "apiservers") for host in change["mapping"].get(key, [])]


def moves_of(change: dict[str, Any]) -> dict[Address, Address]:
    """Return the new address for each old one, of the members that move."""
    pairs = ((ip_address(member["old"]), ip_address(member["new"])) for member in change["members"])
    return {old: new for old, new in pairs if old != new}
