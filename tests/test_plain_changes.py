"""The bash of the short runbook: what changes a host goes through `run`, where a failure ends the script."""

from __future__ import annotations

import re
from collections.abc import Iterator

import pytest

from tests.bash_tree import Call, calls, functions, read
from tests.pki import TEMPLATES
from tests.rig import ca_pem
from tests.scenario import hosts, scenario

PLAIN = sorted(TEMPLATES.glob("plain/*.sh"))
CHANGES = re.compile(
    r"^(timeout \S+ |nice )?(rm|mv|cp|install|mkdir|mktemp|chmod|chown|ln|touch|tee|sync|kill|pkill|truncate|dd|tar)\b"
    r"|^systemctl (?!show |is-active |is-enabled )|^ip (?!(\"-\$FAMILY\" )?(-o )?(address show|route (show|get)|neigh show)\b)"
    r"|^sysctl (?!-n )|^ss -\w*K|^openssl .*-out |^sed .*(-i|--in-place)\b|^find .*-(delete|exec)"
    r"|^(?!run ).* member (update|add|remove)"
)
# They write into a folder of their own, or empty a cache of the kernel.
OWN = {
    ("forget_neighbours", "ip"),
    ("write_signing_files", "rm"),
    ("write_signing_files", "install"),
    ("main", "install"),
    ("find_in_objects", "mktemp"),
    ("find_in_objects", "rm"),
}
APART = {"CmdSubst", "Subshell", "ProcSubst"}


def test_the_scripts_of_three_members_are_short_enough_to_be_read(tmp_path) -> None:
    folder = scenario(tmp_path, hosts(3), ca_pem()).host_folder("master1")
    assert len((folder / "runbook.sh").read_text().splitlines()) <= 650
    assert len((folder / "check.sh").read_text().splitlines()) <= 250


def wrong(call: Call) -> bool:
    return bool(CHANGES.search(" ".join(call.text.split()))) and (call.function, call.name) not in OWN


@pytest.mark.parametrize("file", PLAIN, ids=lambda file: file.name)
def test_what_does_not_go_through_run_changes_nothing(file) -> None:
    assert [f"{c.place} {c.function}: {c.text}" for c in calls(file) if wrong(c)] == []


def test_it_finds_what_it_is_for(tmp_path) -> None:
    bad = tmp_path / "bad.sh"
    bad.write_text(
        "a() {\n  rm a\n  run rm a\n  ss -Kt\n  ip route del a\n  ip -o route get a\n  x=$(timeout 9 cp a b)\n}\n"
    )
    assert [c.text for c in calls(bad) if wrong(c)] == ["rm a", "ss -Kt", "ip route del a", "timeout 9 cp a b"]


def called_apart(tree: object, names: set[str], apart: bool = False) -> Iterator[str]:
    """Those of the functions that are called where `exit` ends a subshell alone."""
    if isinstance(tree, list):
        for entry in tree:
            yield from called_apart(entry, names, apart)
    elif isinstance(tree, dict):
        if tree.get("Type") == "CallExpr" and tree.get("Args"):
            word = tree["Args"][0]["Parts"][0].get("Value")
            if apart and word in names:
                yield word
        apart = apart or tree.get("Type") in APART or tree.get("Op") in ("|", "|&") or bool(tree.get("Background"))
        for value in tree.values():
            yield from called_apart(value, names, apart)


def test_a_command_that_fails_ends_the_script_and_not_a_subshell() -> None:
    parts = [file for file in PLAIN if file.name != "check.sh"]
    names = {"run", "stop", "refuse", "need", "wait_for"}
    while more := {c.function for file in parts for c in calls(file) if c.name in names} - names - {""}:
        names |= more
    assert {"move", "prepare", "draft", "set_routes"} <= names < functions(tuple(parts))
    assert [word for file in parts for word in called_apart(read(file)[1], names)] == []


def test_no_answer_is_lost_in_a_pipe_that_ends_early() -> None:
    """With pipefail `command | grep -q` is false now and then although the word is there: the command dies of SIGPIPE."""
    assert [file.name for file in PLAIN if re.search(r"(?<!\|)\|\s*grep -\w*q", file.read_text())] == []
