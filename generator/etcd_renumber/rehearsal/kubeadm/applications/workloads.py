"""The Deployments, Services, NetworkPolicy and volume that depend on the nodes' addresses."""

from __future__ import annotations

import json

from etcd_renumber.model.addresses import Address
from etcd_renumber.rehearsal.kubeadm import addons
from etcd_renumber.rehearsal.kubeadm.applications import layout
from etcd_renumber.rehearsal.kubeadm.cluster import LabCluster
from etcd_renumber.rehearsal.kubeadm.programs import PROBE_IMAGE

IN_NAMESPACE = f"--namespace={layout.NAMESPACE}"
HIDDEN_CLIENT = "billing"


def start(cluster: LabCluster) -> None:
    """Create the objects. `shop` connects to the database through its Service, and `reports` by the node's address."""
    spec = cluster.spec
    server = layout.server_node(spec).old
    objects = addons.render(
        "applications",
        image=PROBE_IMAGE,
        server=server,
        subnet=layout.subnet_of(server),
        database_port=layout.DATABASE_PORT,
        external=layout.external_ip_node(spec).old,
        pinned=layout.pool_addresses(spec, layout.LOAD_BALANCERS[layout.PINNED])[0],
    )
    cluster.apply(
        objects,
        _client("shop", value=f"database:{layout.DATABASE_PORT}"),
        _client("reports", value=f"{server}:{layout.DATABASE_PORT}"),
    )


def add_hidden_reference(cluster: LabCluster) -> None:
    """Add the Deployment `billing`, which needs a node's old address from a Secret, and wait until it is available."""
    address = f"{layout.server_node(cluster.spec).old}:{layout.DATABASE_PORT}"
    cluster.apply(
        addons.render("database_secret", name=HIDDEN_CLIENT, address=address),
        _client(HIDDEN_CLIENT, valueFrom={"secretKeyRef": {"name": HIDDEN_CLIENT, "key": "address"}}),
    )
    cluster.wait_available(layout.NAMESPACE, HIDDEN_CLIENT)


def availability_problems(cluster: LabCluster) -> list[str]:
    """Return the Deployments and StatefulSets of all namespaces that lack available pods."""
    found = []
    for item in cluster.get("deployments,statefulsets", "--all-namespaces")["items"]:
        available, wanted = item["status"].get("availableReplicas", 0), item["spec"]["replicas"]
        if available < wanted:
            name = "{namespace}/{name}".format(**item["metadata"])
            found.append(f"{item['kind']} {name} has {available} of {wanted} pods")
    return found


def volume_problems(cluster: LabCluster) -> list[str]:
    """Return why a pod could not mount the claim. Nothing mounts it, so only its fields can be checked."""
    claim = cluster.get("persistentvolumeclaim", "uploads", IN_NAMESPACE)
    if claim["status"]["phase"] != "Bound":
        return [f"PersistentVolumeClaim uploads is {claim['status']['phase']}"]
    volume = claim["spec"]["volumeName"]
    server = cluster.get("persistentvolume", volume)["spec"]["nfs"]["server"]
    if server not in (layout.server_node(cluster.spec).name, *map(str, _server_addresses(cluster))):
        return [f"PersistentVolume {volume} names {server}, which is not an address of its server"]
    return []


def policy_problems(cluster: LabCluster) -> list[str]:
    """Return why the NetworkPolicy would block traffic. flannel ignores it, so only its fields can be checked."""
    policy = cluster.get("networkpolicy", "shop", IN_NAMESPACE)["spec"]
    peers = (*policy["ingress"][0]["from"], *policy["egress"][0]["to"])
    blocks = {peer["ipBlock"]["cidr"] for peer in peers if "ipBlock" in peer}
    if any({f"{address}/32", str(layout.subnet_of(address))} <= blocks for address in _server_addresses(cluster)):
        return []
    return [f"NetworkPolicy shop allows {', '.join(sorted(blocks))}, expected the database's address and subnet"]


def _server_addresses(cluster: LabCluster) -> list[Address]:
    node = layout.server_node(cluster.spec)
    return [address for address in (node.old, node.new) if cluster[node.name].has_address(str(address))]


def _client(name: str, **source: object) -> str:
    """Return a client of the database. `source` is the `value` or `valueFrom` of its environment variable."""
    variable = json.dumps({"name": "DATABASE_ADDRESS", **source})
    return addons.render("database_client", name=name, image=PROBE_IMAGE, variable=variable)
