"""Scripts are linted before they are written: every value must be one word, and every body valid bash."""

import os
import shlex
import subprocess
from pathlib import Path

import pytest
from hypothesis import given
from hypothesis import strategies as st

from etcd_renumber.artifacts import lint as linting
from etcd_renumber.artifacts.lint import lint
from etcd_renumber.methods import METHODS
from etcd_renumber.render.bash import command
from etcd_renumber.render.change_folder import render
from harness.scenario import hosts, make_scenario
from tests.support.external_etcd import external_etcd_scenario
from tests.support.topologies import TOPOLOGIES, files_of

SCRIPT = """#!/usr/bin/env bash
# runbook.sh -- {title}
set -o errexit -o nounset -o pipefail

# --- values: the only lines that differ between hosts ---

# names
{values}
# --- end values ---

main() {{
  printf '%s\\n' "$HOST" "${{NAMES[@]}}"
}}
main "$@"
"""


def script(host: str = "m1", names: str = "(m1 m2)", title: str = "a host", extra_lines: str = "") -> str:
    return SCRIPT.format(title=title, values=f"readonly HOST={host}\nreadonly -a NAMES={names}{extra_lines}")


def codes(text: str) -> list[str]:
    return [p.code for p in lint({"runbook.sh": text})]


def test_a_clean_script_passes_and_other_files_are_ignored() -> None:
    assert lint({"a/runbook.sh": script(), "x.json": "((", "RUNBOOK.md": "`"}) == []


VALUES = [
    ("a word without quotes that bash would split", script("a b"), "unsafe-value"),
    ("a command substitution", script("$(id)"), "unsafe-value"),
    ("a command substitution in double quotes", script('"$(id)"'), "unsafe-value"),
    ("a quote that is not closed", script("'a"), "unsafe-value"),
    ("a second command", script("a; id"), "unsafe-value"),
    ("a brace expansion", script("{a,b}"), "unsafe-value"),
    ("a tilde", script("~root"), "unsafe-value"),
    ("a glob in a list", script(names="(*)"), "unsafe-value"),
    ("an index in a list", script(names="([1]=a)"), "unsafe-value"),
    ("a value of two lines", script("'a\nb'"), "unsafe-value"),
    ("a carriage return in quotes", script("'a\r'"), "unsafe-value"),
    ("a command instead of a value", script(extra_lines="\nid"), "unsafe-value"),
    ("a lowercase name", script(extra_lines="\nreadonly host=x"), "unsafe-value"),
    ("a directive among the values", script(extra_lines="\n# shellcheck disable=SC2086"), "unsafe-value"),
    ("a value given twice", script(extra_lines="\nreadonly HOST=b"), "duplicate-value"),
    ("no end marker", script().replace("# --- end values ---", ""), "values-block-unclosed"),
    ("a trailing space", script("a "), "unsafe-value"),
]


@pytest.mark.parametrize(("name", "text", "code"), VALUES, ids=[c[0] for c in VALUES])
def test_an_unsafe_values_block_is_refused(name: str, text: str, code: str) -> None:
    assert code in codes(text)


@given(st.lists(st.text(st.characters(exclude_categories=["Cs", "Cc"]), max_size=20), min_size=1, max_size=3))
def test_every_value_quoted_by_shlex_is_accepted_as_one_word(values: list[str]) -> None:
    text = script(shlex.quote(values[0]), f"({' '.join(shlex.quote(v) for v in values)})")
    assert linting.blank_values(text, "x")[1] == []


def test_bash_reads_hostile_values_as_they_are() -> None:
    values = ["$(id)", "`id`", "it's", '"', "\\", "!x", "*", "a=b", "-n", "", "é\u2028"]
    text = script("x", f"({' '.join(shlex.quote(v) for v in values)})")
    assert lint({"r.sh": text}) == []
    out = subprocess.run(["bash", "-s"], input=text, capture_output=True, text=True, check=True).stdout
    assert out.split("\n")[1:-1] == values


def test_a_syntax_error_is_reported_with_its_line() -> None:
    (problem,) = lint({"runbook.sh": "#!/usr/bin/env bash\nif true; then\n"})
    assert (problem.code, problem.place) == ("bash-syntax", "runbook.sh:3")


def test_a_shellcheck_finding_is_reported_with_line_and_column() -> None:
    (problem,) = lint({"runbook.sh": "#!/usr/bin/env bash\necho $1\n"})
    assert (problem.code, problem.place) == ("shellcheck-finding", "runbook.sh:2:6") and "SC2086" in problem.fact


