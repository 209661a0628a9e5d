"""Reads an etcd member's settings from its flags and variables. Paths are converted to those on the host."""

from __future__ import annotations

import re
from collections.abc import Callable, Iterator, Mapping, Sequence
from functools import lru_cache
from itertools import pairwise
from pathlib import PurePosixPath
from typing import Any

from etcd_renumber.manifests.pod_schema import check_pod_schema
from etcd_renumber.manifests.static_pod import (
    ContainerCommand,
    as_list,
    command_line_of,
    container_of,
    document_of,
    main_command_of,
)
from etcd_renumber.model.addresses import Address, is_loopback, url_of
from etcd_renumber.model.etcd_config import Etcd
from etcd_renumber.model.problem import Problem, Refused

REQUIRED_FLAGS = (
    "name",
    "data-dir",
    "listen-peer-urls",
    "listen-client-urls",
    "advertise-client-urls",
    "initial-advertise-peer-urls",
    "cert-file",
    "key-file",
    "trusted-ca-file",
    "peer-cert-file",
    "peer-key-file",
    "peer-trusted-ca-file",
)

USE_FLAGS_HINT = (
    "move the settings into the manifest as flags, one per line, and remove --config-file. Then collect the facts again"
)
START_DIRECTLY_HINT = (
    "make etcd the container's command, with each flag as a separate argument. The runbook identifies the process by "
    "its arguments"
)
LITERAL_VALUE_HINT = "write the literal value into the manifest on the host, then collect the facts again"
ONE_PORT_HINT = "use IP addresses, and the same port for all listeners except loopback. Then collect the facts again"
MISSING_FLAG_HINT = (
    "add the flag to the manifest first. etcd has a default for it, but kubeadm hosts do not use that default"
)


def is_etcd(text: str) -> bool:
    """Return whether a container of this pod runs etcd: directly, through its image, or inside a shell script."""
    return main_command_of(text).program == "etcd"


@lru_cache(maxsize=64)
def program_flags(text: str) -> Mapping[str, str]:
    """Return the command-line flags of the pod's main program, however that program is started."""
    return parse_flags(main_command_of(text).arguments)


def flags_of(container: Mapping[str, Any]) -> dict[str, str]:
    """Return the flags from a container's environment and its command line. The command line takes precedence."""
    return environment_flags_of(container) | parse_flags(command_line_of(container)[1:])


def parse_flags(arguments: Sequence[str]) -> dict[str, str]:
    """Return the value of each flag, by its name without dashes.

    The forms are `--x=y`, `--x y`, `-x y`, and `--x` alone, which means "true".
    """
    flags: dict[str, str] = {}
    for argument, following in pairwise([*arguments, "-"]):
        if not argument.startswith("-"):
            continue
        name, equals, value = argument.lstrip("-").partition("=")
        if not equals:
            value = "true" if following.startswith("-") else following
        flags[name] = value
    return flags


def environment_flags_of(container: Mapping[str, Any]) -> dict[str, str]:
    """Return the flags that a container sets with `ETCD_*` variables."""
    env = {
        str(entry.get("name", "")): str(entry["value"])
        for entry in as_list(container.get("env"))
        if isinstance(entry, dict) and "value" in entry
    }
    return flags_of_variables(env)


def flags_of_variables(variables: Mapping[str, str]) -> dict[str, str]:
    """Return the flags that these variables set. For example, ETCD_DATA_DIR sets data-dir."""
    return {
        name.removeprefix("ETCD_").lower().replace("_", "-"): value
        for name, value in variables.items()
        if name.startswith("ETCD_")
    }


def command_line_flag_names(text: str) -> set[str]:
    """Return the names of the flags on the main container's command line. etcd does not start if one is unknown."""
    return flag_names_of(command_line_of(container_of(text))[1:])


def flag_names_of(arguments: Sequence[str]) -> set[str]:
    """Return the names of the flags among these arguments."""
    return {argument.lstrip("-").partition("=")[0] for argument in arguments if argument.startswith("-")}


def minor_of_image(image: str) -> str:
    """Return the minor version in an image's tag, as the runbook reads it, or an empty string.

    It is "3.6" for registry.k8s.io/etcd:3.6.10-0, and also for etcd:v3.6.10-0@sha256:DIGEST.
    """
    tag = re.search(r":v?([0-9]+\.[0-9]{1,3})\.[0-9][^:/]*$", image.partition("@")[0])
    return tag[1] if tag else ""


def etcd_of(text: str, place: str) -> tuple[Etcd | None, list[Problem]]:
    """Return the member that this manifest runs, or None and the reasons why it cannot be read."""
    schema_problems = check_pod_schema(text, place)
    command = main_command_of(text)
    container = command.container
    if schema_problems or command.mode != "direct":
        return None, schema_problems or [_indirect_start_problem(command, place)]
    flags = flags_of(container)
    if "config-file" in flags and any(flag not in flags for flag in REQUIRED_FLAGS):
        fact = (
            f"--config-file={flags['config-file']} makes etcd ignore all other flags, so the manifest does not show "
            "its configuration"
        )
        return None, [Problem(fact, place, "config-file", USE_FLAGS_HINT, code="etcd-config-file")]
    problems = [
        Problem(
            f"{name} takes its value from {source}, which kubelet resolves only at run time",
            place,
            key,
            LITERAL_VALUE_HINT,
            code="value-set-by-kubelet",
        )
        for name, source, key in _find_runtime_values(container)
    ]
    if problems:
        return None, problems
    problems += [
        Problem(f"the etcd flag --{flag} is missing", place, flag, MISSING_FLAG_HINT, code="etcd-flag-missing")
        for flag in REQUIRED_FLAGS
        if is_flag_missing(flag, flags)
    ]
    paths = tuple(host_paths(text).items()) if not problems else ()
    return etcd_of_flags(
        flags, place, problems, lambda path: _host_path_of(path, paths), str(container.get("image", ""))
    )


