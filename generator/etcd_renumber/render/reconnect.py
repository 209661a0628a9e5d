"""Render reconnect.sh. It needs only names and addresses, because the cluster is down when it is used."""

from __future__ import annotations

import shlex

from etcd_renumber.assets import template
from etcd_renumber.model.change import ReconnectPlan
from etcd_renumber.render.environment import environment

# The files of templates/reconnect/, in the order in which they appear in the script.
PARTS = (
    "main.sh",
    "preconditions.sh",
    "members.sh",
    "etcd.sh",
    "probes.sh",
    "routes.sh",
    "nat.sh",
    "nftables.sh",
    "iptables.sh",
    "address.sh",
    "services.sh",
    "obstacles.sh",
    "commands.sh",
)


def render_reconnect_sh(plan: ReconnectPlan) -> str:
    """Return the script, which is the same for every host."""
    members = plan.mapping.members
    return (
        environment()
        .get_template("reconnect/head.sh.j2")
        .render(
            cluster=plan.mapping.cluster,
            family=members[0].old.version,
            client_port=plan.client_port,
            peer_port=plan.peer_port,
            members=[shlex.quote(f"{member.name} {member.old} {member.new}") for member in members],
            services=[shlex.quote(service) for service in plan.services],
            files=[shlex.quote(file) for file in plan.files],
            parts=[template(f"reconnect/{name}") for name in PARTS],
        )
    )
