"""The types of the values in mapping.yaml. Each one validates a value, and describes it for the JSON Schema."""

from __future__ import annotations

import re
from collections.abc import Callable
from contextlib import suppress
from ipaddress import IPv4Network, IPv6Network, ip_address, ip_interface
from pathlib import Path
from typing import Annotated, Any

from pydantic import AfterValidator, PlainSerializer, PlainValidator, WithJsonSchema

from etcd_renumber.model.addresses import Address

RECOVERY_METHOD = "recover"
# The values of `method` in a mapping. methods/ has one `Method` for each.
METHOD_NAMES = ("rolling", "bridge", "restore", RECOVERY_METHOD)

# master-1.prod
NAME = re.compile(r"[A-Za-z0-9][A-Za-z0-9._-]{0,62}")
# ip-10-0-0-1.eu-west-1.compute.internal
NODE_NAME = re.compile(r"[A-Za-z0-9][A-Za-z0-9._-]{0,252}")
# admin@192.0.2.1
SSH_TARGET = re.compile(r"[A-Za-z0-9_][A-Za-z0-9@._:%-]{0,254}")
# object:deployments.apps/shop/report
REFERENCE_ID = re.compile(r"[a-z][a-z-]*(:[A-Za-z0-9._~/:@+=,-]+)?")
# A line break, or any other control character but the tab.
CONTROL_CHARACTER = re.compile(r"[\x00-\x08\x0a-\x1f\x7f-\x9f\u2028\u2029]")
# The interface in fe80::1%eth0
ZONE = re.compile(r"[A-Za-z0-9._-]{1,15}")


class InvalidValue(ValueError):
    """A value that its type does not accept. It becomes a problem with this code and hint."""

    def __init__(self, fact: str, hint: str, *, code: str) -> None:
        super().__init__(fact)
        self.hint = hint
        self.code = code


def describe_value(value: object) -> str:
    """Return a value for a message, in YAML's terms and shortened."""
    if isinstance(value, str):
        return repr(value if len(value) <= 100 else f"{value[:70]} … {value[-25:]}")
    if isinstance(value, bool | int):
        return str(value).lower()
    if isinstance(value, dict):
        return "a set of keys"
    if isinstance(value, list):
        return "a list"
    return "no value" if value is None else "a value of another type"


def invalid_choice_error(value: object, choices: str) -> InvalidValue:
    """Return the error for a value that is not one of those that its key allows."""
    return InvalidValue(
        f"expected {choices}, but found {describe_value(value)}", "use one of the listed values", code="invalid-choice"
    )


def _text(value: object) -> str:
    if isinstance(value, str):
        return value
    hint = "write a single value. Put quotes around text that starts with [ or {, contains `: `, or is true or false"
    raise InvalidValue(f"expected text, but found {describe_value(value)}", hint, code="wrong-type")


def _free_text(value: object) -> str:
    if text := _text(value):
        return text
    raise InvalidValue("the value is empty", "write a value, or remove the key", code="empty-value")


def _line(value: object) -> str:
    text = _text(value)
    if CONTROL_CHARACTER.search(text):
        hint = "write the value on one line. To wrap a long value, use `>` instead of `|`, and indent all lines equally"
        fact = f"{describe_value(text)} contains a line break or another control character"
        raise InvalidValue(fact, hint, code="value-not-one-line")
    return text


def _name(pattern: re.Pattern[str], length: int) -> Callable[[object], str]:
    def validate(value: object) -> str:
        if pattern.fullmatch(text := _text(value)):
            return text
        hint = (
            f"use at most {length} letters, digits, dots, underscores and hyphens, and start with a letter or digit. "
            "A comma or = would break --initial-cluster, and a slash would break the folder name"
        )
        raise InvalidValue(f"{describe_value(text)} is not a valid name", hint, code="invalid-name")

    return validate


def _method(value: object) -> str:
    if isinstance(value, str) and value in METHOD_NAMES:
        return value
    *first, last = map(repr, METHOD_NAMES)
    raise invalid_choice_error(value, f"{', '.join(first)} or {last}")


