"""Checks settings that depend on the hosts' subnet: ranges in flags and variables, and virtual IPs."""

from __future__ import annotations

import re
from collections.abc import Iterator, Mapping, Sequence
from ipaddress import ip_network

from etcd_renumber.manifests.apiserver import FILE
from etcd_renumber.manifests.etcd import parse_flags
from etcd_renumber.manifests.kept_values import FilePosition, describe_positions
from etcd_renumber.manifests.pod_schema import pod_manifests_of
from etcd_renumber.manifests.static_pod import PROGRAMS, command_line_of, containers_of, main_command_of, variables_of
from etcd_renumber.methods import METHODS
from etcd_renumber.model.addresses import Address, addresses_in, renumber
from etcd_renumber.model.change import Cluster, Facts
from etcd_renumber.model.problem import Problem
from etcd_renumber.planning.ranges import POD_RANGE_FLAGS, Network
from etcd_renumber.validation.entries import path_in_facts
from etcd_renumber.validation.whole_cluster.api_address import MANUAL_API_ADDRESS_HINT

# Examples: 192.0.2.0/24 and 2001:db8::/64
CIDR = re.compile(r"(?<![\w.:/])[0-9A-Fa-f.:]+/\d{1,3}(?![\w./])")
# Two addresses with this many equal leading bits are assumed to be in the same network.
SAME_NETWORK_BITS = {4: 24, 6: 64}
MAX_ADDRESSES_IN_HINT = 10
# Matches the manifest of a program that announces a virtual IP. Example: kube-vip
ANNOUNCES_VIP = re.compile(r"kube-?vip|keepalived|vrrp", re.IGNORECASE)


def check_address_ranges(cluster: Cluster) -> Iterator[Problem]:
    """Yield the problems that arise if the new addresses are in other networks than the old ones."""
    yield from _check_ranges(cluster)
    # A move of the whole cluster has facts that show the subnet of each VIP. See whole_cluster/api_address.py.
    if not cluster.mapping.moves_cluster:
        yield from _check_virtual_ips(cluster)


def _check_ranges(cluster: Cluster) -> Iterator[Problem]:
    """Report each setting with a range that the hosts leave, once for all hosts.

    Members that keep their address are checked too, because they connect to the others.
    """
    moves = cluster.mapping.all_moves()
    positions: dict[tuple[str, str, bool], list[FilePosition]] = {}
    outside: dict[tuple[str, str, bool], dict[Address, Address]] = {}
    processes_by_host = {host: list(_process_settings_of(facts)) for host, facts in cluster.facts.items()}
    processes_by_host |= {
        host: [(FILE, container_settings) for container_settings in _container_settings_of(text)]
        for host, text in cluster.apiservers.items()
    }
    for host, processes in processes_by_host.items():
        for file, settings in processes:
            has_proxy = any(name.lower() == "https_proxy" and value for name, value in settings.items())
            for name, value in settings.items():
                if name[2:] in POD_RANGE_FLAGS:
                    continue
                for text, lost in _find_ranges_left(value, moves):
                    key = name, text, has_proxy and name.lower() == "no_proxy"
                    positions.setdefault(key, []).append((host, file, 0))
                    outside.setdefault(key, {}).update(lost)
    for (name, text, is_proxied), places in positions.items():
        lost = outside[name, text, is_proxied]
        old, new = next(iter(lost.items()))
        fact = f"{name} in {describe_positions(places)} contains the range {text}, which includes {old} but not {new}"
        missing = "the range of the new addresses"
        if len(lost) <= MAX_ADDRESSES_IN_HINT:
            missing = f"{','.join(map(str, lost.values()))} or their range"
        hint = f"add {missing} to this setting on every host, then collect the facts again"
        code = "range-misses-new-address"
        if is_proxied:
            code = "no-proxy-misses-new-address"
            hint += ". Otherwise these processes connect to the new addresses through the proxy"
        elif name.lower() != "no_proxy":
            hint = f"check what this setting controls. If it must include the hosts, {hint}"
        host, file, _ = places[0]
        place = cluster.mapping.facts / host / "manifests" / file
        place = path_in_facts(cluster.facts[host], file) if host in cluster.facts else place
        yield Problem(fact, str(place), name.lstrip("-"), hint, "error" if is_proxied else "warning", code=code)


