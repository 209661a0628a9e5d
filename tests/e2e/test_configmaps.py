"""The phase `cluster` with a real kube-apiserver, etcd and kubectl: what it replaces, refuses and restores."""

from __future__ import annotations

import json
import socket
from pathlib import Path

import pytest

from harness.api_server import ApiServer
from harness.versions import CURRENT_VERSION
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

pytestmark = pytest.mark.parametrize("server", [CURRENT_VERSION], indirect=True)

DONE, NO_COMMANDS = "apply cluster on master1: done", "done, 0 commands run"
# kubeadm's configuration after someone else has edited it.
EDITED_CONFIG = V1BETA4.replace("10.244.0.0/16", "10.9.0.0/16")


def kube_proxy_restarts(api: ApiServer) -> int:
    return int(api.get("kube-system", "kube-proxy", "daemonset")["metadata"]["generation"]) - 1


def test_every_text_gets_the_new_addresses_and_nothing_else_changes(tmp_path: Path, api: ApiServer) -> None:
    host = fake_member(tmp_path, api)
    before = [api.get(*name) for name in (CONFIG, INFO, PROXY)]
    output = host.runbook("plan", "cluster")
    assert texts(api) == BEFORE and not host.backups.exists(), "plan changes nothing"
    assert (
        f"    <     server: https://{OLD[0]}:6443\n" in output
        and f"    >     server: https://{NEW[0]}:6443\n" in output
    )
    assert output.count("would run: kubectl ") == 4 and output.count("rollout restart daemonset/kube-proxy") == 1
    assert "[command-pending]" in host.runbook("verify", "cluster", expect=1)
    assert DONE in host.runbook("apply", "cluster")
    assert texts(api) == AFTER and kube_proxy_restarts(api) == 1
    compared_elsewhere = {"ClusterConfiguration", "ClusterStatus", "kubeconfig", "kubeconfig.conf", "config.conf"}
    for original, name in zip(before, (CONFIG, INFO, PROXY), strict=True):
        current = api.get(*name)
        assert [current["metadata"].get(key) for key in ("uid", "labels")] == [
            original["metadata"].get(key) for key in ("uid", "labels")
        ]
        assert {k: v for k, v in current["data"].items() if k not in compared_elsewhere} == {
            k: v for k, v in original["data"].items() if k not in compared_elsewhere
        }
        assert json.loads((host.backups / f"{name[1]}.json").read_text())["data"] == original["data"]
    assert NO_COMMANDS in host.runbook("apply", "cluster") and kube_proxy_restarts(api) == 1
    host.runbook("verify", "cluster")


def test_a_member_that_has_not_moved_keeps_its_old_address_until_the_second_step(
    tmp_path: Path, api: ApiServer
) -> None:
    host = fake_member(tmp_path, api, registered="new old old")
    host.runbook("apply", "cluster")
    assert texts(api) == [moved(text, 0) for text in BEFORE]
    host.registered = "new new new"
    host.runbook("apply", "cluster")
    assert texts(api) == AFTER and kube_proxy_restarts(api) == 1, "the second run does not restart kube-proxy again"
    assert json.loads((host.backups / "kubeadm-config.json").read_text())["data"]["ClusterConfiguration"] == V1BETA4
    host.runbook("undo", "cluster")
    assert texts(api) == BEFORE and kube_proxy_restarts(api) == 2


def test_nothing_changes_if_no_configmap_has_an_old_address(tmp_path: Path, api: ApiServer) -> None:
    api.put_configmap(*INFO, {"kubeconfig": KUBECONFIG.partition("# another")[0] % "api.example.org"})
    api.put_configmap(*CONFIG, {"ClusterConfiguration": "kind: none\n"})
    api.delete(*PROXY)
    api.delete("kube-system", "kube-proxy", "daemonset")
    assert NO_COMMANDS in fake_member(tmp_path, api).runbook("apply", "cluster")


