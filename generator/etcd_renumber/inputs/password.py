"""The one password for ssh and sudo. It is never written to a file, or passed as an argument of a program.

templates/run_sh/password.sh follows the same rules for run.sh.
"""

from __future__ import annotations

import os
import re
import tempfile
from collections.abc import Callable, Iterator
from contextlib import contextmanager
from dataclasses import dataclass, field
from pathlib import Path
from typing import Any

from etcd_renumber.assets import template
from etcd_renumber.model.problem import Problem, Refused

DESCRIPTOR_VARIABLE = "ETCD_RENUMBER_PASSWORD_FD"
# Example: admin@192.0.2.1: Permission denied (publickey,password).
SSH_DENIAL = rb"Permission denied \([^)]*(password|keyboard-interactive)"
# Example: sudo: a password is required
DEMAND = re.compile(rb"sudo.*(password|authentication|interaction) is required|" + SSH_DENIAL)
REJECTION = re.compile(rb"\[password-rejected\]|" + SSH_DENIAL)


@dataclass
class Password:
    """The password of this process, and what the SSH targets have answered."""

    value: bytes = field(default=b"", repr=False)
    # Only these targets get the password. Each has a function that tries a login.
    demanded_by: dict[str, Callable[[], object]] = field(default_factory=dict)
    # These do not get it again, because failed logins can lock an account.
    rejected_by: set[str] = field(default_factory=set)
    is_declined: bool = False


PASSWORD = Password()


def read_supplied_password() -> None:
    """Take the password from the file descriptor that the environment names, if any. Raises Refused."""
    if not (number := os.environ.pop(DESCRIPTOR_VARIABLE, "")):
        return
    try:
        with open(int(number), "rb", buffering=0, closefd=False) as file:
            PASSWORD.value = file.readline(1024).removesuffix(b"\n")
    except (OSError, ValueError, TypeError):
        PASSWORD.value = b""
    if not PASSWORD.value or b"\0" in PASSWORD.value:
        fact = f"{DESCRIPTOR_VARIABLE} names no file descriptor with a password"
        hint = f"run: {DESCRIPTOR_VARIABLE}=4 etcd-renumber ... 4< <(COMMAND THAT PRINTS IT)"
        raise Refused(Problem(fact, hint=hint, code="password-unreadable"))


@contextmanager
def supply_password() -> Iterator[dict[str, Any]]:
    """Provide the arguments of `subprocess.run` with which run.sh gets the password through a pipe."""
    if not PASSWORD.value:
        yield {}
        return
    reader, writer = os.pipe()
    with open(writer, "wb") as pipe:
        pipe.write(PASSWORD.value + b"\n")
    try:
        yield {"pass_fds": (reader,), "env": os.environ | {DESCRIPTOR_VARIABLE: str(reader)}}
    finally:
        os.close(reader)


@contextmanager
def askpass_environment() -> Iterator[dict[str, str]]:
    """Provide the environment in which an ssh without a terminal gets the password."""
    # A hardened machine mounts /tmp with noexec.
    candidates = (tempfile.gettempdir(), os.environ.get("XDG_RUNTIME_DIR", ""), os.environ.get("HOME", ""))
    usable = (path for path in candidates if os.access(path, os.W_OK) and not os.statvfs(path).f_flag & os.ST_NOEXEC)
    with tempfile.TemporaryDirectory(prefix=".etcd-renumber-", dir=next(usable, None)) as folder:
        program = Path(folder, "askpass")
        program.write_text("#!/bin/sh\n" + script_that_calls('answer_ssh_prompt "$@"'), encoding="utf-8")
        program.chmod(0o700)
        yield {name: value for name, value in os.environ.items() if name != "SSH_ASKPASS_REQUIRE"} | {
            "DISPLAY": "none",
            "SSH_ASKPASS": str(program),
            "ETCD_RENUMBER_ASKPASS_ANSWER": os.fsdecode(PASSWORD.value),
        }


def script_that_calls(command: str) -> str:
    """Return a script for sh that calls one of the functions in password_helpers.sh."""
    return f"{template('run_sh/password_helpers.sh')}{command}\n"


def rejection_error(target: str) -> Problem:
    """Return the error for a target at which the password gives no root access."""
    hint = "check that this user may run bash with sudo. ssh and sudo must accept the same password on all hosts"
    return Problem("ssh or sudo has rejected the password", target, hint=hint, code="password-rejected")
