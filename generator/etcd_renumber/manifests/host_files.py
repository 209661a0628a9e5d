"""Rewrites and verifies all manifests and service files of one host."""

from __future__ import annotations

from collections.abc import Mapping
from functools import lru_cache
from pathlib import PurePosixPath

from etcd_renumber.manifests.rewrite import rewrite_manifest, rewrite_unit_file
from etcd_renumber.manifests.static_pod import process_of_pod
from etcd_renumber.manifests.systemd_service import process_of_unit, unit_of
from etcd_renumber.manifests.verify import verify_manifest_file, verify_unit_file
from etcd_renumber.model.addresses import Address, renumber
from etcd_renumber.model.change import Facts, Manifest
from etcd_renumber.model.mapping import ControlPlaneNode, Member
from etcd_renumber.model.problem import Problem, Refused


def rewrite_host_files(facts: Facts, member: Member, moves: dict[Address, Address]) -> tuple[Manifest, ...]:
    """Return each manifest and service file of a host, before and after the change.

    etcd's files come first, then the others by name. Nothing changes on a member that keeps its address.

    Raises Refused with every file that fails verification, and if the member's name is a moving address.
    """
    # An API server without a local member must follow etcd even if its own address stays.
    own_moves = {} if member.stays and not isinstance(member, ControlPlaneNode) else moves
    problems = []
    if renumber(member.name, moves) != member.name:
        fact = f"the member name {member.name} is an IP address that changes"
        hint = (
            "this tool cannot make this change: a member's name is permanent, but rewriting the manifests would "
            "change it"
        )
        problems.append(Problem(fact, hint=hint, code="member-name-is-address"))
    pods = []
    for file, text in facts.manifests.items():
        pod, pod_problems = _rewrite_pod(file, text, tuple(own_moves.items()), str(facts.folder / "manifests" / file))
        pods.append(pod)
        problems += pod_problems
    service_files, service_problems = _rewrite_service(facts, own_moves)
    problems += service_problems
    if problems:
        raise Refused(*problems)
    pods.sort(key=lambda pod: (process_of_pod(pod.old).name != "etcd", pod.file != "etcd.yaml", pod.file))
    return (*service_files, *pods)


# Validation and planning both call this with the same arguments.
@lru_cache(maxsize=256)
def _rewrite_pod(
    file: str, old: str, moves: tuple[tuple[Address, Address], ...], place: str
) -> tuple[Manifest, tuple[Problem, ...]]:
    """Return one manifest before and after the change, and the problems that its verification finds."""
    new = rewrite_manifest(old, dict(moves))
    return Manifest(file, old, new), tuple(verify_manifest_file(old, new, dict(moves), place))


def _rewrite_service(facts: Facts, moves: Mapping[Address, Address]) -> tuple[list[Manifest], list[Problem]]:
    """Return the files of etcd's service before and after the change. The first file represents the process."""
    old = facts.unit_files
    unit = unit_of(old, str(facts.folder))[0] if old else None
    if unit is None:
        # etcd is a static pod, or loading the facts has already reported the problem.
        return [], []
    new = {name: rewrite_unit_file(text, moves) for name, text in old.items()}
    problems = [
        problem for name in old for problem in verify_unit_file(old[name], new[name], moves, str(facts.folder / name))
    ]
    before = process_of_unit(old)
    after = process_of_unit(new)
    if not problems and tuple(rewrite_unit_file(argument, moves) for argument in before.argv) != after.argv:
        hint = "on the host, write every address in full on one line, then collect the facts again"
        problems = [
            Problem(
                "the rewritten files would start etcd with settings that differ in more than the addresses",
                str(facts.folder),
                hint=hint,
                code="unit-rewrite-changes-process",
            )
        ]
    manifests = [Manifest(PurePosixPath(path).name, old[name], new[name], path) for name, path in unit.paths.items()]
    return manifests, problems