def _ssh_targets(value: object) -> tuple[str, ...]:
    targets: list[Any] = value if isinstance(value, list) else [value]
    for target in targets:
        if not isinstance(target, str) or not SSH_TARGET.fullmatch(target):
            hint = "write [USER@]HOST, or a list of such targets"
            raise InvalidValue(f"{describe_value(target)} is not a valid SSH target", hint, code="invalid-ssh-target")
    return tuple(targets)


def _reference_id(value: object) -> str:
    text = _text(value)
    if not REFERENCE_ID.fullmatch(text):
        hint = "copy the ID from RUNBOOK.md or from the message, such as object:deployments.apps/shop/report"
        raise InvalidValue(f"{describe_value(text)} is not the ID of a reference", hint, code="invalid-reference-id")
    return text


def _address(value: object) -> Address:
    text = _text(value)
    # Python accepts any text as the zone of an IPv6 address.
    _, has_zone, zone = text.partition("%")
    if not has_zone or ZONE.fullmatch(zone):
        with suppress(ValueError):
            return ip_address(text)
    hint = "write only the IP address, without a prefix length, port or host name"
    raise InvalidValue(f"{describe_value(text)} is not an IP address", hint, code="address-not-ip")


def _subnet(value: object) -> IPv4Network | IPv6Network:
    text = _text(value)
    hint = "write the subnet's address and prefix length, such as 192.168.110.0/24"
    if "/" in text and "%" not in text:
        with suppress(ValueError):
            given = ip_interface(text)
            if given.ip == given.network.network_address:
                return given.network
            hint = f"this is the address of a host. Its subnet is {given.network}"
    raise InvalidValue(f"{describe_value(text)} is not a subnet", hint, code="network-not-cidr")


def _entries(entries: tuple[Any, ...]) -> tuple[Any, ...]:
    if not entries:
        raise InvalidValue("the list is empty", "add at least one entry", code="empty-list")
    return entries


def _matching(pattern: re.Pattern[str]) -> dict[str, Any]:
    # An editor reads `change: 1042` as a number. This tool reads it as text.
    return {"type": ["string", "number"], "pattern": f"^{pattern.pattern}$"}


# pydantic 2.7 does not accept the classes str and list themselves as serializers.
AS_TEXT = PlainSerializer(lambda value: str(value), return_type=str)
TEXT_SCHEMA = WithJsonSchema({"type": "string", "minLength": 1})
NOT_EMPTY = AfterValidator(_entries)

Name = Annotated[str, PlainValidator(_name(NAME, 63)), WithJsonSchema(_matching(NAME))]
NodeName = Annotated[str, PlainValidator(_name(NODE_NAME, 253)), WithJsonSchema(_matching(NODE_NAME))]
ReferenceId = Annotated[str, PlainValidator(_reference_id), WithJsonSchema(_matching(REFERENCE_ID))]
MethodName = Annotated[str, PlainValidator(_method), WithJsonSchema({"enum": [*METHOD_NAMES]})]
OneLine = Annotated[str, PlainValidator(_line), WithJsonSchema({"type": "string"})]
FreeText = Annotated[str, PlainValidator(_free_text), WithJsonSchema({"type": ["string", "number"], "minLength": 1})]
Folder = Annotated[
    Path, PlainValidator(lambda value: Path(_line(_free_text(value)))), AS_TEXT, WithJsonSchema({"type": "string"})
]
IpAddress = Annotated[Address, PlainValidator(_address), AS_TEXT, TEXT_SCHEMA]
Subnet = Annotated[IPv4Network | IPv6Network, PlainValidator(_subnet), AS_TEXT, TEXT_SCHEMA]
SshTargets = Annotated[
    tuple[str, ...],
    PlainValidator(_ssh_targets),
    PlainSerializer(lambda targets: list(targets), return_type=list[str]),
    WithJsonSchema({"anyOf": [_matching(SSH_TARGET), {"type": "array", "items": _matching(SSH_TARGET)}]}),
]
