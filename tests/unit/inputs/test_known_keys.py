"""The options with which ssh recognises a host by a key that is known under another name."""

from __future__ import annotations

import os
from pathlib import Path

import pytest

from etcd_renumber.inputs.known_keys import ALIAS, any_known_key, key_alias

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
