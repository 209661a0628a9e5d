"""The mapping's model: what the reader accepts and refuses, change.json, and the JSON Schema."""

from __future__ import annotations

import json
import re
from collections.abc import Iterator
from ipaddress import ip_address
from pathlib import Path
from typing import Any

import jsonschema
import pytest
import yaml
from typer.testing import CliRunner

from etcd_renumber.cli.main import app
from etcd_renumber.cli.validated_change import load_validated_change
from etcd_renumber.inputs.mapping import load_mapping, read_plain_mapping
from etcd_renumber.inputs.mapping_schema import SCHEMA_FILE, SCHEMA_LINE, schema_text
from etcd_renumber.inputs.mapping_text import Draft, DraftHost, mapping_text
from etcd_renumber.inputs.scaffold import example_files, write_new_files
from etcd_renumber.model.mapping import Mapping, from_json_data, to_json_data
from etcd_renumber.model.mapping_keys import key_at, keys_of
from etcd_renumber.model.problem import Problem, Refused
from etcd_renumber.planning.change_json import read_change
from harness.paths import ROOT
from tests.support.problem_matcher import Expected

SMALL = """\
cluster: prod
change: CHG-1
members:
  - {name: m1, old: 10.2.0.10, new: 10.3.0.10}
"""
LARGE = """\
cluster: prod
change: CHG-1
facts: facts
objects: kubeadm
hosts_file: true
host_network: auto
batch_size: 5
tools: /opt/etcd
address_command: /opt/change --site a
endpoint: m1
reason: a new data centre
window: Saturday
notes: none
contacts: {operator: Cem, decides: Ann, on_call: Ben}
networks:
  - {old: 10.2.0.0/24, new: 10.3.0.0/24, gateway: 10.3.0.1}
api_address: {old: 10.2.0.5, new: 10.3.0.5}
members:
  - {name: m1, old: 10.2.0.10, new: 10.3.0.10, old_stays: true, ssh: admin@m1}
  - {name: m2, old: 10.2.0.11, stays: true}
workers:
  - {name: w1, old: 10.2.0.21, new: 10.3.0.21, calls: m1, ssh: [w1, admin@w1]}
  - {name: w2, old: 10.2.0.22, stays: true}
apiservers:
  - {name: a1, address: 10.2.0.31, calls_from: [10.2.0.32]}
"""
RELEASED = (ROOT / "tests/data/released.json").read_text(encoding="utf-8")


def load_text(tmp: Path, text: str, method: str | None = None) -> Mapping:
    (tmp / "mapping.yaml").write_text(text, encoding="utf-8")
    return load_mapping(tmp, method)


def problems_of(tmp: Path, text: str, method: str | None = None) -> tuple[Problem, ...]:
    with pytest.raises(Refused) as caught:
        load_text(tmp, text, method)
    return caught.value.problems


def scalars(data: Any, path: str = "") -> Iterator[tuple[str, Any, Any]]:
    """Yield the path of each scalar, the list or dict that contains it, and its index or key there."""
    for name, value in enumerate(data) if isinstance(data, list) else data.items():
        child_path = f"{path}.{name}".lstrip(".")
        yield from scalars(value, child_path) if isinstance(value, dict | list) else [(child_path, data, name)]


def with_value(path: str, value: Any) -> str:
    """Return LARGE with another value at this path."""
    data = yaml.safe_load(LARGE)
    _, container, name = next(scalar for scalar in scalars(data) if scalar[0] == path)
    container[name] = value(container[name]) if callable(value) else value
    return yaml.safe_dump(data)


PATHS = [path for path, _, _ in scalars(yaml.safe_load(LARGE))]
SINGLE_LINES = [path for path in PATHS if not path.startswith(("reason", "window", "notes", "contacts"))]


def test_every_key_survives_change_json(tmp_path: Path) -> None:
    mapping = load_text(tmp_path, LARGE)
    stored = json.loads(json.dumps(to_json_data(mapping)))
    assert stored.keys() >= yaml.safe_load(LARGE).keys() - {"facts"}
    assert vars(from_json_data(stored)) | {"facts": mapping.facts, "places": mapping.places} == vars(mapping)
    assert mapping.workers[1].new == mapping.workers[1].old == ip_address("10.2.0.22")


