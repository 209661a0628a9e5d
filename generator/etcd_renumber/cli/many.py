"""`plan`, `render` and `review` of many clusters: on all cores, and every problem in one table."""

from __future__ import annotations

import gc
import json
import os
import signal
import sys
from collections import Counter
from collections.abc import Callable, Generator, Iterable, Sequence
from concurrent.futures import ProcessPoolExecutor
from contextlib import closing
from dataclasses import asdict, dataclass, replace
from functools import partial
from pathlib import Path
from typing import Annotated

import typer

from etcd_renumber.artifacts.drafts import drafts_folder, install_draft, write_draft
from etcd_renumber.artifacts.files import SHA256SUMS
from etcd_renumber.artifacts.folder_writer import check_voided_signatures
from etcd_renumber.cli import messages
from etcd_renumber.cli.checked import linted, planned, reviewed
from etcd_renumber.cli.output import LINTING, say, status
from etcd_renumber.model.change import Change
from etcd_renumber.model.problem import Problem, Refused

LIFE = 125  # clusters, then a process is replaced: cmarkgfm never frees a page, 240 KiB each
Jobs = Annotated[
    int | None,
    typer.Option(
        "-j",
        "--jobs",
        metavar="N",
        min=1,
        help="The number of clusters to process in parallel. Default: one per CPU core.",
    ),
]


@dataclass(frozen=True)
class Result:
    """What is known of one argument, the one with this number."""

    number: int
    path: Path
    problems: tuple[Problem, ...] = ()
    cluster: str = ""
    digest: str = ""
    summary: str = ""

    def has(self, *severities: str) -> bool:
        """Whether one of its problems is of these."""
        return any(p.severity in severities for p in self.problems)


def plan(paths: Sequence[Path], method: str | None, jobs: int | None, as_json: bool) -> None:
    """A line for each cluster. Exit 2 where one has an error."""
    results = _named_once(_each(partial(_plan, method), _given(paths), jobs, "plan"))
    _show(results, as_json)
    has_errors = any(r.has("error") for r in results)
    if not as_json:
        rows = [(r.cluster or str(r.path), r.digest, "has errors" if r.has("error") else r.summary) for r in results]
        say(messages.table(rows))
        if not has_errors:
            say(messages.problem_count([p for r in results for p in r.problems]))
            say(messages.next_render([r.path for r in results], method))
    raise typer.Exit(2 if has_errors else 0)


def render(paths: Sequence[Path], out: Path, method: str | None, jobs: int | None) -> None:
    """No folder is touched unless all can be written: `out/*` must not be a mix of old and new plans."""
    with drafts_folder(out) as drafts:
        results = _named_once(_each(partial(_draft, method, drafts, out), _given(paths), jobs, "render", LINTING))
        if refused := sum(r.has("error") for r in results):
            _show(results)
            say(f"nothing was written: errors in {refused} of {len(results)} clusters")
            raise typer.Exit(2)
        results = _each(partial(_put, drafts, out), results, jobs, "write")
    _show(results)
    counts = Counter("not written" if r.has("error") else r.summary for r in results)
    say(f"{out}: {len(results)} change folders: {', '.join(f'{count} {what}' for what, count in counts.items())}")
    if counts["not written"]:
        raise typer.Exit(2)
    say(f"next: etcd-renumber review {out}/*, then etcd-renumber export ansible {out}/*")


def review(paths: Sequence[Path], jobs: int | None, as_json: bool) -> None:
    """Exit 1 where anything but a note is found."""
    results = _each(_review, _given(paths), jobs, "review")
    _show(results, as_json)
    fine = sum(not r.has("error", "warning") for r in results)
    if not as_json:
        passed = [p for r in results if not r.has("error", "warning") for p in r.problems]
        say(f"{fine} of {len(results)} folders: {messages.review_result(passed)}")
    raise typer.Exit(0 if fine == len(results) else 1)


def _plan(method: str | None, result: Result) -> Result:
    return _with(result, *planned(result.path, method))


