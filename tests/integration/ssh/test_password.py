"""`collect`, `recover` and run.sh with a real sshd and a real sudo that demand a password."""

from __future__ import annotations

import os
import shutil
import sys
from collections.abc import Iterator, Sequence
from pathlib import Path

import pytest

from harness.scenario import hosts, make_scenario
from tests.support.fake_runbooks import FakeRunbooks, fake_runbooks
from tests.support.pki import openssl
from tests.support.ssh import ADMIN, AS_ROOT, SSHD, ssh_config, start_sshd
from tests.support.typed_answers import run_in_terminal

pytestmark = AS_ROOT

SECRET = "Zq7secret"
PASSWORD = f" -{SECRET} 'a\" $(b) \\n %s é "
FIRST, SECOND = hosts(2)
# /run/failures gets a line for each failed authentication.
PAM = """auth sufficient pam_unix.so nodelay
auth optional pam_exec.so seteuid log=/run/failures /bin/true
auth requisite pam_deny.so
account sufficient pam_permit.so
session sufficient pam_permit.so
"""
# sudo remembers no password, and logs the input of every command.
SUDOERS = f"Defaults timestamp_timeout=0, log_input, !compress_io, logfile=/var/log/sudo\n{ADMIN} ALL=(ALL) ALL\n"
# What `recover` does: it queries a guessed address, and then starts a command that gets the password.
RECOVER = """
import subprocess, sys
from etcd_renumber.cli.password_prompt import with_password
from etcd_renumber.inputs.collect import run_at_new_address
from etcd_renumber.inputs.password import supply_password
assert with_password(lambda: run_at_new_address(sys.argv[1], "id -u", 60, guessed_for=[sys.argv[2]])) == b"0\\n"
with supply_password() as pipe:
    subprocess.run(sys.argv[3:], check=True, **pipe)
"""


class Site:
    """Two hosts. sudo needs the password on both, and ssh needs it on the second."""

    def __init__(self, runbooks: FakeRunbooks, folder: Path) -> None:
        self.runbooks, self.lab, self.folder = runbooks, runbooks.lab, folder
        for name, host in self.lab.hosts.items():
            start_sshd(
                host, folder, "UsePAM yes\nPasswordAuthentication yes\nKbdInteractiveAuthentication yes\n" + SSHD
            )
            host.write_text("/etc/passwd", host.read_text("/etc/passwd").replace(f"{ADMIN}:*:", f"{ADMIN}:x:"))
            host.write_text("/etc/sudoers", SUDOERS, 0o440)
            host.write_text("/etc/pam.d/sudo", PAM)
            host.write_text("/etc/pam.d/sshd", PAM)
            host.write_text("/run/failures", "")
            self.set_password(name, PASSWORD)
        self.lab[SECOND.name].write_text(f"/etc/ssh/keys/{ADMIN}", "")
        config = ssh_config(folder, {host.old: host.name for host in hosts(2)}, f"User {ADMIN}\nIdentityAgent none\n")
        ssh = f'#!/bin/sh\necho "$*" >>{folder}/arguments\nexec {shutil.which("ssh")} -F {config} "$@"\n'
        (folder / "ssh").write_text(ssh)
        (folder / "ssh").chmod(0o755)
        (mapping,) = folder.rglob("mapping.yaml")
        self.commands = {
            "collect": [sys.executable, "-m", "etcd_renumber", "collect", mapping],
            "run.sh": ["bash", runbooks.scenario.folder / "run.sh", "apply", "--yes", "--to", "2"],
        }

    def set_password(self, name: str, password: str) -> None:
        hashed = openssl("passwd", "-6", "-stdin", stdin=password).strip()
        self.lab[name].write_text("/etc/shadow", f"{ADMIN}:{hashed}:::::::\n", 0o600)

    def failures(self, name: str) -> int:
        return self.lab[name].read_text("/run/failures").count("\n")

    def run(self, command: Sequence[object], *answers: str, expect: int = 0) -> str:
        """Run a command in the hosts' network, and check that it leaves the password nowhere."""
        env = {"PATH": f"{self.folder}:{os.environ['PATH']}", "LC_ALL": "C.UTF-8", "HOME": str(self.folder)}
        status, output = run_in_terminal([*self.lab[FIRST.name].namespaces.enter("net"), *command], answers, env)
        assert status == expect and SECRET not in output, output
        assert not [path for path in self.folder.rglob("*") if path.is_file() and SECRET.encode() in path.read_bytes()]
        for host in self.lab.hosts.values():
            assert host.run(["grep", "-rl", SECRET, "/var", "/tmp", "/run", "/home", "/root"]).text == ""
        return output


