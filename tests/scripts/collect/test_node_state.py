"""The facts with which `recover` diagnoses a node, from collect.sh on hosts of plain files."""

from __future__ import annotations

import json
import shutil
from base64 import b64encode
from datetime import datetime
from ipaddress import ip_address
from pathlib import Path

import pytest
from cryptography import x509
from cryptography.hazmat.primitives import hashes, serialization
from cryptography.hazmat.primitives.asymmetric import ec

from etcd_renumber.model.checksums import fingerprint
from etcd_renumber.model.fact_lines import FactLines
from etcd_renumber.model.node_state import NodeState, parse_node_state
from tests.support.fake_control_plane_node import SECRET, control_plane_node
from tests.support.fake_host import FakeHost

KUBERNETES = "/etc/kubernetes"
KUBELET_CERTIFICATE = "/var/lib/kubelet/pki/kubelet-client-current.pem"
KUBEADM_FLAGS = "/var/lib/kubelet/kubeadm-flags.env"
DATABASE = "/var/lib/etcd/member/snap/db"
PAST, PAST_AS_PRINTED = datetime(2021, 1, 2, 3, 4, 5), "Jan  2 03:04:05 2021 GMT"
FUTURE = datetime(2200, 1, 1)
# The routes of reconnect.sh are in /run/reconnect-4 and /run/reconnect-6.
IP = """case $* in
  *'proto 148') cat "/run/reconnect$1" ;;
  *address*) cat /run/addresses ;;
  -4*) cat /run/routes ;;
esac"""


def with_programs(host: FakeHost) -> FakeHost:
    """Add the programs that these facts need. openssl reads real certificates, but connects to nothing."""
    host.program("openssl", f'[[ $1 == x509 ]] && exec {shutil.which("openssl")} "$@"')
    host.program("ip", IP)
    host.write("/run/reconnect-4", "")
    host.write("/run/reconnect-6", "")
    return host


@pytest.fixture
def host(tmp_path: Path) -> FakeHost:
    return with_programs(FakeHost(tmp_path, "Worker1"))


@pytest.fixture
def member(tmp_path: Path) -> FakeHost:
    """Provide a control plane node whose etcd and API server are down."""
    host = with_programs(control_plane_node(tmp_path))
    host.program("kubectl", "exit 1")
    return host


def test_a_node_without_findings_reports_only_its_name(host: FakeHost) -> None:
    assert host.host_facts().state == NodeState(kubelet_name="worker1")


def test_the_facts_of_an_older_release_give_the_defaults() -> None:
    assert parse_node_state(FactLines("kubelet\tv1.34.3\n")) == NodeState()


def test_malformed_facts_are_skipped() -> None:
    lines = (
        "configured-node-ip\t0.0.0.0,::,$NODE_IP",
        "ssh-key\tssh-ed25519",
        "ssh-key\tssh-ed25519\tAAAA comment",
        "expired\t/etc/kubernetes/admin.conf",
        "reconnect\toff",
        "reconnect-address\tdefault",
        "stored-member\tmaster1",
    )
    assert parse_node_state(FactLines("\n".join(lines))) == NodeState()


# --- kubelet ---


@pytest.mark.parametrize(
    ("path", "text"),
    [
        (KUBEADM_FLAGS, 'KUBELET_KUBEADM_ARGS="--hostname-override=Node-7 --node-ip=192.0.2.1,2001:db8::1"\n'),
        ("/etc/sysconfig/kubelet", "KUBELET_EXTRA_ARGS='--node-ip 192.0.2.1,2001:db8::1 --hostname-override node-7'"),
        (
            "/etc/systemd/system/kubelet.service.d/20-node.conf",
            'Environment="A=--node-ip=192.0.2.1,2001:db8::1"\nEnvironment="B=--hostname-override=node-7"\n',
        ),
    ],
    ids=["kubeadm", "sysconfig", "drop-in"],
)
def test_the_flags_of_a_stopped_kubelet_come_from_its_files(host: FakeHost, path: str, text: str) -> None:
    host.write(path, text)
    state = host.host_facts().state
    assert state.kubelet_name == "node-7"
    assert state.configured_node_ips == (ip_address("192.0.2.1"), ip_address("2001:db8::1"))