def _draft(method: str | None, drafts: Path, out: Path, result: Result) -> Result:
    change, warnings = planned(result.path, method)
    result = _with(result, change, warnings)
    try:
        write_draft(drafts / str(result.number), out / result.cluster, linted(change), change.digest)
    except Refused as refused:
        return replace(result, problems=(*refused.problems, *warnings))
    return result


def _put(drafts: Path, out: Path, result: Result) -> Result:
    draft, folder = drafts / str(result.number), out / result.cluster
    voided = check_voided_signatures(folder, (draft / SHA256SUMS).read_bytes())
    return replace(result, summary=install_draft(draft, folder, result.digest), problems=(*result.problems, *voided))


def _review(result: Result) -> Result:
    return replace(result, problems=tuple(reviewed(result.path)))


def _with(result: Result, change: Change, warnings: list[Problem]) -> Result:
    mapping = change.cluster.mapping
    summary = f"{mapping.change}, {mapping.method}, {len(mapping.moves())} of {len(mapping.members)} members move"
    return replace(result, problems=tuple(warnings), cluster=mapping.cluster, digest=change.digest, summary=summary)


def _given(paths: Sequence[Path]) -> list[Result]:
    return [Result(number, path) for number, path in enumerate(dict.fromkeys(paths))]


def _named_once(results: list[Result]) -> list[Result]:
    """Two clusters of one name would share a folder; on some file systems also Prod and prod."""
    first: dict[str, Result] = {}
    for n, result in enumerate(results):
        if result.cluster and (other := first.setdefault(result.cluster.lower(), result)) is not result:
            fact = f"the cluster name {other.cluster} is already used by {other.path}"
            hint = "give each cluster a unique name, because it is also the name of its change folder"
            twice = Problem(fact, str(result.path), "cluster", hint, code="duplicate-cluster-name")
            results[n] = replace(result, problems=(twice, *result.problems))
    return results


def _each(
    work: Callable[[Result], Result], given: list[Result], jobs: int | None, label: str, first_status: str = ""
) -> list[Result]:
    """In their order. The first one alone: it lints the scripts that the others have, too."""
    tried = partial(_tried, work)
    cores = len(os.sched_getaffinity(0)) if hasattr(os, "sched_getaffinity") else os.cpu_count() or 1
    with status(first_status):
        first = tried(given[0])
    with closing(_side_by_side(tried, given[1:], jobs or cores)) as others:
        return [first, *_watched(others, len(given) - 1, label)]


def _side_by_side(work: Callable[[Result], Result], given: list[Result], jobs: int) -> Generator[Result, None, None]:
    for start in range(0, len(given), jobs * LIFE):
        some = given[start : start + jobs * LIFE]
        pool = ProcessPoolExecutor(min(jobs, len(some)), initializer=_begin)
        try:
            yield from pool.map(work, some, chunksize=1 + len(some) // 100)
        finally:
            pool.shutdown(cancel_futures=True)


def _begin() -> None:
    """Ctrl-C is for the first process, which cleans up. Looking for cycles among YAML's nodes took a fifth of the time."""
    signal.signal(signal.SIGINT, signal.SIG_IGN)
    gc.freeze()
    gc.set_threshold(100_000)


def _tried(work: Callable[[Result], Result], result: Result) -> Result:
    try:
        return work(result)
    except Refused as refused:
        return replace(result, problems=(*refused.problems, *result.problems))


def _watched(results: Iterable[Result], count: int, label: str) -> list[Result]:
    if not sys.stderr.isatty():
        return list(results)
    with typer.progressbar(results, count, label, file=sys.stderr) as bar:
        return list(bar)


def _show(results: list[Result], as_json: bool = False) -> None:
    if as_json:
        clusters = [
            {"path": str(r.path), "problems": [asdict(p) for p in r.problems]}
            | ({"digest": r.digest} if r.digest else {})
            for r in results
        ]
        say(json.dumps({"format": 1, "clusters": clusters}, indent=2))
    elif problems := [(_shown(r.path), p) for r in results for p in messages.shortened(r.problems)]:
        typer.echo(messages.problem_table(problems), err=True)


def _shown(path: Path) -> str:
    return str(path).removesuffix("/mapping.yaml")
