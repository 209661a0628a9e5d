"""The replacement of CoreDNS's pods, with a real API server, controller manager and scheduler, and fake kubelets."""

from __future__ import annotations

import json
import subprocess
import threading
from collections.abc import Iterator
from pathlib import Path
from typing import Any

import pytest

from etcd_renumber.model.command_pattern import matches
from etcd_renumber.phases.name_servers import MARK_PODS, REPLACE_PODS
from harness.api_server import ApiServer, kubernetes_folder
from harness.etcd import etcd_folder
from tests.support.lib_call import call
from tests.support.waiting import wait_for

LABELS = {"k8s-app": "kube-dns"}
OTHER_POD = {"labelSelector": {"matchLabels": LABELS}, "topologyKey": "kubernetes.io/hostname"}
ONE_PER_NODE = {"podAntiAffinity": {"requiredDuringSchedulingIgnoredDuringExecution": [OTHER_POD]}}
READY = {"status": {"phase": "Running", "conditions": [{"type": "Ready", "status": "True"}]}}
CLIENTS = {"admin": "/O=system:masters/CN=admin"} | {name: f"/O=system:nodes/CN=system:node:{name}" for name in "ab"}
SETUP = """
MOVES_CLUSTER=yes
api_server_addresses() { echo 127.0.0.1; }
admin_credential() { cat "$FOLDER/admin.$1"; }
kubelet_credential() { cat "$FOLDER/$NODE_NAME.$1"; }
kubelet_resolv_conf() { :; }
name_servers_in() { echo 192.168.110.1; }
name_servers_of_pod() { echo 192.168.100.1; }
"""


class ControlPlane(ApiServer):
    """It restricts kubelets as kubeadm does. `fewest_ready` is the lowest number of ready pods that was seen."""

    fewest_ready = 0

    def _start(self, name: str, command: list[object]) -> None:
        if name == "kube-apiserver":
            command += ["--authorization-mode=Node", "--enable-admission-plugins=NodeRestriction"]
            command += ["--disable-admission-plugins=TaintNodesByCondition", f"--client-ca-file={self.folder}/ca"]
        super()._start(name, command)

    def start(self) -> None:
        for name, subject in CLIENTS.items():
            files = ["-keyout", f"{name}.client-key", "-out", f"{name}.client-certificate"]
            command = ["openssl", "req", "-x509", "-newkey", "rsa:2048", "-nodes", "-subj", subject, *files]
            subprocess.run(command, cwd=self.folder, check=True, capture_output=True)
        (self.folder / "ca").write_text("".join(path.read_text() for path in self.folder.glob("*-certificate")))
        super().start()
        options = [f"--kubeconfig={self.kubeconfig}", "--leader-elect=false", "--secure-port=0"]
        self._start("scheduler", [self.programs / "kube-scheduler", *options])
        options.append("--controllers=deployment,replicaset,garbagecollector")
        self._start("manager", [self.programs / "kube-controller-manager", *options])
        for name in ("a", "b"):
            metadata = {"name": name, "labels": {"kubernetes.io/hostname": name}}
            self.create(apiVersion="v1", kind="Node", metadata=metadata, status={"capacity": {"pods": "9"}})

    def create(self, **body: object) -> None:
        self.kubectl("create", "-nkube-system", "-f", "-", stdin=json.dumps(body))

    def pods(self) -> dict[str, Any]:
        pods = json.loads(self.kubectl("get", "pods", "-nkube-system", "-ojson").stdout)["items"]
        return {pod["metadata"]["name"]: pod for pod in pods}

    def ready_pods(self) -> set[str]:
        return {name for name, pod in self.pods().items() if pod["status"]["phase"] == "Running"}

    def run_kubelets(self, stop: threading.Event) -> None:
        patch = ["--subresource=status", "--patch", json.dumps(READY)]
        while not stop.wait(0.5):
            pods, ready = self.pods(), self.ready_pods()
            self.fewest_ready = min(self.fewest_ready, len(ready))
            for name in pods.keys() - ready:
                if "nodeName" in pods[name]["spec"]:
                    self.kubectl("patch", "pod", name, "-nkube-system", *patch, check=False)

    def deploy_stale_pods(self, root: Path, replicas: int, **spec: object) -> set[str]:
        self.delete("kube-system", "coredns", "deployment")
        wait_for(lambda: not self.kubectl("get", "replicasets", "-A", "-oname").stdout, "the ReplicaSet is gone")
        self.kubectl("delete", "pods", "--all", "-nkube-system", "--force")
        wait_for(lambda: not self.pods(), "the earlier pods are gone")
        spec.setdefault("terminationGracePeriodSeconds", 0)
        spec |= {"dnsPolicy": "Default", "containers": [{"name": "c", "image": "c"}]}
        template = {"metadata": {"labels": LABELS}, "spec": spec}
        deployment = {"replicas": replicas, "selector": {"matchLabels": LABELS}, "template": template}
        self.create(apiVersion="apps/v1", kind="Deployment", metadata={"name": "coredns"}, spec=deployment)
        wait_for(lambda: len(self.ready_pods()) == replicas, "the pods are ready")
        result = self.call(root, "for NODE_NAME in a b; do mark_stale_dns_pods; done")
        assert result.returncode == 0, result.stderr
        self.fewest_ready = replicas
        return self.ready_pods()

    def call(self, root: Path, code: str) -> subprocess.CompletedProcess[str]:
        server = f"FOLDER={self.folder}; api_server {self.port} {self.folder}/certs/apiserver.crt"
        result = call(root, server + SETUP + code)
        for entry in map(json.loads, (root / "state/journal.jsonl").read_text().splitlines()):
            if entry["event"] == "run":
                assert any(matches(command, {}, entry["step"]) for command in (*MARK_PODS, *REPLACE_PODS))
        return result


