"""The values for the templates in runbook/node/, which servers and workers share in a move of the whole cluster."""

from __future__ import annotations

from collections.abc import Sequence

from etcd_renumber.model.addresses import Address
from etcd_renumber.model.application_checks import application_checks
from etcd_renumber.model.change import Change
from etcd_renumber.model.endpoint_drivers import (
    BALANCER_KINDS,
    ENDPOINT_DRIVERS,
    MANIFEST_KINDS,
    VIP_KINDS,
    EndpointDriver,
    Hook,
)
from etcd_renumber.model.host_facts import Link
from etcd_renumber.model.nodes import Node
from etcd_renumber.plugins.registry import PLUGINS_BY_LABEL, PLUGINS_BY_NAME, functions_of_all_plugins
from etcd_renumber.render.bash import Code
from etcd_renumber.render.references import accepted_ids

# The columns of the workers' table. A worker's runbook has them as variables, and a server's as literal words.
NETWORK_COLUMNS = ("old_cidr", "new_cidr", "old_interface", "new_interface", "old_gateway", "new_gateway")


def member_values(change: Change, name: str) -> dict[str, object]:
    """Return the values for one server."""
    node = change.cluster.nodes[name]
    network = dict(zip(NETWORK_COLUMNS, _network_of(node), strict=True))
    return {
        "is_first_control_plane": name == change.control_plane[0],
        "old": node.old,
        "new": node.new,
        **network,
        **_shared_values(change, [node]),
    }


def worker_values(change: Change) -> dict[str, object]:
    """Return the values for all workers. A condition such as `moves` is true if it applies to any of them."""
    variables = {name: Code(f'"${name.upper()}"') for name in ("old", "new", *NETWORK_COLUMNS)}
    return {"is_first_control_plane": False, **variables, **_shared_values(change, workers_of(change))}


def workers_of(change: Change) -> list[Node]:
    """Return the nodes that are workers."""
    return [change.cluster.nodes[worker.name] for worker in change.cluster.mapping.workers]


def config_files_text(nodes: Sequence[Node]) -> str:
    """Return config-files.txt, which has "HOST KIND SHA256 PATH" for each file that the change edits."""
    return "".join(f"{node.name} {file.kind} {file.sha256} {file.path}\n" for node in nodes for file in node.files)


def _shared_values(change: Change, nodes: Sequence[Node]) -> dict[str, object]:
    def files_of(*kinds: str) -> list[tuple[str, str]]:
        """Return the kind and the path of each file of these kinds, once."""
        return list(dict.fromkeys((file.kind, file.path) for node in nodes for file in node.files_of(*kinds)))

    def drivers_with(hook: Hook) -> list[EndpointDriver]:
        """Return the endpoint's drivers that have this hook, and a file on these nodes."""
        return [driver for driver in ENDPOINT_DRIVERS if hook in driver.hooks and files_of(driver.kind)]

    mapping = change.cluster.mapping
    addons = change.cluster.addons
    hooks = PLUGINS_BY_NAME[addons.plugin].functions(addons.plugin_setup)
    return {
        "moves": any(node.moves for node in nodes),
        "gains_address": any(node.gains_address for node in nodes),
        "loses_address": any(node.loses_address for node in nodes),
        "control_plane": change.control_plane,
        "files_of": files_of,
        "balancer_files": files_of(*BALANCER_KINDS),
        "vip_files": files_of(*VIP_KINDS),
        "vip_manifests": [path for _, path in files_of(*MANIFEST_KINDS)],
        "drivers_with": drivers_with,
        "vip": change.new_vip,
        "addons": addons,
        "references": change.cluster.references,
        "accepted_ids": accepted_ids(change),
        "node_ports": change.node_ports,
        "worker_rows": [(worker.name, *_network_of(worker)) for worker in workers_of(change)],
        "application_checks": application_checks(change.cluster.mapping),
        "keep_old_address": [node.name for node in change.cluster.nodes.values() if node.old_stays],
        "earlier_rows": [(host.name, *host.earlier) for host in mapping.nodes if host.earlier],
        "hooks": hooks if any(node.is_kubernetes_node for node in nodes) else {},
        # A recovery is rendered while the API is down, so it must work with every plugin.
        "hooks_of_all_plugins": functions_of_all_plugins,
        "plugin_labels": list(PLUGINS_BY_LABEL),
    }


def _network_of(node: Node) -> tuple[str, ...]:
    interfaces = (link.interface if link else "-" for link in (node.old_link, node.new_link))
    gateways = (str(gateway or "-") for gateway in (node.old_gateway, node.new_gateway))
    return (_cidr(node.old, node.old_link), _cidr(node.new, node.new_link), *interfaces, *gateways)


def _cidr(address: Address, link: Link | None) -> str:
    return f"{address}/{link.prefix if link else address.max_prefixlen}"
