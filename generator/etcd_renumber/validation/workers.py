"""Rules over the workers of the mapping: each a host of its own, and each calls a member that gets another address."""

from __future__ import annotations

from collections.abc import Iterator

from etcd_renumber.model.change import Cluster
from etcd_renumber.model.problem import Problem


def worker_rules(cluster: Cluster) -> Iterator[Problem]:
    """All of them, in the order of the mapping."""
    mapping = cluster.mapping
    members = {m.name.lower(): m for m in mapping.members}
    seen: set[str] = set()
    for number, worker in enumerate(mapping.workers):
        key = f"workers.{number}.name"
        place, name = mapping.places.get(key, ""), worker.name.lower()
        if name in members:
            fact, hint = (
                f"the worker {worker.name} is also a member",
                "remove it from `workers`: the kubelet of a member is updated when that member moves",
            )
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
        called = members.get(worker.calls.lower())
        key = f"workers.{number}.calls"
        place = mapping.places.get(key, mapping.places.get(f"workers.{number}", ""))
        if called is None and worker.calls:
            names = ", ".join(m.name for m in mapping.members)
            hint = f"set `calls` to the member whose address is in the worker's kubelet.conf. The members are {names}"
            yield Problem(
                f"the worker {worker.name} has `calls: {worker.calls}`, but there is no member with that name",
                place,
                key,
                hint,
                code="worker-unknown-member",
            )
        elif called is not None and called.stays:
            hint = (
                "remove this worker from the mapping: it needs no change. If its own address changes, write `old:` "
                "and `new:` for it"
            )
            yield Problem(
                f"the worker {worker.name} connects to {called.name}, which keeps its address",
                place,
                key,
                hint,
                code="worker-unaffected",
            )
