"""The program is found in each common kind of static pod, or the refusal gives the reason."""

from __future__ import annotations

import re
import shutil
from collections.abc import Callable
from pathlib import Path

import pytest

from etcd_renumber.artifacts.folder_writer import write_folder
from etcd_renumber.artifacts.review import review
from etcd_renumber.inputs.mapping import load
from etcd_renumber.manifests.static_pod import main_command_of, process_of_pod
from etcd_renumber.model.problem import Problem, Refused
from etcd_renumber.planning.plan import plan
from etcd_renumber.render.change_folder import render
from etcd_renumber.validation.validator import validate_cluster
from harness.paths import EXAMPLE
from tests.support.problem_matcher import Expected

Edit = Callable[[str], str]


def edited_example(tmp: Path, file: str, edit: Edit) -> Path:
    """Return the mapping of a copy of the example in which this file of master1 is edited."""
    shutil.copytree(EXAMPLE, tmp / "e")
    path = tmp / "e/facts/master1/manifests" / file
    path.write_text(edit(path.read_text()))
    return tmp / "e/mapping.yaml"


def problems_with(tmp: Path, edit: Edit, file: str = "etcd.yaml") -> list[Problem]:
    """Return the problems that prevent planning the edited example."""
    try:
        problems = validate_cluster(load(edited_example(tmp, file, edit)))
    except Refused as refused:
        problems = list(refused.problems)
    return [p for p in problems if p.severity == "error"]


def wrap_in_shell(text: str) -> str:
    """Rewrite the command as one shell script, with one flag per line."""
    lines = re.findall(r"(?m)^    - (.*)$", text.partition("    image:")[0])
    script = " \\\n          ".join(lines)
    return re.sub(
        r"  - command:\n(    - .*\n)+",
        f"  - command:\n    - /bin/sh\n    - -ec\n    - |\n          ulimit -n 65536\n          exec {script}\n",
        text,
    )


SIDECAR = "  containers:\n  - {name: beside, image: x/y:1, command: [sleep, infinity]}\n"
API_SERVER_EDITS: dict[str, Edit] = {
    "a sidecar container first": lambda t: t.replace("  containers:\n", SIDECAR),
    "flags of two words": lambda t: re.sub(r"(--tls-[a-z-]*file|--client-ca-file)=", r"\1\n    - ", t),
    "a shell as wrapper": wrap_in_shell,
    "hyperkube": lambda t: t.replace("    - kube-apiserver\n", "    - /hyperkube\n    - kube-apiserver\n"),
    "go-runner as wrapper": lambda t: t.replace(
        "    - kube-apiserver\n", "    - /go-runner\n    - --log-file=/var/log/x\n    - /usr/local/bin/kube-apiserver\n"
    ),
    "no command": lambda t: t.replace("  - command:\n    - kube-apiserver\n", "  - args:\n"),
}


@pytest.mark.parametrize("case", API_SERVER_EDITS)
def test_the_api_server_certificate_is_found(case: str, tmp_path: Path) -> None:
    mapping = edited_example(tmp_path, "kube-apiserver.yaml", API_SERVER_EDITS[case])
    runbook = render(plan(load(mapping)))["hosts/master1/runbook.sh"]
    certificates = re.findall(r"(?m)^host_certificate /etc/kubernetes/pki/(\S+)$", runbook)
    assert sorted(certificates) == ["apiserver.crt", "etcd/peer.crt", "etcd/server.crt"]
    assert "\napi_server 6443 " in runbook


@pytest.mark.parametrize("case", ["a shell as wrapper", "hyperkube", "go-runner as wrapper", "no command"])
def test_a_process_started_by_a_wrapper_is_searched_for_in_its_pod(case: str) -> None:
    text = (EXAMPLE / "facts/master1/manifests/kube-apiserver.yaml").read_text()
    assert (process_of_pod(API_SERVER_EDITS[case](text)).name, process_of_pod(API_SERVER_EDITS[case](text)).argv) == (
        "kube-apiserver",
        (),
    )


