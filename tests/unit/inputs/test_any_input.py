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
MUTATIONS_PER_FILE = 40

VALUES = (
    "", "~", "5", "-1", "1.5", "yes", "[]", "{}", "[x]", "{a: b}", "[[]]", "[{}]", "'", '"', "*x", "&x y", "<<",
    "!!timestamp z",
    "!!bool z", "!!int z", "!!float z", "!!binary z", "!!null z", "!!set [x]", "!!omap {a: b}", "!!python/name:os",
    "2026-99-99",
    "\t", "a: b", "a b", "$(X)", "$$(X)", "%", "|", "192.168.110.11", "192.168.100.10", "::ffff:192.168.100.10",
    "fe80::1%eth0",
    "https://192.168.100.10:99999", "https://192.168.100.10:x", "https://[::1", "https://", "https://192.168.100.10:-1",
    ",", "=",
    "٣", "\u2028", "\0", "\n---\n\tx", "\n---\n- {", "{<<: {stays: true}}", "\n  command: 5", "\n  command: {a: b}",
    "!!int ''",
)  # fmt: skip
# Each mutation replaces one line of the file with the lines that it returns.
MUTATIONS: tuple[Callable[[random.Random, str], str], ...] = (
    lambda rng, line: "",
    lambda rng, line: line + line,
    lambda rng, line: " " * rng.randrange(1, 4) + line,
    lambda rng, line: line.lstrip(),
    lambda rng, line: re.sub(r"[:=].*", lambda m: m[0][0] + rng.choice((" ", "")) + rng.choice(VALUES), line, count=1),
    lambda rng, line: re.sub(r"([:=]) ?[^:=]*$", lambda m: f"{m[1]} {rng.choice(VALUES)}\n", line),
    lambda rng, line: re.sub(r"\S+\s*$", lambda m: rng.choice(VALUES) + "\n", line),
    lambda rng, line: re.sub(r"\w+", lambda m: rng.choice(VALUES), line, count=1),
    lambda rng, line: f"{line[: (cut := rng.randrange(len(line)))]}{rng.choice(VALUES)}{line[cut:]}",
    lambda rng, line: line[: rng.randrange(len(line))] + "\n",
)


def mutate(seed: int, text: str) -> str:
    """Return the text with one to three lines mutated."""
    rng = random.Random(seed)
    lines = text.splitlines(keepends=True)
    for _ in range(rng.choice((1, 1, 2, 3))):
        number = rng.randrange(len(lines))
        lines[number] = rng.choice(MUTATIONS)(rng, lines[number] or "\n")
    return "".join(lines)


def errors_of(mapping: Path) -> list[Problem]:
    """Process the input as `plan` and `render` do. Return the errors that prevent rendering, if any."""
    try:
        cluster = load(mapping)
        errors = [p for p in validate_cluster(cluster) if p.severity == "error"]
        if not errors:
            render(plan(cluster))
        return errors
    except Refused as refused:
        assert refused.problems and all(p.code for p in refused.problems)
        return list(refused.problems)


def write_kubeadm(tmp: Path) -> None:
    make_scenario(tmp, HOSTS, snapshots="each", objects="kubeadm", hosts_file=True, endpoint="master1")


def write_restore(tmp: Path) -> None:
    make_scenario(tmp, HOSTS, method="restore", accept_loss=False, bump_revision=9, tools=None)


def write_kubespray(tmp: Path) -> None:
    render_scenario(
        tmp, HOSTS, {h.name: service_facts(SERVICE_LAYOUTS["Kubespray"], h, HOSTS) for h in HOSTS}, method="bridge"
    )


def write_kubeasz(tmp: Path) -> None:
    render_scenario(tmp, HOSTS, {h.name: service_facts(SERVICE_LAYOUTS["kubeasz"], h, HOSTS) for h in HOSTS})


def write_external_etcd(tmp: Path) -> None:
    external_etcd_scenario(tmp)


PODS = "facts/master1/manifests"
FILES: dict[str, tuple[Callable[[Path], None], str]] = {
    "a mapping": (write_kubeadm, "mapping.yaml"),
    "a mapping of a restore": (write_restore, "mapping.yaml"),
    "a mapping with apiservers": (write_external_etcd, "mapping.yaml"),
    "etcd.yaml": (write_kubeadm, f"{PODS}/etcd.yaml"),
    "kube-apiserver.yaml": (write_kubeadm, f"{PODS}/kube-apiserver.yaml"),
    "kube-scheduler.yaml": (write_kubeadm, f"{PODS}/kube-scheduler.yaml"),
    "kube-apiserver.yaml with an etcd service": (write_kubespray, f"{PODS}/kube-apiserver.yaml"),
    "kube-apiserver.yaml of external etcd": (write_external_etcd, f"{PODS}/kube-apiserver.yaml"),
    "etcd.env": (write_kubespray, "facts/master1/etcd.env"),
    "etcd.service": (write_kubeasz, "facts/master1/etcd.service"),
}