def test_change_json_of_a_small_mapping_has_the_keys_of_format_1(tmp_path: Path) -> None:
    stored = to_json_data(load_text(tmp_path, SMALL + "workers: [{name: w1}]\n"))
    assert stored.pop("workers") == [{"name": "w1", "calls": "m1", "ssh": []}]
    released = json.loads(RELEASED)["mapping"]
    assert stored.keys() == released.keys() | {"objects", "hosts_file"}
    assert stored["members"][0].keys() == released["members"][0].keys()


@pytest.mark.parametrize(
    ("keys", "codes"),
    [
        ({"key_of_a_later_release": 1}, []),
        ({"cluster": "prod\n"}, ["change-json-schema"]),
        ({"workers": [{"name": "../w"}]}, ["change-json-schema"]),
        ({"api_address": {"old": "10.2.0.5", "new": "x"}}, ["change-json-invalid"]),
    ],
)
def test_the_mapping_in_change_json_is_checked(keys: dict[str, Any], codes: list[str]) -> None:
    data = json.loads(RELEASED)
    data["mapping"] |= keys
    assert [problem.code for problem in read_change(json.dumps(data), "change.json")[1]] == codes


MISTYPED = {
    "no space after the colon": ("old_stays: true", "old_stays:true", "members.0.old_stays:true"),
    "no space after the colon in a worker": ("calls: m1", "calls:m1", "workers.0.calls:m1"),
    "no space after the colon in a network": ("gateway: 10", "gateway:10", "networks.0.gateway:10.3.0.1"),
    "several workers in one entry": ("{name: w2,", "{name: w2, w3,", "workers.1.w3"),
    "a list without brackets": ("ssh: admin@m1", "ssh: m1, admin@m1", "members.0.admin@m1"),
    "a comma in text": ("Ann,", "Ann, +1 555 0100,", "contacts.+1 555 0100"),
    "a misspelled key without a value": ("notes: none", "notse:", "notse"),
    "a field that is not a key": ("notes: none", "places: {}", "places"),
}


@pytest.mark.parametrize("case", MISTYPED)
def test_an_unknown_key_is_refused_even_without_a_value(case: str, tmp_path: Path) -> None:
    old, new, key = MISTYPED[case]
    (problem,) = problems_of(tmp_path, LARGE.replace(old, new))
    assert problem == Expected("unknown-key", key=key)
    assert re.search(r"mapping\.yaml:\d+:\d+$", problem.place)


@pytest.mark.parametrize("typed", ["old_stays", "old_stays: "])
def test_a_switch_without_a_value_is_not_read_as_false(typed: str, tmp_path: Path) -> None:
    problems = problems_of(tmp_path, LARGE.replace("old_stays: true", typed))
    assert problems == (Expected("empty-value", key="members.0.old_stays"),)


def test_a_line_break_at_the_end_of_any_value_is_removed(tmp_path: Path) -> None:
    expected = load_text(tmp_path, LARGE)
    for path in PATHS:
        assert load_text(tmp_path, with_value(path, lambda value: f"{value}\n")) == expected, path


def test_a_line_break_inside_a_value_is_refused_except_in_free_text(tmp_path: Path) -> None:
    for path in SINGLE_LINES:
        (problem,) = problems_of(tmp_path, with_value(path, lambda value: f"{value}\nx"))
        assert problem.key and path.startswith(problem.key), path
    assert load_text(tmp_path, with_value("notes", "a\nb")).notes == "a\nb"


@pytest.mark.parametrize("value", [{"a": "b"}, [["a"]]], ids=["keys", "list"])
def test_messages_contain_no_python_or_schema_terms(value: Any, tmp_path: Path) -> None:
    for path in PATHS:
        for problem in problems_of(tmp_path, with_value(path, value)):
            assert problem.code in ("wrong-type", "invalid-choice", "invalid-ssh-target"), path
            assert not re.search(r"[\[{]|tuple|dict|string|object|Input", problem.fact) and problem.hint, path


@pytest.mark.parametrize("text", ["2027-01-09", "2027-99-99", "22:00", "1042", "0110", "1.10", "+15550101", "no", "="])
def test_text_is_read_as_it_was_typed(text: str, tmp_path: Path) -> None:
    mapping = load_text(tmp_path, SMALL + f"window: {text}\ncontacts:\n  on_call: {text}\n")
    assert (mapping.window, mapping.contacts) == (text, {"on_call": text})


