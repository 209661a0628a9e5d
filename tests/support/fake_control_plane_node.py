"""A control plane node of plain files, with a fake kubectl, on which collect.sh can run."""

from __future__ import annotations

from pathlib import Path

from harness.scenario import hosts, manifests
from tests.support.cluster_facts import MEMBERS, VIP, WORKERS, facts
from tests.support.fake_host import FakeHost

SECRET = "canary7c1f"
MANIFESTS = "/etc/kubernetes/manifests"
# The answers are in /run/api/, in the form in which kubectl 1.24 and 1.34 print them for the script's queries.
KUBECTL = """case $* in
  *api-resources*) echo 'services svc v1 true Service'; exit ;;
  *--raw=/api/v1/services*) printf '{\\n  "items": []\\n}\\n'; exit ;;
esac
while [[ $1 != get ]]; do shift; done
echo "$*" >>/run/queries
case $2 in
  --raw) echo '{}' ;;
  configmap) cat "/run/api/$3" ;;
  *) cat "/run/api/$2" ;;
esac"""
CONTROL_PLANE = '{"kubernetes.io/os":"linux","node-role.kubernetes.io/control-plane":""}'
RESPONSES = {
    "nodes": facts(
        *(f"/{name} | {old} | True | {CONTROL_PLANE} |  | linux" for name, old in MEMBERS.items()),
        *(f'/{name} | {old} | True | {{"kubernetes.io/os":"linux"}} |  | linux' for name, old in WORKERS.items()),
    ),
    "daemonsets": facts(
        'kube-flannel/kube-flannel-ds | 5 | true | {"app":"flannel"} | ghcr.io/flannel-io/flannel:v0.28.4 | '
        '["flanneld","--ip-masq","--kube-subnet-mgr"] |  | '
        '{"name":"POD_NAME","valueFrom":{"fieldRef":{"fieldPath":"metadata.name"}}}',
        'kube-system/kube-proxy | 5 | true | {"k8s-app":"kube-proxy"} | registry.k8s.io/kube-proxy:v1.34.3 | '
        '["/usr/local/bin/kube-proxy","--config=config.conf"] |  | ',
    ),
    "kube-proxy": f'mode: ""\nnodePortAddresses: null\noomScoreAdj: null\n\n    server: https://{VIP}:8443\n',
    "kubeadm-config": f"clusterName: kubernetes\ncontrolPlaneEndpoint: {VIP}:8443\n",
    "cluster-info": f"    server: https://{VIP}:8443\n",
    "leases": "",
    "persistentvolumes": "",
    "pods": facts("lab/probe-1 | worker1 |  | probe | status.podIP | "),
}


def control_plane_node(root: Path, **responses: str) -> FakeHost:
    host = FakeHost(root, "master2", MEMBERS["master2"])
    for file, text in manifests(hosts(3)[1], hosts(3)).items():
        host.write(f"{MANIFESTS}/{file}", text)
    host.write("/etc/kubernetes/admin.conf", f"    server: https://{VIP}:8443\n    token: {SECRET}\n")
    host.program("kubectl", KUBECTL)
    for name, text in (RESPONSES | responses).items():
        host.write(f"/run/api/{name}", text)
    return host
