"""Recognizes the lines that people paste together with a table: comments, commands, warnings and log lines."""

from __future__ import annotations

import re

from etcd_renumber.importers.tables.cells import SEPARATOR, is_address, is_name, words_of
from etcd_renumber.importers.tables.typos import SPREADSHEET_ERROR

# `# text`, `// text`, `$ command`, a log line of etcdctl or klog, `Warning: text`, or a timestamp.
NOISE = re.compile(
    r"""\s*(\#|//\s|\$\s|\{"level":|(warning|error)\b:?\s|[IWEF]\d{4}\s\d\d:\d\d:)"""
    r"""|\d{4}[-/]\d\d[-/]\d\d[ T]\d\d:\d\d:\d\d""",
    re.IGNORECASE,
)
# `ETCDCTL_API=3 etcdctl member list`, `root@cp1:~# kubectl get nodes` or `sudo kubectl get nodes`
COMMAND = re.compile(r"\betcdctl\b|(?:[#$>]|^(?:\s*sudo\s)?)\s*kubectl\s", re.IGNORECASE)


def is_noise(text: str) -> bool:
    """Return whether this line is not a part of the table."""
    if NOISE.match(text):
        return not SPREADSHEET_ERROR.match(text.lstrip())
    command = COMMAND.search(text)
    return command is not None and not _is_row(text[: command.start()])


def _is_row(text: str) -> bool:
    """Return whether the text before a command's name is a row, whose comment only mentions that command."""
    words = words_of(text)
    count = sum(is_address(word) and ":2379" not in word for word in words)
    return count >= (1 if SEPARATOR.search(text) else 2) and is_name(words[0].rstrip(":"))
