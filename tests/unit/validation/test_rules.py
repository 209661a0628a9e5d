"""The rules over the whole cluster, each with one broken input."""

from __future__ import annotations

import shutil
from pathlib import Path

import pytest

from etcd_renumber.inputs.mapping import load
from etcd_renumber.validation.validator import validate_cluster
from harness.paths import EXAMPLE
from tests.support.edited_example import ETCD, FLAG, problems_after
from tests.support.edited_example import MAPPING as M
from tests.support.problem_matcher import Expected


def test_the_example_has_no_problem(tmp_path: Path) -> None:
    assert problems_after(tmp_path) == []


def test_all_spellings_of_true_are_equivalent(tmp_path: Path) -> None:
    assert problems_after(tmp_path, (ETCD, "--peer-client-cert-auth=true", "--peer-client-cert-auth=True")) == []


def test_a_duplicate_name_is_refused(tmp_path: Path) -> None:
    shutil.copytree(EXAMPLE, tmp_path / "e")
    shutil.rmtree(tmp_path / "e" / "facts" / "master2")
    mapping = tmp_path / "e" / "mapping.yaml"
    mapping.write_text(mapping.read_text().replace("name: master2", "name: master1"))
    assert Expected("member-listed-twice", "master1", key="members.1.name") in validate_cluster(load(mapping))


CASES: dict[str, tuple[str, str, str, Expected]] = {
    "an address twice": (
        M,
        "192.168.110.11",
        "192.168.110.10",
        Expected("duplicate-address", "192.168.110.10", key="members.1.new"),
    ),
    "old equal to new": (
        M,
        "new: 192.168.110.10",
        "new: 192.168.100.10",
        Expected("address-unchanged", "192.168.100.10"),
    ),
    "a chain": (M, "192.168.110.10", "192.168.100.11", Expected("address-chain", "192.168.100.11", "master2")),
    "mixed families": (M, "192.168.110.10", "'fd00::1'", Expected("mixed-address-families", key="members")),
    "a new address in the service range": (
        M,
        "192.168.110.10",
        "10.96.0.99",
        Expected("address-in-cluster-range", "10.96.0.99", "10.96.0.0/12"),
    ),
    "a new address in the pod range": (
        M,
        "192.168.110.10",
        "10.244.3.4",
        Expected("address-in-cluster-range", "10.244.3.4", "10.244.0.0/16"),
    ),
    "loopback": (M, "192.168.110.10", "127.0.0.5", Expected("address-unreachable", "127.0.0.5")),
    "another name in the manifest": (
        ETCD,
        "--name=master1",
        "--name=other",
        Expected("member-name-mismatch", "--name=other", "master1"),
    ),
    "listeners on neither address": (
        ETCD,
        "--listen-peer-urls=https://192.168.100.10:2380",
        "--listen-peer-urls=https://192.0.2.9:2380",
        Expected("url-address-mismatch", "192.0.2.9", "192.168.100.10", "192.168.110.10"),
    ),
    "ports that disagree": (ETCD, ":2380", ":12380", Expected("etcd-setting-differs", "12380", key="peer port")),
    "client certificates that one member does not require": (
        ETCD,
        "--peer-client-cert-auth=true",
        "--peer-client-cert-auth=false",
        Expected("etcd-setting-differs", "false", key="peer-client-cert-auth"),
    ),
    "a different token": (
        ETCD,
        FLAG,
        FLAG + "    - --initial-cluster-token=x\n",
        Expected("cluster-token-differs", key="initial-cluster-token", severity="note"),
    ),
    "an etcd 3.5 that loses new addresses": (
        ETCD,
        "etcd:3.4.13-0",
        "etcd:3.5.4-0",
        Expected("etcd-upgrade-needs-patch", "3.5.4", severity="note"),
    ),
    "http peers": (
        ETCD,
        "--listen-peer-urls=https",
        "--listen-peer-urls=http",
        Expected("url-not-https", key="listen-peer-urls"),
    ),
    "more than one peer URL": (
        ETCD,
        "--initial-advertise-peer-urls=https://192.168.100.10:2380",
        "--initial-advertise-peer-urls=https://192.168.100.10:2380,https://192.0.2.1:2380",
        Expected("several-peer-urls", "https://192.0.2.1:2380"),
    ),
    "a host name in a peer URL": (
        ETCD,
        "--initial-advertise-peer-urls=https://192.168.100.10:2380",
        "--initial-advertise-peer-urls=https://m1.example:2380",
        Expected("peer-url-host-name", "m1.example"),
    ),
    "an unknown member in --initial-cluster": (
        "facts/master2/manifests/etcd.yaml",
        "master2=https",
        "master9=https://192.0.2.9:2380,master2=https",
        Expected("initial-cluster-unknown-member", "master9", severity="warning"),
    ),
    "an unknown flag with an address of the plan": (
        ETCD,
        FLAG,
        FLAG + "    - --new-thing=192.168.100.11\n",
        Expected("etcd-flag-unknown-with-host", "--new-thing=192.168.100.11"),
    ),
    "an unknown flag without an address": (
        ETCD,
        FLAG,
        FLAG + "    - --new-thing=7\n",
        Expected("etcd-flag-unknown", key="new-thing", severity="warning"),
    ),
    "a variable that the image's etcd no longer has": (
        ETCD,
        "etcd:3.4.13-0",
        "etcd:3.7.1-0\n    env: [{name: ETCD_ENABLE_V2, value: 'false'}]",
        Expected("etcd-variable-wrong-version", "ETCD_ENABLE_V2", "3.5", "3.7", severity="warning"),
    ),
    "a flag that is in the environment too": (
        ETCD,
        "    image:",
        "    env: [{name: ETCD_NAME, value: 'master1'}]\n    image:",
        Expected("etcd-flag-and-variable", "--name", "ETCD_NAME"),
    ),
    "a flag that is in the environment too, with etcd 3.3": (
        ETCD,
        "    image: k8s.gcr.io/etcd:3.4.13-0",
        "    env: [{name: ETCD_NAME, value: 'master1'}]\n    image: k8s.gcr.io/etcd:3.3.10",
        Expected("etcd-flag-and-variable", "--name", "ETCD_NAME", "3.4", severity="warning"),
    ),
    "a skipped SAN check": (
        ETCD,
        FLAG,
        FLAG + "    - --experimental-peer-skip-client-san-verification=true\n",
        Expected("peer-san-check-skipped", key="experimental-peer-skip-client-san-verification", severity="note"),
    ),
}


