"""Checks that a change can update each load balancer and VIP manager that runs on a node."""

from __future__ import annotations

from collections.abc import Iterator
from dataclasses import replace

from etcd_renumber.model.addresses import Address
from etcd_renumber.model.change import Cluster
from etcd_renumber.model.host_facts import HostFacts
from etcd_renumber.model.mapping import Mapping
from etcd_renumber.model.nodes import Node
from etcd_renumber.model.problem import Problem, Severity
from etcd_renumber.planning.nodes import host_facts_of, nodes_of
from etcd_renumber.validation.entries import format_list, host_facts_path
from etcd_renumber.validation.hosts import hosts_entries

# Each message follows the name of the program.
LIMITS = {
    "cannot-reload": Problem(
        "cannot be reloaded, because it is not a systemd service and has no master process",
        hint="start it with the option -W, then collect the facts again",
        code="cannot-reload",
    ),
    "cannot-check": Problem(
        "is too old to check a file before it loads it",
        hint="in a move, each phase that changes its files needs --confirm",
        severity="warning",
        code="not-checked",
    ),
    "own-hosts-file": Problem(
        "finds its backends in a container's /etc/hosts that is read-only, or differs from that of the host",
        hint="write addresses instead of names into its configuration, then collect the facts again",
        code="endpoint-not-editable",
    ),
    "needs-ipvsadm": Problem(
        "leaves its former backends in the kernel, and ipvsadm is not installed",
        hint="install it, then collect the facts again",
        code="program-missing",
    ),
}


def check_endpoint_programs(cluster: Cluster) -> Iterator[Problem]:
    """Yield each problem once, with all hosts that have it."""
    mapping = cluster.mapping
    nodes = nodes_of(cluster) if mapping.moves_cluster else {}
    moving = frozenset(mapping.all_moves())
    hosts: dict[Problem, list[str]] = {}
    for name, about in host_facts_of(cluster).items():
        for problem in _check_host(mapping, moving, nodes.get(name), about):
            hosts.setdefault(problem, []).append(name)
    # A cluster that is down must not wait, and a move of the members alone leaves these programs to the user.
    can_refuse = mapping.moves_cluster and not mapping.recovers
    for problem, names in hosts.items():
        yield Problem(
            f"on {format_list(names)}, {problem.fact}",
            host_facts_path(mapping, names[0]),
            names[0],
            problem.hint,
            problem.severity if can_refuse else "warning",
            code=problem.code,
        )


def _check_host(mapping: Mapping, moving: frozenset[Address], node: Node | None, about: HostFacts) -> Iterator[Problem]:
    yield from _check_unknown_programs(mapping, moving, about)
    yield from _check_names(mapping, moving, about)
    if node is None:
        return
    for kind, limit in about.endpoint.limits:
        if limit in LIMITS and node.files_of(kind):
            yield replace(LIMITS[limit], fact=f"{kind} {LIMITS[limit].fact}")
    # A repair only replaces addresses, which works in every file.
    if not mapping.repairs:
        yield from _check_obstacles(mapping, moving, node, about)
    if not mapping.recovers:
        yield from _check_other_files(mapping, about)


def _check_unknown_programs(mapping: Mapping, moving: frozenset[Address], about: HostFacts) -> Iterator[Problem]:
    for program in about.endpoint.unknown:
        name = f"{program.kind} ({program.place})"
        accepting_id = f"balancer:{program.kind}"
        hint = "replace the old addresses in it yourself, and restart it"
        if used := sorted(map(str, program.addresses & moving)):
            fact = f"{name} uses {format_list(used)}, and the runbook cannot edit its configuration"
            if mapping.moves_cluster and not mapping.recovers:
                deadline = "cluster" if mapping.cuts_over else "test-paths"
                hint = (
                    "run it on the host's network with a file of the host, then collect the facts again. To update "
                    f"it yourself before `{deadline}`, add {accepting_id} to `allow_references`"
                )
            severity: Severity = "warning" if accepting_id in mapping.allow_references else "error"
            yield Problem(fact, hint=hint, severity=severity, code="endpoint-not-editable")
        elif not program.is_read:
            fact = f"the configuration of {name} was not found, so no step updates it"
            hint = f"if it serves the API, {hint}"
            yield Problem(fact, hint=hint, severity="warning", code="endpoint-not-understood")


def _check_names(mapping: Mapping, moving: frozenset[Address], about: HostFacts) -> Iterator[Problem]:
    if not about.endpoint.names:
        return
    if unresolved := [f"{entry.name} in {entry.path}" for entry in about.endpoint.names if not entry.addresses]:
        fact = f"the address of {format_list(unresolved)} is unknown"
        hint = (
            "if it is that of a node, make the name resolve, or write the address there. Then collect the facts again"
        )
        yield Problem(fact, hint=hint, severity="warning", code="endpoint-not-understood")

    affected = [entry for entry in about.endpoint.names if entry.addresses & moving]
    rewritten: set[str] = set()
    if mapping.moves_cluster and mapping.hosts_file:
        rewritten.update(*hosts_entries(about).values())
    if manual := [entry.name for entry in affected if entry.name.lower() not in rewritten]:
        fact = f"a load balancer uses names that lead to old addresses, and no step changes them: {format_list(manual)}"
        yield Problem(fact, hint=_hint_for_names(mapping), severity="warning", code="backend-name-not-updated")
    for entry in affected:
        if entry.role == "listener" and mapping.moves_cluster and not mapping.repairs:
            yield _unsupported_file(
                entry.path, f"it listens on the name {entry.name}, which cannot have both addresses"
            )


def _hint_for_names(mapping: Mapping) -> str:
    if mapping.recovers:
        return "change them in DNS now. If you do so after the repair, also reload the load balancer"
    if mapping.cuts_over:
        return "change them in DNS while the nodes are shut down"
    if mapping.moves_cluster:
        return "change them in DNS or /etc/hosts after `test-paths`. `check-references` does not pass before that"
    return "change them in DNS or /etc/hosts, and reload the load balancer, before the old addresses are removed"


def _check_other_files(mapping: Mapping, about: HostFacts) -> Iterator[Problem]:
    moves = mapping.moves()
    found = about.endpoint.other_files
    for path in sorted({path for path, old in found if old in moves and (path, moves[old]) not in found}):
        if f"balancer:{path}" not in mapping.allow_references:
            fact = f"{path} has an old address of the control plane, and no step rewrites it"
            hint = (
                "`preflight` stops if that is a backend for the API. Add the new address beside it. If no program "
                "reads the file, add .bak to its name"
            )
            yield Problem(fact, hint=hint, severity="warning", code="balancer-file-not-rewritten")


def _check_obstacles(mapping: Mapping, moving: frozenset[Address], node: Node, about: HostFacts) -> Iterator[Problem]:
    edited = {file.path for file in node.files}
    for obstacle in about.endpoint.obstacles:
        applies = {
            "always": True,
            "moves": not obstacle.addresses.isdisjoint(moving),
            "vip": mapping.api_address is not None and mapping.api_address.old in obstacle.addresses,
        }
        if obstacle.path in edited and applies.get(obstacle.condition):
            yield _unsupported_file(obstacle.path, obstacle.reason)


def _unsupported_file(path: str, reason: str) -> Problem:
    hint = "change that, and reload the program. Then collect the facts again"
    return Problem(f"{path} cannot be rewritten: {reason}", hint=hint, code="unsupported-endpoint-file")
