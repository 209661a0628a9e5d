"""Network and kernel variants for simulated clusters: routers, missing tools, hosts that stay."""

from __future__ import annotations

from collections.abc import Callable, Mapping
from dataclasses import dataclass, field

from etcd_renumber.rehearsal.lab.host_spec import HostSpec, Nic
from harness.scenario import Host, hosts
from harness.simulated_change import SimulatedChange

SAME_SUBNET = "192.168.100.1{}"
ROUTER = HostSpec(
    "router", addresses=("192.168.100.1/24",), extra_nics=(Nic("new", ("192.168.110.1/24",)),), forwards=True
)


def without_programs(*tools: str) -> Callable[[SimulatedChange], None]:
    """Make these commands unusable on the hosts."""

    def disable(simulation: SimulatedChange) -> None:
        for member in simulation.scenario.members:
            for tool in tools:
                simulation[member.name].write_text(f"/usr/local/sbin/{tool}", "#!/bin/bash\nexit 1\n", 0o755)

    return disable


def without_socket_destroy(simulation: SimulatedChange) -> None:
    """Simulate a kernel that cannot close connections: ss prints nothing and closes nothing."""
    text = '#!/bin/bash\nfor word; do case $word in -K*) exit 0 ;; esac; done\nexec /usr/bin/ss "$@"\n'
    for member in simulation.scenario.members:
        simulation[member.name].write_text("/usr/local/sbin/ss", text, 0o755)


def track_connections(simulation: SimulatedChange) -> None:
    """Add a rule like those of kube-proxy, so that connections are tracked with and without the runbook's rules."""
    for member in simulation.scenario.members:
        tool = "ip6tables" if ":" in member.old else "iptables"
        rule = "-w -A INPUT -m conntrack --ctstate INVALID -j DROP"
        simulation[member.name].run_or_fail([f"/usr/sbin/{tool}", *rule.split()])


def add_route_to_new_network(simulation: SimulatedChange) -> None:
    simulation["master3"].run_or_fail(["ip", "route", "add", "192.168.110.0/24", "dev", "eth0"])


@dataclass(frozen=True)
class Topology:
    """A cluster, its network, and the features that its hosts lack.

    `unchanged_host` is the one host whose address has not changed yet.
    """

    version: str
    members: list[Host] = field(default_factory=lambda: hosts(3))
    setup: tuple[Callable[[SimulatedChange], None], ...] = (track_connections,)
    unchanged_host: str = ""
    bits: int = 24
    options: Mapping[str, object] = field(default_factory=dict)


def with_management_network(members: list[Host]) -> dict[str, object]:
    """Put the default route on an interface that etcd does not use."""
    nics = {
        m.name: [Nic("wire", (f"{m.old}/24",)), Nic("mgmt", (f"10.0.0.{n}/24",), "10.0.0.254")]
        for n, m in enumerate(members, 1)
    }
    return {"nics": nics}


def across_router(members: list[Host]) -> dict[str, object]:
    """Put the old and the new addresses on two networks with a router between them."""
    nics = {m.name: [Nic("wire", (f"{m.old}/24",), "192.168.100.1"), Nic("new")] for m in members}
    return {"nics": nics, "extra_hosts": [ROUTER], "device": "eth1", "gateway": "192.168.110.1"}


STAYS = Host("master3", "192.168.100.12", "192.168.100.12")
V6 = hosts(3, "fd00:a::{}", "fd00:b::{}")
NO_NFT = without_programs("nft")
