"""Drafts the mapping for a cluster that `collect` has found."""

from __future__ import annotations

from collections.abc import Iterator, Sequence
from dataclasses import dataclass, replace
from ipaddress import IPv4Network, IPv6Network

from etcd_renumber.inputs.discovery import FoundCluster, FoundHost, as_same_user
from etcd_renumber.inputs.mapping_text import Draft, DraftAddress, DraftHost
from etcd_renumber.model.addresses import Address, url_of
from etcd_renumber.model.mapping import NameServer, Network
from etcd_renumber.model.network_obstacles import find_network_obstacle
from etcd_renumber.model.nodes import NETWORK_KINDS, Node
from etcd_renumber.model.problem import Problem, Refused

Subnet = IPv4Network | IPv6Network

THE_API = "the API"
OPTIONAL = (
    "This key is optional. To move the whole cluster, remove the # signs below, fill in the new addresses, and add "
    "`networks`. `collect --to` writes all of that."
)


@dataclass(frozen=True)
class Destination:
    """The values of --to, --gateway and --cutover."""

    subnet: Subnet
    gateway: Address | None = None
    cutover: bool = False


def open_draft(cluster: str, change: str, discovered: FoundCluster) -> Draft:
    """Return a draft without new addresses.

    The other nodes and the API's address are comments, so that only the members move.
    """
    members = tuple(
        DraftHost(host.name, host.address, None, host.target, _other_addresses(host)) for host in discovered.members
    )
    workers = tuple(DraftHost(host.name, host.address, None, host.target) for host in discovered.workers)
    api = next(_api_addresses(discovered), None)
    optional_keys = ("control_plane", "workers", "api_address")
    return Draft(
        cluster,
        change,
        members,
        workers,
        api_address=DraftAddress(api) if api else None,
        comments=dict.fromkeys(optional_keys, OPTIONAL),
        as_comments=optional_keys,
        control_plane=tuple(DraftHost(host.name, host.address, None, host.target) for host in discovered.control_plane),
    )


def complete_draft(cluster: str, change: str, discovered: FoundCluster, to: Destination) -> Draft:
    """Return a draft in which the subnet of the control plane moves. Raises Refused if that is not possible."""
    _require_nodes(discovered)
    network = Network(_old_subnet(_first_control_plane_node(discovered), to), to.subnet, to.gateway)
    api = next((address for address in _api_addresses(discovered) if address in network.old), None)
    moving = [host for host in discovered.hosts if host.address in network.old]
    olds = {host.address: host.name for host in moving} | ({api: THE_API} if api else {})
    moves = _moves(olds, network)

    reason = _reason_for_manual(moving, moves)
    if not reason:
        _require_gateway(moving, to)
    return Draft(
        cluster,
        change,
        members=tuple(_moved_host(host, moves.get(host.address, host.address)) for host in discovered.members),
        control_plane=tuple(
            _moved_host(host, moves.get(host.address, host.address)) for host in discovered.control_plane
        ),
        workers=tuple(_moved_host(host, moves.get(host.address, host.address)) for host in discovered.workers),
        networks=(replace(network, name_servers=_proposed_name_servers(moving, network, moves)),),
        api_address=DraftAddress(api, moves[api]) if api else None,
        settings={
            "addresses": "replace" if to.cutover else "both",
            "objects": "all",
            "hosts_file": True,
            "host_network": "manual" if reason else "auto",
        },
        comments={"host_network": reason} if reason else {},
    )


def _proposed_name_servers(
    hosts: Sequence[FoundHost], network: Network, moves: dict[Address, Address]
) -> tuple[NameServer, ...]:
    """Return a replacement for each name server that is the old gateway, or is at an address that moves."""
    known = dict(moves)
    for host in hosts:
        if network.gateway and (gateway := host.about.gateway_behind(host.address)) and gateway != network.gateway:
            known[gateway] = network.gateway
    in_use = dict.fromkeys(server for host in hosts for server in host.about.name_servers)
    return tuple(NameServer(server, known[server]) for server in in_use if server in known)


def _other_addresses(host: FoundHost) -> str:
    """Return a comment that lists the host's other addresses, one of which may be the new one.

    A VIP is usually a /32, so such addresses come last.
    """
    others = [own for own, _ in host.about.addresses if own.ip != host.address and own.version == host.address.version]
    others.sort(key=lambda own: own.network.num_addresses == 1)
    return f"the host also has {', '.join(str(own.ip) for own in others[:5])}" if others else ""


def _api_addresses(discovered: FoundCluster) -> Iterator[Address]:
    """Yield the addresses through which clients reach the API, other than those of nodes."""
    endpoint = url_of(f"https://{discovered.api.control_plane_endpoint or ''}")
    candidates = [endpoint.address]
    for host in discovered.hosts:
        candidates += [url_of(server).address for _, server in host.about.servers]
        candidates += [address for _, addresses in host.about.server_names for address in addresses]
    vips = {vip for host in discovered.hosts for vip, _ in host.about.vips}
    of_nodes = {host.address for host in discovered.hosts}
    # kube-vip's DaemonSet is in no node's files, but it adds its VIP as a /32.
    of_nodes |= {
        own.ip for host in discovered.hosts for own, _ in host.about.addresses if own.network.num_addresses > 1
    }
    for address in dict.fromkeys(candidates):
        if address and not address.is_loopback and (address in vips or address not in of_nodes):
            yield address


