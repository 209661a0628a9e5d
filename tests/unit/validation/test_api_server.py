"""Flags of kube-apiserver and certificates with which a step could never pass."""

from __future__ import annotations

from pathlib import Path

import pytest

from tests.support.edited_example import MAPPING, problems_after
from tests.support.problem_matcher import Expected

API = "facts/master1/manifests/kube-apiserver.yaml"
HOST = "facts/master1/host.txt"
ADVERTISE = "--advertise-address=192.168.100.10"
REGISTERED = "member\tmaster1\thttps://192.168.100.10:2380\n"


@pytest.mark.parametrize(
    ("flag", "method", "codes"),
    [
        ("--advertise-address=203.0.113.7", "rolling", ["advertise-address-not-member"]),
        ("--advertise-address=0.0.0.0", "rolling", []),
        ("--endpoint-reconciler-type=none", "rolling", ["endpoint-reconciler-off"]),
        ("--endpoint-reconciler-type=lease", "rolling", []),
        ("--etcd-prefix=/prod", "restore", ["etcd-prefix-unsupported"]),
        ("--etcd-prefix=/registry/", "restore", []),
        ("--etcd-prefix=/prod", "rolling", []),
    ],
)
def test_flags_that_affect_the_kubernetes_service(tmp_path: Path, flag: str, method: str, codes: list[str]) -> None:
    problems = problems_after(tmp_path, (API, ADVERTISE, flag), (MAPPING, "method: rolling", f"method: {method}"))
    assert [problem.code for problem in problems if problem.severity == "error"] == codes


@pytest.mark.parametrize(
    ("method", "members", "address", "severity"),
    [
        ("bridge", REGISTERED, "192.168.110.10", "error"),
        ("bridge", "", "192.168.110.10", "warning"),
        ("bridge", REGISTERED, "192.168.100.10", None),
        ("bridge", REGISTERED.replace(".100.", ".110."), "192.168.110.10", None),
        ("restore", REGISTERED, "192.168.110.10", None),
    ],
)
def test_bridge_needs_the_registered_address_in_the_peer_certificate(
    tmp_path: Path, method: str, members: str, address: str, severity: str | None
) -> None:
    certificate = f"certificate\t/etc/kubernetes/pki/etcd/peer.crt\tDNS:master1, IP Address:{address}\n"
    problems = problems_after(
        tmp_path,
        (HOST, "server\t", f"{members}{certificate}server\t"),
        (MAPPING, "method: rolling", f"method: {method}"),
    )
    code = "peer-certificate-lacks-address"
    expected = [Expected(code, "192.168.100.10", severity=severity, hint="etcd-renumber recover")] if severity else []
    assert [problem for problem in problems if problem.code == code] == expected
