"""Static pods that list the control plane nodes, the etcd servers of kube-apiserver, and address ranges."""

from __future__ import annotations

import re
import shutil
from pathlib import Path

import pytest
from typer.testing import CliRunner

from etcd_renumber.cli.main import app
from etcd_renumber.inputs.mapping import load
from etcd_renumber.model.problem import Problem
from etcd_renumber.planning.plan import plan
from etcd_renumber.render.change_folder import render
from etcd_renumber.validation.validator import validate_cluster
from harness.paths import EXAMPLE
from tests.support.edited_example import problems_after
from tests.support.problem_matcher import Expected

OLD_ADDRESSES = "192.168.100.10,192.168.100.11,192.168.100.12"
BOTH_ADDRESSES = f"{OLD_ADDRESSES},{OLD_ADDRESSES.replace('.100.', '.110.')}"
POD = """\
apiVersion: v1
kind: Pod
metadata: {{name: {name}, namespace: kube-system}}
spec:
  containers:
  - name: {name}
    image: {name}:1
    env:
    - {{name: PEERS, value: "{peers}"}}
    - {{name: OWN, value: "192.168.100.10"}}
"""


def with_pod(tmp: Path, file: str, text: str) -> Path:
    """Return the mapping of a copy of the example, with one more static pod on master1."""
    shutil.copytree(EXAMPLE, tmp / "e")
    (tmp / "e/facts/master1/manifests" / file).write_text(text)
    return tmp / "e/mapping.yaml"


@pytest.mark.parametrize(
    ("name", "code", "severity"),
    [("keepalived", "vrrp-lists-old-address", "error"), ("haproxy", "pod-lists-old-address", "warning")],
)
def test_a_list_of_only_old_addresses_is_reported(name: str, code: str, severity: str, tmp_path: Path) -> None:
    problem = validate_cluster(load(with_pod(tmp_path, f"{name}.yaml", POD.format(name=name, peers=OLD_ADDRESSES))))[0]
    assert problem == Expected(code, "192.168.100.11", severity=severity, key=f"{name}.yaml") and problem.hint


def test_a_list_with_both_addresses_stays_until_the_end(tmp_path: Path) -> None:
    cluster = load(with_pod(tmp_path, "keepalived.yaml", POD.format(name="keepalived", peers=BOTH_ADDRESSES)))
    problem = validate_cluster(cluster)[-1]
    assert problem == Expected("kept-address-list", BOTH_ADDRESSES, "keepalived.yaml of master1", severity="note")
    change = plan(cluster)
    new = next(m.new for m in change.manifests["master1"] if m.file == "keepalived.yaml")
    assert f'"{BOTH_ADDRESSES}"' in new and '{name: OWN, value: "192.168.110.10"}' in new
    assert re.search(rf"{BOTH_ADDRESSES}`? \| keepalived.yaml of master1 \|", render(change)["RUNBOOK.md"])


def test_a_new_address_that_is_already_in_use_is_reported(tmp_path: Path) -> None:
    problems = validate_cluster(load(with_pod(tmp_path, "vip.yaml", POD.format(name="vip", peers="192.168.110.12"))))
    assert [p for p in problems if p.severity == "error"] == [
        Expected("address-used-by-pod", "192.168.110.12", "master1/vip.yaml")
    ]


def test_a_file_of_any_name_is_read(tmp_path: Path) -> None:
    change = plan(load(with_pod(tmp_path, "kube-vip.yml", POD.format(name="kube-vip", peers="192.168.100.5"))))
    manifest = next(m for m in change.manifests["master1"] if m.file == "kube-vip.yml")
    assert manifest.changes
    assert "hosts/master1/manifests/kube-vip.yml" in render(change)


def problems_with_api_flag(tmp: Path, old: str, new: str) -> list[Problem]:
    """Return the problems after a flag of kube-apiserver on master1 is changed."""
    return problems_after(tmp, ("facts/master1/manifests/kube-apiserver.yaml", old, new))


SERVERS = "--etcd-servers=https://127.0.0.1:2379"


def test_an_api_server_that_lists_all_members_gets_a_note(tmp_path: Path) -> None:
    urls = ",".join(f"https://{a}:2379" for a in OLD_ADDRESSES.split(","))
    (problem,) = problems_with_api_flag(tmp_path, SERVERS, f"--etcd-servers={urls}")
    assert problem == Expected("etcd-servers-several-members", "master1", severity="note")