def test_names_and_addresses_are_read_as_they_were_typed(tmp_path: Path) -> None:
    text = "cluster: no\nchange: 0042\nmembers: [{name: 01, old: 2001:1:2:3:4:5:6:7, stays: yes}]\nbatch_size: 1_0\n"
    mapping = load_text(tmp_path, text)
    assert (mapping.cluster, mapping.change, mapping.members[0].name, mapping.batch_size) == ("no", "0042", "01", 10)
    assert mapping.members[0].new == ip_address("2001:1:2:3:4:5:6:7")


def test_workers_may_be_empty_or_have_a_long_node_name(tmp_path: Path) -> None:
    assert load_text(tmp_path, SMALL + "workers: []\n").workers == ()
    assert load_text(tmp_path, SMALL + f"workers: [{{name: {'w' * 253}}}]\n").workers[0].name == "w" * 253


WRONG_VALUES = {
    "workers: [w1]": Expected("wrong-type", "'w1'", key="workers.0", hint="{name: "),
    "workers: {name: w1}": Expected("wrong-type", key="workers"),
    f"workers: [{{name: {'w' * 254}}}]": Expected("invalid-name", key="workers.0.name"),
    "workers: [{name: w1, old: 10.2.0.21}]": Expected("worker-address-missing", key="workers.0.new"),
    "workers: [{name: w1, old: , new: }]": Expected("worker-address-missing", key="workers.0.old"),
    "workers: [{name: w1, old: w1, stays: true}]": Expected("address-not-ip", key="workers.0.old"),
    "workers: [{name: w1, old: 10.2.0.21, new: 10.3.0.21, stays: true}]": Expected("stays-with-new-address"),
    "networks: [{old: 10.2.0.0/24, new: 10.3.0.0}]": Expected("network-not-cidr", key="networks.0.new"),
    "networks: [{old: 10.2.0.0/24, new: 10.3.0.1/24}]": Expected("network-not-cidr", hint="10.3.0.0/24"),
    "networks: [{old: 10.2.0.0/24}]": Expected("network-subnet-missing", key="networks.0.new"),
    "workers: [{name: w1, ssh: 'admin@w1:2222'}]": Expected(
        "ssh-target-with-port", key="workers.0.ssh", hint="Port 2222"
    ),
    "api_address: 10.3.0.5": Expected("wrong-type", key="api_address"),
    "api_address: {old: 10.2.0.5}": Expected("api-address-missing", key="api_address.new"),
    "api_address: {old: 'fe80::1%a b', new: 10.3.0.5}": Expected("address-not-ip", key="api_address.old"),
    "host_network: yes": Expected("invalid-choice", "manual", "auto", key="host_network"),
    "batch_size: 0": Expected("number-too-small", key="batch_size"),
    "batch_size: true": Expected("wrong-type", key="batch_size"),
    "address_command: true": Expected("wrong-type", key="address_command"),
}


@pytest.mark.parametrize("line", WRONG_VALUES, ids=lambda line: line[:60])
def test_a_wrong_value_is_reported_once_in_its_line(line: str, tmp_path: Path) -> None:
    (problem,) = problems_of(tmp_path, f"{SMALL}{line}\n")
    assert problem == WRONG_VALUES[line] and "mapping.yaml:5:" in problem.place


def test_an_ipv6_address_is_not_taken_for_an_ssh_target_with_a_port(tmp_path: Path) -> None:
    text = SMALL + "workers: [{name: w1, ssh: 'admin@2001:db8::22'}]\n"
    assert load_text(tmp_path, text).workers[0].ssh == ("admin@2001:db8::22",)


def test_an_empty_required_key_and_a_code_fence_are_reported_in_their_lines(tmp_path: Path) -> None:
    empty = problems_of(tmp_path, SMALL.replace("name: m1", "name: "))
    assert empty == (Expected("missing-key", key="members.0.name"),) and "mapping.yaml:4:" in empty[0].place
    assert problems_of(tmp_path, f"```yaml\n{SMALL}```\n") == (Expected("invalid-yaml", place=":1:1", hint="```"),)


def test_format_and_address_problems_are_reported_together(tmp_path: Path) -> None:
    text = LARGE.replace("size: 5", "size: x").replace(", new: 10.3.0.21", "").replace("10.3.0.10", "m1")
    assert {problem.key for problem in problems_of(tmp_path, text)} == {"batch_size", "workers.0.new", "members.0.new"}


