"""The folders of recoveries: writing the input of a new one, and reading a rendered one."""

from __future__ import annotations

import json
import os
from contextlib import suppress
from dataclasses import dataclass, replace
from datetime import datetime, timezone
from pathlib import Path

from pydantic import TypeAdapter

from etcd_renumber.inputs import collect
from etcd_renumber.inputs.discovery import as_same_user
from etcd_renumber.inputs.mapping import FILE
from etcd_renumber.inputs.mapping_text import Draft, DraftAddress, DraftHost, mapping_text
from etcd_renumber.inputs.scaffold import write_new_files
from etcd_renumber.methods.recover import RECOVER
from etcd_renumber.model.addresses import Address
from etcd_renumber.model.checksums import digest_of
from etcd_renumber.model.mapping import Mapping, from_json_data
from etcd_renumber.model.problem import refuse_os_errors
from etcd_renumber.model.references import References
from etcd_renumber.phases import webhooks
from etcd_renumber.phases.recovery import FINISH
from etcd_renumber.recovery.diagnosis import Diagnosis, NodeFinding

PREFIX = "recovery-"
KNOWN_HOSTS = "known_hosts"


@dataclass(frozen=True)
class Recovery:
    """A rendered change folder."""

    folder: Path
    digest: str
    mapping: Mapping
    ca_fingerprint: str
    # The number of the first step of the final checks, which need the pod network of all nodes.
    first_check: int
    # The phase of each step, in order.
    phases: tuple[str, ...]
    # The IDs of the objects that it edits.
    rewritten_ids: frozenset[str] = frozenset()
    # The run.sh of release 0.4.0 has no stages, no log, and no options for its output.
    has_stages: bool = True

    @property
    def log(self) -> Path:
        """The file with the hosts' output."""
        return self.folder / "evidence" / self.digest / "trace.log"

    @property
    def last_step(self) -> int:
        """The number of the last step."""
        return len(self.phases)

    @property
    def known_hosts(self) -> Path:
        """The file with the hosts' keys, beside the mapping."""
        return self.folder.parents[1] / KNOWN_HOSTS

    @property
    def targets(self) -> dict[str, str]:
        """The SSH target of each node."""
        return {node.name: node.ssh[0] if node.ssh else str(node.new) for node in self.mapping.nodes}

    @property
    def new_addresses(self) -> dict[str, Address]:
        """The address of each node after the recovery."""
        return {node.name: node.new for node in self.mapping.nodes if node.new}

    @property
    def api_moves(self) -> dict[Address, Address]:
        """The present address for each former address of the API."""
        api = self.mapping.api_address
        return self.mapping.moves() | ({api.old: api.new} if api else {})


@dataclass(frozen=True)
class RunEvent:
    """A line of run.jsonl."""

    name: str
    step: int
    exit_status: int


def write_input(parent: Path, diagnosis: Diagnosis, for_objects: Mapping | None = None) -> Path:
    """Write the mapping, the facts and the host keys to a new folder in `parent`, and return it. Raises Refused.

    With `for_objects`, the change rewrites API objects, and takes its subnets and accepted references from there.
    """
    change = f"{PREFIX}{datetime.now(timezone.utc):%Y%m%d-%H%M%S}"
    while os.path.lexists(parent / change):
        change += "a"
    api = diagnosis.api_address
    draft = Draft(
        cluster=diagnosis.nodes[0].host.name,
        change=change,
        members=tuple(_draft_host_of(node) for node in diagnosis.nodes if node.host.is_member),
        control_plane=tuple(
            _draft_host_of(node) for node in diagnosis.nodes if node.host.roles.server and not node.host.is_member
        ),
        workers=tuple(_draft_host_of(node) for node in diagnosis.nodes if not node.host.roles.server),
        api_address=DraftAddress(api.old, api.new) if api else None,
        settings={"method": RECOVER.name, "objects": "kubeadm", "hosts_file": True},
    )
    if for_objects:
        settings = {**draft.settings, "objects": for_objects.objects}
        if for_objects.allow_references:
            settings["allow_references"] = for_objects.allow_references
        draft = replace(draft, settings=settings, networks=for_objects.networks)
    write_new_files(
        parent / change, {FILE: mapping_text(draft).encode(), KNOWN_HOSTS: _format_known_hosts(diagnosis).encode()}
    )
    for node in diagnosis.nodes:
        with refuse_os_errors(parent / change):
            collect.write(parent / change / "facts" / node.host.name, node.host.files)
    return parent / change


def _draft_host_of(node: NodeFinding) -> DraftHost:
    old, *earlier = node.former or [node.address]
    return DraftHost(node.host.name, old, node.address, _ssh_target_of(node), earlier=tuple(earlier))


def _ssh_target_of(node: NodeFinding) -> str:
    """Return the SSH target of a node. It is never a VIP, because a VIP can move to another host at any time."""
    host = node.host
    if host.target == collect.THIS_MACHINE:
        return str(node.address)
    is_at_vip = any(str(vip) == host.about.reached for vip, _ in host.about.vips)
    return as_same_user(host.target, node.address) if is_at_vip else host.target


def _format_known_hosts(diagnosis: Diagnosis) -> str:
    """Return a known_hosts file with each host's keys under its new target.

    The hosts have sent their keys over a connection that ssh has verified.
    """
    lines = []
    for node in diagnosis.nodes:
        name = _ssh_target_of(node).rpartition("@")[2]
        lines += [f"{name},[{name}]:* {key}\n" for key in node.host.about.state.ssh_keys]
    return "".join(lines)


def read_recovery(folder: Path) -> Recovery:
    """Read a change folder. Raises OSError, ValueError, LookupError or TypeError if it is not that of a recovery."""
    text = (folder / "change.json").read_text(encoding="utf-8")
    data = json.loads(text)
    phases = tuple(step["phase"] for step in data["order"])
    has_stages = "stage" in data["order"][0]
    mapping = from_json_data(data["mapping"])
    if mapping.recovers_objects:
        references = TypeAdapter(References).validate_python(data["references"])
        ids = frozenset(reference.id for reference in references.treated_as("rewritten"))
        # It has no final checks.
        return Recovery(
            folder, digest_of(text), mapping, data["ca_fingerprint"], len(phases) + 1, phases, ids, has_stages
        )
    # A folder of release 0.4.0 has no steps for webhooks.
    first_check = phases.index(webhooks.RESTORE.name if webhooks.RESTORE.name in phases else FINISH.name) + 1
    return Recovery(
        folder, digest_of(text), mapping, data["ca_fingerprint"], first_check, phases, has_stages=has_stages
    )


def read_events(recovery: Recovery) -> list[RunEvent]:
    """Return the events that run.sh has logged. Raises OSError, also if it has never run."""
    events = []
    for line in (recovery.folder / "evidence" / recovery.digest / "run.jsonl").read_bytes().splitlines():
        # A power failure can leave half a line.
        with suppress(ValueError, LookupError, TypeError):
            entry = json.loads(line)
            events.append(RunEvent(str(entry["event"]), entry["line"], entry["exit"]))
    return events
