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
# List every member of the etcd cluster with its old and its new IP address.
cluster: {cluster}
change:  # TODO: the ID of the change ticket (letters, digits, dots, hyphens, underscores)

# rolling: changes one member at a time. The cluster stays available.
# bridge: recovers a cluster that has lost quorum because its addresses have already changed.
method: rolling

# both: each host has its old and its new address during the change.
# replace: a host never has both addresses at the same time.
addresses: both

# Where to take an etcd snapshot: one (on the first host), each (on every host) or none.
snapshots: one

# The folder next to this file that contains MEMBER/manifests/ and MEMBER/pki/etcd/ca.crt.
facts: facts

# Optional free text for RUNBOOK.md, which the reviewers sign.
# window: Saturday, 22:00 to 23:00 UTC
# notes: the gateway of the new network, the network plugin, and the workloads on these hosts
# contacts:
#   decides: name and phone number of the person who decides on a rollback
#   on_call: name and phone number of the person on call

# The members are changed in this order.
# If a member keeps its address, write: {{name: NAME, old: ADDRESS, stays: true}}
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
