"""Unusable facts: files that are not pods, missing manifests, and unrelated files beside those of etcd."""

from __future__ import annotations

import shutil
from pathlib import Path

import pytest

from etcd_renumber.cli.validated_change import load_validated_change
from etcd_renumber.inputs.mapping import load
from etcd_renumber.manifests.pod_schema import check_pod_schema
from etcd_renumber.model.problem import Problem, Refused
from etcd_renumber.render.change_folder import render
from etcd_renumber.validation.validator import validate_cluster
from harness.paths import EXAMPLE
from harness.scenario import hosts, render_scenario
from tests.support.edited_example import pod
from tests.support.etcd_services import SERVICE_LAYOUTS, service_facts
from tests.support.external_etcd import external_etcd_scenario
from tests.support.problem_matcher import Expected

API = "kube-apiserver.yaml"


def problems_with(tmp: Path, files: dict[str, str | None]) -> list[Problem]:
    """Return the example's problems with these files in its facts. None removes a file."""
    shutil.copytree(EXAMPLE, tmp / "e")
    for file, text in files.items():
        path = tmp / "e/facts" / file
        path.unlink(missing_ok=True)
        if text is not None:
            path.write_text(text)
    try:
        return validate_cluster(load(tmp / "e/mapping.yaml"))
    except Refused as refused:
        return list(refused.problems)


NOT_PODS = {
    "nothing": ("", Expected("pod-file-empty")),
    "null": ("null\n", Expected("pod-expected-mapping", key="")),
    "an error page": ("<html>\n<body>502 Bad Gateway</body>\n</html>\n", Expected("pod-expected-mapping", key="")),
    "a message": ("scp: Permission denied\n", Expected("pod-missing-key", key="apiVersion")),
    "a name with a space": (
        pod("kube vip", "/kube-vip"),
        Expected("pod-invalid-name", "'kube vip'", key="metadata.name"),
    ),
    "another object": (
        "apiVersion: v1\nkind: ConfigMap\nmetadata: {name: x}\n",
        Expected("pod-wrong-value", "'ConfigMap'", key="kind"),
    ),
}


@pytest.mark.parametrize("case", NOT_PODS)
@pytest.mark.parametrize("file", [API, "etcd.yaml"])
def test_a_manifest_that_is_not_a_pod_is_refused(case: str, file: str, tmp_path: Path) -> None:
    text, expected = NOT_PODS[case]
    (problem,) = problems_with(tmp_path, {f"master2/manifests/{file}": text})
    assert problem == expected
    assert f"master2/manifests/{file}" in problem.place and problem.hint


@pytest.mark.parametrize("case", NOT_PODS)
def test_another_file_that_is_not_a_pod_gets_a_warning(case: str, tmp_path: Path) -> None:
    text, expected = NOT_PODS[case]
    problems_with(tmp_path, {f"master{n}/manifests/README": text for n in (1, 2, 3)})
    change, problems = load_validated_change(tmp_path / "e", None)
    assert [(p.code, p.severity) for p in problems] == [(expected.code, "warning")] * 3
    # `preflight` refuses every file in the host's directory that is not in this list.
    assert "/etc/kubernetes/manifests/README\n" in render(change)["hosts/master1/reviewed.sha256"]


@pytest.mark.parametrize(
    ("text", "code"), [("a: b: c\n", "invalid-yaml"), (pod("my api", "kube-apiserver"), "pod-invalid-name")]
)
def test_invalid_yaml_and_a_damaged_api_server_are_refused_under_any_name(text: str, code: str, tmp_path: Path) -> None:
    assert problems_with(tmp_path, {"master2/manifests/other": text}) == [Expected(code)]


@pytest.mark.parametrize("file", ["etcd.yaml", API, "kube-controller-manager.yaml", "kube-scheduler.yaml"])
def test_a_truncated_manifest_is_refused(file: str) -> None:
    lines = (EXAMPLE / "facts/master1/manifests" / file).read_text().splitlines(keepends=True)
    passed = [n for n in range(len(lines)) if not check_pod_schema("".join(lines[:n]), file)]
    name_line, mounts_line = (
        lines.index(f"    name: {file.removesuffix('.yaml')}\n"),
        lines.index("    volumeMounts:\n"),
    )
    # A file that ends before its first mount can be a valid pod. So can one that lacks only `status: {}`.
    assert [n for n in passed if not name_line < n <= mounts_line + 1] == [len(lines) - 1]


def test_the_manifest_of_a_non_etcd_host_must_also_be_a_pod(tmp_path: Path) -> None:
    external_etcd_scenario(tmp_path)
    (tmp_path / "facts/master1/manifests" / API).write_text("")
    with pytest.raises(Refused) as refused:
        load(tmp_path / "mapping.yaml")
    assert refused.value.problems == (Expected("pod-file-empty", place=API),)


