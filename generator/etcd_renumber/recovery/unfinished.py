"""Finds the recoveries that have begun and have not ended.

Only change.json and the log are read. A folder of any release is continued with its own scripts.
"""

from __future__ import annotations

import os
from collections.abc import Collection, Iterator
from contextlib import suppress
from dataclasses import dataclass, replace
from pathlib import Path

from etcd_renumber.inputs import collect
from etcd_renumber.model.addresses import Address
from etcd_renumber.model.checksums import fingerprint
from etcd_renumber.model.mapping import Mapping
from etcd_renumber.model.problem import Problem
from etcd_renumber.recovery.endpoint import find_api_address_move
from etcd_renumber.recovery.folders import PREFIX, Recovery, RunEvent, read_events, read_recovery
from etcd_renumber.recovery.history import History
from etcd_renumber.recovery.hosts import RecoverySurvey

ABANDON_HINT = "To abandon it, move it to another directory"


@dataclass(frozen=True)
class UnfinishedRecoveries:
    """The recoveries that can be continued, the oldest first, and a problem for each of the others.

    A problem is an error if the folder may still have steps that the cluster needs.
    """

    recoveries: tuple[Recovery, ...]
    problems: tuple[Problem, ...]


def find_unfinished_recoveries(
    parent: Path, survey: RecoverySurvey, api_address: Address | None, of_objects: bool = False
) -> UnfinishedRecoveries:
    """Return the recoveries of this cluster that have begun since the last one that ended. Raises Refused.

    Only those of one kind count: those that repair nodes, or those that rewrite objects.
    """
    ca = _ca_fingerprint(survey)
    recoveries: list[Recovery] = []
    problems = []
    for directory in sorted(parent.glob(f"{PREFIX}*"), reverse=True):
        try:
            recovery = _read_begun_recovery(directory)
            if recovery is None or recovery.ca_fingerprint != ca or recovery.mapping.recovers_objects != of_objects:
                continue
            has_ended = _has_ended(recovery)
            # In a shared directory, somebody else could have put a run.sh there.
            is_trusted = directory.stat().st_uid in _trusted_users()
        except (OSError, ValueError, LookupError, TypeError) as error:
            message = f"this recovery may be unfinished, but it cannot be read: {error}"
            hint = f"restore its files, or run this command as their owner. {ABANDON_HINT}"
            problems.append(Problem(message, str(directory), hint=hint, code="recovery-unreadable"))
            continue
        if has_ended:
            if is_trusted:
                break
        elif not is_trusted:
            problems.append(unfinished_error(recovery, "run this command as the owner of that folder"))
        elif reason := _why_outdated(recovery.mapping, survey, api_address):
            problems.append(not_continued_warning(recovery, reason))
        else:
            recoveries.insert(0, recovery)
    return UnfinishedRecoveries(tuple(recoveries), tuple(problems))


def find_begun_recoveries(parent: Path, survey: RecoverySurvey) -> Iterator[Recovery]:
    """Yield every trusted recovery of this cluster that has begun, whether or not it has ended."""
    for directory in sorted(parent.glob(f"{PREFIX}*")):
        # find_unfinished_recoveries reports a folder that cannot be read.
        with suppress(OSError, ValueError, LookupError, TypeError):
            recovery = _read_begun_recovery(directory)
            is_trusted = directory.stat().st_uid in _trusted_users()
            if recovery and is_trusted and recovery.ca_fingerprint == _ca_fingerprint(survey):
                yield recovery


def _ca_fingerprint(survey: RecoverySurvey) -> str:
    return fingerprint(survey.members[0].files.get(collect.CA, b"").decode(errors="replace"))


def unfinished_error(recovery: Recovery, advice: str) -> Problem:
    """Return the error for a recovery that only another run of the command can continue."""
    hint = f"to continue it, {advice}. {ABANDON_HINT}"
    return Problem("this recovery is unfinished", str(recovery.folder), hint=hint, code="recovery-unfinished")


def not_continued_warning(recovery: Recovery, reason: str) -> Problem:
    """Return the warning for a recovery that no longer fits the cluster."""
    message = f"this unfinished recovery is not continued, because {reason}"
    return Problem(message, str(recovery.folder), severity="warning", code="recovery-not-continued")


def contradicts_options(rewrite: Recovery, stated: History, allowed: Collection[str]) -> bool:
    """Return whether it would edit an object that the user now accepts, or use another value than that of --moved."""
    mapping = rewrite.mapping
    subnets = {(network.old, network.new) for network in mapping.networks}
    return (
        not rewrite.rewritten_ids.isdisjoint(allowed)
        or any(mapping.all_moves().get(old, new) != new for old, new in stated.moves.items())
        or any((network.old, network.new) not in subnets for network in stated.networks)
    )


def _read_begun_recovery(directory: Path) -> Recovery | None:
    """Return the recovery in this directory, or None if run.sh has never run a step of it."""
    for folder in _list_directory(directory / "out"):
        if any(path / "run.jsonl" in _list_directory(path) for path in _list_directory(folder / "evidence")):
            return read_recovery(folder)
    return None


def _list_directory(path: Path) -> list[Path]:
    """Return the entries of a directory, if it exists. Unlike a glob, this raises OSError if it cannot be read."""
    try:
        return sorted(path.iterdir())
    except (FileNotFoundError, NotADirectoryError):
        return []


def _trusted_users() -> set[int]:
    """Return root, this user, and the user who ran sudo."""
    sudo_uid = os.environ.get("SUDO_UID", "") if os.geteuid() == 0 else ""
    return {0, os.geteuid(), int(sudo_uid) if sudo_uid.isdecimal() else 0}


def _has_ended(recovery: Recovery) -> bool:
    """Return whether its last step has passed, or a rollback has begun."""
    events = read_events(recovery)
    return RunEvent("end", recovery.last_step, 0) in events or any(event.name.startswith("undo-") for event in events)


def _why_outdated(mapping: Mapping, survey: RecoverySurvey, api_address: Address | None) -> str:
    """Return why a recovery with this mapping cannot be continued, or an empty string."""
    new_addresses = {server.name: server.new for server in mapping.servers}
    for member in survey.members:
        if member.name not in new_addresses:
            return f"it lacks the member {member.name}"
    # Without the API, the recovery may be waiting for exactly this node.
    for host in survey.control_plane if survey.api.nodes is None else ():
        if host.name not in new_addresses:
            return f"it lacks the control plane node {host.name}"
    new_addresses |= {worker.name: worker.new for worker in mapping.workers if worker.new}
    for host in survey.hosts:
        if host.name not in new_addresses:
            continue
        new = new_addresses[host.name]
        if not host.about.interface_of(new):
            return f"{host.name} no longer has {new}"
        if new not in survey.chosen and any(host.about.interface_of(address) for address in survey.chosen):
            return f"--address gives {host.name} another address than {new}"
    survey = replace(survey, chosen=frozenset(new_addresses.values()))
    if api_address and not _leads_to_api_address(mapping, survey, api_address):
        return f"it does not move the API to {api_address}"
    return ""


def _leads_to_api_address(mapping: Mapping, survey: RecoverySurvey, api_address: Address) -> bool:
    """Return whether the mapping moves the API to this address, or the API already has it."""
    if mapping.api_address:
        return mapping.api_address.new == api_address
    node_addresses = {address for node in mapping.nodes for address in (node.old, node.new, *node.earlier) if address}
    return find_api_address_move(survey, node_addresses, api_address) is None
