"""collect.sh, which runs on each host. It is joined from the files in templates/collect/."""

from __future__ import annotations

from functools import cache

from etcd_renumber.assets import template

PARTS = ("main", "copies", "host", "files", "network", "endpoint", "etcd", "cluster", "recovery", "settings", "output")
LAST_LINES = '# This must be the last line: over SSH, bash reads the script from stdin.\nmain "$@"\n'


@cache
def script() -> str:
    """Return the text of the script."""
    return "\n".join([*(template(f"collect/{part}.sh") for part in PARTS), LAST_LINES])
