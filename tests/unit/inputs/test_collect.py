"""`collect` fetches the facts of the hosts, and `plan` validates the state that the hosts report."""

from __future__ import annotations

import io
import shutil
import tarfile
from datetime import datetime, timedelta, timezone
from pathlib import Path

import pytest
import yaml

from etcd_renumber.inputs import collect
from etcd_renumber.inputs.collect import unpack_archive
from etcd_renumber.inputs.mapping import load
from etcd_renumber.model.problem import Problem, Refused
from etcd_renumber.validation.validator import validate_cluster
from harness.paths import EXAMPLE
from harness.scenario import hosts, make_scenario
from tests.support.collect_command import files, output_of, problems_of
from tests.support.problem_matcher import Expected

# A fake of `ssh HOST COMMAND`. The folder HOST is that host's /etc/kubernetes. Four hosts fail in different ways.
SSH = """#!/bin/bash
cd "${0%/*}"
case $1 in
  hangs) sleep 5 ;;
  refuses) echo 'ssh: connect to host refuses port 22: Connection refused' >&2; exit 255 ;;
  no-sudo) echo 'sudo: a password is required' >&2; exit 1 ;;
  talks) echo 'Welcome!' ;;
  *) [[ $(cat) == *collect.sh* ]] && tar -C "$1" -cf - . ;;
esac
"""


