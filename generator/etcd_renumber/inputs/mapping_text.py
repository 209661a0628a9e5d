"""Writes a commented mapping.yaml for `init` and `collect`. Values that are not known yet are marked with TODO."""

from __future__ import annotations

import json
import re
import textwrap
from collections.abc import Iterator
from collections.abc import Mapping as Dict
from dataclasses import dataclass, field
from pathlib import Path

from etcd_renumber.inputs.mapping_schema import SCHEMA_LINE
from etcd_renumber.methods import METHODS
from etcd_renumber.model.addresses import Address
from etcd_renumber.model.mapping import Mapping, Network
from etcd_renumber.model.mapping_keys import keys_of

# master-1, but not a word that some YAML parser reads as a switch or as null.
PLAIN_WORD = re.compile(r"(?!(?:y|n|yes|no|on|off|true|false|null)\Z)[A-Za-z][A-Za-z0-9-]*", re.IGNORECASE)
# 192.168.100.10 or 192.168.100.0/24
IPV4 = re.compile(r"[0-9]+(\.[0-9]+){3}(/[0-9]+)?")
WIDTH = 120
# These keys are written even if they have their default, so that the user sees the choice.
ALWAYS_WRITTEN = ("method", "addresses", "snapshots", "facts")
FREE_TEXT = """\
# Free text for the first sheet of RUNBOOK.md. Without it, the page is marked as a draft.
# reason: why the addresses must change
# window: Saturday, 22:00 to 23:00 UTC
# notes: the workloads, and what outside the cluster depends on these addresses
# contacts:
#   operator: name and phone number of the person who runs the steps
#   decides: name and phone number of the person who decides on a rollback
#   on_call: name and phone number of the person on call"""
HINTS = {
    "members": "If a member keeps its address, write: {name: NAME, old: ADDRESS, stays: true}",
    "workers": "If a worker keeps its address, write `stays: true` instead of `new:`.",
    "api_address": "If it stays the same, remove this key.",
}


@dataclass(frozen=True)
class DraftHost:
    """A member or a worker. `new` is None if it is not known, and equals `old` if the host keeps its address."""

    name: str
    old: Address | None = None
    new: Address | None = None
    ssh: str | tuple[str, ...] = ""
    comment: str = ""
    earlier: tuple[Address, ...] = ()


@dataclass(frozen=True)
class DraftAddress:
    """The API's address. `new` is None if it is not known."""

    old: Address
    new: Address | None = None


@dataclass(frozen=True)
class Draft:
    """What is known for a new mapping.

    `settings` has any keys that fit one line. `comments` has a sentence to write above a key, such as the reason for
    its value. `suggested_networks` are guesses, and are written as a comment. So are the keys in `as_comments`.
    """

    cluster: str
    change: str = ""
    members: tuple[DraftHost, ...] = ()
    workers: tuple[DraftHost, ...] = ()
    networks: tuple[Network, ...] = ()
    api_address: DraftAddress | None = None
    settings: Dict[str, str | bool | int | tuple[str, ...]] = field(default_factory=dict)
    comments: Dict[str, str] = field(default_factory=dict)
    suggested_networks: tuple[Network, ...] = ()
    as_comments: tuple[str, ...] = ()
    control_plane: tuple[DraftHost, ...] = ()


def mapping_text(draft: Draft) -> str:
    """Return the text of mapping.yaml. `plan` refuses it until every TODO has been filled in."""
    return "\n\n".join(_paragraphs(draft)) + "\n"


def cluster_name(folder: Path) -> str:
    """Return the default name of a cluster, which comes from the folder of its mapping."""
    return as_name(folder.resolve().name) or "cluster"


def as_name(text: str) -> str:
    """Return the text as a valid name, or "" if none of its characters is allowed in a name."""
    return re.sub(r"[^A-Za-z0-9._-]+", "-", text).strip("-._")[:63]


