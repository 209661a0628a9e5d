"""A change folder that an earlier release wrote can still be verified, signed and rehearsed."""

from __future__ import annotations

import shutil
from pathlib import Path

import pytest

from etcd_renumber.artifacts.rehearsal_record import last_rehearsal
from tests.support.release_archives import VERSIONS, run_command, unpack
from tests.support.ssh import key_pair

ON_EACH_RELEASE = pytest.mark.parametrize("version", VERSIONS)


def unpack_change_folder(version: str, case: str, directory: Path) -> Path:
    return unpack(version, f"{case}/out/test", directory)


@ON_EACH_RELEASE
def test_an_earlier_signature_is_valid_and_a_second_one_can_be_added(version: str, tmp_path: Path) -> None:
    folder = unpack_change_folder(version, "finished", tmp_path)
    allowed_signers = unpack(version, "allowed_signers", tmp_path)
    run_command(0, "verify", folder, "--allowed-signers", allowed_signers)
    allowed_signers.write_text(f"{allowed_signers.read_text()}bob {key_pair(tmp_path, 'bob')[1]}")
    assert run_command(0, "sign", folder, "--key", tmp_path / "bob").codes == []
    run_command(0, "verify", folder, "--allowed-signers", allowed_signers, "--needed", "2")


@pytest.mark.slow
@ON_EACH_RELEASE
def test_an_earlier_folder_is_rehearsed_on_real_etcd(version: str, tmp_path: Path) -> None:
    folder = unpack_change_folder(version, "finished", tmp_path)
    shutil.rmtree(folder / "rehearsal")
    run_command(0, "rehearse", folder, "--writers", "1")
    run = last_rehearsal(folder)
    assert run and run.passed