@pytest.mark.parametrize("name", FILES)
def test_no_mutation_of_a_valid_file_causes_a_traceback(name: str, tmp_path: Path) -> None:
    write_input, file = FILES[name]
    write_input(tmp_path)
    original = (tmp_path / file).read_text()
    for seed in range(MUTATIONS_PER_FILE):
        text = mutate(seed, original)
        (tmp_path / file).write_text(text)
        try:
            errors_of(tmp_path / "mapping.yaml")
        except Exception as error:
            pytest.fail(f"{type(error).__name__} with seed {seed}:\n{text}")


COMMAND = "spec.containers.0.command"
# File, original text, replacement, and the expected error (None if the change can be planned).
REGRESSIONS: dict[str, tuple[str, str, str, Expected | None]] = {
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
    "a tag in a pod": ("etcd.yaml", "tier: control-plane", "tier: !!bool z",
        Expected("pod-invalid-scalar", place="etcd.yaml")),
    "invalid YAML with a new address": ("kube-scheduler.yaml", "kind: Pod\n", "kind: Pod\n  x: 192.168.110.11\n",
     Expected("invalid-yaml")),
    "an invalid port": (
        "kube-apiserver.yaml of external etcd", "https://192.168.100.10:2379", "https://192.168.100.10:99999",
        Expected("etcd-server-invalid-url", "https://192.168.100.10:99999"),
    ),
    "invalid YAML after the document": ("kube-apiserver.yaml of external etcd", "\nstatus: {}\n",
        "\nstatus: {}\n---\n- {\n",
     None),
}  # fmt: skip


@pytest.mark.parametrize("case", REGRESSIONS)
def test_input_that_once_caused_a_traceback_is_refused_or_planned(case: str, tmp_path: Path) -> None:
    name, old, new, expected = REGRESSIONS[case]
    write_input, file = FILES[name]
    write_input(tmp_path)
    path = tmp_path / file
    assert old in path.read_text()
    path.write_text(path.read_text().replace(old, new, 1))
    errors = errors_of(tmp_path / "mapping.yaml")
    assert (expected in errors) if expected else errors == []


# Damage from editing or copying: a line is lost, doubled, truncated or shifted, or gets another line's value.
SMALL_MUTATIONS = (MUTATIONS[0], MUTATIONS[1], MUTATIONS[2], MUTATIONS[3], MUTATIONS[9])


def mutate_slightly(rng: random.Random, text: str) -> str:
    lines = text.splitlines(keepends=True)
    number, other = rng.randrange(len(lines)), rng.randrange(len(lines))
    value = re.search(r"[^=:]*$", lines[other])
    mutations = (
        *SMALL_MUTATIONS,
        lambda rng, line: re.sub(r"[^=:]*$", lambda m: value[0] if value else "", line, count=1),
    )
    lines[number] = rng.choice(mutations)(rng, lines[number])
    return "".join(lines)


@pytest.mark.parametrize("method", [method for method in METHODS if method != "recover"])
def test_a_mutated_manifest_loses_nothing_without_a_report(method: str, tmp_path: Path) -> None:
    """Either a problem is reported, or the rendered file differs from the input only in the planned addresses."""
    scenario = make_scenario(tmp_path, HOSTS, version="3.5", method=method)
    moves, known_problems = (
        scenario.change.cluster.mapping.moves(),
        {p.fact for p in validate_cluster(scenario.change.cluster)},
    )
    rng = random.Random(method)
    for _ in range(100):
        path = rng.choice(sorted((tmp_path / "facts").glob("*/manifests/*.yaml")))
        original = path.read_text()
        path.write_text(mutate_slightly(rng, original))
        try:
            cluster = load(tmp_path / "mapping.yaml")
            new_problems = {p.fact for p in validate_cluster(cluster)} - known_problems
            if not new_problems:
                new = {m.file: m.new for m in plan(cluster).manifests[path.parent.parent.name]}
                expected = path.read_text()
                for a, b in moves.items():
                    expected = re.sub(rf"\b{re.escape(str(a))}\b", str(b), expected)
                assert new[path.name] == expected and new.keys() == {p.name for p in path.parent.iterdir()}
        except Refused as refused:
            assert refused.problems
        path.write_text(original)
