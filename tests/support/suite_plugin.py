"""`pytest --suite=NAME` runs the cases of a long suite that have not passed yet, and records each result at once."""

from __future__ import annotations

from collections import defaultdict
from collections.abc import Generator

import pytest

from harness.versions import used_versions
from tests.support.suite_record import Record, Result, describe_commit, format_totals

# The directory of each suite, and the marker of its cases.
SUITES = {"real": ("tests/e2e", "e2e"), "chaos": ("tests/integration", "slow")}


def pytest_addoption(parser: pytest.Parser) -> None:
    parser.addoption("--suite", choices=list(SUITES), help="run and record this suite's cases that have not passed")
    parser.addoption("--afresh", action="store_true", help="with --suite: first forget the selected cases' results")


def pytest_configure(config: pytest.Config) -> None:
    if not (suite := config.getoption("suite")):
        return
    # The record drops every case that is not collected, so the whole suite must be collected.
    if any(config.getoption(name, None) for name in ("file_or_dir", "ignore", "ignore_glob", "lf")):
        raise pytest.UsageError("--suite collects its whole directory: select cases with -k")
    directory, marker = SUITES[suite]
    config.args = [str(config.rootpath / directory)]
    record = Record(config.rootpath, suite)
    config.pluginmanager.register(Selector(record, marker))
    config.pluginmanager.register(VersionTracker())
    if not hasattr(config, "workerinput"):
        config.pluginmanager.register(Recorder(record, describe_commit(config.rootpath)))


class Selector:
    """Lists the suite's present cases in the record, and deselects those that have passed."""

    def __init__(self, record: Record, marker: str) -> None:
        self.record, self.marker = record, marker

    @pytest.hookimpl(wrapper=True)
    def pytest_collection_modifyitems(
        self, session: pytest.Session, config: pytest.Config, items: list[pytest.Item]
    ) -> Generator[None]:
        collected = list(items)
        # The other hooks add markers and apply -k.
        yield
        earlier = self.record.read()
        if config.getoption("afresh"):
            earlier |= {item.nodeid: Result() for item in items}
        cases = [item.nodeid for item in collected if item.get_closest_marker(self.marker)]
        results = {case: earlier.get(case, Result()) for case in cases}

        # Every xdist worker collects, and no case starts before all have finished.
        is_writer = getattr(config, "workerinput", {}).get("workerid", "gw0") == "gw0"
        if is_writer:
            # A file that cannot be imported keeps its results.
            self.record.write(earlier | results if session.testsfailed else results)

        pending = {case for case, result in results.items() if result.outcome != "passed"}
        config.hook.pytest_deselected(items=[item for item in items if item.nodeid not in pending])
        items[:] = [item for item in items if item.nodeid in pending]


class VersionTracker:
    """Adds to each report the versions that the case has used, also through fixtures that an earlier case started."""

    def __init__(self) -> None:
        self.by_fixture: dict[str, list[str]] = {}

    def pytest_runtest_logstart(self) -> None:
        used_versions.clear()

    @pytest.hookimpl(wrapper=True)
    def pytest_fixture_setup(self, fixturedef: pytest.FixtureDef[object]) -> Generator[None, object, object]:
        start = len(used_versions)
        value = yield
        self.by_fixture[fixturedef.argname] = used_versions[start:]
        return value

    @pytest.hookimpl(tryfirst=True)
    def pytest_runtest_makereport(self, item: pytest.Function) -> None:
        versions = set(used_versions).union(*(self.by_fixture.get(name, ()) for name in item.fixturenames))
        item.user_properties.append(("versions", ", ".join(sorted(versions))))


class Recorder:
    """Writes the results. With xdist, it runs only in the main process."""

    def __init__(self, record: Record, commit: str) -> None:
        self.record, self.commit = record, commit
        self.reports: dict[str, list[pytest.TestReport]] = defaultdict(list)

    def pytest_runtest_logreport(self, report: pytest.TestReport) -> None:
        reports = self.reports[report.nodeid]
        reports.append(report)
        if any(part.failed for part in reports):
            outcome = "failed"
        elif any(part.skipped for part in reports):
            outcome = "skipped"
        elif [part.when for part in reports] == ["setup", "call", "teardown"]:
            outcome = "passed"
        else:
            return
        versions = str(dict(report.user_properties).get("versions", ""))
        result = Result(outcome, versions, self.commit, round(sum(part.duration for part in reports)))
        self.record.write(self.record.read() | {report.nodeid: result})

    def pytest_sessionfinish(self, session: pytest.Session) -> None:
        outcomes = {result.outcome for result in self.record.read().values()}
        if session.exitstatus == pytest.ExitCode.NO_TESTS_COLLECTED and outcomes == {"passed"}:
            session.exitstatus = pytest.ExitCode.OK

    def pytest_terminal_summary(self, terminalreporter: pytest.TerminalReporter) -> None:
        results = self.record.read()
        terminalreporter.line(f"{self.record.page}: {format_totals(results)}")
        older = sum(result.outcome == "passed" and result.commit != self.commit for result in results.values())
        if older:
            hint = f"To run everything again: make {self.record.suite} AFRESH=yes"
            terminalreporter.line(f"{older} passed at a commit other than {self.commit}. {hint}")