def test_a_host_with_a_missing_manifest_is_reported(tmp_path: Path) -> None:
    (problem,) = problems_with(tmp_path, {f"master2/manifests/{API}": None})
    assert (
        problem
        == Expected("pod-missing-on-host", "kube-apiserver", "master1, master3", key="master2", severity="warning")
        and problem.hint
    )


def test_a_custom_pod_may_exist_on_only_one_host(tmp_path: Path) -> None:
    problems = problems_with(tmp_path, {"master1/manifests/cache.yaml": pod("cache", "cache")})
    assert problems == [
        Expected("pod-missing-on-host", "cache.yaml", "master1", key=f"master{n}", severity="note") for n in (2, 3)
    ]


KUBELET = "[Unit]\nAfter=etcd.service\n[Service]\nExecStart=/usr/bin/kubelet $KUBELET_KUBEADM_ARGS\n"
APISERVER = (
    "[Service]\nExecStart=/opt/kube/bin/kube-apiserver \\\n"
    "  --etcd-cafile=/etc/kubernetes/pki/etcd/ca.crt --etcd-servers=https://x\n"
)
FLAGS = 'KUBELET_KUBEADM_ARGS="--node-ip=192.168.100.10"\n'


def test_unrelated_unit_files_beside_the_manifests_are_ignored(tmp_path: Path) -> None:
    unit_files = {"kubelet.service": KUBELET, "kube-apiserver.service": APISERVER, "kubeadm-flags.env": FLAGS}
    assert problems_with(tmp_path, {f"master1/{name}": text for name, text in unit_files.items()}) == []


@pytest.mark.parametrize("layout", SERVICE_LAYOUTS)
def test_unrelated_unit_files_beside_the_etcd_service_are_ignored(layout: str, tmp_path: Path) -> None:
    masters = hosts(3)
    facts = {h.name: service_facts(SERVICE_LAYOUTS[layout], h, masters) for h in masters}
    digest = render_scenario(tmp_path / "a", masters, facts).change.digest
    unit_files = {"kubelet.service": KUBELET, "kubelet.env": FLAGS, "kubeadm-flags.env": FLAGS}
    assert (
        render_scenario(
            tmp_path / "b", masters, {name: files | unit_files for name, files in facts.items()}
        ).change.digest
        == digest
    )


@pytest.mark.parametrize(
    ("name", "command", "program"),
    [
        ("etcd", "/opt/run.sh", "/opt/run.sh"),
        ("etcd3", "/bin/sh -c '/usr/bin/etcd $ARGS'", "/bin/sh"),
        ("db", "/opt/start-etcd.sh", "/opt/start-etcd.sh"),
    ],
)
def test_another_program_that_starts_etcd_is_still_refused(
    name: str, command: str, program: str, tmp_path: Path
) -> None:
    unit = f"[Service]\nExecStart={command}\n"
    problems = problems_with(tmp_path, {"master1/manifests/etcd.yaml": None, f"master1/{name}.service": unit})
    assert problems == [Expected("etcd-started-by-wrapper", program, key="ExecStart")]


RKE2 = pod("etcd", "etcd, --config-file=/var/lib/rancher/rke2/server/db/etcd/config")
DISTRIBUTIONS = {
    "RKE2": ("manifests/etcd.yaml", RKE2),
    "K3s": ("k3s.service", "[Service]\nExecStart=/usr/local/bin/k3s \\\n    server\n"),
    "k0s": ("k0scontroller.service", "[Service]\nExecStart=/usr/local/bin/k0s controller\n"),
    "MicroK8s": ("kubelite.service", "[Service]\nExecStart=/usr/bin/snap run microk8s.daemon-kubelite\n"),
}


@pytest.mark.parametrize("distribution", DISTRIBUTIONS)
def test_a_distribution_that_generates_its_own_files_is_reported(distribution: str, tmp_path: Path) -> None:
    file, text = DISTRIBUTIONS[distribution]
    (problem,) = problems_with(tmp_path, {"master1/manifests/etcd.yaml": None, f"master1/{file}": text})
    assert problem == Expected("unsupported-distribution", distribution, key="master1", hint=distribution)
    assert "reconnect" not in problem.hint


def test_a_readme_on_one_host_is_not_a_missing_pod_on_the_others(tmp_path: Path) -> None:
    problems = problems_with(tmp_path, {"master1/manifests/README": "Managed by Ansible.\n"})
    assert "pod-missing-on-host" not in [problem.code for problem in problems]


def test_a_readme_that_mentions_kube_apiserver_is_not_taken_for_its_pod(tmp_path: Path) -> None:
    files = {f"master1/manifests/{API}": None, "master1/manifests/README": "kube-apiserver runs on other hosts.\n"}
    codes = [problem.code for problem in problems_with(tmp_path, files)]
    assert "pod-missing-on-host" in codes
    assert "apiserver-container-not-found" not in codes
