"""A change folder that an earlier release wrote can still be verified, signed and rehearsed."""

from __future__ import annotations

import shutil
from pathlib import Path

import pytest

from etcd_renumber.artifacts.rehearsal_record import last_rehearsal
from tests.support.release_archives import LAB_FOLDERS, VERSIONS, change_folder, run_command, unpack
from tests.support.ssh import key_pair

ON_EACH_RELEASE = pytest.mark.parametrize("version", VERSIONS)


@ON_EACH_RELEASE
def test_an_earlier_signature_is_valid_and_a_second_one_can_be_added(version: str, tmp_path: Path) -> None:
    folder = change_folder(version, "finished", tmp_path)
    allowed_signers = unpack(version, "allowed_signers", tmp_path)
    run_command(0, "verify", folder, "--allowed-signers", allowed_signers)
    allowed_signers.write_text(f"{allowed_signers.read_text()}bob {key_pair(tmp_path, 'bob')[1]}")
    assert run_command(0, "sign", folder, "--key", tmp_path / "bob").codes == []
    run_command(0, "verify", folder, "--allowed-signers", allowed_signers, "--needed", "2")


@pytest.mark.parametrize(("version", "case"), LAB_FOLDERS)
def test_an_earlier_move_or_recovery_is_signed_and_bundled(version: str, case: str, tmp_path: Path) -> None:
    folder = change_folder(version, case, tmp_path)
    allowed_signers, bundle = tmp_path / "allowed_signers", tmp_path / "bundle.tar.gz"
    allowed_signers.write_text(f"bob {key_pair(tmp_path, 'bob')[1]}")
    assert run_command(0, "sign", folder, "--key", tmp_path / "bob").codes == []
    run_command(0, "bundle", folder, "-o", bundle)
    assert run_command(0, "verify", bundle, "--allowed-signers", allowed_signers).codes == []


@pytest.mark.slow
@ON_EACH_RELEASE
def test_an_earlier_folder_is_rehearsed_on_real_etcd(version: str, tmp_path: Path) -> None:
    folder = change_folder(version, "finished", tmp_path)
    shutil.rmtree(folder / "rehearsal")
    run_command(0, "rehearse", folder, "--writers", "1")
    run = last_rehearsal(folder)
    assert run and run.passed
