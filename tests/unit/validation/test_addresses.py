"""Validation of addresses that are swapped, wildcard, already moved, unchanged or virtual."""

from __future__ import annotations

import shutil
from pathlib import Path

from etcd_renumber.inputs.mapping import load
from etcd_renumber.validation.validator import validate_cluster
from harness.paths import EXAMPLE
from tests.support.edited_example import ETCD, MAPPING, pod, problems_after
from tests.support.problem_matcher import Expected


def test_swapping_two_addresses_requires_two_changes(tmp_path: Path) -> None:
    problems = problems_after(
        tmp_path, (MAPPING, "192.168.110.10", "192.168.100.11"), (MAPPING, "new: 192.168.110.11", "new: 192.168.100.10")
    )
    assert [p for p in problems if p.code == "address-swap"] == [
        Expected("address-swap", "192.168.100.11", "master2", key="members.0.new", hint="two changes"),
        Expected("address-swap", "192.168.100.10", "master1", key="members.1.new", hint="two changes"),
    ]


def test_wildcard_listeners_pass(tmp_path: Path) -> None:
    assert (
        problems_after(
            tmp_path,
            (
                ETCD,
                "peer-urls=https://192.168.100.10:2380\n    - --name",
                "peer-urls=https://0.0.0.0:2380\n    - --name",
            ),
        )
        == []
    )


def test_a_host_that_has_already_moved_gets_a_note_and_is_rendered_unchanged(tmp_path: Path) -> None:
    problems = problems_after(tmp_path, (ETCD, "192.168.100.10", "192.168.110.10"))
    assert problems == [Expected("member-already-moved", key="master1", severity="note")]


def test_a_member_that_stays_keeps_its_manifests_and_their_addresses_are_reported(tmp_path: Path) -> None:
    apiserver = "facts/master3/manifests/kube-apiserver.yaml"
    servers = "--etcd-servers=https://127.0.0.1:2379"
    problems = problems_after(
        tmp_path,
        (MAPPING, "new: 192.168.110.12", "stays: true"),
        (apiserver, servers, servers + ",https://192.168.100.10:2379"),
    )
    assert [p for p in problems if p.severity == "warning"] == [
        Expected(
            "staying-member-has-old-address",
            "master3",
            "192.168.100.10",
            "--etcd-servers",
            key="kube-apiserver.yaml",
            severity="warning",
        )
    ]


def test_the_vip_of_another_static_pod_cannot_be_a_new_address(tmp_path: Path) -> None:
    shutil.copytree(EXAMPLE, tmp_path / "e")
    text = pod("k", "kube-vip, --address, 192.168.110.11")
    (tmp_path / "e/facts/master1/manifests/kube-vip.yaml").write_text(text)
    assert Expected("address-used-by-pod", "192.168.110.11", "kube-vip.yaml") in validate_cluster(
        load(tmp_path / "e" / "mapping.yaml")
    )


def test_a_new_address_far_from_the_others_is_a_warning(tmp_path: Path) -> None:
    problems = problems_after(tmp_path, (MAPPING, "192.168.110.11", "192.186.110.11"))
    assert problems == [Expected("address-far-from-others", "192.186.110.11", severity="warning", key="members.1.new")]


def test_members_that_all_move_to_different_subnets_get_no_such_warning(tmp_path: Path) -> None:
    assert problems_after(tmp_path, (MAPPING, "110.11", "111.11"), (MAPPING, "110.12", "112.12")) == []


def test_the_broadcast_address_is_refused(tmp_path: Path) -> None:
    problems = problems_after(tmp_path, (MAPPING, "192.168.110.11", "255.255.255.255"))
    assert Expected("address-unreachable", "255.255.255.255", key="members.1.new") in problems
