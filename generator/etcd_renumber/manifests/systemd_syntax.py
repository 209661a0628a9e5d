"""Parses systemd's unit files and environment files.

The rules are in systemd.exec(5) (EnvironmentFile=), systemd.syntax(7) and systemd.service(5) (command lines). Rare
syntax that has two possible readings is reported as a problem: backslash escapes, a value that spans lines, and quotes
inside a value.
"""

from __future__ import annotations

import re
import shlex
from collections.abc import Mapping
from dataclasses import dataclass

from etcd_renumber.model.problem import Problem

VARIABLE_NAME = re.compile(r"[A-Za-z_][A-Za-z0-9_]*")
ONE_LINE_HINT = (
    "in the file on the host, write the value on one line, without backslashes or inner quotes. Then collect the "
    "facts again"
)
COMMENT_PREFIXES = ("#", ";")


@dataclass(frozen=True)
class SystemdSetting:
    """One NAME=value without its quotes. `line` is the line on which it begins, counted from 1."""

    name: str
    value: str
    line: int


def parse_environment_file(text: str, place: str) -> tuple[list[SystemdSetting], list[Problem]]:
    """Return the assignments in an environment file, in order. Other lines are ignored, as systemd does."""
    settings = []
    problems = []
    for number, line in enumerate(text.splitlines(), 1):
        name, equals, value = line.strip().partition("=")
        if line.lstrip().startswith(COMMENT_PREFIXES):
            if line.endswith("\\"):
                problems.append(
                    Problem(
                        "a comment ends with a backslash",
                        f"{place}:{number}",
                        hint=ONE_LINE_HINT,
                        code="env-comment-continued",
                    )
                )
            continue
        if not equals or not VARIABLE_NAME.fullmatch(name.strip()):
            continue
        value = value.strip()
        unquoted = _unquote(value)
        if unquoted is None:
            problems.append(
                Problem(
                    f"cannot parse the value of {name}: {value}",
                    f"{place}:{number}",
                    name,
                    ONE_LINE_HINT,
                    code="env-value-unparsable",
                )
            )
        else:
            settings.append(SystemdSetting(name.strip(), unquoted, number))
    return settings, problems


def _unquote(value: str) -> str | None:
    """Return a value without its enclosing quotes, or None if it has a backslash or ambiguous quotes."""
    if "\\" in value:
        return None
    if value[:1] in ("'", '"'):
        inner = value[1:-1]
        return inner if len(value) > 1 and value[-1] == value[0] and value[0] not in inner else None
    return value


def parse_service_section(text: str) -> list[SystemdSetting]:
    """Return the settings in the section [Service]. Continued lines are joined, and comments are skipped."""
    settings: list[SystemdSetting] = []
    section = ""
    pending = ""
    first_line = 0
    for number, line in enumerate([*text.splitlines(), ""], 1):
        if line.strip().startswith(COMMENT_PREFIXES):
            continue
        first_line = first_line if pending else number
        pending += f" {line.strip()}" if pending else line.strip()
        if pending.endswith("\\"):
            pending = pending[:-1].rstrip() + " "
            continue
        joined = pending.strip()
        pending = ""
        if joined.startswith("["):
            section = joined
        name, equals, value = joined.partition("=")
        if equals and section == "[Service]":
            settings.append(SystemdSetting(name.strip(), value.strip(), first_line))
    return settings


def effective_settings(settings: list[SystemdSetting], name: str) -> list[SystemdSetting]:
    """Return the settings with this name that are in effect. An empty value resets those before it."""
    effective: list[SystemdSetting] = []
    for setting in settings:
        if setting.name == name:
            effective = [*effective, setting] if setting.value else []
    return effective


def parse_environment_settings(settings: list[SystemdSetting], place: str) -> tuple[dict[str, str], list[Problem]]:
    """Return the variables that the Environment= lines set. Each assignment is NAME=value, with or without quotes."""
    variables: dict[str, str] = {}
    problems = []
    for setting in effective_settings(settings, "Environment"):
        assignments = split_arguments(setting.value)
        if assignments is None:
            problems.append(
                Problem(
                    f"cannot parse Environment={setting.value}",
                    f"{place}:{setting.line}",
                    hint=ONE_LINE_HINT,
                    code="unit-environment-unparsable",
                )
            )
        for assignment in assignments or ():
            name, _, value = assignment.partition("=")
            variables[name] = value
    return variables, problems


def split_arguments(value: str) -> list[str] | None:
    """Split a line into arguments without their quotes. Return None if it has a backslash or an unclosed quote."""
    try:
        return None if "\\" in value else shlex.split(value)
    except ValueError:
        return None


def expand_variables(argument: str, variables: Mapping[str, str]) -> list[str]:
    """Expand an argument as systemd does: `$NAME` alone is split at spaces, and `${NAME}` stays one argument."""
    whole_argument = re.fullmatch(r"\$([A-Za-z_][A-Za-z0-9_]*)", argument)
    if whole_argument:
        return variables.get(whole_argument[1], "").split()

    def value_of(match: re.Match[str]) -> str:
        return "$" if match[0] == "$$" else variables.get(match[1], "")

    return [re.sub(r"\$\$|\$\{([A-Za-z_][A-Za-z0-9_]*)\}", value_of, argument)]


def expand_specifiers(text: str, unit: str) -> str | None:
    """Expand `%n`, `%N`, `%p` and `%%`. Return None for any other specifier, whose value is known only on the host."""
    stem = unit.removesuffix(".service")
    known = {"%%": "%", "%n": unit, "%N": stem, "%p": stem}
    if any(specifier not in known for specifier in re.findall(r"%.?", text)):
        return None
    return re.sub(r"%.", lambda match: known[match[0]], text)
