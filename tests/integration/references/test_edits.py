"""The search, the edits of `objects: all` and their rollback, on a real kube-apiserver.

MetalLB and CoreDNS do not run here. tests/e2e has them.
"""

import json
import os
import re
import shlex
import subprocess

import pytest

from etcd_renumber.inputs.collect import SCRIPT_END, collect_script_text
from etcd_renumber.model.cluster_facts import ClaimedVolume
from etcd_renumber.model.host_facts import parse_host_facts
from etcd_renumber.planning.command_values import is_allowed
from etcd_renumber.render.change_folder import render
from harness.api_server import api_server
from tests.support.api_objects import api_object, endpoints, load_balancer, nfs_volume, policy, pool, service
from tests.support.references import NEW_NODE, NODE, SearchedCluster

PASSWORD = "hunter2"
SCHEMA = {"openAPIV3Schema": {"type": "object", "x-kubernetes-preserve-unknown-fields": True}}
CLAIM_REQUEST = {"accessModes": ["ReadWriteMany"], "resources": {"requests": {"storage": "1Gi"}}}
POOL_DEFINITION = api_object(
    "CustomResourceDefinition",
    "ipaddresspools.metallb.io",
    spec={
        "group": "metallb.io",
        "scope": "Namespaced",
        "names": {"plural": "ipaddresspools", "kind": "IPAddressPool"},
        "versions": [{"name": "v1beta1", "served": True, "storage": True, "schema": SCHEMA}],
    },
)
# This host is in no cluster, and connects only to the API server of the test.
FAKES = """
for name in require_programs require_completed require_all_nodes_switched load_corefile; do eval "$name() { :; }"; done
port_state() { echo open; }
"""
APPLY = "widen_objects; switch_objects; narrow_objects"
UNDO = "undo_narrow_objects; undo_switch_objects; undo_widen_objects"


def objects_in(net, *subnets):
    """Return the objects as they are with the nodes in this network."""
    corefile = f'hosts {{\n{net}.51 a # "{PASSWORD}" \\ & <é>\n\t{net}.52 b\n192.168.100.60 filer\n}}\n'
    return [
        endpoints("default/database", f"{net}.51", "192.168.100.60"),
        service("default/till", externalIPs=[f"{net}.51", "10.9.0.1"]),
        policy("default/egress", f"{net}.10/32", "10.9.0.0/16", *subnets),
        pool("default/front", f"{net}.240-{net}.250", "10.9.1.0/24"),
        api_object("ConfigMap", "kube-system/coredns", data={"Corefile": corefile}),
    ]


BEFORE = objects_in("192.168.100", "192.168.100.0/24")
AFTER = objects_in("192.168.110", "192.168.100.0/24", "192.168.110.0/24")


def pod(name, source, metadata=None):
    volumes = [{"name": "a", "emptyDir": {}}, {"name": "files", **source}]
    spec = {"nodeName": "worker1", "containers": [{"name": "a", "image": "a"}], "volumes": volumes}
    return api_object("Pod", f"default/{name}", metadata, spec=spec)


def send(api, verb, objects, *options):
    text = json.dumps({"apiVersion": "v1", "kind": "List", "items": objects})
    return api.kubectl(verb, "-f", "-", *options, stdin=text).stdout


def contents(api):
    items = json.loads(send(api, "get", BEFORE, "--output=json"))["items"]
    return [{key: value for key, value in item.items() if key != "metadata"} for item in items]


def reset(api, objects):
    send(api, "replace", objects, "--validate=false")
    return contents(api)


def run(cluster, code, verb="apply", status=0):
    result = cluster.run(FAKES + code, verb)
    assert result.returncode == status, result.stdout + result.stderr
    return result.stdout + result.stderr


def run_with_kubectl(cluster, script, directory):
    environment = {**os.environ, "PATH": f"{cluster.root}/bin:{os.environ['PATH']}"}
    return subprocess.check_output(["bash"], input=script, cwd=directory, env=environment, text=True)


@pytest.fixture(scope="module")
def api(tmp_path_factory):
    with api_server(tmp_path_factory.mktemp("api"), "1.34.3", "192.168.100.10") as server:
        send(server, "create", [POOL_DEFINITION], "--validate=false")
        send(server, "wait", [POOL_DEFINITION], "--for=condition=Established")
        send(server, "create", [*BEFORE, nfs_volume("data", NODE)], "--validate=false")
        yield server


@pytest.fixture(scope="module")
def cluster(api, tmp_path_factory):
    options = f"--kubeconfig={api.kubeconfig} --cache-dir={api.folder}/cache"
    kubectl = f'#!/bin/bash\nexec {api.programs}/kubectl "$@" {options}\n'
    searched = SearchedCluster(tmp_path_factory.mktemp("host"), kubectl=kubectl)
    assert searched.plan().unchecked == ()
    return searched


