"""The configuration of a host's etcd, as its static pod or its systemd service defines it."""

from __future__ import annotations

from collections.abc import Mapping as Dict
from dataclasses import dataclass

from etcd_renumber.model.addresses import Address


@dataclass(frozen=True)
class Process:
    """The first container of a static pod, as /proc shows it. `argv` is its command followed by its arguments.

    `name` is the content of /proc/PID/comm, at most 15 bytes. It is empty if the manifest has no command.
    For a systemd service, `argv` has etcd's arguments without the program, then its sorted ETCD_ variables.
    """

    name: str
    argv: tuple[str, ...]


@dataclass(frozen=True)
class Unit:
    """An etcd that runs as a systemd service.

    `paths` maps each file in the facts to its path on the host. The file with the peer URLs comes first.
    `program` is the path of etcd. It is empty if the facts have no unit file. `arguments` follow the program.
    """

    name: str
    program: str
    arguments: tuple[str, ...]
    variables: Dict[str, str]
    paths: Dict[str, str]


@dataclass(frozen=True)
class Etcd:
    """The settings in a member's etcd.yaml or systemd service. Paths are those on the host, not in the container.

    `flags` has every flag without its dashes. A flag without a value has the value "true".
    It includes the ETCD_* environment variables. A flag takes precedence over a variable.
    """

    name: str
    data_dir: str
    wal_dir: str | None
    peer_port: int
    client_port: int
    listen_peer: tuple[Address, ...]
    listen_client: tuple[Address, ...]
    cert_file: str
    key_file: str
    trusted_ca_file: str
    peer_cert_file: str
    peer_key_file: str
    peer_trusted_ca_file: str
    flags: Dict[str, str]
    image: str
    unit: Unit | None = None
