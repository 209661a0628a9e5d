"""What check.sh prints about members that cannot be queried. The members are on loopback."""

from __future__ import annotations

import socket
from collections.abc import Iterator
from contextlib import contextmanager
from pathlib import Path

from tests.support.tls_server import Pki, call, server

# The server's certificate contains only 127.0.0.1.
CLOSED = "127.0.0.2"
# The settings are those of show_member_status.
ONE_MEMBER = """set +o errexit
MEMBERS=(master1) active_members=(master1)
query_etcd() { return 1; }
connections() { :; }
"""
SECOND_MEMBER = f"MEMBERS+=(master2) OLD_ADDRESS[master2]={CLOSED} NEW_ADDRESS[master2]={CLOSED}"
UNKNOWN_CA = "unable to get local issuer certificate"


@contextmanager
def closed_port(port: int) -> Iterator[None]:
    """Reserve this port of CLOSED, so that connections to it are refused."""
    with socket.socket() as closed:
        closed.bind((CLOSED, port))
        yield


def status_lines(tmp: Path, pki: Pki, code: str, *, ca: Path | None = None, response: str = "200 OK") -> list[str]:
    """Return the lines that this code prints on master1, which trusts `ca`."""
    with server(pki, pki.root, response) as port, closed_port(port):
        result = call(tmp, port, pki.chain, pki.key, ca or pki.root, ONE_MEMBER + code)
    assert (result.returncode, result.stderr) == (0, "")
    return result.stdout.splitlines()


def lines_with_code(lines: list[str], code: str) -> list[str]:
    return [line for line in lines if line.endswith(f"[{code}]")]


def answers_column(lines: list[str]) -> dict[str, str]:
    """Return the column ANSWERS of the table."""
    rows = (line.split() for line in lines if line.startswith("  master"))
    return {row[0]: row[2] for row in rows}


def test_a_member_that_answers_causes_no_warning(tmp_path: Path, pki: Pki) -> None:
    lines = status_lines(tmp_path, pki, "show_members")
    assert answers_column(lines) == {"master1": "yes"}
    assert not any(line.endswith("]") for line in lines)


def test_an_unreadable_member_list_is_a_warning_and_the_table_follows(tmp_path: Path, pki: Pki) -> None:
    lines = status_lines(tmp_path, pki, "show_members", ca=pki.other_ca)
    (warning,) = lines_with_code(lines, "no-member-answers")
    assert UNKNOWN_CA in warning
    assert answers_column(lines) == {"master1": "no"} and lines_with_code(lines, "no-quorum")


def test_only_the_member_that_does_not_answer_is_unreachable(tmp_path: Path, pki: Pki) -> None:
    lines = status_lines(tmp_path, pki, f"{SECOND_MEMBER}; show_members")
    (line,) = lines_with_code(lines, "member-unreachable")
    assert "master2" in line and "Connection refused" in line
    assert answers_column(lines) == {"master1": "yes", "master2": "no"} and not lines_with_code(
        lines, "no-member-answers"
    )


def test_each_unreachable_member_has_its_own_error(tmp_path: Path, pki: Pki) -> None:
    lines = status_lines(tmp_path, pki, f"{SECOND_MEMBER}; show_members", ca=pki.other_ca)
    first, second = lines_with_code(lines, "member-unreachable")
    assert "master1" in first and UNKNOWN_CA in first and "Connection refused" not in first
    assert "master2" in second and "Connection refused" in second and UNKNOWN_CA not in second


def test_a_certificate_with_only_the_old_address_is_no_error(tmp_path: Path, pki: Pki) -> None:
    lines = status_lines(tmp_path, pki, f"NEW_ADDRESS[master1]={CLOSED}; show_members")
    assert answers_column(lines) == {"master1": "yes"} and not lines_with_code(lines, "member-unreachable")


def error_of_master1(tmp: Path, pki: Pki, other_address: str) -> str:
    """Return the error of a member that rejects requests. Its certificate has only its registered address."""
    code = f"""{other_address}[master1]={CLOSED} member_list="1 $(peer_url 127.0.0.1) master1"
        show_member master1 ''"""
    (line,) = lines_with_code(status_lines(tmp, pki, code, response="403 Forbidden"), "member-unreachable")
    return line


def test_before_a_move_the_error_is_that_for_the_old_address(tmp_path: Path, pki: Pki) -> None:
    assert "403 Forbidden" in error_of_master1(tmp_path, pki, "NEW_ADDRESS")


def test_after_a_move_the_error_is_that_for_the_new_address(tmp_path: Path, pki: Pki) -> None:
    assert "403 Forbidden" in error_of_master1(tmp_path, pki, "OLD_ADDRESS")
