"""Cilium's settings on a real kube-apiserver. No pod runs here; tests/e2e has the real agent."""

import json
import subprocess
from ipaddress import ip_network

import pytest

from etcd_renumber.inputs.collect import SCRIPT_END, collect_script_text
from etcd_renumber.model.command_pattern import matches
from etcd_renumber.model.host_facts import parse_host_facts
from etcd_renumber.plugins.cilium import CILIUM
from harness.api_server import api_server
from tests.support.api_objects import api_object
from tests.support.references import SearchedCluster

OLD, NEW = "192.168.100.10", "192.168.110.10"
# No controller runs, so no rollout would end.
FAKES = """
for name in require_programs require_all_nodes_switched roll_out is_rolled_out cilium_operator_is_rolled_out; do
  eval "$name() { :; }"
done
admin_api() { kubectl get --raw "$2"; }
node_has_cilium() { :; }
"""
KILL_AFTER_ONE_COMMAND = "journal_command() { kill -KILL $$; }; "


def objects_with(server, host=None, **settings):
    """Return the parts of the chart that can have the API's address. `host` replaces the variable's value."""
    urls = f"https://{server}:6443 https://10.9.0.1:6443"
    variable = {"name": "KUBERNETES_SERVICE_HOST", **(host or {"value": server})}
    container = {"name": "main", "image": "example", "env": [{"name": "OTHER", "value": "1"}, variable]}
    init = {**container, "name": "config", "command": ["build-config", f"--k8s-api-server-urls={urls}"]}

    def workload(kind, name, **pod):
        labels = {"k8s-app": name}
        template = {"metadata": {"labels": labels}, "spec": {"hostNetwork": True, "containers": [container], **pod}}
        return api_object(kind, f"kube-system/{name}", spec={"selector": {"matchLabels": labels}, "template": template})

    data = {"k8s-api-server-urls": urls, "kube-proxy-replacement": "true", **settings}
    return [
        api_object("ConfigMap", "kube-system/cilium-config", data=data),
        api_object("ConfigMap", "kube-system/api", data={"host": server if host else "", "other": OLD}),
        workload("DaemonSet", "cilium", initContainers=[init]),
        workload("DaemonSet", "cilium-envoy"),
        workload("Deployment", "cilium-operator"),
    ]


def send(api, verb, objects, *options):
    text = json.dumps({"apiVersion": "v1", "kind": "List", "items": objects})
    return api.kubectl(verb, "-f", "-", *options, stdin=text).stdout


def contents(api):
    items = json.loads(send(api, "get", objects_with(OLD), "--output=json"))["items"]
    return [item.get("data") or item["spec"]["template"]["spec"] for item in items]


def reset(api, objects):
    send(api, "replace", objects, "--validate=false")
    return contents(api)


def create_custom_object(api, group, plural, kind, spec):
    schema = {"openAPIV3Schema": {"type": "object", "x-kubernetes-preserve-unknown-fields": True}}
    versions = [{"name": "v1", "served": True, "storage": True, "schema": schema}]
    values = {"group": group, "scope": "Cluster", "names": {"plural": plural, "kind": kind}, "versions": versions}
    definition = api_object("CustomResourceDefinition", f"{plural}.{group}", spec=values)
    send(api, "create", [definition], "--validate=false")
    send(api, "wait", [definition], "--for=condition=Established")
    instance = {"apiVersion": f"{group}/v1", "kind": kind, "metadata": {"name": "master1"}, "spec": spec}
    send(api, "create", [instance], "--validate=false")


def run(cluster, code, status=0):
    result = cluster.run(FAKES + code)
    assert result.returncode == status, result.stdout + result.stderr
    return result.stdout


def run_hook(cluster, hook):
    """Run the hook, check that it has declared its commands, and return them."""
    lines = [line.strip("# ") for line in run(cluster, f"cilium_{hook}").splitlines() if line.startswith("    # ")]
    for line in lines:
        assert any(matches(command, {"any_former": OLD}, line) for command in CILIUM.hooks[hook]), line
    return lines


@pytest.fixture(scope="module")
def api(tmp_path_factory):
    with api_server(tmp_path_factory.mktemp("api"), "1.34.3", OLD) as server:
        send(server, "create", objects_with(OLD), "--validate=false")
        addresses = [{"ip": OLD, "type": "InternalIP"}, {"ip": "10.0.1.7", "type": "CiliumInternalIP"}]
        spec = {"addresses": addresses, "ipam": {"podCIDRs": ["10.0.1.0/24"]}}
        create_custom_object(server, "cilium.io", "ciliumnodes", "CiliumNode", spec)
        yield server


@pytest.fixture(scope="module")
def cluster(api, tmp_path_factory):
    options = f"--kubeconfig={api.kubeconfig} --cache-dir={api.folder}/cache"
    kubectl = f'#!/bin/bash\nexec {api.programs}/kubectl "$@" {options}\n'
    searched = SearchedCluster(tmp_path_factory.mktemp("host"), kubectl=kubectl)
    searched.plan()
    return searched


