"""A real ssh accepts a host on its new address by the key that is known for its old address."""

from __future__ import annotations

import os
import shutil
import subprocess
import tempfile
from pathlib import Path

import pytest

from etcd_renumber.inputs.known_keys import any_known_key, key_alias
from etcd_renumber.inputs.root_shell import SSH
from tests.support.ssh import key_pair

OLD, NEW = "192.0.2.1", "198.51.100.1"


@pytest.fixture(autouse=True)
def isolate_home_and_path(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setenv("HOME", str(tmp_path))
    monkeypatch.setenv("PATH", f"{tmp_path}:{os.environ['PATH']}")


def install_ssh(folder: Path, code: str) -> None:
    (folder / "ssh").write_text(f"#!/bin/sh\n{code}\n")
    (folder / "ssh").chmod(0o755)


def serve_over_a_pipe(folder: Path, port: int) -> None:
    """Make each ssh connection start a separate sshd over a pipe. No login can succeed there."""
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


@pytest.mark.parametrize(("port", "stored_as"), [(22, OLD), (2222, f"[{OLD}]:2222")])
def test_ssh_accepts_the_key_of_the_old_address_and_no_other(
    tmp_path: Path, monkeypatch: pytest.MonkeyPatch, port: int, stored_as: str
) -> None:
    # ssh splits an unquoted list of files at spaces.
    (tmp_path / "temporary files").mkdir()
    monkeypatch.setattr(tempfile, "tempdir", str(tmp_path / "temporary files"))
    host_key_line, other_key_line = (f"{stored_as} {key_pair(tmp_path, name)[1]}" for name in ("host", "other"))
    serve_over_a_pipe(tmp_path, port)

    for lines, expected in (
        (host_key_line, True),
        (other_key_line, False),
        (f"{host_key_line}@revoked {host_key_line}", False),
    ):
        (tmp_path / "known_hosts").write_text(lines)
        assert not is_accepted([])
        assert is_accepted(key_alias(OLD)) == expected
        assert is_accepted(key_alias("master1")) == expected
        with any_known_key(NEW) as options:
            assert is_accepted(options) == expected