def _paragraphs(draft: Draft) -> Iterator[str]:
    keys = keys_of(Mapping)

    def paragraph(key: str, *lines: str) -> str:
        comments = (keys[key].description, HINTS.get(key, ""), _printable(draft.comments.get(key, "")))
        prefix = "# " if key in draft.as_comments else ""
        return "\n".join([*_comment("\n".join(comments)), *(textwrap.indent(line, prefix) for line in lines)])

    todo = "" if draft.change else " # TODO: the ID of the change ticket (letters, digits, dots, hyphens, underscores)"
    yield f"{SCHEMA_LINE}\ncluster: {_scalar(draft.cluster)}\nchange: {_scalar(draft.change)}{todo}"
    method = METHODS[str(draft.settings.get("method", keys["method"].default))]
    of_others = {key for other in METHODS.values() for key in other.keys} - {*method.keys}
    defaults = {key: keys[key].default for key in ALWAYS_WRITTEN if key not in of_others}
    for key, value in {**defaults, **draft.settings}.items():
        yield paragraph(key, f"{key}: {_scalar(value)}")
    yield FREE_TEXT
    if draft.networks:
        yield paragraph("networks", "networks:", *map(_network, draft.networks))
    elif draft.suggested_networks:
        advice = "The prefix lengths below are a guess. Check them and add the gateway before you remove the # signs."
        lines = [advice, "networks:", *map(_network, draft.suggested_networks)]
        yield paragraph("networks", *(f"# {line}" for line in lines))
    if api := draft.api_address:
        todo = "" if api.new else "  # TODO: new address"
        yield paragraph("api_address", f"api_address: {_braces(old=api.old, new=api.new)}{todo}")
    members = draft.members or tuple(DraftHost(f"master{number}") for number in (1, 2, 3))
    yield paragraph("members", "members:", *map(_host, members))
    if draft.control_plane:
        yield paragraph("control_plane", "control_plane:", *map(_host, draft.control_plane))
    if draft.workers:
        lines = [_host(worker, has_addresses=worker.old is not None) for worker in draft.workers]
        yield paragraph("workers", "workers:", *lines)


def _host(host: DraftHost, has_addresses: bool = True) -> str:
    addresses: dict[str, object] = {"old": host.old, "new": host.new} if has_addresses else {}
    if host.old and host.old == host.new:
        addresses = {"old": host.old, "stays": True}
    if host.earlier:
        addresses["earlier"] = host.earlier
    missing = " and ".join(f"{side} address" for side, value in addresses.items() if value is None)
    comment = "; ".join(filter(None, (missing and f"TODO: {missing}", _printable(host.comment))))
    entry = _braces(name=host.name, **addresses, **({"ssh": host.ssh} if host.ssh else {}))
    return f"  - {entry}  # {comment}" if comment else f"  - {entry}"


def _network(network: Network) -> str:
    if network.name_servers:
        lines = [
            f"  - old: {_scalar(network.old)}",
            f"new: {_scalar(network.new)}",
            *([f"gateway: {_scalar(network.gateway)}"] if network.gateway else []),
            "name_servers:  # a proposal: check that each new address will answer DNS queries",
            *(f"  - {_braces(old=server.old, new=server.new)}" for server in network.name_servers),
        ]
        return "\n    ".join(lines)
    if network.gateway:
        return f"  - {_braces(old=network.old, new=network.new, gateway=network.gateway)}"
    return f"  - {_braces(old=network.old, new=network.new)}  # add `gateway: ADDRESS` if the default route changes"


def _braces(**values: object) -> str:
    return "{" + ", ".join(f"{key}: {_scalar(value)}" for key, value in values.items()) + "}"


def _scalar(value: object) -> str:
    """Return a value as YAML. Text that a parser could misread, such as `on`, `007` or IPv6, is quoted."""
    if isinstance(value, bool | int):
        return json.dumps(value)
    if isinstance(value, tuple):
        return f"[{', '.join(map(_scalar, value))}]"
    text = "" if value is None else str(value)
    return text if not text or PLAIN_WORD.fullmatch(text) or IPV4.fullmatch(text) else json.dumps(text)


def _comment(text: str) -> list[str]:
    lines = (part for line in text.split("\n") for part in textwrap.wrap(line, WIDTH - 2, break_on_hyphens=False))
    return [f"# {line}" for line in lines]


def _printable(text: str) -> str:
    """Return text from a host in a form that cannot end a comment."""
    return "".join(character if character.isprintable() else " " for character in text)
