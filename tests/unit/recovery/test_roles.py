"""Recoveries of a cluster in which etcd and kube-apiserver do not run on the same hosts."""

from __future__ import annotations

from pathlib import Path

import pytest

from etcd_renumber.inputs.mapping import load
from etcd_renumber.model.change import Change
from etcd_renumber.model.problem import Refused
from etcd_renumber.planning.plan import plan
from etcd_renumber.recovery.addresses import candidate_addresses
from etcd_renumber.recovery.diagnosis import diagnose
from etcd_renumber.recovery.folders import write_input
from etcd_renumber.recovery.survey import survey_cluster
from etcd_renumber.validation.validator import validate_cluster
from tests.support.separate_etcd import ROLES, SeparateCluster

MEMBERS = ["etcd1", "etcd2", "worker1"]


@pytest.fixture
def site(monkeypatch: pytest.MonkeyPatch) -> SeparateCluster:
    cluster = SeparateCluster(renumbered=ROLES)
    cluster.answer_ssh(monkeypatch)
    return cluster


def plan_recovery(site: SeparateCluster, folder: Path, *hosts: str) -> Change:
    survey, _ = survey_cluster([f"admin@{site.address_of(name)}" for name in hosts])
    addresses = {host.name: candidate_addresses(survey, host)[0] for host in survey.hosts}
    cluster = load(write_input(folder, diagnose(survey, addresses, None)))
    assert [problem for problem in validate_cluster(cluster) if problem.severity == "error"] == []
    return plan(cluster)


def test_a_control_plane_node_leads_to_the_members(site: SeparateCluster, tmp_path: Path) -> None:
    change = plan_recovery(site, tmp_path, "master1")
    expected = {
        "repair": sorted([*MEMBERS, "master1"]),
        "redirect": MEMBERS,
        "register": ["etcd1"],
        "cluster": ["master1"],
    }
    assert {phase: sorted(step.host for step in change.order if step.phase == phase) for phase in expected} == expected


def test_an_api_server_that_has_kept_its_address_follows_etcd(site: SeparateCluster, tmp_path: Path) -> None:
    site.renumbered = MEMBERS
    change = plan_recovery(site, tmp_path, "master1", *MEMBERS)
    (manifest,) = (manifest for manifest in change.manifests["master1"] if manifest.changes)
    assert "--etcd-servers=https://192.168.110.30:2379," in manifest.new
    assert change.cluster.mapping.control_plane[0].stays


def test_hosts_of_etcd_may_have_the_same_host_name(site: SeparateCluster, tmp_path: Path) -> None:
    site.edit = lambda name, text: text.replace("node-name\tetcd2", "node-name\tetcd1")
    change = plan_recovery(site, tmp_path, "master1", *MEMBERS)
    assert [member.name for member in change.cluster.mapping.members] == MEMBERS


@pytest.mark.parametrize(
    ("hosts", "code"),
    [
        (["master1"], "no-member-found"),
        (["master1", "etcd1"], "host-of-other-cluster"),
        (["etcd1"], "no-control-plane-node"),
    ],
)
def test_the_etcd_of_another_cluster_is_not_used(
    site: SeparateCluster, tmp_path: Path, hosts: list[str], code: str
) -> None:
    site.edit = lambda name, text: text.replace("-ca\t", "-ca\tFF") if name in MEMBERS else text
    with pytest.raises(Refused) as refusal:
        plan_recovery(site, tmp_path, *hosts)
    assert [problem.code for problem in refusal.value.problems] == [code]
