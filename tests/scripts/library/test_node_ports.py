"""kube-proxy's nodePortAddresses during a move of the whole cluster."""

from __future__ import annotations

from dataclasses import replace
from ipaddress import ip_address
from pathlib import Path

import pytest
import yaml

from etcd_renumber.model.change import Change
from etcd_renumber.planning.node_ports import node_ports_of
from etcd_renumber.planning.plan import plan
from tests.support.addon_phases import FakeCluster, daemonset, node_objects, plan_with
from tests.support.whole_cluster import FLANNEL, VIP, masters

OLD, NEW = "192.168.100.0/24", "192.168.110.0/24"
NFTABLES = replace(FLANNEL, kube_proxy_mode="nftables", limits_node_ports=True)
HEAD = "apiVersion: kubeproxy.config.k8s.io/v1alpha1\nkind: KubeProxyConfiguration\nmode: nftables\n"
KUBEADM_CONFIG = HEAD + 'nodePortAddresses: null\noomScoreAdj: null\nportRange: ""'


@pytest.fixture(scope="module")
def change(tmp_path_factory: pytest.TempPathFactory) -> Change:
    return plan_with(tmp_path_factory.mktemp("plan"), NFTABLES)


def with_setting(change: Change, *entries: str) -> Change:
    return plan(replace(change.cluster, addons=replace(NFTABLES, node_port_addresses=entries)))


def cluster_with(root: Path, change: Change, text: str) -> FakeCluster:
    configmap = {"data": {"config.conf": text, "kubeconfig.conf": "kind: Config\nusers:\n- name: default"}}
    objects = {
        "configmap/kube-proxy": configmap,
        "daemonset/kube-proxy": daemonset("kube-system"),
        "started with": text,
    }
    cluster = FakeCluster(root, change, objects)
    cluster.serve("pods", [kube_proxy_pod("master1")])
    return cluster


def kube_proxy_pod(node: str, ready: str = "True") -> dict[str, object]:
    return {
        "metadata": {
            "name": f"kube-proxy-{node}",
            "namespace": "kube-system",
            "uid": f"uid-of-kube-proxy-{node}",
            "ownerReferences": [{"kind": "DaemonSet", "name": "kube-proxy"}],
        },
        "spec": {"nodeName": node, "hostNetwork": True},
        "status": {"conditions": [{"type": "Ready", "status": ready}]},
    }


def active_setting(cluster: FakeCluster) -> object:
    return yaml.safe_load(cluster.objects["started with"]).get("nodePortAddresses")


@pytest.mark.parametrize(
    ("before", "during", "after"),
    [
        ((), (OLD, NEW), ()),
        (("primary",), (OLD, NEW), ("primary",)),
        ((OLD, "127.0.0.0/8"), (OLD, "127.0.0.0/8", NEW), ("127.0.0.0/8", NEW)),
        (("192.168.0.0/16",),) * 3,
        (("192.168.96.0/21",), ("192.168.96.0/21", NEW), ("192.168.96.0/21", NEW)),
        (("192.168.100.10/32",), ("192.168.100.10/32", "192.168.110.10/32"), ("192.168.110.10/32",)),
        (("192.168.100.5/32",), ("192.168.100.5/32", "192.168.110.5/32"), ("192.168.110.5/32",)),
        (("10.9.0.0/24",),) * 3,
    ],
)
def test_the_new_subnet_joins_the_old_one_and_then_replaces_it(
    change: Change, before: tuple[str, ...], during: tuple[str, ...], after: tuple[str, ...]
) -> None:
    cluster = with_setting(change, *before).cluster
    nodes = {node.name: node for node in masters(3)}
    ports = node_ports_of(replace(cluster, nodes=nodes, mapping=replace(cluster.mapping, api_address=VIP)))
    assert (ports.before, ports.during, ports.after) == (before, during, after)


def test_the_old_subnet_stays_for_a_node_that_stays(change: Change) -> None:
    assert node_ports_of(with_setting(change, OLD).cluster).after == (OLD, NEW)


def test_a_node_address_outside_the_mapping_keeps_its_node_ports(change: Change) -> None:
    addons = replace(NFTABLES, other_node_addresses=(ip_address("fd00::7"),))
    assert node_ports_of(replace(change.cluster, addons=addons)).during == (OLD, NEW, "fd00::7/128")


def test_kube_proxy_restarts_after_the_addresses_are_added_and_before_any_client_switches(change: Change) -> None:
    phases = [line.phase for line in change.order]
    position = phases.index("open-node-ports")
    assert "add-address" not in phases[position:] and not {"cluster", "switch"} & set(phases[:position])


