"""The documents that `--json` prints. Their keys are published: keys may be added, but not renamed or removed."""

from __future__ import annotations

import json
from collections.abc import Iterator, Sequence
from contextlib import contextmanager
from dataclasses import asdict

import typer

from etcd_renumber.cli.many_clusters import ClusterResult
from etcd_renumber.cli.terminal import print_text
from etcd_renumber.model.change import Change
from etcd_renumber.model.problem import Problem, Refused

JSON_FORMAT = 1


def print_cluster_json(problems: Sequence[Problem], change: Change | None = None) -> None:
    """Print the document for one cluster: its problems and, for `plan`, its change."""
    content: dict[str, object] = {"problems": [asdict(problem) for problem in problems]}
    if change:
        content["digest"] = change.digest
        content["change"] = json.loads(change.json)
    _print_document(content)


def print_results_json(results: Sequence[ClusterResult]) -> None:
    """Print the document for several clusters."""
    clusters = []
    for result in results:
        entry = {"path": str(result.path), "problems": [asdict(problem) for problem in result.problems]}
        if result.digest:
            entry["digest"] = result.digest
        clusters.append(entry)
    _print_document({"clusters": clusters})


@contextmanager
def print_refusal_as_json(is_enabled: bool) -> Iterator[None]:
    """If the block raises Refused, print its problems as a document. The exit status is 2, as without `--json`."""
    try:
        yield
    except Refused as refused:
        if not is_enabled:
            raise
        print_cluster_json(refused.problems)
        raise typer.Exit(2) from None


def _print_document(content: dict[str, object]) -> None:
    print_text(json.dumps({"format": JSON_FORMAT, **content}, indent=2))
