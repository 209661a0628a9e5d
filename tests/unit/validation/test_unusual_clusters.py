"""Unusual manifests and mappings from real clusters either work or are refused with the right problem."""

from __future__ import annotations

import json
import re
import shutil
from collections.abc import Callable
from pathlib import Path

import pytest
import yaml

from etcd_renumber.inputs.mapping import load
from etcd_renumber.model.problem import Problem, Refused
from etcd_renumber.planning.plan import plan
from etcd_renumber.render.change_folder import render
from etcd_renumber.validation.validator import validate_cluster
from harness.paths import EXAMPLE
from tests.support.problem_matcher import Expected

LISTEN = "--listen-client-urls=https://127.0.0.1:2379,https://192.168.100.10:2379"
INIT = "  initContainers:\n  - {name: wait, image: busybox:1, args: [ping, 192.168.100.10]}\n  containers:\n"
Edit = Callable[[str], str]


def edited_example(tmp: Path, edits: dict[str, Edit]) -> Path:
    """Return the mapping of a copy of the example in which these files are edited."""
    shutil.copytree(EXAMPLE, tmp / "e")
    for file, edit in edits.items():
        path = tmp / "e" / file
        before = path.read_text()
        path.write_text(edit(before))
        assert path.read_text() != before
    return tmp / "e/mapping.yaml"


def problems_of(mapping: Path) -> list[Problem]:
    """Return all problems."""
    try:
        return validate_cluster(load(mapping))
    except Refused as refused:
        return list(refused.problems)


def listening(urls: str) -> Edit:
    return lambda text: text.replace(LISTEN, f"--listen-client-urls={urls}")


# --- only addresses differ ---

UNUSUAL_MANIFESTS: dict[str, Edit] = {
    "a space after the comma": lambda t: t.replace(",https://192.168.100.10:2379", ", https://192.168.100.10:2379"),
    "loopback of IPv6 beside IPv4": listening(f"https://[::1]:2379,{LISTEN.partition('=')[2]}"),
    "an IPv6 address beside IPv4": listening(f"{LISTEN.partition('=')[2]},https://[2001:db8::10]:2379"),
    "JSON": lambda t: json.dumps(yaml.safe_load(t), indent=2),
    "a byte order mark": lambda t: "\ufeff" + t,
    "a document start marker": lambda t: "---\n" + t,
    "a folded text": lambda t: t.replace(f"- {LISTEN}", f"- >-\n      {LISTEN}"),
    "an init container": lambda t: t.replace("  containers:\n", INIT),
}


@pytest.mark.parametrize("case", UNUSUAL_MANIFESTS)
def test_only_addresses_change_in_unusual_manifests(case: str, tmp_path: Path) -> None:
    cluster = load(edited_example(tmp_path, {"facts/master1/manifests/etcd.yaml": UNUSUAL_MANIFESTS[case]}))
    assert validate_cluster(cluster) == []
    manifest = plan(cluster).manifests["master1"][0]
    assert manifest.file == "etcd.yaml" and "192.168.100." not in manifest.new
    assert manifest.new.replace("192.168.110.", "192.168.100.") == manifest.old


# Empty means that the address is detected on the host.
LISTENERS = {
    "loopback, after a space": ("https://192.168.100.10:2379, https://127.0.0.1:2379", "127.0.0.1"),
    "loopback of IPv6": ("https://[::1]:2379,https://192.168.100.10:2379", ""),
    "every address": ("https://0.0.0.0:2379", "127.0.0.1"),
    "every address of IPv6": ("https://[::]:2379", "127.0.0.1"),
}


@pytest.mark.parametrize("case", LISTENERS)
def test_etcd_is_queried_on_loopback_if_it_listens_there(case: str, tmp_path: Path) -> None:
    urls, queried_address = LISTENERS[case]
    mapping = edited_example(tmp_path, {"facts/master1/manifests/etcd.yaml": listening(urls)})
    assert problems_of(mapping) == []
    runbook = render(plan(load(mapping)))["hosts/master1/runbook.sh"]
    assert ("\netcd_without_loopback\n" in runbook) == (not queried_address)


# --- refused ---


def problems_after_rename(tmp: Path, renamed: tuple[str, str], mapping: Edit) -> list[Problem]:
    """Return the problems after a member of the example is renamed in the mapping and in its facts."""
    (old, new), edits = renamed, {"mapping.yaml": mapping}
    path = edited_example(tmp, edits)
    if new != old:
        (tmp / f"e/facts/{old}").rename(tmp / f"e/facts/{new}")
        etcd = tmp / f"e/facts/{new}/manifests/etcd.yaml"
        etcd.write_text(etcd.read_text().replace(old, new))
    return problems_of(path)


def test_names_that_differ_only_in_case_are_refused(tmp_path: Path) -> None:
    problems = problems_after_rename(
        tmp_path, ("master2", "MASTER1"), lambda t: t.replace("name: master2", "name: MASTER1")
    )
    assert Expected("member-listed-twice", "MASTER1") in problems


def test_two_hosts_that_swap_their_addresses_are_refused(tmp_path: Path) -> None:
    def swap(text: str) -> str:
        return text.replace("new: 192.168.110.10", "new: 192.168.100.11").replace("192.168.110.11", "192.168.100.10")

    problems = problems_after_rename(tmp_path, ("master1", "master1"), swap)
    assert Expected("address-swap", "192.168.100.11", "master2", key="members.0.new") in problems


def test_a_member_whose_name_is_its_address_is_refused(tmp_path: Path) -> None:
    problems = problems_after_rename(
        tmp_path, ("master1", "192.168.100.10"), lambda t: t.replace("name: master1", "name: 192.168.100.10")
    )
    assert Expected("member-name-is-address", "192.168.100.10") in problems


def test_one_node_with_custom_paths_and_port_is_planned(tmp_path: Path) -> None:
    """This is the layout of minikube."""
    shutil.copytree(EXAMPLE, tmp_path / "e")
    for n in (2, 3):
        shutil.rmtree(tmp_path / f"e/facts/master{n}")
    mapping = tmp_path / "e/mapping.yaml"
    mapping.write_text(re.sub(r"(?m)^  - \{name: master[23].*\n", "", mapping.read_text()))
    for path in (tmp_path / "e/facts/master1/manifests").iterdir():
        text = path.read_text().replace("/etc/kubernetes/pki", "/var/lib/minikube/certs").replace("6443", "8443")
        path.write_text(text.replace("/var/lib/etcd", "/var/lib/minikube/etcd"))
    cluster = load(mapping, "bridge")
    assert [p.severity for p in validate_cluster(cluster) if p.severity == "error"] == []
    runbook = render(plan(cluster))["hosts/master1/runbook.sh"]
    assert "\netcd_data /var/lib/minikube/etcd\n" in runbook
    assert "\napi_server 8443 /var/lib/minikube/certs/ca.crt\n" in runbook
    assert "/etc/kubernetes/pki" not in runbook
