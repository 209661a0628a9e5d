"""All problems of a mapping or a facts folder are reported together, with their locations."""

from __future__ import annotations

import shutil
from pathlib import Path

import pytest
from hypothesis import HealthCheck, given, settings
from hypothesis import strategies as st

from etcd_renumber.inputs.mapping import load, load_mapping
from etcd_renumber.model.problem import Problem, Refused
from harness.paths import EXAMPLE
from tests.support.problem_matcher import Expected

VALID = """\
cluster: prod
change: CHG-1
members:
  - {name: a, old: 192.0.2.1, new: 192.0.2.11}
  - {name: b, old: 192.0.2.2, stays: true}
"""


def problems_of(tmp: Path, text: str) -> tuple[Problem, ...]:
    """Return every problem of this mapping."""
    path = tmp / "mapping.yaml"
    path.write_text(text, encoding="utf-8")
    with pytest.raises(Refused) as caught:
        load_mapping(path)
    assert all(p.fact and p.place.startswith(str(path)) for p in caught.value.problems)
    return caught.value.problems


def test_the_example_is_loaded_with_all_values_from_its_manifests() -> None:
    cluster = load(EXAMPLE / "mapping.yaml")
    etcd = cluster.facts["master2"].etcd
    assert etcd is not None
    assert (etcd.name, etcd.data_dir, etcd.wal_dir, etcd.peer_port, etcd.client_port) == (
        "master2",
        "/var/lib/etcd",
        None,
        2380,
        2379,
    )
    assert etcd.peer_cert_file == "/etc/kubernetes/pki/etcd/peer.crt"
    assert [str(a) for a in etcd.listen_client] == ["192.168.100.11"], "the loopback listener is omitted"
    assert {str(a): str(b) for a, b in cluster.mapping.moves().items()}["192.168.100.10"] == "192.168.110.10"


CASES = {
    "an unknown key": (
        "colour: red\n",
        Expected("unknown-key", key="colour", place=":6:1"),
    ),
    "a list instead of a name": (VALID.replace("CHG-1", "[a]"), Expected("wrong-type", key="change", place=":2:9")),
    "no cluster": (VALID.replace("cluster: prod\n", ""), Expected("missing-key", "'cluster'", place=":1:1")),
    "a name that breaks --initial-cluster": (
        VALID.replace("name: a", "name: 'a,b=c'"),
        Expected("invalid-name", "'a,b=c'", place=":4:12"),
    ),
    "a name that leaves its folder": (
        VALID.replace("name: a", "name: ../a"),
        Expected("invalid-name", "'../a'", place=":4:12"),
    ),
    "an invalid address": (
        VALID.replace("192.0.2.11", "192.0.2.11/24"),
        Expected("address-not-ip", "'192.0.2.11/24'"),
    ),
    "no new address": (
        VALID.replace(", new: 192.0.2.11", ""),
        Expected("member-address-missing", key="members.0.new", place=":4:5"),
    ),
    "a member that stays and moves": (
        VALID.replace("stays: true", "stays: true, new: 192.0.2.12"),
        Expected("stays-with-new-address", key="members.1.new"),
    ),
    "stays together with old_stays": (
        VALID.replace("stays: true", "stays: true, old_stays: true"),
        Expected("stays-with-old-stays", key="members.1.old_stays"),
    ),
    "old_stays with addresses: replace": (
        VALID.replace("new: 192.0.2.11", "new: 192.0.2.11, old_stays: true") + "addresses: replace\n",
        Expected("old-stays-conflict", "addresses: replace", key="members.0.old_stays"),
    ),
    "old_stays in a restore": (
        VALID.replace("new: 192.0.2.11", "new: 192.0.2.11, old_stays: true") + "method: restore\n",
        Expected("old-stays-conflict", "method: restore", key="members.0.old_stays"),
    ),
    "old_stays with certificates: narrow": (
        VALID.replace("new: 192.0.2.11", "new: 192.0.2.11, old_stays: true") + "certificates: narrow\n",
        Expected("old-stays-conflict", "certificates: narrow", key="members.0.old_stays"),
    ),
    "bump_revision without a restore": (
        "bump_revision: 0\n",
        Expected("key-of-other-method", "bump_revision: 0"),
    ),
    "a bridge with a key of rolling": (
        "method: bridge\naddresses: replace\n",
        Expected("key-of-other-method", "addresses: replace", "method: bridge", place=":7:12"),
    ),
    "a restore with a snapshot": (
        "method: restore\nsnapshots: each\n",
        Expected("key-of-other-method", "snapshots: each"),
    ),
    "a key twice": ("cluster: other\n", Expected("duplicate-key", key="cluster", place=":6:1")),
    "a tab": ("\tx: y\n", Expected("lookalike-character", "TAB", place=":6:1")),
    "an alias": ("x: &a [1]\ny: *a\n", Expected("yaml-alias")),
}


@pytest.mark.parametrize("case", CASES)
def test_an_invalid_mapping_is_refused(case: str, tmp_path: Path) -> None:
    text, expected = CASES[case]
    problems = problems_of(tmp_path, text if "members:" in text else VALID + text)
    assert expected in problems


def test_all_problems_are_reported_together(tmp_path: Path) -> None:
    text = VALID.replace("CHG-1", "'C H'").replace("192.0.2.11", "x").replace("name: b", "name: b/c") + "colour: 1\n"
    assert len(problems_of(tmp_path, text)) >= 3


