"""Render reconnect.sh. It needs only names and addresses, because the cluster is down when it is used."""

from __future__ import annotations

import shlex

from etcd_renumber.change_folder.rendering.environment import environment
from etcd_renumber.model.assets import template
from etcd_renumber.model.change import Cluster, Mapping
from etcd_renumber.model.errors import Refused
from etcd_renumber.planning.checks.reconnect import reconnect_rules

PORTS = (2379, 2380)
# The files of templates/reconnect/, in the order in which they appear in the script.
PARTS = (
    "main.sh",
    "preconditions.sh",
    "members.sh",
    "probes.sh",
    "routes.sh",
    "nat.sh",
    "nftables.sh",
    "iptables.sh",
    "address.sh",
    "services.sh",
    "commands.sh",
)


def reconnect_of(cluster: Cluster) -> dict[str, str]:
    """Return the script keyed by its file name, or an empty dict if the cluster cannot be reconnected."""
    mapping = cluster.mapping
    etcd = cluster.facts[mapping.members[0].name].etcd
    if etcd is None or [*reconnect_rules(mapping)]:
        return {}
    return {"reconnect.sh": reconnect_script(mapping, etcd.client_port, etcd.peer_port)}


def reconnect_script(mapping: Mapping, client: int = PORTS[0], peer: int = PORTS[1]) -> str:
    """Return the script, which is the same for every host. Raise Refused if the cluster cannot be reconnected."""
    problems = [*reconnect_rules(mapping)]
    if problems:
        raise Refused(*problems)
    return (
        environment()
        .get_template("reconnect/head.sh.j2")
        .render(
            cluster=mapping.cluster,
            family=mapping.members[0].old.version,
            client_port=client,
            peer_port=peer,
            members=[shlex.quote(f"{m.name} {m.old} {m.new}") for m in mapping.members],
            parts=[template(f"reconnect/{name}") for name in PARTS],
        )
    )
