"""Identifiers that contain an address are not changed, and `plan` and RUNBOOK.md list them."""

from __future__ import annotations

import shutil
from ipaddress import ip_address
from pathlib import Path

import pytest

from etcd_renumber.artifacts.folder_writer import write_folder
from etcd_renumber.artifacts.review import review
from etcd_renumber.inputs.mapping import load
from etcd_renumber.manifests.rewrite import rewrite_manifest
from etcd_renumber.manifests.verify import verify_manifest
from etcd_renumber.model.addresses import Address
from etcd_renumber.planning.plan import from_json, plan
from etcd_renumber.render.change_folder import render
from etcd_renumber.validation.validator import validate_cluster
from harness.paths import EXAMPLE
from tests.support.problem_matcher import Expected

OLD, NEW = "192.168.100.10", "192.168.110.10"
MOVES: dict[Address, Address] = {ip_address(OLD): ip_address(NEW), ip_address("fd00::1"): ip_address("fd01::1")}

IDENTIFIERS = [
    f"image: {OLD}:5000/etcd:3.5.1",
    f'image: "{OLD}:5000/etcd:3.5.1"',
    f"command: [kube-apiserver, --service-account-issuer=https://{OLD}:6443]",
    f"command: [kube-apiserver, '--service-account-issuer=https://{OLD}:6443']",
    f'command: [kube-apiserver, "--service-account-issuer", "https://{OLD}:6443"]',
    f"command:\n- kube-apiserver\n- --service-account-issuer\n- https://{OLD}:6443",
    "command: ['--service-account-issuer=https://[fd00::1]:6443']",
    f"command: ['--api-audiences=https://x,https://{OLD}:6443']",
    f"command: [--oidc-issuer-url=https://{OLD}/realms/x]",
    f"command: [kube-apiserver, '--oidc-username-prefix=https://{OLD}#', '--oidc-groups-prefix=https://{OLD}#']",
    f"command: [kube-apiserver, '--oidc-required-claim=iss=https://{OLD}/x']",
    f"command: [--service-account-jwks-uri=https://{OLD}:6443/openid/v1/jwks]",
    f"command: [sh, -c, 'exec kube-apiserver --service-account-issuer https://{OLD}:6443 --v=2']",
    f"command: [etcd, --initial-cluster-token=etcd-cluster@{OLD}]",
    f"env: [{{name: ETCD_INITIAL_CLUSTER_TOKEN, value: '{OLD}'}}]",
    f"command: [etcd, --cert-file=/etc/ssl/{OLD}/server.crt]",
    f"hostPath: {{path: /data/{OLD}/etcd}}",
    f"# a comment\r\nimage: {OLD}:5000/x\r\n",
]


@pytest.mark.parametrize("text", IDENTIFIERS)
def test_an_address_in_an_identifier_is_not_changed(text: str) -> None:
    assert rewrite_manifest(text, MOVES) == text
    assert verify_manifest(text, text, MOVES, "f") == []


def test_other_addresses_in_the_same_text_are_replaced() -> None:
    text = (
        f"# {OLD}\ncommand: [sh, -c, 'x --advertise-address={OLD} "
        f"--service-account-issuer=https://{OLD}:6443 --bind={OLD}']\n"
        f"image: {OLD}/x\nhost: {OLD}\n"
    )
    new = rewrite_manifest(text, MOVES)
    assert new == (
        f"# {NEW}\ncommand: [sh, -c, 'x --advertise-address={NEW} "
        f"--service-account-issuer=https://{OLD}:6443 --bind={NEW}']\n"
        f"image: {OLD}/x\nhost: {NEW}\n"
    )
    assert verify_manifest(text, new, MOVES, "f") == []


@pytest.mark.parametrize("old", [f"image: {OLD}/x\n", f"command: [--service-account-issuer=https://{OLD}]\n"])
def test_verification_detects_a_changed_identifier(old: str) -> None:
    assert [p.place for p in verify_manifest(old, old.replace(OLD, NEW), MOVES, "f")] == ["f:1"]


def example_with_identifiers(tmp: Path) -> Path:
    """Return the example in which every host refers to a registry and an issuer at master1's address."""
    shutil.copytree(EXAMPLE, tmp / "e")
    for path in (tmp / "e/facts").glob("*/manifests/*.yaml"):
        text = path.read_text().replace("image: k8s.gcr.io/", f"image: {OLD}:5000/")
        issuer = "--service-account-issuer=https://kubernetes.default.svc.cluster.local"
        path.write_text(text.replace(issuer, f"--service-account-issuer=https://{OLD}:6443"))
    return tmp / "e/mapping.yaml"


def test_plan_and_the_page_list_the_unchanged_identifiers(tmp_path: Path) -> None:
    cluster = load(example_with_identifiers(tmp_path))
    problems = {p.key: p for p in validate_cluster(cluster) if p.code.startswith("kept-") and "/etcd:" not in p.fact}
    issuer, image = problems["service-account-issuer"], problems["image"]
    assert issuer == Expected(
        "kept-token-issuer",
        "kube-apiserver.yaml of master1, master2, master3",
        hint="--service-account-issuer",
        severity="note",
    )
    assert image == Expected("kept-image-name", f"{OLD}:5000/", hint="old_stays: true", severity="warning")
    change = plan(cluster)
    page = render(change)["RUNBOOK.md"]
    kept = page.partition("### Values that keep an old address")[2]
    row = next(row for row in kept.splitlines() if "service-account-issuer" in row)
    assert f"https://{OLD}:6443" in row and "kube-apiserver.yaml of master1, master2, master3" in row
    unchanged = {m.file for m in change.manifests["master1"] if not m.changes}
    assert unchanged == {"kube-controller-manager.yaml", "kube-scheduler.yaml"}
    assert from_json(change.json).json == change.json


def test_a_folder_with_unchanged_identifiers_passes_review(tmp_path: Path) -> None:
    change = plan(load(example_with_identifiers(tmp_path)))
    write_folder(tmp_path / "out", render(change), change.digest)
    assert [p for p in review(tmp_path / "out") if "old address" in p.fact] == []
    edited = tmp_path / "out/hosts/master1/manifests/etcd.yaml"
    edited.write_text(
        edited.read_text().replace(f"--advertise-client-urls=https://{NEW}", f"--advertise-client-urls=https://{OLD}")
    )
    problems = [p for p in review(tmp_path / "out") if "hosts/master1/manifests/etcd.yaml:" in p.place]
    assert Expected("rewrite-mismatch") in problems
    assert len([p for p in problems if OLD in p.fact]) == 1, "the image name is not reported"


def test_the_page_of_the_example_lists_no_unchanged_identifiers() -> None:
    assert "### Values that keep an old address" not in render(plan(load(EXAMPLE / "mapping.yaml")))["RUNBOOK.md"]
