"""Functions of reconnect.sh on unusual hosts, with files and fakes instead of a cluster."""

from __future__ import annotations

import base64
import re
import socket
import subprocess
from concurrent.futures import ThreadPoolExecutor
from pathlib import Path

import pytest

from etcd_renumber.inputs.mapping import load_mapping
from etcd_renumber.planning.reconnect import plan_reconnect
from etcd_renumber.render.reconnect import render_reconnect_sh
from harness.paths import EXAMPLE
from harness.scenario import hosts, render_scenario
from tests.support.etcd_services import SERVICE_LAYOUTS, service_facts
from tests.support.fake_host import HOST_PATH
from tests.support.pki import make_key, openssl

OLD, NEW = "192.168.100.10", "192.168.110.10"
SCRIPT = render_reconnect_sh(plan_reconnect(load_mapping(EXAMPLE)))
NO_SERVICES = "systemctl() { :; }\n"


def call(root: Path, code: str, script: str = SCRIPT) -> subprocess.CompletedProcess[str]:
    """Run this code instead of the script's main function. The host's paths are below `root`."""
    text = HOST_PATH.sub(f"{root}/", script.removesuffix('main "$@"\n') + NO_SERVICES + code)
    (root / "reconnect.sh").write_text(text)
    return subprocess.run(["bash", root / "reconnect.sh"], capture_output=True, text=True, check=False, timeout=60)


def write_file(root: Path, path: str, text: str) -> None:
    file = root / path.lstrip("/")
    file.parent.mkdir(parents=True, exist_ok=True)
    file.write_text(text)


def codes(result: subprocess.CompletedProcess[str]) -> list[str]:
    assert result.returncode == 0, result.stderr
    return re.findall(r"(?m)\[([a-z-]+)\]$", result.stderr)


def listens_on_old(root: Path, script: str = SCRIPT, fakes: str = "") -> bool:
    result = call(root, f"{fakes}\netcd_listens_on_old {OLD} {NEW}", script)
    assert result.stderr == ""
    return result.returncode == 0


@pytest.mark.parametrize("state", ["closed", "waiting", "open"])
def test_ports_are_probed_if_bash_has_no_dev_tcp(tmp_path: Path, state: str) -> None:
    script = SCRIPT.replace('"/dev/tcp/', f'"{tmp_path}/missing/')
    with socket.socket() as server, ThreadPoolExecutor() as pool:
        server.bind(("127.0.0.1", 0))
        server.settimeout(30)
        if state != "closed":
            server.listen()
        if state == "open":
            pool.submit(lambda: server.accept()[0].close())
        assert call(tmp_path, f"probe_port 127.0.0.1 {server.getsockname()[1]}", script).stdout == f"{state}\n"


@pytest.mark.parametrize(("address", "is_old"), [(OLD, True), (NEW, False)])
def test_the_environment_file_of_the_service_is_read(tmp_path: Path, address: str, is_old: bool) -> None:
    write_file(tmp_path, "/etc/etcd/etcd.conf", f'ETCD_LISTEN_PEER_URLS="https://{address}:2380"\n')
    write_file(tmp_path, "/etc/default/etcd", f"ETCD_LISTEN_PEER_URLS=https://{OLD}:2380\n")
    systemctl = "systemctl() { echo 'EnvironmentFiles=/etc/etcd/etcd.conf (ignore_errors=yes)'; }"
    assert listens_on_old(tmp_path, fakes=systemctl) == is_old


def test_the_files_in_the_facts_are_read(tmp_path: Path) -> None:
    members = hosts(1)
    files = service_facts(SERVICE_LAYOUTS["Kubespray"], members[0], members)
    files = {name: text.replace("/etc/etcd.env", "/etc/kv/kv.conf") for name, text in files.items()}
    scenario = render_scenario(tmp_path / "change", members, {"master1": files})
    write_file(tmp_path, "/etc/kv/kv.conf", files["etcd.env"].replace(OLD, NEW))
    assert not listens_on_old(tmp_path, (scenario.folder / "reconnect.sh").read_text())