def test_the_same_body_is_linted_once_whatever_the_values_and_the_title(monkeypatch: pytest.MonkeyPatch) -> None:
    cache: set[str] = set()
    assert lint({"a.sh": script("a", title="of a"), "b.sh": script("b", "(x 'y z')", title="of b")}, cache) == []
    assert len(cache) == 1
    monkeypatch.setattr(linting, "_run", None)
    assert lint({"c.sh": script("c")}, cache) == []


def test_the_length_of_an_array_changes_only_the_line_numbers() -> None:
    short, long = (script(names="(\n" + "  m\n" * count + ")") for count in (1, 500))
    cache: set[str] = set()
    assert lint({"a.sh": short, "b.sh": long}, cache) == [] and len(cache) == 1
    next_line = len(long.splitlines()) + 1
    assert [p.place for p in lint({"b.sh": long + "echo $1\n"})] == [f"b.sh:{next_line}:6"]
    assert {p.place for p in lint({"b.sh": long + "fi\n"})} == {f"b.sh:{next_line}"}


def test_a_body_with_a_missing_value_is_linted_separately() -> None:
    cache: set[str] = set()
    lint({"a.sh": script()}, cache)
    assert "SC2153" in lint({"a.sh": script().replace("readonly HOST=m1\n", "readonly HOSTS=m1\n")}, cache)[0].fact


def test_a_body_with_findings_is_reported_each_time() -> None:
    cache: set[str] = set()
    text = script() + "echo $1\n"
    assert lint({"a.sh": text}, cache) and lint({"a.sh": text}, cache)
    assert not cache


