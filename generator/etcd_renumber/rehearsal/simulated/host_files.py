"""The files of a new simulated host: certificates, kubeconfigs, the data folder and the fake commands."""

from __future__ import annotations

import os
from pathlib import Path

from etcd_renumber.manifests.systemd_service import DEFAULT_ENVIRONMENT_FILE, UNIT_DIRECTORY
from etcd_renumber.rehearsal.simulated import kubeadm_files, pki
from etcd_renumber.rehearsal.simulated.host import SYSTEMCTL, SimulatedHost
from etcd_renumber.rehearsal.simulated.systemctl import NO_KUBELET

# host.sh mounts etcd here.
PROGRAMS = "/usr/local/bin"
UNIT = (
    f"[Service]\nType=notify\nEnvironmentFile={DEFAULT_ENVIRONMENT_FILE}\nExecStart={PROGRAMS}/etcd\nRestart=always\n"
)
JOURNALCTL = "/usr/local/sbin/journalctl"
KUBECTL = "/usr/local/sbin/kubectl"


def write_host_files(host: SimulatedHost, kind: pki.KeyType, ca_set: str) -> None:
    """Write every file except the manifests, which `SimulatedHost.install` writes."""
    unit = host.spec.unit
    for link, target in host.spec.links.items():
        _link(host, link, target)
    # A folder that comes from this machine, such as /usr/bin, already exists and is left unchanged.
    if unit and unit.program and not host.path(os.path.dirname(unit.program)).exists():
        _link(host, os.path.dirname(unit.program), PROGRAMS)
    if unit:
        for file, path in unit.paths.items():
            host.write_text(path, host.spec.unit_files[file])
        # The facts may contain only the environment file.
        if not unit.program:
            host.write_text(f"{UNIT_DIRECTORY}/{unit.name}", UNIT)
    if unit and not host.spec.manifests:
        host.write_text(str(NO_KUBELET), "")
    pairs = {} if host.spec.calls else pki.certificate_files(host.spec, kind, ca_set)
    texts = pairs | kubeadm_files.files(host.spec, kind, ca_set) | dict(host.spec.files)
    for path, text in texts.items():
        is_secret = "PRIVATE KEY-----" in text or "client-key" in text
        host.write_text(path, text, 0o600 if is_secret else 0o644)
    for path in (SYSTEMCTL, JOURNALCTL, KUBECTL):
        script = Path(__file__).with_name(f"{Path(path).name}.sh")
        host.write_text(path, script.read_text(encoding="utf-8"), 0o755)
    flags = host.spec.etcd
    for folder in ("/etc/kubernetes/manifests", *([flags.data_dir] if flags else [])):
        host.path(folder).mkdir(parents=True, exist_ok=True)
        host.path(folder).chmod(0o700)


def _link(host: SimulatedHost, link: str, target: str) -> None:
    """Create a relative symbolic link, so that it also works from outside the host."""
    host.path(target).mkdir(parents=True, exist_ok=True)
    host.path(link).parent.mkdir(parents=True, exist_ok=True)
    host.path(link).symlink_to(os.path.relpath(target, os.path.dirname(link)))
