"""The host on which the write load runs. It has an address in every subnet, and tracks the members' client URLs."""

from __future__ import annotations

from collections.abc import Callable, Iterable, Sequence
from ipaddress import ip_interface
from urllib.parse import urlsplit

from etcd_renumber.rehearsal.lab.addresses import last_free, strip_prefix, url_host
from etcd_renumber.rehearsal.lab.namespaces import Namespaces
from etcd_renumber.rehearsal.lab.network import add_device_address, run_ip
from etcd_renumber.rehearsal.simulated.host import SimulatedHost


class LoadHost:
    """`networks` are those of eth0, eth1 and so on. `send` receives "+URL" and "-URL" when the URLs change."""

    def __init__(
        self, namespaces: Namespaces, networks: Sequence[str], taken: Iterable[str], send: Callable[[str], None]
    ) -> None:
        self.namespaces = namespaces
        self.networks = list(networks)
        self.send = send
        self.taken = {ip_interface(interface).ip for interface in taken}
        self.subnets: set[tuple[str, str]] = set()
        self.urls: list[str] = []

    def follow_new_address(self, host: SimulatedHost, network: str, interface: str) -> None:
        """Take an address in the subnet of a host's new address, or add a route if it has none. Record etcd's URL."""
        added = ip_interface(interface)
        subnet = str(added.network)
        device = f"eth{self.networks.index(network)}"
        self.taken.add(added.ip)
        if added.network.num_addresses == 1:
            run_ip(self.namespaces, "route", "replace", subnet, "dev", device)
        elif (network, subnet) not in self.subnets:
            self.subnets.add((network, subnet))
            own = last_free(subnet, self.taken)
            self.taken.add(ip_interface(own).ip)
            add_device_address(self.namespaces, device, own)
        flags = host.spec.etcd
        if flags and (str(added.ip) == flags.address or host.kubelet_was_started):
            url = f"https://{url_host(str(added.ip))}:{host.flags().client_port}"
            self.urls.append(url)
            self.send(f"+{url}")

    def forget_address(self, interface: str) -> None:
        """Remove the URLs with an address that a host no longer has."""
        for url in list(self.urls):
            if urlsplit(url).hostname == strip_prefix(interface):
                self.urls.remove(url)
                self.send(f"-{url}")
