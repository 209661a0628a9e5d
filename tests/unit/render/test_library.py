"""The split between a short runbook.sh with literal values and a lib/ that is the same in every change."""

from __future__ import annotations

import re
import shutil
import subprocess
from collections.abc import Callable
from pathlib import Path

import pytest

from etcd_renumber.artifacts.lint import lint
from etcd_renumber.assets import template
from etcd_renumber.inputs.mapping import load
from etcd_renumber.model.endpoint_drivers import ENDPOINT_DRIVERS
from etcd_renumber.model.problem import Refused
from etcd_renumber.planning.plan import plan
from etcd_renumber.render.bash import command
from etcd_renumber.render.change_folder import render
from etcd_renumber.render.library import library_files, release_checksum
from harness.paths import EXAMPLE, TEMPLATES
from harness.scenario import hosts, make_scenario, manifests, render_scenario
from tests.support.bash_tree import BASH, calls, functions, references
from tests.support.topologies import TOPOLOGIES, files_of, runbooks_of

# These run the command that follows their first N arguments.
WRAPPERS = {
    "run": 0,
    "run_and_ignore_failure": 0,
    "with_retries": 0,
    "passes_steadily": 0,
    "run_to_file": 1,
    "require": 1,
    "wait_for": 2,
    "wait_for_stable": 2,
}


def run_bash(*arguments: object, cwd: Path | None = None) -> subprocess.CompletedProcess[str]:
    return subprocess.run(
        ["bash", *map(str, arguments)], cwd=cwd, input="", capture_output=True, text=True, check=False
    )


@pytest.fixture(scope="module")
def runbooks(tmp_path_factory: pytest.TempPathFactory) -> list[Path]:
    """Return the runbooks of all topologies as files."""
    folder = tmp_path_factory.mktemp("runbooks")
    for number, text in enumerate(text for name in TOPOLOGIES for text in runbooks_of(name).values()):
        (folder / f"{number}.sh").write_text(text, encoding="utf-8")
    return sorted(folder.iterdir())


def test_every_function_that_a_runbook_calls_exists(runbooks: list[Path]) -> None:
    """ShellCheck assumes that an unknown word is a program. A runbook runs programs only to load the library."""
    known = functions() | {"set", "export", "cd", "dirname", "sha256sum", "echo", "exit", "source", "return"}
    called = {call.name for file in runbooks for call in calls(file) if call.name not in functions((file,))}
    assert "stop_etcd" in called
    assert called - known == set()


def test_every_function_that_the_library_calls_exists() -> None:
    """No program that the library runs has an underscore in its name."""
    called = set()
    for call in (call for file in BASH for call in calls(file)):
        words = call.words
        called.add(words[0])
        while words[0] in WRAPPERS and (words := words[WRAPPERS[words[0]] + 1 :]):
            called.add(words[0])
    assert {name for name in called if re.fullmatch(r"[a-z0-9]+(_[a-z0-9]+)+", name)} - functions() == set()


def test_every_function_of_the_library_is_reachable_from_a_runbook(runbooks: list[Path]) -> None:
    used = {name for file in runbooks for names in references(file).values() for name in names}
    graph: dict[str, set[str]] = {}
    for file in BASH:
        for function, names in references(file).items():
            graph.setdefault(function, set()).update(names)
    used |= graph[""] | endpoint_hooks()
    # `recover` calls these without a runbook.
    used |= {"request_renewals", "sign_renewals", "install_renewals"}
    while callees := {name for function in used for name in graph.get(function, ())} - used:
        used |= callees
    assert functions() - used == set()


def endpoint_hooks() -> set[str]:
    """Return the functions that `endpoint_hook KIND HOOK` can call, and those that a driver adds to a runbook."""
    hooks = {call.words[2] for file in BASH for call in calls(file) if call.name == "endpoint_hook"}
    # collect.sh contains the drivers' readers. Example: "${program}_includes"
    hooks.update(re.findall(r'\}_(\w+)"', template("collect/endpoint.sh")))
    return {driver.function(hook) for driver in ENDPOINT_DRIVERS for hook in (*hooks, *driver.hooks)}


