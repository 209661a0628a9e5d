"""URLs in the etcd flags of working clusters: which are refused, which are reported and which are accepted."""

from __future__ import annotations

import shutil
from pathlib import Path

import pytest

from etcd_renumber.inputs.mapping import load
from etcd_renumber.model.problem import Problem, Refused
from etcd_renumber.planning.plan import plan
from etcd_renumber.render.change_folder import render
from etcd_renumber.validation.validator import validate_cluster
from harness.paths import EXAMPLE
from tests.support.problem_matcher import Expected

LISTEN = "--listen-client-urls=https://127.0.0.1:2379,https://192.168.100.1"
ADVERTISE = "--advertise-client-urls=https://192.168.100.10:2379"
METRICS = "--listen-metrics-urls=http://127.0.0.1:2381"
INITIAL = "--initial-cluster=master1=https://192.168.100.10:2380"
TOKEN = "    - --snapshot-count=10000\n"


def edited_example(tmp: Path, old: str, new: str, hosts: str = "*") -> Path:
    """Return the mapping of a copy of the example, with a text replaced in etcd.yaml of these hosts."""
    shutil.copytree(EXAMPLE, tmp / "e")
    paths = list((tmp / "e/facts").glob(f"{hosts}/manifests/etcd.yaml"))
    assert any(old in p.read_text() for p in paths)
    for path in paths:
        path.write_text(path.read_text().replace(old, new))
    return tmp / "e/mapping.yaml"


def problems_of(mapping: Path) -> list[Problem]:
    """Return all problems."""
    try:
        return validate_cluster(load(mapping))
    except Refused as refused:
        return list(refused.problems)


REPORTED: dict[str, tuple[str, str, Expected]] = {
    "a member that was removed": (
        INITIAL,
        INITIAL + ",gone=https://192.168.100.9:2380",
        Expected("initial-cluster-unknown-member", "gone", "192.168.100.9", severity="warning"),
    ),
    "a member by name": (
        INITIAL,
        INITIAL + ",gone=https://gone.example:2380",
        Expected("initial-cluster-host-name", "gone=https://gone.example:2380", severity="note"),
    ),
    "a member on loopback": (
        INITIAL,
        "--initial-cluster=master1=https://127.0.0.1:2380",
        Expected("initial-cluster-loopback", "master1", "127.0.0.1", severity="warning"),
    ),
    "a name for clients": (
        ADVERTISE,
        "--advertise-client-urls=https://m1.example:2379",
        Expected("client-url-host-name", "m1.example", severity="note"),
    ),
    "a name beside the address": (
        ADVERTISE,
        ADVERTISE + ",https://m1.example:2379",
        Expected("client-url-host-name", "m1.example", severity="note"),
    ),
    "a name in a listener": (
        LISTEN,
        LISTEN.replace("127.0.0.1", "m1.example"),
        Expected("listener-not-ip", "'m1.example'"),
    ),
    "a name for metrics": (
        METRICS,
        "--listen-metrics-urls=http://m1.example:2381",
        Expected("metrics-url-host-name", "m1.example", severity="warning"),
    ),
    "two ports for other hosts": (
        LISTEN,
        LISTEN.replace("127.0.0.1:2379", "192.0.2.1:2383"),
        Expected("listener-ports-differ", "2383"),
    ),
    "a token on one host": (
        TOKEN,
        TOKEN + "    - --initial-cluster-token=x\n",
        Expected("cluster-token-differs", "master2", key="initial-cluster-token", severity="note"),
    ),
    "plain http for other hosts": (
        LISTEN,
        LISTEN.replace("https://192", "http://192"),
        Expected("url-not-https", "http://192.168.100.10"),
    ),
}


@pytest.mark.parametrize("case", REPORTED)
def test_unusual_url_is_reported(case: str, tmp_path: Path) -> None:
    old, new, expected = REPORTED[case]
    problems = problems_of(edited_example(tmp_path, old, new, "master1"))
    assert {p.severity for p in problems} == {expected.severity} and problems[0] == expected, problems


@pytest.mark.parametrize(
    ("new", "queried_address"),
    [
        (LISTEN.replace("127.0.0.1:2379", "127.0.0.1:2383"), "192.168.100.10"),
        (LISTEN.replace("127.0.0.1", "localhost"), "192.168.100.10"),
        (LISTEN.replace("https://127.0.0.1:2379", "http://127.0.0.1:2383"), "192.168.100.10"),
        (LISTEN, "127.0.0.1"),
    ],
)
def test_loopback_may_be_on_another_port_by_name_and_without_tls(
    new: str, queried_address: str, tmp_path: Path
) -> None:
    mapping = edited_example(tmp_path, LISTEN, new)
    assert problems_of(mapping) == []
    runbook = render(plan(load(mapping)))["hosts/master1/runbook.sh"]
    assert ("\netcd_without_loopback\n" in runbook) == (queried_address != "127.0.0.1")
    assert "\netcd_ports 2379 2380\n" in runbook


@pytest.mark.parametrize(
    ("urls", "new"),
    [
        ("http://192.168.100.10:2381", "http://192.168.110.10:2381"),
        ("http://127.0.0.1:2381,http://192.168.100.10:2381", "http://127.0.0.1:2381,http://192.168.110.10:2381"),
        ("http://0.0.0.0:2381", "http://0.0.0.0:2381"),
    ],
)
def test_metrics_on_the_address_of_the_node_move_with_it(urls: str, new: str, tmp_path: Path) -> None:
    mapping = edited_example(tmp_path, METRICS, f"--listen-metrics-urls={urls}", "master1")
    assert problems_of(mapping) == []
    manifest = render(plan(load(mapping)))["hosts/master1/manifests/etcd.yaml"]
    assert f"    - --listen-metrics-urls={new}\n" in manifest


def test_a_member_that_listens_only_on_loopback_gets_one_error_with_a_hint(tmp_path: Path) -> None:
    problems = problems_of(edited_example(tmp_path, "https://192.168.100.10:", "https://127.0.0.1:", "master1"))
    errors = [p for p in problems if p.severity == "error"]
    assert errors == [Expected("etcd-loopback-only", "master1", hint="etcdctl member update")]
    assert not [p for p in problems if p.code == "member-already-moved"]
