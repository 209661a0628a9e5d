"""Every change to a host goes through `run`, and a failure there ends the script."""

from __future__ import annotations

import re
from collections.abc import Iterator
from pathlib import Path

import pytest

from tests.support.bash_tree import BASH, Call, calls, functions, parse

CHANGES = re.compile(
    r"^(timeout \S+ |nice )?(rm|mv|cp|install|mkdir|mktemp|chmod|chown|ln|touch|tee|sync|kill|pkill|truncate|dd|tar)\b"
    r"|^systemctl (?!show |is-active |is-enabled )"
    r"|^ip (?!(\"-\$FAMILY\" )?(-[do6] )*(address show|route (show|get)|(neigh|link|rule) show)\b)"
    r"|^sysctl (?!-n )|^ss -\w*K|^openssl .*-out |^sed .*(-i|--in-place)\b|^find .*-(delete|exec)"
    r"|^(?!run |run_etcdctl |try_etcdctl ).* member (update|add|remove)"
)
# These change only the runbook's own files and processes, or flush a cache of the kernel.
EXCEPTIONS = {
    ("forget_old_neighbours", "ip"),
    ("solicit_neighbour", "ip"),
    ("answers_on_link", "ip"),
    ("vxlan_answers_at", "ip"),
    ("vxlan_answers_at", "dd"),
    ("require_valid_repair_of", "mkdir"),
    ("require_valid_repair_of", "cp"),
    ("write_and_sync", "sync"),
    ("write_and_sync", "mv"),
    ("copy_network_version", "install"),
    ("copy_network_version", "rm"),
    ("network_version_is_valid", "rm"),
    ("begin_journal", "install"),
    ("write_signing_files", "install"),
    ("write_renewal_request", "openssl"),
    ("save_certificate_of", "openssl"),
    ("sign_renewals", "install"),
    ("sign_renewals", "openssl"),
    ("stage_config", "sync"),
    ("sync_journal", "sync"),
    ("open_scratch_file", "mktemp"),
    ("open_scratch_file", "rm"),
    ("close_test_listener", "kill"),
    ("search_files", "mktemp"),
    ("search_files", "rm"),
    ("search_objects", "mktemp"),
    ("search_objects", "rm"),
}
SUBSHELLS = {"CmdSubst", "Subshell", "ProcSubst"}


def bypasses_run(call: Call) -> bool:
    return bool(CHANGES.search(" ".join(call.text.split()))) and (call.function, call.name) not in EXCEPTIONS


@pytest.mark.parametrize("file", BASH, ids=lambda file: file.name)
def test_every_change_goes_through_run(file: Path) -> None:
    assert [f"{c.place} {c.function}: {c.text}" for c in calls(file) if bypasses_run(c)] == []


@pytest.mark.parametrize(("function", "runner"), [("run_etcdctl", "run"), ("try_etcdctl", "run_and_ignore_failure")])
def test_etcdctl_goes_through_run(function: str, runner: str) -> None:
    assert runner in {call.name for file in BASH for call in calls(file) if call.function == function}


def test_a_change_without_run_is_detected(tmp_path: Path) -> None:
    bad = tmp_path / "bad.sh"
    bad.write_text(
        "a() {\n  rm a\n  run rm a\n  ss -Kt\n  ip route del a\n  ip -o route get a\n  x=$(timeout 9 cp a b)\n}\n"
    )
    assert [c.text for c in calls(bad) if bypasses_run(c)] == ["rm a", "ss -Kt", "ip route del a", "timeout 9 cp a b"]


def called_in_subshell(tree: object, names: set[str], in_subshell: bool = False) -> Iterator[str]:
    """Yield those of the functions that are called where `exit` would end only a subshell."""
    if isinstance(tree, list):
        for entry in tree:
            yield from called_in_subshell(entry, names, in_subshell)
    elif isinstance(tree, dict):
        if tree.get("Type") == "CallExpr" and tree.get("Args"):
            word = tree["Args"][0]["Parts"][0].get("Value")
            if in_subshell and word in names:
                yield word
        starts_subshell = tree.get("Type") in SUBSHELLS or tree.get("Op") in ("|", "|&") or tree.get("Background")
        for value in tree.values():
            yield from called_in_subshell(value, names, in_subshell or bool(starts_subshell))


def test_a_failure_ends_the_script_and_not_only_a_subshell() -> None:
    all_calls = [call for file in BASH for call in calls(file)]
    names = {"fail"}
    while callers := {call.function for call in all_calls if call.name in names} - names - {""}:
        names |= callers
    assert {"run", "refuse", "require", "wait_for", "stop_etcd", "install_staged_files"} <= names < functions()
    assert [(file.name, word) for file in BASH for word in called_in_subshell(parse(file)[1], names)] == []


def test_no_command_is_piped_into_grep_q() -> None:
    """With pipefail, `command | grep -q` sometimes fails although the text is there: the command dies of SIGPIPE."""
    assert [file.name for file in BASH if re.search(r"(?<!\|)\|\s*grep -\w*q", file.read_text())] == []