def test_extra_arguments_override_those_of_kubeadm_and_a_running_kubelet_overrides_both(host: FakeHost) -> None:
    host.write(KUBEADM_FLAGS, 'KUBELET_KUBEADM_ARGS="--node-ip=192.0.2.1"')
    host.write("/etc/default/kubelet", "KUBELET_EXTRA_ARGS=--node-ip=192.0.2.2\n# --node-ip=192.0.2.3\n")
    assert host.host_facts().state.configured_node_ips == (ip_address("192.0.2.2"),)
    host.start("kubelet", "kubelet", "--node-ip=192.0.2.4")
    assert host.host_facts().state.configured_node_ips == (ip_address("192.0.2.4"),)


# --- The host ---


def test_the_public_part_of_each_usable_host_key_is_reported(host: FakeHost) -> None:
    host.program("ssh-keygen", "grep -v PRIVATE ${*: -1}")
    host.write("/etc/ssh/ssh_host_ecdsa_key", f"PRIVATE {SECRET}\necdsa-sha2-nistp256 AAAAE2+/=\n")
    host.write("/etc/ssh/ssh_host_ed25519_key", f"PRIVATE {SECRET}\nssh-ed25519 AAAAC3 root@worker1\n")
    host.write("/etc/ssh/ssh_host_rsa_key", f"PRIVATE {SECRET}\n")
    host.write("/etc/ssh/ssh_host_rsa_key.pub", "ssh-rsa AAAAB3\n")
    text = host.collect()["host.txt"].decode()
    assert parse_node_state(FactLines(text)).ssh_keys == ("ecdsa-sha2-nistp256 AAAAE2+/=", "ssh-ed25519 AAAAC3")
    assert SECRET not in text


@pytest.mark.parametrize(
    ("paths", "distribution"),
    [
        (["/var/lib/rancher/k3s/data"], "K3s"),
        (["/var/lib/rancher/rke2/data", "/var/lib/rancher/k3s/data"], "RKE2"),
        (["/var/lib/k0s/data"], "k0s"),
        (["/var/snap/microk8s/data"], "MicroK8s"),
        (["/var/lib/rancher/k3s/data", f"{KUBERNETES}/kubelet.conf"], ""),
    ],
)
def test_another_distribution_counts_only_without_kubeadm(host: FakeHost, paths: list[str], distribution: str) -> None:
    for path in paths:
        host.write(path, "")
    assert host.host_facts().state.distribution == distribution


# --- Certificates ---


def certificate(expiry: datetime) -> bytes:
    key = ec.generate_private_key(ec.SECP256R1())
    name = x509.Name.from_rfc4514_string("CN=test")
    builder = x509.CertificateBuilder(name, name, key.public_key(), 1, datetime(2020, 1, 1), expiry)
    return builder.sign(key, hashes.SHA256()).public_bytes(serialization.Encoding.PEM)


def kubeconfig(content: bytes) -> str:
    return f"    client-certificate-data: {b64encode(content).decode()}\n    client-key-data: {SECRET}\n"