def _process_settings_of(facts: Facts) -> Iterator[tuple[str, dict[str, str]]]:
    """Yield (file, settings) for each container, and for etcd's systemd service."""
    for file, text in pod_manifests_of(facts).items():
        yield from ((file, settings) for settings in _container_settings_of(text))
    if facts.etcd and facts.etcd.unit:
        yield next(iter(facts.unit_files)), _merge_settings(facts.etcd.unit.variables, facts.etcd.unit.arguments)


def _container_settings_of(text: str) -> Iterator[dict[str, str]]:
    for container in containers_of(text):
        # Splitting at spaces also finds the flags inside a shell script.
        arguments = " ".join(command_line_of(container)).split()
        yield _merge_settings(variables_of(container), arguments)


def _merge_settings(variables: Mapping[str, str], arguments: Sequence[str]) -> dict[str, str]:
    """Return the variables by name and the flags by name with dashes, in one dictionary."""
    return {**variables, **{f"--{name}": value for name, value in parse_flags(arguments).items()}}


def _find_ranges_left(value: str, moves: Mapping[Address, Address]) -> Iterator[tuple[str, dict[Address, Address]]]:
    """Yield each range in a setting, with the moves out of it that the rewritten setting does not cover."""
    rewritten = renumber(value, moves)
    addresses = {address for address, _ in addresses_in(rewritten)}
    networks = [network for _, network in _ranges_in(rewritten)]

    def is_covered(address: Address) -> bool:
        return address in addresses or any(address in network for network in networks)

    for text, network in _ranges_in(value):
        lost = {old: new for old, new in moves.items() if old in network and not is_covered(new)}
        if lost:
            yield text, lost


def _ranges_in(value: str) -> list[tuple[str, Network]]:
    ranges = []
    for match in CIDR.finditer(value):
        try:
            ranges.append((match[0], ip_network(match[0], strict=False)))
        except ValueError:
            # It is a date or a path.
            continue
    return ranges


def _check_virtual_ips(cluster: Cluster) -> Iterator[Problem]:
    """Warn about a virtual IP of kube-vip or keepalived in a network that all hosts leave.

    The prefix length is unknown, so the nearest member address decides.
    """
    members = cluster.mapping.servers
    before = [member.old for member in members]
    after = [*(member.new for member in members), *(member.old for member in members if member.old_stays)]
    positions: dict[Address, list[FilePosition]] = {}
    first_places: dict[Address, str] = {}
    for host, facts in cluster.facts.items():
        for address, file, place in _find_possible_vips(facts):
            is_member_or_range = address in before or int(address) % 256 == 0
            if not is_member_or_range and SAME_NETWORK_BITS[address.version] > _common_prefix_length(
                address, after
            ) < _common_prefix_length(address, before):
                positions.setdefault(address, []).append((host, file, 0))
                first_places.setdefault(address, place)
    hint = "a virtual IP that is announced by ARP needs a host in its own network. "
    if METHODS[cluster.mapping.method].needs_quorum and cluster.mapping.addresses == "both":
        hint += "To move it with the hosts, add `api_address`, list every worker with its address, and collect again"
    else:
        hint += f"This change cannot move it, and kubelets that use it will have no API. {MANUAL_API_ADDRESS_HINT}"
    for address, places in positions.items():
        fact = f"the virtual IP {address} in {describe_positions(places)} "
        fact += "seems to be in the old network and may become unreachable"
        yield Problem(fact, first_places[address], "", hint, "warning", code="virtual-ip-in-old-network")


def _find_possible_vips(facts: Facts) -> Iterator[tuple[Address, str, str]]:
    """Yield (address, file on the host, place in the facts) for each address that may be a virtual IP."""
    for file, text in pod_manifests_of(facts).items():
        if main_command_of(text).program not in PROGRAMS and ANNOUNCES_VIP.search(text):
            yield from ((address, file, f"{path_in_facts(facts, file)}:{line}") for address, line in addresses_in(text))
    for text, file in facts.about.virtual if facts.about else ():
        yield from ((address, file, str(facts.folder / "host.txt")) for address, _ in addresses_in(text))


def _common_prefix_length(address: Address, others: list[Address]) -> int:
    """Return the number of leading bits that an address shares with the nearest of the others."""
    same = [other for other in others if other.version == address.version]
    return max((address.max_prefixlen - (int(address) ^ int(other)).bit_length() for other in same), default=0)
