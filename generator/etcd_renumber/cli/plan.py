"""`etcd-renumber plan`: validates the input and prints the steps of the change."""

from __future__ import annotations

import shlex
from collections import Counter
from collections.abc import Sequence
from functools import partial
from itertools import groupby
from pathlib import Path

import typer

from etcd_renumber.cli.json_output import print_cluster_json, print_refusal_as_json, print_results_json
from etcd_renumber.cli.many_clusters import (
    ClusterResult,
    create_results,
    print_problem_table,
    reject_duplicate_names,
    run_for_each_cluster,
)
from etcd_renumber.cli.options import JobsOption, JsonOption, MappingsArgument, MethodOption
from etcd_renumber.cli.terminal import (
    MAX_WORKERS_SHOWN,
    escape_unprintable,
    format_count,
    format_table,
    print_problems,
    print_text,
)
from etcd_renumber.cli.validated_change import load_validated_change
from etcd_renumber.inputs.mapping import FILE
from etcd_renumber.methods.rolling import WRITE_PAUSE_DURATION
from etcd_renumber.model.change import Change, PlanStep
from etcd_renumber.model.endpoint_drivers import ENDPOINT_KINDS
from etcd_renumber.model.mapping import Member
from etcd_renumber.model.method import Action
from etcd_renumber.model.name_servers import affected_name_servers
from etcd_renumber.model.nodes import NETWORK_KINDS, Node
from etcd_renumber.model.problem import Problem
from etcd_renumber.model.quorum import describe_write_pause, quorum_and_tolerance_of
from etcd_renumber.render.node_values import workers_of
from etcd_renumber.render.page_cluster import nodes_by_kind


def plan_command(
    mappings: MappingsArgument, method: MethodOption = None, as_json: JsonOption = False, jobs: JobsOption = None
) -> None:
    """Check the input and show the steps of the change. Writes nothing."""
    if len(mappings) > 1:
        _plan_many_clusters(mappings, method, jobs, as_json)
        return
    with print_refusal_as_json(as_json):
        change, problems = load_validated_change(mappings[0], method)
    if as_json:
        print_cluster_json(problems, change)
        return
    print_problems(problems)
    print_text(format_plan(change))
    print_text(_format_problem_count(problems))
    print_text(_format_next_step(mappings, method))


def _plan_many_clusters(paths: Sequence[Path], method: str | None, jobs: int | None, as_json: bool) -> None:
    """Print one line for each cluster. Exit with status 2 if any cluster has an error."""
    results = run_for_each_cluster(partial(_plan_cluster, method), create_results(paths), jobs, "plan")
    results = reject_duplicate_names(results)
    has_errors = any(result.has_errors for result in results)
    if as_json:
        print_results_json(results)
    else:
        print_problem_table(results)
        print_text(format_table([_result_row(result) for result in results]))
        if not has_errors:
            print_text(_format_problem_count([problem for result in results for problem in result.problems]))
            print_text(_format_next_step([result.path for result in results], method))
    raise typer.Exit(2 if has_errors else 0)


def _plan_cluster(method: str | None, result: ClusterResult) -> ClusterResult:
    change, warnings = load_validated_change(result.path, method)
    return result.with_change(change, warnings)


def _result_row(result: ClusterResult) -> tuple[str, str, str]:
    summary = "has errors" if result.has_errors else result.summary
    return result.cluster or str(result.path), result.digest, summary


def _format_problem_count(problems: Sequence[Problem]) -> str:
    """Return how many problems of each severity were printed before the plan."""
    if not problems:
        return "no problems found"
    counts = Counter(problem.severity for problem in problems)
    parts = (format_count(counts[severity], severity) for severity in sorted(counts, reverse=True))
    return f"found {' and '.join(parts)}; see above"


def _format_next_step(mappings: Sequence[Path], method: str | None) -> str:
    """Return the command that renders the plan that was just shown."""
    arguments = [str(path.parent if path.name == FILE else path) for path in mappings]
    if method:
        arguments += ["--method", method]
    return f"next: etcd-renumber render {shlex.join(arguments)}"


def format_plan(change: Change) -> str:
    """Return the plan of one cluster: its addresses, its steps, the effect on quorum and its digest."""
    mapping = change.cluster.mapping
    sections = [f"{mapping.cluster}, {mapping.change}, method {mapping.method}: plan {change.digest}"]
    if mapping.moves_cluster:
        sections += [_format_nodes(change), _format_cluster_summary(change)]
    else:
        sections.append(_format_members(change))
    sections += [
        _format_address_command(change),
        format_steps(change),
        f"{_format_fault_tolerance(len(mapping.members))}\n{_format_availability(change)}",
        _format_systemd_services(change),
        f"digest {change.digest}",
    ]
    return "\n\n".join(section for section in sections if section)


def _format_members(change: Change) -> str:
    """Return a table with the old and the new address of each member."""
    rows = [("MEMBER", "OLD ADDRESS", "NEW ADDRESS")]
    for member in change.cluster.mapping.members:
        rows.append((member.name, str(member.old), _format_new_address(member, moves=not member.stays)))
    return format_table(rows)


def _format_nodes(change: Change) -> str:
    """Return a table with each server and the first workers. Workers that move come before those that stay."""
    servers = [change.cluster.nodes[name] for name in change.server_plans]
    workers = workers_of(change)
    shown_workers = sorted(workers, key=lambda node: not node.moves)[:MAX_WORKERS_SHOWN]
    rows = [("NODE", "ROLE", "OLD ADDRESS", "NEW ADDRESS")]
    for node in (*servers, *shown_workers):
        rows.append((node.name, change.roles_of(node.name).title, str(node.old), _format_new_address(node, node.moves)))
    if hidden_count := len(workers) - len(shown_workers):
        rows.append((f"({hidden_count} more)", "worker", "", ""))
    return format_table(rows)


