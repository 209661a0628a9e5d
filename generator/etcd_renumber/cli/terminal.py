"""Terminal output that several commands share: text, tables, problems and the status line."""

from __future__ import annotations

import re
import sys
import textwrap
from collections import Counter
from collections.abc import Iterator, Sequence
from contextlib import contextmanager
from dataclasses import replace
from itertools import zip_longest

import typer
from rich.console import Console
from rich.text import Text

from etcd_renumber.model.problem import Problem
from etcd_renumber.render.name_lists import MAX_NAMES_SHOWN, join_escaped

ERASE_LINE = "\r\x1b[2K"
SEVERITY_STYLES = {"error": "bold red", "warning": "yellow", "note": "cyan"}
MAX_PROBLEMS_PER_CODE = 20
# The number of workers that a table of nodes shows.
MAX_WORKERS_SHOWN = 20
# Control characters, those that reorder text, and the surrogates that represent undecodable bytes.
# Examples: "\x1b", "\u202e" and "\udcff".
UNPRINTABLE = re.compile(r"[\x00-\x1f\x7f-\x9f\u2028-\u202e\u2066-\u2069\ud800-\udfff]")
# A word, or what the user may paste: text in backticks, an option with its value, or a command up to the end of
# its sentence. Examples: "`stays: true`", "--api-address 192.0.2.1" and "kubectl get nodes".
UNBREAKABLE = re.compile(
    r"\S*`[^`]*`\S*|--\S+ \S+"
    r"|(?:bash|chmod|etcd-renumber|ip|kubeadm|openssl|pip|ssh[a-z-]*|sudo|[a-z]+ctl) .*?(?:\.(?= [A-Z])|$)|\S+"
)


def print_text(text: str) -> None:
    """Print text on stdout. It is neither wrapped nor coloured, so that the user can copy its lines."""
    typer.echo(text)


def print_paragraph(text: str) -> None:
    """Print prose on stdout. It is wrapped only on a terminal."""
    print_text(format_paragraph(text) if sys.stdout.isatty() else text)


def print_problems(problems: Sequence[Problem]) -> None:
    """Print problems on stderr. They are wrapped and coloured only on a terminal.

    If consecutive problems have the same hint and severity, the hint is printed once, after the last of them.
    """
    console = Console(stderr=True, soft_wrap=True, highlight=False, markup=False, emoji=False)
    for problem, following in zip_longest(problems, problems[1:]):
        if following is not None and following.hint == problem.hint and following.severity == problem.severity:
            problem = replace(problem, hint="")
        lines = format_problem(problem).split("\n")
        text = Text("\n".join(map(wrap_message, lines) if sys.stderr.isatty() else lines))
        text.stylize(SEVERITY_STYLES[problem.severity], 0, len(problem.severity))
        console.print(text)


@contextmanager
def show_status(text: str) -> Iterator[None]:
    """Show a line on stderr while the block runs, and then erase it. Print nothing unless stderr is a terminal."""
    if not text or not sys.stderr.isatty():
        yield
        return
    typer.echo(text, nl=False, err=True)
    try:
        yield
    finally:
        typer.echo(ERASE_LINE, nl=False, err=True)


def limit_problems(problems: Sequence[Problem]) -> list[Problem]:
    """Return the first problems of each code, and a note with the number of the others."""
    counts: Counter[str] = Counter()
    shown = []
    for problem in problems:
        counts[problem.code] += 1
        if counts[problem.code] <= MAX_PROBLEMS_PER_CODE:
            shown.append(problem)
    for code, count in counts.items():
        if count > MAX_PROBLEMS_PER_CODE:
            message = f"not shown: {count - MAX_PROBLEMS_PER_CODE:,} more with the code {code}"
            shown.append(Problem(message, severity="note", code="more-problems"))
    return shown


def format_problem(problem: Problem) -> str:
    """Return `error: MESSAGE [code]`, then the location and key, then the hint. Control characters are escaped."""
    location = []
    if problem.place:
        location.append(problem.place)
    if problem.key:
        location.append(f"({problem.key})")

    lines = [f"{problem.severity}: {problem.fact} [{problem.code}]"]
    if location:
        lines.append(f"  at {' '.join(location)}")
    if problem.hint:
        lines.append(f"  hint: {problem.hint}")
    return "\n".join(escape_unprintable(line) for line in lines)


def wrap_message(line: str) -> str:
    """Wrap one line of a problem to 80 columns. Commands and the location are not split."""
    if line.startswith("  at "):
        return line
    # textwrap does not break at NUL, which format_problem has escaped in the text itself.
    joined = UNBREAKABLE.sub(lambda unit: unit[0].replace(" ", "\0"), line)
    return format_paragraph(joined, indent="    ").replace("\0", " ")


def format_table(rows: Sequence[Sequence[str]]) -> str:
    """Return the rows with aligned columns. No cell is cut or wrapped."""
    widths = [max(map(len, column)) for column in zip(*rows, strict=True)]
    lines = ("  ".join(map(str.ljust, row, widths)).rstrip() for row in rows)
    return "\n".join(escape_unprintable(line) for line in lines)


def format_paragraph(text: str, indent: str = "") -> str:
    """Return prose in lines of at most 80 columns. Names and options are not split."""
    return textwrap.fill(text, 80, subsequent_indent=indent, break_long_words=False, break_on_hyphens=False)


def format_count(number: int, noun: str) -> str:
    """Return a number and its noun, such as "1 member" or "3 members"."""
    return f"{number} {noun}{'' if number == 1 else 's'}"


def format_names(names: Sequence[str], most: int = MAX_NAMES_SHOWN) -> str:
    """Return "a, b and c" as plain text, or the first names and the number of the others."""
    return join_escaped(names, most, escape_unprintable)


def escape_unprintable(text: str) -> str:
    """Return the text with each unprintable character replaced by its Python escape sequence."""
    return UNPRINTABLE.sub(lambda match: repr(match[0])[1:-1], text)
