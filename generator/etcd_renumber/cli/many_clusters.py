"""Runs `plan`, `render` or `review` for many clusters on all CPU cores, and prints their problems in one table."""

from __future__ import annotations

import gc
import os
import signal
import sys
from collections.abc import Callable, Generator, Iterable, Sequence
from concurrent import futures
from contextlib import closing
from dataclasses import dataclass, replace
from functools import partial
from pathlib import Path

import typer

from etcd_renumber.cli.terminal import format_table, limit_problems, show_status
from etcd_renumber.model.change import Change
from etcd_renumber.model.problem import Problem, Refused

# A process is replaced after this many clusters, because cmarkgfm leaks 240 KiB for each page that it renders.
CLUSTERS_PER_PROCESS = 125
# Errors come last in the table, so that they are still on the screen when the command ends.
SEVERITY_ORDER = ("note", "warning", "error")


@dataclass(frozen=True)
class ClusterResult:
    """The result so far for one path on the command line. `number` is the position of the path, counted from 0."""

    number: int
    path: Path
    problems: tuple[Problem, ...] = ()
    cluster: str = ""
    digest: str = ""
    summary: str = ""

    @property
    def has_errors(self) -> bool:
        """Whether one of its problems is an error."""
        return any(problem.severity == "error" for problem in self.problems)

    def with_change(self, change: Change, warnings: Sequence[Problem]) -> ClusterResult:
        """Return a copy with the name, the digest, the summary and the warnings of a change."""
        mapping = change.cluster.mapping
        summary = (
            f"{mapping.change}, {mapping.method}, {len(mapping.moving_members)} of {len(mapping.members)} members move"
        )
        return replace(self, problems=tuple(warnings), cluster=mapping.cluster, digest=change.digest, summary=summary)


# The work for one cluster. It is sent to another process, so it must be picklable. It may raise Refused.
ClusterTask = Callable[[ClusterResult], ClusterResult]


def create_results(paths: Sequence[Path]) -> list[ClusterResult]:
    """Return an empty result for each distinct path."""
    return [ClusterResult(number, path) for number, path in enumerate(dict.fromkeys(paths))]


def run_for_each_cluster(
    task: ClusterTask, clusters: list[ClusterResult], jobs: int | None, label: str, first_status: str = ""
) -> list[ClusterResult]:
    """Run a task for each cluster, and return the results in the same order.

    The first cluster runs alone, while `first_status` is shown. It lints the scripts that the others share with it, so
    they need not do that again. The others run in parallel, with a progress bar that is named `label`.
    """
    run_task = partial(_catch_refusal, task)
    with show_status(first_status):
        first = run_task(clusters[0])
    with closing(_run_in_parallel(run_task, clusters[1:], jobs or _count_cores())) as others:
        return [first, *_gather_with_progress(others, len(clusters) - 1, label)]


def reject_duplicate_names(results: Sequence[ClusterResult]) -> list[ClusterResult]:
    """Return the results, with an error for each cluster that has the name of an earlier one.

    Two clusters of the same name would share a change folder. On some file systems, so would Prod and prod.
    """
    first_by_name: dict[str, ClusterResult] = {}
    checked = []
    for result in results:
        first = first_by_name.setdefault(result.cluster.lower(), result)
        if result.cluster and first is not result:
            message = f"the cluster name {first.cluster} is already used by {first.path}"
            hint = "give each cluster a unique name, because it is also the name of its change folder"
            duplicate = Problem(message, str(result.path), "cluster", hint, code="duplicate-cluster-name")
            result = replace(result, problems=(duplicate, *result.problems))
        checked.append(result)
    return checked


def print_problem_table(results: Sequence[ClusterResult]) -> None:
    """Print the problems of all clusters on stderr. Each problem is one line, for grep and sort."""
    rows = []
    for result in results:
        cluster = str(result.path).removesuffix("/mapping.yaml")
        for problem in limit_problems(result.problems):
            rows.append((cluster, problem.severity, problem.code, _format_on_one_line(problem, cluster)))
    if rows:
        rows.sort(key=lambda row: SEVERITY_ORDER.index(row[1]))
        typer.echo(format_table([("CLUSTER", "SEVERITY", "CODE", "PROBLEM"), *rows]), err=True)


def _format_on_one_line(problem: Problem, cluster: str) -> str:
    text = problem.fact
    if problem.place not in ("", cluster):
        text += f"; at {problem.place}"
    if problem.hint:
        text += f"; hint: {problem.hint}"
    return text


def _catch_refusal(task: ClusterTask, result: ClusterResult) -> ClusterResult:
    try:
        return task(result)
    except Refused as refused:
        return replace(result, problems=(*refused.problems, *result.problems))


def _count_cores() -> int:
    if hasattr(os, "sched_getaffinity"):
        return len(os.sched_getaffinity(0))
    return os.cpu_count() or 1


def _run_in_parallel(
    task: ClusterTask, clusters: list[ClusterResult], jobs: int
) -> Generator[ClusterResult, None, None]:
    """Yield the results in order. Each batch of clusters gets new processes."""
    batch_size = jobs * CLUSTERS_PER_PROCESS
    for start in range(0, len(clusters), batch_size):
        batch = clusters[start : start + batch_size]
        # `futures` imports multiprocessing only when this attribute is read, so other commands start faster.
        pool = futures.ProcessPoolExecutor(min(jobs, len(batch)), initializer=_prepare_process)
        try:
            yield from pool.map(task, batch, chunksize=1 + len(batch) // 100)
        finally:
            pool.shutdown(cancel_futures=True)


def _prepare_process() -> None:
    """Set up a process of the pool."""
    # Only the parent process handles Ctrl-C, because it cleans up.
    signal.signal(signal.SIGINT, signal.SIG_IGN)
    # With its defaults, the garbage collector spends a fifth of the run time searching the YAML nodes for cycles.
    gc.freeze()
    gc.set_threshold(100_000)


def _gather_with_progress(results: Iterable[ClusterResult], count: int, label: str) -> list[ClusterResult]:
    if not sys.stderr.isatty():
        return list(results)
    with typer.progressbar(results, count, label, file=sys.stderr) as bar:
        return list(bar)
