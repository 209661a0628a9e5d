"""References to old addresses in API objects and on hosts, and the edits that rewrite them."""

from __future__ import annotations

import re
from dataclasses import dataclass
from functools import lru_cache
from ipaddress import ip_address, ip_interface
from typing import Literal

from etcd_renumber.model.addresses import Address
from etcd_renumber.model.cluster_facts import ClaimedVolume
from etcd_renumber.model.fact_lines import FactLines
from etcd_renumber.model.reference_rules import FILE, INSTALLER_FILE, MOUNT, RULES_BY_NAME, Rule

# What the search leaves of a resource, an object's name or a field. Example: shop/till
PLAIN_WORD = re.compile(r"[A-Za-z0-9._~/:@?-]+")
# The characters that an ID does not have, so that it can be pasted into a shell.
NOT_IN_ID = re.compile(r"[^A-Za-z0-9._~/:@-]")
# Example: /0 in /spec/externalIPs/0
INDEX = re.compile(r"/[0-9]+(?=/|$)")

Treatment = Literal["rewritten", "manual", "accepted", "information"]
EditPhase = Literal["widen-objects", "switch-objects", "narrow-objects"]


@dataclass(frozen=True)
class Span:
    """Consecutive addresses."""

    first: Address
    last: Address

    def __contains__(self, address: Address) -> bool:
        return address.version == self.first.version and int(self.first) <= int(address) <= int(self.last)

    @property
    def is_single(self) -> bool:
        """Whether this is one address."""
        return self.first == self.last


@lru_cache(maxsize=16384)
def span_of(text: str, is_filter: bool = False) -> Span:
    """Parse an address, a network or FIRST-LAST. Raises ValueError.

    As on an interface, 192.0.2.7/24 is one address, unless it is in an access list.
    """
    first, is_range, last = text.partition("-")
    if is_range:
        return Span(ip_address(first), ip_address(last))
    given = ip_interface(text)
    if is_filter or given.ip == given.network.network_address:
        return Span(given.network.network_address, given.network.broadcast_address)
    return Span(given.ip, given.ip)


@dataclass(frozen=True)
class Reference:
    """An address in one place. The search finds the first seven values, and planning adds the others."""

    rule_name: str
    kind: str  # such as "Deployment", or "file"
    resource: str  # such as "deployments.apps", or "file"
    name: str  # [NAMESPACE/]NAME, or a path
    field: str  # a JSON pointer, or the number of a line
    address: str  # as it is written there
    owner: str = ""  # what would write the old value again, such as "Helm"
    hosts: tuple[str, ...] = ()  # the hosts that have this file or mount
    new: str = ""  # empty if it is not known
    treatment: Treatment = "information"
    reason: str = ""  # why `objects: all` does not rewrite it

    @property
    def rule(self) -> Rule:
        """The entry in the table of rules."""
        return RULES_BY_NAME[self.rule_name]

    @property
    def span(self) -> Span:
        """The addresses that it stands for."""
        return span_of(self.address, self.rule.meaning == "filter")

    @property
    def is_object(self) -> bool:
        """Whether it is in the API, and not on a host."""
        return self.resource not in (FILE, MOUNT)

    @property
    def id(self) -> str:
        """The value for --allow-reference. All references in one object or file share it."""
        text = f"object:{self.resource}/{self.name}" if self.is_object else f"{self.resource}:{self.name}"
        return NOT_IN_ID.sub("_", text)

    @property
    def place(self) -> str:
        """The object or file, for messages."""
        return f"{self.kind} {self.name}"

    @property
    def list_field(self) -> str:
        """The field with * for its position, which can change. Example: /spec/egress/0/to/*/ipBlock/cidr."""
        if not self.is_object:
            return "-"
        indices = list(INDEX.finditer(self.field))
        fixed = indices[0].end() if len(indices) > 1 else 0
        return self.field[:fixed] + INDEX.sub("/*", self.field[fixed:])

    @property
    def commands(self) -> tuple[str, ...]:
        """The commands with which the user corrects it."""
        if not self.is_object:
            return ()
        namespace, _, name = self.name.rpartition("/")
        values = {
            "object": f"-n {namespace} {self.resource}/{name}" if namespace else f"{self.resource}/{name}",
            "name": name,
            "old_pattern": self.address.replace(".", "[.]"),
            "new": self.new,
        }
        return tuple(re.sub(r"\{(\w+)\}", lambda key: values[key[1]], command) for command in self.rule.commands)


