"""The simulated cluster itself: its hosts, files, commands, network, certificates and writer."""

from __future__ import annotations

import signal
import subprocess
import time
from dataclasses import replace
from pathlib import Path

import pytest

from etcd_renumber.manifests.static_pod import process_of_pod
from etcd_renumber.rehearsal.binaries.etcd_download import sources_for
from etcd_renumber.rehearsal.lab.host_spec import Flags, HostSpec, Nic
from etcd_renumber.rehearsal.simulated.cluster import SimulatedCluster
from etcd_renumber.rehearsal.simulated.placeholder import program
from tests.support.example_hosts import three_masters


# Other tests of `make test-all` start etcd 3.5 and 3.7.
@pytest.mark.parametrize("each_etcd", ["3.3", "3.4", "3.6"], indirect=True)
def test_three_members_start_accept_writes_and_lose_none(each_etcd: Path) -> None:
    with SimulatedCluster(three_masters(), each_etcd) as lab:
        lab.wait_healthy()
        with lab.writer(rate=100) as writer:
            writer.wait_for(100)
            since = time.monotonic()
            lab["master1"].kill_etcd(signal.SIGTERM)
            writer.wait_for(100)
        assert writer.lost() == []
        assert len(writer.acked) >= 200
        assert 0 < writer.largest_gap(since) < 5
        member_list = lab["master2"].etcdctl("member", "list")
        assert [f"https://192.168.100.{n}:2380" in member_list.out for n in (10, 11, 12)] == [True] * 3, (
            member_list.text
        )


def test_the_writer_notices_a_pause_and_a_lost_key(etcd35: Path) -> None:
    with SimulatedCluster(three_masters()[:1], etcd35) as lab:
        lab.wait_healthy()
        with lab.writer(writers=2) as writer:
            lab["master1"].kill_etcd(signal.SIGSTOP)
            time.sleep(1)
            lab["master1"].kill_etcd(signal.SIGCONT)
            writer.wait_for(20)
        deleted_key = writer.acked[5][0]
        assert 0.9 < writer.largest_gap() < 4
        assert lab["master1"].etcdctl("del", deleted_key).exit == 0
        assert writer.lost() == [deleted_key]


def test_every_pods_process_matches_its_manifest(etcd35: Path) -> None:
    with SimulatedCluster(three_masters(), etcd35) as lab:
        lab.wait_healthy()
        host = lab["master1"]
        for text in host.spec.manifests.values():
            expected = process_of_pod(text)
            assert host.processes(expected.name) != []
            pid = host.processes(expected.name)[0]
            assert Path(f"/proc/{pid}/cmdline").read_bytes() == b"".join(a.encode() + b"\0" for a in expected.argv)
            assert Path(f"/proc/{pid}/comm").read_text().strip() == expected.name
        etcd_proc_dir = host.run_or_fail(
            ["bash", "-c", 'for p in /proc/[0-9]*; do [[ $(<"$p/comm") != etcd ]] || echo "$p"; done']
        )
        tool = f"{etcd_proc_dir.strip()}/root/usr/local/bin/etcdctl"
        assert host.run_or_fail(["cmp", tool, "/usr/local/bin/etcdctl"]) == ""
        assert len(host.processes("kubelet")) == 1


def test_commands_files_and_addresses_of_a_host(tmp_path: Path, etcd35: Path) -> None:
    (tmp_path / "deep").mkdir()
    (tmp_path / "deep" / "file").write_text("hello\n")
    with SimulatedCluster(
        [HostSpec("plain", addresses=("192.0.2.1/24",), gateway="192.0.2.9")], etcd35, bootstrap=False
    ) as lab:
        host = lab["plain"]
        result = host.run(["bash", "-c", 'echo one; sleep 0.1; echo "$X" >&2; exit 3'], env={"X": "two"})
        assert (result.exit, result.out, result.err, result.text) == (3, "one\n", "two\n", "one\ntwo\n")
        assert host.run(["cat"], stdin="in").out == "in"
        assert host.run(["bash", "-c", "kill -9 $$"]).exit == 137
        assert host.run_or_fail(["hostname"]) == "plain\n"
        assert host.run_or_fail(["id", "-u"]) == "0\n"
        host.copy_in(tmp_path, "/root/runbook")
        assert host.run_or_fail(["cat", "/root/runbook/deep/file"]) == "hello\n"
        host.write_text("/etc/kubernetes/x", "y")
        assert host.read_text("/etc/kubernetes/x") == "y"
        host.add_address("2001:db8::1/64")
        host.add_address("192.0.2.2/32")
        assert "tentative" not in host.run_or_fail(["ip", "-o", "address", "show", "dev", "eth0", "to", "2001:db8::1"])
        host.remove_address("2001:db8::1/64")
        assert "2001:db8" not in host.run_or_fail(["ip", "address"])
        assert "default via 192.0.2.9 dev eth0" in host.run_or_fail(["ip", "route"])
        with pytest.raises(TimeoutError, match=":\nbefore"):
            host.run(["bash", "-c", "echo before; sleep 60"], timeout=0.5)
        host.wait_for(lambda: not host.processes("sleep"), 10, "the killed child has exited")


def test_a_killed_command_leaves_its_children_and_they_are_reaped(etcd35: Path) -> None:
    with SimulatedCluster([HostSpec("plain")], etcd35, bootstrap=False) as lab:
        host = lab["plain"]
        running = host.start(["bash", "-c", "sleep 61 & sleep 62; true"])
        host.wait_for(lambda: len(host.processes("sleep")) == 2, 5, "two sleeps")
        running.kill()
        assert running.wait(5).exit == 137
        assert len(host.processes("sleep")) == 2
        host.run_or_fail(["bash", "-c", "kill -9 $(pidof sleep) || pkill -9 sleep"])
        host.wait_for(lambda: "defunct" not in host.run_or_fail(["ps", "ax"]), 5, "no zombie")


