"""`rehearse --control-plane` with external etcd: the test cluster has both kinds of host, each with its flags."""

from __future__ import annotations

from pathlib import Path

import pytest

from etcd_renumber.model.problem import Refused
from etcd_renumber.rehearsal.control_plane.compatibility import find_incompatibilities
from etcd_renumber.rehearsal.control_plane.flags import SupportedFlags, select_lab_flags
from etcd_renumber.rehearsal.control_plane.lab_plan import (
    endpoint,
    images_of,
    members,
    nodes,
    refuse_unsupported_cluster,
    version_of,
)
from tests.support.external_etcd import external_etcd_scenario

MEMBERS = ["etcd1", "etcd2", "etcd3"]


def test_apiservers_are_the_nodes_and_keep_their_addresses(tmp_path: Path) -> None:
    change = external_etcd_scenario(tmp_path).change
    refuse_unsupported_cluster(change)
    assert [node.name for node in members(change)] == MEMBERS
    assert [(n.name, str(n.old), str(n.new)) for n in nodes(change)] == [
        ("master1", "192.168.100.30", "192.168.100.30"),
        ("master2", "192.168.100.31", "192.168.100.31"),
    ]
    assert len(images_of(change)) == 2 and version_of(change)[0] == "1.20.3"


def test_no_load_balancer_shares_a_name_with_any_host(tmp_path: Path) -> None:
    change = external_etcd_scenario(tmp_path).change
    for name in ("etcd2", "master2"):
        with pytest.raises(Refused) as refused:
            endpoint(f"{name}:6443", change)
        assert [p.code for p in refused.value.problems] == ["endpoint-name-unusable"]
    with pytest.raises(Refused, match=r"\b2\b") as refused:
        endpoint("none", change)
    assert [p.code for p in refused.value.problems] == ["endpoint-required"]
    assert endpoint("none", external_etcd_scenario(tmp_path / "one", masters=1).change) == {"endpoint": "none"}


def test_flags_are_those_of_the_hosts_that_run_each_component(tmp_path: Path) -> None:
    change = external_etcd_scenario(tmp_path).change
    supported = SupportedFlags(
        frozenset({"enable-admission-plugins", "kubelet-preferred-address-types"}), "NodeRestriction"
    )
    arguments, omitted = select_lab_flags(change, {"etcd": supported, "kube-apiserver": supported}, "3.5")
    assert set(arguments["kube-apiserver"]) == supported.flags and set(arguments["etcd"]) == {"snapshot-count"}
    assert omitted == []


def test_the_original_files_cannot_run_and_the_reason_is_reported(tmp_path: Path) -> None:
    change = external_etcd_scenario(tmp_path).change
    topology, version = find_incompatibilities(change, "1.20.9", images_of(change), {}, "3.4")
    assert "external" in topology and "3.4" in version and "k8s.gcr.io/etcd:mirrored" in version


def test_without_any_apiserver_there_is_no_control_plane_to_rehearse(tmp_path: Path) -> None:
    with pytest.raises(Refused) as refused:
        refuse_unsupported_cluster(external_etcd_scenario(tmp_path, masters=0).change)
    problems = [(p.code, p.fact.split()[0]) for p in refused.value.problems]
    assert problems == [("control-plane-needs-apiserver", name) for name in MEMBERS]
