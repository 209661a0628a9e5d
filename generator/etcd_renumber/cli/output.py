"""What reaches the terminal: lines that can be copied, problems, and the one line that is written over while time passes."""

from __future__ import annotations

import signal
import sys
from collections.abc import Callable, Iterator, Sequence
from contextlib import contextmanager
from dataclasses import replace
from itertools import zip_longest
from typing import Annotated

import typer
from rich.console import Console
from rich.text import Text

from etcd_renumber.cli import messages
from etcd_renumber.model.problem import Problem, Refused
from etcd_renumber.rehearsal.driver import ChangeDriver
from etcd_renumber.rehearsal.progress import Progress

LINTING = "running ShellCheck on the scripts (the first run takes a few seconds)"
ERASE_LINE = "\r\x1b[2K"
COLOURS = {"error": "bold red", "warning": "yellow", "note": "cyan"}
AsJson = Annotated[bool, typer.Option("--json", help="Print one JSON document on stdout.")]


def say(text: str) -> None:
    """To stdout, as it is: lines can be copied, nothing is wrapped or coloured."""
    typer.echo(text)


def complain(problems: Sequence[Problem]) -> None:
    """Each problem to stderr, a hint they share once. Colour on a terminal only; never wrapped."""
    console = Console(stderr=True, soft_wrap=True, highlight=False, markup=False, emoji=False)
    for p, after in zip_longest(problems, problems[1:]):
        is_said_below = after is not None and (after.hint, after.severity) == (p.hint, p.severity)
        text = Text(messages.problem(replace(p, hint="") if is_said_below else p))
        text.stylize(COLOURS[p.severity], 0, len(p.severity))
        console.print(text)


@contextmanager
def refused_as_json(is_wanted: bool) -> Iterator[None]:
    """With `--json` the problems that end a command are a document as well; the exit code is the same."""
    try:
        yield
    except Refused as refused:
        if not is_wanted:
            raise
        say(messages.document(refused.problems))
        raise typer.Exit(2) from None


@contextmanager
def status(text: str) -> Iterator[None]:
    """Show a line on stderr while the block runs, and erase it afterwards. Print nothing unless stderr is a terminal."""
    if not text or not sys.stderr.isatty():
        yield
        return
    typer.echo(text, nl=False, err=True)
    try:
        yield
    finally:
        typer.echo(ERASE_LINE, nl=False, err=True)


def watch() -> Callable[[Progress], None]:
    """One line that is written over while a phase runs, and stays once it has ended; nothing where nobody watches."""
    last = ""

    def tell(progress: Progress) -> None:
        nonlocal last
        text = messages.progress(progress)
        if text != last:
            typer.echo(f"{ERASE_LINE}{text}", nl=progress.exit is not None)
        last = text

    return tell if sys.stdout.isatty() else lambda progress: None


def stay(replica: ChangeDriver) -> None:
    """The replica runs until the user ends it; its reports are written already."""
    say(f"{messages.doors(replica)}\nthe test cluster is still running; press Enter or Ctrl-C to remove it")
    try:
        if sys.stdin.isatty():
            sys.stdin.readline()
        else:
            signal.pause()
    except KeyboardInterrupt:
        return
