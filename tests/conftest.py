"""What the tests of all rooms share: a real etcd of every minor, and the article's three masters as hosts of a bed."""

from __future__ import annotations

import os
import signal
import subprocess
import sys
from collections.abc import Callable, Generator
from functools import cache
from pathlib import Path
from typing import Any, TypeVar

import pytest

from etcd_renumber.model.errors import Refused
from etcd_renumber_rehearsal.etcd_binaries.choose import choose
from etcd_renumber_rehearsal.etcd_binaries.download import etcd
from etcd_renumber_rehearsal.requirements import probe
from etcd_renumber_rehearsal.testbed.host_spec import HostSpec
from tests import run_lines
from tests.scenario import Scenario, hosts, scenario

ROOT = Path(__file__).parent.parent
FACTS = ROOT / "examples" / "three-masters" / "facts"
Report = TypeVar("Report", pytest.CollectReport, pytest.TestReport)
MINORS = ("3.3", "3.4", "3.5", "3.6", "3.7")
INSTALLED: dict[str, Path] = {}  # minor to a folder that is used instead of the cache's
BY_NAME = ("chaos", "real", "sample", "proof", "full")

# A run that a shell has put into the background ignores Ctrl-C, and whatever it starts would, too.
if signal.getsignal(signal.SIGINT) == signal.SIG_IGN:
    signal.signal(signal.SIGINT, signal.default_int_handler)


def etcd_folder(minor: str) -> Path:
    """The folder with etcd and etcdctl of this minor. Without them the test fails and says what is missing."""
    if minor in INSTALLED:
        return INSTALLED[minor]
    try:
        return etcd(minor, ROOT / ".cache" / "etcd")
    except Refused as refused:
        pytest.fail("\n".join(f"{p.fact}\nhint: {p.hint}" for p in refused.problems), pytrace=False)


@pytest.fixture(scope="session")
def etcds() -> Callable[[str], Path]:
    return etcd_folder


@pytest.fixture(scope="session")
def etcd35() -> Path:
    return etcd_folder("3.5")


@pytest.fixture(params=MINORS)
def every_etcd(request: pytest.FixtureRequest) -> Path:
    return etcd_folder(request.param)


@cache
def why_no_bed() -> str:
    """What a change on real etcd lacks on this machine, and what to install or to switch; empty where it has everything."""
    words = ["bash", str(ROOT / "tests" / "prerequisites.sh"), "bed", sys.executable]
    ran = subprocess.run(words, capture_output=True, text=True, check=False)
    if ran.returncode:
        return "; ".join(ran.stderr.splitlines())
    try:
        probe(nat=True)
    except Refused as refused:
        return "; ".join(f"{p.fact}; hint: {p.hint}" for p in refused.problems)
    return ""


def pytest_runtest_setup(item: pytest.Item) -> None:
    """The changes of `make test` have the etcd of a Python package. Where the machine has no place for them they are left out;
    skipped here, and not in a fixture, they are one line at the end."""
    INSTALLED.clear()
    if item.get_closest_marker("proof"):
        if why := why_no_bed():
            pytest.skip(f"no change on real etcd was tried: {why}")
        INSTALLED["3.5"] = choose(None, ()).folder


def three_masters() -> list[HostSpec]:
    """master1 to master3 with the manifests that kubeadm wrote for them, on 192.168.100.10 to .12."""
    return [
        HostSpec(
            f"master{n + 1}",
            {p.name: p.read_text() for p in sorted((FACTS / f"master{n + 1}" / "manifests").glob("*.yaml"))},
            (f"192.168.100.{10 + n}/24",),
        )
        for n in range(3)
    ]


def pytest_collection_modifyitems(items: list[pytest.Item]) -> None:
    """What takes longest first, since whatever begins last ends last: real clusters (one may have to be built), then beds."""
    for item in items:
        if not any(item.get_closest_marker(name) for name in BY_NAME):
            more = any(ask(item) for ask in (is_on_a_cluster, is_on_a_bed, leads_to_etcd))
            item.add_marker("full" if more and not item.get_closest_marker("quick") else "quick")
    items.sort(key=lambda item: 0 if is_on_a_cluster(item) else 1 if is_on_a_bed(item) else 2)


def is_on_a_cluster(item: pytest.Item) -> bool:
    return "cluster" in getattr(item, "fixturenames", ())


def is_on_a_bed(item: pytest.Item) -> bool:
    return bool(
        {"Rig", "Bed", "WithWorkers", "Stubs", "stubs", "rehearse"}
        & vars(getattr(item, "module", None) or object).keys()
    )


def leads_to_etcd(item: pytest.Item) -> bool:
    return bool({"etcds", "etcd35", "every_etcd"} & set(getattr(item, "fixturenames", ())))


@pytest.hookimpl(wrapper=True)
def pytest_make_collect_report() -> Generator[None, pytest.CollectReport, pytest.CollectReport]:
    return none_left_out((yield))


@pytest.hookimpl(wrapper=True)
def pytest_runtest_makereport() -> Generator[None, pytest.TestReport, pytest.TestReport]:
    return none_left_out((yield))


def none_left_out(report: Report) -> Report:
    """In CI a test or a file that is left out fails, with the reason for which it was."""
    # On the minimal Debian the three changes of `make test` cannot run. CI runs them outside it.
    expected = os.environ.get("BARE_DEBIAN") and "proof" in getattr(report, "keywords", ())
    if os.environ.get("CI") and report.skipped and not hasattr(report, "wasxfail") and not expected:
        reason = report.longrepr[2] if isinstance(report.longrepr, tuple) else report.longrepr
        report.outcome, report.longrepr = "failed", f"left out, in CI: {reason}"
    return report


def pytest_sessionfinish(session: pytest.Session) -> None:
    """A worker hands its part of the figures to whoever started it."""
    if hasattr(session.config, "workeroutput"):
        session.config.workeroutput["run_lines"] = sorted(run_lines.seen)


@pytest.hookimpl(optionalhook=True)
def pytest_testnodedown(node: Any) -> None:
    run_lines.seen.update(getattr(node, "workeroutput", {}).get("run_lines", ()))


def pytest_terminal_summary(terminalreporter: pytest.TerminalReporter) -> None:
    """As with the figures of coverage: only where they are asked for, and added to those of before with --cov-append."""
    config = terminalreporter.config
    if config.pluginmanager.hasplugin("_cov"):
        said = run_lines.write(ROOT / ".cache" / "runbook-commands", append=config.getoption("cov_append"))
        if "" not in config.getoption("cov_report"):  # --cov-report= asks for no report
            terminalreporter.line(said)


@pytest.fixture(scope="module")
def planned(tmp_path_factory: pytest.TempPathFactory) -> Scenario:
    """A change of three masters on paper."""
    return scenario(tmp_path_factory.mktemp("three"), hosts(3), version="3.5")
