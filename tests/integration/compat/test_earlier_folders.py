"""A change folder that an earlier release wrote can still be verified, signed and rehearsed."""

from __future__ import annotations

import shutil
from pathlib import Path

import pytest

from etcd_renumber.artifacts.rehearsal_record import last_rehearsal
from tests.support.release_archives import VERSIONS, run_command, unpack
from tests.support.ssh import key_pair

METHODS = ("rolling", "bridge", "restore")
CASES = (*METHODS, "options", "ipv6", "external", "service", "finished")
EVERY_FOLDER = [*((version, case) for version in VERSIONS for case in CASES), ("0.2.0", "unusual")]
every_release = pytest.mark.parametrize("version", VERSIONS)


def change_folder(version: str, case: str, top: Path) -> Path:
    return unpack(version, f"{case}/out/test", top)


@every_release
def test_an_earlier_signature_is_valid_and_a_second_one_can_be_added(version: str, tmp_path: Path) -> None:
    folder, allowed = change_folder(version, "finished", tmp_path), unpack(version, "allowed_signers", tmp_path)
    run_command(0, "verify", folder, "--allowed-signers", allowed)
    allowed.write_text(f"{allowed.read_text()}bob {key_pair(tmp_path, 'bob')[1]}")
    assert run_command(0, "sign", folder, "--key", tmp_path / "bob").codes == []
    run_command(0, "verify", folder, "--allowed-signers", allowed, "--needed", "2")


@pytest.mark.slow
@every_release
def test_an_earlier_folder_is_rehearsed_on_real_etcd(version: str, tmp_path: Path) -> None:
    folder = change_folder(version, "finished", tmp_path)
    shutil.rmtree(folder / "rehearsal")
    run_command(0, "rehearse", folder, "--writers", "1")
    run = last_rehearsal(folder)
    assert run and run.passed
