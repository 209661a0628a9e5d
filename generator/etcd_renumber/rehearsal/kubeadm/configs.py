"""kubeadm's configuration files.

The API version is v1beta4, or v1beta3 for 1.24 and v1beta2 for 1.20. The older two take flags as a map.
"""

from __future__ import annotations

from collections.abc import Mapping
from typing import Any

import yaml

from etcd_renumber.rehearsal.kubeadm import dual_stack
from etcd_renumber.rehearsal.kubeadm.spec import ClusterSpec, NodeSpec
from etcd_renumber.rehearsal.lab.addresses import url_host

# The path of the configuration on a node.
CONFIG = "/root/kubeadm.yaml"
TOKEN = "abcdef.0123456789abcdef"
CERTIFICATE_KEY = "0123456789abcdef" * 4
SOCKET = "unix:///run/containerd/containerd.sock"
DOCKER_SOCKET = "/var/run/dockershim.sock"
REPOSITORY = "registry.k8s.io"
COMPONENTS = {
    "apiServer": "kube-apiserver",
    "controllerManager": "kube-controller-manager",
    "scheduler": "kube-scheduler",
}
# The size of the conntrack table is a setting of the whole machine, so kube-proxy must leave it alone.
KUBE_PROXY = {
    "apiVersion": "kubeproxy.config.k8s.io/v1alpha1",
    "kind": "KubeProxyConfiguration",
    "conntrack": {"maxPerCore": 0},
}


def init(spec: ClusterSpec, etcd_tag: str) -> str:
    """Return the configuration for `kubeadm init` on the first node."""
    first = spec.nodes[0]
    init_configuration = {
        "certificateKey": CERTIFICATE_KEY,
        "bootstrapTokens": [{"token": TOKEN, "ttl": "0s"}],
        "nodeRegistration": _registration(spec, first),
        "localAPIEndpoint": _api(first),
    }
    kubeadm = _render(spec, InitConfiguration=init_configuration, ClusterConfiguration=_cluster(spec, etcd_tag))
    return f"{kubeadm}---\n{yaml.safe_dump_all([kubelet(spec), KUBE_PROXY], sort_keys=False)}"


def join(spec: ClusterSpec, node: NodeSpec) -> str:
    """Return the configuration for `kubeadm join`. The node joins the control plane unless it is a worker."""
    first = f"{url_host(str(spec.nodes[0].old))}:6443"
    token = {
        "token": TOKEN,
        "apiServerEndpoint": spec.control_plane_endpoint or first,
        "unsafeSkipCAVerification": True,
    }
    configuration: dict[str, Any] = {
        "discovery": {"bootstrapToken": token},
        "nodeRegistration": _registration(spec, node),
    }
    if node not in spec.workers:
        configuration["controlPlane"] = {"localAPIEndpoint": _api(node), "certificateKey": CERTIFICATE_KEY}
    return _render(spec, JoinConfiguration=configuration)


def member_flags(spec: ClusterSpec, node: NodeSpec) -> dict[str, str]:
    """Return the flags of an etcd member that kubeadm does not manage, as kubeadm's documentation gives them."""
    urls = {n.name: f"https://{url_host(str(n.old))}" for n in spec.members}
    own = urls[node.name]
    flags = {
        "initial-cluster": ",".join(f"{name}={url}:2380" for name, url in urls.items()),
        "initial-cluster-state": "new",
        "name": node.name,
        "listen-peer-urls": f"{own}:2380",
        "listen-client-urls": f"{own}:2379",
        "advertise-client-urls": f"{own}:2379",
        "initial-advertise-peer-urls": f"{own}:2380",
    }
    return flags | dict(spec.arguments.get("etcd", {}))


def member(spec: ClusterSpec, node: NodeSpec, etcd_tag: str) -> str:
    """Return the configuration with which `kubeadm init phase` writes that member's certificates and manifest."""
    address = str(node.old)
    local = {
        "imageTag": etcd_tag,
        "dataDir": spec.data_dir,
        "serverCertSANs": [address],
        "peerCertSANs": [address],
        "extraArgs": _flags(spec, member_flags(spec, node)),
    }
    init_configuration = {"nodeRegistration": {"name": node.name}, "localAPIEndpoint": {"advertiseAddress": address}}
    cluster_configuration = {
        "kubernetesVersion": f"v{spec.version}",
        "imageRepository": REPOSITORY,
        "etcd": {"local": local},
    }
    return _render(spec, InitConfiguration=init_configuration, ClusterConfiguration=cluster_configuration)


