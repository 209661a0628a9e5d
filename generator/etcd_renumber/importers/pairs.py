"""Lines that say at each value what it is: `cp1 old=ADDRESS new=ADDRESS`, `name: cp1, old: ADDRESS`."""

from __future__ import annotations

import re

from etcd_renumber.importers.cells import NUMBER, addresses, is_address, is_name
from etcd_renumber.importers.clusters import is_cluster_title
from etcd_renumber.importers.columns import Grid
from etcd_renumber.importers.reading import Line, Reading
from etcd_renumber.importers.titled import read_grid
from etcd_renumber.importers.titles import is_title, meaning
from etcd_renumber.inputs import limits

PAIR = re.compile(r"(?:^|(?<=[\s,;|(\-]))([^\W\d][\w-]*)\s*[=:]\s*([^\s,;|)]+)")


def read(lines: list[Line], reading: Reading) -> bool:
    """Whether each address of a line has its word, an old or a new one among them; all lines with addresses then must."""
    said = {line.number: _said(line.text) for line in lines if addresses(line.text)}
    keys = {key for pairs in said.values() for key in pairs if addresses(pairs[key])}
    if not any(meaning(key, True) in ("old", "new") for key in keys):
        return False
    titles = tuple(dict.fromkeys(key for pairs in said.values() for key in pairs))
    limits.check_count(len(titles), limits.TABLE_COLUMNS, "different keys", reading.place)
    rows = []
    for line in lines:
        pairs = said.get(line.number)
        if pairs is None:
            reading.skip(line)
        elif len(addresses(" ".join(pairs.values()))) < len(addresses(line.text)):
            fact = f"not every address in this line is labelled as old or new: {line.text.strip()[:100]}"
            reading.refuse(fact, line.number, "write NAME old=ADDRESS new=ADDRESS", code="table-address-unlabelled")
        else:
            rows.append((line.number, tuple(pairs.get(title, "") for title in titles)))
    if rows:
        read_grid(Grid(titles, tuple(rows), "key"), reading)
    return True


def _is_key(word: str) -> bool:
    """A word for a name, an address or a cluster. `new-master1: ADDRESS` is a member and its address."""
    return is_title(word) or meaning(word, False) == "name" or is_cluster_title(word)


def _said(text: str) -> dict[str, str]:
    """The words of a line and what they say; the first word that says nothing is the name."""
    pairs = {match[1]: match[2] for match in PAIR.finditer(text) if _is_key(match[1])}
    left = PAIR.sub(lambda m: " " if m[1] in pairs else m[0], text)
    words = [word.rstrip(":") for word in re.split(r"[,;|\s()]+", left)]
    names = [word for word in words if is_name(word) and not is_address(word) and not NUMBER.fullmatch(word)]
    has_name = any(meaning(key, False) == "name" for key in pairs)
    return pairs if has_name or not names else {"name": names[0], **pairs} if len(names) == 1 else pairs
