"""Manual steps. The operator does the work; the phase checks it, or needs `--confirm` if it cannot."""

from __future__ import annotations

from etcd_renumber.model.method import Phase

CHECK_BALANCERS = Phase(
    "check-balancers",
    template="member/check_balancers",
    hosts="first member",
    manual=True,
    has_instructions=True,
    description=(
        "Add all new addresses to the API's load balancers and DNS names, beside the old ones. "
        "An external load balancer needs `--confirm`."
    ),
    rollback="Put the old addresses back, and remove the new ones.",
    when=lambda topology: topology.may_have_load_balancer and not topology.external_etcd,
)

CHECK_REFERENCES = Phase(
    "check-references",
    template="member/check_references",
    hosts="members that lose an address",
    manual=True,
    has_instructions=True,
    description="Replace {old} with {new} wherever it is still used: {references}.",
    rollback="Change them back to {old}, with the gateway and routes that you have saved.",
)

CHECK_NETWORK = Phase(
    "check-network",
    template="member/check_network",
    hosts="members that lose an address",
    manual=True,
    has_instructions=True,
    description="Restart the network plugin's pod on {host} at once. Until then, other nodes cannot reach its pods.",
    rollback="Nothing to undo.",
    when=lambda topology: not topology.external_etcd,
)

CHECK_NODES = Phase(
    "check-nodes",
    template="member/check_nodes",
    hosts="first member",
    manual=True,
    has_instructions=True,
    description='Copy reconnect.sh to every worker and external load balancer, and run "bash reconnect.sh on" there.',
    rollback="None: without it, they are cut off again.",
    when=lambda topology: not topology.external_etcd,
)

CHECK_CLEANUP = Phase(
    "check-cleanup",
    template="member/check_cleanup",
    hosts="first member",
    manual=True,
    has_instructions=True,
    description='Run "bash reconnect.sh off" on every worker and external load balancer.',
    rollback="`bash reconnect.sh on` there",
    when=CHECK_NODES.when,
)
