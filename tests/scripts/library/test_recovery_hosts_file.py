"""A recovery edits the current /etc/hosts, once."""

from __future__ import annotations

import shutil
import subprocess
from pathlib import Path

import pytest

from harness.paths import TEMPLATES
from tests.support.lib_call import call

# worker1 has the former address of worker2, so a second edit would send "ingress" to worker2.
DECLARATIONS = """whole_cluster; recovery
cluster_worker worker1 192.168.100.21/24 192.168.100.22/24 eth0 eth0 - -
cluster_worker worker2 192.168.100.22/24 192.168.100.23/24 eth0 eth0 - -
pids_of() { :; }
"""
BEFORE = "192.168.100.10 master1 registry.192.168.100.10.nip.io\n192.168.100.21 ingress\n"
AFTER = "192.168.110.10 master1 registry.192.168.100.10.nip.io\n192.168.100.22 ingress\n"
ADDED = "203.0.113.7 added-by-the-operator\n"
REPAIR = "repair_config_files -"
SERVICE_FAILS = "start_failed_service() { fail 1; }"
STOPS_BEFORE_THE_RENAME = "install_staged_configs() { fail 1; }"
STOPS_AFTER_THE_RENAME = "discard_staged_files() { fail 1; }"


@pytest.fixture
def hosts(tmp_path: Path) -> Path:
    """Return the file that a copy of the library, beside it, takes for /etc/hosts."""
    file = tmp_path / "hosts"
    file.write_text(BEFORE)
    for part in shutil.copytree(TEMPLATES / "lib", tmp_path / "lib").rglob("*.sh"):
        part.write_text(part.read_text().replace("/etc/hosts", str(file)))
    (tmp_path / "config-files.txt").write_text(f"master1 hosts checksum {file}\n")
    return file


def run(hosts: Path, *code: str, verb: str = "apply") -> subprocess.CompletedProcess[str]:
    return call(hosts.parent, DECLARATIONS + "\n".join(code), verb=verb, folder=hosts.parent)


@pytest.mark.parametrize("failure", [SERVICE_FAILS, STOPS_BEFORE_THE_RENAME])
def test_neither_a_rerun_nor_an_undo_deletes_an_added_line(hosts: Path, failure: str) -> None:
    assert run(hosts, failure, REPAIR).returncode == 1
    hosts.write_text(hosts.read_text() + ADDED)

    assert run(hosts, REPAIR).returncode == 0
    assert hosts.read_text() == AFTER + ADDED
    assert "[file-changed]" in run(hosts, "restore_config_files", verb="undo").stderr
    assert hosts.read_text() == AFTER + ADDED


def test_a_rerun_replaces_no_address_twice_and_the_undo_restores_the_file(hosts: Path) -> None:
    assert run(hosts, STOPS_AFTER_THE_RENAME, REPAIR).returncode == 1
    assert run(hosts, REPAIR, REPAIR).returncode == 0
    assert hosts.read_text() == AFTER
    assert run(hosts, "restore_config_files", verb="undo").returncode == 0
    assert hosts.read_text() == BEFORE


def test_a_file_that_cloud_init_has_put_back_is_repaired_again(hosts: Path) -> None:
    run(hosts, REPAIR)
    hosts.write_text(BEFORE)
    assert run(hosts, REPAIR).returncode == 0
    assert hosts.read_text() == AFTER


def test_an_entry_blocks_the_last_check_but_a_name_with_the_address_does_not(hosts: Path) -> None:
    check = "require_no_blocking_reference in_hosts_file"
    assert run(hosts, check).returncode == 3
    assert run(hosts, REPAIR, check).returncode == 0
