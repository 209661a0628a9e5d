"""The text of a mapping.yaml that `init` writes: what is known of the members, and what is still to be filled in."""

from __future__ import annotations

import json
import re
from collections.abc import Mapping
from pathlib import Path

from etcd_renumber.inputs.tables.reading import Row

NONE: Mapping[str, str] = {}
PLAIN = re.compile(r"(?!(?:y|n|yes|no|on|off|true|false|null)$)[A-Za-z][A-Za-z0-9-]*", re.IGNORECASE)
MAPPING = """\
# The change as its owner wants it: every member of the etcd cluster, its old and its new address.
cluster: {cluster}
change:  # TODO: the id of the change ticket: letters, digits, dot, dash, underscore
method: rolling  # one member after another, the cluster stays up; bridge: addresses have changed, quorum is gone
addresses: both  # a host has its old and its new address during the change; replace: never both
snapshots: one  # on the first host; each: on every one; none
facts: facts  # the folder beside this file: facts/MEMBER/manifests/, facts/MEMBER/pki/etcd/ca.crt
# For the page that people sign, in your own words:
# window: Saturday, 22:00 to 23:00 UTC
# contacts: {{decides: who decides on a rollback, on_call: whom to call}}

# In the order in which they are done. A member that keeps its address: {{name: NAME, old: ADDRESS, stays: true}}
members:
{members}
"""


def mapping_text(
    cluster: str, rows: tuple[Row, ...], ssh: Mapping[str, str] = NONE, has: Mapping[str, str] = NONE
) -> str:
    """A commented mapping.yaml. What is not known stays open, with TODO beside it, and `plan` refuses it as it is.

    `ssh` is where the member of a name answers, if that is not its old address; `has`, its further addresses.
    """
    lines = [
        _member(row.name, str(row.old), str(row.new or ""), ssh.get(row.name, ""), has.get(row.name, ""))
        for row in rows
    ]
    lines = lines or [_member(name, "", "") for name in ("master1", "master2", "master3")]
    return MAPPING.format(cluster=_scalar(cluster), members="\n".join(lines))


def cluster_name(folder: Path) -> str:
    """What a cluster is called where nobody says it: as the folder of its mapping."""
    return re.sub(r"[^A-Za-z0-9._-]+", "-", folder.resolve().name).strip("-._")[:63] or "cluster"


def _member(name: str, old: str, new: str, ssh: str = "", has: str = "") -> str:
    missing = " and ".join(what for what, value in (("old address", old), ("new address", new)) if not value)
    todo = f"  # TODO: {missing}" if missing else ""
    todo += f"; the host also has {has}" if todo and has else ""
    return f"  - {{name: {_scalar(name)}, old: {_scalar(old)}, new: {_scalar(new)}{', ssh: ' if ssh else ''}{_scalar(ssh)}}}{todo}"


def _scalar(text: str) -> str:
    """Plain where YAML reads it as this text, in double quotes else (`on`, `007`, IPv6)."""
    plain = PLAIN.fullmatch(text) or re.fullmatch(r"\d+\.\d+\.\d+\.\d+", text) or not text
    return text if plain else json.dumps(text)