def test_expired_certificates_are_reported_with_their_dates(member: FakeHost) -> None:
    expired, valid = certificate(PAST), certificate(FUTURE)
    for name, content in {"ca": valid, "apiserver": expired, "etcd/server": valid, "etcd/peer": expired}.items():
        member.path(f"{KUBERNETES}/pki/{name}.crt").write_bytes(content)
    member.write(f"{KUBERNETES}/admin.conf", kubeconfig(expired))
    member.write(f"{KUBERNETES}/scheduler.conf", kubeconfig(valid))
    member.write(f"{KUBERNETES}/kubelet.conf", f'    client-certificate: "{KUBELET_CERTIFICATE}"\n')
    member.path(KUBELET_CERTIFICATE).write_bytes(expired + SECRET.encode())
    text = member.collect()["host.txt"].decode()
    state = parse_node_state(FactLines(text))
    names = ("pki/apiserver.crt", "pki/etcd/peer.crt", "admin.conf", "kubelet.conf")
    assert state.expired == tuple((f"{KUBERNETES}/{name}", PAST_AS_PRINTED) for name in names)
    assert state.cluster_ca == fingerprint(valid.decode())
    assert SECRET not in text


def test_a_missing_or_damaged_certificate_has_not_expired(host: FakeHost) -> None:
    host.write(f"{KUBERNETES}/pki/ca.crt", "damaged\n")
    host.write(f"{KUBERNETES}/admin.conf", f"    token: {SECRET}\n")
    host.write(f"{KUBERNETES}/scheduler.conf", kubeconfig(b"damaged"))
    host.write(f"{KUBERNETES}/kubelet.conf", f"    client-certificate: {KUBELET_CERTIFICATE}\n")
    state = host.host_facts().state
    assert (state.expired, state.cluster_ca) == ((), "")


# --- reconnect.sh ---

PEER_ROUTE = "192.0.2.2 via 192.168.100.1 dev eth0 metric 4096 \n"


@pytest.mark.parametrize(
    ("family", "routes", "addresses"),
    [
        (4, f"192.0.2.1 dev lo table 148148 scope link \n{PEER_ROUTE}", ["192.0.2.1"]),
        (4, PEER_ROUTE, []),
        (6, "fd00::1 dev lo table 148148 metric 1024 pref medium\n", ["fd00::1"]),
    ],
    ids=["moved", "not-moved", "ipv6"],
)
def test_reconnect_is_recognised_by_its_routes(host: FakeHost, family: int, routes: str, addresses: list[str]) -> None:
    host.write(f"/run/reconnect-{family}", routes)
    state = host.host_facts().state
    assert state.is_reconnected and state.reconnect_addresses == tuple(map(ip_address, addresses))


def test_a_failed_query_for_these_routes_is_a_warning(host: FakeHost) -> None:
    host.path("/run/reconnect-4").unlink()
    assert not host.host_facts().state.is_reconnected
    assert "print_reconnect_state [not-checked]" in host.stderr


# --- The members in etcd's database ---

ID1, ID2, ID3 = 0x8E9E05C52164694D, 0x0A1B2C3D4E5F6071, 0x1234567890123456
URL1, URL2, URL3 = "https://192.0.2.1:2380", "https://192.0.2.2:2380", "https://[fd00::3]:2380"


def member_entry(member_id: int, name: str, url: str) -> str:
    """Return a key and its value in the bucket "members". etcd writes the key without leading zeros."""
    value = {"id": member_id, "peerURLs": [url], "name": name, "clientURLs": [url.replace("2380", "2379")]}
    return f"{member_id:x}{json.dumps(value, separators=(',', ':'))}"


def removal_entry(member_id: int) -> str:
    """Return a key and its value in the bucket "members_removed"."""
    return f"{member_id:x}removed"


def write_database(host: FakeHost, *pages: str) -> None:
    host.path(DATABASE).write_bytes(b"".join(b"\0\xff\n\x02\0" + page.encode() for page in pages))


def test_the_members_of_a_stopped_etcd_come_from_its_database(member: FakeHost) -> None:
    members = (
        member_entry(ID2, "master2", URL2)
        + member_entry(ID3, "m3.example.com", URL3)
        + member_entry(ID1, "master1", URL1)
    )
    write_database(member, members, f'{{"name":"{SECRET}"}}', members)
    text = member.collect()["host.txt"].decode()
    assert parse_node_state(FactLines(text)).stored_members == (
        ("m3.example.com", URL3),
        ("master1", URL1),
        ("master2", URL2),
    )
    assert SECRET not in text