def test_a_router_between_two_networks(etcd35: Path) -> None:
    source = HostSpec("source", addresses=("192.0.2.1/24",), network="a", gateway="192.0.2.254")
    target = HostSpec("target", addresses=("198.51.100.1/24",), network="b", gateway="198.51.100.254")
    extra_nics = (Nic("b", ("198.51.100.254/24",)),)
    router = HostSpec("router", addresses=("192.0.2.254/24",), network="a", extra_nics=extra_nics, forwards=True)
    with SimulatedCluster([source, target, router], etcd35, bootstrap=False) as lab:
        # The connection is refused at once if packets are routed in both directions.
        connect = 'exec 3<>"/dev/tcp/198.51.100.1/9"'
        assert "refused" in lab["source"].run(["bash", "-c", connect], timeout=10).text
        lab.cut("target")
        assert "refused" not in lab["source"].run(["timeout", "1", "bash", "-c", connect], timeout=10).text


def test_certificates_match_those_of_kubeadm(etcd35: Path) -> None:
    spec = replace(three_masters()[0], sans=("192.168.110.10",))
    with SimulatedCluster([spec], etcd35, bootstrap=False, kind="RSA") as lab:
        host, pki = lab["master1"], "/etc/kubernetes/pki"
        certificate = host.run_or_fail(["openssl", "x509", "-noout", "-text", "-in", f"{pki}/etcd/peer.crt"])
        names = "DNS:localhost, DNS:master1, IP Address:192.168.100.10, IP Address:127.0.0.1, "
        assert f"{names}IP Address:0:0:0:0:0:0:0:1, IP Address:192.168.110.10" in certificate
        assert "TLS Web Server Authentication, TLS Web Client Authentication" in certificate
        assert "2048 bit" in certificate
        for leaf, ca in (("etcd/server", "etcd/ca"), ("apiserver-etcd-client", "etcd/ca"), ("apiserver", "ca")):
            host.run_or_fail(["openssl", "verify", "-CAfile", f"{pki}/{ca}.crt", f"{pki}/{leaf}.crt"])
        assert host.run_or_fail(["stat", "-c", "%a", f"{pki}/etcd/ca.key", f"{pki}/etcd/ca.crt"]) == "600\n644\n"
        assert host.read_text(f"{pki}/etcd/server.key") != host.read_text(f"{pki}/etcd/peer.key")


def test_five_members_on_ipv6(etcd35: Path) -> None:
    def member_spec(n: int) -> HostSpec:
        text = three_masters()[0].manifests["etcd.yaml"]
        text = text.replace("https://192.168.100.10:", f"https://[2001:db8::{n}]:").replace("master1", f"m{n}")
        return HostSpec(
            f"m{n}", {"etcd.yaml": text.replace("https://127.0.0.1:2379", "https://[::1]:2379")}, (f"2001:db8::{n}/64",)
        )

    with SimulatedCluster([member_spec(n) for n in range(1, 6)], etcd35) as lab:
        lab.wait_healthy()
        lab["m1"].add_address("2001:db8:1::1/64")
        with lab.writer() as writer:
            writer.wait_for(40)
        assert writer.lost() == []


SOURCES = """Types: deb
URIs: http://one.test/debian
# a comment
Suites: bookworm
  bookworm-updates
Components: main
Signed-By: /usr/share/keyrings/debian.gpg

Types: deb
URIs: http://one.test/security
Suites: bookworm-security
Components: main
"""


def test_apt_sources_for_another_release_derive_from_those_of_this_machine(tmp_path: Path) -> None:
    (tmp_path / "sources.list.d").mkdir()
    (tmp_path / "sources.list.d" / "debian.sources").write_text(SOURCES)
    (tmp_path / "sources.list").write_text(
        "# deb http://no.test/debian bookworm main\ndeb [arch=amd64] http://two.test/debian bookworm main contrib\n"
        "deb http://two.test/debian bookworm-updates main\ndeb-src http://two.test/debian bookworm main\n"
    )
    assert sources_for("trixie", tmp_path) == [
        "deb [arch=amd64] http://two.test/debian trixie main",
        "deb [signed-by=/usr/share/keyrings/debian.gpg] http://one.test/debian trixie main",
    ]


@pytest.mark.parametrize(
    ("argv", "flag", "value"),
    [
        (("etcd", "--name=a", "--name=b"), "name", "b"),
        (("etcd", "-name", "a"), "name", "a"),
        (("etcd", "--name-x=a"), "name", ""),
    ],
)
def test_flags_are_read_as_etcd_reads_them(argv: tuple[str, ...], flag: str, value: str) -> None:
    assert Flags(argv).get(flag) == value


def test_the_placeholder_exits_on_sigterm(tmp_path: Path) -> None:
    (tmp_path / "kube-thing").write_bytes(program())
    (tmp_path / "kube-thing").chmod(0o755)
    with subprocess.Popen(["kube-thing", "--odd", "a b"], executable=tmp_path / "kube-thing") as child:
        time.sleep(0.1)
        assert Path(f"/proc/{child.pid}/cmdline").read_bytes() == b"kube-thing\0--odd\0a b\0"
        child.terminate()
        assert child.wait(5) == -signal.SIGTERM
