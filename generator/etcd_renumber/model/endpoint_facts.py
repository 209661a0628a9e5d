"""What collect.sh has found out about a host's load balancers and VIP managers, apart from their files."""

from __future__ import annotations

from collections.abc import Iterator
from dataclasses import dataclass

from etcd_renumber.model.addresses import Address, addresses_in
from etcd_renumber.model.fact_lines import FactLines, printable


@dataclass(frozen=True)
class Obstacle:
    """A reason why a move may be unable to rewrite a file. lib/endpoint/drivers.sh explains the conditions."""

    path: str
    condition: str
    reason: str
    addresses: frozenset[Address]


@dataclass(frozen=True)
class UnknownProgram:
    """A program whose configuration the runbook cannot edit."""

    kind: str
    place: str  # its manifest, container or process
    is_read: bool = False  # otherwise `addresses` are only those of its arguments and variables
    addresses: frozenset[Address] = frozenset()


@dataclass(frozen=True)
class EndpointName:
    """A host name in the file of a load balancer, and the addresses that it has on that host."""

    role: str  # "backend" or "listener"
    name: str
    path: str
    addresses: frozenset[Address]


@dataclass(frozen=True)
class EndpointFacts:
    """The facts of one host."""

    obstacles: tuple[Obstacle, ...] = ()
    # (path, address) in files that are named after such a program, but that none was found to read
    other_files: frozenset[tuple[str, Address]] = frozenset()
    names: tuple[EndpointName, ...] = ()
    unknown: tuple[UnknownProgram, ...] = ()
    limits: tuple[tuple[str, str], ...] = ()  # (program, a key of LIMITS in validation/endpoint_programs.py)


def parse_endpoint_facts(lines: FactLines) -> EndpointFacts:
    """Read these facts from host.txt."""
    return EndpointFacts(
        obstacles=tuple(
            Obstacle(path, condition, printable(reason), _addresses(text))
            for path, condition, reason, text in lines.rows("obstacle", 4)
        ),
        names=tuple(
            EndpointName(role, printable(name), printable(path), _addresses(text))
            for role, name, path, text in lines.rows("endpoint-name", 4)
        ),
        other_files=frozenset(
            (printable(path), address)
            for path, text in lines.pairs("other-balancer-file")
            for address in _addresses(text)
        ),
        unknown=tuple(_unknown_programs(lines)),
        limits=lines.pairs("program-limit"),
    )


def _unknown_programs(lines: FactLines) -> Iterator[UnknownProgram]:
    for kind, place, state, text in lines.rows("unknown-endpoint", 4):
        yield UnknownProgram(printable(kind), printable(place), state == "read", _addresses(text))
    # Older releases report only this about a container whose files they have not found.
    for kind, how in lines.pairs("program"):
        if how == "container":
            yield UnknownProgram(printable(kind), "in a container")


def _addresses(text: str) -> frozenset[Address]:
    return frozenset(address for address, _ in addresses_in(text))
