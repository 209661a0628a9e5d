"""The steps in which the API's load balancers and its VIP follow a move of the whole cluster."""

from __future__ import annotations

from etcd_renumber.methods.method import Phase

OPEN = Phase(
    "open-endpoint",
    template="node/open_endpoint",
    hosts="nodes with a load balancer or VIP",
    description="Points this node's load balancer to the new addresses, and brings up a new VIP beside the old one.",
    rollback="`bash runbook.sh undo open-endpoint`",
)

CHECK_BALANCERS = Phase(
    "check-balancers",
    template="node/check_balancers",
    hosts="first member",
    manual=True,
    description="Add the new addresses to the API's external load balancer or DNS name, beside the old ones.",
    rollback="Put the old addresses back, and remove the new ones.",
    when=lambda topology: topology.external_endpoint,
)

CLOSE = Phase(
    "close-endpoint",
    template="node/close_endpoint",
    hosts="nodes with the old VIP",
    description="Removes the old VIP from this node.",
    rollback="`bash runbook.sh undo close-endpoint`",
)
