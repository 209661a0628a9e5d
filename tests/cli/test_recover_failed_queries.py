"""`recover` never takes a failed query for a good result, or for an empty one."""

from __future__ import annotations

from dataclasses import replace
from pathlib import Path

import pytest

from etcd_renumber.inputs.collect import Files
from etcd_renumber.recovery import survey
from tests.support.cluster_facts import NODES
from tests.support.fake_recovery import MASTER, FakeEnvironment, fake_environment, workers_cut_off
from tests.support.moved_cluster import MovedCluster, recovered


@pytest.fixture
def environment(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> FakeEnvironment:
    return fake_environment(tmp_path, monkeypatch)


def with_failed_query(cluster: MovedCluster, query: str, node: str = "master1") -> MovedCluster:
    def edit(name: str, path: str, text: str) -> str:
        if (name, path) != (node, "host.txt"):
            return text
        if query.endswith("members"):
            text = text.replace("member\t", "ignored\t")
        return text.replace(f"checked\t{query}\n", "") + f"not-checked\t{query}\tTimed out\n"

    return replace(cluster, edit=edit)


@pytest.mark.parametrize(
    "query",
    ["kube-proxy", "kubeadm-config", "cluster-info", "daemonsets", "members", "reconnect", "kubeconfigs", "hosts"],
)
def test_a_cluster_is_not_healthy_if_a_query_has_failed(environment: FakeEnvironment, query: str) -> None:
    environment.states = [with_failed_query(recovered(), query)]
    assert environment.recover(MASTER) == 1 and "[not-checked]" in environment.output


@pytest.mark.parametrize("query", ["kube-proxy", "leases", "members", "pods"])
def test_the_result_of_one_member_is_enough(environment: FakeEnvironment, query: str) -> None:
    environment.states = [with_failed_query(recovered(tuple(NODES)), query)]
    assert environment.recover(MASTER) == 0 and "[not-checked]" not in environment.output


def test_unread_leases_do_not_make_a_working_vip_an_old_one(environment: FakeEnvironment) -> None:
    environment.states = [with_failed_query(recovered(vip="192.168.200.77"), "leases")]
    assert (environment.recover(MASTER, "--yes"), environment.folders) == (1, [])
    assert "[not-checked]" in environment.output


@pytest.mark.parametrize("query", ["addresses", "cluster-ca"])
def test_a_host_that_cannot_be_identified_is_refused(environment: FakeEnvironment, query: str) -> None:
    environment.states = [with_failed_query(MovedCluster(), query)]
    assert environment.recover(MASTER, "--yes") == {"not-checked"}


@pytest.mark.parametrize("query", ["stored-members", "haproxy"])
def test_other_failures_are_warnings_before_a_repair(environment: FakeEnvironment, query: str) -> None:
    environment.states = [with_failed_query(MovedCluster(), query), recovered()]
    assert environment.recover(MASTER, "--yes") == 0 and "[not-checked]" in environment.output


def test_a_cluster_whose_nodes_were_never_listed_is_not_recovered(environment: FakeEnvironment) -> None:
    environment.states = [MovedCluster(), with_failed_query(recovered(), "nodes")]
    assert environment.recover(MASTER, "--yes") == 1 and "[api-not-ready]" in environment.output


def test_workers_are_found_if_the_api_fails_briefly_after_a_repair(
    environment: FakeEnvironment, monkeypatch: pytest.MonkeyPatch
) -> None:
    restarting = replace(recovered(), is_up=False)
    environment.states = [MovedCluster(), restarting, workers_cut_off("worker1"), recovered()]

    def collect(target: str, with_references: bool = False, **_options: object) -> Files:
        files = environment.collect(target, with_references)
        if environment.states[0] is restarting:
            del environment.states[0]
        return files

    monkeypatch.setattr(survey, "collect_at_new_address", collect)
    assert (environment.recover(MASTER, "--yes"), len(environment.folders)) == (0, 2)


def test_an_unreadable_kubeconfig_of_the_user_is_a_warning(environment: FakeEnvironment) -> None:
    (environment.directory / ".kube").mkdir()
    (environment.directory / ".kube/config").write_text("clusters: [")
    environment.states = [MovedCluster(), recovered()]
    assert environment.recover(MASTER, "--yes") == 0 and "[not-checked]" in environment.output
