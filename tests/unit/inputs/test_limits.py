"""Large input is read with linear work, and input beyond the limits is refused with one clear error."""

from __future__ import annotations

import io
import json
import sys
from collections.abc import Callable
from pathlib import Path
from types import SimpleNamespace
from typing import Any

import pytest
import yaml

from etcd_renumber.importers.formats import documents
from etcd_renumber.importers.reader import read_source, read_table
from etcd_renumber.importers.results import Line
from etcd_renumber.inputs import limits
from etcd_renumber.inputs.mapping import load, load_mapping
from etcd_renumber.inputs.scaffold import example_files, write_new_files
from etcd_renumber.model.problem import Refused
from harness.paths import ROOT
from tests.support.command_line import cli, codes
from tests.support.import_samples import INVENTORY_JSON, KUBEKEY, NODES_JSON, YAML
from tests.support.problem_matcher import Expected

MAPPING = "cluster: prod\nchange: CHG-1\nmembers: [{name: m1, old: 10.2.0.10, new: 10.3.0.10}]\n"


def hosts(count: int) -> list[tuple[str, str, str]]:
    return [(f"n{n}", f"10.2.{n // 250}.{n % 250 + 1}", f"10.3.{n // 250}.{n % 250 + 1}") for n in range(count)]


def text_builder(row: str, header: str = "") -> Callable[[int], str]:
    return lambda count: header + "".join(row.format(*host) for host in hosts(count))


def node_list(count: int, images: int = 0) -> dict[str, Any]:
    def node(name: str, address: str) -> dict[str, Any]:
        labels = {"node-role.kubernetes.io/control-plane": ""} if name == "n0" else {}
        status = {
            "addresses": [{"type": "InternalIP", "address": address}],
            "images": [{"names": ["x" * 2000]}] * images,
        }
        return {"kind": "Node", "metadata": {"name": name, "labels": labels}, "status": status}

    return {"apiVersion": "v1", "items": [node(name, old) for name, old, _ in hosts(count)], "kind": "List"}


TEXT_BUILDERS: dict[str, Callable[[int], str]] = {
    "CSV": text_builder("{},{},{}\n", "name,old,new\n"),
    "arrows": text_builder("{}: {} -> {}\n"),
    "labels": text_builder("{} old={} new={}\n"),
    "inventory": lambda count: "[etcd]\n" + text_builder("{} ip={}\n")(count).replace("\n", "\n[kube_node]\n", 1),
    "JSON Lines": text_builder('{{"name": "{}", "old": "{}", "new": "{}"}}\n'),
    "kubectl -o json": lambda count: json.dumps(node_list(count), indent=4),
    "kubectl -o yaml": lambda count: yaml.safe_dump(node_list(count)),
}


def count_function_calls(text: str) -> int:
    """Return the number of Python functions that are called, which unlike time does not depend on the machine."""
    calls = 0

    def count(frame: object, event: str, argument: object) -> None:
        nonlocal calls
        calls += event == "call"

    sys.setprofile(count)
    try:
        assert read_table(text).problems == ()
    finally:
        sys.setprofile(None)
    return calls


@pytest.mark.parametrize("form", TEXT_BUILDERS)
def test_the_work_is_linear_in_the_number_of_hosts(form: str) -> None:
    small, large = TEXT_BUILDERS[form](30), TEXT_BUILDERS[form](120)
    read_table(large)  # fills the caches
    assert count_function_calls(large) < 5 * count_function_calls(small)


def test_a_node_list_may_be_larger_than_a_table(tmp_path: Path) -> None:
    (tmp_path / "nodes.json").write_text("$ kubectl get nodes -o json\n" + json.dumps(node_list(150, 40), indent=4))
    content = read_source(str(tmp_path / "nodes.json"))
    assert len(content) > limits.TABLE_BYTES
    parsed = read_table(content.decode())
    assert (parsed.problems, len(parsed.rows), len(parsed.workers)) == ((), 1, 149)


@pytest.mark.parametrize(
    "text", [NODES_JSON, yaml.safe_dump(json.loads(NODES_JSON)), INVENTORY_JSON, YAML, KUBEKEY], ids=len
)
def test_a_large_document_is_read_like_a_small_one(text: str, monkeypatch: pytest.MonkeyPatch) -> None:
    small = read_table(text)
    monkeypatch.setattr(documents, "LARGE_CHARACTERS", 0)
    monkeypatch.setattr(limits, "TABLE_BYTES", 0)
    assert small.rows and read_table(text) == small


