"""The HTTPS requests of the library and of collect.sh, against a TLS server on loopback."""

from __future__ import annotations

import shutil
import socket
import subprocess
from pathlib import Path

import pytest

from harness.paths import TEMPLATES
from tests.support.library_source import SETTINGS
from tests.support.tls_server import MEMBERS, Pki, call, server

STRICT_POLICY = """openssl_conf = init
[init]
ssl_conf = ssl
[ssl]
system_default = policy
[policy]
CipherString = DEFAULT:@SECLEVEL=4
"""


def collect_members(tmp: Path, port: int, certificate: Path, key: Path, ca: Path) -> subprocess.CompletedProcess[str]:
    (tmp / "archive").mkdir()
    script = f"""{SETTINGS}source {TEMPLATES}/collect/output.sh; source {TEMPLATES}/collect/etcd.sh
        etcd_flag() {{ echo https://127.0.0.1:{port}; }}
        etcd_path() {{ if [[ $2 == peer-key-file ]]; then echo {key}; else echo {certificate}; fi; }}
        print_etcd_members {tmp}/archive {ca}
    """
    return subprocess.run(["bash", "-c", script], capture_output=True, text=True, check=False, timeout=60)


@pytest.mark.parametrize("trusted", ["intermediate", "root"])
def test_every_client_works_under_an_intermediate_ca(tmp_path: Path, pki: Pki, trusted: str) -> None:
    ca, certificate = (pki.root, pki.chain) if trusted == "root" else (pki.intermediate, pki.leaf)
    code = "members_at 127.0.0.1; api_get 127.0.0.1 /; ROLE=worker; api_get 127.0.0.1 /; node_api GET /"
    with server(pki, ca) as port:
        result = call(tmp_path, port, certificate, pki.key, ca, code)
        collected = collect_members(tmp_path, port, certificate, pki.key, ca)
    assert result.stdout.splitlines() == ["1 https://127.0.0.1:2380 master1", MEMBERS, MEMBERS, MEMBERS], result.stderr
    assert (collected.stdout, collected.stderr) == ("member\tmaster1\thttps://127.0.0.1:2380\n", "")


@pytest.mark.parametrize(
    ("check", "code"),
    [
        ("read_member_list", "no-member-answers"),
        ("etcd_runs_on 127.0.0.1", "etcd-not-answering"),
        ("restored_etcd_runs_on 127.0.0.1", "etcd-not-answering"),
        ("etcd_presents_ip 127.0.0.1", "certificate-not-served"),
        ("member_is_reachable master1 either", "member-unreachable"),
        ("api_is_ready 127.0.0.1", "api-not-ready"),
        ("api_answers_kubelet 127.0.0.1", "api-not-ready"),
        ("api_answers_at localhost 127.0.0.1 $API_PORT", "api-not-ready"),
        ("no_node_reports_an_old_address", "not-checked"),
        ("require_tls_to_own_servers", "tls-failed"),
    ],
)
def test_a_check_reports_the_error_of_openssl(tmp_path: Path, pki: Pki, check: str, code: str) -> None:
    with server(pki, pki.root) as port:
        result = call(tmp_path, port, pki.chain, pki.key, pki.other_ca, f"{check} || fail 3")
    assert result.returncode == 3 and f"[{code}]" in result.stderr, result.stderr
    assert "unable to get local issuer certificate" in result.stderr


def test_collect_reports_the_error_of_openssl(tmp_path: Path, pki: Pki) -> None:
    with server(pki, pki.root) as port:
        result = collect_members(tmp_path, port, pki.chain, pki.key, pki.other_ca)
    assert result.stdout.startswith("not-checked\tmembers\t")
    assert "unable to get local issuer certificate" in result.stderr


def test_a_refused_connection_is_reported_and_forgotten_after_a_success(tmp_path: Path, pki: Pki) -> None:
    with server(pki, pki.root) as port, socket.socket() as closed:
        closed.bind(("127.0.0.1", 0))
        code = f"""PEER_PORT={closed.getsockname()[1]}; members_at 127.0.0.1; request_error
            PEER_PORT={port}; members_at 127.0.0.1 >/dev/null; request_error"""
        refused, later_error = call(tmp_path, port, pki.chain, pki.key, pki.root, code).stdout.splitlines()
    assert "Connection refused" in refused and later_error == ""


def test_a_wrong_address_is_rejected_even_if_openssl_needs_the_verify_option(tmp_path: Path, pki: Pki) -> None:
    """Before OpenSSL 1.1.1b, -verify_return_error has no effect without -verify."""
    old_openssl = tmp_path / "openssl"
    old_openssl.write_text(
        '#!/bin/bash\n[[ " $* " == *" -verify "* ]] || set -- "${@/#-verify_return_error/-quiet}"\n'
        f'exec {shutil.which("openssl")} "$@"\n'
    )
    old_openssl.chmod(0o755)
    code = f"PATH={tmp_path}:$PATH; members_at 127.0.0.1 192.0.2.1; request_error"
    with server(pki, pki.root) as port:
        result = call(tmp_path, port, pki.chain, pki.key, pki.root, code)
    assert "IP address mismatch" in result.stdout and "master1" not in result.stdout


def test_a_strict_crypto_policy_is_reported_and_can_have_an_exception(tmp_path: Path, pki: Pki) -> None:
    if subprocess.check_output(["openssl", "version"]).startswith(b"OpenSSL 1.0."):
        pytest.skip("OpenSSL 1.0 has no security levels")
    (tmp_path / "strict.cnf").write_text(STRICT_POLICY)
    (tmp_path / "exception.cnf").write_text(STRICT_POLICY.replace("SECLEVEL=4", "SECLEVEL=2"))
    code = f"""export OPENSSL_CONF={tmp_path}/strict.cnf
        use_openssl_configuration {tmp_path}/missing.cnf; members_at 127.0.0.1; request_error
        use_openssl_configuration {tmp_path}/exception.cnf; members_at 127.0.0.1"""
    with server(pki, pki.root) as port:
        error, member = call(tmp_path, port, pki.chain, pki.key, pki.root, code).stdout.splitlines()
    assert "key too small" in error and member.endswith(" master1")


@pytest.mark.parametrize(("status", "exit_status"), [("401 Unauthorized", 3), ("403 Forbidden", 0), ("500 Error", 0)])
def test_preflight_refuses_rejected_credentials_but_not_an_api_without_etcd(
    tmp_path: Path, pki: Pki, status: str, exit_status: int
) -> None:
    with server(pki, pki.root, status) as port:
        result = call(tmp_path, port, pki.chain, pki.key, pki.root, "probe_etcd() { :; }; require_tls_to_own_servers")
    assert result.returncode == exit_status
    assert (status in result.stderr) == bool(exit_status)
