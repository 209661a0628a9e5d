"""Gives a lab cluster the layout that Kubespray installs. Kubespray itself does not run."""

from __future__ import annotations

import json
import re
import subprocess
from pathlib import Path

import yaml

from etcd_renumber.rehearsal.binaries.container_images import image
from etcd_renumber.rehearsal.kubeadm import acceptance, configs
from etcd_renumber.rehearsal.kubeadm.cluster import LabCluster
from etcd_renumber.rehearsal.kubeadm.machine import Machine
from etcd_renumber.rehearsal.kubeadm.node_image import node_image

KUBELET_ENV, KUBELET_CONFIG = "/etc/kubernetes/kubelet.env", "/etc/kubernetes/kubelet-config.yaml"
KUBEADM_CONFIG = "/etc/kubernetes/kubeadm-config.yaml"
NGINX_CONFIG = "/etc/nginx/nginx.conf"
BACKUP_SCRIPT = "/usr/local/bin/kube-scripts/etcd-backup.sh"
KUBELET_UNIT = f"""[Service]
EnvironmentFile=-{KUBELET_ENV}
ExecStart=/usr/bin/kubelet $KUBELET_ADDRESS $KUBELET_ARGS
Restart=always
RestartSec=10

[Install]
WantedBy=multi-user.target
"""
STREAM_MODULE = "/usr/lib/nginx/modules/ngx_stream_module.so"
NGINX_IMAGE = "lab.test/nginx:v1"
NGINX_POD = {
    "apiVersion": "v1",
    "kind": "Pod",
    "metadata": {"name": "nginx-proxy", "namespace": "kube-system"},
    "spec": {
        "hostNetwork": True,
        "containers": [
            {
                "name": "nginx-proxy",
                "image": NGINX_IMAGE,
                "volumeMounts": [{"name": "settings", "mountPath": "/etc/nginx", "readOnly": True}],
            }
        ],
        "volumes": [{"name": "settings", "hostPath": {"path": "/etc/nginx"}}],
    },
}


def convert_to_kubespray(cluster: LabCluster, scratch: Path) -> None:
    """Every node reaches the API on loopback, kubelet binds its address, and the members are named etcd1 and so on."""
    spec = cluster.spec
    kubeconfig = cluster.get("configmap", "kube-proxy", "--namespace=kube-system")["data"]["kubeconfig.conf"]
    patch = json.dumps({"data": {"kubeconfig.conf": _with_server(kubeconfig, "127.0.0.1")}})
    cluster.kubectl_or_fail("patch", "configmap", "kube-proxy", "--namespace=kube-system", f"--patch={patch}")

    for node in spec.nodes:
        machine = cluster[node.name]
        machine.write_text("/etc/etcd.env", machine.read_text("/etc/etcd.env").replace("master", "etcd"))
        machine.write_text(KUBEADM_CONFIG, machine.read_text(configs.CONFIG))
        _certify_loopback(machine, str(node.old), spec.endpoint_name, spec.version)
        for name in ("admin", "controller-manager", "scheduler", "kubelet"):
            _use_server(machine, f"/etc/kubernetes/{name}.conf", "127.0.0.1")

    archive = _nginx_image(scratch)
    for node in spec.workers:
        machine = cluster[node.name]
        machine.pipe(archive, ["ctr", "--namespace", "k8s.io", "images", "import", "-"])
        machine.write_text(NGINX_CONFIG, _nginx_config([str(member.old) for member in spec.nodes]))
        machine.write_text("/etc/kubernetes/manifests/nginx-proxy.yml", yaml.safe_dump(NGINX_POD))
        _use_server(machine, "/etc/kubernetes/kubelet.conf", "localhost")

    for node in cluster.kubernetes_nodes():
        bind_kubelet(cluster[node.name], str(node.old))
    cluster.reboot()
    acceptance.wait_until_working(cluster)


def bind_kubelet(machine: Machine, address: str) -> dict[str, str]:
    """Replace kubeadm's settings for kubelet from its next start on. Return the texts that have the address."""
    arguments = f"--config={KUBELET_CONFIG} --kubeconfig=/etc/kubernetes/kubelet.conf"
    files = {
        KUBELET_ENV: f'KUBELET_ADDRESS="--node-ip={address}"\nKUBELET_ARGS="{arguments}"\n',
        KUBELET_CONFIG: machine.read_text("/var/lib/kubelet/config.yaml") + f'address: "{address}"\n',
    }
    for path, text in {**files, "/etc/systemd/system/kubelet.service": KUBELET_UNIT}.items():
        machine.write_text(path, text)
    machine.run_or_fail(["rm", "-r", "/usr/lib/systemd/system/kubelet.service.d", "/var/lib/kubelet/kubeadm-flags.env"])
    machine.run_or_fail(["systemctl", "reenable", "kubelet"])
    return files


def install_backup_script(machine: Machine, address: str) -> None:
    """Install a script that has the member's address, in the place where KubeKey has one."""
    text = f"""#!/bin/bash
ENDPOINTS='https://{address}:2379'
cd /etc/kubernetes/pki/etcd || exit
timeout 30 etcdctl --endpoints="$ENDPOINTS" --cacert=ca.crt --cert=peer.crt --key=peer.key snapshot save /tmp/backup.db
"""
    machine.write_text(BACKUP_SCRIPT, text, 0o755)


def _certify_loopback(machine: Machine, address: str, endpoint: str, version: str) -> None:
    options = [
        f"--kubernetes-version=v{version}",
        f"--apiserver-advertise-address={address}",
        f"--apiserver-cert-extra-sans=localhost,127.0.0.1,{endpoint}",
    ]
    machine.run_or_fail(["rm", "/etc/kubernetes/pki/apiserver.crt", "/etc/kubernetes/pki/apiserver.key"])
    machine.run_or_fail(["kubeadm", "init", "phase", "certs", "apiserver", *options])


def _use_server(machine: Machine, path: str, host: str) -> None:
    machine.write_text(path, _with_server(machine.read_text(path), host), 0o600)


def _with_server(kubeconfig: str, host: str) -> str:
    return re.sub("server: .*", f"server: https://{host}:6443", kubeconfig)


def _nginx_config(backends: list[str]) -> str:
    """As with Kubespray, a reload ends all connections after ten seconds."""
    servers = "".join(f"    server {address}:6443;\n" for address in backends)
    return f"""load_module {STREAM_MODULE};
pid /tmp/nginx.pid;
worker_shutdown_timeout 10s;
events {{}}
stream {{
  upstream api {{
    least_conn;
{servers}  }}
  server {{
    listen 127.0.0.1:6443;
    proxy_connect_timeout 1s;
    proxy_pass api;
  }}
}}
"""


def _nginx_image(scratch: Path) -> Path:
    """Pack Debian's nginx with its libraries."""
    root = node_image(docker=False, report=print, more_packages=("nginx", "libnginx-mod-stream")).root

    def output_of(*command: str) -> str:
        return subprocess.run(["chroot", root, *command], capture_output=True, text=True, check=True).stdout

    paths = [*re.findall(r"/\S+", output_of("ldd", "/usr/sbin/nginx")), STREAM_MODULE, "/etc/passwd", "/etc/group"]
    files = {path: root / output_of("realpath", path).strip().lstrip("/") for path in paths}
    return image(root / "usr/sbin/nginx", NGINX_IMAGE, scratch / "nginx.tar", "nginx", "-g", "daemon off;", files=files)
