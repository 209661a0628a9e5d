"""Patterns for the commands that a phase may run. `report` compares the hosts' journals with them.

In a pattern, `{name}` is a value of the host (see `planning/command_values.py`), and a word in capitals is one of
PLACEHOLDERS. A placeholder that appears twice matches the same text both times.
"""

from __future__ import annotations

import re
import shlex
from collections.abc import Mapping
from dataclasses import dataclass
from functools import lru_cache

from etcd_renumber.methods.topology import Condition, always

Values = Mapping[str, str]


@dataclass(frozen=True)
class Command:
    """A pattern. `required`: every completed run of the phase has run it. `when`: the hosts on which it is allowed."""

    pattern: str
    required: bool = False
    when: Condition = always


ABSOLUTE_PATH = r"(?:/[^\t/]+)+"
WORD = r"[^\t/]+"
ADDRESS = r"[0-9a-f.:]+"
# Regular expressions for what only the host knows. They match a command whose words are joined by tabs.
PLACEHOLDERS = {
    "ADDRESS": ADDRESS,
    "ADD": "replace|prepend",
    "INTERFACE": WORD,
    "NEXT_HOP": rf"(?:via\t(?:inet6\t)?{ADDRESS}\t)?dev\t{WORD}(?:\tonlink)?(?:\tmetric\t1)?",
    "ROUTE": rf"(?:local\t)?{ADDRESS}(?:\t[a-z0-9.:@_-]+)+",
    "DIR": ABSOLUTE_PATH,
    "FOLDER": ABSOLUTE_PATH,
    "CA": ABSOLUTE_PATH,
    "KEY": ABSOLUTE_PATH,
    "FILE": WORD,
    "FILES": r"[^\t]+(?:\t[^\t]+)*",
    "SIGNED": "crt|issued",
    "SCRIPT": r"s#[^#\t]*{old_in_sed}[^#\t]*#[^#\t]*{new}[^#\t]*#[gI]*(?:;s#[^#\t]*#[^#\t]*#I)?",
    "ETCDCTL": (
        r"timeout\t[0-9]+\t(?:{state}|{tools}|/proc/[0-9]+/root[^\t]*|(?:/usr|/usr/local|/opt)?/s?bin)/etcdctl"
        r"\t--endpoints=[^\t]+\t--cacert={ca}\t--cert={cert}\t--key={key}"
    ),
    "START": r"[0-9]{14}Z",
    "END": r"[0-9]{14}Z",
    "HEX": r"[0-9a-f]+",
    "PIDS": r"[0-9]+(?:\t[0-9]+)*",
    "NUMBER": r"[0-9]+",
    "POD": "kube-controller-manager|kube-scheduler|kube-apiserver|etcd",
    "SNAPSHOT": r"{state}/snapshot\.db|{data}/member/snap/db",
    "TOOL": "etcdutl|etcdctl",
    "FLAGS": r"--[^\t]+(?:\t--[^\t]+)*",
}
VALUE = re.compile(r"\{([a-z_]+)\}")
VALUE_OR_PLACEHOLDER = re.compile(rf"{VALUE.pattern}|\b({'|'.join(PLACEHOLDERS)})\b")


def matches(command: Command, values: Values, line: str) -> bool:
    """Return whether a line of a journal is this command."""
    try:
        words = "\t".join(shlex.split(line))
    except ValueError:  # a quote is not closed
        return False
    return bool(_compile(command.pattern, tuple(sorted(values.items()))).fullmatch(words))


@lru_cache(maxsize=1024)
def _compile(pattern: str, values: tuple[tuple[str, str], ...]) -> re.Pattern[str]:
    escaped = {name: re.escape(value) for name, value in values}
    escaped["old_in_sed"] = re.escape(dict(values)["old"].replace(".", r"\."))
    text = pattern.replace(" ", "\t")
    expression, position = "", 0
    for match in VALUE_OR_PLACEHOLDER.finditer(text):
        value, placeholder = match.groups()
        expression += re.escape(text[position : match.start()])
        position = match.end()
        if value:
            expression += escaped[value]
        elif f"(?P<{placeholder}>" in expression:
            expression += f"(?P={placeholder})"
        else:
            allowed = VALUE.sub(lambda found: escaped[found[1]], PLACEHOLDERS[placeholder])
            expression += f"(?P<{placeholder}>{allowed})"
    return re.compile(expression + re.escape(text[position:]))
