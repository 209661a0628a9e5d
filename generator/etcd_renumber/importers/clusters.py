"""Selects the hosts of one cluster from a table that lists several."""

from __future__ import annotations

import re
from collections.abc import Sequence

from etcd_renumber.importers.cells import EMPTY, Cells
from etcd_renumber.importers.choice import CLUSTER
from etcd_renumber.importers.reading import Reading
from etcd_renumber.importers.titles import folded
from etcd_renumber.inputs.mapping_text import as_name
from etcd_renumber.model.problem import Problem, Refused

# `Cluster`, `cluster_name`, `K8s Cluster` or `Environment`, without capitals, spaces and underscores
TITLE = re.compile(
    r"(k8s|kube|kubernetes|etcd)?(cluster|clúster|klaster)(name|id)?|кластер|クラスター?|클러스터|(所属)?(集群|叢集)(名称?)?"
    r"|env|environment|umgebung|环境"
)
MOST_OFFERS = 10


def is_cluster_title(title: str) -> bool:
    """Return whether a column with this title names the cluster of each host."""
    return bool(TITLE.fullmatch(folded(title)))


def of_one_cluster(titles: Sequence[str], rows: tuple[Cells, ...], reading: Reading) -> tuple[Cells, ...]:
    """Return the rows of the cluster that the user selected, or all rows if there is only one cluster.

    Raises Refused if there are several clusters and it is not clear which rows are meant.
    """
    for column, title in enumerate(titles):
        if not is_cluster_title(title):
            continue
        cells = [(row, row[1][column] if column < len(row[1]) else "") for row in rows]
        clusters = {_key(cell): cell for _, cell in cells if not EMPTY.fullmatch(cell)}
        if len(clusters) < 2:
            continue
        # A spreadsheet saves a merged cell only in its first row.
        if empty := [line for (line, _), cell in cells if EMPTY.fullmatch(cell)]:
            fact, hint = f"the input has several clusters, and this host has no {title}", "fill in every row"
            raise Refused(*(Problem(fact, reading.at(n), hint=hint, code="table-cluster-missing") for n in empty))
        wanted = _key(reading.choice.cluster) if reading.choice.cluster else None
        if wanted not in clusters:
            raise Refused(_question(title, list(clusters.values()), reading))
        rows = tuple(row for row, cell in cells if _key(cell) == wanted)
        reading.note(f"only the hosts whose {title} is {clusters[wanted]} were used")
    return rows


def _key(cell: str) -> str:
    return (as_name(cell) or cell).casefold()


def _question(title: str, clusters: list[str], reading: Reading) -> Problem:
    shown = clusters[:MOST_OFFERS]
    offers = " or ".join(f"`{CLUSTER} {as_name(name)}`" for name in shown if as_name(name))
    hint = "remove the hosts of the other clusters. If all hosts belong to one cluster, remove this column"
    return Problem(
        f"the input seems to list {len(clusters)} clusters, because {title} has these values: {', '.join(shown)}",
        reading.place,
        hint=f"select one with {offers}, or {hint}" if offers else hint,
        code="table-several-clusters",
    )
