"""Expands a method's order into the numbered steps of the plan."""

from __future__ import annotations

from collections.abc import Iterator

from etcd_renumber.model.change import Cluster, PlanStep
from etcd_renumber.model.endpoint_drivers import ENDPOINT_KINDS
from etcd_renumber.model.mapping import Mapping
from etcd_renumber.model.method import Hosts, InBatches, Method, Phase, Stage, Step
from etcd_renumber.model.name_servers import new_name_servers_of
from etcd_renumber.model.nodes import Node
from etcd_renumber.model.topology import Topology
from etcd_renumber.phases import addresses, manual
from etcd_renumber.planning.roles import control_plane_of
from etcd_renumber.planning.vip import has_vrrp_source

LARGEST_DEFAULT_BATCH = 10

# A step, and the hosts on which it may run at the same time.
Entry = tuple[tuple[str, ...], Step]


def order_of(cluster: Cluster, method: Method, topology: Topology) -> tuple[PlanStep, ...]:
    """Return every step of the plan, one for each host."""
    mapping = cluster.mapping
    entries: list[Entry] = []
    # The name of each stage, by the index of its first entry.
    stage_starts: dict[int, str] = {}
    for item in method.order:
        if isinstance(item, Stage):
            stage_starts[len(entries)] = item.name
        elif isinstance(item, InBatches):
            entries += _batch_by_batch(item, cluster, topology)
        elif isinstance(item, tuple):
            steps = [step for step in item if step.when(topology)]
            entries += _endpoint_last(list(_member_by_member(steps, cluster)), mapping)
        elif item.when(topology) and not _is_redundant(item, mapping, entries):
            entries += [((host,), item) for host in hosts_of(item.hosts, cluster)]

    lines: list[PlanStep] = []
    stage = ""
    for index, (hosts, step) in enumerate(entries):
        stage = stage_starts.get(index, stage)
        # A batch is identified by the number of its first step.
        batch = len(lines) + 1 if len(hosts) > 1 else 0
        for host in hosts:
            lines.append(_line(len(lines) + 1, batch, stage, host, step, cluster))
    return tuple(lines)


def hosts_of(hosts: Hosts, cluster: Cluster) -> list[str]:
    """Return the names of these hosts, in the order of the mapping."""
    mapping = cluster.mapping
    nodes = cluster.nodes.values()
    members = [member.name for member in mapping.members]
    moving = mapping.moving_members
    api_servers = [server.name for server in mapping.apiservers or ()]
    # If the API moves, the clients on every node must follow it.
    api_moves = bool(mapping.moves() or mapping.api_address)
    match hosts:
        case "all members":
            return members
        case "moving members":
            return [member.name for member in moving]
        case "members that gain an address":
            return [member.name for member in moving if not cluster.network(member.name).has_new_address]
        case "members that lose an address":
            return [member.name for member in moving if not member.old_stays]
        case "first member":
            return members[:1]
        case "all servers":
            return [server.name for server in mapping.servers]
        case "moving servers":
            return [server.name for server in mapping.servers if not server.stays]
        case "servers with new certificates":
            with_new_api_address = control_plane_of(cluster) if mapping.api_address else []
            return [
                server.name for server in mapping.servers if not server.stays or server.name in with_new_api_address
            ]
        case "first control plane node":
            return control_plane_of(cluster)[:1]
        case "workers":
            return [worker.name for worker in mapping.workers]
        case "api servers":
            return api_servers
        case "first api server":
            return api_servers[:1]
        case "all nodes":
            return [node.name for node in nodes]
        case "Kubernetes nodes":
            return [node.name for node in nodes if node.is_kubernetes_node]
        case "nodes that switch":
            return [node.name for node in nodes if _switches(node, api_moves)]
        case "nodes that gain an address":
            return [node.name for node in nodes if node.gains_address]
        case "nodes that lose an address":
            return [node.name for node in nodes if node.loses_address]
        case "nodes with a new gateway":
            return [node.name for node in nodes if node.new_gateway]
        case "nodes with a new name server":
            return [node.name for node in nodes if new_name_servers_of(node, mapping)]
        case "nodes with a load balancer or VIP":
            return [node.name for node in nodes if node.files_of(*ENDPOINT_KINDS)]
        case "nodes whose VRRP source moves":
            return [node.name for node in nodes if node.moves and has_vrrp_source(node)]


