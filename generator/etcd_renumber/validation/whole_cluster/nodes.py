"""Checks that every node is in the mapping, has facts, and matches its entry."""

from __future__ import annotations

from collections.abc import Iterator

from etcd_renumber.model.addresses import ssh_targets
from etcd_renumber.model.fact_lines import address_or_none
from etcd_renumber.model.problem import Problem
from etcd_renumber.planning.host_layout import api_flags
from etcd_renumber.planning.nodes import host_facts_of
from etcd_renumber.planning.roles import control_plane_of
from etcd_renumber.validation.entries import RECOVER, format_list, host_facts_path, location_of
from etcd_renumber.validation.hosts import is_outdated
from etcd_renumber.validation.whole_cluster.survey import NodeSurvey


def check_nodes(survey: NodeSurvey) -> Iterator[Problem]:
    """Yield one problem of each kind, for all nodes that have it. validation/hosts.py has more checks for members."""
    yield from _check_missing_facts(survey)
    yield from _check_failed_queries(survey)
    yield from _check_node_objects(survey)
    yield from _check_worker_facts(survey)
    yield from _check_addresses_on_hosts(survey)
    yield from _check_listeners(survey)


def _collect_hint(survey: NodeSurvey) -> str:
    return f"run `etcd-renumber collect {survey.mapping.facts.parent}`"


def _check_missing_facts(survey: NodeSurvey) -> Iterator[Problem]:
    mapping = survey.mapping
    facts = host_facts_of(survey.cluster)
    hint = f"{_collect_hint(survey)}. A move of the whole cluster needs the network and the files of every node"
    if names := [node.name for node in survey.nodes if node.name not in facts]:
        fact = f"there is no host.txt in the facts of {format_list(names)}"
        yield Problem(fact, host_facts_path(mapping, names[0]), names[0], hint, code="host-facts-missing")
    if names := [name for name, about in facts.items() if not about.role]:
        fact = f"the facts of {format_list(names)} are incomplete, or were collected by an older release"
        yield Problem(fact, host_facts_path(mapping, names[0]), names[0], hint, code="host-facts-incomplete")


def _check_failed_queries(survey: NodeSurvey) -> Iterator[Problem]:
    """Report API queries that failed. They must not be mistaken for a cluster without a network plugin or workers."""
    control_plane = control_plane_of(survey.cluster)
    names = [node.name for node, _ in survey.hosts if node.name in control_plane]
    if not names:
        return
    api = survey.api
    place = host_facts_path(survey.mapping, names[0])
    hint = f"check that the API works with /etc/kubernetes/admin.conf there, then {_collect_hint(survey)}"
    needed = {"the Nodes": api.nodes, "the DaemonSets": api.daemon_sets, "kube-proxy's ConfigMap": api.kube_proxy}
    if failed := [name for name, result in needed.items() if result is None]:
        fact = f"no host could read {', '.join(failed)} from the API when the facts were collected"
        yield Problem(fact, place, names[0], hint, code="cluster-facts-missing")
    elif not any(node.moves for node in survey.nodes):
        return
    elif api.rook_on_host_network is None:
        fact = "no host could list the pods, so Rook and pods that use their node's address were not checked"
        yield Problem(fact, place, names[0], hint, "warning", code="pods-not-checked")
    elif api.pods_with_node_address is None:
        fact = "pods that use their node's address were not listed. `collect` skips that query in a large cluster"
        hint = "look for pods that read `status.hostIP`, or `status.podIP` on the host network. Restart them afterwards"
        yield Problem(fact, place, names[0], hint, "warning", code="pods-not-checked")


def _check_node_objects(survey: NodeSurvey) -> Iterator[Problem]:
    mapping = survey.mapping
    api_nodes = survey.api.nodes
    if api_nodes is None:
        return
    where = location_of(mapping, "workers" if mapping.workers else "members")
    named = {node.node_name for node in survey.nodes} | {worker.name for worker in mapping.workers}
    unlisted = [node for node in api_nodes if node.name not in named]
    if names := [node.name for node in unlisted if node.system == "linux"]:
        fact = f"the cluster has Nodes that are not in the mapping: {format_list(names)}"
        hint = (
            "add each to the mapping, with `stays: true` if it keeps its address, and collect the facts again. If a "
            "node is permanently gone, delete its Node"
        )
        yield Problem(fact, *where, hint, code="node-not-in-mapping")
    if names := [node.name for node in api_nodes if node.system != "linux"]:
        fact = f"the runbook cannot run on these Nodes, which do not run Linux: {format_list(names)}"
        hint = "remove them from the cluster before the change, and join them again afterwards"
        yield Problem(fact, *where, hint, code="node-not-linux")
    existing = {node.name for node in api_nodes}
    if names := [worker.name for worker in mapping.workers if worker.name not in existing]:
        fact = f"the cluster has no Node for these workers: {format_list(names)}"
        hint = "use the names that `kubectl get nodes` shows, or remove the entries"
        yield Problem(fact, *where, hint, code="worker-not-in-cluster")
    if names := [node.name for node in api_nodes if not node.is_ready]:
        fact = f"these Nodes were not Ready when the facts were collected: {format_list(names)}"
        hint = "repair them first, or delete them. The change stops at a node whose kubelet does not work"
        yield Problem(fact, *where, hint, "warning", code="node-not-ready")