@dataclass(frozen=True)
class Edit:
    """One change of one field. lib/references/edits.sh describes the actions."""

    phase: EditPhase
    action: Literal["add", "remove", "replace", "assign"]
    rule_name: str
    resource: str
    name: str
    field: str
    old: str
    new: str

    @property
    def rule(self) -> Rule:
        """The rule of the reference that it rewrites."""
        return RULES_BY_NAME[self.rule_name]

    @property
    def arguments(self) -> tuple[str, ...]:
        """The arguments of `edit_object` in the runbook."""
        return (self.action, self.resource, self.name, self.field, self.old, self.new)


@dataclass(frozen=True)
class References:
    """What a change does about references. change.json stores it."""

    found: tuple[Reference, ...] = ()
    edits: tuple[Edit, ...] = ()
    unchecked: tuple[str, ...] = ()  # what could not be searched, and why
    volumes: tuple[ClaimedVolume, ...] = ()  # those in `found` whose users are known

    def treated_as(self, treatment: Treatment) -> list[Reference]:
        """Return the references with this treatment."""
        return [reference for reference in self.found if reference.treatment == treatment]

    @property
    def installer_files(self) -> list[str]:
        """The paths from which an installer would restore an old address."""
        return sorted({reference.name for reference in self.found if reference.rule == INSTALLER_FILE})

    def edits_in(self, phase: str) -> list[Edit]:
        """Return the edits of one phase, in order."""
        return [edit for edit in self.edits if edit.phase == phase]

    @property
    def early_edits(self) -> list[Edit]:
        """The edits that a cut-over can begin before the pods start."""
        return [edit for edit in self.edits if edit.rule_name == "endpoint"] + self.moved_services

    @property
    def moved_services(self) -> list[Edit]:
        """The edits that give a LoadBalancer Service a new address."""
        return [edit for edit in self.edits if edit.action == "assign"]

    def services_in(self, pool: Edit) -> list[str]:
        """Return "NAME=ADDRESS" for each moved Service in the range that an edit adds to a pool, or removes."""
        if RULES_BY_NAME[pool.rule_name].rewrite != "pool":
            return []
        span = span_of(pool.new if pool.action == "add" else pool.old)
        pairs = ((edit.name, address) for edit in self.moved_services for address in (edit.old, edit.new))
        return [f"{name}={address}" for name, address in pairs if span_of(address).first in span]


@dataclass(frozen=True)
class ReferenceFacts:
    """What the search has found on one host. It has no mapping, so most of these addresses may not change."""

    candidates: tuple[Reference, ...] = ()
    searched: frozenset[str] = frozenset()  # "objects" and "files"
    unread: tuple[tuple[str, str], ...] = ()  # (resource, reason)


def parse_reference_facts(lines: FactLines) -> ReferenceFacts:
    """Read the lines of the search. A line that the search cannot have written is reported as unread."""
    candidates = []
    unread = list(lines.pairs("unsearched"))
    for rule_name, kind, resource, name, field, address, owner in lines.rows("reference", 7):
        candidate = Reference(rule_name, kind, resource, name, field, address, owner.strip("-"))
        if _is_valid(candidate):
            candidates.append(candidate)
        else:
            unread.append((NOT_IN_ID.sub("_", resource), "host.txt has a reference that this release cannot read"))
    return ReferenceFacts(tuple(candidates), frozenset(lines.values("searched")), tuple(dict.fromkeys(unread)))


def _is_valid(candidate: Reference) -> bool:
    try:
        span_of(candidate.address)
    except ValueError:
        return False
    words = [candidate.kind, candidate.resource, candidate.field, candidate.address]
    if candidate.is_object:
        words.append(candidate.name)
    is_printable = (candidate.name + candidate.owner).isprintable()
    return candidate.rule_name in RULES_BY_NAME and is_printable and all(map(PLAIN_WORD.fullmatch, words))