def test_no_function_is_defined_twice(runbooks: list[Path]) -> None:
    names = [name for file in BASH for name in re.findall(r"(?m)^(\w+)\(\)", file.read_text())]
    assert {name for name in names if names.count(name) > 1} == set()
    assert functions(tuple(runbooks)) & functions() == set()


def test_every_phase_template_is_covered_by_a_topology(runbooks: list[Path]) -> None:
    templates = {
        path.name.removesuffix(".sh.j2") for path in TEMPLATES.glob("runbook/*/*") if "parts" not in path.parts
    }
    assert templates - functions(tuple(runbooks)) == set()


@pytest.mark.parametrize("topology", TOPOLOGIES)
def test_every_host_of_every_change_has_the_same_library(topology: str) -> None:
    files = files_of(topology)
    for path, text in runbooks_of(topology).items():
        prefix = path.removesuffix("runbook.sh")
        library = {name.removeprefix(prefix): files[name] for name in files if name.startswith(f"{prefix}lib/")}
        assert library == library_files()
        assert f"LIBRARY_SHA256={release_checksum()}\n" in text


def append(path: Path, text: str) -> None:
    with path.open("a") as file:
        file.write(text)


DAMAGE: dict[str, Callable[[Path], object]] = {
    "a file is missing": lambda lib: (lib / "methods/move.sh").unlink(),
    "all.sh is missing": lambda lib: (lib / "all.sh").unlink(),
    "lib is missing": shutil.rmtree,
    "a file is altered": lambda lib: append(lib / "etcd/client.sh", "# edited\n"),
    "a file is empty": lambda lib: (lib / "methods/workers.sh").write_text(""),
    "a file is renamed": lambda lib: (lib / "methods/move.sh").rename(lib / "methods/moved.sh"),
    "a file prints when it is loaded": lambda lib: append(lib / "all.sh", "echo loaded\n"),
    "a folder is added": lambda lib: shutil.copytree(lib / "etcd", lib / "extra"),
    "a file is added": lambda lib: (lib / "extra.sh").write_text("echo loaded\n"),
}


@pytest.mark.parametrize("damage", DAMAGE)
@pytest.mark.parametrize(
    ("topology", "script"),
    [
        ("rolling", "hosts/master1/runbook.sh"),
        ("rolling", "hosts/master1/check.sh"),
        ("rolling with workers and options", "workers/runbook.sh"),
        ("external API servers", "apiservers/runbook.sh"),
    ],
)
def test_a_damaged_library_exits_with_status_4_before_anything_runs(
    tmp_path: Path, topology: str, script: str, damage: str
) -> None:
    for name, text in files_of(topology).items():
        if name.startswith(script.rpartition("/")[0]):
            (tmp_path / name).parent.mkdir(parents=True, exist_ok=True)
            (tmp_path / name).write_text(text, encoding="utf-8")
    path = tmp_path / script
    assert run_bash(path.with_name("runbook.sh"), "phases").returncode == 0
    DAMAGE[damage](path.with_name("lib"))
    result = run_bash(path, "ticket" if path.name == "check.sh" else "phases")
    assert (result.returncode, result.stdout) == (4, "")
    assert "[library-changed]" in result.stderr


