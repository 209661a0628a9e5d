"""The approval of the kubelets' serving certificates, with a fake kubectl."""

from __future__ import annotations

import base64
from dataclasses import replace
from ipaddress import ip_address
from pathlib import Path
from typing import Any

import pytest
from cryptography import x509
from cryptography.hazmat.primitives import hashes, serialization
from cryptography.hazmat.primitives.asymmetric import ec
from cryptography.x509.oid import NameOID

from etcd_renumber.model.change import Change
from tests.support.addon_phases import FakeCluster, node_objects, plan_with
from tests.support.whole_cluster import FLANNEL

OLD, NEW = "192.168.100.51", "192.168.110.51"
KEY = ec.generate_private_key(ec.SECP256R1())
# The members have self-signed certificates. worker1 serves the address of the request "good" once that is approved.
KUBELETS = """
openssl() {
  case $1:$* in
    s_client:*.51:*) grep -q '"good"' "$STATE/../objects.json" && echo "IP Address:$TO" || echo "IP Address:$FROM" ;;
    s_client:*) echo DNS:master ;;
    x509:*) cat ;;
    *) command openssl "$@" ;;
  esac
}
timeout() { "${@:4}"; }
"""


@pytest.fixture(scope="module")
def change(tmp_path_factory: pytest.TempPathFactory) -> Change:
    return plan_with(tmp_path_factory.mktemp("plan"), replace(FLANNEL, server_tls_bootstrap=True))


def request(name: str, *names: str, subject: str = "worker1", **spec: str) -> dict[str, Any]:
    """Return a request of worker1, in the form that kubelet uses."""
    attributes = [(NameOID.ORGANIZATION_NAME, "system:nodes"), (NameOID.COMMON_NAME, f"system:node:{subject}")]
    entries = [x509.IPAddress(ip_address(entry)) if entry[0].isdigit() else x509.DNSName(entry) for entry in names]
    builder = x509.CertificateSigningRequestBuilder(x509.Name([x509.NameAttribute(*pair) for pair in attributes]))
    signed = builder.add_extension(x509.SubjectAlternativeName(entries), critical=False).sign(KEY, hashes.SHA256())
    pem = base64.b64encode(signed.public_bytes(serialization.Encoding.PEM)).decode()
    defaults = {"request": pem, "signerName": "kubernetes.io/kubelet-serving", "username": "system:node:worker1"}
    return {"metadata": {"name": name}, "spec": defaults | spec, "status": {}}


def cluster_with(root: Path, change: Change, side: str, *requests: dict[str, Any]) -> FakeCluster:
    source, target = (OLD, NEW) if side == "new" else (NEW, OLD)
    cluster = FakeCluster(root, change, {"approved": []}, f"FROM={source} TO={target}{KUBELETS}")
    nodes = node_objects(side)
    # A kubelet can write any name and address into its own Node.
    nodes[3]["status"]["addresses"] += [
        {"type": "InternalIP", "address": "2001:db8::51"},
        {"type": "ExternalIP", "address": "192.168.100.12"},
        {"type": "InternalDNS", "address": "kubernetes.default.svc"},
    ]
    cluster.serve("nodes", nodes)
    cluster.serve("certificatesigningrequests", list(requests))
    return cluster


def test_only_the_request_with_the_nodes_own_names_is_approved(tmp_path: Path, change: Change) -> None:
    denied = {"status": {"conditions": [{"type": "Denied", "status": "True"}]}}
    cluster = cluster_with(
        tmp_path,
        change,
        "new",
        request("other-signer", "worker1", NEW, signerName="kubernetes.io/kube-apiserver-client"),
        request("other-user", "worker1", NEW, username="system:node:master2"),
        request("other-subject", "worker1", NEW, subject="master2"),
        request("other-name", "worker1", "master2", NEW),
        request("other-address", "worker1", NEW, "10.9.0.1"),
        request("old-address", "worker1", OLD),
        request("no-address", "worker1"),
        request("address-of-master3", "worker1", NEW, "192.168.100.12"),
        request("name-of-the-api", "kubernetes.default.svc", NEW),
        request("line-break", NEW, "worker1\n", "master2"),
        request("unusual name", "worker1", NEW),
        request("unreadable", "worker1", NEW, request="AAAA"),
        request("denied", "worker1", NEW) | denied,
        request("good", "worker1", NEW, "2001:db8::51"),
    )
    assert cluster.run("plan", "approve-certificates").stdout.count("would run") == 1
    cluster.run_or_fail("apply", "approve-certificates")
    assert cluster.objects["approved"] == ["good"]


def test_nothing_is_left_to_do_after_another_approver(tmp_path: Path, change: Change) -> None:
    cluster = cluster_with(tmp_path, change, "new")
    cluster.objects["approved"] = ["good"]
    assert (
        cluster.run_or_fail("apply", "approve-certificates")
        == cluster.run_or_fail("verify", "approve-certificates")
        == []
    )


def test_a_request_that_comes_late_is_waited_for(tmp_path: Path, change: Change) -> None:
    cluster = cluster_with(tmp_path, change, "new")
    assert cluster.refusal("apply", "approve-certificates") == (5, "serving-certificate")
    cluster.serve("late", [request("good", "worker1", NEW)])
    cluster.fakes += f"sleep() {{ cp {tmp_path}/late.json {tmp_path}/certificatesigningrequests.json; }}\n"
    assert len(cluster.run_or_fail("apply", "approve-certificates")) == 1


def test_a_rollback_approves_the_old_address_after_the_nodes_have_switched_back(tmp_path: Path, change: Change) -> None:
    phases = [line.phase for line in change.order]
    assert phases.index("widen-addons") < phases.index("switch")
    cluster = cluster_with(tmp_path, change, "old", request("stale", "worker1", NEW), request("good", "worker1", OLD))
    assert cluster.run_or_fail("apply", "widen-addons") == []
    cluster.run_or_fail("undo", "widen-addons")
    assert cluster.objects["approved"] == ["good"]
