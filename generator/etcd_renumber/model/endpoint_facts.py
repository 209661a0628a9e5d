"""What collect.sh has found out about a host's load balancers and VIP managers, apart from their files."""

from __future__ import annotations

import re
from dataclasses import dataclass

from etcd_renumber.model.addresses import Address, addresses_in
from etcd_renumber.model.fact_lines import FactLines


@dataclass(frozen=True)
class Obstacle:
    """A reason why a move may be unable to rewrite a file. lib/endpoint/drivers.sh explains the conditions."""

    path: str
    condition: str
    reason: str
    addresses: frozenset[Address]


@dataclass(frozen=True)
class EndpointFacts:
    """Older releases report none of these."""

    obstacles: tuple[Obstacle, ...] = ()
    limits: tuple[tuple[str, str], ...] = ()  # (program, a key of LIMITS in validation/endpoint_programs.py)


def parse_endpoint_facts(lines: FactLines) -> EndpointFacts:
    """Read these facts from host.txt."""
    return EndpointFacts(
        obstacles=tuple(
            Obstacle(path, condition, _printable(reason), _addresses(text))
            for path, condition, reason, text in lines.rows("obstacle", 4)
        ),
        limits=lines.pairs("program-limit"),
    )


def _addresses(text: str) -> frozenset[Address]:
    return frozenset(address for address, _ in addresses_in(text))


def _printable(text: str) -> str:
    return re.sub(r"[^ -~]", "?", text[:300])
