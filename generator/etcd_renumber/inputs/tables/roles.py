"""Workers in a table: a column says what each host is, and only members of etcd are taken."""

from __future__ import annotations

import re
from typing import Literal

from etcd_renumber.inputs.tables.cells import NUMBER, Cells, addresses, is_name
from etcd_renumber.inputs.tables.reading import Reading

MEMBER = re.compile(
    r"control[-_ ]?plane|masters?|etcd|controller|server|manager|single|(主|控制|管理|master)(节点|節點)|控制平面"
)
WORKER = re.compile(r"workers?|nodes?|agent|compute|minion|slave|(工作|计算|計算|从|node|worker)(节点|節點)")


def role(cell: str) -> Literal["member", "worker", ""]:
    """What a cell calls its host, as in `master`, `controlplane,etcd` or `controller+worker`; `` where it says none."""
    words = [word for part in re.split(r"[,;/+&|\[\]]", cell.casefold()) if (word := part.strip())]
    if any(map(MEMBER.fullmatch, words)) and not addresses(cell):
        return "member"
    return "worker" if words and all(map(WORKER.fullmatch, words)) else ""


def without_workers(rows: tuple[Cells, ...], reading: Reading) -> tuple[Cells, ...]:
    """The rows of members. The column with the roles is emptied, since it is not the name."""
    width = min((len(cells) for _, cells in rows), default=0)
    said = {n: [role(cells[n]) for _, cells in rows] for n in range(width)}
    names = [n for n in said if not any(said[n]) and all(_can_be_name(c[n]) for _, c in rows)]
    column = next((n for n in said if all(said[n])), None)
    if column is None or not names:
        return rows
    workers = [cells[names[0]] for (_, cells), is_ in zip(rows, said[column], strict=True) if is_ == "worker"]
    tell(workers, len(workers) == len(rows), reading)
    return tuple(
        (line, (*cells[:column], "", *cells[column + 1 :]))
        for (line, cells), is_ in zip(rows, said[column], strict=True)
        if is_ == "member"
    )


def _can_be_name(cell: str) -> bool:
    return is_name(cell) and not addresses(cell) and not NUMBER.fullmatch(cell)


def tell(workers: list[str], are_all: bool, reading: Reading) -> None:
    """Which hosts were left out; where nobody is left, that is a mistake."""
    if are_all:
        reading.refuse(
            "no node in the input has the role control-plane or master",
            hint="include the control plane nodes",
            code="only-workers",
        )
    elif workers:
        reading.note(f"skipped because of the worker role: {', '.join(workers)}. Only etcd members belong in `members`")
