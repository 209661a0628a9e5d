"""An etcd that exists before `kubeadm init`: static pods under a standalone kubelet, or systemd services."""

from __future__ import annotations

from etcd_renumber.rehearsal.kubeadm import configs, files
from etcd_renumber.rehearsal.kubeadm.configs import CONFIG
from etcd_renumber.rehearsal.kubeadm.machine import Machine
from etcd_renumber.rehearsal.kubeadm.spec import ClusterSpec, NodeSpec
from etcd_renumber.rehearsal.lab.certificates import ETCD_PKI, PKI

CA = (f"{ETCD_PKI}/ca.crt", f"{ETCD_PKI}/ca.key")
CLIENT = (f"{ETCD_PKI}/ca.crt", f"{PKI}/apiserver-etcd-client.crt", f"{PKI}/apiserver-etcd-client.key")
CERTIFICATES = ("etcd-server", "etcd-peer", "etcd-healthcheck-client", "apiserver-etcd-client")
UNIT_PATHS = {"etcd.service": f"{files.ADMIN_UNITS}/etcd.service", "etcd.env": "/etc/etcd.env"}
UNIT = """[Unit]
Description=etcd
Wants=network-online.target
After=network-online.target

[Service]
Type=notify
EnvironmentFile=/etc/etcd.env
ExecStart=/usr/local/bin/etcd
Restart=always
RestartSec=10s

[Install]
WantedBy=multi-user.target
"""


def start_etcd(spec: ClusterSpec, machines: list[Machine], etcd_tag: str) -> None:
    """Issue certificates with kubeadm and start a member on each machine. The first machine creates the CA."""
    first, *others = machines
    for node, machine in zip(spec.members, machines, strict=True):
        machine.write_text(CONFIG, configs.member(spec, node, etcd_tag), 0o600)
    first.run_or_fail(["kubeadm", "init", "phase", "certs", "etcd-ca", f"--config={CONFIG}"])
    for machine in others:
        copy_files(first, machine, CA)
    for machine in machines:
        for name in CERTIFICATES:
            machine.run_or_fail(["kubeadm", "init", "phase", "certs", name, f"--config={CONFIG}"])
    for machine in machines:
        if machine.spec.unit_files:
            _start_service(machine)
        else:
            _start_static_pod(spec, machine)


def service_files(spec: ClusterSpec, node: NodeSpec) -> dict[str, str]:
    """Return the unit and the environment file of a member, by their names in the facts."""
    flags = configs.member_flags(spec, node) | {
        "data-dir": spec.data_dir,
        "cert-file": f"{ETCD_PKI}/server.crt",
        "key-file": f"{ETCD_PKI}/server.key",
        "trusted-ca-file": f"{ETCD_PKI}/ca.crt",
        "client-cert-auth": "true",
        "peer-cert-file": f"{ETCD_PKI}/peer.crt",
        "peer-key-file": f"{ETCD_PKI}/peer.key",
        "peer-trusted-ca-file": f"{ETCD_PKI}/ca.crt",
        "peer-client-cert-auth": "true",
    }
    flags["listen-client-urls"] += ",https://127.0.0.1:2379"
    variables = "".join(f"ETCD_{name.upper().replace('-', '_')}={value}\n" for name, value in flags.items())
    return {"etcd.service": UNIT, "etcd.env": variables}


def copy_files(source: Machine, target: Machine, paths: tuple[str, ...]) -> None:
    """Copy these files with their modes."""
    for path in paths:
        target.write_text(path, source.read_text(path), source.path(path).stat().st_mode & 0o777)


def _start_service(machine: Machine) -> None:
    for name, text in machine.spec.unit_files.items():
        machine.write_text(UNIT_PATHS[name], text)
    # etcd reports readiness only when it has a leader, which needs the other members.
    machine.run_or_fail(["systemctl", "enable", "--now", "--no-block", "etcd"])


def _start_static_pod(spec: ClusterSpec, machine: Machine) -> None:
    for path, text in files.standalone_kubelet(spec).items():
        machine.write_text(path, text)
    machine.run_or_fail(["kubeadm", "init", "phase", "etcd", "local", f"--config={CONFIG}"])
    machine.run_or_fail(["systemctl", "daemon-reload"])
    machine.run_or_fail(["systemctl", "restart", "kubelet"])
