"""Separates members, workers and the API's VIP, by a column of roles or else by their names."""

from __future__ import annotations

import re
from collections.abc import Sequence
from typing import Literal

from etcd_renumber.importers.results import Role, TableBuilder
from etcd_renumber.importers.tables.cells import NUMBER, Cells, addresses_of, is_node_name
from etcd_renumber.importers.tables.titles import meaning_of

MEMBER = re.compile(
    r"control[-_ ]?plane|cp|masters?|etcd|controller|server|manager|single|(主|控制|管理|master)(节点|節點)|控制平面"
)
WORKER = re.compile(r"workers?|nodes?|agent|compute|minion|slave|<none>|(工作|计算|計算|从|node|worker)(节点|節點)")
# vip, API VIP, virtual IP
VIP = re.compile(
    r"((api|apiserver|k8s|kube|control[-_ ]?plane)[-_ ]?)?(vip|(virtual|floating)[-_ ]?(ip|address))|虚拟 ?ip"
)
# The roles of hosts that belong to an address plan, but are not nodes.
OTHER = re.compile(
    r"lb|load[-_ ]?balancer|haproxy|keepalived|nginx|proxy|ingress([-_ ]?vip)?|nfs|nas|storage|ceph|db|database|"
    r"bastion|jump([-_ ]?host)?|deploy|ansible|registry|harbor|dns|ntp|gateway|router|monitoring|other|负载均衡|存储|跳板机"
)
# prod-api-vip
VIP_NAME = re.compile(r"(.*[-_.])?vip", re.IGNORECASE)
ROLE_TITLE = re.compile(r"(node[-_ ]?)?roles?|rolle|rôle|rol|роль|角色", re.IGNORECASE)


def role_in(cell: str) -> Role | Literal[""]:
    """Return the role in a cell such as `master`, `controlplane,etcd` or `controller+worker`, or "" for any other."""
    words = [word for part in re.split(r"[,;/+&|\[\]]", cell.casefold()) if (word := part.strip())]
    if addresses_of(cell):
        return ""
    if any(map(MEMBER.fullmatch, words)):
        return "member"
    if any(map(WORKER.fullmatch, words)):
        return "worker"
    return "vip" if any(map(VIP.fullmatch, words)) else ""


def group_by_role(
    rows: tuple[Cells, ...], builder: TableBuilder, titles: Sequence[str] = ()
) -> dict[Role, tuple[Cells, ...]]:
    """Return the rows of each role. The column of roles is emptied, so that it is not taken for the name.

    Without such a column, all rows are members.
    """
    width = min((len(cells) for _, cells in rows), default=0)
    role_columns = ((n, _name_column(rows, n, titles)) for n in range(width) if _has_roles(rows, n, titles))
    column, name = next(((n, name) for n, name in role_columns if name is not None), (None, 0))
    if column is None:
        return {"member": rows}
    builder.has_roles = True
    grouped: dict[Role, list[Cells]] = {"member": [], "worker": [], "vip": []}
    others = []
    is_mixed = any(role_in(cells[column]) in ("worker", "vip") or _is_other(cells[column]) for _, cells in rows)
    for line, cells in rows:
        given = cells[column]
        if known := role_in(given):
            grouped[known].append((line, (*cells[:column], "", *cells[column + 1 :])))
        elif _is_other(given):
            others.append(f"{cells[name]} ({given})")
        elif is_mixed:
            # The cell may also be empty, because a spreadsheet saves a merged cell only in its first row.
            fact = f"the role of {cells[name]} is not known: {given or 'the cell is empty'}"
            builder.refuse(fact, line, "write master, worker or vip, or remove the line", code="table-role-unknown")
        else:
            grouped["member"].append((line, cells))
            builder.note(f"the role of {cells[name]} is not known, and it was included as a member")
    if others:
        builder.note(
            f"skipped because they are not Kubernetes nodes: {', '.join(others)}. If one of them has the API's "
            "address, add that to mapping.yaml as `api_address`"
        )
    if not grouped["member"]:
        refuse_only_workers(builder)
        return {"member": ()}
    return {known: tuple(role_rows) for known, role_rows in grouped.items()}


def assign_roles_by_name(builder: TableBuilder) -> None:
    """In a list without roles, take hosts such as worker1 for workers, and api-vip for the VIP."""
    workers = [row for row in builder.rows if "worker" in row.name.casefold()]
    vips = [row for row in builder.rows if VIP_NAME.fullmatch(row.name) and "worker" not in row.name.casefold()]
    if builder.has_roles or len(workers) + len(vips) in (0, len(builder.rows)):
        return
    builder.workers.update({row: builder.rows.pop(row) for row in workers})
    builder.vips.update({row: builder.rows.pop(row) for row in vips})
    names = ", ".join(row.name for row in workers + vips)
    builder.note(
        f"the input has no roles, so these were recognized by their names: {names}. "
        "If one of them is an etcd member, move it to `members` in mapping.yaml"
    )


def refuse_only_workers(builder: TableBuilder) -> None:
    """Record that the input has no member."""
    hint = "include the control plane nodes. If one keeps its address, give it the same old and new address"
    builder.refuse("no node in the input has the role control-plane or master", hint=hint, code="only-workers")


def _has_roles(rows: tuple[Cells, ...], column: int, titles: Sequence[str]) -> bool:
    """Return whether a column gives the roles, even if some of them are unknown."""
    roles = [role_in(cells[column]) for _, cells in rows]
    title = titles[column] if column < len(titles) else ""
    if all(roles) or (ROLE_TITLE.fullmatch(title) and {"worker", "vip"} & set(roles)):
        return True
    if meaning_of(title, False) == "name" or "member" not in roles:
        return False
    return bool(
        ROLE_TITLE.fullmatch(title) or {"worker", "vip"} & set(roles) or any(_is_other(c[column]) for _, c in rows)
    )


def _is_other(cell: str) -> bool:
    return bool(OTHER.fullmatch(cell.casefold()))


def _name_column(rows: tuple[Cells, ...], role_column: int, titles: Sequence[str]) -> int | None:
    """Return the first other column that can name the hosts. A VIP needs no name."""
    hosts = [cells for _, cells in rows if role_in(cells[role_column]) in ("member", "worker")]
    width = min(len(cells) for _, cells in rows)
    titled = [n for n, title in enumerate(titles[:width]) if n != role_column and meaning_of(title, False) == "name"]
    if titled and not hosts:
        return titled[0]
    plain = [n for n in range(width) if n != role_column and all(_can_be_name(cells[n]) for cells in hosts)]
    return next((n for n in (*titled, *plain) if not all(role_in(cells[n]) for cells in hosts)), None)


def _can_be_name(cell: str) -> bool:
    return is_node_name(cell) and not addresses_of(cell) and not NUMBER.fullmatch(cell)
