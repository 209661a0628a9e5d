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
  const firsts = () => [...page.querySelectorAll("tbody tr")].map((row) => row.cells[0].textContent);
  const titles = [...page.querySelectorAll("th button")];
  const seen = {{
    sorted: Object.fromEntries(titles.map((title) => [title.textContent, [1, 2].map(() => (title.click(), firsts()))])),
    width: view.innerWidth, wide: page.documentElement.scrollWidth,
    blocks: shown.map((svg) => svg.querySelectorAll(".block").length),
    text: view.getComputedStyle(page.body).color, page: view.getComputedStyle(page.body).backgroundColor,
  }};
  document.documentElement.setAttribute("data-seen", JSON.stringify(seen));
}};
</script>
"""


@dataclass(frozen=True)
class Seen:
    """The layout of a page in a viewport of `width` pixels.

    `wide` is the width of the content. `blocks` has the number of blocks in each visible chart.
    """

    width: int
    wide: int
    blocks: list[int]
    text: str
    page: str
    sorted: dict[str, list[list[str]]]  # by sortable header: the first column after one click, and after two


def look(page: Path, scratch: Path, width: int, dark: bool = False) -> tuple[Seen, list[str]]:
    """Return the layout of a page and the lines of the browser's console. The test fails without chromium."""
    browser = shutil.which("chromium")
    if not browser:
        pytest.fail("chromium is not on this machine: on Debian, apt-get install chromium", pytrace=False)
    frame = scratch / f"frame-{width}-{dark}.html"
    frame.write_text(FRAME.format(width=width, page=escape(page.read_text(encoding="utf-8"))), encoding="utf-8")
    words = ["--headless", "--no-sandbox", "--disable-gpu", "--disable-dev-shm-usage", "--enable-logging=stderr"]
    words += ["--disable-background-networking", "--disable-component-update", "--disable-sync", "--no-first-run"]
    words += [f"--user-data-dir={scratch / 'browser'}", "--window-size=1280,900", "--dump-dom"]
    words += ["--blink-settings=preferredColorScheme=0"] if dark else []
    ran = subprocess.run([browser, *words, frame.as_uri()], capture_output=True, text=True, timeout=120, check=False)
    found = re.search(r'data-seen="([^"]*)"', ran.stdout)
    assert found, f"chromium: exit {ran.returncode}\n{ran.stderr[-3000:]}"
    console = [line for line in ran.stderr.splitlines() if ":CONSOLE" in line]
    return Seen(**json.loads(unescape(found[1]))), console