@pytest.fixture
def remote_hosts(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> Path:
    """Provide a folder with the example's hosts behind a fake ssh."""
    folder = tmp_path / "hosts"
    shutil.copytree(EXAMPLE / "facts", folder)
    (folder / "ssh").write_text(SSH)
    (folder / "ssh").chmod(0o755)
    monkeypatch.setenv("ETCD_RENUMBER_SSH", str(folder / "ssh"))
    monkeypatch.setattr(collect, "TIMEOUT_SECONDS", 2)
    monkeypatch.setattr(collect, "SEARCH_SECONDS", 0)
    return folder


def write_mapping(folder: Path, **ssh: str) -> Path:
    """Write the example's mapping without facts and without new addresses."""
    data = yaml.safe_load((EXAMPLE / "mapping.yaml").read_text())
    for member in data["members"]:
        member |= {"new": None, "ssh": ssh.get(member["name"], member["name"])}
    folder.mkdir()
    (folder / "mapping.yaml").write_text(yaml.safe_dump(data))
    return folder


def test_every_host_is_collected_and_a_second_run_updates_only_changed_files(
    remote_hosts: Path, tmp_path: Path
) -> None:
    folder = write_mapping(tmp_path / "prod")
    assert "master3: 6 files, 6 new or changed" in output_of(0, "collect", folder)
    assert files(folder / "facts") == files(EXAMPLE / "facts")
    (remote_hosts / "master1/manifests/kube-scheduler.yaml").unlink()
    (folder / "facts/master1/notes.txt").write_text("mine")
    out = output_of(0, "collect", folder)
    assert "master1: 5 files, 1 new or changed" in out and "master2: 6 files, 0 new" in out
    assert {p.name for p in (folder / "facts/master1").iterdir()} == {"manifests", "pki", "host.txt", "notes.txt"}


@pytest.mark.parametrize(
    ("host", "expected"),
    [
        ("hangs", Expected("ssh-timeout", "master2", "2 s")),
        ("refuses", Expected("ssh-failed", "master2", "ssh: connect to host refuses port 22: Connection refused")),
        ("no-sudo", Expected("ssh-failed", "master2", "sudo: a password is required")),
        ("talks", Expected("facts-not-archive", "master2")),
        ("master3", Expected("wrong-member-on-host", "master3", key="master2")),
    ],
)
def test_an_unreachable_host_is_reported_and_the_others_are_collected(
    remote_hosts: Path, tmp_path: Path, host: str, expected: Expected, reported_problems: list[Problem]
) -> None:
    folder = write_mapping(tmp_path / "prod", master2=host)
    out = output_of(1, "collect", folder)
    assert reported_problems == [expected] and reported_problems[0].fact in out
    assert sorted(p.name for p in (folder / "facts").iterdir()) == ["master1", "master3"]


def test_collect_writes_a_mapping_if_there_is_none(remote_hosts: Path, tmp_path: Path) -> None:
    folder = tmp_path / "prod"
    assert "3 members" in output_of(0, "collect", folder, "--host", "master1", "--host", "master2", "--host", "master3")
    data = yaml.safe_load((folder / "mapping.yaml").read_text())
    assert data["members"][1] == {"name": "master2", "old": "192.168.100.11", "new": None, "ssh": "master2"}
    assert Expected("member-address-missing", "master1", key="members.0.new") in plan_problems(folder)
    assert Expected("file-exists", place="mapping.yaml") in problems_of("collect", folder, "--host", "master1")


def test_the_member_list_supplies_an_unreachable_host(
    remote_hosts: Path, tmp_path: Path, reported_problems: list[Problem]
) -> None:
    listed = "".join(f"member\tmaster{n + 1}\thttps://192.168.100.1{n}:2380\n" for n in range(3))
    (remote_hosts / "master1/host.txt").write_text(OLD + NEW + listed)
    shutil.rmtree(remote_hosts / "master2")
    out = output_of(1, "collect", tmp_path / "prod", "--host", "master1", "--host", "refuses", "--host", "master3")
    assert "Connection refused" in out
    assert Expected("member-not-collected", "master2", "192.168.100.11", severity="warning") in reported_problems
    text = (tmp_path / "prod/mapping.yaml").read_text()
    assert any("ssh: master1}  # TODO" in line and "192.168.110.10" in line for line in text.splitlines())
    assert "{name: master2, old: 192.168.100.11, new: , ssh: 192.168.100.11}" in text
    assert sorted(p.name for p in (tmp_path / "prod/facts").iterdir()) == ["master1", "master3"]


def test_a_host_of_another_cluster_with_the_same_names_is_excluded(
    remote_hosts: Path, tmp_path: Path, reported_problems: list[Problem]
) -> None:
    (remote_hosts / "master1/pki/etcd/ca.crt").write_text(
        "-----BEGIN CERTIFICATE-----\nb3RoZXI=\n-----END CERTIFICATE-----\n"
    )
    output_of(1, "collect", write_mapping(tmp_path / "prod"))
    assert reported_problems == [Expected("etcd-ca-differs", key="master1")]
    assert sorted(p.name for p in (tmp_path / "prod/facts").iterdir()) == ["master2", "master3"]


def test_a_host_that_has_moved_is_found_on_its_new_address_with_every_manifest(
    remote_hosts: Path, tmp_path: Path
) -> None:
    (remote_hosts / "master1/manifests/etcd (copy).yml~").write_text("kubelet reads it")
    for n, address in enumerate(("192.168.110.10", "192.168.100.11", "192.168.100.12"), 1):
        (remote_hosts / f"master{n}").rename(remote_hosts / address)
    output_of(0, "collect", shutil.copy(EXAMPLE / "mapping.yaml", tmp_path))
    assert files(tmp_path / "facts/master1") == files(remote_hosts / "192.168.110.10")


def test_two_hosts_with_the_same_name_are_reported(
    remote_hosts: Path, tmp_path: Path, reported_problems: list[Problem]
) -> None:
    shutil.copytree(remote_hosts / "master1", remote_hosts / "clone")
    output_of(1, "collect", tmp_path / "p", "--host", "master1", "--host", "clone")
    assert Expected("member-on-two-hosts", "clone", "master1") in reported_problems


def test_a_mapping_without_addresses_is_refused(remote_hosts: Path, tmp_path: Path) -> None:
    output_of(0, "init", tmp_path / "prod")
    assert Expected("member-address-missing", "master1") in problems_of("collect", tmp_path / "prod")


def plan_problems(folder: Path) -> tuple[Problem, ...]:
    return problems_of("plan", folder)


def make_archive(*members: tuple[tarfile.TarInfo, bytes]) -> bytes:
    buffer = io.BytesIO()
    with tarfile.open(fileobj=buffer, mode="w") as tar:
        for member, content in members:
            member.size = len(content)
            tar.addfile(member, io.BytesIO(content))
    return buffer.getvalue()


def test_only_known_files_are_extracted_from_an_archive() -> None:
    link = tarfile.TarInfo("manifests/link.yaml")
    link.type, link.linkname = tarfile.SYMTYPE, "/etc/shadow"
    others = [
        tarfile.TarInfo(n) for n in ("../mapping.yaml", "/etc/x", "manifests/../../x", "manifests/a/b", "admin.conf")
    ]
    sent = make_archive(
        (link, b""), *((other, b"x") for other in others), (tarfile.TarInfo("./manifests/etcd.yaml"), b"kind: Pod")
    )
    assert unpack_archive(sent, "m", "m") == {"manifests/etcd.yaml": b"kind: Pod"}
    with pytest.raises(Refused) as with_key:
        unpack_archive(make_archive((tarfile.TarInfo("etcd.env"), b"-----BEGIN RSA PRIVATE KEY-----")), "m", "m")
    with pytest.raises(Refused) as with_token:
        unpack_archive(
            make_archive((tarfile.TarInfo("manifests/a.yaml"), b"- --token=abcdef.0123456789abcdef")), "m", "m"
        )
    assert with_key.value.problems == (Expected("private-key-in-facts", "etcd.env"),)
    assert with_token.value.problems == (Expected("token-in-facts", "manifests/a.yaml"),)


NOW = f"{datetime.now(timezone.utc):%Y-%m-%dT%H:%M:%SZ}"
LAST_WEEK = f"{datetime.now(timezone.utc) - timedelta(days=7):%Y-%m-%dT%H:%M:%SZ}"
OLD, NEW = "address\t192.168.100.10/24\teth0\tstays\n", "address\t192.168.110.10/24\teth0\tstays\n"
HOST_STATES = {
    "a healthy host": (f"collected\t{NOW}\nkubelet\tv1.20.2\n{OLD}space\t9000000\t80000\nresolves\t192.0.2.1\n",
        "rolling", None),
    "only invalid lines": ("address\tx\n\x00\nspace\t-1\nspace\nnetwork\t1\ncollected\tnever\n", "rolling", None),
    "old facts": (f"collected\t{LAST_WEEK}\n{OLD}", "rolling",
     Expected("facts-outdated", "master1", LAST_WEEK[:10], severity="warning")),
    "a DHCP lease": (OLD.replace("stays", "lease"), "rolling",
     Expected("address-from-dhcp", "192.168.100.10", "master1", severity="warning")),
    "low disk space": (f"{OLD}space\t300000\t80000\n", "rolling",
        Expected("low-disk-space", "master1", "292 MiB", severity="warning")),
    "the host name resolves to the old address": (f"{OLD}resolves\t::1 192.168.100.10\n", "rolling",
     Expected("host-name-resolves-to-old-address", "master1", "192.168.100.10", severity="note")),
    "the old address in netplan": (
        f"{OLD}network\t192.168.100.10\t/etc/netplan/1.yaml\n",
        "rolling",
        Expected("old-address-in-network-config", "/etc/netplan/1.yaml", "master1", "192.168.100.10", severity="note"),
    ),
    "no CA key on the host": (f"{OLD}ca-key\telsewhere\n", "rolling",
        Expected("ca-key-not-on-host", "master1", severity="note")),
    "the host has moved": (NEW, "rolling", Expected("old-address-already-removed", "master1", severity="warning")),
    "the host has moved, bridge": (NEW, "bridge", None),
    "no host has moved, bridge": (OLD, "bridge", Expected("bridge-not-needed", key="method", severity="warning")),
    "an extra member": (f"{OLD}member\tm9\tx\n", "rolling",
        Expected("member-not-in-mapping", "m9", severity="warning")),
    "a client of etcd": (
        f"{OLD}caller\t127.0.0.1\ncaller\t192.168.100.10\ncaller\t[::ffff:192.0.2.7]\n",
        "rolling",
        Expected("unknown-etcd-clients", "master1", ": 192.0.2.7", severity="warning"),
    ),
    "keepalived": (
        f"{OLD}virtual\t192.168.100.100/24\t/etc/keepalived/a.conf\nvirtual\t192.168.110.100\tb.conf\n",
        "rolling",
        Expected("virtual-ip-in-old-network", "192.168.100.100", "/etc/keepalived/a.conf of master1",
                 severity="warning"),
    ),
    "balancers on workers": (
        f"{OLD}server\t/etc/kubernetes/kubelet.conf\thttps://localhost:6443\n",
        "rolling",
        Expected("local-load-balancer", "master1", "https://localhost:6443", severity="warning"),
    ),
    "another host": (OLD.replace("100.10", "7.7"), "rolling",
     Expected("host-address-mismatch", "192.168.100.10", "192.168.110.10", "192.168.7.7")),
}  # fmt: skip


@pytest.mark.parametrize("case", HOST_STATES)
def test_plan_validates_the_state_that_a_host_reports(case: str, tmp_path: Path) -> None:
    text, method, expected = HOST_STATES[case]
    scenario = make_scenario(tmp_path, hosts(1), method=method)
    before = {str(p) for p in validate_cluster(load(scenario.folder.parents[1] / "mapping.yaml"))}
    (tmp_path / "facts/master1/host.txt").write_text(text)
    problems = [p for p in validate_cluster(load(scenario.folder.parents[1] / "mapping.yaml")) if str(p) not in before]
    assert problems == ([expected] if expected else [])


def test_different_kubelet_versions_are_reported_as_an_unfinished_upgrade(tmp_path: Path) -> None:
    make_scenario(tmp_path, hosts(2))
    for name, version in (("master1", "v1.33.1"), ("master2", "v1.34.3")):
        (tmp_path / "facts" / name / "host.txt").write_text(f"kubelet\t{version}\n")
    expected = Expected("versions-differ", "1.33 on master1", "1.34 on master2", key="kubelet", severity="warning")
    assert expected in validate_cluster(load(tmp_path / "mapping.yaml"))


def test_references_to_an_old_address_outside_the_plan_are_reported(tmp_path: Path) -> None:
    make_scenario(tmp_path, hosts(2), ssh={"master2": "ann@m2"})
    (tmp_path / "facts/master2/host.txt").write_text(
        "reached\t192.168.100.11\nserver\ta.conf\thttps://192.168.100.10:6443\n"
    )
    problems = validate_cluster(load(tmp_path))
    assert (
        Expected("kubeconfig-uses-other-member", "a.conf", hint="`endpoint: master1`", severity="warning") in problems
    )
    assert Expected("ssh-uses-old-address", severity="warning", hint="`ssh: [ann@m2, ann@192.168.110.11]`") in problems
