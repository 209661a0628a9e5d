"""Reads an etcd that runs as a systemd service, from its unit file and its environment file."""

from __future__ import annotations

import re
from collections.abc import Mapping
from dataclasses import replace
from pathlib import PurePosixPath

from etcd_renumber.manifests.etcd import REQUIRED_FLAGS, etcd_of_flags, flags_of_variables, is_flag_missing, parse_flags
from etcd_renumber.manifests.systemd_syntax import (
    SystemdSetting,
    effective_settings,
    expand_specifiers,
    expand_variables,
    parse_environment_file,
    parse_environment_settings,
    parse_service_section,
    split_arguments,
)
from etcd_renumber.model.etcd_config import Etcd, Process, Unit
from etcd_renumber.model.problem import Problem

# The directory for unit files that an administrator has written.
UNIT_DIRECTORY = "/etc/systemd/system"
# Kubespray and KubeKey use this path. It is assumed if the facts have no unit file that names another.
DEFAULT_ENVIRONMENT_FILE = "/etc/etcd.env"
EXEC_START_HINT = (
    "start `etcd` directly in ExecStart. The runbook identifies the process by its arguments and environment variables"
)
LITERAL_SETTING_HINT = (
    "write the literal value into the unit file or its environment file on the host, then collect the facts again"
)
# Matches /usr/bin/etcd, start-etcd.sh, /etc/default/etcd and ETCD_NAME=x, but not --etcd-servers=x or /pki/etcd/ca.crt
MENTIONS_ETCD = re.compile(r"\betcd(?=[\s\"';]|$|\.(env|conf|sh)\b)|\bETCD_")
# Example: ETCD_NAME=x at the start of a line
SETS_ETCD_VARIABLE = re.compile(r"(?m)^\s*ETCD_\w+\s*=")
# etcd reads ETCD_UNSUPPORTED_ARCH, but has no such flag.
NOT_A_FLAG = "unsupported-arch"


def is_unit_file(name: str) -> bool:
    """Return whether a file with this name, next to manifests/, may belong to etcd's service."""
    return name.endswith((".service", ".env"))


def select_etcd_files(files: Mapping[str, str]) -> dict[str, str]:
    """Return only the files of etcd's service. Users also copy others, such as kubelet.service or kubeadm-flags.env."""
    units = {
        name: text
        for name, text in files.items()
        if name.endswith(".service") and (name == "etcd.service" or _mentions_etcd(text))
    }

    def is_etcd_environment(name: str, text: str) -> bool:
        if not name.endswith(".env"):
            return False
        stem = name.removesuffix(".env")
        is_named_by_unit = any(stem in f"{unit} {unit_text}" for unit, unit_text in units.items())
        return is_named_by_unit or bool(SETS_ETCD_VARIABLE.search(text))

    return {name: text for name, text in files.items() if name in units or is_etcd_environment(name, text)}


def _mentions_etcd(unit: str) -> bool:
    """Return whether a unit file has etcd in its command, in its variables or in its environment file's path."""
    return any(
        MENTIONS_ETCD.search(setting.value)
        for setting in parse_service_section(unit)
        if setting.name in ("ExecStart", "Environment", "EnvironmentFile")
    )


def unit_of(files: Mapping[str, str], folder: str) -> tuple[Unit | None, list[Problem]]:
    """Return the service that these files define, or None and the reasons why they cannot be read.

    `files` maps names to texts. `folder` is their directory in the facts.
    """
    unit_files = sorted(file for file in files if file.endswith(".service"))
    env_files = sorted(file for file in files if file.endswith(".env"))
    if len(unit_files) > 1 or len(env_files) > 1:
        hint = "keep only the unit file that runs etcd and the one environment file that it reads"
        return None, [
            Problem(
                f"there is more than one unit file or environment file: {', '.join([*unit_files, *env_files])}",
                folder,
                hint=hint,
                code="unit-files-ambiguous",
            )
        ]
    name = unit_files[0] if unit_files else f"{env_files[0].removesuffix('.env')}.service"
    place = f"{folder}/{name}"
    settings = parse_service_section(files[unit_files[0]]) if unit_files else []
    variables, problems = parse_environment_settings(settings, place)
    assignments: list[SystemdSetting] = []
    if env_files:
        assignments, env_problems = parse_environment_file(files[env_files[0]], f"{folder}/{env_files[0]}")
        problems += env_problems
    path, path_problems = (
        _environment_file_path(settings, name, place, bool(env_files)) if unit_files else (DEFAULT_ENVIRONMENT_FILE, [])
    )
    problems += path_problems
    variables |= {setting.name: setting.value for setting in assignments}
    program, arguments, command_problems = (
        _parse_exec_start(settings, name, place, variables) if unit_files else ("", (), [])
    )
    problems += command_problems
    for variable, value in variables.items():
        if variable.startswith("ETCD_") and variable not in {setting.name for setting in assignments}:
            expanded = expand_specifiers(value, name)
            if expanded is None:
                fact = f"{variable}={value} contains a systemd specifier whose value is known only on the host"
                problems.append(Problem(fact, place, variable, LITERAL_SETTING_HINT, code="unit-host-specifier"))
            variables[variable] = expanded or value
    if problems:
        return None, problems
    paths = {env_files[0]: path} if env_files else {}
    if unit_files:
        unit_path = {unit_files[0]: f"{UNIT_DIRECTORY}/{name}"}
        # The first path is the file that sets the peer listener.
        paths = (
            {**paths, **unit_path}
            if "ETCD_LISTEN_PEER_URLS" in {setting.name for setting in assignments}
            else {**unit_path, **paths}
        )
    return Unit(name, program, arguments, variables, paths), []


