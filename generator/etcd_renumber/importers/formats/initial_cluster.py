"""Reads the value of --initial-cluster: on its own, or in a manifest, a unit file or an environment file."""

from __future__ import annotations

import re

from etcd_renumber.importers.formats.etcdctl import ImportedMember, add_member
from etcd_renumber.importers.results import Line, TableBuilder

PART = r"[A-Za-z0-9][^\s=,\"']*=https?://[^\s,\"']+"
VALUE = rf"[\"']?({PART}(?:,{PART})*)"
FLAG = re.compile(rf"(?:--initial-cluster[= ]|ETCD_INITIAL_CLUSTER=|\binitial-cluster:\s*){VALUE}")
BARE = re.compile(rf"\s*(?!ETCD_|\w+URLs=){VALUE}[,\"']*\s*")
NOTE = (
    "the members were read from --initial-cluster, which etcd uses only when a member first starts. Compare them "
    "with the current members in `etcdctl member list`"
)


def read(lines: list[Line], builder: TableBuilder) -> bool:
    """Read the members, and return true, if the lines contain the flag. A repeated name has several peer URLs."""
    values = [(line, match[1]) for line in lines if (match := FLAG.search(line.text))]
    if not values and all(BARE.fullmatch(line.text) for line in lines):
        values = [(line, match[1]) for line in lines if (match := BARE.fullmatch(line.text))]
    for line, value in values:
        urls: dict[str, tuple[str, ...]] = {}
        for part in value.split(","):
            name, _, url = part.partition("=")
            urls[name] = (*urls.get(name, ()), url)
        for name, peers in urls.items():
            add_member(ImportedMember(line.number, "", name, peers), builder)
    if values:
        builder.note(NOTE)
    return bool(values)
