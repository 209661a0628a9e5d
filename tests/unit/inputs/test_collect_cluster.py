"""`collect --host ONE` finds the whole cluster, and with --to it writes a mapping that needs no edit."""

from __future__ import annotations

import re
import shutil
from ipaddress import ip_address
from pathlib import Path
from typing import Any

import pytest
import yaml
from typer.testing import CliRunner

from etcd_renumber.cli.main import app
from etcd_renumber.inputs.collect import passwords_in
from etcd_renumber.inputs.mapping import load
from etcd_renumber.model.problem import Problem
from etcd_renumber.planning.plan import plan
from etcd_renumber.validation.validator import validate_cluster
from tests.support.cluster_facts import MEMBERS, NETPLAN, NODES, VIP, WORKERS, facts, moved, write_facts
from tests.support.collect_command import files, output_of, problems_of
from tests.support.problem_matcher import Expected

ONE_HOST = "--host=admin@192.168.100.10"
TO = ("--to=192.168.110.0/24", "--gateway=192.168.110.1", "--change=CHG-1042")
# A fake ssh. The folder or link TARGET has the host's facts. If the file TARGET.error exists, ssh prints it and fails.
SSH = """#!/bin/bash
cd "${0%/*}"
echo "$1" >>calls
if [[ -f $1.error ]]; then cat "$1.error" >&2; exit 255; fi
if [[ ! -d $1 ]]; then echo 'ssh: No route to host' >&2; exit 255; fi
tar -C "$1" -cf - .
"""


class FakeSite:
    """The hosts of tests/support/cluster_facts.py, behind a fake ssh."""

    def __init__(self, tmp: Path) -> None:
        self.hosts, self.folder = tmp / "hosts", tmp / "prod"
        write_facts(self.hosts)
        for name, address in NODES.items():
            (self.hosts / f"admin@{address}").symlink_to(name)
        (self.hosts / "ssh").write_text(SSH)
        (self.hosts / "ssh").chmod(0o755)

    def replace(self, old: str, new: str, *names: str) -> None:
        """Change the host.txt of these nodes, or of all."""
        for name in names or NODES:
            path = self.hosts / name / "host.txt"
            path.write_text(path.read_text().replace(old, new))

    def collect(self, *arguments: str, status: int = 0) -> dict[str, Any]:
        output_of(status, "collect", self.folder, *arguments)
        return dict(yaml.safe_load((self.folder / "mapping.yaml").read_text()))

    def ssh_targets(self) -> list[str]:
        return sorted((self.hosts / "calls").read_text().split())

    def errors(self) -> list[Problem]:
        return [problem for problem in validate_cluster(load(self.folder)) if problem.severity == "error"]


