"""The facts of the hosts, fetched by `etcd-renumber collect`; and what `plan` makes of what the hosts say of themselves."""

from __future__ import annotations

import io
import shutil
import tarfile
from datetime import datetime, timedelta, timezone
from pathlib import Path

import pytest
import yaml
from typer.testing import CliRunner

from etcd_renumber.cli.main import app
from etcd_renumber.inputs import collect
from etcd_renumber.inputs.collect import unpacked
from etcd_renumber.inputs.mapping import load
from etcd_renumber.model.errors import Refused
from etcd_renumber.planning.checks.cluster import check
from tests.conftest import ROOT
from tests.scenario import hosts, scenario

EXAMPLE = ROOT / "examples" / "three-masters"
# Stands in for ssh: HOST COMMAND. A folder of that name is a host's /etc/kubernetes; the others fail, each in its own way.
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
def there(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> Path:
    """A folder with the example's hosts behind a stand-in for ssh."""
    folder = tmp_path / "hosts"
    shutil.copytree(EXAMPLE / "facts", folder)
    (folder / "ssh").write_text(SSH)
    (folder / "ssh").chmod(0o755)
    monkeypatch.setenv("ETCD_RENUMBER_SSH", str(folder / "ssh"))
    monkeypatch.setattr(collect, "SECONDS", 2)
    return folder


def mapping(folder: Path, **ssh: str) -> Path:
    """The example's, without facts; new addresses are open."""
    data = yaml.safe_load((EXAMPLE / "mapping.yaml").read_text())
    for member in data["members"]:
        member |= {"new": None, "ssh": ssh.get(member["name"], member["name"])}
    folder.mkdir()
    (folder / "mapping.yaml").write_text(yaml.safe_dump(data))
    return folder


def files(folder: Path) -> dict[str, bytes]:
    return {str(p.relative_to(folder)): p.read_bytes() for p in folder.rglob("*") if p.is_file()}


def said(status: int, *words: object) -> str:
    ran = CliRunner().invoke(app, [str(word) for word in words])
    assert ran.exit_code == status, ran.output
    return ran.output


def test_every_host_is_asked_and_a_second_time_changes_only_what_is_new(there: Path, tmp_path: Path) -> None:
    folder = mapping(tmp_path / "prod")
    assert "master3: 5 files, 5 of them new or changed" in said(0, "collect", folder)
    assert files(folder / "facts") == files(EXAMPLE / "facts")
    (there / "master1/manifests/kube-scheduler.yaml").unlink()
    (folder / "facts/master1/notes.txt").write_text("mine")
    out = said(0, "collect", folder)
    assert "master1: 4 files, 1 of them new or changed" in out and "master2: 5 files, 0 of" in out
    assert {p.name for p in (folder / "facts/master1").iterdir()} == {"manifests", "pki", "notes.txt"}


@pytest.mark.parametrize(
    ("host", "why"),
    [
        ("hangs", "master2 has not answered within 2 s"),
        ("refuses", "nothing came from master2: ssh: connect to host refuses port 22: Connection refused"),
        ("no-sudo", "nothing came from master2: sudo: a password is required"),
        ("talks", "what master2 sent is no archive"),
        ("master3", "the etcd there is master3, not master2"),
    ],
)
def test_a_host_that_does_not_answer_is_named_and_the_others_are_there(
    there: Path, tmp_path: Path, host: str, why: str
) -> None:
    folder = mapping(tmp_path / "prod", master2=host)
    assert why in said(1, "collect", folder)
    assert sorted(p.name for p in (folder / "facts").iterdir()) == ["master1", "master3"]


def test_without_a_mapping_the_hosts_make_one(there: Path, tmp_path: Path) -> None:
    folder = tmp_path / "prod"
    assert "3 members" in said(0, "collect", folder, "--host", "master1", "--host", "master2", "--host", "master3")
    data = yaml.safe_load((folder / "mapping.yaml").read_text())
    assert data["members"][1] == {"name": "master2", "old": "192.168.100.11", "new": None, "ssh": "master2"}
    assert "master1 has no new address" in said_by_plan(folder)
    assert "exists already" in refused("collect", folder, "--host", "master1")


def test_the_member_list_fills_in_a_host_that_does_not_answer(there: Path, tmp_path: Path) -> None:
    listed = "".join(f"member\tmaster{n + 1}\thttps://192.168.100.1{n}:2380\n" for n in range(3))
    (there / "master1/host.txt").write_text(OLD + NEW + listed)
    out = said(1, "collect", tmp_path / "prod", "--host", "master1", "--host", "refuses", "--host", "master3")
    assert "Connection refused" in out and "there are no facts of master2, a member on 192.168.100.11" in out
    text = (tmp_path / "prod/mapping.yaml").read_text()
    assert "ssh: master1}  # TODO: new address; the host also has 192.168.110.10" in text
    assert "{name: master2, old: 192.168.100.11, new: , ssh: 192.168.100.11}" in text
    assert sorted(p.name for p in (tmp_path / "prod/facts").iterdir()) == ["master1", "master3"]


def test_a_host_of_another_cluster_with_the_same_names_is_left_out(there: Path, tmp_path: Path) -> None:
    (there / "master1/pki/etcd/ca.crt").write_text("-----BEGIN CERTIFICATE-----\nb3RoZXI=\n-----END CERTIFICATE-----\n")
    assert "master1 has the etcd of another cluster" in said(1, "collect", mapping(tmp_path / "prod"))
    assert sorted(p.name for p in (tmp_path / "prod/facts").iterdir()) == ["master2", "master3"]


def test_a_host_that_has_moved_is_found_on_its_new_address_with_every_manifest(there: Path, tmp_path: Path) -> None:
    (there / "master1/manifests/etcd (copy).yml~").write_text("kubelet reads it")
    for n, address in enumerate(("192.168.110.10", "192.168.100.11", "192.168.100.12"), 1):
        (there / f"master{n}").rename(there / address)
    said(0, "collect", shutil.copy(EXAMPLE / "mapping.yaml", tmp_path))
    assert files(tmp_path / "facts/master1") == files(there / "192.168.110.10")


def test_two_hosts_with_one_name_are_said(there: Path, tmp_path: Path) -> None:
    shutil.copytree(there / "master1", there / "clone")
    assert "both have the etcd master1" in said(1, "collect", tmp_path / "p", "--host", "master1", "--host", "clone")


def test_a_mapping_without_addresses_says_so(there: Path, tmp_path: Path) -> None:
    said(0, "init", tmp_path / "prod")
    assert "master1 has no old address" in refused("collect", tmp_path / "prod")


def refused(*words: object) -> str:
    ran = CliRunner().invoke(app, [str(word) for word in words])
    assert isinstance(ran.exception, Refused)
    return str(ran.exception)


def said_by_plan(folder: Path) -> str:
    return refused("plan", folder)


def archive(*members: tuple[tarfile.TarInfo, bytes]) -> bytes:
    made = io.BytesIO()
    with tarfile.open(fileobj=made, mode="w") as tar:
        for member, content in members:
            member.size = len(content)
            tar.addfile(member, io.BytesIO(content))
    return made.getvalue()


def test_of_an_archive_only_known_files_are_taken() -> None:
    link = tarfile.TarInfo("manifests/link.yaml")
    link.type, link.linkname = tarfile.SYMTYPE, "/etc/shadow"
    others = [
        tarfile.TarInfo(n) for n in ("../mapping.yaml", "/etc/x", "manifests/../../x", "manifests/a/b", "admin.conf")
    ]
    sent = archive(
        (link, b""), *((other, b"x") for other in others), (tarfile.TarInfo("./manifests/etcd.yaml"), b"kind: Pod")
    )
    assert unpacked(sent, "m", "m") == {"manifests/etcd.yaml": b"kind: Pod"}
    with pytest.raises(Refused, match="holds a private key; nothing was written"):
        unpacked(archive((tarfile.TarInfo("etcd.env"), b"-----BEGIN RSA PRIVATE KEY-----")), "m", "m")
    with pytest.raises(Refused, match="holds a token; nothing was written"):
        unpacked(archive((tarfile.TarInfo("manifests/a.yaml"), b"- --token=abcdef.0123456789abcdef")), "m", "m")


NOW = f"{datetime.now(timezone.utc):%Y-%m-%dT%H:%M:%SZ}"
LAST_WEEK = f"{datetime.now(timezone.utc) - timedelta(days=7):%Y-%m-%dT%H:%M:%SZ}"
OLD, NEW = "address\t192.168.100.10/24\teth0\tstays\n", "address\t192.168.110.10/24\teth0\tstays\n"
SAID = {
    "all is well": (f"collected\t{NOW}\nkubelet\tv1.20.2\n{OLD}space\t9000000\t80000\nresolves\t192.0.2.1\n", "rolling", ""),
    "nothing but noise": ("address\tx\n\x00\nspace\t-1\nspace\nnetwork\t1\ncollected\tnever\n", "rolling", ""),
    "old facts": (f"collected\t{LAST_WEEK}\n{OLD}", "rolling", "warning: the facts of master1 are of "),
    "a lease": (OLD.replace("stays", "lease"), "rolling", "warning: 192.168.100.10 of master1 is leased by DHCP"),
    "no room": (f"{OLD}space\t300000\t80000\n", "rolling", "warning: master1 has 292 MiB free in /var/lib"),
    "its own name": (f"{OLD}resolves\t::1 192.168.100.10\n", "rolling", "note: the name of master1 leads to 192.168.100.10 there"),
    "the next boot": (
        f"{OLD}network\t192.168.100.10\t/etc/netplan/1.yaml\n",
        "rolling",
        "note: /etc/netplan/1.yaml of master1 brings 192.168.100.10 back at the next boot",
    ),
    "a key elsewhere": (f"{OLD}ca-key\telsewhere\n", "rolling", "note: the key of etcd's CA is not on master1"),
    "it has moved": (NEW, "rolling", "warning: the old address is gone from master1, and etcd there still has it"),
    "it has moved, bridge": (NEW, "bridge", ""),
    "nobody has moved": (OLD, "bridge", "warning: every host still has its old address"),
    "a member more": (f"{OLD}member\tm9\tx\n", "rolling", "warning: etcd has members that the mapping lacks: m9"),
    "a client of etcd": (
        f"{OLD}caller\t127.0.0.1\ncaller\t192.168.100.10\ncaller\t[::ffff:192.0.2.7]\n",
        "rolling",
        "warning: etcd of master1 has clients that the mapping lacks: 192.0.2.7",
    ),
    "keepalived": (
        f"{OLD}virtual\t192.168.100.100/24\t/etc/keepalived/a.conf\nvirtual\t192.168.110.100\tb.conf\n",
        "rolling",
        "warning: 192.168.100.100, a virtual address in /etc/keepalived/a.conf of master1, is near the old addresses",
    ),
    "balancers on workers": (
        f"{OLD}server\t/etc/kubernetes/kubelet.conf\thttps://localhost:6443\n",
        "rolling",
        "warning: kubelet of master1 calls https://localhost:6443: workers may each have a balancer",
    ),
    "another host": (OLD.replace("100.10", "7.7"), "rolling", "error: master1 has neither 192.168.100.10 nor 192.168.110.10, but"),
}  # fmt: skip


@pytest.mark.parametrize("case", SAID)
def test_what_a_host_says_is_looked_at_by_plan(case: str, tmp_path: Path) -> None:
    text, method, fact = SAID[case]
    made = scenario(tmp_path, hosts(1), method=method)
    before = {str(p) for p in check(load(made.folder.parents[1] / "mapping.yaml"))}
    (tmp_path / "facts/master1/host.txt").write_text(text)
    found = [p for p in check(load(made.folder.parents[1] / "mapping.yaml")) if str(p) not in before]
    assert [f"{p.severity}: {p.fact}"[: len(fact)] for p in found] == ([fact] if fact else [])


def test_different_kubelets_are_an_upgrade_that_has_not_ended(tmp_path: Path) -> None:
    scenario(tmp_path, hosts(2))
    for name, version in (("master1", "v1.33.1"), ("master2", "v1.34.3")):
        (tmp_path / "facts" / name / "host.txt").write_text(f"kubelet\t{version}\n")
    facts = [p.fact for p in check(load(tmp_path / "mapping.yaml"))]
    assert "kubelets of different versions: 1.33 on master1, 1.34 on master2" in facts


def test_what_goes_by_an_old_address_outside_of_the_plan_is_named(tmp_path: Path) -> None:
    scenario(tmp_path, hosts(2), ssh={"master2": "ann@m2"})
    (tmp_path / "facts/master2/host.txt").write_text(
        "reached\t192.168.100.11\nserver\ta.conf\thttps://192.168.100.10:6443\n"
    )
    hints = " ".join(p.hint for p in check(load(tmp_path)))
    assert "`endpoint: master1`" in hints and "`ssh: [ann@m2, ann@192.168.110.11]`" in hints
