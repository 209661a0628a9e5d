"""Reads lines in which each value has a key: `cp1 old=ADDRESS new=ADDRESS` or `name: cp1, old: ADDRESS`."""

from __future__ import annotations

import re

from etcd_renumber.importers.results import Line, TableBuilder
from etcd_renumber.importers.tables.cells import NUMBER, addresses_of, is_address, is_name
from etcd_renumber.importers.tables.clusters import is_cluster_title
from etcd_renumber.importers.tables.columns import Grid
from etcd_renumber.importers.tables.rows import read_grid
from etcd_renumber.importers.tables.titles import is_address_title, meaning_of
from etcd_renumber.inputs import limits

PAIR = re.compile(r"(?:^|(?<=[\s,;|(\-]))([^\W\d][\w-]*)\s*[=:]\s*([^\s,;|)]+)")


def read(lines: list[Line], builder: TableBuilder) -> bool:
    """Read the lines, and return true, if a key marks an old or a new address. Every address then needs a key."""
    pairs_by_line = {line.number: _parse_pairs(line.text) for line in lines if addresses_of(line.text)}
    keys = {key for pairs in pairs_by_line.values() for key in pairs if addresses_of(pairs[key])}
    if not any(meaning_of(key, True) in ("old", "new") for key in keys):
        return False
    titles = tuple(dict.fromkeys(key for pairs in pairs_by_line.values() for key in pairs))
    limits.check_count(len(titles), limits.TABLE_COLUMNS, "different keys", builder.place)
    rows = []
    for line in lines:
        pairs = pairs_by_line.get(line.number)
        if pairs is None:
            builder.skip(line)
        elif len(addresses_of(" ".join(pairs.values()))) < len(addresses_of(line.text)):
            fact = f"not every address in this line is labelled as old or new: {line.text.strip()[:100]}"
            builder.refuse(fact, line.number, "write NAME old=ADDRESS new=ADDRESS", code="table-address-unlabelled")
        else:
            rows.append((line.number, tuple(pairs.get(title, "") for title in titles)))
    if rows:
        read_grid(Grid(titles, tuple(rows), "key"), builder)
    return True


def _is_key(word: str) -> bool:
    """Return whether a word is the key of a name, an address or a cluster. `new-master1` is a name, not a key."""
    return is_address_title(word) or meaning_of(word, False) == "name" or is_cluster_title(word)


def _parse_pairs(text: str) -> dict[str, str]:
    """Return the keys and values of a line. If no key gives the name, a single word without a key is the name."""
    pairs = {match[1]: match[2] for match in PAIR.finditer(text) if _is_key(match[1])}
    rest = PAIR.sub(lambda m: " " if m[1] in pairs else m[0], text)
    words = [word.rstrip(":") for word in re.split(r"[,;|\s()]+", rest)]
    names = [word for word in words if is_name(word) and not is_address(word) and not NUMBER.fullmatch(word)]
    has_name = any(meaning_of(key, False) == "name" for key in pairs)
    if not has_name and len(names) == 1:
        return {"name": names[0], **pairs}
    return pairs
