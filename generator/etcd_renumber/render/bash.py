"""Renders bash from Jinja templates such that a value can never be more than one word."""

from __future__ import annotations

import re
import shlex
import textwrap
from functools import cache

import jinja2

from etcd_renumber.model.problem import Problem, Refused
from etcd_renumber.render.environment import environment

WIDTH = 100
CONTROL_CHARACTER = re.compile(r"[\x00-\x1f\x7f]")


class Code(str):
    """Text that is already bash, and is not quoted again."""


def quote(value: object) -> str:
    """Return a value as one word, or a list as one word for each item. Raises Refused for a control character."""
    if isinstance(value, Code):
        return value
    if isinstance(value, list | tuple):
        return " ".join(quote(item) for item in value)
    return shlex.quote(_one_line(value))


def command(name: str, *arguments: object, indent: int = 0, end: str = "") -> Code:
    """Return a command that is continued on further lines if it is too long.

    `indent` is that of its first line, and `end` is code that follows the last argument.
    """
    lines = [" " * indent + name]
    for word in map(quote, arguments):
        if len(f"{lines[-1]} {word}{end} \\") > WIDTH:
            lines.append(" " * (indent + 1))
        lines[-1] += f" {word}"
    return Code(" \\\n".join(lines).lstrip() + end)


def comment(text: str) -> Code:
    """Return the text as a wrapped comment."""
    wrapper = textwrap.TextWrapper(WIDTH, "# ", "# ", break_long_words=False, break_on_hyphens=False)
    text = _one_line(text)
    return Code(f"# {text}" if len(text) + 2 <= WIDTH else wrapper.fill(text))


def _one_line(value: object) -> str:
    text = str(value)
    if CONTROL_CHARACTER.search(text):
        fact = f"{text!r} contains a line break or another control character"
        raise Refused(Problem(fact, hint="remove it from the mapping or the facts", code="control-character"))
    return text


@cache
def bash_environment() -> jinja2.Environment:
    """Return the environment in which the result of every expression is quoted."""
    quoting = environment().overlay(finalize=quote, cache_size=400)
    quoting.globals = {**quoting.globals, "command": command, "comment": comment}
    return quoting
