"""Reads a static pod as kubelet does: its containers, the program that it runs, and the resulting process."""

from __future__ import annotations

import re
import shlex
from collections.abc import Mapping, Sequence
from dataclasses import dataclass, field
from functools import lru_cache
from itertools import takewhile
from pathlib import PurePosixPath
from typing import Any, Literal

import yaml

from etcd_renumber.manifests.yaml_nodes import child_of, first_document, items_of, parse_yaml, strings_of, text_of
from etcd_renumber.model.etcd_config import Process

PROGRAMS = ("etcd", "kube-apiserver", "kube-controller-manager", "kube-scheduler")
# A shell operator or a redirection, which ends the arguments of a command. Examples: && and 2>/dev/null
COMMAND_END = re.compile(r"[|&;()]+|\d*[<>].*")
# A flag whose value may be the next argument. Example: --name
BARE_FLAG = re.compile(r"--?[A-Za-z][\w-]*")  # a flag whose value may be the next word
# How a container starts its program:
#   direct   the program is the container's command
#   image    the container has no command, so the image's entrypoint applies
#   wrapper  the command is another program, such as a shell
#   string   the command line is one string instead of a list
StartMode = Literal["direct", "image", "wrapper", "string"]

# Programs that overwrite their arguments or `exec` another program, so /proc does not show what the manifest says.
# Examples: bash, start.sh, docker-entrypoint, nginx, env
CHANGES_PROCESS = re.compile(r"(ba|da|a|z|k)?sh|.*\.sh|.*entrypoint|nginx.*|openresty|env")
# Examples: $(POD_IP), and $$ for a literal dollar sign
VARIABLE_REFERENCE = re.compile(r"\$\$|\$\(([-._a-zA-Z][-._a-zA-Z0-9]*)\)")
# The kernel cuts the name of a process to this number of bytes.
PROCESS_NAME_LENGTH = 15


@dataclass(frozen=True)
class ContainerCommand:
    """The program that a container starts, and how it starts it.

    `program` is empty if the manifest does not show it. `started_by` is the first item of the command line. `index` is
    the container's position in the pod.
    """

    program: str
    arguments: tuple[str, ...] = ()
    mode: StartMode = "image"
    started_by: str = ""
    container: Mapping[str, Any] = field(default_factory=dict, compare=False)
    index: int = 0


def document_of(text: str) -> Mapping[str, Any]:
    """Return the first document, the only one that kubelet reads. The result is empty if it is not a mapping."""
    return parse_yaml(text).values


def containers_of(text: str) -> list[Mapping[str, Any]]:
    """Return the pod's containers in order. An item that is not a mapping becomes an empty one."""
    spec = document_of(text).get("spec")
    if not isinstance(spec, dict):
        return []
    return [container if isinstance(container, dict) else {} for container in as_list(spec.get("containers"))]


@lru_cache(maxsize=256)
def main_command_of(text: str) -> ContainerCommand:
    """Return the command of the pod's main container.

    The main container runs a control plane program, preferably directly. If there is none, it is the first container.
    """
    commands = [_command_of(container, index) for index, container in enumerate(containers_of(text))]
    control_plane = [command for command in commands if command.program in PROGRAMS]
    direct = [command for command in control_plane if command.mode == "direct"]
    return (direct or control_plane or commands or [ContainerCommand("")])[0]


def container_of(text: str) -> Mapping[str, Any]:
    """Return the pod's main container. The result is empty if the text is not a pod."""
    return main_command_of(text).container


def command_line_of(container: Mapping[str, Any]) -> list[str]:
    """Return a container's `command` and `args` as one list of strings."""
    return [str(argument) for part in ("command", "args") for argument in as_list(container.get(part))]


def variables_of(container: Mapping[str, Any]) -> dict[str, str]:
    """Return a container's `env` by name. A value that the manifest does not contain is empty."""
    entries = (entry for entry in as_list(container.get("env")) if isinstance(entry, dict))
    return {str(entry.get("name")): str(entry.get("value") or "") for entry in entries}


def as_list(value: Any) -> list[Any]:
    """Return the value if it is a list, or else an empty list."""
    return value if isinstance(value, list) else []


def _command_of(container: Mapping[str, Any], index: int) -> ContainerCommand:
    command = container.get("command")
    argv = [command] if isinstance(command, str) else command_line_of(container)
    mode: StartMode
    if isinstance(command, str) or (as_list(command) and " " in argv[0].strip()):
        mode = "string"
        program, arguments = _find_program_in_script(argv[0]) or ("", [])
    elif not as_list(command):
        mode = "image"
        program, arguments = _find_program_of_image(str(container.get("image", "")), argv)
    elif PurePosixPath(argv[0]).name not in PROGRAMS and (wrapped := _find_wrapped_program(argv[1:])):
        mode = "wrapper"
        program, arguments = wrapped
    else:
        mode = "direct"
        program = PurePosixPath(argv[0]).name
        arguments = argv[1:]
    return ContainerCommand(program, tuple(arguments), mode, argv[0] if argv else "", container, index)


