"""Checks etcd's CA and the members' peer certificates."""

from __future__ import annotations

from collections.abc import Iterator

from etcd_renumber.methods import METHODS
from etcd_renumber.model.addresses import url_of
from etcd_renumber.model.change import Cluster
from etcd_renumber.model.checksums import fingerprint
from etcd_renumber.model.problem import Problem
from etcd_renumber.phases.reconnect import RECONNECT
from etcd_renumber.validation.entries import RECOVER


def check_etcd_ca(cluster: Cluster) -> Iterator[Problem]:
    """Check that all members have the same etcd CA. It distinguishes two clusters with the same member names."""
    seen: dict[str, str] = {}
    missing = []
    for member in cluster.mapping.members:
        facts = cluster.facts[member.name]
        place = str(facts.folder / "pki/etcd/ca.crt")
        if facts.ca_pem is None:
            missing.append(member.name)
            continue
        ca_fingerprint = fingerprint(facts.ca_pem)
        if not ca_fingerprint:
            yield Problem(
                "this file contains no certificate",
                place,
                member.name,
                "copy /etc/kubernetes/pki/etcd/ca.crt again",
                code="ca-file-invalid",
            )
            continue
        seen.setdefault(ca_fingerprint, member.name)
        if len(seen) > 1:
            first = next(iter(seen.values()))
            yield Problem(
                f"the etcd CA of {member.name} differs from the CA of {first}",
                place,
                member.name,
                "check that all facts come from the same cluster: its members share one CA",
                code="etcd-ca-differs",
            )
            seen.pop(ca_fingerprint)
    if missing and not seen:
        yield Problem(
            "the facts contain no etcd CA certificate, so the runbook cannot distinguish this cluster from "
            "another with the same member names",
            str(cluster.mapping.facts / missing[0] / "pki/etcd/ca.crt"),
            "ca.crt",
            "copy /etc/kubernetes/pki/etcd/ca.crt from one of the hosts to this path",
            "warning",
            code="etcd-ca-missing",
        )


def check_peer_certificates(cluster: Cluster) -> Iterator[Problem]:
    """Report a peer certificate that lacks the registered address, to which peers and health checks connect."""
    if RECONNECT not in METHODS[cluster.mapping.method].order:
        return
    # A host on which etcd is down has no member list.
    lists = [facts.about.members for facts in cluster.facts.values() if facts.about]
    registered = {name: url_of(url).address for members in lists for name, url in members}
    for member in cluster.mapping.members:
        facts = cluster.facts[member.name]
        if not facts.about or not facts.etcd:
            continue
        registered_address = registered.get(member.name)
        address = registered_address or member.old
        for path, addresses in facts.about.certificates:
            # The path of a file in etcd's container begins with /proc/PID/root.
            if path.endswith(facts.etcd.peer_cert_file) and address not in addresses:
                fact = f"{path} on {member.name} lacks {address}, "
                fact += (
                    "under which the member is registered"
                    if registered_address
                    else "which is probably still registered"
                )
                hint = (
                    f"use {RECOVER}, which accepts such a certificate. With this method, no health check can pass "
                    "until the certificate contains the registered address"
                )
                yield Problem(
                    fact,
                    str(facts.folder / "host.txt"),
                    member.name,
                    hint,
                    "error" if registered_address else "warning",
                    code="peer-certificate-lacks-address",
                )
