"""The phase `cluster` with a real kube-apiserver, etcd and kubectl: what it replaces, refuses and puts back."""

from __future__ import annotations

import json
import socket
from pathlib import Path

from harness.kills import kill_at_every_command
from tests.support.api_server import ApiServer
from tests.support.kubeadm_objects import (
    AFTER,
    BEFORE,
    CONFIG,
    INFO,
    KUBECONFIG,
    NEW,
    OLD,
    PROXY,
    V1BETA4,
    fake_member,
    moved,
    texts,
)

DONE, NOTHING = "apply cluster on master1: done", "done, 0 commands run"
OTHERS = V1BETA4.replace("10.244.0.0/16", "10.9.0.0/16")


def restarts(api: ApiServer) -> int:
    return int(api.get("kube-system", "kube-proxy", "daemonset")["metadata"]["generation"]) - 1


def test_every_text_gets_the_new_addresses_and_nothing_else_changes(tmp_path: Path, api: ApiServer) -> None:
    host = fake_member(tmp_path, api)
    before = [api.get(*name) for name in (CONFIG, INFO, PROXY)]
    said = host.runbook("plan", "cluster")
    assert texts(api) == BEFORE and not host.backups.exists(), "plan changes nothing"
    assert f"    <     server: https://{OLD[0]}:6443\n" in said and f"    >     server: https://{NEW[0]}:6443\n" in said
    assert said.count("would run: kubectl ") == 4 and said.count("rollout restart daemonset/kube-proxy") == 1
    assert "[command-pending]" in host.runbook("verify", "cluster", expect=1)
    assert DONE in host.runbook("apply", "cluster")
    assert texts(api) == AFTER and restarts(api) == 1
    mine = {"ClusterConfiguration", "ClusterStatus", "kubeconfig", "kubeconfig.conf", "config.conf"}
    for was, name in zip(before, (CONFIG, INFO, PROXY), strict=True):
        now = api.get(*name)
        assert [now["metadata"].get(key) for key in ("uid", "labels")] == [
            was["metadata"].get(key) for key in ("uid", "labels")
        ]
        assert {k: v for k, v in now["data"].items() if k not in mine} == {
            k: v for k, v in was["data"].items() if k not in mine
        }
        assert json.loads((host.backups / f"{name[1]}.json").read_text())["data"] == was["data"]
    assert NOTHING in host.runbook("apply", "cluster") and restarts(api) == 1
    host.runbook("verify", "cluster")


def test_a_member_that_has_not_moved_keeps_its_old_address_until_the_second_step(
    tmp_path: Path, api: ApiServer
) -> None:
    host = fake_member(tmp_path, api, registered="new old old")
    host.runbook("apply", "cluster")
    assert texts(api) == [moved(text, 0) for text in BEFORE]
    host.registered = "new new new"
    host.runbook("apply", "cluster")
    assert texts(api) == AFTER and restarts(api) == 1, "the second time its own was right"
    assert json.loads((host.backups / "kubeadm-config.json").read_text())["data"]["ClusterConfiguration"] == V1BETA4
    host.runbook("undo", "cluster")
    assert texts(api) == BEFORE and restarts(api) == 2


def test_nothing_changes_if_no_configmap_has_an_old_address(tmp_path: Path, api: ApiServer) -> None:
    api.put_configmap(*INFO, {"kubeconfig": KUBECONFIG.partition("# another")[0] % "api.example.org"})
    api.put_configmap(*CONFIG, {"ClusterConfiguration": "kind: none\n"})
    api.delete(*PROXY)
    api.delete("kube-system", "kube-proxy", "daemonset")
    assert NOTHING in fake_member(tmp_path, api).runbook("apply", "cluster")


def test_a_cluster_without_kube_proxy_may_have_its_configmap(tmp_path: Path, api: ApiServer) -> None:
    api.delete("kube-system", "kube-proxy", "daemonset")
    host = fake_member(tmp_path, api)
    assert "rollout restart" not in host.runbook("apply", "cluster") and texts(api) == AFTER
    assert NOTHING in host.runbook("apply", "cluster")


def test_undo_does_not_restore_an_address_that_is_gone(tmp_path: Path, api: ApiServer) -> None:
    host = fake_member(tmp_path, api)
    assert NOTHING in host.runbook("undo", "cluster") and texts(api) == BEFORE
    host.runbook("apply", "cluster")
    host.unreachable = OLD[1]
    said = host.runbook("undo", "cluster", expect=3)
    assert "[api-not-ready]" in said and OLD[1] in said and "master2" in said
    assert texts(api) == AFTER
    host.unreachable = ""
    api.put_configmap(*CONFIG, {"ClusterConfiguration": moved(OTHERS), "ClusterStatus": AFTER[1]})
    host.runbook("undo", "cluster")
    assert texts(api) == [OTHERS, *BEFORE[1:]], "what somebody else has written since stays"
    assert not host.backups.exists() and NOTHING in host.runbook("undo", "cluster")


def test_a_concurrent_edit_is_refused_by_the_api(tmp_path: Path, api: ApiServer) -> None:
    host = fake_member(tmp_path, api)
    rival = tmp_path / "rival.json"
    rival.write_text(json.dumps({"data": {"ClusterConfiguration": OTHERS}}))
    at = f"kubectl --kubeconfig={api.kubeconfig} -n kube-system patch configmap kubeadm-config --type=merge --patch-file={rival}"
    host.extra_code.append(f"diff() {{ {at} >/dev/null; }}")
    said = host.runbook("apply", "cluster", expect=1)
    assert "the object has been modified" in said and "[command-failed]" in said
    assert texts(api) == [OTHERS, *BEFORE[1:]]
    host.extra_code.clear()
    host.runbook("apply", "cluster")
    assert texts(api) == [moved(OTHERS), *AFTER[1:]]


def test_the_phase_resumes_after_a_kill_at_any_command(tmp_path: Path, api: ApiServer) -> None:
    host = fake_member(tmp_path, api)
    for verb, wanted in (("apply", AFTER), ("undo", BEFORE), ("apply", AFTER)):
        began = restarts(api)
        assert host.start_killed("", verb, "cluster", after=2).wait(120).exit == 137 and texts(api) != wanted
        assert host.start_killed("", verb, "cluster", before="rollout").wait(120).exit == 137
        assert texts(api) == wanted and restarts(api) == began
        kill_at_every_command(host, "master1", verb, "cluster")  # type: ignore[arg-type]
        assert texts(api) == wanted and restarts(api) > began
        assert NOTHING in host.runbook(verb, "cluster")


def test_nothing_changes_if_the_api_does_not_answer(tmp_path: Path, api: ApiServer) -> None:
    with socket.socket() as closed:
        # It is bound but does not listen, so every connection is refused.
        closed.bind(("127.0.0.1", 0))
        server = f"--server=https://127.0.0.1:{closed.getsockname()[1]}"
        host = fake_member(tmp_path, api, extra_code=[f'kubectl() {{ command kubectl {server} "$@"; }}'])
        said = host.runbook("apply", "cluster", expect=3)
        assert "[kubectl-failed]" in said and "kubectl --kubeconfig=" in said
        assert "[kubectl-failed]" in host.runbook("plan", "cluster")
    assert texts(api) == BEFORE and not host.backups.exists()