@pytest.mark.parametrize(
    "command",
    ["nginx, -g, daemon off;", "nginx-debug", "openresty, -c, x", "/entrypoint.sh, --x", "/docker-entrypoint, nginx",
     "zsh, -c, x",
     "env, A=b, haproxy, -f, x"],
)  # fmt: skip
def test_a_command_that_proc_would_show_differently_gives_no_process(command: str) -> None:
    pod = f"spec: {{containers: [{{name: n, command: [{command}]}}]}}"
    assert (process_of_pod(pod).name, process_of_pod(pod).argv) == ("", ())


def test_a_directory_with_the_same_name_is_not_taken_for_the_program() -> None:
    pod = (
        "spec: {containers: [{command: [sh, -c, "
        "'chown -R 1000 /var/lib/etcd && exec /bin/thing --data=/var/lib/etcd']}]}"
    )
    assert main_command_of(pod).program != "etcd"


@pytest.mark.parametrize("end", ["---\n", "---\nkind: ConfigMap\n"])
def test_only_the_first_document_is_read_as_kubelet_does(end: str, tmp_path: Path) -> None:
    assert problems_with(tmp_path, lambda t: t + end) == []


def test_etcd_is_found_after_a_sidecar_container(tmp_path: Path) -> None:
    assert problems_with(tmp_path, lambda t: t.replace("  containers:\n", SIDECAR)) == []


def move_to_variable(text: str, flag: str, value: str) -> str:
    """Replace the flag with an environment variable of the container that has this value."""
    name = "ETCD_" + flag.upper().replace("-", "_")
    text = re.sub(f"    - --{flag}=.*\n", "", text)
    return text.replace("    image:", f"    env:\n    - {{name: {name}, {value}}}\n    image:", 1)


ETCD_EDITS: dict[str, tuple[Edit, Expected]] = {
    "only args": (
        lambda t: t.replace("  - command:\n    - etcd\n", "  - args:\n"),
        Expected("etcd-started-by-image"),
    ),
    "a shell": (wrap_in_shell, Expected("etcd-started-by-wrapper", "/bin/sh")),
    "the command as one string": (
        lambda t: re.sub(r"  - command:\n(    - .*\n)+", "  - command: [etcd --name=master1 --data-dir=/x]\n", t),
        Expected("etcd-command-is-string"),
    ),
    "a tab": (lambda t: t.replace("    image:", "\timage:"), Expected("invalid-yaml", "tab character")),
    "another program": (
        lambda t: t.replace("    - etcd\n", "    - /etcd-manager\n"),
        Expected("manifest-starts-other-program", "etcd.yaml", "/etcd-manager"),
    ),
    "a configuration file": (
        lambda t: re.sub(r"(    - etcd\n)(    - .*\n)+", r"\1    - --config-file=/x\n", t),
        Expected("etcd-config-file", "--config-file=/x"),
    ),
    "a value of the downward API": (
        lambda t: t.replace("--listen-peer-urls=https://192.168.100.10", "--listen-peer-urls=https://$(HOST_IP)"),
        Expected("value-set-by-kubelet", "--listen-peer-urls", "$( )"),
    ),
    "a value of the downward API in a variable": (
        lambda t: move_to_variable(t, "listen-peer-urls", "value: https://$(HOST_IP):2380"),
        Expected("value-set-by-kubelet", "ETCD_LISTEN_PEER_URLS", "$( )"),
    ),
    "a name in a variable that would only be a note": (
        lambda t: move_to_variable(t, "advertise-client-urls", "value: https://$(HOST_IP):2379"),
        Expected("value-set-by-kubelet", "ETCD_ADVERTISE_CLIENT_URLS", "$( )"),
    ),
    "a variable that kubelet fills": (
        lambda t: move_to_variable(t, "name", "valueFrom: {fieldRef: {fieldPath: spec.nodeName}}"),
        Expected("value-set-by-kubelet", "ETCD_NAME", "valueFrom"),
    ),
    "a misspelled key": (
        lambda t: t.replace("- mountPath: /var/lib/etcd", "- mountpath: /var/lib/etcd"),
        Expected("pod-missing-key", key="spec.containers.0.volumeMounts.0.mountPath"),
    ),
    "a list in a list": (
        lambda t: t.replace("  volumes:\n", "  volumes:\n  - [x]\n"),
        Expected("pod-expected-mapping", key="spec.volumes.0"),
    ),
    "an invalid URL": (
        lambda t: t.replace("--advertise-client-urls=https://192.168", "--advertise-client-urls=https://192]168"),
        Expected("invalid-url", "--advertise-client-urls=https://192]168.100.10:2379"),
    ),
}