def test_the_environment_does_not_affect_linting(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> None:
    (tmp_path / ".shellcheckrc").write_text("disable=all\n")
    (tmp_path / "env").write_text("echo hello >&2\n")
    monkeypatch.chdir(tmp_path)
    monkeypatch.setenv("BASH_ENV", str(tmp_path / "env"))
    monkeypatch.setenv("SHELLCHECK_OPTS", "-e SC2086")
    assert codes("#!/usr/bin/env bash\necho $1\n") == ["shellcheck-finding"]
    assert lint({"a.sh": script()}) == []


@pytest.mark.parametrize("topology", TOPOLOGIES)
def test_rendered_scripts_are_clean(topology: str) -> None:
    assert lint(files_of(topology)) == []


def runbook(old: str = "", new: str = "") -> str:
    text = files_of("rolling")["hosts/master1/runbook.sh"]
    assert old in text
    return text.replace(old, new, 1)


UNSAFE_ARGUMENTS = [
    "$(id)",
    '"$(id)"',
    "`id`",
    "a; id",
    "a | id",
    "a &",
    "a >b",
    "a #b",
    "'a",
    "'a\nb'",
    "'a\r'",
    "$'a'",
    "$HOME",
    "~root",
    "*",
    "{a,b}",
    "a \\\n  $(id)",
]


@pytest.mark.parametrize("value", UNSAFE_ARGUMENTS)
@pytest.mark.parametrize("line", ["\netcd_data /var/lib/etcd\n", "\n  require_address 192.168.110.10\n"])
def test_an_unsafe_argument_is_reported_even_if_the_clean_runbook_is_cached(line: str, value: str) -> None:
    cache: set[str] = set()
    assert lint({"runbook.sh": runbook()}, cache) == []
    text = runbook(line, f"{line.rpartition(' ')[0]} {value}\n")
    number = runbook().partition(line)[0].count("\n") + 2
    assert ("unsafe-value", f"runbook.sh:{number}") in [(p.code, p.place) for p in lint({"runbook.sh": text}, cache)]


@pytest.mark.parametrize("line", ["id", 'etcd_data "$HOME"', "# shellcheck disable=all"])
def test_only_declarations_may_precede_the_phases(line: str) -> None:
    assert "unsafe-value" in codes(runbook("\nthis_member master1\n", f"\nthis_member master1\n{line}\n"))


@given(st.lists(st.text(st.characters(exclude_categories=["Cs", "Cc"]), max_size=60), min_size=1, max_size=4))
def test_every_rendered_argument_is_accepted_and_blanked(values: list[str]) -> None:
    blank, problems = linting.blank_values(runbook("etcd_data /var/lib/etcd", command("etcd_data", *values)), "x")
    assert problems == [] and "\netcd_data x\n" in blank


def test_a_finding_in_a_phase_has_the_line_number_of_the_runbook() -> None:
    text = runbook("  show_ticket\n", "  echo $1\n")
    number = text.splitlines().index("  echo $1") + 1
    assert [(p.code, p.place) for p in lint({"r.sh": text})] == [("shellcheck-finding", f"r.sh:{number}:8")]


def test_shellcheck_does_not_run_again_for_another_cluster(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> None:
    def runbooks(files: dict[str, str]) -> dict[str, str]:
        return {path: text for path, text in files.items() if path.endswith("runbook.sh") or "/lib/" in path}

    cache: set[str] = set()
    assert lint(runbooks(files_of("rolling")), cache) == []
    assert len(cache) == 2, "one for the first member, which has the manual steps, and one for the others"
    other = make_scenario(tmp_path, hosts(5, "10.0.0.{}", "10.0.1.{}", first=1), cluster="another-name-" * 4 + "x")
    monkeypatch.setattr(linting, "_run", None)
    assert lint(runbooks(render(other.change)), cache) == []
    assert len(cache) == 2


def test_a_library_of_another_release_is_checked_for_syntax_only() -> None:
    assert lint({"hosts/a/lib/move.sh": "USED_IN_ANOTHER_FILE=1\n"}) == []
    assert [p.code for p in lint({"hosts/a/lib/move.sh": "if true; then\n"})] == ["bash-syntax"]


@pytest.mark.parametrize("method", [method for method in METHODS if method != "recover"])
def test_no_library_file_uses_a_value_from_a_later_file(tmp_path: Path, method: str) -> None:
    scenario = make_scenario(tmp_path, hosts(3), method=method)
    argv = ["bash", scenario.host_folder("master1") / "runbook.sh", "phases"]
    result = subprocess.run(argv, capture_output=True, text=True)
    assert (result.returncode, result.stderr) == (0, "")
    assert result.stdout.split()[0] == scenario.change.order[0].phase


@pytest.mark.parametrize("folder", ["hosts/master1", "workers", "apiservers"])
def test_environment_variables_of_bash_openssl_and_etcdctl_are_ignored(tmp_path: Path, folder: str) -> None:
    scenario = (
        external_etcd_scenario(tmp_path)
        if folder == "apiservers"
        else make_scenario(tmp_path, hosts(3), workers=[{"name": "worker1"}])
    )
    (tmp_path / "elsewhere" / folder).mkdir(parents=True)
    variables = {
        "CDPATH": f"{tmp_path}/elsewhere",
        "POSIXLY_CORRECT": "1",
        "OPENSSL_CONF": "/x",
        "OPENSSL_MODULES": "/x",
    }
    variables |= {"https_proxy": "http://192.0.2.1:1", "ETCDCTL_ENDPOINTS": "x"} if folder.startswith("hosts") else {}
    # The library sets these itself. An inherited value must not act as an option.
    library_variables = ("accept_outage", "confirmed", "VERB", "outage", "exit_status", "TOOLS_DIR", "SYSTEMD_SERVICE")
    exit_trap = 'trap \'printf "%s\\n" "$HERE"; env\' EXIT'
    argv = ["bash", "-c", f"{exit_trap}; . {folder}/runbook.sh phases"]
    result = subprocess.run(
        argv,
        cwd=scenario.folder,
        env=os.environ | variables | dict.fromkeys(library_variables, "inherited"),
        capture_output=True,
        text=True,
        check=False,
    )
    assert str(scenario.folder / folder) in result.stdout.splitlines(), result.stdout + result.stderr
    assert not [
        line for line in result.stdout.splitlines() if line.partition("=")[0] in variables or "=inherited" in line
    ]


def test_without_the_pinned_shellcheck_syntax_and_values_are_still_checked(monkeypatch: pytest.MonkeyPatch) -> None:
    unquoted = "#!/usr/bin/env bash\necho $1\n"
    with monkeypatch.context() as patch:
        patch.setattr(linting, "SHELLCHECK_VERSION", "0.0.1")
        patch.setattr(linting, "shellcheck_path", linting.shellcheck_path.__wrapped__)
        assert [(p.severity, p.code) for p in linting.note_missing_shellcheck()] == [("note", "shellcheck-missing")]
        assert codes("if true; then\n") == ["bash-syntax"]
        assert codes(script("$(id)")) == ["unsafe-value"]
        assert codes(unquoted) == []
    assert linting.note_missing_shellcheck() == []
    assert codes(unquoted) == ["shellcheck-finding"], "the weaker result was cached"


def test_a_machine_without_a_utf_8_locale_can_lint(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> None:
    (tmp_path / "bash").write_text('#!/bin/sh\n[ "$LC_ALL" = C ] || echo "bash: warning: setlocale" >&2\n')
    (tmp_path / "bash").chmod(0o755)
    monkeypatch.setenv("PATH", f"{tmp_path}:{os.environ['PATH']}")
    assert codes("#!/usr/bin/env bash\necho é $1\n") == ["shellcheck-finding"]
