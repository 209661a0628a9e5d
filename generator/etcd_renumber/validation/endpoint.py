"""Rules over `endpoint`: the member whose old address is the controlPlaneEndpoint of all hosts."""

from __future__ import annotations

from collections.abc import Iterator

from etcd_renumber.model.change import Cluster
from etcd_renumber.model.problem import Problem


def endpoint_rules(cluster: Cluster) -> Iterator[Problem]:
    """It is the first member, since the others follow it; every one of them moves, since its kubeconfigs must follow."""
    mapping = cluster.mapping
    if not mapping.endpoint:
        return
    place, first = mapping.places.get("endpoint", ""), mapping.members[0]
    if mapping.moves_cluster:
        fact = "`endpoint` has no effect in a move of the whole cluster, in which the kubeconfigs of all nodes follow"
        yield Problem(fact, place, "endpoint", "remove `endpoint`", "note", code="endpoint-not-needed")
        return
    if mapping.endpoint != first.name:
        if mapping.endpoint in {m.name for m in mapping.members}:
            code, fact = "endpoint-not-first", f"the endpoint {mapping.endpoint} is not the first member"
            hint = "move it to the top of `members`: it must move before the others"
        else:
            code, fact = "endpoint-unknown-member", f"the endpoint {mapping.endpoint} is not the name of a member"
            hint = f"use one of the members: {', '.join(m.name for m in mapping.members)}"
        yield Problem(fact, place, "endpoint", hint, code=code)
        return
    if first.stays:
        fact = f"the endpoint {first.name} keeps its address"
        yield Problem(fact, place, "endpoint", "remove `endpoint`: its clients need no change", code="endpoint-stays")
        return
    if mapping.addresses == "replace":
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
