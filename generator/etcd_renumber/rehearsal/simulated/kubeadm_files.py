"""Kubeconfigs and kubelet's files, as kubeadm 1.33 and later write them.

The controller manager, the scheduler and kubelet connect to the host's own API server. admin.conf and super-admin.conf
use the control plane endpoint if there is one.
"""

from __future__ import annotations

from base64 import b64encode

from etcd_renumber.rehearsal.lab.addresses import url_host
from etcd_renumber.rehearsal.lab.certificates import KeyPair
from etcd_renumber.rehearsal.lab.host_spec import HostSpec
from etcd_renumber.rehearsal.lab.kubelet_drop_in import KUBEADM_DROP_IN
from etcd_renumber.rehearsal.simulated.pki import CLIENT, DEFAULT_CA_SET, KeyType, authority, issue_certificate

ETC = "/etc/kubernetes"
KUBELET_CERTIFICATE = "/var/lib/kubelet/pki/kubelet-client-current.pem"
MANAGER = "system:kube-controller-manager"
SCHEDULER = "system:kube-scheduler"
# The user's name and the certificate's subject in each kubeconfig.
USERS = {
    "admin": ("kubernetes-admin", "/O=kubeadm:cluster-admins/CN=kubernetes-admin"),
    "super-admin": ("kubernetes-super-admin", "/O=system:masters/CN=kubernetes-super-admin"),
    "controller-manager": (MANAGER, f"/CN={MANAGER}"),
    "scheduler": (SCHEDULER, f"/CN={SCHEDULER}"),
}
KUBELET_CONFIG = """apiVersion: kubelet.config.k8s.io/v1beta1
authentication:
  anonymous:
    enabled: false
  webhook:
    cacheTTL: 0s
    enabled: true
  x509:
    clientCAFile: /etc/kubernetes/pki/ca.crt
authorization:
  mode: Webhook
cgroupDriver: systemd
clusterDNS:
- 10.96.0.10
clusterDomain: cluster.local
healthzBindAddress: 127.0.0.1
healthzPort: 10248
kind: KubeletConfiguration
rotateCertificates: true
staticPodPath: /etc/kubernetes/manifests
"""

# From the page "Set up a High Availability etcd Cluster with kubeadm", with another path for the configuration.
STANDALONE = """[Service]
Environment="KUBELET_CONFIG_ARGS=--config=/var/lib/kubelet/config.yaml"
ExecStart=
ExecStart=/usr/bin/kubelet $KUBELET_CONFIG_ARGS
Restart=always
"""


def files(spec: HostSpec, kind: KeyType = "EC", ca_set: str = DEFAULT_CA_SET) -> dict[str, str]:
    """Return a host's files by path. A host that is not a worker and has no manifests gets none."""
    ca = authority("kubernetes", kind, ca_set)
    if spec.calls:
        return {f"{ETC}/pki/ca.crt": ca.crt} | _kubelet_files(spec, ca, spec.calls, kind)
    if not spec.manifests:
        return {}
    if spec.standalone:
        drop_in = "/etc/systemd/system/kubelet.service.d/20-etcd-service-manager.conf"
        return {"/var/lib/kubelet/config.yaml": KUBELET_CONFIG, drop_in: STANDALONE}
    port = spec.apiserver.get("secure-port", "6443") if spec.apiserver else "6443"
    own = f"{url_host(spec.address)}:{port}"
    texts = _kubelet_files(spec, ca, spec.kubelet_server or own, kind)
    for name, (user, subject) in USERS.items():
        pair = issue_certificate(ca, subject, CLIENT, (), kind)
        server = spec.endpoint if "admin" in name else ""
        data = f"client-certificate-data: {_base64(pair.crt)}", f"client-key-data: {_base64(pair.key)}"
        texts[f"{ETC}/{name}.conf"] = kubeconfig(ca, server or own, user, *data)
    health = authority("localhost", kind, ca_set)
    return texts | {"/run/units/health.crt": health.crt, "/run/units/health.key": health.key}


def _kubelet_files(spec: HostSpec, ca: KeyPair, server: str, kind: KeyType) -> dict[str, str]:
    """Return the files of a kubelet that connects to `server`."""
    return {
        KUBELET_CERTIFICATE: _certificate_and_key(
            issue_certificate(ca, f"/O=system:nodes/CN=system:node:{spec.name}", CLIENT, (), kind)
        ),
        f"{ETC}/kubelet.conf": kubeconfig(
            ca,
            server,
            f"system:node:{spec.name}",
            f"client-certificate: {KUBELET_CERTIFICATE}",
            f"client-key: {KUBELET_CERTIFICATE}",
        ),
        "/var/lib/kubelet/kubeadm-flags.env": f'KUBELET_KUBEADM_ARGS="--node-ip={spec.address}"\n',
        "/var/lib/kubelet/config.yaml": KUBELET_CONFIG,
        "/etc/systemd/system/kubelet.service.d/10-kubeadm.conf": KUBEADM_DROP_IN,
    }


def kubeconfig(ca: KeyPair, server: str, user: str, *credentials: str) -> str:
    """Return a kubeconfig in kubeadm's formatting."""
    return f"""apiVersion: v1
clusters:
- cluster:
    certificate-authority-data: {_base64(ca.crt)}
    server: https://{server}
  name: kubernetes
contexts:
- context:
    cluster: kubernetes
    user: {user}
  name: {user}@kubernetes
current-context: {user}@kubernetes
kind: Config
users:
- name: {user}
  user:
""" + "".join(f"    {line}\n" for line in credentials)


def _base64(text: str) -> str:
    return b64encode(text.encode()).decode()


def _certificate_and_key(pair: KeyPair) -> str:
    return pair.crt + pair.key