def _indirect_start_problem(command: ContainerCommand, place: str) -> Problem:
    """Return the problem for a container whose command is not etcd itself."""
    if command.mode == "image":
        code = "etcd-started-by-image"
        fact = "etcd is started by the image's entrypoint: the manifest has args but no command"
    elif command.mode == "wrapper":
        code = "etcd-started-by-wrapper"
        fact = f"etcd is started by {command.started_by}, not directly"
    else:
        code = "etcd-command-is-string"
        fact = f"the etcd command is a single string of {len(command.started_by)} characters, not a list of arguments"
    return Problem(fact, place, "command", START_DIRECTLY_HINT, code=code)


def _find_runtime_values(container: Mapping[str, Any]) -> Iterator[tuple[str, str, str]]:
    """Yield (name, source, manifest key) for each flag and `ETCD_*` variable that kubelet resolves at run time."""
    yield from (
        (argument.split("=")[0], "$( )", "command") for argument in command_line_of(container) if "$(" in argument
    )
    for entry in as_list(container.get("env")):
        if isinstance(entry, dict) and str(entry.get("name", "")).startswith("ETCD_"):
            if "$(" in str(entry.get("value", "")):
                yield entry["name"], "$( )", "env"
            elif "valueFrom" in entry:
                yield entry["name"], "valueFrom", "env"


def is_flag_missing(flag: str, flags: dict[str, str]) -> bool:
    """Return whether a required flag is not set. etcd treats an empty path of a CA as not set."""
    return flag not in flags or (flag.endswith("ca-file") and not flags[flag])


def etcd_of_flags(
    flags: Mapping[str, str], place: str, problems: list[Problem], host_path_of: Callable[[str], str], image: str
) -> tuple[Etcd | None, list[Problem]]:
    """Return the member that has these flags, or None and the problems.

    `problems` are those that the caller has already found. `host_path_of` converts a path in a flag to the host's path.
    """
    listeners: dict[str, tuple[tuple[Address, ...], int]] = {}
    for flag in ("listen-peer-urls", "listen-client-urls"):
        if flag in flags:
            try:
                listeners[flag] = _parse_listeners(flag, flags[flag], place)
            except Refused as refused:
                problems += refused.problems
    if problems:
        return None, problems
    peer_addresses, peer_port = listeners["listen-peer-urls"]
    client_addresses, client_port = listeners["listen-client-urls"]
    etcd = Etcd(
        flags["name"],
        host_path_of(flags["data-dir"]).rstrip("/"),
        host_path_of(flags["wal-dir"]).rstrip("/") if flags.get("wal-dir") else None,
        peer_port,
        client_port,
        peer_addresses,
        client_addresses,
        host_path_of(flags["cert-file"]),
        host_path_of(flags["key-file"]),
        host_path_of(flags["trusted-ca-file"]),
        host_path_of(flags["peer-cert-file"]),
        host_path_of(flags["peer-key-file"]),
        host_path_of(flags["peer-trusted-ca-file"]),
        flags,
        image,
    )
    return etcd, []


def _parse_listeners(flag: str, urls: str, place: str) -> tuple[tuple[Address, ...], int]:
    """Return the addresses and the port that other hosts can reach. Raises Refused.

    A loopback listener may use another port.
    """

    def refusal(reason: str, code: str) -> Refused:
        return Refused(Problem(f"--{flag}={urls} cannot be used: {reason}", place, flag, ONE_PORT_HINT, code=code))

    listeners = [url_of(url) for url in urls.split(",") if url.strip()]
    for listener in listeners:
        if listener.address is None and listener.host != "localhost":
            host = repr(listener.host) if listener.host else "its host"
            raise refusal(
                f"{host} is not an IP address, and etcd listens only on IP addresses and localhost", "listener-not-ip"
            )
    reachable = [url for url in listeners if not is_loopback(url.host)] or listeners
    ports = {url.port for url in reachable}
    port = next(iter(ports), None)
    if port and len(ports) > 1:
        raise refusal("its non-loopback listeners use more than one port", "listener-ports-differ")
    if port is None or len(ports) > 1:
        raise refusal("the port is missing", "listener-port-missing")
    return tuple(url.address for url in reachable if url.address), port


def host_paths(text: str) -> dict[str, str]:
    """Map each hostPath mount of the main container from its path in the container to its path on the host."""
    spec = document_of(text).get("spec")
    volumes = {
        volume.get("name"): volume["hostPath"].get("path")
        for volume in as_list(spec.get("volumes") if isinstance(spec, dict) else None)
        if isinstance(volume, dict) and isinstance(volume.get("hostPath"), dict)
    }
    mounts = [mount for mount in as_list(container_of(text).get("volumeMounts")) if isinstance(mount, dict)]
    return {
        str(mount["mountPath"]): str(volumes[mount.get("name")])
        for mount in mounts
        if "mountPath" in mount and volumes.get(mount.get("name"))
    }


@lru_cache(maxsize=64)
def _host_path_of(path: str, paths: tuple[tuple[str, str], ...]) -> str:
    """Return the host's path for a path in the container. The longest mount decides, and other paths stay the same."""
    for mount, host_path in sorted(paths, key=lambda pair: -len(pair[0])):
        if PurePosixPath(path).is_relative_to(mount):
            return str(host_path / PurePosixPath(path).relative_to(mount))
    return path