def test_a_move_rewrites_the_address_of_the_api_and_is_rolled_back(api, cluster):
    after, before = reset(api, objects_with(NEW)), reset(api, objects_with(OLD))
    assert "rollout restart deployment/cilium-operator" in run(cluster, "switch_objects")
    assert contents(api) == after
    run(cluster, "undo_switch_objects")
    assert contents(api) == before


@pytest.mark.parametrize(
    "host",
    [pytest.param(None, marks=pytest.mark.slow), {"valueFrom": {"configMapKeyRef": {"name": "api", "key": "host"}}}],
    ids=["k8sServiceHost", "k8sServiceHostRef"],
)
def test_a_recovery_rewrites_it_after_a_kill_and_is_rolled_back(api, cluster, host):
    after, before = reset(api, objects_with(NEW, host)), reset(api, objects_with(OLD, host))
    run(cluster, KILL_AFTER_ONE_COMMAND + "cilium_repair", status=-9)
    assert "rollout restart" in run_hook(cluster, "repair")[-1]
    assert contents(api) == after
    assert run_hook(cluster, "repair") == []
    run_hook(cluster, "undo_repair")
    assert contents(api) == before


@pytest.mark.slow
@pytest.mark.parametrize("function", ["switch_objects", "cilium_repair", "cilium_widen"])
def test_nothing_changes_if_a_new_pod_would_be_rejected(api, cluster, function):
    before = reset(api, objects_with(OLD))
    run(cluster, "pods_are_replaceable() { problem admission-denied no; false; }; " + function, status=3)
    assert contents(api) == before


@pytest.mark.slow
def test_node_ports_are_widened_after_a_kill_and_restored(api, cluster):
    before = reset(api, objects_with(OLD))
    run(cluster, KILL_AFTER_ONE_COMMAND + "cilium_widen", status=-9)
    assert "rollout restart daemonset/cilium" in run_hook(cluster, "widen")[0]
    assert contents(api)[0]["nodeport-addresses"] == "0.0.0.0/0,::/0"
    assert run_hook(cluster, "widen") == []
    run_hook(cluster, "narrow")
    assert contents(api) == before


@pytest.mark.slow
def test_another_node_restores_the_node_ports_if_the_first_one_is_lost(api, cluster):
    before = reset(api, objects_with(OLD))
    reset(api, objects_with(OLD, **{"nodeport-addresses": "0.0.0.0/0,::/0"}))
    run(cluster, "takes_over_phase() { :; }; cilium_narrow")
    assert contents(api) == before


@pytest.mark.parametrize("settings", [{"nodeport-addresses": "0.0.0.0/0,::/0"}, {"kube-proxy-replacement": "false"}])
def test_other_settings_for_node_ports_stay(api, cluster, settings):
    reset(api, objects_with(OLD, **settings))
    assert run_hook(cluster, "widen") + run_hook(cluster, "narrow") == []


@pytest.mark.parametrize(("address", "faults"), [(OLD, []), (NEW, ["cilium-node:master1"])])
def test_a_cilium_node_is_compared_with_its_node(api, cluster, address, faults):
    status = {"addresses": [{"type": "InternalIP", "address": address}]}
    api.delete("default", "master1", "node")
    send(
        api,
        "create",
        [{"apiVersion": "v1", "kind": "Node", "metadata": {"name": "master1"}, "status": status}],
        "--validate=false",
    )
    assert [line.split()[0] for line in run(cluster, "run_hooks object_faults").splitlines()] == faults


@pytest.mark.parametrize("label", ["k8s-app=cilium", pytest.param("k8s-app=calico-node", marks=pytest.mark.slow)])
def test_the_pod_ranges_are_collected(api, cluster, label):
    if label == "k8s-app=cilium":
        reset(api, objects_with(OLD, **{"cluster-pool-ipv4-cidr": "10.0.0.0/8"}))
    else:
        create_custom_object(api, "crd.projectcalico.org", "ippools", "IPPool", {"cidr": "10.0.0.0/8"})
        create_custom_object(api, "crd.projectcalico.org", "blockaffinities", "BlockAffinity", {"cidr": "10.0.1.0/24"})
    script = collect_script_text().removesuffix(SCRIPT_END)
    script += f"PATH={cluster.root}/bin:$PATH; print_pod_ranges {cluster.root} 'daemonset\ta/b\t{label}\n'"
    output = subprocess.run(["bash"], input=script, capture_output=True, text=True, check=True).stdout
    facts = parse_host_facts(output).cluster
    assert (facts.pod_pools, facts.pod_blocks) == ((ip_network("10.0.0.0/8"),), (ip_network("10.0.1.0/24"),))
