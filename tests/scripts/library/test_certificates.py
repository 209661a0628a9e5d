"""How the bash library adds an address to a certificate and removes old ones. The tests use plain files."""

from __future__ import annotations

import re
import shutil
import subprocess
from datetime import date
from pathlib import Path

import pytest

from tests.support import lib_call
from tests.support.pki import (
    KUBEADM,
    KUBESPRAY,
    NAMES,
    RICH,
    RICH_NAMES,
    cross_sign,
    make_ca,
    make_leaf,
    openssl,
    text_of,
    x509,
)

OLD_KUBEADM = KUBEADM.replace("authorityKeyIdentifier = keyid\n", "authorityKeyIdentifier = none\n")  # up to 1.18
WIDENED_NAMES = f"{NAMES}, IP:192.168.110.10"
PEER = 'host_certificate "$STATE/../pki/etcd/peer.crt"\n'
PREPARE = 'stage_certificate_with_ip "${CERTIFICATES[0]}" "$NEW"; install_staged_certificates'
UNDO_PREPARE = "stage_certificates_from_before_prepare; install_staged_files"
NARROW = 'stage_certificate_without_ips "${CERTIFICATES[0]}" 192.168.100.10 fd00:a::b; install_staged_certificates'
UNDO_NARROW = "stage_certificates_from_before_narrow; install_staged_files"


def call(root: Path, code: str, **options: str) -> subprocess.CompletedProcess[str]:
    return lib_call.call(root, PEER + code, **options)


def run_prepare(root: Path, **options: str) -> subprocess.CompletedProcess[str]:
    return call(root, PREPARE, **options)


def without_names(cert: Path) -> str:
    return "\n".join(sorted(re.sub(r" *X509v3 Subject Alternative Name: .*\n.*\n", "", text_of(cert)).splitlines()))


@pytest.fixture
def peer(tmp_path: Path) -> Path:
    return make_leaf(tmp_path / "pki/etcd/peer.crt", make_ca(tmp_path / "pki/etcd"))


@pytest.mark.parametrize("extensions", [KUBEADM, OLD_KUBEADM], ids=["kubeadm", "kubeadm up to 1.18"])
@pytest.mark.parametrize("kind", ["EC", "RSA"])
@pytest.mark.parametrize("new", ["192.168.110.10", "fd00::a"])
def test_a_reissued_certificate_differs_only_by_the_new_address(
    tmp_path: Path, extensions: str, kind: str, new: str
) -> None:
    peer = make_leaf(
        tmp_path / "pki/etcd/peer.crt", make_ca(tmp_path / "pki/etcd", kind=kind), kind=kind, extensions=extensions
    )
    chain = peer.read_text() + (tmp_path / "pki/etcd/ca.crt").read_text()
    peer.write_text(chain)
    peer.chmod(0o644)
    before, expiry = without_names(peer), x509(peer, "-enddate")
    result = run_prepare(tmp_path, new=new)
    assert result.returncode == 0, result.stderr
    assert (without_names(peer), x509(peer, "-enddate")) == (before, expiry)
    names = [
        n.replace("IP Address:", "IP:")
        for n in x509(peer, "-ext", "subjectAltName").splitlines()[1].strip().split(", ")
    ]
    assert names[:-1] == [n if n != "IP:::1" else "IP:0:0:0:0:0:0:0:1" for n in NAMES.split(", ")]
    assert "does match" in x509(peer, "-checkip", new)
    assert openssl("verify", "-CAfile", tmp_path / "pki/etcd/ca.crt", peer).endswith("OK\n")
    assert peer.read_text().count("BEGIN") == 2 and peer.stat().st_mode & 0o777 == 0o644
    second_result = run_prepare(tmp_path, new=new)
    assert (second_result.returncode, second_result.stdout) == (0, "")


@pytest.mark.parametrize(
    ("extensions", "names"),
    [
        (KUBESPRAY, NAMES),
        (RICH + "authorityInfoAccess = OCSP;URI:http://ca.example/\n", f"critical, {RICH_NAMES}"),
        ("extendedKeyUsage = clientAuth\nauthorityKeyIdentifier = none\n", NAMES),
    ],
    ids=["Kubespray", "company PKI", "minimal"],
)
def test_every_extension_is_copied(tmp_path: Path, extensions: str, names: str) -> None:
    ca = make_ca(tmp_path / "pki/etcd")
    cross_sign(ca, make_ca(tmp_path / "root", "root"))
    peer = make_leaf(tmp_path / "pki/etcd/peer.crt", ca, extensions=extensions, names=names)
    before, old_names = without_names(peer), x509(peer, "-ext", "subjectAltName")
    result = run_prepare(tmp_path)
    assert result.returncode == 0, result.stderr
    assert without_names(peer) == before
    assert x509(peer, "-ext", "subjectAltName") == f"{old_names.rstrip()}, IP Address:192.168.110.10\n"


