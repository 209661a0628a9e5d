"""Opens a page in a headless browser, and returns its layout and its console messages."""

from __future__ import annotations

import json
import re
import shutil
import subprocess
from dataclasses import dataclass
from html import escape, unescape
from pathlib import Path

import pytest

# The page is shown in a frame, because a chromium window is never narrower than 500 pixels.
FRAME = """<!doctype html><meta name="color-scheme" content="light dark">
<iframe style="border: 0; height: 800px; width: {width}px" srcdoc="{page}"></iframe>
<script>
document.querySelector("iframe").onload = ({{target}}) => {{
  const page = target.contentDocument, view = target.contentWindow;
  const shown = [...page.querySelectorAll("svg")].filter((svg) => svg.getBoundingClientRect().height > 50);
  const firstColumn = () => [...page.querySelectorAll("tbody tr")].map((row) => row.cells[0].textContent);
  const titles = [...page.querySelectorAll("th button")];
  const layout = {{
    sorted: Object.fromEntries(
      titles.map((title) => [title.textContent, [1, 2].map(() => (title.click(), firstColumn()))])),
    width: view.innerWidth, content_width: page.documentElement.scrollWidth,
    blocks: shown.map((svg) => svg.querySelectorAll(".block").length),
    text: view.getComputedStyle(page.body).color, background: view.getComputedStyle(page.body).backgroundColor,
  }};
  document.documentElement.setAttribute("data-layout", JSON.stringify(layout));
}};
</script>
"""


@dataclass(frozen=True)
class Layout:
    """The layout of a page in a viewport of `width` pixels.

    `content_width` is the width of the content. `blocks` has the number of blocks in each visible chart.
    """

    width: int
    content_width: int
    blocks: list[int]
    text: str
    background: str
    sorted: dict[str, list[list[str]]]  # by sortable header: the first column after one click, and after two


def measure_layout(page: Path, scratch: Path, width: int, dark: bool = False) -> tuple[Layout, list[str]]:
    """Return the layout of a page and the lines of the browser's console. The test fails without chromium."""
    frame = scratch / f"frame-{width}-{dark}.html"
    frame.write_text(FRAME.format(width=width, page=escape(page.read_text(encoding="utf-8"))), encoding="utf-8")
    options = ["--window-size=1280,900", "--dump-dom"]
    options += ["--blink-settings=preferredColorScheme=0"] if dark else []
    result = _run_browser(frame, scratch, options)
    match = re.search(r'data-layout="([^"]*)"', result.stdout)
    assert match, f"chromium: exit {result.returncode}\n{result.stderr[-3000:]}"
    console = [line for line in result.stderr.splitlines() if ":CONSOLE" in line]
    return Layout(**json.loads(unescape(match[1]))), console


def count_sheets(html: str, scratch: Path) -> int:
    """Return the number of sheets on which this page prints. They are US Letter, which is shorter than A4."""
    page, pdf = scratch / "printed.html", scratch / "printed.pdf"
    page.write_text(html, encoding="utf-8")
    _run_browser(page, scratch, [f"--print-to-pdf={pdf}"]).check_returncode()
    return len(re.findall(rb"/Type /Page\b", pdf.read_bytes()))


def _run_browser(page: Path, scratch: Path, more_options: list[str]) -> subprocess.CompletedProcess[str]:
    browser = shutil.which("chromium")
    if not browser:
        pytest.fail("chromium is not on this machine: on Debian, apt-get install chromium", pytrace=False)
    options = ["--headless", "--no-sandbox", "--disable-gpu", "--disable-dev-shm-usage", "--enable-logging=stderr"]
    options += ["--disable-background-networking", "--disable-component-update", "--disable-sync", "--no-first-run"]
    options += [f"--user-data-dir={scratch / 'browser'}", *more_options]
    return subprocess.run([browser, *options, page.as_uri()], capture_output=True, text=True, timeout=120, check=False)
