"""Which Kubernetes version `rehearse --control-plane` selects, and what it refuses before anything is built."""

from __future__ import annotations

import os
import re
import subprocess
from pathlib import Path

import pytest

from etcd_renumber.model.problem import Refused
from etcd_renumber.rehearsal.control_plane.kubeadm_rehearsal import rehearse_on_kubeadm
from etcd_renumber.rehearsal.control_plane.lab_plan import (
    choose_version,
    endpoint,
    is_same_minor,
    refuse_unsupported_cluster,
    versions,
    workers,
)
from etcd_renumber.rehearsal.limitations import describe_skipped_workers
from etcd_renumber.rehearsal.options import Options
from harness.scenario import Host, Scenario, hosts, make_scenario, manifests, render_scenario
from tests.support.non_root_user import CURRENT_USER
from tests.support.rehearse_command import rehearse_argv

AVAILABLE_VERSIONS = ("1.37.2", "1.34.3", "1.24.3", "1.20.3")


def codes_of(refused: pytest.ExceptionInfo[Refused]) -> list[str]:
    return [p.code for p in refused.value.problems]


# --- the version ---


@pytest.mark.parametrize(
    ("tags", "version", "same_minor", "minors_in_reason"),
    [
        (["v1.37.0"], "1.37.2", True, {"1.37"}),
        (["v1.24.1", "v1.24.3"], "1.24.3", True, {"1.24"}),
        (["v1.20.2"], "1.20.3", True, {"1.20"}),
        (["v1.23.2"], "1.24.3", False, {"1.23"}),
        (["v1.32.4"], "1.34.3", False, {"1.32"}),
        (["v1.30.0", "v1.29.9"], "1.34.3", False, {"1.29", "1.30"}),
        (["latest"], "1.37.2", False, set()),
    ],
)
def test_the_version_is_the_users_minor_or_the_nearest(
    tags: list[str], version: str, same_minor: bool, minors_in_reason: set[str]
) -> None:
    images = [f"registry.k8s.io/kube-apiserver:{tag}" for tag in tags]
    chosen, reason = choose_version(images, AVAILABLE_VERSIONS)
    assert (chosen, is_same_minor(images, chosen)) == (version, same_minor)
    assert set(re.findall(r"1\.\d+", reason)) == minors_in_reason


def test_the_versions_available_on_this_machine_are_listed() -> None:
    assert versions() == AVAILABLE_VERSIONS


# --- what is refused ---


INVALID_ENDPOINTS = {
    "api": "invalid-endpoint-option",
    "api:x": "invalid-endpoint-option",
    "Api.example:6443": "invalid-endpoint-option",
    "api.example:0": "invalid-endpoint-option",
    "master1:6443": "endpoint-name-unusable",
    "192.0.2.1:6443": "endpoint-name-unusable",
    "none": "endpoint-required",
}


@pytest.mark.parametrize("text", INVALID_ENDPOINTS)
def test_an_invalid_endpoint_is_refused(text: str, three_members: Scenario) -> None:
    with pytest.raises(Refused) as refused:
        endpoint(text, three_members.change)
    assert codes_of(refused) == [INVALID_ENDPOINTS[text]] and f"--endpoint {text}" in str(refused.value)


def test_the_endpoint_is_a_lab_name_or_absent_for_a_single_host(three_members: Scenario, tmp_path: Path) -> None:
    assert endpoint(None, three_members.change) == {"endpoint": "lb"}
    assert endpoint("k8s.example.com:443", three_members.change) == {
        "endpoint": "lb",
        "name": "k8s.example.com",
        "port": 443,
    }
    assert endpoint("none", make_scenario(tmp_path, hosts(1)).change) == {"endpoint": "none"}


def test_two_workers_of_the_mapping_get_unused_addresses(tmp_path: Path) -> None:
    names = ("worker1", "worker2", "worker3")
    change = make_scenario(tmp_path, hosts(3), workers=[{"name": name} for name in names]).change
    lab_workers = workers(change)
    assert [node.name for node in lab_workers] == ["worker1", "worker2"]
    addresses = {str(node.old) for node in lab_workers}
    assert addresses == {str(node.new) for node in lab_workers} == {"192.168.100.253", "192.168.100.254"}
    hosts_with_steps = {step.host for step in change.member_steps_with(*(node.name for node in lab_workers))}
    assert hosts_with_steps & set(names) == {"worker1", "worker2"}
    assert describe_skipped_workers(change, ["worker1", "worker2"]) == (
        "workers: worker1, worker2; the steps of worker3 were not rehearsed",
    )
    assert describe_skipped_workers(change) == (
        "workers: none; the steps of worker1, worker2, worker3 were not rehearsed",
    )


def test_all_unsupported_features_are_refused_at_once(tmp_path: Path) -> None:
    members = [Host("Master_1", "fd00:a::1", "fd00:b::1")]
    facts = {"Master_1": {file: text for file, text in manifests(members[0], members).items() if file == "etcd.yaml"}}
    with pytest.raises(Refused) as refused:
        refuse_unsupported_cluster(render_scenario(tmp_path, members, facts, method="bridge").change)
    assert codes_of(refused) == ["invalid-node-name", "control-plane-ipv6-unsupported", "control-plane-needs-apiserver"]
    assert all("Master_1" in p.fact for p in refused.value.problems)


def test_options_of_the_simulated_rehearsal_are_refused(three_members: Scenario) -> None:
    with pytest.raises(Refused) as refused:
        rehearse_on_kubeadm(
            three_members.folder,
            Options(etcd="3.5", snapshot=Path("x"), crash=True, control_plane=True),
            lambda progress: None,
        )
    assert codes_of(refused) == [*["control-plane-option-unsupported"] * 2, "crash-removes-quorum"]
    assert [re.findall(r"--[a-z-]+", p.fact)[-1] for p in refused.value.problems] == ["--etcd", "--snapshot", "--crash"]


def test_without_root_it_reports_the_reason_and_leaves_nothing(
    three_members: Scenario, monkeypatch: pytest.MonkeyPatch
) -> None:
    monkeypatch.setattr(os, "geteuid", lambda: 1000)
    with pytest.raises(Refused, match="1000") as refused:
        rehearse_on_kubeadm(three_members.folder, Options(control_plane=True), lambda progress: None)
    assert codes_of(refused) == ["root-required"] and refused.value.problems[0].hint
    assert not (three_members.folder / "rehearsal").exists()


def test_endpoint_without_control_plane_is_a_usage_error(three_members: Scenario) -> None:
    argv = rehearse_argv(three_members.folder, "--endpoint", "none")
    result = subprocess.run(argv, capture_output=True, text=True, env=CURRENT_USER.environment, check=False)
    assert result.returncode == 2 and "--endpoint needs --control-plane" in result.stderr