@pytest.mark.parametrize("case", CASES)
def test_invalid_input_is_reported(case: str, tmp_path: Path) -> None:
    file, old, new, expected = CASES[case]
    problems = problems_after(tmp_path, (file, old, new))
    assert expected in problems
    assert all(p.fact and p.place and (p.hint or p.severity == "note") for p in problems), problems


@pytest.mark.parametrize(
    ("method", "tag", "warns"),
    [
        ("rolling", "@sha256:ab", False),
        ("bridge", "@sha256:ab", False),
        ("restore", ":latest", True),
        ("restore", ":3.4.13-0@sha256:ab", False),
    ],
)
def test_an_image_without_a_version_is_reported_if_etcd_may_be_down(
    method: str, tag: str, warns: bool, tmp_path: Path
) -> None:
    problems = problems_after(
        tmp_path, (M, "method: rolling", f"method: {method}"), (ETCD, "etcd:3.4.13-0", f"etcd{tag}")
    )
    expected = Expected("image-version-unknown", f"k8s.gcr.io/etcd{tag}", severity="warning")
    assert [p for p in problems if p.code == expected.code] == [expected] * warns


def test_without_any_ca_two_clusters_cannot_be_told_apart(tmp_path: Path) -> None:
    shutil.copytree(EXAMPLE, tmp_path / "e")
    for path in (tmp_path / "e").rglob("ca.crt"):
        path.unlink()
    assert [
        p.severity for p in validate_cluster(load(tmp_path / "e" / "mapping.yaml")) if p.code == "etcd-ca-missing"
    ] == ["warning"]


@pytest.mark.parametrize("size", [1, 2])
def test_clusters_of_one_or_two_members_lose_quorum_during_a_restart(size: int, tmp_path: Path) -> None:
    shutil.copytree(EXAMPLE, tmp_path / "e")
    for number in range(size + 1, 4):
        shutil.rmtree(tmp_path / "e" / "facts" / f"master{number}")
    mapping = tmp_path / "e" / "mapping.yaml"
    removed = [f"name: master{n}," for n in range(size + 1, 4)]
    kept = [line for line in mapping.read_text().splitlines(keepends=True) if not any(g in line for g in removed)]
    mapping.write_text("".join(kept))
    assert Expected("no-fault-tolerance", f"{size}-member", severity="warning") in validate_cluster(load(mapping))
