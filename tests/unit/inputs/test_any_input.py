"""Any mapping, manifest or unit file is planned or refused with problems, and never causes a traceback.

The tests mutate valid files with a fixed seed. They replace lines and words with edge cases of YAML, URLs and
commands.
"""

from __future__ import annotations

import random
import re
from collections.abc import Callable
from pathlib import Path

import pytest

from etcd_renumber.inputs.mapping import load
from etcd_renumber.methods import METHODS
from etcd_renumber.model.problem import Problem, Refused
from etcd_renumber.planning.plan import plan
from etcd_renumber.render.change_folder import render
from etcd_renumber.validation.validator import validate_cluster
from harness.scenario import hosts, make_scenario, render_scenario
from tests.support.etcd_services import SERVICE_LAYOUTS, service_facts
from tests.support.external_etcd import external_etcd_scenario
from tests.support.problem_matcher import Expected

HOSTS = hosts(3)
EACH = 40  # changes of each file

VALUES = (
    "", "~", "5", "-1", "1.5", "yes", "[]", "{}", "[x]", "{a: b}", "[[]]", "[{}]", "'", '"', "*x", "&x y", "<<", "!!timestamp z",
    "!!bool z", "!!int z", "!!float z", "!!binary z", "!!null z", "!!set [x]", "!!omap {a: b}", "!!python/name:os", "2026-99-99",
    "\t", "a: b", "a b", "$(X)", "$$(X)", "%", "|", "192.168.110.11", "192.168.100.10", "::ffff:192.168.100.10", "fe80::1%eth0",
    "https://192.168.100.10:99999", "https://192.168.100.10:x", "https://[::1", "https://", "https://192.168.100.10:-1", ",", "=",
    "٣", "\u2028", "\0", "\n---\n\tx", "\n---\n- {", "{<<: {stays: true}}", "\n  command: 5", "\n  command: {a: b}", "!!int ''",
)  # fmt: skip
# Each mutation replaces one line of the file with the lines that it returns.
CHANGES: tuple[Callable[[random.Random, str], str], ...] = (
    lambda r, line: "",
    lambda r, line: line + line,
    lambda r, line: " " * r.randrange(1, 4) + line,
    lambda r, line: line.lstrip(),
    lambda r, line: re.sub(r"[:=].*", lambda m: m[0][0] + r.choice((" ", "")) + r.choice(VALUES), line, count=1),
    lambda r, line: re.sub(r"([:=]) ?[^:=]*$", lambda m: f"{m[1]} {r.choice(VALUES)}\n", line),
    lambda r, line: re.sub(r"\S+\s*$", lambda m: r.choice(VALUES) + "\n", line),
    lambda r, line: re.sub(r"\w+", lambda m: r.choice(VALUES), line, count=1),
    lambda r, line: f"{line[: (cut := r.randrange(len(line)))]}{r.choice(VALUES)}{line[cut:]}",
    lambda r, line: line[: r.randrange(len(line))] + "\n",
)


def changed(seed: int, text: str) -> str:
    """Return the text with one to three lines mutated."""
    chance = random.Random(seed)
    lines = text.splitlines(keepends=True)
    for _ in range(chance.choice((1, 1, 2, 3))):
        number = chance.randrange(len(lines))
        lines[number] = chance.choice(CHANGES)(chance, lines[number] or "\n")
    return "".join(lines)


def taken(mapping: Path) -> list[Problem]:
    """Process the input as `plan` and `render` do. Return the errors that prevent rendering, if any."""
    try:
        cluster = load(mapping)
        found = [p for p in validate_cluster(cluster) if p.severity == "error"]
        if not found:
            render(plan(cluster))
        return found
    except Refused as refused:
        assert refused.problems and all(p.code for p in refused.problems)
        return list(refused.problems)


def kubeadm(tmp: Path) -> None:
    make_scenario(tmp, HOSTS, snapshots="each", objects="kubeadm", hosts_file=True, endpoint="master1")


def restored(tmp: Path) -> None:
    make_scenario(tmp, HOSTS, method="restore", accept_loss=False, bump_revision=9, tools=None)


def unit(tmp: Path) -> None:
    render_scenario(
        tmp, HOSTS, {h.name: service_facts(SERVICE_LAYOUTS["Kubespray"], h, HOSTS) for h in HOSTS}, method="bridge"
    )


def bare_unit(tmp: Path) -> None:
    render_scenario(tmp, HOSTS, {h.name: service_facts(SERVICE_LAYOUTS["kubeasz"], h, HOSTS) for h in HOSTS})


def on_hosts_of_its_own(tmp: Path) -> None:
    external_etcd_scenario(tmp)


PODS = "facts/master1/manifests"
FILES: dict[str, tuple[Callable[[Path], None], str]] = {
    "a mapping": (kubeadm, "mapping.yaml"),
    "a mapping of a restore": (restored, "mapping.yaml"),
    "a mapping with apiservers": (on_hosts_of_its_own, "mapping.yaml"),
    "etcd.yaml": (kubeadm, f"{PODS}/etcd.yaml"),
    "kube-apiserver.yaml": (kubeadm, f"{PODS}/kube-apiserver.yaml"),
    "kube-scheduler.yaml": (kubeadm, f"{PODS}/kube-scheduler.yaml"),
    "kube-apiserver.yaml beside a unit": (unit, f"{PODS}/kube-apiserver.yaml"),
    "kube-apiserver.yaml on a host of its own": (on_hosts_of_its_own, f"{PODS}/kube-apiserver.yaml"),
    "the environment of a unit": (unit, "facts/master1/etcd.env"),
    "a unit": (bare_unit, "facts/master1/etcd.service"),
}