def test_a_cluster_without_kube_proxy_may_have_its_configmap(tmp_path: Path, api: ApiServer) -> None:
    api.delete("kube-system", "kube-proxy", "daemonset")
    host = fake_member(tmp_path, api)
    assert "rollout restart" not in host.runbook("apply", "cluster") and texts(api) == AFTER
    assert NO_COMMANDS in host.runbook("apply", "cluster")


def test_undo_does_not_restore_an_address_that_is_gone(tmp_path: Path, api: ApiServer) -> None:
    host = fake_member(tmp_path, api)
    assert NO_COMMANDS in host.runbook("undo", "cluster") and texts(api) == BEFORE
    host.runbook("apply", "cluster")
    host.unreachable = OLD[1]
    output = host.runbook("undo", "cluster", expect=3)
    assert "[api-not-ready]" in output and OLD[1] in output and "master2" in output
    assert texts(api) == AFTER
    host.unreachable = ""
    api.put_configmap(*CONFIG, {"ClusterConfiguration": moved(EDITED_CONFIG), "ClusterStatus": AFTER[1]})
    host.runbook("undo", "cluster")
    assert texts(api) == [EDITED_CONFIG, *BEFORE[1:]], "an edit that was made after apply is kept"
    assert not host.backups.exists() and NO_COMMANDS in host.runbook("undo", "cluster")


def test_a_concurrent_edit_is_refused_by_the_api(tmp_path: Path, api: ApiServer) -> None:
    host = fake_member(tmp_path, api)
    patch_file = tmp_path / "rival.json"
    patch_file.write_text(json.dumps({"data": {"ClusterConfiguration": EDITED_CONFIG}}))
    patch_command = (
        f"kubectl --kubeconfig={api.kubeconfig} -n kube-system patch configmap kubeadm-config "
        f"--type=merge --patch-file={patch_file}"
    )
    host.extra_code.append(f"diff() {{ {patch_command} >/dev/null; }}")
    output = host.runbook("apply", "cluster", expect=1)
    assert "the object has been modified" in output and "[command-failed]" in output
    assert texts(api) == [EDITED_CONFIG, *BEFORE[1:]]
    host.extra_code.clear()
    host.runbook("apply", "cluster")
    assert texts(api) == [moved(EDITED_CONFIG), *AFTER[1:]]


def test_the_phase_resumes_after_a_kill_at_any_command(tmp_path: Path, api: ApiServer) -> None:
    host = fake_member(tmp_path, api)
    for verb, expected in (("apply", AFTER), ("undo", BEFORE), ("apply", AFTER)):
        restarts_before = kube_proxy_restarts(api)
        assert host.start_killed("", verb, "cluster", after=2).wait(120).exit == 137 and texts(api) != expected
        assert host.start_killed("", verb, "cluster", before="rollout").wait(120).exit == 137
        assert texts(api) == expected and kube_proxy_restarts(api) == restarts_before
        # The restart is repeated until the command after it has run.
        assert host.start_killed("", verb, "cluster", after=1).wait(120).exit == 137
        assert host.start_killed("", verb, "cluster", after=2).wait(120).exit == (137 if verb == "undo" else 0)
        host.runbook(verb, "cluster")
        assert texts(api) == expected and kube_proxy_restarts(api) > restarts_before
        assert NO_COMMANDS in host.runbook(verb, "cluster")


def test_nothing_changes_if_the_api_does_not_answer(tmp_path: Path, api: ApiServer) -> None:
    with socket.socket() as closed_socket:
        # It is bound but does not listen, so every connection is refused.
        closed_socket.bind(("127.0.0.1", 0))
        server = f"--server=https://127.0.0.1:{closed_socket.getsockname()[1]}"
        host = fake_member(tmp_path, api, extra_code=[f'kubectl() {{ command kubectl {server} "$@"; }}'])
        output = host.runbook("apply", "cluster", expect=3)
        assert "[kubectl-failed]" in output and "kubectl --kubeconfig=" in output
        assert "[kubectl-failed]" in host.runbook("plan", "cluster")
    assert texts(api) == BEFORE and not host.backups.exists()
