"""Dry runs, and webhooks that are down, on a real kube-apiserver with a kubelet's real permissions."""

import json
import re
import socket
import time

import pytest

from etcd_renumber.model.command_pattern import matches
from etcd_renumber.phases import webhooks
from harness.api_server import api_server, free_port
from tests.support import lib_call, pki
from tests.support.addon_phases import commands_of

OLD, NEW = "192.168.100.10", "192.168.110.10"
WEBHOOK = "down.example.com"
SECRET = "hunter2"
ADMISSION = "admissionregistration.k8s.io/v1"
CONFIGURATIONS = "validatingwebhookconfigurations,mutatingwebhookconfigurations"
ADDONS = {
    "kube-system/kube-proxy": {"k8s-app": "kube-proxy"},
    "kube-flannel/flannel": {"app": "flannel"},
    "default/speaker": {"component": "speaker"},
    "default/helm-speaker": {"app.kubernetes.io/component": "speaker"},
}
# The library connects only to the API server of this test. No container runs.
PRELUDE = """
whole_cluster; recovery
API_PORT={api.port} API_CA={api.folder}/ca.crt
api_server_addresses() {{ echo 127.0.0.1; }}
admin_credential() {{ cat {api.folder}/admin.{{crt,key}}; }}
kubelet_credential() {{ cat {api.folder}/kubelet.{{crt,key}}; }}
kubectl() {{ {api.programs}/kubectl --kubeconfig={api.kubeconfig} --cache-dir={api.folder}/cache "${{@:2}}"; }}
stop_containers() {{ echo "stopped $1"; }}
systemctl() {{ :; }}
has_running_container() {{ :; }}
passes_within() {{ "${{@:2}}"; }}
sleep() {{ :; }}
"""
RELAX = "relax_unavoidable_webhooks app=flannel"
CONFIRMED = "confirmed=yes\n"
DEFERRED = "repair_deferred_configmaps kube-public/cluster-info"


def create(api, version, kind, name, metadata=None, **fields):
    namespace, _, name = name.rpartition("/")
    metadata = {"name": name, "namespace": namespace, **(metadata or {})}
    body = json.dumps({"apiVersion": version, "kind": kind, "metadata": metadata, **fields})
    api.kubectl("create", "--validate=false", "-f", "-", stdin=body)


@pytest.fixture(scope="module")
def server(tmp_path_factory):
    folder = tmp_path_factory.mktemp("api")
    ca = pki.make_ca(folder)
    pki.make_leaf(folder / "admin.crt", ca, subject="/O=system:masters/CN=admin")
    pki.make_leaf(folder / "kubelet.crt", ca, subject="/O=system:nodes/CN=system:node:master1")
    flags = {
        "client-ca-file": ca,
        "tls-cert-file": pki.make_leaf(folder / "server.crt", ca),
        "tls-private-key-file": folder / "server.key",
        "authorization-mode": "Node,RBAC",
        "enable-admission-plugins": "NodeRestriction",
    }
    with api_server(folder, "1.34.3", NEW, flags) as api:
        create(api, "v1", "Namespace", "kube-flannel")
        create(api, "v1", "Node", "master1", {"annotations": {"flannel.alpha.coreos.com/node-public-ip": OLD}})
        create(api, "coordination.k8s.io/v1", "Lease", "kube-node-lease/master1")
        spec = {"hostNetwork": True, "containers": [{"name": "a", "image": "none", "args": [f'"{SECRET}"\n%s é']}]}
        for name, labels in ADDONS.items():
            template = {"metadata": {"labels": labels}, "spec": spec}
            create(api, "apps/v1", "DaemonSet", name, spec={"selector": {"matchLabels": labels}, "template": template})
            owner = {"apiVersion": "apps/v1", "kind": "DaemonSet", "name": name.split("/")[1], "uid": "1"}
            metadata = {"labels": labels, "ownerReferences": [owner]}
            create(api, "v1", "Pod", name, metadata, spec=spec | {"nodeName": "master1"})
        yield api


@pytest.fixture
def api(server):
    for name in (("kube-system", "kube-proxy"), ("kube-public", "cluster-info")):
        server.put_configmap(*name, {"kubeconfig": f"server: https://{OLD}:6443\n"})
    yield server
    server.kubectl("delete", CONFIGURATIONS, "--all")


@pytest.fixture
def run(api, tmp_path):
    def run_code(code, status=0, verb="apply"):
        result = lib_call.call(tmp_path, PRELUDE.format(api=api) + code, verb=verb)
        assert result.returncode == status, result.stdout + result.stderr
        assert SECRET not in result.stdout + result.stderr
        return result

    return run_code