@pytest.mark.parametrize("name", FILES)
def test_no_mutation_of_a_valid_file_causes_a_traceback(name: str, tmp_path: Path) -> None:
    made, file = FILES[name]
    made(tmp_path)
    good = (tmp_path / file).read_text()
    for seed in range(EACH):
        text = changed(seed, good)
        (tmp_path / file).write_text(text)
        try:
            taken(tmp_path / "mapping.yaml")
        except Exception as error:
            pytest.fail(f"{type(error).__name__} with change {seed}:\n{text}")


COMMAND = "spec.containers.0.command"
# File, original text, replacement, and the expected error (None if the change can be planned).
ENDED_SO: dict[str, tuple[str, str, str, Expected | None]] = {
    "a list as method": ("a mapping", "snapshots: each", "method: [rolling]",
     Expected("invalid-choice", "a list", key="method")),
    "a mapping as method": ("a mapping", "snapshots: each", "method: {a: b}",
     Expected("invalid-choice", "a set of keys", key="method")),
    "a tag in a mapping": ("a mapping", "cluster: test", "cluster: !!timestamp z",
     Expected("yaml-invalid-scalar", place="mapping.yaml")),
    "a number as command of etcd": ("etcd.yaml", "  - command:\n", "  - command: 5\n    words:\n",
     Expected("pod-expected-list", key=COMMAND)),
    "a number as command": ("kube-scheduler.yaml", "  - command:\n", "  - command: 5\n    words:\n",
     Expected("pod-expected-list", key=COMMAND)),
    "a mapping as command": ("kube-scheduler.yaml", "  - command:\n", "  - command: {a: b}\n    words:\n",
     Expected("pod-expected-list", key=COMMAND)),
    "a tag in a pod": ("etcd.yaml", "tier: control-plane", "tier: !!bool z", Expected("pod-invalid-scalar", place="etcd.yaml")),
    "no YAML, with a new address": ("kube-scheduler.yaml", "kind: Pod\n", "kind: Pod\n  x: 192.168.110.11\n",
     Expected("invalid-yaml")),
    "a port that is none": (
        "kube-apiserver.yaml on a host of its own", "https://192.168.100.10:2379", "https://192.168.100.10:99999",
        Expected("etcd-server-invalid-url", "https://192.168.100.10:99999"),
    ),
    "no YAML behind the document": ("kube-apiserver.yaml on a host of its own", "\nstatus: {}\n", "\nstatus: {}\n---\n- {\n",
     None),
}  # fmt: skip


@pytest.mark.parametrize("case", ENDED_SO)
def test_input_that_once_caused_a_traceback_is_refused_or_planned(case: str, tmp_path: Path) -> None:
    name, old, new, expected = ENDED_SO[case]
    made, file = FILES[name]
    made(tmp_path)
    path = tmp_path / file
    assert old in path.read_text()
    path.write_text(path.read_text().replace(old, new, 1))
    found = taken(tmp_path / "mapping.yaml")
    assert (expected in found) if expected else found == []


# Damage from editing or copying: a line is lost, doubled, truncated or shifted, or gets another line's value.
SMALL = (CHANGES[0], CHANGES[1], CHANGES[2], CHANGES[3], CHANGES[9])


def slightly_changed(chance: random.Random, text: str) -> str:
    lines = text.splitlines(keepends=True)
    number, other = chance.randrange(len(lines)), chance.randrange(len(lines))
    value = re.search(r"[^=:]*$", lines[other])
    changes = (*SMALL, lambda r, line: re.sub(r"[^=:]*$", lambda m: value[0] if value else "", line, count=1))
    lines[number] = chance.choice(changes)(chance, lines[number])
    return "".join(lines)


@pytest.mark.parametrize("method", [method for method in METHODS if method != "recover"])
def test_a_mutated_manifest_loses_nothing_without_a_report(method: str, tmp_path: Path) -> None:
    """Either a problem is reported, or the rendered file differs from the input only in the planned addresses."""
    made = make_scenario(tmp_path, HOSTS, version="3.5", method=method)
    moves, usual = made.change.cluster.mapping.moves(), {p.fact for p in validate_cluster(made.change.cluster)}
    chance = random.Random(method)
    for _ in range(100):
        path = chance.choice(sorted((tmp_path / "facts").glob("*/manifests/*.yaml")))
        good = path.read_text()
        path.write_text(slightly_changed(chance, good))
        try:
            cluster = load(tmp_path / "mapping.yaml")
            found = {p.fact for p in validate_cluster(cluster)} - usual
            if not found:
                new = {m.file: m.new for m in plan(cluster).manifests[path.parent.parent.name]}
                expected = path.read_text()
                for a, b in moves.items():
                    expected = re.sub(rf"\b{re.escape(str(a))}\b", str(b), expected)
                assert new[path.name] == expected and new.keys() == {p.name for p in path.parent.iterdir()}
        except Refused as refused:
            assert refused.problems
        path.write_text(good)
