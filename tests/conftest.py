"""Assigns each test to a tier by its directory, and provides the fixtures that all directories share."""

from __future__ import annotations

import os
import signal
from collections.abc import Callable, Generator
from pathlib import Path
from typing import Any, TypeVar

import pytest

from harness import command_coverage
from harness.etcd import MINORS, etcd_folder
from harness.paths import ROOT
from harness.scenario import Scenario, hosts, make_scenario

# These modules define fixtures and options, which tests use without importing them.
pytest_plugins = [
    "tests.support.fleet",
    "tests.support.kubeadm_objects",
    "tests.support.fake_evidence",
    "tests.support.fake_runbooks",
    "tests.support.suite_plugin",
]

Report = TypeVar("Report", pytest.CollectReport, pytest.TestReport)
# The directories whose tests need more than Python and a minimal Debian. Their tests get a marker of the same name.
TIERS = ("integration", "e2e")

# A shell starts a background job with Ctrl-C ignored. The programs that the tests start would inherit that.
if signal.getsignal(signal.SIGINT) == signal.SIG_IGN:
    signal.signal(signal.SIGINT, signal.default_int_handler)


@pytest.fixture(scope="session")
def etcd_folder_of() -> Callable[[str], Path]:
    return etcd_folder


@pytest.fixture(scope="session")
def etcd35() -> Path:
    return etcd_folder("3.5")


@pytest.fixture(params=MINORS)
def each_etcd(request: pytest.FixtureRequest) -> Path:
    return etcd_folder(request.param)


@pytest.fixture(scope="module")
def three_members(tmp_path_factory: pytest.TempPathFactory) -> Scenario:
    """A rendered change of three control plane nodes."""
    return make_scenario(tmp_path_factory.mktemp("three"), hosts(3), version="3.5")


@pytest.hookimpl(tryfirst=True)
def pytest_collection_modifyitems(items: list[pytest.Item]) -> None:
    """Mark the tests before `-m` selects among them. Start the long ones first, so that no worker finishes late."""
    for item in items:
        if (directory := directory_of(item)) in TIERS:
            item.add_marker(directory)
    items.sort(key=lambda item: directory_of(item) not in (*TIERS, "lint"))


def directory_of(item: pytest.Item) -> str:
    return item.path.relative_to(ROOT / "tests").parts[0]


@pytest.hookimpl(wrapper=True)
def pytest_make_collect_report() -> Generator[None, pytest.CollectReport, pytest.CollectReport]:
    return fail_if_skipped_in_ci((yield))


@pytest.hookimpl(wrapper=True)
def pytest_runtest_makereport() -> Generator[None, pytest.TestReport, pytest.TestReport]:
    return fail_if_skipped_in_ci((yield))


def fail_if_skipped_in_ci(report: Report) -> Report:
    # The smoke tests of `make test` cannot run on the minimal Debian. CI runs them outside it.
    expected = os.environ.get("BARE_DEBIAN") and "smoke" in getattr(report, "keywords", ())
    if os.environ.get("CI") and report.skipped and not hasattr(report, "wasxfail") and not expected:
        reason = report.longrepr[2] if isinstance(report.longrepr, tuple) else report.longrepr
        report.outcome, report.longrepr = "failed", f"skipped in CI: {reason}"
    return report


def pytest_sessionfinish(session: pytest.Session) -> None:
    """Pass the runbook commands that an xdist worker has seen to the main process."""
    if hasattr(session.config, "workeroutput"):
        session.config.workeroutput["runbook_commands"] = sorted(command_coverage.covered_lines)


@pytest.hookimpl(optionalhook=True)
def pytest_testnodedown(node: Any) -> None:
    command_coverage.covered_lines.update(getattr(node, "workeroutput", {}).get("runbook_commands", ()))


def pytest_terminal_summary(terminalreporter: pytest.TerminalReporter) -> None:
    """With --cov, also report the runbook commands that no test ran."""
    config = terminalreporter.config
    if config.pluginmanager.hasplugin("_cov"):
        summary = command_coverage.write_report(
            ROOT / ".cache" / "runbook-commands", append=config.getoption("cov_append")
        )
        # An empty --cov-report= turns the reports off.
        if "" not in config.getoption("cov_report"):
            terminalreporter.line(summary)