@pytest.mark.parametrize("case", ETCD_EDITS)
def test_one_cause_is_reported_once(case: str, tmp_path: Path) -> None:
    edit, expected = ETCD_EDITS[case]
    assert problems_with(tmp_path, edit) == [expected]


def test_a_missing_etcd_manifest_is_reported_with_the_alternatives(tmp_path: Path) -> None:
    mapping = edited_example(tmp_path, "etcd.yaml", str)
    (tmp_path / "e/facts/master1/manifests/etcd.yaml").unlink()
    with pytest.raises(Refused) as refused:
        load(mapping)
    (problem,) = refused.value.problems
    assert problem == Expected("etcd-manifest-missing", key="master1", hint="etcd.service")


@pytest.mark.parametrize(
    ("data", "code"), [("/var/lib/etcd", "etcd-manifest-copy"), ("/var/lib/ev", "second-etcd-on-host")]
)
def test_two_manifests_that_run_etcd_are_refused(data: str, code: str, tmp_path: Path) -> None:
    mapping = edited_example(tmp_path, "etcd.yaml", str)
    files = tmp_path / "e/facts/master1/manifests"
    text = (files / "etcd.yaml").read_text().replace("--data-dir=/var/lib/etcd", f"--data-dir={data}")
    (files / "etcd.yaml.bak").write_text(text)
    with pytest.raises(Refused) as refused:
        load(mapping)
    (problem,) = refused.value.problems
    assert problem == Expected(code, "etcd.yaml, etcd.yaml.bak", key="master1")


def test_a_missing_api_server_certificate_is_reported(tmp_path: Path) -> None:
    def remove_certificate_flag(text: str) -> str:
        return re.sub("    - --tls-cert-file=.*\n", "", text)

    problems = validate_cluster(load(edited_example(tmp_path, "kube-apiserver.yaml", remove_certificate_flag)))
    assert problems == [Expected("apiserver-certificate-not-found", "master1", key="tls-cert-file", severity="warning")]


def test_a_pod_that_mentions_kube_apiserver_without_starting_it_is_reported(tmp_path: Path) -> None:
    def hide_program(text: str) -> str:
        return text.replace("    - kube-apiserver\n", "    - /entrypoint.bin\n").replace("image: k8s", "image: x")

    (problem,) = validate_cluster(load(edited_example(tmp_path, "kube-apiserver.yaml", hide_program)))
    assert problem == Expected("apiserver-container-not-found", "kube-apiserver.yaml", severity="warning")


def test_manifests_with_carriage_returns_keep_them(tmp_path: Path) -> None:
    shutil.copytree(EXAMPLE, tmp_path / "e")
    for path in (tmp_path / "e/facts").glob("*/manifests/*.yaml"):
        path.write_bytes(path.read_bytes().replace(b"\n", b"\r\n"))
    cluster = load(tmp_path / "e/mapping.yaml")
    assert validate_cluster(cluster) == []
    change = plan(cluster)
    write_folder(tmp_path / "out", render(change), change.digest)
    old = (tmp_path / "e/facts/master1/manifests/etcd.yaml").read_bytes()
    new = (tmp_path / "out/hosts/master1/manifests/etcd.yaml").read_bytes()
    assert new == old.replace(b"192.168.100.", b"192.168.110.") and b"\r\n" in new
    assert [p for p in review(tmp_path / "out") if p.severity != "note"] == []
