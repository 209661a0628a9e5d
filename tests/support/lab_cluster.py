"""Lab clusters for tests."""

from __future__ import annotations

import os
from collections.abc import Iterator
from contextlib import contextmanager
from pathlib import Path

import pytest

from etcd_renumber.rehearsal.binaries import go_build
from etcd_renumber.rehearsal.kubeadm.bring_up import running_cluster
from etcd_renumber.rehearsal.kubeadm.cluster import LabCluster
from etcd_renumber.rehearsal.kubeadm.external_addons import addon_problems
from etcd_renumber.rehearsal.kubeadm.spec import ClusterSpec
from harness.versions import used_versions


@contextmanager
def lab_cluster(spec: ClusterSpec) -> Iterator[LabCluster]:
    """Provide a cluster for one test. It is booted from the cache if an earlier test has saved this topology."""
    if os.geteuid():
        pytest.skip("a lab cluster needs root: its nodes mount file systems and create cgroups")
    if problems := addon_problems(spec):
        pytest.skip("; ".join(f"{problem.place}: {problem.fact}: {problem.hint}" for problem in problems))
    used_versions.extend([f"Kubernetes {spec.version}", f"etcd {spec.etcd_minor}"])
    with running_cluster(spec, print) as running:
        yield running


def addon_directory(name: str) -> str:
    """Return where the tests expect an add-on. `lab_cluster` skips the test if its files are missing."""
    parent = os.environ.get("ETCD_RENUMBER_ADDONS") or go_build.cache().parent / "addons"
    return str(Path(parent, name).resolve())
