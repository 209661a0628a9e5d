"""Selects the hosts of one cluster from a table that lists several."""

from __future__ import annotations

import re
from collections.abc import Sequence

from etcd_renumber.importers.options import CLUSTER_OPTION
from etcd_renumber.importers.results import TableBuilder
from etcd_renumber.importers.tables.cells import EMPTY, Cells
from etcd_renumber.importers.tables.titles import normalize_title
from etcd_renumber.inputs.mapping_text import as_name
from etcd_renumber.model.problem import Problem, Refused

# `Cluster`, `cluster_name`, `K8s Cluster` or `Environment`, without capitals, spaces and underscores
TITLE = re.compile(
    r"(k8s|kube|kubernetes|etcd)?(cluster|clúster|klaster)(name|id)?|кластер|クラスター?|클러스터|(所属)?(集群|叢集)(名称?)?"
    r"|env|environment|umgebung|环境"
)
MAX_SUGGESTIONS = 10


def is_cluster_title(title: str) -> bool:
    """Return whether a column with this title names the cluster of each host."""
    return bool(TITLE.fullmatch(normalize_title(title)))


def select_cluster_rows(titles: Sequence[str], rows: tuple[Cells, ...], builder: TableBuilder) -> tuple[Cells, ...]:
    """Return the rows of the cluster that the user selected, or all rows if there is only one cluster.

    Raises Refused if there are several clusters and it is not clear which rows are meant.
    """
    for column, title in enumerate(titles):
        if not is_cluster_title(title):
            continue
        cells = [(row, row[1][column] if column < len(row[1]) else "") for row in rows]
        clusters = {_cluster_key(cell): cell for _, cell in cells if not EMPTY.fullmatch(cell)}
        if len(clusters) < 2:
            continue
        # A spreadsheet saves a merged cell only in its first row.
        if empty := [line for (line, _), cell in cells if EMPTY.fullmatch(cell)]:
            fact = f"the input has several clusters, and this host has no {title}"
            hint = "fill in every row"
            raise Refused(*(Problem(fact, builder.place_of(n), hint=hint, code="table-cluster-missing") for n in empty))
        wanted = _cluster_key(builder.options.cluster) if builder.options.cluster else None
        if wanted not in clusters:
            raise Refused(_several_clusters_problem(title, list(clusters.values()), builder))
        rows = tuple(row for row, cell in cells if _cluster_key(cell) == wanted)
        builder.note(f"only the hosts whose {title} is {clusters[wanted]} were used")
    return rows


def _cluster_key(cell: str) -> str:
    return (as_name(cell) or cell).casefold()


def _several_clusters_problem(title: str, clusters: list[str], builder: TableBuilder) -> Problem:
    shown = clusters[:MAX_SUGGESTIONS]
    suggestions = " or ".join(f"`{CLUSTER_OPTION} {as_name(name)}`" for name in shown if as_name(name))
    hint = "remove the hosts of the other clusters. If all hosts belong to one cluster, remove this column"
    return Problem(
        f"the input seems to list {len(clusters)} clusters, because {title} has these values: {', '.join(shown)}",
        builder.place,
        hint=f"select one with {suggestions}, or {hint}" if suggestions else hint,
        code="table-several-clusters",
    )
