"""What `plan`, `render` and `review` find out about one cluster, whether it is alone or one of many."""

from __future__ import annotations

from pathlib import Path

from etcd_renumber.artifacts.bundle import open_folder_or_bundle
from etcd_renumber.artifacts.lint import lint
from etcd_renumber.artifacts.review import review
from etcd_renumber.cli import messages
from etcd_renumber.inputs.facts import stray_files
from etcd_renumber.inputs.mapping import read
from etcd_renumber.inputs.mapping_form import cut_texts
from etcd_renumber.model.change import Change
from etcd_renumber.model.problem import Problem, Refused
from etcd_renumber.model.run import last_rehearsal
from etcd_renumber.planning.plan import plan
from etcd_renumber.render.change_folder import render
from etcd_renumber.validation.validator import validate_cluster, validate_mapping

CLEAN: set[str] = set()  # scripts that this process need not lint again


def planned(path: Path, method: str | None) -> tuple[Change, list[Problem]]:
    """The change and its warnings. Raises Refused when there is an error, with every problem of the mapping and of the facts."""
    cluster, problems = read(path, method)
    if not problems:
        problems = [*cut_texts(cluster.mapping.places), *stray_files(cluster), *validate_cluster(cluster)]
    elif cluster.mapping.members:
        problems += validate_mapping(cluster)
    if any(p.severity == "error" for p in problems):
        raise Refused(*problems)
    return plan(cluster), problems


def linted(change: Change) -> dict[str, str]:
    """Its files. Raises Refused where a script is not clean."""
    files = render(change)
    if problems := lint(files, CLEAN):
        raise Refused(*problems)
    return files


def reviewed(path: Path) -> list[Problem]:
    """Return the problems of a change folder or a bundle, and a note on whether it was rehearsed."""
    with open_folder_or_bundle(path) as source:
        rehearsal = messages.rehearsed(last_rehearsal(source.folder), source.folder)
        return source.report([*review(source.folder), rehearsal])