def test_the_setting_ends_as_it_was_and_each_phase_can_be_undone(tmp_path: Path, change: Change) -> None:
    cluster = cluster_with(tmp_path, change, KUBEADM_CONFIG)
    original = cluster.objects["configmap/kube-proxy"]
    assert cluster.run_or_fail("undo", "restore-addons") == cluster.run_or_fail("undo", "widen-addons") == []
    assert cluster.run("verify", "widen-addons").returncode == 1

    cluster.run_or_fail("apply", "widen-addons")
    cluster.run_or_fail("apply", "open-node-ports")
    assert active_setting(cluster) == [OLD, NEW]
    assert cluster.run_or_fail("apply", "open-node-ports") == []
    assert cluster.refusal("apply", "restore-addons") == (3, "node-not-switched")

    cluster.serve("nodes", node_objects("new"))
    cluster.run_or_fail("apply", "restore-addons")
    assert cluster.objects["started with"] == KUBEADM_CONFIG
    cluster.run_or_fail("verify", "restore-addons")
    cluster.run_or_fail("undo", "restore-addons")
    assert active_setting(cluster) == [OLD, NEW]
    assert cluster.refusal("undo", "widen-addons") == (3, "node-not-switched")

    cluster.serve("nodes", node_objects("old"))
    cluster.run_or_fail("undo", "widen-addons")
    assert (cluster.objects["configmap/kube-proxy"], active_setting(cluster)) == (original, None)


def test_a_run_that_is_killed_after_the_edit_still_restarts_kube_proxy(tmp_path: Path, change: Change) -> None:
    cluster = cluster_with(tmp_path, change, KUBEADM_CONFIG)
    cluster.run_or_fail("apply", "open-node-ports")
    assert cluster.run("undo", "widen-addons", kill_after=2).returncode < 0
    assert active_setting(cluster) == [OLD, NEW]
    cluster.run_or_fail("undo", "widen-addons")
    assert active_setting(cluster) is None


@pytest.mark.parametrize(
    "setting",
    [
        f"nodePortAddresses:\n- {OLD}\noomScoreAdj: null",
        f"nodePortAddresses: ['{OLD}']  # the nodes\noomScoreAdj: null\n",
        f'nodePortAddresses:\n  - "{OLD}"',
        f'nodePortAddresses: ["{OLD}"]\n',
        "oomScoreAdj: null",
    ],
)
def test_only_the_setting_changes_however_it_is_written(tmp_path: Path, change: Change, setting: str) -> None:
    cluster = cluster_with(tmp_path, with_setting(change, OLD), HEAD + setting)
    cluster.run_or_fail("apply", "open-node-ports")
    expected = yaml.safe_load(HEAD + setting) | {"nodePortAddresses": [OLD, NEW]}
    assert yaml.safe_load(cluster.objects["started with"]) == expected
    assert yaml.safe_load(cluster.objects["configmap/kube-proxy"]["data"]["kubeconfig.conf"])["users"]


@pytest.mark.parametrize(
    ("text", "code"),
    [(HEAD + "nodePortAddresses:\n- 10.9.0.0/24\n", "node-ports-changed"), ("{}", "node-ports-unknown-format")],
)
def test_a_setting_that_was_not_reviewed_is_refused(tmp_path: Path, change: Change, text: str, code: str) -> None:
    assert cluster_with(tmp_path, change, text).refusal("apply", "widen-addons") == (4, code)


def test_a_pod_that_is_not_available_is_found_before_and_after_the_restart(tmp_path: Path, change: Change) -> None:
    cluster = cluster_with(tmp_path, change, KUBEADM_CONFIG)
    cluster.objects["daemonset/kube-proxy"]["status"]["numberAvailable"] = 3
    assert cluster.refusal("apply", "widen-addons") == (3, "rollout-incomplete")
    cluster.serve("pods", [kube_proxy_pod("master1", ready="False")])
    assert cluster.run("apply", "open-node-ports").returncode == 5


@pytest.mark.parametrize(("verb", "phase"), [("apply", "open-node-ports"), ("undo", "cluster")])
def test_kube_proxy_restarts_although_a_node_is_lost(tmp_path: Path, change: Change, verb: str, phase: str) -> None:
    """The undo also runs on a member that has not applied the phase, as it does if the first member is lost."""
    cluster = cluster_with(tmp_path, change, KUBEADM_CONFIG)
    cluster.objects["configmap/kube-proxy"]["data"]["kubeconfig.conf"] = "server: https://192.168.110.10:6443"
    cluster.objects |= {f"configmap/{name}": {"data": {}} for name in ("kubeadm-config", "cluster-info")}
    cluster.serve("pods", [kube_proxy_pod("worker1", ready="False"), kube_proxy_pod("master1")])
    cluster.fakes = "left_out_hosts=(worker1)\nrequire_endpoint() { :; }\n"
    deleted = [line.rpartition("/")[2] for line in cluster.run_or_fail(verb, phase) if " DELETE " in line]
    assert deleted == ["kube-proxy-master1"]
