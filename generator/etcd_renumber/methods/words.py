"""What RUNBOOK.md says of each line of the order, and the figures on it."""

from __future__ import annotations

from dataclasses import dataclass

from etcd_renumber.methods import more


@dataclass(frozen=True)
class Figures:
    """Seconds. `change` are the commands of a whole change of three hosts, `move` and `undo` of one host."""

    change: int
    move: int
    undo: int
    api_gap: float  # the largest time without an acknowledged write through the API, in a cluster of three and more
    etcd_away: int  # of the host that moves
    api_away: int


# Those of a slow machine, as docs/figures.md says.
MEASURED = Figures(change=100, move=24, undo=24, api_gap=0.3, etcd_away=3, api_away=17)

# What a line of the order does, what one sees when it is right, how to go back. {old} and {new} are its host's. With a method
# before its name, or a key that a mapping asks for: in such a change.
WORDS: dict[str, tuple[str, str, str]] = {
    "reconnect": (
        "the old addresses work again, over the new ones; no file changes",
        "`apply reconnect on {host}: done`; after the last host etcd has a leader, and the API follows",
        "none: without it the cluster is down again",
    ),
    "preflight": ("only reads", "`done, 0 commands`; `YOURS` is for later, see below the table", "not needed"),
    "prepare": (
        "copies; certificates get the new address as well",
        "`apply prepare on {host}: done`",
        "`bash runbook.sh undo prepare`",
    ),
    "add": (
        "the host has both addresses; write {new} into its network configuration, too, for the next boot",
        "`ip address` shows both",
        "`ip address del {new}/PREFIX dev INTERFACE`",
    ),
    "move": (
        "etcd, API and kubelet go to {new}",
        "`apply move on {host}: done`",
        "`bash runbook.sh undo move`",
    ),
    "apiservers move": (
        "etcd goes to {new}",
        "`apply move on {host}: done`",
        "`bash runbook.sh undo move`",
    ),
    "leave": (
        "records {new}; stops etcd, API and kubelet here",
        "`apply leave on {host}: done`; the next two lines at once",
        "`bash runbook.sh undo leave`",
    ),
    "replace": (
        "the host leaves {old} for {new}, in its network configuration, too",
        "`ip address` shows {new} only",
        "change it back",
    ),
    "remove": (
        "the old address goes, once nothing needs it; take it out of the network configuration, too",
        "`ip address` shows {new} only",
        "`ip address add {old}/PREFIX dev INTERFACE`",
    ),
    "release": ("closes what calls from {old}", "`apply release on {host}: done`", "go on with the line above"),
    "bridge release": (
        "removes {old}, which `reconnect` has added, and closes what calls from it",
        "`apply release on {host}: done`",
        "`bash reconnect.sh on`, then the line above",
    ),
    "finish": (
        "removes the routes of this change",
        "`apply finish on {host}: done`; add a route that it calls `KEPT` to the network configuration",
        "go on with the last `release`",
    ),
    "quiesce": (
        "**API and etcd stop**, and stay so after a reboot",
        "`apply quiesce on {host}: done`; above it a line `snapshot {host} revision=...`: keep it",
        "`bash runbook.sh undo quiesce`",
    ),
    "restore": (
        "the file becomes the data; the old data is kept; etcd starts on {new}",
        "`apply restore on {host}: done`",
        "`bash runbook.sh undo restore`",
    ),
    "reopen": (
        "the API starts on {new}. **From the first one on there is no way back**",
        "`apply reopen on {host}: done`",
        "none: clients write again",
    ),
    **more.WORDS,
}
SNAPSHOT = "; a snapshot"
PLUGIN = "; then restart the network plugin, see below the table"
# What people type where the order asks them for an address.
TYPED = {
    "add": "ip address add {new}/PREFIX dev INTERFACE",
    "replace": "ip address del {old}/PREFIX dev INTERFACE; ip address add {new}/PREFIX dev INTERFACE",
    "remove": "bash runbook.sh verify move && ip address del {old}/PREFIX dev INTERFACE",
}

EXIT_CODES = (
    ("0", "done, or it already held", "the next line"),
    ("1", "a command failed", "read the message, then rerun the same command"),
    ("2", "wrong usage, or not root", "read the hint"),
    ("3", "not ready: nothing that runs was changed", "repair what it names, then rerun the same command"),
    ("4", "host, cluster or files are not what was reviewed", "stop and call: facts, render and review again"),
    ("5", "changed, and a check failed", "repair what it names and rerun, or go back: `undo`"),
)
