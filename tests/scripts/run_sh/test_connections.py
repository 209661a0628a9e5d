"""How run.sh reaches hosts with --local and --known-hosts. ssh, sudo and the hosts are fakes."""

from __future__ import annotations

import os
import re
import shlex
import shutil
from pathlib import Path

import pytest

from etcd_renumber.rehearsal.lab.process import CommandResult, start
from harness.scenario import Scenario
from tests.support.fake_runbooks import error_code

OLD = {"master1": "192.168.100.10", "master2": "192.168.100.11", "master3": "192.168.100.12"}
# run.sh sends "bash -c SCRIPT run.sh describe_host NAME ...". The fakes answer in place of that script.
PROGRAMS = {
    "ssh": """if [[ $1 == -G ]]; then cat "$FAKES/settings"; exit; fi
printf '%s\\n' "${@:1:$#-1}" >"$FAKES/ssh-${*: -2:1}"
name=${*: -1}; name=${name##*"'describe_host' '"}
printf '%s\\n' '-- run.sh --' "host ${name%%\\'*} - no yes , "
""",
    "id": 'echo "$USER_ID"',
    "sudo": """echo "$1 $2" >>"$FAKES/sudo-calls"
[[ -z $SUDO_ERROR ]] || { echo "$SUDO_ERROR" >&2; exit 1; }
exec "${@:2}"
""",
    "bash": """echo '-- run.sh --'
if [[ "$4 $5" == 'describe_host master1' ]]; then echo 'host master1 - no yes , '; else echo wrong-host; fi
""",
}
SETTINGS = "hostname master\nport 22\n"


class Machine:
    """The machine on which run.sh runs. It is master1."""

    def __init__(self, folder: Path, three_members: Scenario) -> None:
        self.folder, self.script = folder, three_members.folder / "run.sh"
        for name, code in PROGRAMS.items():
            (folder / name).write_text(f"#!/bin/bash\n{code}\n")
            (folder / name).chmod(0o755)
        (folder / "settings").write_text(SETTINGS)

    def run(self, *arguments: str, expect: int = 0, **variables: str) -> CommandResult:
        env = {"PATH": f"{self.folder}:{os.environ['PATH']}", "FAKES": str(self.folder), "USER_ID": "1000"}
        command = ["env", f"--chdir={self.folder}", shutil.which("bash") or "bash", str(self.script), *arguments]
        result = start(command, env=env | variables).wait(60)
        assert result.exit == expect, result.text
        return result

    def logins(self) -> dict[str, list[str]]:
        """Return the options of ssh for each target."""
        return {path.name.removeprefix("ssh-"): path.read_text().splitlines() for path in self.folder.glob("ssh-*")}

    def sudo_calls(self) -> list[str]:
        path = self.folder / "sudo-calls"
        return path.read_text().splitlines() if path.exists() else []


@pytest.fixture
def machine(tmp_path: Path, three_members: Scenario) -> Machine:
    return Machine(tmp_path, three_members)


def global_files(options: list[str]) -> list[str]:
    """Return the files in ssh's option GlobalKnownHostsFile."""
    values = [option.partition("=")[2] for option in options if option.startswith("GlobalKnownHostsFile=")]
    return shlex.split(" ".join(values))


def test_by_default_every_host_is_reached_over_ssh_with_the_users_known_hosts(machine: Machine) -> None:
    machine.run("status")
    assert set(machine.logins()) == set(OLD.values()) and machine.sudo_calls() == []
    assert not any("KnownHostsFile" in option for options in machine.logins().values() for option in options)


@pytest.mark.parametrize(("user_id", "sudo_calls"), [("1000", ["-n bash"]), ("0", [])])
def test_the_local_host_is_reached_as_root_without_ssh(machine: Machine, user_id: str, sudo_calls: list[str]) -> None:
    machine.run("status", "--local", "master1", USER_ID=user_id)
    assert set(machine.logins()) == {OLD["master2"], OLD["master3"]}
    assert machine.sudo_calls() == sudo_calls


def test_the_local_host_does_not_use_the_users_own_ssh_command(machine: Machine) -> None:
    machine.run("status", "--local", "master1", "--only", "master1", ETCD_RENUMBER_SSH="false")
    assert machine.sudo_calls() == ["-n bash"]


@pytest.mark.parametrize(
    ("name", "sudo_error", "status", "code"),
    [("master2", "", 4, "wrong-host"), ("master1", "sudo: a password is required", 2, "not-root")],
)
def test_a_local_host_that_cannot_be_used_is_refused_and_not_tried_over_ssh(
    machine: Machine, name: str, sudo_error: str, status: int, code: str
) -> None:
    result = machine.run("status", "--local", name, expect=status, SUDO_ERROR=sudo_error)
    assert error_code(result) == code
    assert set(machine.logins()) == set(OLD.values()) - {OLD[name]}


@pytest.mark.parametrize(
    ("configured", "kept"),
    [
        ("", ["/etc/ssh/ssh_known_hosts"]),
        ("globalknownhostsfile /var/lib/sss/pubconf/known_hosts /b\n", ["/var/lib/sss/pubconf/known_hosts", "/b"]),
        ("globalknownhostsfile none\n", []),
    ],
    ids=["unknown", "configured", "none"],
)
def test_known_hosts_is_used_in_addition_to_the_files_of_ssh(
    machine: Machine, configured: str, kept: list[str]
) -> None:
    (machine.folder / "settings").write_text(SETTINGS + configured)
    (machine.folder / "host keys").touch()
    machine.run("status", "--known-hosts", "host keys")
    assert set(machine.logins()) == set(OLD.values())
    for options in machine.logins().values():
        assert global_files(options) == ["host keys", *kept]
        assert "StrictHostKeyChecking=yes" in options
        assert not any(option.startswith("UserKnownHostsFile") for option in options)


def test_the_command_to_continue_keeps_both_options(machine: Machine) -> None:
    (machine.folder / "host keys").touch()
    options = ["--local", "master1", "--known-hosts", "host keys"]
    (arguments,) = re.findall(r"bash \S+/run\.sh apply(.*)", machine.run(*options).text)
    assert shlex.split(arguments) == options


@pytest.mark.parametrize(
    ("arguments", "code"),
    [
        ("--local", "unknown-host"),
        ("--local master9", "unknown-host"),
        ("--known-hosts", "usage"),
        ("--known-hosts missing", "usage"),
        ("--known-hosts .", "usage"),
    ],
)
def test_an_invalid_value_is_refused_before_any_connection(machine: Machine, arguments: str, code: str) -> None:
    assert error_code(machine.run("status", *arguments.split(), expect=2)) == code
    assert (machine.logins(), machine.sudo_calls()) == ({}, [])


def test_the_carriage_return_after_an_error_of_ssh_is_not_printed(machine: Machine) -> None:
    (machine.folder / "ssh").write_text("#!/bin/sh\nprintf 'No route to host\\r\\n' >&2; exit 255\n")
    assert "No route to host [unreachable]" in machine.run("status", expect=255).text
