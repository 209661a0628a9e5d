"""Runs a script as root on a host or on this machine, with the password if ssh or sudo demands one."""

from __future__ import annotations

import os
import shlex
import signal
import subprocess
from collections.abc import Callable, Sequence
from contextlib import ExitStack

from etcd_renumber.inputs.password import (
    DEMAND,
    PASSWORD,
    REJECTION,
    askpass_environment,
    rejection_error,
    script_that_calls,
)
from etcd_renumber.model.problem import Refused

# In place of an SSH target. No target has this form.
THIS_MACHINE = "(this machine)"
# With "LogLevel QUIET" in the user's configuration, ssh would not report a rejected host key.
SSH_OPTIONS = ("-T", "-oStrictHostKeyChecking=yes", "-oLogLevel=ERROR")
SSH = ("ssh", "-oBatchMode=yes", *SSH_OPTIONS)
# Before OpenSSH 8.4, ssh uses SSH_ASKPASS only without a terminal. `timeout` passes Ctrl-C on to the new session.
DETACHED = ("timeout", "--foreground", "0", "setsid")
SSH_WITH_PASSWORD = (*DETACHED, "ssh", "-x", "-oBatchMode=no", "-oNumberOfPasswordPrompts=1", *SSH_OPTIONS)
CONNECT_TIMEOUT = "-oConnectTimeout=10"
SHELL = 'bash -s "$SSH_CONNECTION"'
AS_ROOT = f'[ "$(id -u)" = 0 ] || set -- sudo -n; export LC_ALL=C; exec "$@" {SHELL}'

Result = subprocess.CompletedProcess[bytes]


def run_as_root(
    target: str, options: Sequence[str], script: bytes, seconds: int, try_login: Callable[[], object] | None
) -> Result:
    """Run the script. Raises OSError, TimeoutExpired, or Refused if the password is rejected.

    `try_login` is kept for testing a password that the user types later. Without it, the target gets no password.
    """
    if not (try_login and PASSWORD.value and target in PASSWORD.demanded_by):
        result = _run(target, options, script, seconds, password=b"")
        if not try_login or not demands_password(result):
            return result
        PASSWORD.demanded_by[target] = try_login
        if not PASSWORD.value:
            return result
    if target not in PASSWORD.rejected_by:
        result = _run(target, options, script, seconds, PASSWORD.value)
        if result.returncode == 0 or not REJECTION.search(result.stderr):
            return result
        PASSWORD.rejected_by.add(target)
    raise Refused(rejection_error(target))


def demands_password(result: Result) -> bool:
    """Return whether ssh or sudo has failed for lack of a password."""
    return result.returncode != 0 and DEMAND.search(result.stderr) is not None


def _run(target: str, options: Sequence[str], script: bytes, seconds: int, password: bytes) -> Result:
    command = ["sh", "-c", script_that_calls(f"sudo_with_password {SHELL}") if password else AS_ROOT]
    env = None
    with ExitStack() as stack:
        if target != THIS_MACHINE:
            ssh = shlex.split(os.environ.get("ETCD_RENUMBER_SSH", ""))
            if not ssh:
                # ssh uses the first value of each option.
                ssh = [*(SSH_WITH_PASSWORD if password else SSH), *options, CONNECT_TIMEOUT]
                env = stack.enter_context(askpass_environment()) if password else None
            command = [*ssh, target, shlex.join(command)]
        return _communicate(command, password + b"\n" + script if password else script, seconds, env)


def _communicate(command: list[str], stdin: bytes, seconds: int, env: dict[str, str] | None) -> Result:
    pipe = subprocess.PIPE
    with subprocess.Popen(command, stdin=pipe, stdout=pipe, stderr=pipe, env=env) as process:
        try:
            stdout, stderr = process.communicate(stdin, seconds)
        finally:
            # `timeout` could not pass SIGKILL on to ssh.
            process.send_signal(signal.SIGTERM if command[0] == DETACHED[0] else signal.SIGKILL)
    return subprocess.CompletedProcess(command, process.returncode, stdout, stderr)
