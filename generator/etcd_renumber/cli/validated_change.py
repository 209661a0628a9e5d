"""The first step of `plan`, `render` and `recover`: read a mapping and its facts, validate them and plan the change."""

from __future__ import annotations

from pathlib import Path

from etcd_renumber.inputs.facts import warn_about_stray_files
from etcd_renumber.inputs.mapping import read
from etcd_renumber.inputs.mapping_form import find_truncated_texts
from etcd_renumber.model.change import Change
from etcd_renumber.model.problem import Problem, Refused
from etcd_renumber.planning.plan import plan
from etcd_renumber.validation.validator import validate_cluster, validate_mapping


def load_validated_change(path: Path, method: str | None) -> tuple[Change, list[Problem]]:
    """Return the change for a mapping, and its warnings and notes.

    If there is an error, raises Refused with every problem of the mapping and of the facts.
    """
    cluster, problems = read(path, method)
    if not problems:
        problems = [
            *find_truncated_texts(cluster.mapping.places),
            *warn_about_stray_files(cluster),
            *validate_cluster(cluster),
        ]
    elif cluster.mapping.members:
        problems += validate_mapping(cluster)
    if any(problem.severity == "error" for problem in problems):
        raise Refused(*problems)
    return plan(cluster), problems