def _find_program_of_image(image: str, argv: list[str]) -> tuple[str, list[str]]:
    """Return the control plane program and its arguments for a container without a command. The name may be empty."""
    name = re.sub(r"[:@].*", "", PurePosixPath(image).name)
    if name in PROGRAMS and not (argv and PurePosixPath(argv[0]).name == name):
        return name, argv
    return _find_program_in_arguments(argv) or ("", argv)


def _find_wrapped_program(arguments: Sequence[str]) -> tuple[str, list[str]] | None:
    """Find a control plane program among the arguments of another program, or in a script that is one of them."""
    if program := _find_program_in_arguments(arguments):
        return program
    for argument in arguments:
        is_script = " " in argument or "\n" in argument
        if is_script and (program := _find_program_in_script(argument)):
            return program
    return None


def _find_program_in_arguments(arguments: Sequence[str]) -> tuple[str, list[str]] | None:
    """Find a control plane program and its arguments, as in `/hyperkube kube-apiserver ...`.

    The value of a flag does not count.
    """
    for index, argument in enumerate(arguments):
        name = PurePosixPath(argument).name
        if name in PROGRAMS and argument[0] != "-" and (index == 0 or not BARE_FLAG.fullmatch(arguments[index - 1])):
            return name, list(arguments[index + 1 :])
    return None


def _find_program_in_script(script: str) -> tuple[str, list[str]] | None:
    """Find the control plane program that a shell script starts, and its arguments."""
    lexer = shlex.shlex(script.replace("\\\n", " ").replace("\n", " ; "), posix=True, punctuation_chars="|&;()")
    lexer.whitespace_split = True
    lexer.commenters = ""
    try:
        tokens = list(lexer)
    except ValueError:
        tokens = script.split()
    for index, token in enumerate(tokens):
        name = PurePosixPath(token).name
        rest = tokens[index + 1 :]
        if name in PROGRAMS and token[0] != "-" and not token.endswith("/") and _is_command(tokens[:index], rest):
            return name, list(takewhile(lambda argument: not COMMAND_END.fullmatch(argument), rest))
    return None


def _is_command(before: Sequence[str], after: Sequence[str]) -> bool:
    """Return whether the token between these two lists is a command.

    It is one in `exec etcd` and in `nice etcd --name=x`, but not in `mkdir /var/lib/etcd`.
    """
    return (
        bool(after and after[0].startswith("-"))
        or not before
        or before[-1] == "exec"
        or bool(COMMAND_END.fullmatch(before[-1]))
    )


@lru_cache(maxsize=64)
def process_of_pod(text: str) -> Process:
    """Return the main container's process as /proc will show it, with each `$(NAME)` expanded from its `env`.

    `argv` is empty if the manifest does not determine it. That is the case without a command, with a wrapper, with a
    program that overwrites its arguments, and with a variable that kubelet resolves at run time.
    """
    command = main_command_of(text)
    if command.mode != "direct" or CHANGES_PROCESS.fullmatch(command.program):
        return Process(command.program[:PROCESS_NAME_LENGTH] if command.program in PROGRAMS else "", ())

    # Nodes keep each argument as it is written. As a plain value, `010` would become 8.
    containers = items_of(child_of(child_of(first_document(text), "spec"), "containers"))
    container = containers[command.index] if command.index < len(containers) else None
    variables: dict[str, str | None] = {}
    for entry in items_of(child_of(container, "env")):
        value = child_of(entry, "value")
        is_literal = isinstance(value, yaml.ScalarNode) or child_of(entry, "valueFrom") is None
        variables[text_of(child_of(entry, "name"))] = _expand(text_of(value), variables) if is_literal else None

    argv = [*strings_of(child_of(container, "command")), *strings_of(child_of(container, "args"))]
    expanded = [_expand(argument, variables) for argument in argv]
    name = PurePosixPath(expanded[0] or "").name.encode()[:PROCESS_NAME_LENGTH].decode(errors="ignore")
    known = tuple(argument for argument in expanded if argument is not None)
    return Process(name, known if len(known) == len(argv) else ())


def _expand(text: str, variables: Mapping[str, str | None]) -> str | None:
    """Expand variables as Kubernetes does: `$$` becomes `$`, and an undefined `$(NAME)` stays as it is.

    The result is None if the value of a variable is not in the manifest.
    """
    if any(variables.get(name, "") is None for name in VARIABLE_REFERENCE.findall(text)):
        return None

    def value_of(match: re.Match[str]) -> str:
        return "$" if match[0] == "$$" else str(variables.get(match[1], match[0]))

    return VARIABLE_REFERENCE.sub(value_of, text)