def test_a_member_is_listed_with_its_earlier_addresses_unless_it_was_removed(member: FakeHost) -> None:
    earlier = member_entry(ID1, "master1", URL1) + member_entry(ID3, "master3", URL3)
    write_database(member, removal_entry(ID3), earlier, member_entry(ID1, "master1", URL2))
    assert member.host_facts().state.stored_members == (("master1", URL1), ("master1", URL2))


@pytest.mark.parametrize("ids", [(ID1, ID2), (ID2, ID1)], ids=["removed-first", "removed-last"])
def test_a_member_that_has_joined_again_is_listed(member: FakeHost, ids: tuple[int, int]) -> None:
    """It has a new ID, with the same name and address. Pages are reused, so their order means nothing."""
    write_database(member, *(member_entry(member_id, "master1", URL1) for member_id in ids), removal_entry(ID1))
    assert member.host_facts().state.stored_members == (("master1", URL1),)


def test_the_database_of_a_running_etcd_is_not_searched(member: FakeHost) -> None:
    write_database(member, member_entry(ID1, "master1", URL1))
    member.start("etcd", "etcd")
    member.program("openssl", f"echo '{member_entry(ID1, 'master1', URL2)}'")
    host_facts = member.host_facts()
    assert (host_facts.members, host_facts.state.stored_members) == ((("master1", URL2),), ())


@pytest.mark.parametrize("reply", ["", "HTTP/1.0 503 Service Unavailable"])
def test_the_database_is_searched_if_a_running_etcd_lists_no_members(member: FakeHost, reply: str) -> None:
    write_database(member, member_entry(ID1, "master1", URL1))
    member.start("etcd", "etcd")
    member.program("openssl", f"echo {reply}")
    host_facts = member.host_facts()
    assert host_facts.state.stored_members == (("master1", URL1),) and "members" in dict(host_facts.not_checked)


@pytest.mark.parametrize("times_out", [False, True])
def test_a_search_that_times_out_is_not_an_empty_result(member: FakeHost, times_out: bool) -> None:
    write_database(member, "no members")
    if times_out:
        (member.bin / "timeout").unlink()
        member.program("timeout", "exit 124")
    host_facts = member.host_facts()
    assert host_facts.state.stored_members == ()
    assert ("stored-members" in dict(host_facts.not_checked)) == times_out


# --- Failed queries ---


@pytest.mark.parametrize(
    ("program", "queries"),
    [
        ("ip", {"addresses", "routes", "reconnect", "network"}),
        ("openssl", {"cluster-ca", "certificates"}),
        ("pgrep", {"processes"}),
        ("getent", {"server-name"}),
        ("ss", {"callers"}),
    ],
)
def test_a_failed_query_is_recorded_in_the_facts(member: FakeHost, program: str, queries: set[str]) -> None:
    for name in ("ca", "etcd/peer"):
        member.path(f"{KUBERNETES}/pki/{name}.crt").write_bytes(certificate(FUTURE))
    member.write(f"{KUBERNETES}/kubelet.conf", "    server: https://api.example:6443\n")
    assert dict(member.host_facts().not_checked).keys() == {"api"}
    member.program(program, "exit 3")
    assert dict(member.host_facts().not_checked).keys() == {"api", *queries}


def test_a_cluster_of_unknown_size_is_not_asked_for_all_pods(tmp_path: Path) -> None:
    host = control_plane_node(tmp_path)
    host.path("/run/api/nodes").unlink()
    cluster = host.host_facts().cluster
    assert (cluster.pods_with_node_address, cluster.ovn_central) == (None, ())


def test_leases_are_not_checked_without_the_hosts_time(tmp_path: Path) -> None:
    host = control_plane_node(tmp_path)
    (host.bin / "date").unlink()
    assert host.host_facts().cluster.connected_nodes is None