def test_the_edits_are_exact_and_idempotent_and_are_rolled_back(api, cluster):
    after, before = reset(api, AFTER), reset(api, BEFORE)
    output = run(cluster, APPLY)
    assert contents(api) == after
    assert "# patch_object" not in run(cluster, APPLY)
    output += run(cluster, UNDO, "undo")
    assert contents(api) == before

    assert PASSWORD not in output + "".join(file.read_text() for file in (cluster.root / "state").glob("*.*"))
    member = cluster.change.cluster.mapping.members[0]
    commands = [line.strip("# ") for line in output.splitlines() if "# patch_object" in line]
    assert len(commands) == 2 * len(cluster.change.cluster.references.edits)
    for command in commands:
        assert is_allowed(cluster.change, member, "apply", "widen-objects", command, completed=True), command


@pytest.mark.slow
@pytest.mark.parametrize("function", ["journal_pending_command", "journal_command"], ids=["before", "after"])
def test_a_rollback_after_a_kill_at_any_edit_restores_every_object(function, api, cluster):
    before = reset(api, BEFORE)
    for count in range(1, len(cluster.change.cluster.references.edits) + 1):
        run(cluster, f"{function}() {{ ((commands_run < {count})) || kill -KILL $$; }}; {APPLY}", status=-9)
        run(cluster, UNDO, "undo")
        assert contents(api) == before


def test_a_value_that_the_user_has_changed_is_neither_edited_nor_rolled_back(api, cluster):
    changed = reset(api, AFTER)
    assert "# patch_object" not in run(cluster, APPLY) + run(cluster, UNDO, "undo")
    assert contents(api) == changed


@pytest.mark.slow
def test_a_rollback_stops_if_a_rewritten_value_has_moved(api, cluster):
    reset(api, BEFORE)
    run(cluster, "widen_objects; narrow_objects")
    insertion = '[{"op":"add","path":"/spec/egress/0","value":{}}]'
    api.kubectl("patch", "networkpolicy/egress", "--type=json", "--patch", insertion)
    edit_id = "edit:networkpolicies.networking.k8s.io/default/egress"
    assert f"(ID {edit_id})" in run(cluster, UNDO, "undo", status=3)
    run(cluster, f"accepted_reference {edit_id}; {UNDO}", "undo")


@pytest.mark.slow
def test_another_member_rolls_back_without_the_notes(api, cluster):
    before = reset(api, BEFORE)
    reset(api, AFTER)
    run(cluster, f"standby_phases $PHASE; {UNDO}", "undo")
    assert contents(api) == before


@pytest.mark.parametrize("old_state", ["open", "refused"])
def test_nothing_is_switched_if_a_server_does_not_listen_on_its_new_address(api, cluster, old_state):
    before = reset(api, BEFORE)
    output = run(
        cluster, f"port_state() {{ [[ $1 == {NODE} ]] && echo {old_state} || echo refused; }}; switch_objects", status=3
    )
    assert "(ID listener:endpoints/default/database)" in output
    assert contents(api) == before


def test_an_early_edit_is_made_only_if_nothing_prevents_it_and_never_fails(api, cluster):
    (edit,) = cluster.change.cluster.references.early_edits
    arguments = shlex.join(edit.arguments)
    before = reset(api, BEFORE)
    for obstacle in (
        "port_state() { echo refused; }",
        "kubectl_is_admitted() { false; }",
        "kubectl() { false; }",
        "patch_object() { false; }",
        "early_edit_deadline=1",
    ):
        run(cluster, f"{obstacle}; edit_object_early {arguments}")
    assert contents(api) == before

    run(cluster, f"edit_object_early {arguments}")
    assert NEW_NODE in str(contents(api)[0])
    run(cluster, f"revert_object {arguments}", "undo")
    assert contents(api) == before


def test_the_search_follows_the_pages_of_a_list(api, cluster):
    send(api, "create", [api_object("ConfigMap", f"default/page-{n}", data={"a": NODE}) for n in range(5)])
    code = f"""eval "$(declare -f search_resource | sed 's/$OBJECTS_PER_PAGE/2/')"
        search_resource "$(<reference-rules.txt)" {cluster.root} ConfigMap configmaps /api/v1/configmaps"""
    assert run(cluster, code).count("default/page-") == 5