def _first_control_plane_node(discovered: FoundCluster) -> FoundHost:
    """Return the first host with kube-apiserver, or else the first member."""
    return next((host for host in discovered.hosts if host.about.role == "control-plane"), discovered.members[0])


def _require_nodes(discovered: FoundCluster) -> None:
    if discovered.api.nodes is not None:
        return
    first = _first_control_plane_node(discovered)
    reason = next((reason for query, reason in first.about.not_checked if query in ("api", "nodes")), "")
    fact = f"could not list the Nodes, so the workers are unknown: {reason or 'no member runs kube-apiserver'}"
    hint = (
        "--to needs --host with a control plane node on which `kubectl --kubeconfig /etc/kubernetes/admin.conf get "
        "nodes` works. Without --to, collect writes a mapping for the members"
    )
    raise Refused(Problem(fact, first.target, first.name, hint, code="cluster-facts-missing"))


def _old_subnet(member: FoundHost, to: Destination) -> Subnet:
    own = member.about.interface_of(member.address)
    if own is None:
        fact = f"{member.name} does not have its configured address {member.address}, so its old subnet is unknown"
        hint = "if the addresses have already changed, run `etcd-renumber recover`"
        raise Refused(Problem(fact, member.target, member.name, hint, code="old-subnet-unknown"))
    old = own[0].network
    if old.version != to.subnet.version:
        fact = f"{to.subnet} is IPv{to.subnet.version}, but {member.name} is in {old}"
        raise Refused(Problem(fact, "--to", hint=f"give an IPv{old.version} subnet", code="subnet-of-other-family"))
    if old.network_address in to.subnet or to.subnet.network_address in old:
        fact = f"{to.subnet} overlaps {old}, the subnet of {member.name}"
        hint = "give another subnet. For new addresses inside the old one, run collect without --to and fill them in"
        raise Refused(Problem(fact, "--to", hint=hint, code="subnet-overlaps-old"))
    return old


def _moves(names: dict[Address, str], network: Network) -> dict[Address, Address]:
    """Return the new address for each old one. It has the same host part."""
    moves, problems = {}, []
    for old, name in names.items():
        host_part = int(old) - int(network.old.network_address)
        if host_part >= network.new.num_addresses or not is_host_address(network.new[host_part], network.new):
            fact = f"the host part of {old} ({name}) does not fit into {network.new}"
            hint = "give a larger subnet, or run collect without --to and fill in the new addresses"
            problems.append(Problem(fact, "--to", name, hint, code="host-part-does-not-fit"))
        # The gateway may be the API's load balancer too.
        elif network.new[host_part] == network.gateway and name != THE_API:
            fact = f"{name} would get {network.gateway}, which is the address of the gateway"
            hint = "correct --gateway, or run collect without --to and fill in the new addresses"
            problems.append(Problem(fact, "--gateway", name, hint, code="address-in-use"))
        else:
            moves[old] = network.new[host_part]
    if problems:
        raise Refused(*problems)
    return moves


def is_host_address(address: Address, subnet: Subnet) -> bool:
    """Return whether a host in the subnet can have this address."""
    reserved = (subnet.network_address, subnet.broadcast_address if subnet.version == 4 else None)
    return address in subnet and (subnet.num_addresses <= 2 or address not in reserved)


def _require_gateway(moving: Sequence[FoundHost], to: Destination) -> None:
    if to.gateway:
        return
    for host in moving:
        if gateway := host.about.gateway_behind(host.address):
            fact = f"the default route of {host.name} leads through {gateway}, which it cannot reach from {to.subnet}"
            hint = "add --gateway with the gateway of the new subnet"
            raise Refused(Problem(fact, "--to", host.name, hint, code="gateway-missing"))


def _moved_host(host: FoundHost, new: Address) -> DraftHost:
    """Return the entry of a host.

    run.sh switches from USER@OLD to USER@NEW by itself. A name that resolves to the old address needs a second target.
    """
    is_old_address = host.target.rpartition("@")[2] == str(host.address)
    if new != host.address and not is_old_address and host.about.reached == str(host.address):
        return DraftHost(host.name, host.address, new, (host.target, as_same_user(host.target, new)))
    return DraftHost(host.name, host.address, new, host.target)


def _reason_for_manual(moving: Sequence[FoundHost], moves: dict[Address, Address]) -> str:
    """Return why `host_network: auto` would not work, or "". `plan` checks hosts that have no facts yet."""
    names_by_reason: dict[str, list[str]] = {}
    for host in moving:
        if host.files and (reason := _obstacle(host, moves[host.address])):
            names_by_reason.setdefault(reason, []).append(host.name)
    return " ".join(f"On {_some_of(names)}, {reason}." for reason, names in names_by_reason.items())


def _obstacle(host: FoundHost, new: Address) -> str:
    about = host.about
    if any(kind in NETWORK_KINDS for kind, _ in about.refused_files):
        return "the path of a network configuration file contains a blank or a control character"
    node = Node(host.name, about.node_name, host.address, new, old_gateway=about.gateway_behind(host.address))
    obstacle = find_network_obstacle(node, about)
    return (obstacle.detail or obstacle.reason) if obstacle else ""


def _some_of(names: Sequence[str]) -> str:
    return ", ".join(names[:5]) + (f" and {len(names) - 5} more" if len(names) > 5 else "")