def _environment_file_path(
    settings: list[SystemdSetting], name: str, place: str, is_in_facts: bool
) -> tuple[str, list[Problem]]:
    """Return the host's path of the environment file, from EnvironmentFile=. A leading `-` makes the file optional."""

    def refuse(fact: str, hint: str, code: str, position: str = place) -> tuple[str, list[Problem]]:
        return "", [Problem(fact, position, "EnvironmentFile", hint, code=code)]

    lines = effective_settings(settings, "EnvironmentFile")
    if len(lines) > 1:
        fact = f"the service reads {len(lines)} environment files, but only one is supported"
        hint = "merge them into one file on the host, then collect the facts again"
        return refuse(fact, hint, code="unit-several-env-files", position=f"{place}:{lines[1].line}")
    if not lines:
        if not is_in_facts:
            return "", []
        fact = "the facts contain an environment file, but the service does not read one"
        hint = "remove the environment file from the facts, or collect the unit file again"
        return refuse(fact, hint, code="unit-env-file-unused")
    value = lines[0].value
    path = expand_specifiers(value.removeprefix("-"), name)
    if path is None or not path.startswith("/") or set(path) & set("*?["):
        fact = f"EnvironmentFile={value} is not the absolute path of a single file"
        return refuse(fact, LITERAL_SETTING_HINT, code="unit-env-path-invalid")
    if not is_in_facts and not value.startswith("-"):
        fact = f"the service's environment file {path} is missing from the facts"
        hint = f"copy it next to the unit file as {name.removesuffix('.service')}.env"
        return refuse(fact, hint, code="unit-env-file-missing")
    return path, []


def _parse_exec_start(
    settings: list[SystemdSetting], name: str, place: str, variables: Mapping[str, str]
) -> tuple[str, tuple[str, ...], list[Problem]]:
    """Return the program and the arguments that systemd starts, and any problems."""

    def refuse(fact: str, position: str, hint: str, code: str) -> tuple[str, tuple[str, ...], list[Problem]]:
        return "", (), [Problem(fact, position, "ExecStart", hint, code=code)]

    lines = effective_settings(settings, "ExecStart")
    if len(lines) != 1:
        fact = f"the service has {len(lines)} ExecStart lines, but must have exactly one"
        return refuse(fact, place, EXEC_START_HINT, code="unit-execstart-count")
    position = f"{place}:{lines[0].line}"
    argv = split_arguments(lines[0].value)
    if not argv:
        hint = "use backslashes only at the ends of lines and close all quotes, then collect the facts again"
        return refuse("cannot parse ExecStart", position, hint, code="unit-execstart-unparsable")
    program = argv[0].lstrip("@-:+!")
    if PurePosixPath(program).name != "etcd":
        fact = f"etcd is started by {program}, not directly"
        return refuse(fact, position, EXEC_START_HINT, code="etcd-started-by-wrapper")
    arguments: list[str] = []
    for argument in argv[1:]:
        expanded = expand_specifiers(argument, name)
        if expanded is None:
            fact = f"{argument} contains a systemd specifier whose value is known only on the host"
            return refuse(fact, position, LITERAL_SETTING_HINT, code="unit-host-specifier")
        arguments += expand_variables(expanded, variables)
    return program, tuple(arguments), []


def etcd_of_unit(files: Mapping[str, str], folder: str) -> tuple[Etcd | None, list[Problem]]:
    """Return the member that this service runs, or None and the reasons why it cannot be read."""
    unit, problems = unit_of(files, folder)
    if unit is None:
        return None, problems
    place = f"{folder}/{next(iter(unit.paths))}"
    flags = flags_of_variables(unit.variables) | parse_flags(unit.arguments)
    flags.pop(NOT_A_FLAG, None)
    for flag in REQUIRED_FLAGS:
        variable = f"ETCD_{flag.upper().replace('-', '_')}"
        if is_flag_missing(flag, flags):
            hint = "set it in the environment file or the unit file on the host, then collect the facts again"
            problems.append(
                Problem(f"neither {variable} nor --{flag} is set", place, flag, hint, code="etcd-flag-missing")
            )
        elif flag.endswith(("-file", "-dir")) and not flags[flag].startswith("/"):
            problems.append(
                Problem(
                    f"{variable} is a relative path: {flags[flag]}",
                    place,
                    flag,
                    "use an absolute path",
                    code="unit-relative-path",
                )
            )
    etcd, problems = etcd_of_flags(flags, place, problems, lambda path: path, "")
    return (replace(etcd, unit=unit) if etcd else None), problems


def process_of_unit(files: Mapping[str, str]) -> Process:
    """Return the arguments and variables that identify this etcd in /proc.

    They are empty if the files cannot be read.
    """
    unit, _ = unit_of(files, "")
    if unit is None:
        return Process("", ())
    variables = sorted(f"{name}={value}" for name, value in unit.variables.items() if name.startswith("ETCD_"))
    return Process("etcd", (*unit.arguments, *variables))


def joins_existing_cluster(text: str) -> bool:
    """Return whether this file sets the initial cluster state to `existing`, with a flag or a variable."""
    normalized = text.replace('"', "").replace("'", "").replace("=", " ")
    return any(f"{name} existing" in normalized for name in ("initial-cluster-state", "ETCD_INITIAL_CLUSTER_STATE"))