@pytest.mark.parametrize("content", [b"", b"\xff\xfe\x00", b"- a\n- b\n", b"just a word"])
def test_a_file_that_is_not_a_mapping_gets_one_problem(content: bytes, tmp_path: Path) -> None:
    (tmp_path / "mapping.yaml").write_bytes(content)
    with pytest.raises(Refused) as caught:
        load_mapping(tmp_path / "mapping.yaml")
    assert len(caught.value.problems) == 1


@pytest.mark.parametrize("path", ["missing.yaml", "."])
def test_an_unreadable_path_is_reported(path: str, tmp_path: Path) -> None:
    with pytest.raises(Refused) as caught:
        load_mapping(tmp_path / path)
    assert caught.value.problems == (Expected("file-unreadable"),)


@settings(max_examples=150, deadline=None, suppress_health_check=[HealthCheck.function_scoped_fixture])
@given(text=st.text(max_size=300))
def test_any_text_is_loaded_or_refused(text: str, tmp_path: Path) -> None:
    path = tmp_path / "mapping.yaml"
    path.write_bytes(text.encode("utf-8", "surrogatepass"))
    with pytest.raises(Refused):
        load_mapping(path)


def copy_example(tmp: Path) -> Path:
    shutil.copytree(EXAMPLE, tmp / "e")
    return tmp / "e"


FACTS = {
    "a private key": ("facts/master1/pki/etcd/ca.key", "x", Expected("private-key-in-facts", place="ca.key")),
    "a key under another name": (
        "facts/master1/notes.txt",
        "-----BEGIN EC " + "PRIVATE KEY-----\n",
        Expected("private-key-in-facts", place="notes.txt"),
    ),
    "a kubeconfig with its key": (
        "facts/master2/admin.conf",
        "client-key-data: abc",
        Expected("private-key-in-facts", place="admin.conf"),
    ),
    "a host that is not in the mapping": (
        "facts/master9/manifests/etcd.yaml",
        "x: y",
        Expected("facts-of-unknown-host", "master9"),
    ),
    "two manifests that run etcd": (
        "facts/master1/manifests/etcd2.yaml",
        (EXAMPLE / "facts/master1/manifests/etcd.yaml").read_text(),
        Expected("etcd-manifest-copy", "master1", "etcd2.yaml"),
    ),
    "a folder among the manifests": (
        "facts/master1/manifests/old/etcd.yaml",
        "x",
        Expected("folder-in-manifests", place="manifests/old"),
    ),
}


@pytest.mark.parametrize("case", FACTS)
def test_invalid_facts_are_refused(case: str, tmp_path: Path) -> None:
    name, text, expected = FACTS[case]
    example = copy_example(tmp_path)
    path = example / name
    path.parent.mkdir(parents=True, exist_ok=True)
    path.write_text(text)
    with pytest.raises(Refused) as caught:
        load(example / "mapping.yaml")
    assert expected in caught.value.problems
    assert not any("abc" in p.fact + p.hint for p in caught.value.problems)


def test_a_host_without_facts_is_reported_with_the_files_to_copy(tmp_path: Path) -> None:
    example = copy_example(tmp_path)
    shutil.rmtree(example / "facts" / "master3")
    with pytest.raises(Refused) as caught:
        load(example / "mapping.yaml")
    assert caught.value.problems == (Expected("facts-missing", key="master3", hint="etcd-renumber collect"),)


MANIFESTS = {
    "a shell that starts etcd": (
        "    - etcd\n",
        "    - /bin/sh\n    - -c\n    - etcd --name=x\n",
        Expected("etcd-started-by-wrapper", "/bin/sh"),
    ),
    "a value from the environment": (
        "--data-dir=/var/lib/etcd",
        "--data-dir=$(DIR)",
        Expected("value-set-by-kubelet", "--data-dir"),
    ),
    "no data folder": ("    - --data-dir=/var/lib/etcd\n", "", Expected("etcd-flag-missing", key="data-dir")),
    "a name among the listeners": (
        "--listen-peer-urls=https://192.168.100.10:2380",
        "--listen-peer-urls=https://m1:2380",
        Expected("listener-not-ip", "'m1'"),
    ),
}


@pytest.mark.parametrize("case", MANIFESTS)
def test_an_invalid_etcd_manifest_is_refused(case: str, tmp_path: Path) -> None:
    old, new, expected = MANIFESTS[case]
    example = copy_example(tmp_path)
    path = example / "facts/master1/manifests/etcd.yaml"
    assert old in path.read_text()
    path.write_text(path.read_text().replace(old, new))
    with pytest.raises(Refused) as caught:
        load(example / "mapping.yaml")
    assert expected in caught.value.problems


def test_paths_are_resolved_on_the_host_and_environment_variables_are_read(tmp_path: Path) -> None:
    example = copy_example(tmp_path)
    path = example / "facts/master1/manifests/etcd.yaml"
    text = path.read_text().replace("      path: /var/lib/etcd\n", "      path: /data/etcd\n")
    text = text.replace("    image:", "    env:\n    - {name: ETCD_WAL_DIR, value: /var/lib/etcd/w}\n    image:")
    path.write_text(text)
    etcd = load(example / "mapping.yaml").facts["master1"].etcd
    assert etcd is not None
    assert (etcd.data_dir, etcd.wal_dir) == ("/data/etcd", "/data/etcd/w")
