"""Checks `workers` and `endpoint`, the keys that describe which member's address the kubelets connect to."""

from __future__ import annotations

from collections.abc import Iterator

from etcd_renumber.model.change import Cluster
from etcd_renumber.model.problem import Problem


def check_workers(cluster: Cluster) -> Iterator[Problem]:
    """Check that each worker is listed once, is not a member, and connects to a member that moves."""
    mapping = cluster.mapping
    members = {member.name.lower(): member for member in mapping.members}
    seen: set[str] = set()
    for number, worker in enumerate(mapping.workers):
        key = f"workers.{number}.name"
        place = mapping.places.get(key, "")
        name = worker.name.lower()
        if name in members:
            fact = f"the worker {worker.name} is also a member"
            hint = "remove it from `workers`: the kubelet of a member is updated when that member moves"
            yield Problem(fact, place, key, hint, code="worker-is-member")
        if name in seen:
            yield Problem(
                f"the worker {worker.name} is listed twice",
                place,
                key,
                "remove one of the entries",
                code="worker-listed-twice",
            )
        if worker.name != name:
            hint = "use the Node name that `kubectl get nodes` shows"
            yield Problem(
                f"{worker.name} is not a valid Node name: it contains uppercase letters",
                place,
                key,
                hint,
                code="node-name-uppercase",
            )
        seen.add(name)
        # In a move of the whole cluster, every worker follows whichever address it connects to.
        if mapping.moves_cluster:
            continue
        target = members.get(worker.calls.lower())
        key = f"workers.{number}.calls"
        place = mapping.places.get(key, mapping.places.get(f"workers.{number}", ""))
        if target is None and worker.calls:
            names = ", ".join(member.name for member in mapping.members)
            hint = f"set `calls` to the member whose address is in the worker's kubelet.conf. The members are {names}"
            yield Problem(
                f"the worker {worker.name} has `calls: {worker.calls}`, but there is no member with that name",
                place,
                key,
                hint,
                code="worker-unknown-member",
            )
        elif target is not None and target.stays:
            hint = (
                "remove this worker from the mapping: it needs no change. If its own address changes, write `old:` "
                "and `new:` for it"
            )
            yield Problem(
                f"the worker {worker.name} connects to {target.name}, which keeps its address",
                place,
                key,
                hint,
                code="worker-unaffected",
            )


def check_endpoint(cluster: Cluster) -> Iterator[Problem]:
    """Check `endpoint`, the member whose old address is the controlPlaneEndpoint of all hosts.

    It must be the first member, because the others switch to its new address. Every member must move, because only a
    move updates its kubeconfigs.
    """
    mapping = cluster.mapping
    if not mapping.endpoint:
        return
    place = mapping.places.get("endpoint", "")
    first = mapping.members[0]
    if mapping.moves_cluster:
        fact = "`endpoint` has no effect in a move of the whole cluster, in which the kubeconfigs of all nodes follow"
        yield Problem(fact, place, "endpoint", "remove `endpoint`", "note", code="endpoint-not-needed")
        return
    if mapping.endpoint != first.name:
        if mapping.endpoint in {member.name for member in mapping.members}:
            code = "endpoint-not-first"
            fact = f"the endpoint {mapping.endpoint} is not the first member"
            hint = "move it to the top of `members`: it must move before the others"
        else:
            code = "endpoint-unknown-member"
            fact = f"the endpoint {mapping.endpoint} is not the name of a member"
            hint = f"use one of the members: {', '.join(member.name for member in mapping.members)}"
        yield Problem(fact, place, "endpoint", hint, code=code)
        return
    if first.stays:
        fact = f"the endpoint {first.name} keeps its address"
        yield Problem(fact, place, "endpoint", "remove `endpoint`: its clients need no change", code="endpoint-stays")
        return
    if mapping.addresses == "replace" and not mapping.cuts_over:
        fact = (
            f"`endpoint` is not supported with `addresses: replace`: while {first.name} has no address, no kubelet "
            "can reach the API"
        )
        yield Problem(
            fact,
            place,
            "endpoint",
            "use `addresses: both`, or put a load balancer in front of the API first",
            code="endpoint-with-replace",
        )
    for member in mapping.members:
        if member.stays:
            fact = (
                "`endpoint` is not supported if a member keeps its address: no phase would update the kubeconfigs on "
                f"{member.name}"
            )
            yield Problem(
                fact,
                place,
                "endpoint",
                "put a load balancer in front of the API first",
                code="endpoint-with-staying-member",
            )
