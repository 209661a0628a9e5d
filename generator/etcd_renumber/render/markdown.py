"""Markdown as text: users' words that stay words, and the whole page as one HTML file."""

from __future__ import annotations

import re
import shlex
from collections.abc import Iterable, Sequence

import cmarkgfm  # type: ignore[import-untyped]

from etcd_renumber.render.environment import environment

BREAK = "<br>"  # the only tag that our pages have: a cell of a table has one line
LESS = "\x01"  # stands for < while cmark reads: it would leave out what looks like a tag
HEADING = re.compile(r"<(h[23])>(.*?)</\1>")
CODE = re.compile(r"<code[^<]*")
MARKS = re.compile(
    r"([\\`*_{}\[\]~$])|&(?=#?[A-Za-z0-9]+;)|<|>"
)  # what Markdown, GitHub's too, takes for more than text
CONTROLS = re.compile(r"[\x00-\x1f\x7f-\x9f\u2028-\u202e\u2066-\u2069]")


def literal(text: str) -> str:
    """Users' words for a cell of a table: shown as they were written, line by line. A pipe is the table's own matter."""
    lines = (CONTROLS.sub(" ", line).strip() for line in text.strip().splitlines())
    return BREAK.join(MARKS.sub(_shown, line) for line in lines)


def code(text: str) -> str:
    """Return the text as a code span, whatever backticks it contains."""
    text = CONTROLS.sub(" ", text)
    fence = "`" * (1 + max(map(len, re.findall("`+", text)), default=0))
    return f"`{text}`" if fence == "`" else f"{fence} {text} {fence}"


def verbatim(text: str) -> str:
    """Return the text as one line of an indented code block."""
    return CONTROLS.sub(" ", text).rstrip()


def shell_word(text: str) -> str:
    """Return the text as one word of a command in an indented code block, which an operator may copy."""
    return shlex.quote(verbatim(text))


def listed(names: Sequence[str], most: int = 10) -> str:
    """Return "a, b and c", or the first names and the number of the others."""
    shown = [literal(name) for name in names[:most]]
    if len(names) > most:
        shown.append(f"{len(names) - most:,} more")
    return " and ".join(filter(None, (", ".join(shown[:-1]), *shown[-1:])))


def cells(rows: Iterable[Iterable[object]]) -> list[list[str]]:
    """Return the rows for a Markdown table, in which a pipe would end a cell and a line break would end a row."""
    return [[" ".join(str(cell).split()).replace("|", "\\|") for cell in row] for row in rows]


def _shown(match: re.Match[str]) -> str:
    return "\\" + match[1] if match[1] else {"&": "&amp;", "<": "&lt;", ">": "&gt;"}[match[0]]


def html(markdown: str) -> str:
    """The page in one file, for ticket systems: no script, nothing that is fetched. Tags in the Markdown stay text."""
    body = cmarkgfm.markdown_to_html_with_extensions(markdown.replace("<", LESS), extensions=["table"])
    body = CODE.sub(lambda span: span[0].replace(LESS, "&lt;"), body) if LESS in body else body
    body = body.replace(f"{LESS}br&gt;", "<br />\n").replace(LESS, "&lt;")
    body = HEADING.sub(_with_anchor, body)
    title = markdown.partition("\n")[0].removeprefix("# ")
    return environment(html=True).get_template("pages/RUNBOOK.html.j2").render(title=title, body=body)


def _with_anchor(heading: re.Match[str]) -> str:
    """Give a heading the anchor that GitHub and GitLab give it, so that the same links work in both files."""
    words = re.sub(r"<[^>]*>|[^\w -]", "", heading[2])
    return f'<{heading[1]} id="{words.lower().replace(" ", "-")}">{heading[2]}</{heading[1]}>'