def _etcd(spec: ClusterSpec, etcd_tag: str) -> dict[str, Any]:
    if spec.has_own_etcd:
        client = "/etc/kubernetes/pki/apiserver-etcd-client"
        return {
            "external": {
                "endpoints": [f"https://{url_host(str(n.old))}:2379" for n in spec.members],
                "caFile": "/etc/kubernetes/pki/etcd/ca.crt",
                "certFile": f"{client}.crt",
                "keyFile": f"{client}.key",
            }
        }
    local: dict[str, Any] = {"imageTag": etcd_tag, "dataDir": spec.data_dir}
    if flags := spec.arguments.get("etcd"):
        local["extraArgs"] = _flags(spec, flags)
    return {"local": local}


def _cluster(spec: ClusterSpec, etcd_tag: str) -> dict[str, Any]:
    cluster_configuration: dict[str, Any] = {
        "kubernetesVersion": f"v{spec.version}",
        "imageRepository": REPOSITORY,
        "networking": _networking(spec),
        "etcd": _etcd(spec, etcd_tag),
    }
    if spec.control_plane_endpoint:
        cluster_configuration["controlPlaneEndpoint"] = spec.control_plane_endpoint
    for key, component in COMPONENTS.items():
        if flags := spec.arguments.get(component):
            cluster_configuration[key] = {"extraArgs": _flags(spec, flags)}
    return cluster_configuration


def _networking(spec: ClusterSpec) -> dict[str, str]:
    pods, services = spec.pods, spec.services
    if spec.dual_stack:
        pods, services = f"{pods},{dual_stack.PODS}", f"{services},{dual_stack.SERVICES}"
    return {"podSubnet": pods, "serviceSubnet": services}


def _registration(spec: ClusterSpec, node: NodeSpec) -> dict[str, Any]:
    flags = dict(spec.arguments.get("kubelet", {}))
    if spec.node_ip:
        flags["node-ip"] = f"{node.old},{dual_stack.address_of(spec, node)}" if spec.dual_stack else str(node.old)
    # Without taints, a Deployment gets its pods even if there is no worker.
    registration: dict[str, Any] = {
        "name": node.name,
        "criSocket": DOCKER_SOCKET if spec.docker else SOCKET,
        "taints": [],
    }
    if spec.minor >= (1, 22):
        registration["imagePullPolicy"] = "IfNotPresent"
    return registration | ({"kubeletExtraArgs": _flags(spec, flags)} if flags else {})


def _api(node: NodeSpec) -> dict[str, Any]:
    return {"advertiseAddress": str(node.old), "bindPort": 6443}


def _flags(spec: ClusterSpec, flags: Mapping[str, str]) -> object:
    if spec.minor < (1, 31):
        return dict(flags)
    return [{"name": name, "value": value} for name, value in flags.items()]


def standalone_kubelet(spec: ClusterSpec) -> str:
    """Return the configuration of a kubelet with static pods and no API, from kubeadm's documentation."""
    configuration = kubelet(spec) | {
        "address": "127.0.0.1",
        "authentication": {"anonymous": {"enabled": False}, "webhook": {"enabled": False}},
        "authorization": {"mode": "AlwaysAllow"},
        "staticPodPath": "/etc/kubernetes/manifests",
    }
    if spec.minor >= (1, 27):
        configuration["containerRuntimeEndpoint"] = SOCKET
    return yaml.safe_dump(configuration, sort_keys=False)


def kubelet(spec: ClusterSpec) -> dict[str, Any]:
    """Return the configuration that all kubelets share."""
    configuration: dict[str, Any] = {
        "apiVersion": "kubelet.config.k8s.io/v1beta1",
        "kind": "KubeletConfiguration",
        "cgroupDriver": "cgroupfs" if spec.docker else "systemd",
        "enforceNodeAllocatable": [],
        "failSwapOn": False,
        # The disk belongs to this machine, so its usage must not evict pods or delete images.
        "imageGCHighThresholdPercent": 100,
        "evictionHard": {"imagefs.available": "0%", "nodefs.available": "0%", "nodefs.inodesFree": "0%"},
    }
    if spec.minor >= (1, 31):
        configuration["failCgroupV1"] = False
    return configuration


def _render(spec: ClusterSpec, **documents: Mapping[str, Any]) -> str:
    version = "v1beta4" if spec.minor >= (1, 31) else "v1beta3" if spec.minor >= (1, 22) else "v1beta2"
    complete = [
        {"apiVersion": f"kubeadm.k8s.io/{version}", "kind": kind, **fields} for kind, fields in documents.items()
    ]
    return yaml.safe_dump_all(complete, sort_keys=False)
