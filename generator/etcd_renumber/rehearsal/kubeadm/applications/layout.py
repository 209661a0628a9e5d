"""The names and addresses of the applications."""

from __future__ import annotations

from ipaddress import IPv4Network, IPv6Network, ip_network

from etcd_renumber.model.addresses import Address
from etcd_renumber.model.problem import Problem
from etcd_renumber.rehearsal.kubeadm.spec import ClusterSpec, NodeSpec
from etcd_renumber.rehearsal.subnets import prefix_length_of

NAMESPACE = "apps"
DATABASE_PORT = 5432
OUTSIDE_NAME = "www.outside.test"
PINNED, UNPINNED, EXTERNAL = "web-pinned", "web-unpinned", "web-external"
# These are host parts. If MetalLB assigned the unpinned Service again, it would choose the first one of the pool.
POOL = range(200, 220)
LOAD_BALANCERS = {PINNED: 210, UNPINNED: 203}
# The oldest of the lab's versions on which the applications were tested.
FIRST_MINOR = (1, 34)


def server_node(spec: ClusterSpec) -> NodeSpec:
    """Return the worker that runs the database, and that the NFS volume names."""
    return spec.workers[0]


def external_ip_node(spec: ClusterSpec) -> NodeSpec:
    """Return the worker whose address is in `externalIPs`."""
    return spec.workers[1]


def subnet_of(address: Address) -> IPv4Network | IPv6Network:
    """Return the subnet of a node's address."""
    return ip_network(f"{address}/{prefix_length_of(address)}", strict=False)


def pool_addresses(spec: ClusterSpec, host_part: int) -> tuple[Address, Address]:
    """Return the addresses with this host part in the old and in the new subnet."""
    node = server_node(spec)
    return subnet_of(node.old)[host_part], subnet_of(node.new)[host_part]


def topology_problems(spec: ClusterSpec) -> list[Problem]:
    """Return the reasons why this cluster cannot have its applications."""
    if not spec.applications:
        return []
    facts = []
    if spec.minor < FIRST_MINOR:
        facts.append(f"Kubernetes {spec.version} is too old for the applications")
    if any(address.version == 6 for address in spec.node_addresses):
        facts.append("the applications do not support IPv6")
    if len(spec.workers) < 2:
        facts.append(f"the applications need two workers, but the cluster has {len(spec.workers)}")
    elif taken := spec.node_addresses & {address for part in POOL for address in pool_addresses(spec, part)}:
        facts.append(f"a node has the address {min(map(str, taken))}, which is in MetalLB's pool")
    hint = "use Kubernetes {}.{} or newer with IPv4 and 2 to 149 workers".format(*FIRST_MINOR)
    return [Problem(fact, hint=hint, code="lab-applications-unsupported") for fact in facts]
