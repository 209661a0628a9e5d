"""Reads every output format of `etcdctl member list`, from etcd 2 to 3.7, and rejects `etcdctl endpoint status`."""

from __future__ import annotations

import json
import re
from dataclasses import dataclass
from ipaddress import ip_address
from typing import Any
from urllib.parse import urlsplit

from etcd_renumber.importers.results import Line, Row, TableBuilder
from etcd_renumber.importers.tables.cells import RULER, is_name
from etcd_renumber.importers.tables.values import mappings_of, texts_of
from etcd_renumber.model.addresses import Address, addresses_in

ID = r"[0-9A-Fa-f]{1,16}"
SIMPLE = re.compile(rf"\s*({ID}), (started|unstarted),(?: |$)")
TABLE = re.compile(rf"\s*\|\s*({ID})\s*\|\s*(started|unstarted)\s*\|")
TABLE_HEADER = re.compile(r"\s*\|\s*ID\s*\|\s*STATUS\s*\|")
ETCD2 = re.compile(rf"\s*({ID})(\[unstarted\])?: (?=(?:name|peerURLs)=)")
# A member ID has 64 bits.
DECIMAL = re.compile(r"[0-9]{1,20}")
FIELD = re.compile(r'\s*"(\w+)" : (.*)')
STATUS = re.compile(
    rf"\s*\S+:\d+, {ID}, \d+\.\d+\.\d+,|\s*\|?\s*ENDPOINT\s*\||\s*\"Endpoint\" : |\S+ is (un)?healthy: "
)
MEMBER_LIST_HINT = (
    "use the output of `etcdctl member list` instead. The formats simple, table, json and fields are supported"
)


def read(lines: list[Line], builder: TableBuilder) -> bool:
    """Read the lines, and return true, if they are output of etcdctl."""
    for line in lines:
        if STATUS.match(line.text):
            refuse_endpoint_status(builder, line.number)
            return True
    if any(FIELD.match(line.text) for line in lines):
        return _read_fields(lines, builder)
    if not any(form.match(line.text) for line in lines for form in (SIMPLE, TABLE, ETCD2)):
        return False
    for line in lines:
        member = _parse_line(line)
        if member:
            add_member(member, builder)
        elif addresses_in(line.text):
            fact = f"this line is not output of `etcdctl member list`: {line.text.strip()[:100]}"
            builder.refuse(
                fact, line.number, "remove the line, or paste only the member list", code="member-list-foreign-line"
            )
        elif not RULER.fullmatch(line.text) and not TABLE_HEADER.match(line.text):
            builder.skip(line)
    return True


def refuse_endpoint_status(builder: TableBuilder, line: int = 0) -> None:
    """Report that the input lists endpoints and IDs, but no member names."""
    fact = "this is the output of `etcdctl endpoint status` or `endpoint health`, which has no member names"
    builder.refuse(fact, line, MEMBER_LIST_HINT, code="endpoint-status-output")


def read_document(data: dict[str, Any], builder: TableBuilder) -> None:
    """Read the output of `-w json`, or the response of etcd's HTTP gateway or of /v2/members in etcd 2."""
    for entry in mappings_of(data["members"]):
        member_id = entry.get("ID", entry.get("id", ""))
        member = ImportedMember(
            0,
            _hex_id(member_id),
            str(entry.get("name") or ""),
            texts_of(entry.get("peerURLs")),
            texts_of(entry.get("clientURLs")),
            entry.get("isLearner") in (True, "true"),
        )
        add_member(member, builder)


def _parse_line(line: Line) -> ImportedMember | None:
    """Parse a line in the format simple or table, or in that of etcd 2. Return None for any other line."""
    if match := ETCD2.match(line.text):
        fields = dict(word.partition("=")[::2] for word in line.text[match.end() :].split())
        urls = [tuple(filter(None, fields.get(key, "").split(","))) for key in ("peerURLs", "clientURLs")]
        return ImportedMember(line.number, match[1], fields.get("name", ""), urls[0], urls[1])
    if SIMPLE.match(line.text):
        cells = re.split(r", |,$", line.text.strip())
    elif TABLE.match(line.text):
        cells = line.text.strip().strip("|").split("|")
    else:
        return None
    member_id, _, name, peers, clients, learner = [*(cell.strip() for cell in cells), "", "", "", ""][:6]
    urls = [tuple(url.strip() for url in cell.split(",") if url.strip()) for cell in (peers, clients)]
    return ImportedMember(line.number, member_id, name, urls[0], urls[1], learner == "true")


