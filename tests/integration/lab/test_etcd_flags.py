"""Compares the table of known etcd flags with `etcd --help` of each supported minor version."""

from __future__ import annotations

import re
import subprocess
from collections.abc import Callable
from pathlib import Path

import pytest

from etcd_renumber.validation.etcd_flags import IGNORED, TABLE, explain_missing_flag, look_up_flag
from harness.etcd import MINORS

# Flags that `--help` leaves out, in whichever minor.
HIDDEN = {*IGNORED.split(), "config-file", "version", "help", "enable-grpc-gateway", "log-output", "unsafe-no-fsync"}
# Those that came with a later patch than the one that is tried.
LATER = {
    "3.3": set(),
    "3.4": {"listen-client-http-urls", "tls-min-version", "tls-max-version", "next-cluster-version-compatible"},
    "3.5": {"experimental-snapshot-catchup-entries"},
    "3.6": set(),
    "3.7": set(),
}


@pytest.mark.parametrize("minor", MINORS)
def test_the_table_matches_the_help_of_etcd(minor: str, etcd_folder_of: Callable[[str], Path]) -> None:
    ran = subprocess.run([etcd_folder_of(minor) / "etcd", "--help"], capture_output=True, text=True, check=False)
    said = set(re.findall(r"(?m)^[ \t]+--?([a-z0-9][a-z0-9-]+)", ran.stdout + ran.stderr))
    ours = {name for name in TABLE if not explain_missing_flag(name, minor)}
    said -= {"discovery", "discovery-proxy"} if minor == "3.7" else set()  # its help has them still, and it does not
    assert said - ours == set()
    hidden = {*HIDDEN, "experimental-enable-lease-checkpoint-persist"} if minor == "3.4" else HIDDEN
    assert ours - said - hidden - LATER[minor] == set()
    assert look_up_flag("experimental-initial-corrupt-check") and explain_missing_flag(
        "experimental-initial-corrupt-check", "3.7"
    )