def test_another_ca_with_the_same_name_does_not_replace_the_issuer(tmp_path: Path, peer: Path) -> None:
    make_ca(peer.parent)
    before = peer.read_bytes()
    result = run_prepare(tmp_path)
    assert result.returncode == 3 and "[certificate-not-signed]" in result.stderr
    assert peer.read_bytes() == before


def test_a_certificate_that_never_expires_needs_no_gnu_date(tmp_path: Path) -> None:
    days = (date(9999, 12, 30) - date.today()).days
    peer = make_leaf(tmp_path / "pki/etcd/peer.crt", make_ca(tmp_path / "pki/etcd"), days=days)
    expiry = x509(peer, "-enddate")
    result = call(tmp_path, 'date() { [[ $* != *" 9999 GMT"* ]] && command date "$@"; }\n' + PREPARE)
    assert result.returncode == 0, result.stderr
    assert x509(peer, "-enddate") == expiry


@pytest.mark.parametrize(
    ("printed", "expected"),
    [("Jan  8 03:04:05 2030", "20300108030405Z"), ("Dec 31 23:59:59 9999", "99991231235959Z")],
)
def test_dates_of_openssl_are_converted(tmp_path: Path, printed: str, expected: str) -> None:
    result = call(tmp_path, f"openssl() {{ echo 'notAfter={printed} GMT'; }}; date_of file -enddate")
    assert result.stdout == f"{expected}\n"


def test_without_the_ca_key_a_signed_certificate_is_requested_and_installed(tmp_path: Path, peer: Path) -> None:
    (tmp_path / "pki/etcd/ca.key").rename(tmp_path / "elsewhere.key")
    before, work = peer.read_bytes(), tmp_path / "state/reissue/peer.crt"
    result = run_prepare(tmp_path)
    assert (
        result.returncode == 3
        and f"{work}/crt is missing" in result.stderr
        and "[certificate-not-signed]" in result.stderr
    )
    assert peer.read_bytes() == before
    assert "CN = master1" in openssl("req", "-noout", "-subject", "-in", work / "csr")
    shutil.copy(tmp_path / "pki/etcd/ca.crt", tmp_path / "elsewhere.crt")
    without_client_auth = KUBEADM.replace(", clientAuth", "")
    new = "IP:192.168.110.10"
    for names, extensions, code in (
        (NAMES, KUBEADM, 3),
        (new, KUBEADM, 3),
        (WIDENED_NAMES, without_client_auth, 3),
        (WIDENED_NAMES, KUBEADM, 0),
    ):
        signed = make_leaf(
            tmp_path / "signed.crt", tmp_path / "elsewhere.crt", names=names, extensions=extensions,
            key=peer.with_suffix(".key"), days=700,
        )  # fmt: skip
        shutil.copy(signed, work / "crt")
        result = run_prepare(tmp_path)
        assert result.returncode == code, result.stderr
        assert (work / "crt").read_bytes() == signed.read_bytes(), "the operator's file is never deleted"
    assert "does match" in x509(peer, "-checkip", "192.168.110.10")


@pytest.mark.parametrize("fault", ["expired", "forged"])
def test_a_supplied_certificate_that_peers_would_reject_is_not_installed(tmp_path: Path, fault: str) -> None:
    without_key_id = KUBEADM.replace("keyid", "none")
    peer = make_leaf(tmp_path / "pki/etcd/peer.crt", make_ca(tmp_path / "pki/etcd"), extensions=without_key_id)
    shutil.copytree(tmp_path / "pki/etcd", tmp_path / "elsewhere")
    (tmp_path / "pki/etcd/ca.key").unlink()
    ca = make_ca(tmp_path / "same name") if fault == "forged" else tmp_path / "elsewhere/ca.crt"
    signed = make_leaf(
        tmp_path / "signed.crt",
        ca,
        names=WIDENED_NAMES,
        extensions=without_key_id,
        key=peer.with_suffix(".key"),
        days=1,
    )
    assert run_prepare(tmp_path).returncode == 3
    shutil.copy(signed, tmp_path / "state/reissue/peer.crt/crt")
    before = peer.read_bytes()
    in_two_days = 'date() { if [[ $2 == +* ]]; then set -- "$@" -d "2 days"; fi; command date "$@"; }\n' * (
        fault == "expired"
    )
    result = call(tmp_path, in_two_days + PREPARE)
    assert (
        result.returncode == 3 and {"expired": "is not valid now", "forged": "is not signed by"}[fault] in result.stderr
    )
    assert peer.read_bytes() == before