@pytest.fixture(scope="module")
def api(tmp_path_factory: pytest.TempPathFactory) -> Iterator[ControlPlane]:
    api = ControlPlane(tmp_path_factory.mktemp("api"), kubernetes_folder("1.34.3"), etcd_folder("3.6"), "192.0.2.10")
    stop = threading.Event()
    kubelets = threading.Thread(target=api.run_kubelets, args=(stop,), daemon=True)
    try:
        api.start_etcd()
        api.start()
        kubelets.start()
        yield api
        stop.set()
        kubelets.join()
    finally:
        for name in list(api.running):
            api.stop(name, kill=True)


@pytest.mark.parametrize(("replicas", "affinity", "fewest_ready"), [(1, None, 1), (2, None, 2), (2, ONE_PER_NODE, 1)])
def test_the_pods_are_replaced_while_others_serve(
    api: ControlPlane, tmp_path: Path, replicas: int, affinity: object, fewest_ready: int
) -> None:
    stale = api.deploy_stale_pods(tmp_path, replicas, affinity=affinity)
    result = api.call(tmp_path, "replace_stale_dns_pods")
    assert result.returncode == 0, result.stderr
    pods = api.pods()
    assert not stale & pods.keys()
    assert len({pod["spec"]["nodeName"] for pod in pods.values()}) == len(pods) == replicas
    assert api.fewest_ready >= fewest_ready
    assert api.get("kube-system", "coredns", "deployment")["metadata"]["generation"] == 1
    assert api.call(tmp_path, "replace_stale_dns_pods").stdout == ""


def test_a_terminating_pod_leaves_the_service(api: ControlPlane, tmp_path: Path) -> None:
    (name,) = api.deploy_stale_pods(tmp_path, 1, terminationGracePeriodSeconds=30)
    assert api.call(tmp_path, "replace_stale_dns_pods").returncode == 0
    metadata = api.pods()[name]["metadata"]
    assert "deletionTimestamp" in metadata and "k8s-app" not in metadata["labels"]


@pytest.mark.parametrize("then", ["replace_stale_dns_pods", "attach_dns_pods"])
def test_a_kill_leaves_no_detached_pod_behind(api: ControlPlane, tmp_path: Path, then: str) -> None:
    api.deploy_stale_pods(tmp_path, 2)
    api.call(tmp_path, "dns_pod_can_go() { kill -KILL $$; }; replace_stale_dns_pods")
    wait_for(lambda: len(api.pods()) == 3, "the replacement exists")
    assert api.call(tmp_path, then).returncode == 0
    wait_for(lambda: ["ownerReferences" in pod["metadata"] for pod in api.pods().values()] == [True, True], "two pods")


def test_a_pod_stays_if_its_replacement_is_not_admitted(api: ControlPlane, tmp_path: Path) -> None:
    stale = api.deploy_stale_pods(tmp_path, 2)
    api.kubectl("label", "namespace", "kube-system", "pod-security.kubernetes.io/enforce=restricted")
    result = api.call(tmp_path, "DNS_POD_SECONDS=3; replace_stale_dns_pods")
    api.kubectl("label", "namespace", "kube-system", "pod-security.kubernetes.io/enforce-")
    assert result.returncode == 5 and "[pod-not-created]" in result.stderr
    assert api.ready_pods() == stale
    assert all("pod-template-hash" in pod["metadata"]["labels"] for pod in api.pods().values())
