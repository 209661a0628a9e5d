"""Downloading Kubernetes from conda-forge, tested with locally built packages."""

from __future__ import annotations

import hashlib
import io
import tarfile
import zipfile
from pathlib import Path

import pytest
import zstandard

from etcd_renumber.model.problem import Refused
from etcd_renumber.rehearsal.kubeadm import releases


def tar_of(name: str, mode: str = "w") -> bytes:
    buffer = io.BytesIO()
    with tarfile.open(fileobj=buffer, mode=mode) as tar:  # type: ignore[call-overload]
        for path in (f"bin/{name}", "info/index.json"):
            member = tarfile.TarInfo(path)
            member.size = len(path)
            tar.addfile(member, io.BytesIO(path.encode()))
    return buffer.getvalue()


def conda(name: str) -> bytes:
    buffer = io.BytesIO()
    with zipfile.ZipFile(buffer, "w") as outer:
        outer.writestr(f"pkg-{name}.tar.zst", zstandard.compress(tar_of(name)))
        outer.writestr(f"info-{name}.tar.zst", b"")
    return buffer.getvalue()


@pytest.fixture
def channel(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> Path:
    """Provide a folder that acts as the channel, with version 9.9.9 in both package formats."""
    folder = tmp_path / "channel"
    folder.mkdir()
    packages = {"kubelet.conda": conda("kubelet"), "kubectl.tar.bz2": tar_of("kubectl", "w:bz2")}
    for name, content in packages.items():
        (folder / name).write_bytes(content)
    checksums = {name: hashlib.sha256(content).hexdigest() for name, content in packages.items()}
    monkeypatch.setattr(releases, "channel", folder.as_uri)
    monkeypatch.setattr(releases, "RELEASES", {"9.9.9": checksums})
    monkeypatch.setattr(releases.platform, "machine", lambda: "x86_64")
    monkeypatch.setenv("XDG_CACHE_HOME", str(tmp_path / "cache"))
    return folder


def test_both_package_formats_are_unpacked_once(channel: Path) -> None:
    messages: list[str] = []
    assert not releases.is_cached("9.9.9")
    folder = releases.kubernetes("9.9.9", messages.append)
    assert {p.name: p.read_text() for p in folder.iterdir()} == {"kubelet": "bin/kubelet", "kubectl": "bin/kubectl"}
    assert all(p.stat().st_mode & 0o111 for p in folder.iterdir())
    assert (
        releases.kubernetes("9.9.9", messages.append) == folder and len(messages) == 2 and releases.is_cached("9.9.9")
    )


@pytest.mark.parametrize("damage", ["changed", "missing"])
def test_a_package_with_a_wrong_checksum_is_refused(channel: Path, damage: str) -> None:
    if damage == "missing":
        (channel / "kubectl.tar.bz2").unlink()
    else:
        (channel / "kubectl.tar.bz2").write_bytes(b"something else")
    with pytest.raises(Refused) as refused:
        releases.kubernetes("9.9.9")
    (problem,) = refused.value.problems
    assert problem.code == "download-failed" and "9.9.9" in problem.fact and "micromamba" in problem.hint
    assert not releases.is_cached("9.9.9")


def test_another_architecture_is_offered_the_buildable_versions(monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr(releases.platform, "machine", lambda: "aarch64")
    assert releases.versions() == ("1.37.2",)
