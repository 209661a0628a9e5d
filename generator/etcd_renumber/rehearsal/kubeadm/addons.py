"""What runs in a lab cluster besides kubeadm's components: flannel, CoreDNS's configuration and the workload."""

from __future__ import annotations

import json
from ipaddress import ip_network
from pathlib import Path
from string import Template

from etcd_renumber.rehearsal.kubeadm import dual_stack
from etcd_renumber.rehearsal.kubeadm.programs import FLANNEL_IMAGE, PROBE_IMAGE
from etcd_renumber.rehearsal.kubeadm.spec import ClusterSpec

MANIFESTS = Path(__file__).with_name("manifests")
NAMESPACE = "lab"
PROBE_DIRECTORY = "/var/lib/lab-probe"


def manifests(spec: ClusterSpec, with_dns: bool) -> str:
    """Return everything to apply after `kubeadm init`."""
    documents = [render("workload", image=PROBE_IMAGE, directory=PROBE_DIRECTORY)]
    if not spec.network_plugin:
        documents.insert(0, render("flannel", image=FLANNEL_IMAGE, network=json.dumps(_flannel_network(spec))))
    if with_dns:
        documents.append(render("coredns", upstream="forward . /etc/resolv.conf" if spec.applications else ""))
    return "---\n".join(documents)


def coredns_on_two_nodes() -> str:
    """Return a patch for CoreDNS's Deployment.

    kubeadm starts both pods on the first node, where they would restart together.
    """
    other_pod = {"labelSelector": {"matchLabels": {"k8s-app": "kube-dns"}}, "topologyKey": "kubernetes.io/hostname"}
    affinity = {"podAntiAffinity": {"requiredDuringSchedulingIgnoredDuringExecution": [other_pod]}}
    return json.dumps({"spec": {"template": {"spec": {"affinity": affinity}}}})


def deployment_and_service(name: str, replicas: int) -> str:
    """Return a Deployment with at most one pod per node, and its Service."""
    return render("acceptance", name=name, replicas=replicas, image=PROBE_IMAGE)


def _flannel_network(spec: ClusterSpec) -> dict[str, object]:
    backend = {"Backend": {"Type": "vxlan"}}
    if ip_network(spec.pods).version == 6:
        return {"EnableIPv4": False, "EnableIPv6": True, "IPv6Network": spec.pods, **backend}
    if spec.dual_stack:
        return {"Network": spec.pods, "EnableIPv6": True, "IPv6Network": dual_stack.PODS, **backend}
    return {"Network": spec.pods, **backend}


def render(file: str, /, **values: object) -> str:
    """Return manifests/`file`.yaml with these values in place of its variables."""
    return Template((MANIFESTS / f"{file}.yaml").read_text(encoding="utf-8")).substitute(values)