def test_a_command_above_a_large_document_is_reported_as_skipped(monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr(documents, "LARGE_CHARACTERS", 0)
    line = Line(2, "$ kubectl get nodes -o json")
    assert read_table(f"\n{line.text}\n{NODES_JSON}").skipped == ((line.number, line.text),)


def test_standard_input_is_not_read_beyond_the_limit(monkeypatch: pytest.MonkeyPatch) -> None:
    stream = io.BytesIO(b"cp1,10.2.0.1\n" * 1_000_000)
    monkeypatch.setattr(sys, "stdin", SimpleNamespace(buffer=stream))
    with pytest.raises(Refused) as refused:
        read_source("-")
    assert refused.value.problems == (Expected("file-too-large", f"{limits.TABLE_BYTES:,}"),)
    assert stream.tell() == limits.TABLE_BYTES + 1


def nested(depth: int) -> str:
    return "[" * depth + "]" * depth


TOO_MANY, TOO_DEEP = "too-many-entries", "nesting-too-deep"
TABLES: dict[str, tuple[Callable[[], str], str]] = {
    "characters": (lambda: "x" * (limits.TABLE_BYTES + 1), "file-too-large"),
    "lines": (lambda: "\n" * (limits.TABLE_LINES + 1), TOO_MANY),
    "hosts": (lambda: "a 10.2.0.1\n" * (limits.ENTRIES + 1), TOO_MANY),
    "columns": (lambda: "cp1,10.2.0.1" + ",x" * limits.TABLE_COLUMNS, TOO_MANY),
    "a long line": (lambda: "cp1 10.2.0.1 " + "x" * limits.LINE_CHARACTERS, TOO_MANY),
    "a long JSON list": (lambda: json.dumps([{}] * (limits.ENTRIES + 1)), TOO_MANY),
    "deep JSON": (lambda: f'{{"kind": {nested(600)}}}', TOO_DEEP),
    "very deep JSON": (lambda: nested(100_000), TOO_DEEP),
    "deep YAML": (lambda: f"kind: {nested(100_000)}", TOO_DEEP),
    "deep groups": (lambda: "".join(f"[g{n}:children]\ng{n + 1}\n" for n in range(2000)) + "[g2000]\na ip=10.2.0.1",
        TOO_DEEP),
}  # fmt: skip


@pytest.mark.parametrize("case", TABLES)
def test_a_table_beyond_a_limit_gets_one_error(case: str) -> None:
    make_text, code = TABLES[case]
    assert read_table(make_text()).problems == (Expected(code),)


MAPPINGS: dict[str, tuple[Callable[[], str], str]] = {
    "bytes": (lambda: "#" * limits.FILE_BYTES, "file-too-large"),
    "brackets": (lambda: f"window: {nested(600)}", TOO_DEEP),
    "very many brackets": (lambda: f"window: {nested(100_000)}", TOO_DEEP),
    "hyphens": (lambda: "window:\n" + "- " * 600, TOO_DEEP),
    "workers": (lambda: f"workers: [{'1,' * 450_000}]", TOO_MANY),
    "networks": (lambda: f"networks: [{'{},' * (limits.NETWORKS + 1)}]", TOO_MANY),
}


@pytest.mark.parametrize("case", MAPPINGS)
def test_a_mapping_beyond_a_limit_gets_one_error(case: str, tmp_path: Path) -> None:
    make_text, code = MAPPINGS[case]
    (tmp_path / "mapping.yaml").write_text(MAPPING + make_text())
    with pytest.raises(Refused) as refused:
        load_mapping(tmp_path)
    assert refused.value.problems == (Expected(code),)


@pytest.mark.parametrize("depth", [600, 400_000])
def test_a_deeply_nested_manifest_is_refused_for_that_reason(depth: int, tmp_path: Path) -> None:
    write_new_files(tmp_path, example_files())
    with open(tmp_path / "facts/master1/manifests/kube-scheduler.yaml", "a") as file:
        file.write(f"x: {nested(depth)}\n")
    with pytest.raises(Refused) as refused:
        load(tmp_path)
    assert refused.value.problems == (Expected(TOO_DEEP),)


def test_many_errors_of_one_kind_are_counted_and_hide_no_other(tmp_path: Path) -> None:
    (tmp_path / "mapping.yaml").write_text(f"{MAPPING}workers: [{'1,' * 300}]\nbatch_size: 0\n")
    status, _, err = cli("reconnect", ".", cwd=tmp_path)
    assert (status, codes(err)) == (2, ["wrong-type"] * 20 + ["number-too-small"])
    assert codes(err, "note") == ["more-problems"] and " 280 " in err


def test_the_manual_states_every_limit() -> None:
    section = (ROOT / "docs/reference/limitations.md").read_text(encoding="utf-8").partition("## Size of the input")[2]
    numbers = {name: value for name, value in vars(limits).items() if name.isupper() and isinstance(value, int)}
    assert numbers and [name for name, value in numbers.items() if f" {value:,} " not in section] == []
