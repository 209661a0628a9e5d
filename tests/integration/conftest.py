"""Lets the smoke tests run in `make test`, which has no root and downloads no etcd."""

from __future__ import annotations

import subprocess
import sys
from functools import cache

import pytest

from etcd_renumber.model.problem import Refused
from etcd_renumber.rehearsal.binaries.etcd_choice import choose_etcd
from etcd_renumber.rehearsal.requirements import check_machine
from harness.etcd import INSTALLED
from harness.paths import ROOT


def pytest_runtest_setup(item: pytest.Item) -> None:
    """Give a smoke test the etcd of the Python package, or skip it if this machine cannot run it.

    Tests that are skipped here, and not in a fixture, share one line in the summary.
    """
    INSTALLED.clear()
    if item.get_closest_marker("smoke"):
        if reason := missing_prerequisites():
            pytest.skip(f"no change on real etcd was tried: {reason}")
        INSTALLED["3.5"] = choose_etcd(None, ()).folder


@cache
def missing_prerequisites() -> str:
    """Return what this machine lacks for a simulated cluster, with hints, or an empty string."""
    command = ["bash", str(ROOT / "tests" / "prerequisites.sh"), "simulated", sys.executable]
    result = subprocess.run(command, capture_output=True, text=True, check=False)
    if result.returncode:
        return "; ".join(result.stderr.splitlines())
    try:
        check_machine(needs_nat=True)
    except Refused as refused:
        return "; ".join(f"{p.fact}; hint: {p.hint}" for p in refused.problems)
    return ""
