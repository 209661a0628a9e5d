"""The options with which ssh recognises a host by a key that is known under another name."""

from __future__ import annotations

import os
import shutil
import subprocess
import tempfile
from pathlib import Path

import pytest

from etcd_renumber.inputs.collect import SSH
from etcd_renumber.inputs.known_keys import ALIAS, any_known_key, key_alias
from tests.ssh import key

OLD, NEW = "192.0.2.1", "198.51.100.1"


@pytest.fixture(autouse=True)
def only_own_programs_and_files(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setenv("HOME", str(tmp_path))
    monkeypatch.setenv("PATH", f"{tmp_path}:{os.environ['PATH']}")


def install_ssh(folder: Path, code: str) -> None:
    (folder / "ssh").write_text(f"#!/bin/sh\n{code}\n")
    (folder / "ssh").chmod(0o755)


def configure(folder: Path, **settings: object) -> None:
    """Install an ssh that only prints its configuration, as `ssh -G` does."""
    lines = {"hostname": OLD, "port": 22} | settings
    (folder / "settings").write_text("".join(f"{name} {value}\n" for name, value in lines.items()))
    install_ssh(folder, f'[ "$1 $2" = "-G --" ] && cat {folder}/settings')


def file_in(options: list[str]) -> Path:
    (option,) = (option for option in options if option.startswith("-oUserKnownHostsFile="))
    return Path(option.partition("=")[2].strip('"'))


@pytest.mark.parametrize(
    ("target", "settings", "alias"),
    [
        (OLD, {}, OLD),
        (f"admin@{OLD}", {}, OLD),
        (f"admin@{OLD}", {"port": 2222}, f"[{OLD}]:2222"),
        ("admin@fd00::1", {"hostname": "fd00::1", "port": 2222}, "[fd00::1]:2222"),
        ("master1", {}, OLD),
        ("master1", {"port": 2222}, f"[{OLD}]:2222"),
        (OLD, {"port": 2222, "hostkeyalias": "first"}, "first"),
    ],
)
def test_the_alias_is_the_name_under_which_ssh_stores_the_key(
    tmp_path: Path, target: str, settings: dict[str, object], alias: str
) -> None:
    configure(tmp_path, **settings)
    assert key_alias(target) == [f"-oHostKeyAlias={alias}"]


@pytest.mark.parametrize("is_installed", [True, False])
def test_without_the_configuration_of_ssh_no_further_key_is_accepted(
    tmp_path: Path, monkeypatch: pytest.MonkeyPatch, is_installed: bool
) -> None:
    monkeypatch.setenv("PATH", str(tmp_path))
    if is_installed:
        install_ssh(tmp_path, "exit 255")
    assert key_alias(f"admin@{OLD}") == [f"-oHostKeyAlias={OLD}"]
    with any_known_key(NEW) as options:
        assert file_in(options).read_text() == ""


# Each line of known_hosts, and what it becomes.
LINES = {
    f"master1,{OLD} ssh-ed25519 PLAIN a comment": f"{ALIAS} ssh-ed25519 PLAIN",
    f"[{OLD}]:2222 ssh-rsa PORT": f"{ALIAS} ssh-rsa PORT",
    "  |1|c2FsdA==|aGFzaA==\tssh-ed25519\tHASHED\r": f"{ALIAS} ssh-ed25519 HASHED",
    f"@revoked {OLD} ssh-ed25519 REVOKED": "@revoked * ssh-ed25519 REVOKED",
    "@cert-authority *.example.com ssh-ed25519 AUTHORITY": None,
    f"#{OLD} ssh-ed25519 COMMENT": None,
    f"{OLD} ssh-ed25519": None,
    "": None,
}


def test_each_host_key_is_listed_under_the_alias_in_a_temporary_file(tmp_path: Path) -> None:
    known = tmp_path / "known_hosts"
    known.write_text("\n".join(LINES))
    configure(tmp_path, userknownhostsfile=known)
    with any_known_key(NEW) as options:
        assert {f"-oHostKeyAlias={ALIAS}", "-oUpdateHostKeys=no"} < set(options)
        assert file_in(options).read_text().splitlines() == list(filter(None, LINES.values()))
    assert not file_in(options).exists()
    assert known.read_bytes() == "\n".join(LINES).encode()


def test_every_readable_file_of_the_user_and_of_the_system_counts(tmp_path: Path) -> None:
    (tmp_path / "own").write_bytes(b"a ssh-ed25519 OWN caf\xe9\n")
    (tmp_path / "global").write_text("b ssh-ed25519 GLOBAL\n")
    files = {"userknownhostsfile": "~/missing ~/own", "globalknownhostsfile": f"{tmp_path} {tmp_path}/global"}
    configure(tmp_path, **files)
    with any_known_key(NEW) as options:
        assert file_in(options).read_text().split()[2::3] == ["OWN", "GLOBAL"]


# --- With OpenSSH ---


def serve_over_a_pipe(folder: Path, port: int) -> None:
    """Make every connection of ssh lead to an sshd of its own over a pipe. Nobody can log in there."""
    (folder / "sshd_config").write_text(f"HostKey {folder}/host\nKexAlgorithms curve25519-sha256\nUsePAM no\n")
    # As root, sshd would need /run/sshd.
    as_nobody = "unshare --map-user=65534 " if os.geteuid() == 0 else ""
    (folder / "config").write_text(
        f"Port {port}\nProxyCommand {as_nobody}/usr/sbin/sshd -i -q -f {folder}/sshd_config\n"
        f"UserKnownHostsFile {folder}/known_hosts\nGlobalKnownHostsFile none\n"
        f"PreferredAuthentications none\nIdentityAgent none\nHost master1\nHostName {OLD}\n"
    )
    install_ssh(folder, f'exec {shutil.which("ssh")} -F {folder}/config "$@"')


def is_accepted(options: list[str]) -> bool:
    """Return whether ssh accepts the host key at the new address."""
    command = [*SSH, *options, NEW, "true"]
    error = subprocess.run(command, input="", capture_output=True, text=True, timeout=60, check=False).stderr
    assert "Permission denied" in error or "Host key verification failed" in error, error
    return "Permission denied" in error


@pytest.mark.full
@pytest.mark.parametrize(("port", "stored_as"), [(22, OLD), (2222, f"[{OLD}]:2222")])
def test_ssh_accepts_the_key_of_the_old_address_and_no_other(
    tmp_path: Path, monkeypatch: pytest.MonkeyPatch, port: int, stored_as: str
) -> None:
    # ssh splits an unquoted list of files at spaces.
    (tmp_path / "temporary files").mkdir()
    monkeypatch.setattr(tempfile, "tempdir", str(tmp_path / "temporary files"))
    own, other = (f"{stored_as} {key(tmp_path, name)[1]}" for name in ("host", "other"))
    serve_over_a_pipe(tmp_path, port)

    for lines, expected in ((own, True), (other, False), (f"{own}@revoked {own}", False)):
        (tmp_path / "known_hosts").write_text(lines)
        assert not is_accepted([])
        assert is_accepted(key_alias(OLD)) == expected
        assert is_accepted(key_alias("master1")) == expected
        with any_known_key(NEW) as options:
            assert is_accepted(options) == expected