def _switches(node: Node, api_moves: bool) -> bool:
    if not node.is_kubernetes_node:
        return bool(node.files_of("hosts", "etcd-backup"))
    return api_moves or node.moves or bool(node.files_of("hosts"))


def _servers_in_order(mapping: Mapping) -> list[str]:
    """Return the members, with the other control plane nodes right after the first member that moves.

    Such a node's API server restarts with only the new addresses of etcd. Until then it uses the members that have
    not moved, and afterwards the first one, which does not stop again.
    """
    members = mapping.members
    count = members.index(mapping.moving_members[0]) + 1 if mapping.moving_members else 0
    return [server.name for server in (*members[:count], *mapping.control_plane, *members[count:])]


def _batch_by_batch(item: InBatches, cluster: Cluster, topology: Topology) -> Iterator[Entry]:
    """Yield all steps for one batch of nodes, then all steps for the next."""
    mapping = cluster.mapping
    steps = [(step, set(hosts_of(step.hosts, cluster))) for step in item.steps if step.when(topology)]
    involved = {host for _, hosts in steps for host in hosts}
    servers = [name for name in _servers_in_order(mapping) if name in involved]
    workers = [worker.name for worker in mapping.workers if worker.name in involved]

    if not item.disruptive:
        batches = _split(servers + workers, mapping.batch_size or LARGEST_DEFAULT_BATCH)
    elif item.workers_first(topology):
        batches = _split(workers, disruptive_batch_size(mapping)) + _split(servers, 1)
    else:
        batches = _split(servers, 1) + _split(workers, disruptive_batch_size(mapping))
    for batch in batches:
        for step, hosts in steps:
            if selected := tuple(host for host in batch if host in hosts):
                yield selected, step


def disruptive_batch_size(mapping: Mapping) -> int:
    """Return how many workers restart kubelet at once. The default is a quarter, so that most replicas stay Ready."""
    return mapping.batch_size or max(1, min(len(mapping.workers) // 4, LARGEST_DEFAULT_BATCH))


def _split(hosts: list[str], size: int) -> list[list[str]]:
    return [hosts[start : start + size] for start in range(0, len(hosts), size)]


def _member_by_member(steps: list[Step], cluster: Cluster) -> Iterator[Entry]:
    """Yield these steps for each member that moves. A worker goes with the member to which it connects."""
    for member in hosts_of("moving members", cluster):
        for step in steps:
            if step.hosts == "workers":
                yield from (((worker.name,), step) for worker in cluster.mapping.workers if worker.calls == member)
            elif member in hosts_of(step.hosts, cluster):
                yield (member,), step


def _is_redundant(step: Step, mapping: Mapping, earlier: list[Entry]) -> bool:
    """Return whether a once-per-cluster phase has already run, and no other member has moved since."""
    if step.hosts != "first member" or any(not member.stays for member in mapping.members[1:]):
        return False
    return ((mapping.members[0].name,), step) in earlier


def _endpoint_last(entries: list[Entry], mapping: Mapping) -> list[Entry]:
    """Postpone the removal of the endpoint's old address, which every kubelet uses until its own host has moved."""
    own = [entry for entry in entries if entry[0] == (mapping.endpoint,)]
    steps = [step for _, step in own]
    if addresses.REMOVE not in steps:
        return entries
    postponed = own[steps.index(manual.CHECK_REFERENCES) :]
    return [entry for entry in entries if entry not in postponed] + postponed


def _line(number: int, batch: int, stage: str, host: str, step: Step, cluster: Cluster) -> PlanStep:
    if isinstance(step, Phase):
        command = f"bash runbook.sh apply {step.name}{step.arguments}"
        text = f"manual step, checked by: {command}" if step.manual else command
        return PlanStep(
            number, host, "phase", step.name, text=text, command=command, manual=step.manual, batch=batch, stage=stage
        )
    node = cluster.nodes.get(host) or next(member for member in cluster.mapping.members if member.name == host)
    text = step.summary.format(old=node.old, new=node.new)
    return PlanStep(number, host, "address", action=step.name, text=text, batch=batch, stage=stage)