@pytest.fixture
def site(tmp_path: Path) -> Iterator[Site]:
    with fake_runbooks(make_scenario(tmp_path, hosts(2))) as runbooks:
        yield Site(runbooks, tmp_path)


def test_one_prompt_serves_a_query_and_run_sh(site: Site) -> None:
    site.run([sys.executable, "-c", RECOVER, SECOND.old, SECOND.old, *site.commands["run.sh"]], PASSWORD)
    for name in site.lab.hosts:
        assert (site.runbooks.calls(name), site.failures(name)) == (["apply preflight"], 0)


@pytest.mark.slow
def test_another_machine_at_a_guessed_address_gets_no_password(site: Site) -> None:
    assert "host key" in site.run([sys.executable, "-c", RECOVER, SECOND.old, FIRST.old, "true"], expect=1)


@pytest.mark.slow
@pytest.mark.parametrize("command", ["collect", "run.sh"])
def test_a_typing_error_reaches_only_one_host(site: Site, command: str) -> None:
    site.run(site.commands[command], "typing error", PASSWORD)
    assert site.failures(FIRST.name) in (1, 2) and site.failures(SECOND.name) == 0
    assert "[password-rejected]" in site.run(site.commands[command], "a", "b", "c", expect=2)


@pytest.mark.slow
@pytest.mark.parametrize(("command", "status"), [("collect", 1), ("run.sh", 2)])
def test_a_host_with_another_password_gets_one_login(site: Site, command: str, status: int) -> None:
    site.set_password(SECOND.name, "another")
    assert "[password-rejected]" in site.run(site.commands[command], PASSWORD, expect=status)
    assert site.failures(SECOND.name) == 2, "one for each of the two methods that sshd offers"


@pytest.mark.slow
@pytest.mark.parametrize(("command", "status"), [("collect", 1), ("run.sh", 2)])
def test_an_unattended_run_reads_a_file_descriptor(site: Site, command: str, status: int) -> None:
    def run(line: str, expect: int) -> str:
        return site.run(["bash", "-c", line, PASSWORD, *site.commands[command]], expect=expect)

    assert "ETCD_RENUMBER_PASSWORD_FD" in run('"$@" </dev/null', status)
    assert "[password-unreadable]" in run('ETCD_RENUMBER_PASSWORD_FD=77 "$@"', 2)
    run('printf %s "$0" | ETCD_RENUMBER_PASSWORD_FD=0 "$@"', 0)


@pytest.mark.slow
def test_a_password_that_sudo_does_not_read_is_not_run_as_a_command(site: Site) -> None:
    site.lab[FIRST.name].write_text("/etc/pam.d/sudo", "auth sufficient pam_permit.so\n" + PAM)
    site.lab[FIRST.name].write_text("/etc/sudoers", SUDOERS.replace("log_input", "!log_input"), 0o440)
    site.run([sys.executable, "-c", RECOVER, FIRST.old, FIRST.old, "true"], PASSWORD)


@pytest.mark.slow
def test_run_sh_works_on_a_node_with_a_tmp_in_which_no_program_can_run(site: Site) -> None:
    host = site.lab[FIRST.name]
    host.copy_in(site.runbooks.scenario.folder, f"/home/{ADMIN}/change")
    host.write_text("/etc/ssh/ssh_known_hosts", (site.folder / "known_hosts").read_text())
    host.run_or_fail(["sh", "-c", f"chown -R {ADMIN} /home/{ADMIN} && mount -t tmpfs -o noexec none /tmp"])
    as_admin = ["setpriv", f"--reuid={ADMIN}", f"--regid={ADMIN}", "--clear-groups", "--reset-env"]
    run_sh = ["bash", "-x", f"/home/{ADMIN}/change/run.sh", "apply", "--yes", "--to", "2", "--local", FIRST.name]
    site.run([*host.enter(), *as_admin, *run_sh], PASSWORD)
    assert list(host.path(f"/home/{ADMIN}").glob(".etcd-renumber*")) == []
