"""The manual's links, index and problem codes match the repository."""

from __future__ import annotations

import re
from pathlib import Path

import pytest

from harness.paths import ROOT
from tests.support.suite_plugin import SUITES
from tests.support.suite_record import Record

DOCS = ROOT / "docs"
PAGES = sorted([*ROOT.glob("*.md"), *DOCS.rglob("*.md")])
TROUBLESHOOTING = DOCS / "guides" / "troubleshooting.md"


def links_of(page: Path) -> list[tuple[Path, str]]:
    """Return the file and the anchor of each relative link."""
    without_code = re.sub(r"(?m)^    .*", "", page.read_text(encoding="utf-8"))
    targets = re.findall(r"\]\((?!https?:)([^)#]*)#?([^)]*)\)", without_code)
    return [((page.parent / path).resolve() if path else page, anchor) for path, anchor in targets]


def anchors_of(page: Path) -> set[str]:
    """Return the anchors that GitHub gives the page's headings."""
    headings = re.findall(r"(?m)^#+ (.*)", page.read_text(encoding="utf-8"))
    return {re.sub(r"[^\w -]", "", heading.lower()).replace(" ", "-") for heading in headings}


@pytest.mark.parametrize("page", PAGES, ids=lambda page: str(page.relative_to(ROOT)))
def test_every_link_has_a_target(page: Path) -> None:
    broken = [
        f"{file}#{anchor}"
        for file, anchor in links_of(page)
        if not file.exists() or (anchor and anchor not in anchors_of(file))
    ]
    assert broken == []


def test_the_index_lists_every_page() -> None:
    index = DOCS / "README.md"
    assert {page.resolve() for page in DOCS.rglob("*.md") if page != index} <= {file for file, _ in links_of(index)}


@pytest.mark.parametrize("suite", SUITES)
def test_the_page_of_a_suite_shows_its_recorded_results(suite: str) -> None:
    record = Record(ROOT, suite)
    assert record.page.read_text(encoding="utf-8") == record.render_page(record.read())


def test_every_code_of_the_troubleshooting_page_is_in_the_source() -> None:
    tables = TROUBLESHOOTING.read_text(encoding="utf-8").partition("## etcd-renumber and its scripts")[2]
    codes = {code for cell in re.findall(r"(?m)^\| (`[^|]*)", tables) for code in re.findall(r"`([a-z-]+)`", cell)}
    files = [*ROOT.glob("generator/etcd_renumber/**/*.py"), *ROOT.glob("templates/**/*.sh")]
    source = "\n".join(file.read_text(encoding="utf-8") for file in files)
    assert codes
    assert codes - set(re.findall(r"""(?:problem |code=["']?)([a-z-]+)""", source)) == set()


@pytest.mark.parametrize(
    "message",
    [
        "no route to host",
        "The connection to the server",
        "x509: certificate is valid for",
        "bind: cannot assign requested address",
        "has already been bootstrapped",
        "publish error",
        "connection refused",
        "rejected connection",
        "bad certificate",
        "not found in the host's network interfaces",
    ],
)
def test_messages_of_other_programs_can_be_found(message: str) -> None:
    assert message in TROUBLESHOOTING.read_text(encoding="utf-8")