@pytest.mark.parametrize("listener", [NEW, "0.0.0.0"])
def test_an_old_address_in_a_path_or_a_comment_does_not_count(tmp_path: Path, listener: str) -> None:
    flags = [
        f"# - --listen-peer-urls=https://{OLD}:2380",
        f"- --data-dir=/data/{OLD}",
        f"- --initial-advertise-peer-urls=https://{NEW}:2380",
        f"- --listen-peer-urls=https://{listener}:2380",
    ]
    write_file(tmp_path, "/etc/kubernetes/manifests/etcd.yaml", "\n".join(flags))
    assert not listens_on_old(tmp_path)


@pytest.mark.parametrize(
    ("kernel", "program"),
    [("3.10.0-1160.el7.x86_64", "iptables"), ("4.14.355", "iptables"), ("4.18.0-553", "nft"), ("6.1-rc1", "nft")],
)
def test_kernels_before_4_18_get_iptables_rules(tmp_path: Path, kernel: str, program: str) -> None:
    fakes = f"uname() {{ echo {kernel}; }}\nnft() {{ :; }}\niptables() {{ :; }}\n"
    result = call(tmp_path, f"{fakes}add_nat_rules '' '' {OLD}={NEW}")
    assert result.stdout.startswith(f"# {program} ")


@pytest.mark.parametrize(
    ("query", "answer", "expected"),
    [
        ("is-active firewalld", "active", ["firewalld-bypassed"]),
        ("is-active firewalld", "inactive", []),
        ("is-enabled rke2-server", "enabled", ["unsupported-distribution"]),
    ],
)
def test_services_that_get_in_the_way_are_named(tmp_path: Path, query: str, answer: str, expected: list[str]) -> None:
    systemctl = f"systemctl() {{ [[ $* == '{query}' ]] && echo {answer}; }}"
    assert codes(call(tmp_path, f"{systemctl}\nreport_obstacles {OLD} {NEW}")) == expected


@pytest.fixture(scope="module")
def certificates(tmp_path_factory: pytest.TempPathFactory) -> tuple[str, str]:
    """Return a valid and an expired certificate."""
    folder = tmp_path_factory.mktemp("pki")
    key = make_key(folder / "key")
    request = openssl("req", "-new", "-key", key, "-subj", "/CN=test")
    (folder / "index").touch()
    (folder / "serial").write_text("01\n")
    settings = f"database={folder}/index\nserial={folder}/serial\nnew_certs_dir={folder}\nunique_subject=no\n"
    (folder / "cnf").write_text(f"[ca]\ndefault_ca=d\n[d]\n{settings}default_md=sha256\npolicy=p\n[p]\nCN=supplied\n")
    (folder / "csr").write_text(request)
    sign_arguments = (
        "ca",
        "-batch",
        "-notext",
        "-selfsign",
        "-config",
        folder / "cnf",
        "-keyfile",
        key,
        "-in",
        folder / "csr",
    )
    valid, expired = (
        openssl(*sign_arguments, "-startdate", "20190101000000Z", "-enddate", f"{year}0101000000Z")
        for year in (2999, 2020)
    )
    return valid, expired


@pytest.mark.parametrize(
    ("path", "code"),
    [
        ("/etc/kubernetes/pki/etcd/peer.crt", "certificate-expired"),
        ("/etc/kubernetes/admin.conf", "certificate-expired"),
        ("/etc/kubernetes/pki/ca.crt", "ca-expired"),
        ("/var/lib/kubelet/pki/kubelet-client-current.pem", "kubelet-certificate-expired"),
        ("/etc/kubernetes/kubelet.conf", "kubelet-certificate-expired"),
    ],
)
def test_an_expired_certificate_is_named(tmp_path: Path, certificates: tuple[str, str], path: str, code: str) -> None:
    for certificate, expected in zip(certificates, ([], [code]), strict=True):
        kubeconfig = f"    client-certificate-data: {base64.b64encode(certificate.encode()).decode()}\n"
        write_file(tmp_path, path, kubeconfig if path.endswith(".conf") else certificate)
        result = call(tmp_path, "report_obstacles '' ''")
        assert codes(result) == expected
        assert (path in result.stderr) == bool(expected)