def test_undo_does_not_restore_an_old_certificate_over_a_renewed_one(tmp_path: Path, peer: Path) -> None:
    backup, former = tmp_path / "state/backup", peer.read_bytes()
    backup.mkdir(parents=True)
    shutil.copy(peer, backup)
    assert run_prepare(tmp_path).returncode == 0
    widened = peer.read_bytes()
    assert call(tmp_path, UNDO_PREPARE, verb="undo").returncode == 0
    assert peer.read_bytes() == former != widened
    make_leaf(peer, tmp_path / "pki/etcd/ca.crt")  # with a new key, as kubeadm does
    renewed = peer.read_bytes()
    assert call(tmp_path, UNDO_PREPARE, verb="undo").returncode == 0
    assert peer.read_bytes() == renewed


def test_a_phase_continues_after_its_output_is_closed(tmp_path: Path, peer: Path) -> None:
    result = call(tmp_path, f"exec 1> >(:); wait; {PREPARE}")
    assert result.returncode == 0 and "does match" in x509(peer, "-checkip", "192.168.110.10"), result.stderr
    assert '"event":"end"' in (tmp_path / "state/journal.jsonl").read_text()


def test_plan_and_verify_write_nothing(tmp_path: Path, peer: Path) -> None:
    before = peer.read_bytes()
    planned = run_prepare(tmp_path, verb="plan")
    assert planned.returncode == 0 and "would run: openssl ca " in planned.stdout
    assert "[command-pending]" in run_prepare(tmp_path, verb="verify").stdout
    assert peer.read_bytes() == before and list((tmp_path / "state").iterdir()) == []


def addresses_of(cert: Path) -> list[str]:
    return re.findall(r"IP Address:([^,\s]+)", text_of(cert))


def test_narrow_removes_the_old_addresses_of_every_member_and_undo_restores_them(tmp_path: Path) -> None:
    names = f"{NAMES}, IP:192.168.100.12, IP:192.168.100.100, IP:fd00:a::b, IP:fd00:a::bb, IP:192.168.110.10"
    peer = make_leaf(tmp_path / "pki/etcd/peer.crt", make_ca(tmp_path / "pki/etcd"), names=names)
    before, wide, addresses = without_names(peer), peer.read_bytes(), addresses_of(peer)
    assert "would run: openssl ca " in call(tmp_path, NARROW, verb="plan").stdout and peer.read_bytes() == wide
    result = call(tmp_path, NARROW)
    assert result.returncode == 0, result.stderr
    assert (
        addresses_of(peer)
        == [a for a in addresses if a not in ("192.168.100.10", "FD00:A:0:0:0:0:0:B")]
        != addresses[1:]
    )
    assert without_names(peer) == before
    assert "# " not in call(tmp_path, NARROW).stdout
    assert "# " not in run_prepare(tmp_path).stdout, "prepare adds no old address"
    assert call(tmp_path, UNDO_NARROW, verb="undo").returncode == 0
    assert peer.read_bytes() == wide


def test_narrow_without_the_ca_key_requests_a_certificate_and_rejects_old_addresses(tmp_path: Path) -> None:
    peer = make_leaf(tmp_path / "pki/etcd/peer.crt", make_ca(tmp_path / "pki/etcd"), names=WIDENED_NAMES)
    (tmp_path / "pki/etcd/ca.key").rename(tmp_path / "elsewhere.key")
    shutil.copy(tmp_path / "pki/etcd/ca.crt", tmp_path / "elsewhere.crt")
    work = tmp_path / "state/reissue/peer.crt"
    narrowed_names = WIDENED_NAMES.replace("IP:192.168.100.10, ", "")
    for names, code in (("", 3), (WIDENED_NAMES, 3), (narrowed_names, 0)):
        if names:
            signed = make_leaf(
                tmp_path / "signed.crt", tmp_path / "elsewhere.crt", names=names, key=peer.with_suffix(".key")
            )
            shutil.copy(signed, work / "crt")
        result = call(tmp_path, NARROW)
        assert result.returncode == code, result.stderr
        assert code == 0 or f"{work}/crt " in result.stderr
    assert "192.168.100.10" not in addresses_of(peer)
