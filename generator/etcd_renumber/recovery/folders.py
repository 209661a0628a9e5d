"""The folders of recoveries: writing the input of a new one, and finding those that are unfinished."""

from __future__ import annotations

import json
import os
from contextlib import suppress
from dataclasses import dataclass
from datetime import datetime, timezone
from pathlib import Path

from etcd_renumber.inputs import collect
from etcd_renumber.inputs.discovery import as_same_user
from etcd_renumber.inputs.mapping import FILE
from etcd_renumber.inputs.mapping_text import Draft, DraftAddress, DraftHost, mapping_text
from etcd_renumber.inputs.scaffold import write_new_files
from etcd_renumber.methods.recover import RECOVER
from etcd_renumber.model.addresses import Address
from etcd_renumber.model.checksums import digest_of, fingerprint
from etcd_renumber.model.mapping import Mapping, Member, Worker, from_json_data
from etcd_renumber.model.problem import refuse_os_errors
from etcd_renumber.phases.recovery import FINISH
from etcd_renumber.recovery.diagnosis import Diagnosis, NodeFinding
from etcd_renumber.recovery.hosts import RecoverySurvey

PREFIX = "recovery-"
KNOWN_HOSTS = "known_hosts"


@dataclass(frozen=True)
class Recovery:
    """A rendered change folder."""

    folder: Path
    digest: str
    mapping: Mapping
    ca_fingerprint: str
    # The number of the first step of the final checks. They change nothing.
    first_check: int
    last_step: int

    @property
    def known_hosts(self) -> Path:
        """The file with the hosts' keys, beside the mapping."""
        return self.folder.parents[1] / KNOWN_HOSTS

    @property
    def targets(self) -> dict[str, str]:
        """The SSH target of each node."""
        nodes: tuple[Member | Worker, ...] = (*self.mapping.members, *self.mapping.workers)
        return {node.name: node.ssh[0] if node.ssh else str(node.new) for node in nodes}

    @property
    def api_moves(self) -> dict[Address, Address]:
        """The present address for each former address of the API."""
        api = self.mapping.api_address
        return self.mapping.moves() | ({api.old: api.new} if api else {})


def write_input(parent: Path, diagnosis: Diagnosis) -> Path:
    """Write the mapping, the facts and the host keys to a new folder in `parent`, and return it. Raises Refused."""
    change = f"{PREFIX}{datetime.now(timezone.utc):%Y%m%d-%H%M%S}"
    while os.path.lexists(parent / change):
        change += "a"
    api = diagnosis.api_address
    draft = Draft(
        cluster=diagnosis.nodes[0].host.name,
        change=change,
        members=tuple(_draft_host_of(node) for node in diagnosis.nodes if node.host.is_member),
        workers=tuple(_draft_host_of(node) for node in diagnosis.nodes if not node.host.is_member),
        api_address=DraftAddress(api.old, api.new) if api else None,
        settings={"method": RECOVER.name, "objects": "kubeadm", "hosts_file": True},
    )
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
    checks = [int(step["line"]) for step in data["order"] if step["phase"] == FINISH.name]
    mapping = from_json_data(data["mapping"])
    return Recovery(folder, digest_of(text), mapping, data["ca_fingerprint"], min(checks), len(data["order"]))


def find_unfinished_recoveries(parent: Path, survey: RecoverySurvey, api_address: Address | None) -> list[Recovery]:
    """Return the recoveries of this cluster that have begun since the last one that ended, the oldest first."""
    ca = fingerprint(survey.members[0].files.get(collect.CA, b"").decode(errors="replace"))
    unfinished: list[Recovery] = []
    for folder in sorted(parent.glob(f"{PREFIX}*/out/*"), reverse=True):
        with suppress(OSError, ValueError, LookupError, TypeError):
            recovery = read_recovery(folder)
            # In a shared directory, somebody else could have put a run.sh there.
            if recovery.ca_fingerprint != ca or folder.parents[1].stat().st_uid not in _trusted_users():
                continue
            if _has_ended(recovery):
                break
            if _is_still_valid(recovery, survey, api_address):
                unfinished.insert(0, recovery)
    return unfinished


def _trusted_users() -> set[int]:
    """Return root, this user, and the user who ran sudo."""
    sudo_uid = os.environ.get("SUDO_UID", "") if os.geteuid() == 0 else ""
    return {0, os.geteuid(), int(sudo_uid) if sudo_uid.isdecimal() else 0}


def _has_ended(recovery: Recovery) -> bool:
    """Return whether its last step has passed, or a rollback has begun. Raises OSError if it has never run."""
    for line in (recovery.folder / "evidence" / recovery.digest / "run.jsonl").read_text(encoding="utf-8").splitlines():
        # A power failure can leave half a line.
        with suppress(ValueError):
            entry = json.loads(line)
            is_done = (entry["event"], entry["line"], entry["exit"]) == ("end", recovery.last_step, 0)
            if is_done or entry["event"].startswith("undo-"):
                return True
    return False


def _is_still_valid(recovery: Recovery, survey: RecoverySurvey, api_address: Address | None) -> bool:
    """Return whether an unfinished recovery can be continued.

    It cannot if an address has changed again, if the user has chosen another address, or if a further member was found.
    """
    mapping = recovery.mapping
    if api_address and (not mapping.api_address or mapping.api_address.new != api_address):
        return False
    new_addresses = {member.name: member.new for member in mapping.members}
    if any(member.name not in new_addresses for member in survey.members):
        return False
    new_addresses |= {worker.name: worker.new for worker in mapping.workers if worker.new}
    for host in survey.hosts:
        if host.name not in new_addresses:
            continue
        chosen = [address for address in survey.chosen if host.about.interface_of(address)]
        if not host.about.interface_of(new_addresses[host.name]) or (chosen and new_addresses[host.name] not in chosen):
            return False
    return True