def _format_new_address(host: Member | Node, moves: bool) -> str:
    if not moves:
        return "unchanged"
    return f"{host.new} (the host also keeps its old address)" if host.old_stays else str(host.new)


def _format_cluster_summary(change: Change) -> str:
    """Return a table with one row for each part of the cluster that a move of the whole cluster affects."""
    mapping = change.cluster.mapping
    titles = {"control plane node": "Control plane nodes:", "worker": "Workers:", "etcd host": "etcd hosts:"}
    rows = [(titles[kind], _format_move_count(nodes)) for kind, nodes in nodes_by_kind(change).items()]
    if api_address := mapping.api_address:
        rows.append(("API address:", f"{api_address.old} -> {api_address.new}"))
    for network in mapping.networks:
        gateway = f", gateway {network.gateway}" if network.gateway else ""
        rows.append(("Subnet:", f"{network.old} -> {network.new}{gateway}"))

    endpoints = _programs_in_use(change, *ENDPOINT_KINDS)
    if change.topology.external_endpoint:
        endpoints.append("external, changed manually")
    if endpoints:
        rows.append(("API endpoint:", ", ".join(endpoints)))

    if not mapping.recovers:
        nodes = change.cluster.nodes.values()
        for use in affected_name_servers(nodes, mapping):
            outcome = f"-> {use.new}" if use.new else "stays"
            rows.append(("Name server:", f"{use.old} {outcome} on {len(use.nodes)} of {len(nodes)} nodes"))
        if any(node.moves for node in nodes):
            rows.append(("Network plugin:", change.cluster.addons.plugin or "none"))
        if any(node.gains_address or node.loses_address for node in nodes):
            rows.append(("Host addresses:", _format_how_addresses_change(change)))
    return format_table(rows)


def _format_move_count(nodes: Sequence[Node]) -> str:
    return f"{sum(node.moves for node in nodes)} of {len(nodes)} move" if nodes else "none"


def _programs_in_use(change: Change, *kinds: str) -> list[str]:
    """Return those of the programs for which at least one node has a configuration file."""
    nodes = change.cluster.nodes.values()
    return [kind for kind in kinds if any(node.files_of(kind) for node in nodes)]


def _format_how_addresses_change(change: Change) -> str:
    if change.topology.automates_network:
        return f"changed by the runbook ({', '.join(_programs_in_use(change, *NETWORK_KINDS))})"
    return "changed by address_command" if change.cluster.mapping.address_command else "changed manually"


def _format_address_command(change: Change) -> str:
    """Return the command that run.sh uses to change addresses, or "" if the mapping has none."""
    command = change.cluster.mapping.address_command
    if not command:
        return ""
    return (
        f"address_command: {escape_unprintable(command)}\n"
        "run.sh runs this command for each address step, and appends: HOST add|remove|replace OLD NEW"
    )


def format_steps(change: Change) -> str:
    """Return the numbered steps of the plan. A batch is one row."""
    batches = groupby(change.order, key=lambda step: step.batch or step.line)
    rows = [_step_row(change, list(steps)) for _, steps in batches]
    number_width = max(4, *(len(numbers) for numbers, _, _ in rows))
    host_width = max(len(hosts) for _, hosts, _ in rows)
    return "\n".join(f"{numbers:>{number_width}}  {hosts:<{host_width}}  {text}" for numbers, hosts, text in rows)


def _step_row(change: Change, steps: Sequence[PlanStep]) -> tuple[str, str, str]:
    """Return the step numbers, the hosts and the text of one step, or of the steps of one batch."""
    first = steps[0]
    last = steps[-1]
    if len(steps) == 1:
        return str(first.line), first.host, first.text

    hosts = f"{first.host}, {last.host}" if len(steps) == 2 else f"{first.host} to {last.host} ({len(steps)} nodes)"
    text = first.text
    # The text of an address step contains the addresses of one host, so a batch gets a general text.
    if first.kind == "address" and isinstance(action := change.step(first), Action):
        text = action.summary.format(old="the old address", new="the new address")
    return f"{first.line}-{last.line}", hosts, text


def _format_fault_tolerance(member_count: int) -> str:
    """Return one sentence with the quorum of a cluster of this size and the number of failures that it tolerates."""
    majority, failures = quorum_and_tolerance_of(member_count)
    return (
        f"With {format_count(member_count, 'member')}, etcd needs {majority} for quorum "
        f"and tolerates {format_count(failures, 'failure')}."
    )


def _format_availability(change: Change) -> str:
    """Return how the change affects the availability of etcd.

    The time without writes depends on the election timeout of this cluster.
    """
    mapping = change.cluster.mapping
    if mapping.cuts_over:
        return change.method.describe_availability(len(mapping.members))
    if not mapping.moving_members:
        return "No member moves, so etcd does not restart."
    if change.topology.one_address_at_a_time:
        return "Each member is down from its `leave` until it has its new address and its `move` has run."
    text = change.method.describe_availability(len(mapping.members))
    return text.replace(
        WRITE_PAUSE_DURATION, describe_write_pause(WRITE_PAUSE_DURATION, change.cluster.election_timeouts)
    )


def _format_systemd_services(change: Change) -> str:
    """Return the service and the files that change for each host on which systemd runs etcd, or "" if there is none."""
    lines = []
    for name, manifests in change.manifests.items():
        etcd = change.cluster.facts[name].etcd
        if etcd and etcd.unit:
            paths = ", ".join(manifest.path for manifest in manifests if manifest.path and manifest.changes) or "none"
            lines.append(f"{name}: etcd runs as the systemd service {etcd.unit.name}; files that change: {paths}")
    return "\n".join(lines)
