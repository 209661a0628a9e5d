"""Render reconnect.sh. It needs only names and addresses, because the cluster is down when it is used."""

from __future__ import annotations

import shlex
from collections.abc import Sequence

from etcd_renumber.assets import template
from etcd_renumber.manifests.etcd import is_etcd
from etcd_renumber.model.change import Cluster, Mapping
from etcd_renumber.model.problem import Refused
from etcd_renumber.planning.shape import MANIFESTS
from etcd_renumber.render.environment import environment
from etcd_renumber.validation.change_methods import check_reconnect

PORTS = (2379, 2380)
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


def reconnect_of(cluster: Cluster) -> dict[str, str]:
    """Return the script keyed by its file name, or an empty dict if the cluster cannot be reconnected."""
    mapping = cluster.mapping
    etcd = cluster.facts[mapping.members[0].name].etcd
    if etcd is None or [*check_reconnect(mapping)]:
        return {}
    services, files = _etcd_configuration(cluster)
    return {"reconnect.sh": reconnect_script(mapping, etcd.client_port, etcd.peer_port, services, files)}


def _etcd_configuration(cluster: Cluster) -> tuple[list[str], list[str]]:
    """Return the systemd services and the files that run etcd on any member."""
    services: set[str] = set()
    files: set[str] = set()
    for facts in cluster.facts.values():
        if facts.etcd and facts.etcd.unit:
            services.add(facts.etcd.unit.name.removesuffix(".service"))
            files.update(facts.etcd.unit.paths.values())
        else:
            files.update(f"{MANIFESTS}/{name}" for name, text in facts.manifests.items() if is_etcd(text))
    return sorted(services), sorted(files)


def reconnect_script(
    mapping: Mapping,
    client: int = PORTS[0],
    peer: int = PORTS[1],
    services: Sequence[str] = (),
    files: Sequence[str] = (),
) -> str:
    """Return the script, which is the same for every host. Raise Refused if the cluster cannot be reconnected.

    `services` and `files` are those of etcd. Without them, the script looks in the usual places.
    """
    problems = [*check_reconnect(mapping)]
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
            services=[shlex.quote(service) for service in services or ["etcd"]],
            files=[shlex.quote(file) for file in files or [f"{MANIFESTS}/etcd.yaml"]],
            parts=[template(f"reconnect/{name}") for name in PARTS],
        )
    )