@pytest.mark.parametrize("others", ["192.168.100.11", "192.168.100.11,192.168.100.12"])
def test_an_api_server_that_connects_only_to_other_hosts_gets_a_warning(others: str, tmp_path: Path) -> None:
    urls = ",".join(f"https://{a}:2379" for a in others.split(","))
    (problem,) = problems_with_api_flag(tmp_path, SERVERS, f"--etcd-servers={urls}")
    assert problem == Expected("etcd-servers-only-remote", urls, hint="https://192.168.100.10:2379", severity="warning")


def test_a_local_etcd_on_loopback_is_sufficient(tmp_path: Path) -> None:
    assert problems_with_api_flag(tmp_path, SERVERS, f"{SERVERS},https://192.168.100.11:2379") == []


def test_an_api_server_that_connects_to_an_unknown_host_gets_a_warning(tmp_path: Path) -> None:
    (problem,) = problems_with_api_flag(tmp_path, SERVERS, f"{SERVERS},https://etcd.example:2379")
    assert problem == Expected("etcd-server-not-member", "https://etcd.example:2379", severity="warning")


def test_certificates_for_names_of_the_api_are_a_note(tmp_path: Path) -> None:
    sni = "\n    - --tls-sni-cert-key=/etc/kubernetes/pki/a.crt,/etc/kubernetes/pki/a.key:192.168.100.10"
    (problem,) = problems_with_api_flag(tmp_path, SERVERS, f"{SERVERS}{sni}")
    assert (
        problem == Expected("sni-certificates-not-checked", "master1", key="tls-sni-cert-key", severity="note")
        and problem.hint
    )


def test_a_range_that_also_contains_the_old_address_gets_a_warning(tmp_path: Path) -> None:
    shutil.copytree(EXAMPLE, tmp_path / "e")
    for path in (tmp_path / "e/facts").glob("*/manifests/kube-controller-manager.yaml"):
        path.write_text(path.read_text().replace("10.244.0.0/16", "192.168.0.0/16"))
    problems = validate_cluster(load(tmp_path / "e/mapping.yaml"))
    assert [p.severity for p in problems] == ["warning"] * 3
    assert problems[0] == Expected(
        "both-addresses-in-cluster-range", "192.168.100.10", hint="kubectl get pods,services", severity="warning"
    )


def test_the_key_of_ca_pem_is_found_by_its_cfssl_name(tmp_path: Path) -> None:
    shutil.copytree(EXAMPLE, tmp_path / "e")
    for path in (tmp_path / "e/facts").glob("*/manifests/etcd.yaml"):
        path.write_text(path.read_text().replace("etcd/ca.crt", "etcd/ca.pem"))
    runbook = render(plan(load(tmp_path / "e/mapping.yaml")))["hosts/master1/runbook.sh"]
    pki = "/etc/kubernetes/pki"
    declared = [line.split()[1:] for line in runbook.replace("\\\n", "").splitlines() if line.startswith("host_cert")]
    assert [f"{pki}/etcd/{name}" for name in ("peer.crt", "peer.key", "ca.pem", "ca-key.pem")] in declared
    assert [f"{pki}/{name}" for name in ("apiserver.crt", "apiserver.key", "ca.crt", "ca.key")] in declared


def test_a_long_election_timeout_is_reported(tmp_path: Path) -> None:
    shutil.copytree(EXAMPLE, tmp_path / "e")
    for number in (2, 3):
        shutil.rmtree(tmp_path / f"e/facts/master{number}")
    mapping = tmp_path / "e/mapping.yaml"
    lines = mapping.read_text().splitlines(keepends=True)
    mapping.write_text("".join(line for line in lines if "name: master2" not in line and "name: master3" not in line))
    etcd = tmp_path / "e/facts/master1/manifests/etcd.yaml"
    etcd.write_text(etcd.read_text().replace("--snapshot-count=10000", "--election-timeout=10000"))
    assert Expected("no-fault-tolerance", "10 to 20 s", severity="warning") in validate_cluster(load(mapping))
    estimate = "some seconds and an election of 10 to 20 s (--election-timeout=10000)"
    page, output = render(plan(load(mapping)))["RUNBOOK.md"], CliRunner().invoke(app, ["plan", str(mapping)]).output
    assert estimate in page and estimate in output
    assert not re.search("[34] to 5 s", page + output)
    for value in ("9" * 5000, "\u00b2", "\u0664"):  # etcd refuses each of them
        etcd.write_text(re.sub("--election-timeout=.*", f"--election-timeout={value}", etcd.read_text()))
        assert Expected("no-fault-tolerance", "4 to 5 s", severity="warning") in validate_cluster(load(mapping))
