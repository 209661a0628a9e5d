"""The objects that kubeadm stores in the API, before and after a change.

The fixture `server` is one real kube-apiserver for a whole test file. The fixture `api` writes the objects to it.
"""

from __future__ import annotations

import json
import re
from collections.abc import Iterator
from pathlib import Path
from typing import Any

import pytest

from harness.api_server import ApiServer, api_server
from harness.scenario import hosts, make_scenario
from tests.support.cluster_phase import FakeMember

VERSIONS = [
    "1.34.3",
    "1.24.3",
]
OLD, NEW = (
    ("192.168.100.10", "192.168.100.11", "192.168.100.12"),
    ("192.168.110.10", "192.168.110.11", "192.168.110.12"),
)
V1BETA4 = f"""apiServer:
  certSANs:
  - {OLD[0]}
  - "{OLD[1]}"
  - api.example.org
  extraArgs:
  - name: advertise-address
    value: {OLD[0]}
apiVersion: kubeadm.k8s.io/v1beta4
# master1 is {OLD[0]}, not 192.168.100.101, 1{OLD[0]} or {OLD[0]}.example.org
controlPlaneEndpoint: {OLD[0]}:6443
etcd:
  local:
    dataDir: /var/lib/etcd
    extraArgs:
    - name: listen-metrics-urls
      value: http://127.0.0.1:2381,http://{OLD[1]}:2381
    peerCertSANs:
    - {OLD[2]}
    serverCertSANs:
    - {OLD[2]}
kind: ClusterConfiguration
networking:
  podSubnet: 10.244.0.0/16
notes: "a\\\\b C:\\\\new {OLD[1]}"
"""


def moved(text: str, *numbers: int) -> str:
    """Replace the old addresses of these members with the new ones, except inside longer numbers and names."""
    for n in numbers or range(3):
        text = re.sub(rf"(?<![\w.]){re.escape(OLD[n])}(?![\w.])", NEW[n], text)
    return text


STATUS = f"""apiEndpoints:
  master1:
    advertiseAddress: {OLD[0]}
    bindPort: 6443
  master2:
    advertiseAddress: {OLD[1]}
    bindPort: 6443
kind: ClusterStatus
"""
KUBECONFIG = """apiVersion: v1
clusters:
- cluster:
    certificate-authority-data: LS0tLS1CRUdJTg==
    server: https://%s:6443
  name: ""
# another line with 192.168.100.10
kind: Config
"""
OTHER = {"config.conf": f"bindAddress: {OLD[0]}\n"}
CONFIG, INFO, PROXY = ("kube-system", "kubeadm-config"), ("kube-public", "cluster-info"), ("kube-system", "kube-proxy")
BEFORE = [V1BETA4, STATUS, KUBECONFIG % OLD[0], KUBECONFIG % OLD[0]]
AFTER = [moved(text) for text in BEFORE]
DAEMONSET = {
    "apiVersion": "apps/v1",
    "kind": "DaemonSet",
    "metadata": {"name": "kube-proxy", "namespace": "kube-system"},
    "spec": {
        "selector": {"matchLabels": {"k8s-app": "kube-proxy"}},
        "template": {
            "metadata": {"labels": {"k8s-app": "kube-proxy"}},
            "spec": {"containers": [{"name": "kube-proxy", "image": "none"}]},
        },
    },
}


@pytest.fixture(scope="module", params=VERSIONS, name="server")
def running_server(request: pytest.FixtureRequest, tmp_path_factory: pytest.TempPathFactory) -> Iterator[ApiServer]:
    with api_server(tmp_path_factory.mktemp("api"), request.param, NEW[0]) as api:
        yield api


@pytest.fixture(name="api")
def api_with_objects(server: ApiServer) -> ApiServer:
    """Write the objects as kubeadm does, with master1 as the endpoint for all clients."""
    server.put_configmap(*CONFIG, {"ClusterConfiguration": V1BETA4, "ClusterStatus": STATUS}, labels={"mine": OLD[0]})
    server.put_configmap(*INFO, {"kubeconfig": KUBECONFIG % OLD[0], "jws-kubeconfig-abcdef": "x..y"})
    server.put_configmap(*PROXY, {"kubeconfig.conf": KUBECONFIG % OLD[0], **OTHER})
    server.delete("kube-system", "kube-proxy", "daemonset")
    server.kubectl("create", "-f", "-", stdin=json.dumps(DAEMONSET))
    return server


def fake_member(tmp_path: Path, api: ApiServer, **fields: Any) -> FakeMember:
    scenario = make_scenario(tmp_path / "scenario", hosts(3), version="3.5", objects="kubeadm")
    return FakeMember(scenario, tmp_path / "host", api, **fields)


def texts(api: ApiServer) -> list[str]:
    """Return the four texts that the phase rewrites, in the order in which it rewrites them."""
    config = api.get(*CONFIG)["data"]
    return [
        config["ClusterConfiguration"],
        config["ClusterStatus"],
        api.get(*INFO)["data"]["kubeconfig"],
        api.get(*PROXY)["data"]["kubeconfig.conf"],
    ]
