"""The edits of kube-vip's DaemonSet on a real kube-apiserver. No pod runs."""

import json

import pytest

from etcd_renumber.model.command_pattern import matches
from etcd_renumber.phases.vip_daemon_set import CLOSE, OPEN, START
from harness.api_server import api_server
from tests.support import lib_call
from tests.support.addon_phases import commands_of

OLD, NEW = "192.168.100.5", "192.168.110.5"
NAME = "kube-system/kube-vip"
# The library connects only to the API server of this test.
PRELUDE = """
whole_cluster; api_address {old} {new}
NEW=127.0.0.1 API_PORT={api.port}
kubectl() {{ {api.programs}/kubectl --kubeconfig={api.kubeconfig} --cache-dir={api.folder}/cache "${{@:2}}"; }}
admin_api() {{ kubectl - delete --raw="$2"; }}
roll_out() {{ :; }}
ip() {{ :; }}
"""


@pytest.fixture(scope="module")
def api(tmp_path_factory):
    with api_server(tmp_path_factory.mktemp("api"), "1.34.3", "192.168.110.10") as server:
        yield server


def install(api, **variables):
    api.kubectl("delete", "daemonsets", "--all", "--namespace=kube-system")
    labels = {"name": "kube-vip", "app.kubernetes.io/managed-by": "Helm"}
    env = [{"name": name, "value": value} for name, value in {"cp_enable": "true", **variables}.items()]
    container = {"name": "kube-vip", "image": "kube-vip:v1.2.3", "env": env, "ports": [{"containerPort": 2112}]}
    template = {"metadata": {"labels": labels}, "spec": {"hostNetwork": True, "containers": [container]}}
    body = {
        "apiVersion": "apps/v1",
        "kind": "DaemonSet",
        "metadata": {"name": "kube-vip", "namespace": "kube-system", "labels": labels},
        "spec": {"selector": {"matchLabels": labels}, "template": template},
    }
    api.kubectl("apply", "--validate=false", "-f", "-", stdin=json.dumps(body))


def run(api, tmp, code, declared=(), status=0):
    result = lib_call.call(tmp, PRELUDE.format(api=api, old=OLD, new=NEW) + code)
    assert result.returncode == status, result.stderr
    values = {"state": f"{tmp}/state", "old_interface": "eth0", "new_interface": "eth0", "old_api": OLD, "new_api": NEW}
    assert [line for line in commands_of(result) if not any(matches(one, values, line) for one in declared)] == []
    return result


def addresses(api):
    """Return the VIP of each DaemonSet."""
    items = json.loads(api.kubectl("get", "daemonsets", "--namespace=kube-system", "-o", "json").stdout)["items"]
    return {
        item["metadata"]["name"]: variable.get("value")
        for item in items
        for variable in item["spec"]["template"]["spec"]["containers"][0]["env"]
        if variable["name"].endswith("address")
    }


@pytest.mark.parametrize("services", ["true", "false"])
def test_each_step_of_a_move_can_be_repeated_and_undone(api, tmp_path, services):
    install(api, address=OLD, svc_enable=services)
    before = api.get("kube-system", "kube-vip", "daemonset")
    check = f"require_movable_vip_daemon_set {NAME}\n"

    run(api, tmp_path, check + 2 * f"copy_vip_daemon_set {NAME} 137 24 eth0 eth0\n", OPEN.commands)
    assert addresses(api) == {"kube-vip": OLD, "kube-vip-137": NEW}
    copy = json.dumps(api.get("kube-system", "kube-vip-137", "daemonset"))
    assert "plndr-cp-lock-137" in copy and "Helm" not in copy and 'Port": 2112' not in copy

    run(api, tmp_path, 2 * f"{check}retire_vip_daemon_set {NAME}\n", CLOSE.commands)
    assert addresses(api) == {"kube-vip-137": NEW} | ({"kube-vip": None} if services == "true" else {})
    run(api, tmp_path, f"delete_copy_of_vip_daemon_set {NAME} 137", status=3)

    run(api, tmp_path, 2 * f"reinstate_vip_daemon_set {NAME}\n", CLOSE.undo_commands)
    run(api, tmp_path, 2 * f"delete_copy_of_vip_daemon_set {NAME} 137\n", OPEN.undo_commands)
    after = api.get("kube-system", "kube-vip", "daemonset")
    assert addresses(api) == {"kube-vip": OLD}
    assert (after["spec"], after["metadata"]["labels"]) == (before["spec"], before["metadata"]["labels"])


def test_bgp_is_refused(api, tmp_path):
    install(api, address=OLD, bgp_enable="true")
    result = run(api, tmp_path, f"require_movable_vip_daemon_set {NAME}", status=3)
    assert "[unsupported-vip-daemonset]" in result.stderr


@pytest.mark.parametrize("variable", ["address", "vip_address"])
def test_a_recovery_replaces_the_address(api, tmp_path, variable):
    install(api, **{variable: OLD})
    run(api, tmp_path, "has_vip_daemon_set; repair_vip_daemon_set", START.commands)
    assert addresses(api) == {"kube-vip": NEW}
    run(api, tmp_path, "restore_vip_daemon_set", START.undo_commands)
    assert addresses(api) == {"kube-vip": OLD}


def test_a_recovery_leaves_another_vip_alone(api, tmp_path):
    install(api, address="192.168.100.50")
    run(api, tmp_path, "if has_vip_daemon_set; then repair_vip_daemon_set; fi")
