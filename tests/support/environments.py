"""Gives the hosts of a kubeadm cluster four properties that are common in companies."""

from __future__ import annotations

import shutil
from collections.abc import Sequence
from pathlib import Path

from etcd_renumber.planning.command_values import INSTALLED_TOOLS
from etcd_renumber.rehearsal.driver import ChangeDriver
from etcd_renumber.rehearsal.lab.host import LabHost
from tests.support.pki import KUBESPRAY, cross_sign, make_ca, make_leaf, x509

PKI = "/etc/kubernetes/pki"
ETCD_MANIFEST = "/etc/kubernetes/manifests/etcd.yaml"
STATE_ROOT = "/var/lib/etcd-renumber"
WILDCARD = "--listen-peer-urls=https://0.0.0.0:2380"
# Everything but the names, which a change extends.
PROFILE = ("-subject", "-issuer", "-ext", "keyUsage,extendedKeyUsage,basicConstraints,subjectKeyIdentifier")


def convert(hosts: Sequence[LabHost], tmp: Path) -> None:
    """Write intermediate CAs, Kubespray's etcd certificates and a wildcard peer listener. etcd must then restart."""
    root = make_ca(tmp / "root", "company-root")
    for name in ("ca", "etcd/ca"):
        ca = tmp / f"{name}.crt"
        ca.parent.mkdir(exist_ok=True)
        shutil.copyfile(hosts[0].path(f"{PKI}/{name}.crt"), ca)
        cross_sign(ca, root)
        for host in hosts:
            host.write_text(f"{PKI}/{name}.crt", ca.read_text())

    for host in hosts:
        for name in ("server", "peer"):
            path = f"{PKI}/etcd/{name}.crt"
            names = x509(host.path(path), "-ext", "subjectAltName").splitlines()[1].replace("IP Address:", "IP:")
            issued = make_leaf(
                tmp / "issued.crt",
                host.path(f"{PKI}/etcd/ca.crt"),
                names=names.strip(),
                extensions=KUBESPRAY,
                subject=f"/CN=etcd-member-{host.name}",
                key=host.path(f"{PKI}/etcd/{name}.key"),
            )
            host.write_text(path, issued.read_text())
        listener = f"--listen-peer-urls={host.flags().get('listen-peer-urls')}"
        manifest = host.read_text(ETCD_MANIFEST)
        assert listener in manifest
        host.write_text(ETCD_MANIFEST, manifest.replace(listener, WILDCARD), 0o600)


def mount_state_with_noexec(host: LabHost) -> None:
    """Mount the state directory with noexec until the next boot."""
    host.run_or_fail(["mkdir", "-p", STATE_ROOT])
    host.run_or_fail(["mount", "--bind", STATE_ROOT, STATE_ROOT])
    host.run_or_fail(["mount", "-o", "remount,bind,noexec", STATE_ROOT])
    host.write_text(f"{STATE_ROOT}/program", "#!/bin/sh\n", 0o755)
    assert host.run(["bash", "-c", f"{STATE_ROOT}/program"]).exit == 126
    host.run_or_fail(["rm", f"{STATE_ROOT}/program"])


def has_wildcard_listener(host: LabHost) -> bool:
    return bool({"*:2380", "0.0.0.0:2380"} & set(host.run_or_fail(["ss", "-Hltn"]).split()))


def certificate_profiles(hosts: Sequence[LabHost]) -> list[str]:
    return [x509(host.path(f"{PKI}/etcd/{name}.crt"), *PROFILE) for host in hosts for name in ("server", "peer")]


def installed_tools(driver: ChangeDriver, host: str) -> set[str]:
    """Return the names of the tools that this change has installed outside its state directory."""
    return {path.name for path in driver[host].path(f"{INSTALLED_TOOLS}/{driver.change.digest}").iterdir()}
