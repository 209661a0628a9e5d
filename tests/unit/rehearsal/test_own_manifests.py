"""`rehearse --control-plane` runs the folder's own files if it can. Otherwise it renders the mapping again."""

from __future__ import annotations

from dataclasses import replace
from pathlib import Path

import pytest

from etcd_renumber.model.problem import Refused
from etcd_renumber.rehearsal.control_plane.compatibility import find_incompatibilities
from etcd_renumber.rehearsal.control_plane.flags import (
    COMPONENTS,
    KUBEADM_FLAGS,
    SupportedFlags,
    flags,
    manifests_of,
    query_supported_flags,
    select_lab_flags,
)
from etcd_renumber.rehearsal.control_plane.lab_rendering import (
    call_same_functions,
    refuse_other_templates,
    render_for_lab,
)
from harness.scenario import Scenario, hosts, manifests, render_scenario

AUDIT_POLICY = "--audit-policy-file=/etc/audit/policy.yaml"

# --- the folder's own files, or a second rendering ---


def supported_flags(scenario: Scenario, *without: str) -> dict[str, SupportedFlags]:
    """Simulate programs that support every flag of the manifests except these."""
    texts = {c: next(t for f, t in scenario.facts["master1"].items() if f in (f"{c}.yaml",)) for c in COMPONENTS}
    return {c: SupportedFlags(frozenset({*flags(text)} - {*without}), "NodeRestriction") for c, text in texts.items()}


def with_flags(
    tmp_path: Path, kubernetes: str, *extra_flags: str, component: str = "kube-apiserver", **other_manifests: str
) -> Scenario:
    """Return a change of two control plane nodes, with this Kubernetes version and further flags of a component.

    `other_manifests` has further manifests.
    """
    members = hosts(2)
    facts = {}
    for m in members:
        files = manifests(m, members, version="3.5")
        files = {f: t.replace(":v1.20.2", f":v{kubernetes}") for f, t in files.items()}
        lines = "".join(f"    - {flag}\n" for flag in extra_flags)
        files[f"{component}.yaml"] = files[f"{component}.yaml"].replace("    image:", f"{lines}    image:", 1)
        facts[m.name] = files | {f"{name}.yaml": text for name, text in other_manifests.items()}
    return render_scenario(tmp_path, members, facts)


def test_standard_manifests_of_a_supported_version_run_unchanged(tmp_path: Path) -> None:
    scenario = with_flags(tmp_path, "1.24.9")
    images = ["registry/kube-apiserver:v1.24.9"] * 2
    assert find_incompatibilities(scenario.change, "1.24.3", images, supported_flags(scenario), "3.5") == []


def test_each_reason_for_a_second_rendering_is_listed_once_with_its_host(tmp_path: Path) -> None:
    pod = "apiVersion: v1\nkind: Pod\nmetadata: {name: vip}\nspec:\n  containers:\n  - {name: vip, image: vip:1}\n"
    scenario = with_flags(tmp_path, "1.20.2", AUDIT_POLICY, vip=pod)
    reasons = find_incompatibilities(
        scenario.change, "1.24.3", ["x:v1.20.2"], supported_flags(scenario, "insecure-port"), "3.5"
    )
    subjects = ("Kubernetes 1.24.3", "vip.yaml", "kube-apiserver --insecure-port", f"kube-apiserver {AUDIT_POLICY}")
    assert all(reason.startswith(subject) for reason, subject in zip(reasons, subjects, strict=True))
    assert all(reason.endswith("(master1)") for reason in reasons[1:])


