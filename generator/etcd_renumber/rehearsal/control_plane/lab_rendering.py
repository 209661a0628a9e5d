"""Renders the mapping again from the lab's facts, if the change folder's own manifests cannot run on the lab."""

from __future__ import annotations

import json
import re
from dataclasses import replace
from pathlib import Path

from etcd_renumber.artifacts.folder_writer import write_folder
from etcd_renumber.assets import templates_sha256
from etcd_renumber.inputs.facts import facts_of, read_apiserver_manifests
from etcd_renumber.model.change import Change, Cluster
from etcd_renumber.model.problem import Problem, Refused
from etcd_renumber.planning.plan import plan
from etcd_renumber.rehearsal.change_reader import open_change_folder
from etcd_renumber.render.change_folder import render
from etcd_renumber.validation.validator import validate_cluster

# Matches the first word of an indented line of bash: the function that a phase calls, such as stop_etcd.
CALL = re.compile(r"(?m)^ +([a-z]+_[a-z_]+)(?: |$)")


def refuse_other_templates(change: Change, folder: Path) -> None:
    """Raise Refused if the folder was rendered with other templates.

    This release would then render different runbooks for the lab.
    """
    folder_templates = json.loads((folder / "change.json").read_text(encoding="utf-8"))["tool"].get("templates_sha256")
    if folder_templates != templates_sha256():
        fact = "the folder was rendered by another release, so this release cannot render the same runbooks for the lab"
        hint = "render the folder again, or rehearse it with that release"
        raise Refused(Problem(fact, str(folder), hint=hint, code="other-release"))


def render_for_lab(change: Change, facts: Path, out: Path) -> tuple[Change, Path]:
    """Render the mapping with these facts, and return the change and its folder. Raises Refused if `check` fails."""
    mapping = replace(change.cluster.mapping, facts=facts)
    host_facts, problems = facts_of(
        facts, [m.name for m in mapping.members], {a.name for a in mapping.apiservers or ()}
    )
    apiservers, missing = read_apiserver_manifests(mapping)
    problems += missing
    cluster = Cluster(mapping, host_facts, apiservers=apiservers)
    problems += [p for p in validate_cluster(cluster) if p.severity == "error"] if not problems else []
    if problems:
        raise Refused(*problems)
    lab_change = plan(cluster)
    folder = out / mapping.cluster
    write_folder(folder, render(lab_change), lab_change.digest)
    return open_change_folder(folder), folder


def call_same_functions(runbook: Path, other_runbook: Path) -> bool:
    """Return whether the phases of two runbooks call the same functions."""
    first, second = (set(CALL.findall(path.read_text(encoding="utf-8"))) for path in (runbook, other_runbook))
    return first == second