def rule(resources, operation):
    return {"apiGroups": ["*"], "apiVersions": ["*"], "operations": [operation], "resources": resources}


def add_webhook(api, *resources, exempt="none", operation="*", kind="Validating", name=WEBHOOK, port=0):
    """Add a webhook that is down, after one that matches nothing."""
    exemption = {"key": "kubernetes.io/metadata.name", "operator": "NotIn", "values": [exempt]}
    unrelated = {
        "name": "unrelated.example.com",
        "admissionReviewVersions": ["v1"],
        "sideEffects": "None",
        "clientConfig": {"url": f"https://127.0.0.1:{port or free_port()}/{SECRET}"},
        "namespaceSelector": {"matchExpressions": [exemption]},
        "timeoutSeconds": 6,
    }
    blocking = unrelated | {"name": name, "rules": [rule(resources, operation)]}
    create(api, ADMISSION, f"{kind}WebhookConfiguration", "guard", webhooks=[unrelated, blocking])


def webhooks_of(api):
    items = json.loads(api.kubectl("get", CONFIGURATIONS, "--output=json").stdout)["items"]
    return [webhook for item in items for webhook in item.get("webhooks", ())]


def cluster_info(api):
    return api.get("kube-public", "cluster-info")["data"]["kubeconfig"]


def names_the_webhook(result):
    return WEBHOOK in result.stderr and "[webhook-down]" in result.stderr and not commands_of(result)


def test_a_recovery_avoids_a_webhook_that_exempts_kube_system(api, run):
    add_webhook(api, "pods", "configmaps", exempt="kube-system")
    add_webhook(api, "nodes", operation="UPDATE", kind="Mutating")
    assert run(RELAX).stdout == ""
    run("repair_configmaps kube-system/kube-proxy; repair_or_defer_configmaps kube-public/cluster-info")
    result = run("repair_tunnel_annotations; recover_pods app=flannel; recover_speaker; recover_speaker")
    uids = [api.get(*name.split("/"), "pod")["metadata"]["uid"] for name in list(ADDONS)[1:]]
    assert sorted(re.findall("stopped (.*)", result.stdout)) == sorted(uids)
    assert NEW in api.get("", "master1", "node")["metadata"]["annotations"].values()
    assert OLD in cluster_info(api)

    api.kubectl("delete", CONFIGURATIONS, "--all")
    run(f"{DEFERRED}; wait_for_unblocked_kubernetes")
    assert NEW in cluster_info(api)


def test_a_webhook_for_the_creation_of_nodes_needs_consent(api, run):
    """Otherwise a kubelet that has restarted never reports its new address."""
    add_webhook(api, "nodes", operation="CREATE")
    assert names_the_webhook(run(RELAX, 3))


@pytest.mark.slow
def test_a_webhook_that_does_not_return_needs_consent(api, run):
    add_webhook(api, "configmaps", exempt="kube-system")
    before = webhooks_of(api)
    assert names_the_webhook(run(DEFERRED, 3))
    run(f"{CONFIRMED}{DEFERRED}; restore_relaxed_webhooks")
    assert NEW in cluster_info(api) and webhooks_of(api) == before


@pytest.mark.slow
@pytest.mark.parametrize("resource", ["configmaps", "pods/status", "leases", "endpointslices"])
def test_a_webhook_that_cannot_be_avoided_needs_consent(api, run, resource):
    add_webhook(api, resource)
    result = run(RELAX, 3)
    assert names_the_webhook(result) and "[confirmation-required]" in result.stderr


@pytest.mark.slow
def test_a_missing_pod_of_the_plugin_needs_consent(api, run):
    add_webhook(api, "pods", exempt="kube-system")
    patch = ("patch", "daemonset/flannel", "--namespace=kube-flannel", "--subresource=status", "--patch")
    api.kubectl(*patch, '{"status":{"desiredNumberScheduled":1}}')
    result = run(RELAX, 3)
    api.kubectl(*patch, '{"status":{"desiredNumberScheduled":0}}')
    assert names_the_webhook(result)