def test_supported_flags_are_kept_and_the_others_are_listed(tmp_path: Path) -> None:
    extra_flags = (
        AUDIT_POLICY, "--max-requests-inflight=800", "--bind-address=192.168.100.10",
        "--gone=1", "--disable-admission-plugins=NodeRestriction,Old",
    )  # fmt: skip
    scenario = with_flags(tmp_path, "1.24.9", *extra_flags)
    arguments, omitted = select_lab_flags(scenario.change, supported_flags(scenario, "gone"), "3.5")
    assert arguments == {
        "etcd": {"snapshot-count": "10000"},
        "kube-apiserver": {
            "enable-admission-plugins": "NodeRestriction",
            "kubelet-preferred-address-types": "InternalIP,ExternalIP,Hostname",
            "max-requests-inflight": "800",
            "disable-admission-plugins": "NodeRestriction",
        },
    }
    subjects = (AUDIT_POLICY, "--bind-address=192.168.100.10", "--gone=1", "--disable-admission-plugins: Old")
    causes = ("files", "address of a host", "this version", "this version")
    for reason, subject, cause in zip(omitted, subjects, causes, strict=True):
        assert reason.startswith(f"kube-apiserver {subject} ") and cause in reason


def test_a_flag_that_help_hides_is_known_if_the_program_accepts_it(tmp_path: Path) -> None:
    program = tmp_path / "kube-apiserver"
    program.write_text('#!/bin/sh\necho "      --listed string"\n[ "$2" != --removed=1 ]\n')
    program.chmod(0o755)
    assert query_supported_flags(program, [("insecure-port", "0"), ("removed", "1")]).flags == {
        "listed",
        "insecure-port",
    }


def test_an_admission_plugin_that_would_block_the_labs_pods_is_left_out(tmp_path: Path) -> None:
    change = with_flags(tmp_path, "1.24.9").change
    manifests_with_plugin = {
        host: tuple(
            replace(m, old=m.old.replace("=NodeRestriction", "=NodeRestriction,AlwaysPullImages")) for m in files
        )
        for host, files in change.manifests.items()
    }
    hardened = replace(change, manifests=manifests_with_plugin)
    supported = SupportedFlags(
        frozenset(flags(manifests_of(change, "kube-apiserver")["master1"])), "NodeRestriction AlwaysPullImages"
    )
    programs = {"etcd": supported, "kube-apiserver": supported}
    arguments, omitted = select_lab_flags(hardened, programs, "3.5")
    assert arguments["kube-apiserver"]["enable-admission-plugins"] == "NodeRestriction"
    assert any("AlwaysPullImages" in reason for reason in omitted)
    assert any(
        "AlwaysPullImages" in reason for reason in find_incompatibilities(hardened, "1.24.3", [], programs, "3.5")
    )


def test_flags_that_kubeadm_generates_are_not_passed_to_it() -> None:
    assert not KUBEADM_FLAGS["etcd"] & {"quota-backend-bytes"} and "etcd-servers" in KUBEADM_FLAGS["kube-apiserver"]


def test_the_runbooks_of_a_second_rendering_differ_only_in_their_values(
    three_members: Scenario, tmp_path: Path
) -> None:
    members = hosts(3)
    other_manifests = {m.name: manifests(m, members, ("--quota-backend-bytes=1",), "3.5") for m in members}
    for name, files in other_manifests.items():
        (tmp_path / "facts" / name / "manifests").mkdir(parents=True)
        for file, text in files.items():
            (tmp_path / "facts" / name / "manifests" / file).write_text(text)
    lab_change, folder = render_for_lab(three_members.change, tmp_path / "facts", tmp_path / "out")
    assert lab_change.digest != three_members.change.digest
    original, rerendered = (
        directory / "hosts" / "master2" / "runbook.sh" for directory in (three_members.folder, folder)
    )
    assert original.read_text() != rerendered.read_text()
    assert call_same_functions(original, rerendered)
    with rerendered.open("a") as runbook:
        runbook.write("  one_more_call\n")
    assert not call_same_functions(original, rerendered)


def test_a_folder_of_another_release_is_not_rendered_again(three_members: Scenario, tmp_path: Path) -> None:
    refuse_other_templates(three_members.change, three_members.folder)
    text = (three_members.folder / "change.json").read_text()
    (tmp_path / "change.json").write_text(text.replace('"templates_sha256": "', '"templates_sha256": "0'))
    with pytest.raises(Refused) as refused:
        refuse_other_templates(three_members.change, tmp_path)
    assert [problem.code for problem in refused.value.problems] == ["other-release"]