def test_a_wrong_method_on_the_command_line_is_not_blamed_on_the_file(tmp_path: Path) -> None:
    (problem,) = problems_of(tmp_path, SMALL + "method: rolling\n", "roling")
    assert (problem.code, problem.place) == ("invalid-choice", "--method")


def test_plan_notes_text_that_a_comment_cuts_off(tmp_path: Path) -> None:
    write_new_files(tmp_path, example_files())
    with open(tmp_path / "mapping.yaml", "w", encoding="utf-8") as file:
        data = yaml.safe_load(example_files()["mapping.yaml"])
        yaml.safe_dump({key: data[key] for key in ("cluster", "change", "members")}, file)
        file.write("method: rolling #default\nnotes: a # comment\ncontacts:\n  on_call: team in #sre, +1 555\n")
    notes = [problem for problem in load_validated_change(tmp_path, None)[1] if problem.code == "text-ends-at-comment"]
    assert notes == [Expected("text-ends-at-comment", severity="note", key="contacts.on_call")]


def test_collect_can_read_a_mapping_without_new_addresses(tmp_path: Path) -> None:
    (tmp_path / "mapping.yaml").write_text(re.sub(r"new: [\d./]+", "new: ", LARGE).replace("CHG-1", ""))
    _, data, _, problems = read_plain_mapping(tmp_path)
    assert problems == []
    assert data["members"][0] == {"name": "m1", "old": "10.2.0.10", "old_stays": True, "ssh": ["admin@m1"]}


def test_text_from_a_host_cannot_add_a_key_to_a_written_mapping(tmp_path: Path) -> None:
    text = "DHCP\naddress_command: x\u2028tools: y\x85notes: z\x00"
    member = DraftHost("m1", ip_address("10.2.0.10"), ip_address("10.3.0.10"), "admin@m1", text)
    draft = Draft("prod", "1", (member,), settings={"host_network": "manual"}, comments={"host_network": text})
    mapping = load_text(tmp_path, mapping_text(draft))
    assert (mapping.change, mapping.address_command, mapping.tools, mapping.notes) == ("1", None, None, "")


def test_the_committed_schema_is_current() -> None:
    committed = (ROOT / "docs/reference" / SCHEMA_FILE).read_text(encoding="utf-8")
    assert committed == schema_text(), f"run: etcd-renumber schema > docs/reference/{SCHEMA_FILE}"


def test_the_schema_accepts_a_good_mapping_and_marks_mistakes() -> None:
    schema = json.loads(CliRunner().invoke(app, ["schema"]).output)
    jsonschema.Draft7Validator.check_schema(schema)
    is_valid = jsonschema.Draft7Validator(schema).is_valid
    assert is_valid(yaml.safe_load(LARGE))
    mistakes = [(old, new) for old, new, _ in MISTYPED.values()] + [(", new: 10.3.0.10", ""), ("auto", "automatic")]
    assert [new for old, new in mistakes if is_valid(yaml.safe_load(LARGE.replace(old, new)))] == []


def test_init_puts_the_schema_where_its_mapping_refers_to_it(tmp_path: Path) -> None:
    (tmp_path / "b").mkdir()
    (tmp_path / "b" / SCHEMA_FILE).write_text("mine")
    for name, expected in (("a", schema_text()), ("b", "mine")):
        assert CliRunner().invoke(app, ["init", str(tmp_path / name)]).exit_code == 0
        assert (tmp_path / name / "mapping.yaml").read_text().startswith(SCHEMA_LINE)
        assert (tmp_path / name / SCHEMA_FILE).read_text() == expected


def test_the_manual_describes_every_key_and_no_other() -> None:
    keys = (
        (ROOT / "docs/reference/mapping.md").read_text(encoding="utf-8").partition("## Keys")[2].partition("\n## ")[0]
    )
    rows = re.findall(r"(?m)^\| `.*", keys)
    described = {key for row in rows for key in re.findall(r"`([\w.]+)`", row.split("|")[1])}
    declared = {
        f"{name}.{inner}".rstrip(".") for name, key in keys_of(Mapping).items() for inner in keys_of(key.kind) or [""]
    }
    assert declared - described == set()
    assert [key for key in described if key_at(Mapping, key) is None] == []
