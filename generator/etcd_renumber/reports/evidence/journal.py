"""Parses journal lines and reads files that come from other machines, and so cannot be trusted."""

from __future__ import annotations

import json
import re
from datetime import datetime, timezone
from pathlib import Path
from typing import Any

from etcd_renumber.model.problem import Problem

# A time as a journal has it: 2030-01-02T03:04:05.678Z
TIME = re.compile(r"[0-9]{4}-[0-9]{2}-[0-9]{2}T[0-9]{2}:[0-9]{2}:[0-9]{2}(\.[0-9]{1,6})?Z")
# These keys have a step number or an exit status. All other keys have text.
NUMBER_KEYS = ("line", "exit")
MAX_NUMBER = 99_999
# The keys that every line of a host's journal has.
JOURNAL_KEYS = ("at", "event", "verb", "phase", "step", "exit")


def seconds_between(began: str, ended: str) -> float:
    """Return the seconds between two journal times, or 0 if one of them is missing."""
    if not began or not ended:
        return 0.0
    return (_parse_time(ended) - _parse_time(began)).total_seconds()


def is_time(text: str) -> bool:
    """Return whether the text has the format of a journal time, and that time exists."""
    try:
        return bool(TIME.fullmatch(text)) and bool(_parse_time(text))
    except ValueError:
        return False


def _parse_time(text: str) -> datetime:
    # Python 3.10 accepts only three or six decimal places.
    padded = f"{text[:19]}.{text[20:-1]:0<6}"
    return datetime.fromisoformat(padded).replace(tzinfo=timezone.utc)


def parse_entry(
    line: str, path: Path, number: int, problems: list[Problem], keys: tuple[str, ...]
) -> dict[str, Any] | None:
    """Return these keys of one JSON line. If one is missing or not valid, add to `problems` and return None."""
    try:
        data = json.loads(line)
        has_valid_numbers = all(
            type(data[key]) is int and 0 <= data[key] <= MAX_NUMBER for key in keys if key in NUMBER_KEYS
        )
        has_valid_texts = all(isinstance(data[key], str) for key in keys if key not in NUMBER_KEYS)
        if has_valid_numbers and has_valid_texts and is_time(data["at"]):
            return {key: data[key] for key in keys}
    except (ValueError, KeyError, TypeError, RecursionError):
        pass
    fact = "the line is not a valid journal entry"
    hint = "a power failure on the host can leave an incomplete line"
    problems.append(Problem(fact, f"{path}:{number}", hint=hint, code="invalid-journal-entry"))
    return None


def valid_time(text: str) -> str:
    """Return the text if it is a journal time, or else ""."""
    return text if is_time(text) else ""


def read_untrusted_text(path: Path) -> str:
    """Return the text of a regular file, or "" if it is missing or unreadable.

    A file can be unreadable because the archive that it came from determines its permissions.
    """
    try:
        return "" if path.is_symlink() or not path.is_file() else path.read_bytes().decode(errors="replace")
    except OSError:
        return ""
