"""The hosts of a test cluster, set up like the user's hosts before the change."""

from __future__ import annotations

import re
from pathlib import Path

from etcd_renumber.manifests.apiserver import FILE
from etcd_renumber.manifests.etcd import host_paths
from etcd_renumber.model.change import Change
from etcd_renumber.model.checksums import fingerprint
from etcd_renumber.model.mapping import Member
from etcd_renumber.planning.plan import ca_fingerprint
from etcd_renumber.rehearsal.lab.host import LabHost
from etcd_renumber.rehearsal.lab.host_spec import HostSpec
from etcd_renumber.rehearsal.simulated import pki
from etcd_renumber.rehearsal.subnets import prefix_length_of

OPENSSL_WRAPPER = Path(__file__).with_name("openssl.sh")
OPENSSL_WRAPPER_ON_HOST = "/usr/local/sbin/openssl"
# The wrapper reads the temporary and the reviewed fingerprint from this file.
FINGERPRINTS_ON_HOST = "/etc/rehearsal-ca"


def host_specs_of(change: Change) -> list[HostSpec]:
    """Return a simulated host for each member and each API server, with its old address and its old manifests."""
    members = [_member_spec(change, member) for member in change.cluster.mapping.members]
    return [*members, *apiserver_specs_of(change)]


def apiserver_specs_of(change: Change) -> list[HostSpec]:
    """Return a simulated host for each API server of an external etcd."""
    specs = []
    for apiserver in change.cluster.mapping.apiservers or ():
        manifests = {FILE: change.apiservers[apiserver.name].old}
        addresses = (f"{apiserver.address}/{prefix_length_of(apiserver.address)}",)
        specs.append(HostSpec(apiserver.name, manifests, addresses, links=_mount_links(manifests)))
    return specs


def _member_spec(change: Change, member: Member) -> HostSpec:
    manifests = {manifest.file: manifest.old for manifest in change.manifests[member.name] if not manifest.path}
    return HostSpec(
        member.name,
        manifests,
        (f"{member.old}/{prefix_length_of(member.old)}",),
        links=_mount_links(manifests),
        unit_files=change.cluster.facts[member.name].unit_files,
        # The only part of Kubernetes on a host of an external etcd is the kubelet that runs etcd.
        standalone=change.cluster.mapping.apiservers is not None,
    )


def _mount_links(manifests: dict[str, str]) -> dict[str, str]:
    """Return the host path by container path, for the mounts of etcd and kube-apiserver in which the two differ."""
    links = {}
    for manifest in manifests.values():
        if re.search(r"\b(etcd|kube-apiserver)\b", manifest):
            for container_path, host_path in host_paths(manifest).items():
                if container_path != host_path:
                    links[container_path] = host_path
    return links


def install_openssl_wrapper(host: LabHost, change: Change, ca_pem: str = "") -> None:
    """Make `openssl x509 -fingerprint` print the reviewed fingerprint for the temporary CA. See openssl.sh.

    `ca_pem` is the certificate of the temporary CA. The default is the CA of the simulated hosts.
    """
    reviewed = ca_fingerprint(change.cluster)
    if reviewed:
        temporary = fingerprint(ca_pem or pki.authority("etcd-ca").crt)
        host.write_text(FINGERPRINTS_ON_HOST, f"{_with_colons(temporary)} {_with_colons(reviewed)}\n")
        host.write_text(OPENSSL_WRAPPER_ON_HOST, OPENSSL_WRAPPER.read_text(encoding="utf-8"), 0o755)


def _with_colons(digits: str) -> str:
    return ":".join(digits[index : index + 2] for index in range(0, len(digits), 2))
