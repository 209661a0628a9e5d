"""The verdict of `recover` for the applications, and the change that rewrites their objects."""

from __future__ import annotations

import json
from dataclasses import replace
from pathlib import Path

import pytest
from typer.testing import CliRunner

from etcd_renumber.cli.main import app
from tests.support.fake_recovery import MASTER, NEW, OLD, FakeEnvironment, fake_environment
from tests.support.moved_cluster import ENDPOINT, POOL, RECORDS, SERVICE, MovedCluster, recovered

VOLUME = f"reference | volume | PersistentVolume | persistentvolumes | data | /spec/nfs/server | {OLD} | -"
VOLUME_ID = "object:persistentvolumes/data"
WORKER = "--host=admin@192.168.110.20"
WORKER_MOVED = "--moved=192.168.100.20=192.168.110.20"


@pytest.fixture
def environment(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> FakeEnvironment:
    return fake_environment(tmp_path, monkeypatch)


def running(*lines: str) -> MovedCluster:
    return recovered(extra_facts={"master1": lines})


def without_trace(*lines: str) -> MovedCluster:
    """Return a cluster whose certificates were created again."""
    return replace(running(*lines), edit=lambda node, path, text: text.replace(f"IP Address:{OLD}, ", ""))


def actions(environment: FakeEnvironment) -> list[str]:
    return [action for _, action in environment.runs]


def new_values(folder: Path) -> set[str]:
    return {edit["new"] for edit in json.loads((folder / "change.json").read_text())["references"]["edits"]}


def test_objects_are_rewritten_before_the_last_check_and_a_volume_fails_every_run(environment: FakeEnvironment) -> None:
    environment.states = [MovedCluster(), running(ENDPOINT, POOL, SERVICE, VOLUME), running(VOLUME)]
    assert environment.recover("--yes", MASTER, WORKER) == 1
    assert new_values(environment.folders[1]) == {
        "192.168.110.20",
        "192.168.110.243",
        "192.168.110.240-192.168.110.250",
    }
    assert environment.recover("--yes", MASTER) == 1
    assert VOLUME_ID in environment.output and "kubectl create" in environment.output
    assert environment.recover(MASTER, f"--allow-reference={VOLUME_ID}") == 0
    assert actions(environment) == ["repair", "rewrite", "check"] and len(environment.folders) == 2


def test_a_rewrite_needs_consent_and_can_be_reviewed(environment: FakeEnvironment) -> None:
    environment.states = [running(*RECORDS, ENDPOINT, POOL, SERVICE)]
    assert environment.recover(MASTER) == 1
    assert environment.recover(MASTER, "--render-only", "--yes", "--allow-reference=object:endpoints/shop/db") == 0
    folder = environment.folders[-1]
    assert environment.runs == [] and "192.168.110.20" not in new_values(folder)
    fleet = environment.directory / "fleet"
    for arguments in (["review", folder], ["plan", folder.parents[1]], ["export", "ansible", folder, "-o", fleet]):
        assert CliRunner().invoke(app, list(map(str, arguments))).exit_code == 0, arguments


def test_an_unfinished_rewrite_is_continued_unless_its_object_is_accepted(environment: FakeEnvironment) -> None:
    environment.states, environment.statuses = [running(*RECORDS, ENDPOINT), running(*RECORDS)], [1]
    assert environment.recover("--yes") == 1
    assert environment.recover() == 1
    assert environment.recover("--yes", "--allow-reference=object:endpoints/shop/db") == 0
    assert actions(environment) == ["rewrite"]
    assert environment.recover("--yes") == 0
    assert actions(environment) == ["rewrite", "rewrite"] and len(environment.folders) == 1


def test_a_finished_rewrite_does_not_hide_a_failed_check(environment: FakeEnvironment) -> None:
    environment.states, environment.statuses = [MovedCluster(), running(POOL, VOLUME), running(VOLUME)], [0, 0, 3]
    assert environment.recover("--yes") == 1 and "kubectl create" in environment.output
    environment.states = [running()]
    assert environment.recover("--yes") == 0
    assert actions(environment) == ["repair", "rewrite", "check", "repair", "check"]


def test_references_are_named_if_a_node_fails_its_check(environment: FakeEnvironment) -> None:
    environment.states, environment.finish_status = [MovedCluster(), running(VOLUME)], 5
    assert environment.recover("--yes") == 1 and VOLUME_ID in environment.output


@pytest.mark.parametrize("cluster", [running(ENDPOINT), without_trace(ENDPOINT, f"advertised | {OLD}")])
def test_a_likely_address_is_rewritten_only_once_it_is_stated(
    environment: FakeEnvironment, cluster: MovedCluster
) -> None:
    environment.states = [cluster, running()]
    assert (environment.recover("--yes"), environment.folders) == (1, [])
    assert WORKER_MOVED.replace("=", " ", 1) in environment.output
    assert (environment.recover("--yes", WORKER_MOVED), actions(environment)) == (0, ["rewrite"])


def test_a_pool_needs_a_stated_subnet_if_the_host_parts_have_changed(environment: FakeEnvironment) -> None:
    environment.states = [running(f"earlier-change | master1 | 192.168.100.77 | {NEW}", POOL), running()]
    assert (environment.recover("--yes"), environment.folders) == (1, [])
    assert environment.recover("--yes", "--moved=192.168.100.0/24=192.168.110.0/24") == 0


FORMER_SERVICE = (
    "earlier-change | (service) | 192.168.100.243 | 192.168.110.243",
    SERVICE.replace(".100.", ".110."),
    VOLUME.replace(OLD, "192.168.100.243"),
)
FORMER_WORKER = ("earlier-change | worker2 | 192.168.110.20 | 192.168.110.21", ENDPOINT.replace(".100.", ".110."))
ROLLED_BACK = (f"earlier-change | master1 | {NEW} | 10.1.1.1", VOLUME.replace(OLD, NEW))
TWO_OWNERS = (*RECORDS, "earlier-change | worker2 | 192.168.100.20 | 192.168.110.21", ENDPOINT)
CEPH = ("checked | pods", "rook-on-host-network | rook/mon-a | worker1")
MONITOR = "reference | ceph-monitor | ConfigMap | configmaps | rook/rook-ceph-mon-endpoints | /data/data | {} | -"
UNREAD = "unsearched | widgets.example.com | the conversion webhook has failed"
CERTIFICATE = f"certificate | /etc/kubernetes/pki/apiserver.crt | IP Address:10.99.9.1, IP Address:{NEW}"
VERDICTS = {
    "former address of a Service": (running(*FORMER_SERVICE), 1, "[reference-needs-user]"),
    "address that two nodes had": (running(*TWO_OWNERS), 1, "[reference-needs-user]"),
    "address that another node has now": (running(*FORMER_WORKER), 1, "[reference-needs-user]"),
    "move that was rolled back": (without_trace(*ROLLED_BACK), 0, "--moved"),
    "other machine": (running(VOLUME.replace(OLD, "192.168.100.60")), 0, "[reference-may-be-old]"),
    "pool in no subnet": (without_trace(POOL), 0, "[reference-may-be-old]"),
    "monitor on no node": (without_trace(*CEPH, MONITOR.format(OLD)), 1, "[reference-needs-user]"),
    "monitor on a node": (running(*CEPH, MONITOR.format(NEW)), 0, ""),
    "incomplete search": (running(UNREAD), 1, "search:widgets.example.com"),
    "nothing to search for": (without_trace(UNREAD), 0, "--moved"),
    "certificate": (running(CERTIFICATE), 1, "[service-address-not-certified]"),
}


@pytest.mark.parametrize("case", VERDICTS)
def test_the_verdict_for_a_running_cluster(environment: FakeEnvironment, case: str) -> None:
    cluster, status, marker = VERDICTS[case]
    environment.states = [cluster]
    assert (environment.recover("--yes"), environment.folders) == (status, []) and marker in environment.output


def test_a_gap_in_the_search_can_be_accepted(environment: FakeEnvironment) -> None:
    environment.states = [running(UNREAD)]
    options = ["--allow-reference=search:widgets.example.com", f"--moved=203.0.113.7={NEW}"]
    assert environment.recover(*options) == 1
    assert environment.recover(*options, "--allow-reference=search:203.0.113.7") == 0


def test_no_proxy_is_named_before_the_question_and_fails_the_verdict(environment: FakeEnvironment) -> None:
    def edit(node: str, path: str, text: str) -> str:
        variables = "[{name: HTTPS_PROXY, value: 'http://proxy:3128'}, {name: NO_PROXY, value: 192.168.100.0/24}]"
        return text.replace("    image:", f"    env: {variables}\n    image:") if "apiserver" in path else text

    environment.states = [MovedCluster(edit=edit), recovered(edit=edit)]
    assert environment.recover() == 1 and "[no-proxy-misses-new-address]" in environment.output
    assert (environment.recover("--yes"), actions(environment)) == (1, ["repair", "check"])
    assert environment.recover("--allow-reference=file:/etc/kubernetes/manifests/kube-apiserver.yaml") == 0


@pytest.mark.parametrize(
    ("output", "status", "code"),
    [
        ("fault kubelet:worker1 no answer\nchecked\n", 1, "cluster-not-working"),
        ("fault kubelet:worker2 no answer\nchecked\n", 0, "cluster-not-working"),
        ("unavailable deployment:a/b no pod\nchecked\n", 0, "workload-unavailable"),
        ("", 1, "not-checked"),
    ],
)
def test_the_cluster_is_checked_without_a_repair(
    environment: FakeEnvironment, output: str, status: int, code: str
) -> None:
    environment.states, environment.cluster_check = [running()], output
    assert environment.recover("--allow-reference=kubelet:worker2") == status and f"[{code}]" in environment.output


def test_a_wrong_value_of_moved_is_refused(environment: FakeEnvironment) -> None:
    environment.states = [running(ENDPOINT)]
    for value in (OLD, f"{OLD}=::1", f"{OLD}=192.168.110.0/24", f"{OLD}/24={NEW}/24"):
        assert environment.recover(f"--moved={value}") == 2
    for value in (f"{NEW}={OLD}", f"192.168.110.20={NEW}", "192.168.110.0/24=192.168.100.0/24"):
        assert environment.recover("--yes", f"--moved={value}") == {"stated-move-impossible"}
