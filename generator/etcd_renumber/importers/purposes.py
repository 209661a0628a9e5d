"""Finds columns whose title shows that their addresses may not be those of the node, such as `New iLO IP`."""

from __future__ import annotations

import re

from etcd_renumber.importers.ask import WORDS, offers
from etcd_renumber.importers.cells import addresses
from etcd_renumber.importers.columns import Grid, Roles
from etcd_renumber.importers.reading import Reading


def _any_word(latin: str, chinese: str) -> re.Pattern[str]:
    """Return a pattern that finds one of the words in `New iLO IP`, `new_ilo_ip`, `NewILOIP` and `新带外IP`."""
    return re.compile(rf"(?:(?<![a-z])|(?<=old|new))({latin})(?:ip|address|addr)?(?![a-z])|({chinese})")


# A management controller or another device. This is never the node's own address.
OTHER_DEVICE = _any_word(
    "ilo|ilom|idrac|drac|bmc|ipmi|imm|xcc|cimc|irmc|redfish|oob|out.of.band|console|pdu|switch|router|dns|nameserver"
    "|ntp|proxy|bastion|vip|lb|load.?balancer|hypervisor|esxi?",
    "带外|帶外|负载均衡",
)
# One of several networks of a host. etcd may use any of them, but the old and the new column must mean the same one.
NETWORK = _any_word(
    "public|external|floating|elastic|nat|vpn|wan|mgmt|mgt|management|storage|san|iscsi|nfs|ceph|backup|pxe|pod",
    "公网|外网|浮动|管理|存储|备份",
)
SYNONYMS = {"mgt": "mgmt", "management": "mgmt", "external": "public"}


def refuse_doubtful(grid: Grid, roles: Roles, reading: Reading) -> bool:
    """Record an error, and return true, if a column that the user did not select may have other addresses."""
    filled = {side: roles[side] for side in ("old", "new") if side in roles and _is_filled(grid, roles[side])}
    networks = {side: _words(NETWORK, grid.titles[column]) for side, column in filled.items()}
    for side, column in filled.items():
        unshared = networks[side] - networks.get("new" if side == "old" else "old", networks[side])
        if side in reading.choice.titles or not (unshared or _words(OTHER_DEVICE, grid.titles[column])):
            continue
        hint = f"select the {grid.what}s yourself: {offers(grid, [roles])}"
        if side == "new" and grid.what == "column":
            hint += f"; {offers(grid, [{'name': roles['name'], 'old': roles['old']}])}"
        reading.refuse(
            f"the {grid.what} {grid.titles[column]} may not contain {WORDS[side]} of the node itself",
            grid.rows[0][0],
            hint,
            code="table-address-column-doubtful",
        )
        return True
    return False


def _is_filled(grid: Grid, column: int) -> bool:
    return any(map(addresses, grid.column(column)))


def _words(pattern: re.Pattern[str], title: str) -> set[str]:
    spellings = (title, re.sub(r"(?<=[a-z])(?=[A-Z])", " ", title))
    found = (latin or chinese for text in spellings for latin, chinese in pattern.findall(text.casefold()))
    return {SYNONYMS.get(word, word) for word in found}