@pytest.fixture
def site(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> FakeSite:
    fake = FakeSite(tmp_path)
    monkeypatch.setenv("ETCD_RENUMBER_SSH", str(fake.hosts / "ssh"))
    return fake


def entries(nodes: dict[str, str]) -> list[dict[str, str]]:
    return [{"name": name, "old": old, "new": moved(old), "ssh": f"admin@{old}"} for name, old in nodes.items()]


def test_one_host_is_enough_for_a_complete_mapping(site: FakeSite) -> None:
    (site.hosts / "worker1/manifests").mkdir()
    (site.hosts / "worker1/manifests/agent.yaml").write_text("kind: Pod")
    data = site.collect(ONE_HOST, *TO)
    assert (data["members"], data["workers"]) == (entries(MEMBERS), entries(WORKERS))
    assert data["networks"] == [{"old": "192.168.100.0/24", "new": "192.168.110.0/24", "gateway": "192.168.110.1"}]
    assert data["api_address"] == {"old": VIP, "new": moved(VIP)}
    settings = {"change": "CHG-1042", "objects": "all", "hosts_file": True, "host_network": "auto"}
    assert settings.items() <= data.items()
    assert site.ssh_targets() == sorted(f"admin@{address}" for address in NODES.values())
    assert list(files(site.folder / "facts/worker1")) == ["host.txt"]
    assert [problem for problem in validate_cluster(load(site.folder)) if problem.severity != "note"] == []
    assert "confirm-gateway" in {line.phase for line in plan(load(site.folder)).order if line.host == "worker2"}


def test_a_name_server_on_the_gateway_or_on_a_node_follows_it(site: FakeSite) -> None:
    following = ("192.168.100.1", WORKERS["worker1"])
    servers = facts(*(f"name-server | {server}" for server in (*following, "192.168.100.53", "127.0.0.53")))
    site.replace("cni\t", servers + "cni\t")
    (network,) = site.collect(ONE_HOST, *TO)["networks"]
    assert network["name_servers"] == [{"old": old, "new": moved(old)} for old in following]
    assert site.errors() == []


def test_without_the_option_to_only_members_move_in_the_order_of_earlier_releases(site: FakeSite) -> None:
    data = site.collect(*(f"--host=admin@{address}" for address in MEMBERS.values()), "--change=CHG-1")
    assert not {"workers", "api_address", "networks", "host_network"} & data.keys()
    path = site.folder / "mapping.yaml"
    text = re.sub(r"100\.(\d+), new: ", r"100.\1, new: 192.168.110.\1", path.read_text())
    path.write_text(text)
    assert (site.folder / "facts/worker1/host.txt").is_file()
    assert site.errors() == [] and not load(site.folder).mapping.moves_cluster

    path.write_text(re.sub(r"(?m)^# (?=workers:|api_address:|  - \{name: worker)", "", text))
    cluster = load(site.folder)
    assert cluster.workers.keys() == WORKERS.keys() and ip_address(VIP) in cluster.mapping.all_moves()


def test_a_mapping_with_workers_collects_them_again(site: FakeSite, reported_problems: list[Problem]) -> None:
    site.collect(ONE_HOST, *TO)
    before = files(site.folder / "facts")
    shutil.rmtree(site.folder / "facts")
    (site.hosts / "admin@192.168.100.20").rename(site.hosts / "admin@192.168.110.20")
    site.collect()
    assert files(site.folder / "facts") == before
    site.replace("node-name\tworker2", "node-name\tother", "worker2")
    site.collect(status=1)
    assert Expected("worker-name-mismatch", "other", key="worker2") in reported_problems


@pytest.mark.parametrize(("options", "status", "severity"), [(TO, 1, "error"), ((), 0, "warning")])
def test_hosts_that_cannot_be_reached_are_all_listed(
    site: FakeSite,
    reported_problems: list[Problem],
    options: tuple[str, ...],
    status: int,
    severity: str,
) -> None:
    (site.hosts / "admin@192.168.100.11").unlink()
    (site.hosts / "admin@192.168.100.20.error").write_text("Host key verification failed.\n")
    changed = "WARNING: REMOTE HOST IDENTIFICATION HAS CHANGED!\nHost key verification failed.\n"
    (site.hosts / "admin@192.168.100.21.error").write_text(changed)
    data = site.collect(ONE_HOST, *options, status=status)
    assert [(problem.code, problem.key, problem.severity) for problem in reported_problems] == [
        ("ssh-failed", "master2", severity),
        ("member-not-collected", "master2", severity),
        ("host-key-unknown", "worker1", severity),
        ("host-key-changed", "worker2", severity),
    ]
    assert [member["name"] for member in data["members"]] == list(MEMBERS)
    assert len(site.ssh_targets()) == len(NODES), "no second attempt with other options"


def test_hosts_that_are_known_by_name_get_a_target_for_after_the_move(site: FakeSite) -> None:
    (site.hosts / "admin@cp").symlink_to("master1")
    (site.hosts / "admin@192.168.100.20").rename(site.hosts / "admin@worker1")
    data = site.collect("--host=admin@cp", *TO)
    assert data["members"][0]["ssh"] == ["admin@cp", "admin@192.168.110.10"]
    assert [worker["ssh"] for worker in data["workers"]] == [
        ["admin@worker1", "admin@192.168.110.20"],
        "admin@192.168.100.21",
    ]


@pytest.mark.parametrize(
    ("name", "value", "count"),
    [
        ("bgp_peerpass", "abc", 1),
        ("bgp_peerpass", '""', 0),
        ("bgp_peers", "192.0.2.1:65000::false,[2001:db8::1]:65000:abc:false", 1),
        ("bgp_peers", "192.0.2.1:65000::false,[2001:db8:1:2::1]:65000::false", 0),
        ("KEEPALIVED_PASSWORD", "'abc'", 1),
    ],
)
def test_a_password_in_a_manifest_is_a_warning(name: str, value: str, count: int) -> None:
    host_files = {"master1": {"manifests/vip.yaml": f"    - name: {name}\n      value: {value}\n".encode()}}
    assert (
        passwords_in(host_files, Path())
        == [Expected("password-in-manifest", key="master1", severity="warning")] * count
    )


def test_the_vip_is_not_kept_as_an_ssh_target(site: FakeSite) -> None:
    shutil.copytree(site.hosts / "master1", site.hosts / f"admin@{VIP}")
    site.replace("reached\t192.168.100.10", f"reached\t{VIP}", f"admin@{VIP}")
    assert site.collect(f"--host=admin@{VIP}", *TO)["members"] == entries(MEMBERS)


def test_addresses_outside_the_subnet_stay(site: FakeSite) -> None:
    site.replace("192.168.100.21", "10.0.0.21")
    site.replace(VIP, "10.0.0.5")
    site.replace("\tstays", "\tlease", "worker2")
    (site.hosts / "admin@10.0.0.21").symlink_to("worker2")
    data = site.collect(ONE_HOST, *TO)
    assert data["workers"][1] == {"name": "worker2", "old": "10.0.0.21", "stays": True, "ssh": "admin@10.0.0.21"}
    assert "api_address" not in data and data["host_network"] == "auto"


@pytest.mark.parametrize(
    ("old", "new"),
    [
        ("\tstays", "\tlease"),
        ("cni\t", facts(f"cloud-init | network | {NETPLAN}") + "cni\t"),
        ("cni\t", facts("not-editable | 192.168.100.20 | 192.168.100.1 | line 7") + "cni\t"),
        ("via: 192.168.100.1", "..."),
        ("eth0\tnetplan", "eth0\twicked"),
        ("cni\t", facts("refused-file | netplan | /etc/netplan/a b.yaml") + "cni\t"),
        ("- 192.168.100.20/24", "..."),
    ],
)
def test_a_network_that_cannot_be_edited_is_left_to_the_operator(site: FakeSite, old: str, new: str) -> None:
    site.replace(old, new, "worker1")
    assert site.collect(ONE_HOST, *TO)["host_network"] == "manual"
    assert re.search(r"# .*worker1.*\n(#.*\n)?host_network:", (site.folder / "mapping.yaml").read_text())
    assert site.errors() == []


@pytest.mark.parametrize(
    ("options", "code"),
    [
        (("--to=192.168.110.0/24",), "gateway-missing"),
        (("--to=192.168.110.0/24", "--gateway=192.168.110.20"), "address-in-use"),
        (("--to=192.168.110.0/28", "--gateway=192.168.110.1"), "host-part-does-not-fit"),
        (("--to=192.168.0.0/16",), "subnet-overlaps-old"),
        (("--to=2001:db8::/64",), "subnet-of-other-family"),
    ],
)
def test_a_destination_that_cannot_work_writes_nothing(site: FakeSite, options: tuple[str, ...], code: str) -> None:
    assert {problem.code for problem in problems_of("collect", site.folder, ONE_HOST, *options)} == {code}
    assert not site.folder.exists()


def test_a_failed_query_is_not_treated_as_a_cluster_without_workers(site: FakeSite) -> None:
    site.replace("checked\tnodes", "not-checked\tnodes\tTimed out")
    assert problems_of("collect", site.folder, ONE_HOST, *TO) == (Expected("cluster-facts-missing", "Timed out"),)
    assert not site.folder.exists()


@pytest.mark.parametrize(
    "options",
    [
        (ONE_HOST, "--to=192.168.110.7/24"),
        (ONE_HOST, "--to=192.168.110.0"),
        (ONE_HOST, "--gateway=192.168.110.1"),
        (ONE_HOST, TO[0], "--gateway=192.168.111.1"),
        (ONE_HOST, TO[0], "--gateway=192.168.110.255"),
        (ONE_HOST, TO[0], "--gateway=router"),
        (ONE_HOST, "--change=a b"),
        TO,
    ],
)
def test_invalid_options_are_refused_before_any_connection(site: FakeSite, options: tuple[str, ...]) -> None:
    assert CliRunner().invoke(app, ["collect", str(site.folder), *options]).exit_code == 2
    assert not (site.hosts / "calls").exists()
