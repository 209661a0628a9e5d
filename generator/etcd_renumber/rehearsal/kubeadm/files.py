"""The files of a node before kubeadm runs: kubelet's unit as the packages install it, the runtime and CNI."""

from __future__ import annotations

import json
from collections.abc import Mapping

from etcd_renumber.rehearsal.kubeadm import configs
from etcd_renumber.rehearsal.kubeadm.addons import PROBE_DIRECTORY
from etcd_renumber.rehearsal.kubeadm.spec import ClusterSpec
from etcd_renumber.rehearsal.lab.kubelet_drop_in import KUBEADM_DROP_IN

ADMIN_UNITS = "/etc/systemd/system"
KUBELET = """[Unit]
Description=kubelet: The Kubernetes Node Agent
Documentation=https://kubernetes.io/docs/
Wants=network-online.target
After=network-online.target

[Service]
ExecStart=/usr/bin/kubelet
Restart=always
StartLimitInterval=0
RestartSec=10

[Install]
WantedBy=multi-user.target
"""
STANDALONE = f"{ADMIN_UNITS}/kubelet.service.d"
STANDALONE_DROP_IN = """[Service]
ExecStart=
ExecStart=/usr/bin/kubelet --config={directory}/kubelet.conf{more}
Restart=always
"""
BEFORE_1_27 = " --container-runtime=remote --container-runtime-endpoint=unix:///run/containerd/containerd.sock"

# kubelet exits if the runtime is not up yet, and systemd would restart it only after 10 s. The
# packaged unit also loads a kernel module, which a node must not do.
CONTAINERD_DROP_IN = """[Unit]
Before=kubelet.service

[Service]
ExecStartPre=
"""
DOCKER_DROP_IN = """[Unit]
Before=kubelet.service
"""
CONTAINERD = """version = 2
[plugins."io.containerd.grpc.v1.cri"]
  sandbox_image = "{pause}"
  restrict_oom_score_adj = true
  disable_apparmor = true
  [plugins."io.containerd.grpc.v1.cri".cni]
    bin_dir = "{cni}"
    conf_dir = "/etc/cni/net.d"
  [plugins."io.containerd.grpc.v1.cri".containerd.runtimes.runc]
    runtime_type = "io.containerd.runc.v2"
    [plugins."io.containerd.grpc.v1.cri".containerd.runtimes.runc.options]
      SystemdCgroup = true
"""
# Pods get their network from CNI.
DOCKER = {
    "bridge": "none",
    "iptables": False,
    "exec-opts": ["native.cgroupdriver=cgroupfs"],
    "runtimes": {"lab": {"path": "/usr/libexec/docker-runc"}},
    "default-runtime": "lab",
}
CNI = {"cniVersion": "0.3.1", "name": "cbr0", "plugins": [{"type": "flannel"}]}

# On the gateway, the probe is a client outside the cluster.
PROBE_UNIT = f"""[Unit]
Description=Probe of the cluster's NodePort

[Service]
ExecStart=/usr/libexec/lab-probe {PROBE_DIRECTORY}
"""


def identity(name: str, number: int, names: Mapping[str, str]) -> dict[str, str]:
    """Return the files that distinguish one machine from another, by path."""
    return {"/etc/hostname": f"{name}\n", "/etc/machine-id": f"{number + 1:032x}\n", "/etc/hosts": hosts(names)}


def hosts(names: Mapping[str, str]) -> str:
    """Return /etc/hosts for these names and their addresses."""
    return "".join(f"{address} {name}\n" for name, address in {"localhost": "127.0.0.1", **names}.items())


def runtime(pause: str, spec: ClusterSpec) -> dict[str, str]:
    """Return the container runtime's files by path. `pause` is the sandbox image."""
    texts = {
        f"{ADMIN_UNITS}/containerd.service.d/lab.conf": CONTAINERD_DROP_IN,
        "/etc/containerd/config.toml": CONTAINERD.format(pause=pause, cni=_cni_directory(spec)),
        "/etc/crictl.yaml": f"runtime-endpoint: {configs.SOCKET}\n",
    }
    if not spec.network_plugin:
        texts["/etc/cni/net.d/10-flannel.conflist"] = json.dumps(CNI, indent=2) + "\n"
    if spec.docker:
        texts[f"{ADMIN_UNITS}/docker.service.d/lab.conf"] = DOCKER_DROP_IN
        texts["/etc/docker/daemon.json"] = json.dumps(DOCKER, indent=2) + "\n"
    return texts


def _cni_directory(spec: ClusterSpec) -> str:
    """Return where an add-on installs its CNI programs, or where Debian's are."""
    return "/opt/cni/bin" if spec.network_plugin else "/usr/lib/cni"


def kubelet_unit_directory(spec: ClusterSpec) -> str:
    """Return where the packages of this Kubernetes version install kubelet's unit."""
    return "/usr/lib/systemd/system" if spec.minor >= (1, 29) else ADMIN_UNITS


def kubelet(spec: ClusterSpec) -> dict[str, str]:
    """Return kubelet's unit and its environment file, by path."""
    units = kubelet_unit_directory(spec)
    extra_arguments = f"--cni-bin-dir={_cni_directory(spec)}" if spec.docker else ""
    return {
        f"{units}/kubelet.service": KUBELET,
        f"{units}/kubelet.service.d/10-kubeadm.conf": KUBEADM_DROP_IN,
        "/etc/default/kubelet": f"KUBELET_EXTRA_ARGS={extra_arguments}\n",
    }


def standalone_kubelet(spec: ClusterSpec) -> dict[str, str]:
    """Return the files that make kubelet run static pods without an API, as kubeadm's documentation describes."""
    more = "" if spec.minor >= (1, 27) else BEFORE_1_27
    return {
        f"{STANDALONE}/20-etcd-service-manager.conf": STANDALONE_DROP_IN.format(directory=STANDALONE, more=more),
        f"{STANDALONE}/kubelet.conf": configs.standalone_kubelet(spec),
    }