def test_the_procedure_for_a_volume_changes_only_its_server_and_only_if_it_is_unused(api, cluster, tmp_path):
    claim = {"apiVersion": "v1", "kind": "PersistentVolumeClaim", "metadata": {"name": "b"}, "spec": CLAIM_REQUEST}
    send(api, "create", [claim, pod("user", {"persistentVolumeClaim": {"claimName": "b"}})], "--validate=false")
    reference = {"namespace": "default", "name": "b", "uid": "c"}
    settings = {"persistentVolumeReclaimPolicy": "Delete", "claimRef": reference}
    api.kubectl("patch", "pv/data", "-p", json.dumps({"spec": settings}))
    before = api.get("default", "data", "pv")["spec"]
    (volume,) = cluster.change.cluster.references.treated_as("manual")
    procedure = "\n".join(volume.commands)

    with pytest.raises(subprocess.CalledProcessError):
        run_with_kubectl(cluster, procedure, tmp_path)
    assert api.get("default", "data", "pv")["spec"] == before
    api.kubectl("delete", "pod/user", "--force")

    # The last command fails, and the operator pastes all of them again.
    for script in (procedure.replace("kubectl create", "false"), procedure):
        with pytest.raises(subprocess.CalledProcessError):
            run_with_kubectl(cluster, script, tmp_path)
    assert NODE in (tmp_path / "data.old.yaml").read_text()
    run_with_kubectl(cluster, volume.commands[-1], tmp_path)
    assert api.get("default", "data", "pv")["spec"] == before | {"nfs": {"server": NEW_NODE, "path": "/a"}}


@pytest.mark.parametrize("pin", [{}, {"loadBalancerIP": "192.168.100.243"}], ids=["unpinned", "pinned"])
def test_a_service_that_is_left_keeps_its_request_and_its_range(api, cluster, tmp_path, pin):
    """Without MetalLB, the Service never gets its new address."""
    reset(api, BEFORE)
    shop = load_balancer("default/shop", "192.168.100.243", **pin)
    send(api, "create", [shop], "--validate=false")
    try:
        api.kubectl("patch", "service/shop", "--subresource=status", "-p", json.dumps({"status": shop["status"]}))
        before = api.get("default", "shop", "service")["spec"]
        host = SearchedCluster(tmp_path, [BEFORE[3], shop])
        host.plan()
        host.set_kubectl((cluster.root / "bin/kubectl").read_text())
        run(host, "require_unused_service_address() { :; }; widen_objects")
        arguments = shlex.join(host.change.cluster.references.early_edits[0].arguments)
        run(host, f"edit_object_early {arguments}")
        assert api.get("default", "shop", "service")["spec"]["loadBalancerIP"] == "192.168.110.243"
        run(host, f"revert_object {arguments}", "undo")
        assert api.get("default", "shop", "service")["spec"] == before

        run(host, "ASSIGNMENT_SECONDS=1; narrow_objects", status=5)

        leave = "accepted_reference edit:services/default/shop"
        for verb, code in (("apply", "narrow_objects"), ("undo", "undo_narrow_objects; undo_widen_objects")):
            run(host, f"{leave}; {code}", verb)
            assert api.get("default", "shop", "service")["spec"] == before
            ranges = api.get("default", "front", "ipaddresspool")["spec"]["addresses"]
            assert "192.168.100.240-192.168.100.250" in ranges
        assert ranges == BEFORE[3]["spec"]["addresses"]
    finally:
        api.delete("default", "shop", "service")


def test_the_search_of_secrets_on_the_page_prints_only_names(api, cluster, tmp_path):
    api.kubectl("create", "secret", "generic", "empty")
    for name, address in (("old", NODE), ("new", NEW_NODE)):
        api.kubectl("create", "secret", "generic", name, f"--from-literal=url=a\n{PASSWORD}@{address}")
    (command,) = re.findall(r"(?s)kubectl get secrets.*?\n\n", render(cluster.change)["RUNBOOK.md"])
    assert run_with_kubectl(cluster, command, tmp_path) == "default/old\n"


def test_collect_finds_the_workloads_that_use_a_volume(api, cluster, tmp_path):
    owner = {"apiVersion": "apps/v1", "kind": "ReplicaSet", "name": "my-till-5d8f", "uid": "a"}
    replica = {"ownerReferences": [owner], "labels": {"pod-template-hash": "5d8f"}}
    claim = {"persistentVolumeClaim": {"claimName": "own-files"}}
    ephemeral = {"ephemeral": {"volumeClaimTemplate": {"spec": CLAIM_REQUEST}}}
    volume = nfs_volume("files", "10.9.0.1")
    volume["spec"]["claimRef"] = {"namespace": "default", "name": "own-files"}
    pods = [pod("a", claim, replica), pod("b", claim, replica), pod("own", ephemeral), pod("c", {"emptyDir": {}})]
    pods.append(pod("without-volumes", {}))
    del pods[-1]["spec"]["volumes"]
    send(api, "create", [volume, *pods], "--validate=false")

    script = collect_script_text().removesuffix(SCRIPT_END)
    script += f"PATH={cluster.root}/bin:$PATH; print_volumes .; print_pods . node\n"
    volumes = parse_host_facts(run_with_kubectl(cluster, script, tmp_path)).cluster.volumes
    assert ClaimedVolume("files", "default/own-files", ("Deployment/my-till", "Pod/own")) in volumes