def _read_fields(lines: list[Line], builder: TableBuilder) -> bool:
    """Read the output of `-w fields`, which has one field per line. Each member starts with its "ID"."""
    members: list[tuple[int, list[tuple[str, str]]]] = []
    for line in lines:
        match = FIELD.match(line.text)
        if not match:
            if line.text.strip():
                builder.skip(line)
        elif match[1] == "ID":
            id_ = match[2].strip()
            number = int(id_) if DECIMAL.fullmatch(id_) else _unquote(id_)
            members.append((line.number, [(match[1], _hex_id(number))]))
        elif members:
            members[-1][1].append((match[1], _unquote(match[2])))
    for line_number, pairs in members:
        fields = dict(pairs)
        peers = tuple(value for key, value in pairs if key == "PeerURL")
        clients = tuple(value for key, value in pairs if key == "ClientURL")
        add_member(
            ImportedMember(
                line_number, fields["ID"], fields.get("Name", ""), peers, clients, fields.get("IsLearner") == "true"
            ),
            builder,
        )
    return bool(members)


def _hex_id(number: Any) -> str:
    """Return a member ID in hexadecimal, as etcdctl expects it.

    An integer is decimal, and so is a string of digits that is too long for a hexadecimal ID.
    """
    text = str(number)
    is_decimal = isinstance(number, int) or (len(text) > 16 and DECIMAL.fullmatch(text))
    return f"{int(text):x}" if is_decimal else text


def _unquote(text: str) -> str:
    """Remove Go's quotes from a value. For the values that etcd prints, they are the same as JSON's."""
    try:
        return str(json.loads(text)) if text.startswith('"') else text.strip()
    except ValueError:
        return text.strip('" ')


@dataclass(frozen=True)
class ImportedMember:
    """A member as etcd lists it. `id` is hexadecimal. `line` is 0 if it is not known."""

    line: int
    id: str
    name: str
    peers: tuple[str, ...]
    clients: tuple[str, ...] = ()
    is_learner: bool = False


def add_member(member: ImportedMember, builder: TableBuilder) -> None:
    """Record a member with the address of its only peer URL, or report why that is not possible."""
    urls = " and ".join(member.peers) or "none"
    update = f"`etcdctl member update {member.id or 'ID'} --peer-urls=https://ADDRESS:2380`"
    if not member.name:
        fact = f"the member {member.id} (peer URL {urls}) has no name because it was added but has never started"
        hint = (
            f"start it, or remove it with `etcdctl member remove {member.id}`. Then try again with the new member list"
        )
        builder.refuse(fact, member.line, hint, code="member-not-started")
        return
    if not is_name(member.name):
        hint = "a name may contain at most 63 letters, digits, dots, hyphens and underscores"
        builder.refuse(f"{member.name} is not a valid member name", member.line, hint, code="invalid-name")
        return
    if len(member.peers) != 1:
        fact = f"{member.name} has {len(member.peers)} peer URLs ({urls}), but this tool requires exactly one"
        builder.refuse(
            fact,
            member.line,
            f"set a single peer URL with {update}, then try again with the new member list",
            code="several-peer-urls",
        )
        return
    host, address = _parse_host(member.peers[0])
    if address is None:
        fact = f"the peer URL of {member.name} is {urls}, and {host} is not an IP address"
        if clients := _addresses_in_urls(member.clients):
            fact += f". The address in its client URL ({', '.join(map(str, clients))}) is not used as a substitute"
        hint = (
            "if peers connect to this member by host name, change its address in DNS instead of using this tool. If "
            "they connect by IP address, write a CSV with the columns name, old and new"
        )
        builder.refuse(fact, member.line, hint, code="peer-url-host-name")
    elif address.is_loopback or address.is_unspecified:
        fact = (
            f"the peer URL of {member.name} is {urls}. Other members cannot connect to {host}, so it cannot be the "
            "old address"
        )
        client_note = (
            f" (its client URL has {', '.join(map(str, _addresses_in_urls(member.clients)))})"
            if _addresses_in_urls(member.clients)
            else ""
        )
        builder.refuse(
            fact,
            member.line,
            f"register the host's address{client_note} with {update}, then try again with the new member list",
            code="peer-url-unreachable",
        )
    else:
        if member.is_learner:
            builder.note(f"{member.name} is a learner. The runbook's health check fails if the cluster has a learner")
        builder.add_row(member.line, Row(member.name, address, None))


def _parse_host(url: str) -> tuple[str, Address | None]:
    """Return the host of a URL, and its address if it is one. localhost counts as 127.0.0.1."""
    try:
        host = urlsplit(url).hostname or url
    except ValueError:
        return url, None
    try:
        return host, ip_address("127.0.0.1" if host == "localhost" else host)
    except ValueError:
        return host, None


def _addresses_in_urls(urls: tuple[str, ...]) -> list[Address]:
    return list(dict.fromkeys(address for url in urls for address, _ in addresses_in(url)))