def test_the_runbook_of_the_example_names_every_file_and_address_that_it_changes() -> None:
    change = plan(load(EXAMPLE / "mapping.yaml"))
    files = render(change)
    for member in change.cluster.mapping.members:
        lines = files[f"hosts/{member.name}/runbook.sh"].splitlines()
        code = "\n".join(line for line in lines if not line.lstrip().startswith("#"))
        prepare, move = (code.partition(f"\n{name}() {{")[2].partition("\n}")[0] for name in ("prepare", "move"))
        certificates = ("apiserver.crt", "etcd/server.crt", "etcd/peer.crt")
        assert {str(member.new), *(f"/etc/kubernetes/pki/{name}" for name in certificates)} <= expanded_words(prepare)
        changed = [manifest.file for manifest in change.manifests[member.name] if manifest.changes]
        assert sorted(changed) == ["etcd.yaml", "kube-apiserver.yaml"]
        kubeconfigs = ("admin", "super-admin", "controller-manager", "scheduler", "kubelet")
        assert {
            str(member.old),
            str(member.new),
            *(f"/etc/kubernetes/manifests/{name}" for name in changed),
            *(f"/etc/kubernetes/{name}.conf" for name in kubeconfigs),
            "/var/lib/kubelet/kubeadm-flags.env",
            "/var/lib/kubelet/config.yaml",
            "/etc/default/kubelet",
        } <= expanded_words(move)
        for other in change.cluster.mapping.members:
            assert f"etcd_member {other.name} {other.old} {other.new}" in lines


def expanded_words(code: str) -> set[str]:
    """Return the words of some bash, with lists such as /etc/{a,b}.conf expanded."""
    words = set(code.split())
    for before, items, after in re.findall(r"(\S*)\{(\S+)\}(\S*)", code):
        words |= {before + item + after for item in items.split(",")}
    return words


# Each of these creates the file "ran" if it is evaluated, or becomes several words if it is not quoted.
UNUSUAL = [
    "a b",
    "$(touch ran)",
    "`touch ran`",
    "a; touch ran",
    "it's",
    "'; touch ran; '",
    '"',
    "a \\",
    "*",
    "{a,b}",
    "~",
    "a #b",
    "$HOME",
    "é\u2028",
    "x " * 60,
]


def test_a_rendered_command_passes_each_value_as_one_word(tmp_path: Path) -> None:
    values = [*UNUSUAL, ""]
    result = run_bash("-c", command("printf", r"%s\0", *values), cwd=tmp_path)
    assert result.stdout.split("\0")[:-1] == values
    assert not list(tmp_path.iterdir())


# The mapping's reader refuses a line separator.
@pytest.mark.parametrize("value", [value.replace("\u2028", "") for value in UNUSUAL])
def test_a_value_of_the_mapping_reaches_the_library_as_one_word(tmp_path: Path, value: str) -> None:
    scenario = make_scenario(tmp_path, hosts(1), tools=f"/opt/{value}.d")
    assert value_of_variable(scenario.host_folder("master1"), "TOOLS_DIR") == f"/opt/{value}.d"
    assert lint(render(scenario.change)) == []
    assert not list(tmp_path.rglob("ran"))


def test_a_value_of_the_facts_reaches_the_library_as_one_word(tmp_path: Path) -> None:
    (host,) = hosts(1)
    directory = "/var/lib/etcd it's `touch ran`;*"
    files = manifests(host, [host])
    files["etcd.yaml"] = files["etcd.yaml"].replace("/var/lib/etcd", directory)
    scenario = render_scenario(tmp_path, [host], {host.name: files})
    assert value_of_variable(scenario.host_folder(host.name), "DATA_DIR") == directory
    assert lint(render(scenario.change)) == []
    assert not list(tmp_path.rglob("ran"))


def value_of_variable(folder: Path, name: str) -> str:
    """Return the value that a variable has after the runbook has listed its phases."""
    result = run_bash("-c", f'trap \'printf "\\0%s" "${name}"\' EXIT; source runbook.sh phases', cwd=folder)
    assert (result.returncode, result.stderr) == (0, "")
    return result.stdout.partition("\0")[2]


@pytest.mark.parametrize("value", ["a\nb", "a\r", "\x1b[2J"])
def test_a_value_with_a_control_character_is_refused(value: str) -> None:
    with pytest.raises(Refused) as refused:
        command("etcd_tools", value)
    assert [problem.code for problem in refused.value.problems] == ["control-character"]
