"""The manifest of each host under `apiservers`, from the facts."""

from __future__ import annotations

from etcd_renumber.inputs import located_yaml
from etcd_renumber.manifests.apiserver import FILE
from etcd_renumber.manifests.pod_schema import check_pod_schema
from etcd_renumber.model.change import Mapping
from etcd_renumber.model.problem import Problem


def manifests_of(mapping: Mapping) -> tuple[dict[str, str], list[Problem]]:
    """Name to the text of its kube-apiserver.yaml, and whose is missing."""
    found: dict[str, str] = {}
    problems: list[Problem] = []
    for one in mapping.apiservers or ():
        path = mapping.facts / one.name / "manifests" / FILE
        if path.is_file():
            found[one.name] = located_yaml.read_text(path)
            problems += check_pod_schema(found[one.name], str(path))
        else:
            hint = f"run `etcd-renumber collect {mapping.facts.parent}`"
            problems.append(
                Problem(
                    f"the facts of {one.name} contain no {FILE}",
                    str(path),
                    one.name,
                    hint,
                    code="apiserver-manifest-missing",
                )
            )
    return found, problems