def test_webhooks_are_restored_exactly_after_kills(api, run):
    add_webhook(api, "*/*")
    add_webhook(api, "configmaps", kind="Mutating", name="second.example.com")
    create(api, ADMISSION, "ValidatingWebhookConfiguration", "empty")
    before = webhooks_of(api)
    kill = CONFIRMED + "journal_command() { kill -KILL $$; }\n"
    commands = commands_of(run(kill + RELAX, -9)) + commands_of(run(CONFIRMED + RELAX))
    assert [matches(*webhooks.RELAX.commands, {}, line) for line in commands] == [True, True]
    assert [webhook["failurePolicy"] for webhook in webhooks_of(api)] == ["Fail", "Ignore"] * 2
    run("repair_configmaps kube-system/kube-proxy")

    run(kill + "restore_relaxed_webhooks", -9)
    commands = commands_of(run("restore_relaxed_webhooks", verb="undo"))
    assert all(matches(*webhooks.RELAX.undo_commands, {}, line) for line in commands)
    assert webhooks_of(api) == before
    assert commands_of(run("restore_relaxed_webhooks")) == []


@pytest.mark.slow
@pytest.mark.parametrize(
    ("resource", "operation", "check"),
    [
        ("pods", "CREATE", "require_replaceable_kube_proxy"),
        ("pods", "DELETE", "require_replaceable_kube_proxy"),
        ("configmaps", "UPDATE", "require_admitted_configmaps kube-public/cluster-info"),
        ("nodes/status", "UPDATE", "flannel_check_node $NEW"),
    ],
)
def test_preflight_changes_nothing_and_names_the_webhook(api, run, resource, operation, check):
    everything = ("get", "pods,nodes,configmaps", "--all-namespaces", "--output=json")
    before = api.kubectl(*everything).stdout
    run(check)
    assert api.kubectl(*everything).stdout == before
    add_webhook(api, resource, operation=operation)
    assert names_the_webhook(run(check, 3))


def test_no_pod_is_deleted_unless_its_replacement_is_admitted(api, run):
    add_webhook(api, "pods", operation="CREATE")
    assert names_the_webhook(run("has_new_pod() { :; }; restart_kube_proxy_on_all_nodes", 5))


@pytest.mark.slow
def test_a_webhook_that_hangs_is_named_and_relaxed(api, run):
    with socket.create_server(("127.0.0.1", 0)) as silent:
        add_webhook(api, "nodes/status", "configmaps", port=silent.getsockname()[1])
        assert commands_of(run("repair_or_defer_configmaps kube-public/cluster-info")) == []
        assert names_the_webhook(run(RELAX, 3))
        run(f"{CONFIRMED}{RELAX}; annotate_node a b")


def test_a_policy_is_named_without_its_message(api, run):
    denial = {"expression": "!has(object.metadata.annotations) || !('no' in object.metadata.annotations)"}
    constraints = {"resourceRules": [rule(["nodes/status"], "UPDATE")]}
    policy = {"matchConstraints": constraints, "validations": [denial | {"message": SECRET}]}
    create(api, ADMISSION, "ValidatingAdmissionPolicy", "frozen", spec=policy)
    binding = {"policyName": "frozen", "validationActions": ["Deny"]}
    create(api, ADMISSION, "ValidatingAdmissionPolicyBinding", "all", spec=binding)
    # The API server loads policies once a second.
    deadline = time.monotonic() + 30
    while not (output := run(CONFIRMED + "relax_webhooks_that_block annotation_is_admitted no 1").stdout):
        assert time.monotonic() < deadline
    assert "ValidatingAdmissionPolicy frozen" in output and "[admission-denied]" in output


def test_a_wait_that_times_out_names_the_latest_event_or_the_state_of_the_pod(server, run):
    daemon_set = {"kind": "DaemonSet", "namespace": "kube-flannel", "name": "flannel"}
    cause = f'failed calling webhook "{WEBHOOK}"'
    for name, year, message in (("a", 2021, cause), ("b", 2020, "an earlier fault")):
        fields = {"type": "Warning", "reason": "FailedCreate", "lastTimestamp": f"{year}-01-01T00:00:00Z"}
        create(server, "v1", "Event", f"kube-flannel/{name}", involvedObject=daemon_set, message=message, **fields)
    for check in ("is_rolled_out kube-flannel flannel", "own_pod_is app=absent ready"):
        assert cause in run(f"wait_for 0 ready {check}", 5).stderr

    state = {"waiting": {"reason": "ErrImagePull", "message": "no such_image"}}
    patch = json.dumps({"status": {"containerStatuses": [{"name": "a", "state": state}]}})
    server.kubectl("patch", "pod", "speaker", "--subresource=status", "--patch", patch)
    assert "ErrImagePull: no such_image" in run("wait_for 0 ready own_pod_is component=speaker ready", 5).stderr
