"""Rules about `method: restore`: clusters that its runbooks cannot stop."""

from __future__ import annotations

from collections.abc import Iterator

from etcd_renumber.manifests.container import process
from etcd_renumber.model.change import Cluster
from etcd_renumber.model.problem import Problem

PODS = ("kube-apiserver", "kube-controller-manager", "kube-scheduler")
HINT = (
    "this is not supported, so restore manually. If a majority of the members still has its data, use `method: "
    "rolling` or `method: bridge`, which lose no data"
)


def restore_rules(cluster: Cluster) -> Iterator[Problem]:
    """Refuse control plane pods that `quiesce` would leave running. It moves four manifests away by their names."""
    for name, facts in cluster.facts.items():
        for file, text in facts.manifests.items():
            program = process(text)
            if program.name[:15] in {pod[:15] for pod in PODS} and not (
                file.removesuffix(".yaml") in PODS and program.argv
            ):
                yield Problem(
                    f"{file} on {name} runs {program.name}, but `restore` recognizes this pod only by kubeadm's "
                    "file name and command",
                    "",
                    "method",
                    HINT,
                    code="restore-nonstandard-pod",
                )
