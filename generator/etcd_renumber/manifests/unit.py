"""An etcd that systemd runs: its unit file and its environment file, as the member that they make, and renumbered."""

from __future__ import annotations

import re
from collections.abc import Mapping
from dataclasses import replace
from pathlib import PurePosixPath

from etcd_renumber.manifests.etcd import NEEDED, flags_in, flags_of_variables, member_of
from etcd_renumber.manifests.unit_exchange import with_new_addresses_in_unit
from etcd_renumber.manifests.unit_text import (
    Setting,
    environment_of,
    filled,
    last,
    service_of,
    specified,
    variables_of,
    words_of,
)
from etcd_renumber.model.change import Address, Facts, Manifest
from etcd_renumber.model.etcd_on_host import Etcd, Process, Unit
from etcd_renumber.model.problem import Problem

UNITS = "/etc/systemd/system"  # where a unit that an administrator has written lies
ONLY_ENV = "/etc/etcd.env"  # where Kubespray and KubeKey put it; without a unit file nothing else says it
SHELL = (
    "start `etcd` directly in ExecStart. The runbook identifies the process by its arguments and environment variables"
)
ON_HOST = "write the literal value into the unit file or its environment file on the host, then collect the facts again"
# `/usr/bin/etcd --name=x`, `start-etcd.sh`, `/etc/default/etcd`, `ETCD_NAME=x`; not `--etcd-servers=…` or `/pki/etcd/ca.crt`
ETCD = re.compile(r"\betcd(?=[\s\"';]|$|\.(env|conf|sh)\b)|\bETCD_")
A_VARIABLE = re.compile(r"(?m)^\s*ETCD_\w+\s*=")
NOT_A_FLAG = "unsupported-arch"  # ETCD_UNSUPPORTED_ARCH: etcd reads it beside its flags


def is_unit_file(name: str) -> bool:
    """Whether a file of this name, beside manifests/, may belong to etcd's unit."""
    return name.endswith((".service", ".env"))


def files_of_etcd(files: Mapping[str, str]) -> dict[str, str]:
    """Those that say how etcd is started: people also copy kubelet.service and kubeadm-flags.env."""
    units = {n: t for n, t in files.items() if n.endswith(".service") and (n == "etcd.service" or _names_etcd(t))}
    stems = [n.removesuffix(".env") for n in files if n.endswith(".env")]
    read = {f"{stem}.env" for stem in stems if any(stem in f"{name} {text}" for name, text in units.items())}
    return {n: t for n, t in files.items() if n in units or n in read or (n.endswith(".env") and A_VARIABLE.search(t))}


def _names_etcd(unit: str) -> bool:
    """Whether a unit has etcd as a word of its command, or reads a file or a variable of it."""
    return any(
        ETCD.search(s.value) for s in service_of(unit) if s.name in ("ExecStart", "Environment", "EnvironmentFile")
    )


def unit_of(files: Mapping[str, str], folder: str) -> tuple[Unit | None, list[Problem]]:
    """The unit that these files make (name to text), or None and why they cannot be read. `folder` is theirs."""
    units, envs = ([n for n in sorted(files) if n.endswith(end)] for end in (".service", ".env"))
    if len(units) > 1 or len(envs) > 1:
        hint = "keep only the unit file that runs etcd and the one environment file that it reads"
        return None, [
            Problem(
                f"there is more than one unit file or environment file: {', '.join([*units, *envs])}",
                folder,
                hint=hint,
                code="unit-files-ambiguous",
            )
        ]
    name = units[0] if units else f"{envs[0].removesuffix('.env')}.service"
    place = f"{folder}/{name}"
    settings = service_of(files[units[0]]) if units else []
    variables, problems = variables_of(settings, place)
    given: list[Setting] = []
    if envs:
        given, wrong = environment_of(files[envs[0]], f"{folder}/{envs[0]}")
        problems += wrong
    path, wrong_path = _path_of_env(settings, name, place, bool(envs)) if units else (ONLY_ENV, [])
    problems += wrong_path
    variables |= {s.name: s.value for s in given}
    program, arguments, wrong_command = _command(settings, name, place, variables) if units else ("", (), [])
    problems += wrong_command
    for variable, value in variables.items():
        if variable.startswith("ETCD_") and variable not in {s.name for s in given}:
            whole = specified(value, name)
            if whole is None:
                fact = f"{variable}={value} contains a systemd specifier whose value is known only on the host"
                problems.append(Problem(fact, place, variable, ON_HOST, code="unit-host-specifier"))
            variables[variable] = whole or value
    if problems:
        return None, problems
    paths = {envs[0]: path} if envs else {}
    if units:
        own = {units[0]: f"{UNITS}/{name}"}
        paths = {**paths, **own} if "ETCD_LISTEN_PEER_URLS" in {s.name for s in given} else {**own, **paths}
    return Unit(name, program, arguments, variables, paths), []


def _path_of_env(settings: list[Setting], name: str, place: str, given: bool) -> tuple[str, list[Problem]]:
    """Where the host has the environment file, by EnvironmentFile=; a leading `-` says that it may be missing."""
    lines = last(settings, "EnvironmentFile")
    if len(lines) > 1:
        hint = "merge them into one file on the host, then collect the facts again"
        return "", [
            Problem(
                f"the service reads {len(lines)} environment files, but only one is supported",
                f"{place}:{lines[1].line}",
                "EnvironmentFile",
                hint,
                code="unit-several-env-files",
            )
        ]
    path = specified(lines[0].value.removeprefix("-"), name) if lines else ""
    if given and not lines:
        hint = "remove the environment file from the facts, or collect the unit file again"
        return "", [
            Problem(
                "the facts contain an environment file, but the service does not read one",
                place,
                "EnvironmentFile",
                hint,
                code="unit-env-file-unused",
            )
        ]
    if lines and (path is None or not path.startswith("/") or set(path) & set("*?[")):
        return "", [
            Problem(
                f"EnvironmentFile={lines[0].value} is not the absolute path of a single file",
                place,
                "EnvironmentFile",
                ON_HOST,
                code="unit-env-path-invalid",
            )
        ]
    if lines and not given and not lines[0].value.startswith("-"):
        hint = f"copy it next to the unit file as {name.removesuffix('.service')}.env"
        return "", [
            Problem(
                f"the service's environment file {path} is missing from the facts",
                place,
                "EnvironmentFile",
                hint,
                code="unit-env-file-missing",
            )
        ]
    return path or "", []


