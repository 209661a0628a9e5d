"""Names in place of addresses and the reverse: allowed names, peers by name, and members with another name."""

from __future__ import annotations

import re
import shutil
from pathlib import Path

import pytest

from etcd_renumber.inputs.mapping import load
from etcd_renumber.planning.plan import plan
from etcd_renumber.validation.validator import validate_cluster
from harness.paths import EXAMPLE
from tests.support.edited_example import ETCD, FLAG, MAPPING, problems_after
from tests.support.problem_matcher import Expected

PKI = "/etc/kubernetes/pki/etcd"


@pytest.mark.parametrize(("name", "check"), [("etcd.example", "-checkhost"), ("192.168.100.10", "-checkip")])
def test_a_required_client_name_also_applies_to_the_runbook(name: str, check: str, tmp_path: Path) -> None:
    problem = problems_after(tmp_path, (ETCD, FLAG, f"{FLAG}    - --client-cert-allowed-hostname={name}\n"))[0]
    assert problem == Expected(
        "client-name-restricted",
        name,
        hint=f"openssl x509 -noout {check} {name} -in {PKI}/peer.crt",
        severity="warning",
    )
    assert f"{PKI}/server.crt" in problem.hint


@pytest.mark.parametrize("side", ["peer", "client"])
@pytest.mark.parametrize("narrow", [False, True])
def test_an_allowed_address_stays_in_the_certificates_unless_they_are_narrowed(
    side: str, narrow: bool, tmp_path: Path
) -> None:
    flag = f"--{side}-cert-allowed-hostname=etcd.example,192.168.100.10"
    changes = [(MAPPING, "method: rolling", "certificates: narrow")] if narrow else []
    problems = problems_after(tmp_path, (ETCD, FLAG, f"{FLAG}    - {flag}\n"), *changes)
    errors = [p for p in problems if p.severity == "error"]
    assert errors == [Expected("narrow-removes-allowed-name", flag, " 192.168.100.10 ")] * narrow


def test_peers_by_name_need_more_than_dns(tmp_path: Path) -> None:
    shutil.copytree(EXAMPLE, tmp_path / "e")
    for n, path in enumerate(sorted((tmp_path / "e/facts").glob("*/manifests/etcd.yaml")), 1):
        url = "--initial-advertise-peer-urls=https://"
        path.write_text(re.sub(rf"{url}[\d.]+", f"{url}etcd{n}.example", path.read_text()))
    errors = [p for p in validate_cluster(load(tmp_path / "e/mapping.yaml")) if p.severity == "error"]
    assert errors == [Expected("peer-url-host-name", f"etcd{n}.example", hint="--listen-peer-urls") for n in (1, 2, 3)]


def kubeasz_example(tmp: Path) -> Path:
    """Return the example with etcd members named after their addresses, as kubeasz names them."""
    shutil.copytree(EXAMPLE, tmp / "e")
    for path in (tmp / "e/facts").glob("*/manifests/etcd.yaml"):
        path.write_text(
            re.sub(r"master(\d)(=https)?", lambda m: f"etcd-192.168.100.{int(m[1]) + 9}{m[2] or ''}", path.read_text())
        )
    return tmp / "e/mapping.yaml"


def test_a_member_with_a_different_name_is_reported_once(tmp_path: Path) -> None:
    problems = validate_cluster(load(kubeasz_example(tmp_path)))
    assert problems == [
        Expected("member-name-mismatch", f"--name=etcd-192.168.100.{n + 9}", f"master{n}") for n in (1, 2, 3)
    ]


def test_a_name_with_an_address_in_it_stays(tmp_path: Path) -> None:
    mapping = kubeasz_example(tmp_path)
    for n in (1, 2, 3):
        name = f"etcd-192.168.100.{n + 9}"
        (tmp_path / f"e/facts/master{n}").rename(tmp_path / f"e/facts/{name}")
        mapping.write_text(mapping.read_text().replace(f"name: master{n}", f"name: {name}"))
    cluster = load(mapping)
    assert validate_cluster(cluster) == []
    new = plan(cluster).manifests["etcd-192.168.100.10"][0].new
    assert (
        "--name=etcd-192.168.100.10\n" in new and "--initial-cluster=etcd-192.168.100.10=https://192.168.110.10:" in new
    )


def test_a_certificate_that_also_has_the_new_address_may_be_narrowed(tmp_path: Path) -> None:
    flag = "--peer-cert-allowed-hostname=192.168.100.10,192.168.110.10"
    problems = problems_after(
        tmp_path, (ETCD, FLAG, f"{FLAG}    - {flag}\n"), (MAPPING, "method: rolling", "certificates: narrow")
    )
    assert [p for p in problems if p.severity == "error"] == []