def _check_worker_facts(survey: NodeSurvey) -> Iterator[Problem]:
    mapping = survey.mapping
    workers = [(node, about) for node, about in survey.hosts if node.name not in survey.cluster.facts]
    if mismatched := [
        (node.name, about.node_name) for node, about in workers if about.node_name not in ("", node.name)
    ]:
        details = format_list(f"{node_name} for {name}" for name, node_name in mismatched)
        fact = f"the facts show another Node name: {details}"
        hint = "use the Node's name in the mapping, or correct `ssh:` if the facts came from the wrong host"
        yield Problem(
            fact, host_facts_path(mapping, mismatched[0][0]), mismatched[0][0], hint, code="worker-name-mismatch"
        )
    if names := [node.name for node, about in workers if about.role != "worker"]:
        fact = f"these workers run etcd or kube-apiserver: {format_list(names)}"
        hint = "list each under `members` if it runs etcd, and otherwise under `control_plane`"
        yield Problem(fact, host_facts_path(mapping, names[0]), names[0], hint, code="worker-is-control-plane")
    if names := [node.name for node, about in workers if is_outdated(about)]:
        fact = f"the facts of {format_list(names)} are more than a day old"
        hint = "collect them again: `preflight` fails if the host has changed since then"
        yield Problem(fact, host_facts_path(mapping, names[0]), names[0], hint, "warning", code="facts-outdated")
    ssh = {worker.name: worker.ssh for worker in mapping.workers}
    if names := [
        node.name
        for node, about in workers
        if node.loses_address
        and about.reached == str(node.old)
        and len(ssh_targets(ssh[node.name], str(node.old), str(node.new))) == 1
    ]:
        fact = f"SSH to {format_list(names)} connects to the old address, which will be removed"
        hint = (
            "run.sh will lose access unless the name in `ssh:` is updated. Write `ssh: [USER@NAME, USER@NEW-ADDRESS]`"
        )
        yield Problem(fact, host_facts_path(mapping, names[0]), names[0], hint, "warning", code="ssh-uses-old-address")


def _check_addresses_on_hosts(survey: NodeSurvey) -> Iterator[Problem]:
    mapping = survey.mapping
    lacking = [(node, about) for node, about in survey.hosts if all(own.ip != node.old for own, _ in about.addresses)]
    if moved := [node for node, about in lacking if about.interface_of(node.new)]:
        fact = f"the old address is no longer configured on {format_list(node.name for node in moved)}"
        hint = (
            f"use {RECOVER}, which repairs members and workers that have already moved. A planned move of the whole "
            "cluster needs the old addresses until the end"
        )
        yield Problem(
            fact, host_facts_path(mapping, moved[0].name), moved[0].name, hint, code="old-address-already-removed"
        )
    if mismatched := [node for node, about in lacking if not about.interface_of(node.new)]:
        details = format_list(f"{node.name} ({node.old})" for node in mismatched)
        fact = f"these hosts do not have their old address: {details}"
        hint = "correct the addresses in the mapping, or correct `ssh:` if the facts came from the wrong host"
        yield Problem(
            fact, host_facts_path(mapping, mismatched[0].name), mismatched[0].name, hint, code="host-address-mismatch"
        )

    # The old address of another entry is a chain, which addresses.py reports.
    old_addresses = {node.old for node in survey.nodes} | survey.departing
    owners = {node.new: node.name for node in survey.nodes if node.new not in old_addresses}
    taken = []
    for node, about in survey.hosts:
        uses = {route.gateway: f"the gateway of {node.name}" for route in about.default_routes}
        uses |= {own.ip: f"on {node.name}" for own, _ in about.addresses if own.ip != node.new}
        uses |= {vip: f"a VIP of {node.name}" for vip, _ in about.vips}
        taken += [(owners[address], address, use) for address, use in uses.items() if address in owners]
    if taken:
        fact = (
            f"new addresses are in use: {format_list(f'{address} for {name} is {use}' for name, address, use in taken)}"
        )
        yield Problem(
            fact, host_facts_path(mapping, taken[0][0]), taken[0][0], "choose other addresses", code="address-in-use"
        )


def _check_listeners(survey: NodeSurvey) -> Iterator[Problem]:
    """Report programs that listen only on the old address.

    Clients switch to a node's new address before its API server restarts, so that must listen on all addresses.
    kubelet's clients follow the Node's address, which changes in the same restart as kubelet's listener.
    """
    cluster = survey.cluster
    if names := [
        member.name
        for member in survey.mapping.servers
        if not member.stays
        and address_or_none(api_flags(cluster.facts[member.name]).get("bind-address", "")) == member.old
    ]:
        fact = f"kube-apiserver on {format_list(names)} listens only on its old address, because of --bind-address"
        hint = (
            "this is not supported yet. On one host at a time, remove the flag from kube-apiserver.yaml, and wait "
            "until the API server is ready. If a load balancer on that host uses the same port, give it another "
            "port first. Then collect the facts again"
        )
        place = str(cluster.facts[names[0]].folder / "manifests")
        yield Problem(fact, place, "bind-address", hint, code="apiserver-binds-old-address")
    if names := [node.name for node, about in survey.hosts if node.moves and about.kubelet_address == node.old]:
        fact = f"kubelet on {format_list(names)} listens only on its old address"
        hint = (
            "the runbook replaces it. From then on, kubelet does not answer on the old address, so update "
            "monitoring that does not take the address from the Node"
        )
        place = host_facts_path(survey.mapping, names[0])
        yield Problem(fact, place, names[0], hint, "note", code="kubelet-binds-old-address")