def _command(
    settings: list[Setting], name: str, place: str, variables: Mapping[str, str]
) -> tuple[str, tuple[str, ...], list[Problem]]:
    """Program and arguments as systemd starts them."""
    lines = last(settings, "ExecStart")
    if len(lines) != 1:
        return (
            "",
            (),
            [
                Problem(
                    f"the service has {len(lines)} ExecStart lines, but must have exactly one",
                    place,
                    "ExecStart",
                    SHELL,
                    code="unit-execstart-count",
                )
            ],
        )
    place = f"{place}:{lines[0].line}"
    words = words_of(lines[0].value)
    if not words:
        hint = "use backslashes only at the ends of lines and close all quotes, then collect the facts again"
        return "", (), [Problem("cannot parse ExecStart", place, "ExecStart", hint, code="unit-execstart-unparsable")]
    program = words[0].lstrip("@-:+!")
    if PurePosixPath(program).name != "etcd":
        return (
            "",
            (),
            [
                Problem(
                    f"etcd is started by {program}, not directly",
                    place,
                    "ExecStart",
                    SHELL,
                    code="etcd-started-by-wrapper",
                )
            ],
        )
    arguments: list[str] = []
    for word in words[1:]:
        whole = specified(word, name)
        if whole is None:
            return (
                "",
                (),
                [
                    Problem(
                        f"{word} contains a systemd specifier whose value is known only on the host",
                        place,
                        "ExecStart",
                        ON_HOST,
                        code="unit-host-specifier",
                    )
                ],
            )
        arguments += filled(whole, variables)
    return program, tuple(arguments), []


def etcd_of_unit(files: Mapping[str, str], folder: str) -> tuple[Etcd | None, list[Problem]]:
    """The member that this unit runs, or None and what keeps it from being read."""
    unit, problems = unit_of(files, folder)
    if unit is None:
        return None, problems
    place = f"{folder}/{next(iter(unit.paths))}"
    flags = flags_of_variables(unit.variables) | flags_in(unit.arguments)
    flags.pop(NOT_A_FLAG, None)
    for flag in NEEDED:
        variable = f"ETCD_{flag.upper().replace('-', '_')}"
        if flag not in flags:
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
    etcd, problems = member_of(flags, place, problems, lambda path: path, "")
    return (replace(etcd, unit=unit) if etcd else None), problems


def process_of(files: Mapping[str, str]) -> Process:
    """What tells this etcd apart in /proc; empty where the files cannot be read."""
    unit, _ = unit_of(files, "")
    if unit is None:
        return Process("", ())
    own = sorted(f"{name}={value}" for name, value in unit.variables.items() if name.startswith("ETCD_"))
    return Process("etcd", (*unit.arguments, *own))


def unit_manifests(facts: Facts, moves: Mapping[Address, Address]) -> tuple[list[Manifest], list[Problem]]:
    """The unit's files before and after; the first one stands for the process."""
    old = facts.unit_files
    unit = unit_of(old, str(facts.folder))[0] if old else None
    if unit is None:
        return [], []  # a static pod; or load() has said why
    new = {name: with_new_addresses_in_unit(text, moves) for name, text in old.items()}
    problems = [p for name in old for p in prove_unit(old[name], new[name], moves, str(facts.folder / name))]
    before, after = process_of(old), process_of(new)
    if not problems and tuple(with_new_addresses_in_unit(word, moves) for word in before.argv) != after.argv:
        hint = "on the host, write every address in full on one line, then collect the facts again"
        problems = [
            Problem(
                "the rewritten files would start etcd with settings that differ in more than the addresses",
                str(facts.folder),
                hint=hint,
                code="unit-rewrite-changes-process",
            )
        ]
    made = [Manifest(PurePosixPath(path).name, old[name], new[name], path) for name, path in unit.paths.items()]
    return made, problems


def prove_unit(old: str, new: str, moves: Mapping[Address, Address], place: str) -> list[Problem]:
    """Nothing when every line of the new text, comments too, is the old one with its addresses exchanged; names stay."""
    before, after = old.splitlines(), new.splitlines()
    if len(before) != len(after):
        return [
            Problem(
                f"the rewritten file has {len(after)} lines, but the original has {len(before)}",
                place,
                code="rewrite-changes-line-count",
            )
        ]
    return [
        Problem(
            "the new file keeps an old address in this line, or changes something other than an address",
            f"{place}:{n}",
            code="rewrite-mismatch",
        )
        for n, (a, b) in enumerate(zip(before, after, strict=True), 1)
        if with_new_addresses_in_unit(a, moves) != b
    ]


def joins_unit(text: str) -> bool:
    """Whether this file says, by flag or by variable, that the cluster exists."""
    flat = text.replace('"', "").replace("'", "").replace("=", " ")
    return any(f"{name} existing" in flat for name in ("initial-cluster-state", "ETCD_INITIAL_CLUSTER_STATE"))
