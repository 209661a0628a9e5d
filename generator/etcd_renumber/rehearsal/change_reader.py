"""The reader of a change folder that is to be rehearsed."""

from __future__ import annotations

import json
from dataclasses import replace
from pathlib import Path

from etcd_renumber.artifacts.integrity import require_change_folder, verify_checksums
from etcd_renumber.model.change import Change, PlanStep
from etcd_renumber.model.checksums import digest_of
from etcd_renumber.model.problem import Problem, Refused
from etcd_renumber.planning.change_json import read_change
from etcd_renumber.planning.plan import from_json


def open_change_folder(folder: Path) -> Change:
    """Verify the checksums of a change folder, and return its change.

    The steps are those in the folder's change.json, not those that this release would plan.
    Raises Refused if this is not a change folder, if a checksum differs, or if change.json cannot be read.
    """
    require_change_folder(folder)
    problems = verify_checksums(folder)
    if problems:
        raise Refused(*problems)
    path = folder / "change.json"
    text = path.read_text(encoding="utf-8")
    document, problems = read_change(text, str(path))
    if document is None:
        raise Refused(*problems)
    try:
        change = from_json(text)
        steps = tuple(PlanStep(**fields) for fields in json.loads(text)["order"])
    except (KeyError, TypeError, ValueError) as error:
        fact = f"cannot read the plan: {error!r}"
        raise Refused(Problem(fact, str(path), hint="render the folder again", code="plan-unreadable")) from None
    return replace(change, order=steps, json=text, digest=digest_of(text))


def open_for_rehearsal(folder: Path) -> Change:
    """Return the change of a folder. Raises Refused if no test cluster can be in the state in which it begins."""
    change = open_change_folder(folder)
    if change.method.recovers:
        hint = "read RUNBOOK.md, and run `etcd-renumber review`. A recovery keeps a copy of every file that it changes"
        raise Refused(Problem("a recovery cannot be rehearsed", str(folder), hint=hint, code="recovery-not-rehearsed"))
    if change.topology.cuts_over:
        hint = "read RUNBOOK.md, run `etcd-renumber review`, and try the cut-over on a test cluster of your own"
        raise Refused(Problem("a cut-over cannot be rehearsed", str(folder), hint=hint, code="cutover-not-rehearsed"))
    if change.topology.moves_cluster and not change.topology.is_stacked:
        fact = "a move of the whole cluster can be rehearsed only if etcd runs on exactly the control plane nodes"
        hint = "read RUNBOOK.md, run `etcd-renumber review`, and try the move on a test cluster of your own"
        raise Refused(Problem(fact, str(folder), hint=hint, code="roles-not-rehearsed"))
    return change
