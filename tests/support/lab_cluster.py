"""Lab clusters for tests. The fixture `cluster` is one cluster for all tests of a file."""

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
from harness.versions import CURRENT_VERSION, OLD_VERSION, used_versions


@pytest.fixture(scope="module")
def cluster(request: pytest.FixtureRequest) -> Iterator[LabCluster]:
    """Provide three control plane nodes behind a load balancer.

    `SPEC` in the test file, or the fixture's parameter, selects another topology.
    """
    with lab_cluster(
        getattr(request, "param", None) or getattr(request.module, "SPEC", ClusterSpec(CURRENT_VERSION))
    ) as running:
        yield running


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


def spec_id(spec: ClusterSpec) -> str:
    """Return a short description for a test ID."""
    node_ip = "" if spec.node_ip else ", no --node-ip"
    external_etcd = f", etcd on {len(spec.etcd_hosts)} of its own" if spec.etcd_hosts else ""
    service = ", etcd as a service" if spec.etcd_service else ""
    return f"{spec.version}, {len(spec.nodes)} hosts, {spec.endpoint}{node_ip}{external_etcd}{service}"


# For `pytestmark`: runs every test of a file on the current Kubernetes version, then on the old one.
ON_BOTH_VERSIONS = pytest.mark.parametrize(
    "cluster", [ClusterSpec(CURRENT_VERSION), ClusterSpec(OLD_VERSION)], indirect=True, ids=spec_id
)
