"""Escapes users' text for Markdown, and converts a page to a single HTML file."""

from __future__ import annotations

import re
import shlex
from collections.abc import Iterable, Sequence

import cmarkgfm  # type: ignore[import-untyped]

from etcd_renumber.render.environment import environment
from etcd_renumber.render.name_lists import MAX_NAMES_SHOWN, join_escaped

# A table cell must be one line, so its line breaks are tags. The pages contain no other tag.
BREAK = "<br>"
# Replaces "<" while cmark parses the text, because cmark would drop anything that looks like a tag.
LESS_THAN = "\x01"
HEADING = re.compile(r"<(h[23])>(.*?)</\1>")
CODE = re.compile(r"<code[^<]*")
# Characters that have a meaning in Markdown, including GitHub's.
MARKUP = re.compile(r"([\\`*_{}\[\]~$])|&(?=#?[A-Za-z0-9]+;)|<|>")
CONTROL_CHARACTERS = re.compile(r"[\x00-\x1f\x7f-\x9f\u2028-\u202e\u2066-\u2069]")


def escape_text(text: str) -> str:
    """Escape users' text so that a table cell shows it as written, line by line. `cells` escapes pipes."""
    lines = (CONTROL_CHARACTERS.sub(" ", line).strip() for line in text.strip().splitlines())
    return BREAK.join(MARKUP.sub(_escape, line) for line in lines)


def code(text: str) -> str:
    """Return the text as a code span, whatever backticks it contains."""
    text = CONTROL_CHARACTERS.sub(" ", text)
    fence = "`" * (1 + max(map(len, re.findall("`+", text)), default=0))
    return f"`{text}`" if fence == "`" else f"{fence} {text} {fence}"


def verbatim(text: str) -> str:
    """Return the text as one line of an indented code block."""
    return CONTROL_CHARACTERS.sub(" ", text).rstrip()


def shell_word(text: str) -> str:
    """Return the text as one word of a command in an indented code block, which an operator may copy."""
    return shlex.quote(verbatim(text))


def join_names(names: Sequence[str], most: int = MAX_NAMES_SHOWN) -> str:
    """Return "a, b and c" as Markdown, or the first names and the number of the others."""
    return join_escaped(names, most, escape_text)


def escape_cells(rows: Iterable[Iterable[object]]) -> list[list[str]]:
    """Return the rows for a Markdown table."""
    return [[escape_cell(cell) for cell in row] for row in rows]


def escape_cell(cell: object) -> str:
    """Return Markdown for a table, in which a pipe would end a cell and a line break would end a row."""
    return " ".join(str(cell).split()).replace("|", "\\|")


def _escape(match: re.Match[str]) -> str:
    return "\\" + match[1] if match[1] else {"&": "&amp;", "<": "&lt;", ">": "&gt;"}[match[0]]


def to_html(markdown: str) -> str:
    """Return the page as one HTML file for ticket systems, without scripts or external resources.

    Tags in the Markdown are shown as text.
    """
    body = cmarkgfm.markdown_to_html_with_extensions(markdown.replace("<", LESS_THAN), extensions=["table"])
    body = CODE.sub(lambda span: span[0].replace(LESS_THAN, "&lt;"), body) if LESS_THAN in body else body
    body = body.replace(f"{LESS_THAN}br&gt;", "<br />\n").replace(LESS_THAN, "&lt;")
    body = HEADING.sub(_with_anchor, body)
    title = markdown.partition("\n")[0].removeprefix("# ")
    return environment(html=True).get_template("pages/RUNBOOK.html.j2").render(title=title, body=body)


def _with_anchor(heading: re.Match[str]) -> str:
    """Give a heading the anchor that GitHub and GitLab give it, so that the same links work in both files."""
    title = re.sub(r"<[^>]*>|[^\w -]", "", heading[2])
    return f'<{heading[1]} id="{title.lower().replace(" ", "-")}">{heading[2]}</{heading[1]}>'
