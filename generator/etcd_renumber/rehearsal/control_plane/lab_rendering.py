"""The same mapping once more, from the lab's own facts: for where the folder's own manifests cannot run there."""

from __future__ import annotations

import json
import re
from dataclasses import replace
from pathlib import Path

from etcd_renumber.artifacts.folder_writer import write_folder
from etcd_renumber.assets import templates_sha256
from etcd_renumber.inputs.apiservers import manifests_of
from etcd_renumber.inputs.facts import facts_of
from etcd_renumber.model.change import Change, Cluster
from etcd_renumber.model.problem import Problem, Refused
from etcd_renumber.planning.plan import plan
from etcd_renumber.rehearsal.change_reader import open_change_folder
from etcd_renumber.render.change_folder import render
from etcd_renumber.validation.validator import validate_cluster

# Matches the first word of an indented line of bash: the function that a phase calls, such as stop_etcd.
CALL = re.compile(r"(?m)^ +([a-z]+_[a-z_]+)(?: |$)")


def refuse_other_templates(change: Change, folder: Path) -> None:
    """A folder of another release has other runbooks than this one would render. Raises Refused."""
    said = json.loads((folder / "change.json").read_text(encoding="utf-8"))["tool"].get("templates_sha256")
    if said != templates_sha256():
        fact = "the folder was rendered by another release, so this release cannot render the same runbooks for the lab"
        hint = "render the folder again, or rehearse it with that release"
        raise Refused(Problem(fact, str(folder), hint=hint, code="other-release"))


def render_for_lab(change: Change, facts: Path, out: Path) -> tuple[Change, Path]:
    """The change and its folder, from these facts. Raises Refused where they do not pass `check`."""
    mapping = replace(change.cluster.mapping, facts=facts)
    found, problems = facts_of(facts, [m.name for m in mapping.members], {a.name for a in mapping.apiservers or ()})
    apiservers, missing = manifests_of(mapping)
    problems += missing
    cluster = Cluster(mapping, found, apiservers=apiservers)
    problems += [p for p in validate_cluster(cluster) if p.severity == "error"] if not problems else []
    if problems:
        raise Refused(*problems)
    made = plan(cluster)
    folder = out / mapping.cluster
    write_folder(folder, render(made), made.digest)
    return open_change_folder(folder), folder


def call_same_functions(one: Path, other: Path) -> bool:
    """Return whether the phases of two runbooks call the same functions."""
    first, second = (set(CALL.findall(path.read_text(encoding="utf-8"))) for path in (one, other))
    return first == second
