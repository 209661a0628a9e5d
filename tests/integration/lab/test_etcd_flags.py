"""Compares the table of known etcd flags with `etcd --help` of each supported minor version."""

from __future__ import annotations

import re
import subprocess
from collections.abc import Callable
from pathlib import Path

import pytest

from etcd_renumber.validation.etcd_flags import IGNORED, TABLE, explain_missing_flag, look_up_flag
from harness.etcd import MINORS

# Flags that `--help` omits in at least one minor version.
HIDDEN = {*IGNORED.split(), "config-file", "version", "help", "enable-grpc-gateway", "log-output", "unsafe-no-fsync"}
# Flags that were added in a later patch release than the tested one.
IN_LATER_PATCHES = {
    "3.3": set(),
    "3.4": {"listen-client-http-urls", "tls-min-version", "tls-max-version", "next-cluster-version-compatible"},
    "3.5": {"experimental-snapshot-catchup-entries"},
    "3.6": set(),
    "3.7": set(),
}


@pytest.mark.parametrize("minor", MINORS)
def test_the_table_matches_the_help_of_etcd(minor: str, etcd_folder_of: Callable[[str], Path]) -> None:
    result = subprocess.run([etcd_folder_of(minor) / "etcd", "--help"], capture_output=True, text=True, check=False)
    in_help = set(re.findall(r"(?m)^[ \t]+--?([a-z0-9][a-z0-9-]+)", result.stdout + result.stderr))
    in_table = {name for name in TABLE if not explain_missing_flag(name, minor)}
    # etcd 3.7 has removed these flags, but its help still lists them.
    in_help -= {"discovery", "discovery-proxy"} if minor == "3.7" else set()
    assert in_help - in_table == set()
    hidden = {*HIDDEN, "experimental-enable-lease-checkpoint-persist"} if minor == "3.4" else HIDDEN
    assert in_table - in_help - hidden - IN_LATER_PATCHES[minor] == set()
    assert look_up_flag("experimental-initial-corrupt-check") and explain_missing_flag(
        "experimental-initial-corrupt-check", "3.7"
    )
