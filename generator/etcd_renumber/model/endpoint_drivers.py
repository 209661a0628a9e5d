"""The load balancers and VIP managers. Each has one record here, and one file in templates/lib/endpoint/."""

from __future__ import annotations

from collections.abc import Collection
from dataclasses import dataclass
from typing import Literal

EndpointKind = Literal["haproxy", "nginx", "lvscare", "keepalived", "kube-vip"]

# The hooks that runbook.sh calls. lib/endpoint/drivers.sh lists those that the library calls.
#   preflight NUMBER             Refuses if the new VIP cannot get this number.
#   confirm                      Requires the operator's confirmation for side effects of a second VIP.
#   stage STAGE FILE SETTINGS    Stages a file, which the program then checks and reloads.
#   install STAGE FILE SETTINGS  Installs a file that takes effect at once.
#   settle STAGE                 Follows `install`, and waits for that effect.
#   test_paths VIP               Checks the new VIP before any client uses it.
#   hand_over                    Gives this node's VIPs to another node before its API server stops.
#   flush DIRECTION              Removes what a load balancer has left in the kernel for its former backends.
Hook = Literal["preflight", "confirm", "stage", "install", "settle", "test_paths", "hand_over", "flush"]
VIP_SETTINGS = "NUMBER VIP_PREFIX {old_interface} {new_interface}"


@dataclass(frozen=True)
class EndpointDriver:
    """A program that serves the API's endpoint."""

    kind: EndpointKind
    title: str
    role: Literal["balancer", "vip"]
    # The patterns of the commands that print a new version of its file. STAGE stands for the stage.
    editors: tuple[str, ...]
    hooks: tuple[Hook, ...] = ()
    flush_commands: tuple[str, ...] = ()  # the patterns of what that hook runs
    flush_programs: tuple[str, ...] = ()  # `preflight` of a move requires them
    has_virtual_address: bool = False  # it answers on an address that no interface has
    uses_vrrp: bool = False
    is_manifest: bool = False  # its file is the manifest of its static pod
    address_variables: tuple[str, ...] = ()  # those with the VIP, if it can run as a DaemonSet
    # For RUNBOOK.md, if the VIP moves. {number} is that of the new VIP.
    file_change: str = ""
    confirmation: str = ""
    impact: str = ""  # of a move of three or more members, as measured in the lab

    def function(self, hook: Hook) -> str:
        """Return the name of a hook's bash function."""
        return f"{self.kind.replace('-', '_')}_{hook}"


HAPROXY = EndpointDriver("haproxy", "HAProxy", "balancer", editors=("balancer_config STAGE haproxy",))

NGINX = EndpointDriver("nginx", "nginx", "balancer", editors=("balancer_config STAGE nginx",))

LVSCARE = EndpointDriver(
    "lvscare",
    "lvscare",
    "balancer",
    editors=("balancer_config STAGE lvscare",),
    hooks=("flush",),
    flush_commands=(
        "ip route replace ADDRESS via ADDRESS metric 50",
        "ipvsadm --delete-server --tcp-service BACKEND --real-server BACKEND",
        "ss -Kt state established dst BACKEND",
    ),
    flush_programs=("ipvsadm",),
    has_virtual_address=True,
    is_manifest=True,
    impact=(
        "**Not tested with lvscare itself.** `open-endpoint` restarts it on each worker, and resets that worker's "
        "connections to the API. Pods keep running. Each worker needs `ipvsadm`."
    ),
)

KEEPALIVED = EndpointDriver(
    "keepalived",
    "keepalived",
    "vip",
    editors=(f"keepalived_config STAGE {VIP_SETTINGS}",),
    hooks=("preflight", "confirm", "stage", "test_paths"),
    uses_vrrp=True,
    impact=(
        "No step hands the VIP to another node, so a load balancer behind it must skip the API server that restarts. "
        "With HAProxy on a test cluster, the longest gap between API writes was 0.35 s."
    ),
    file_change=(
        "The new VIP gets a copy of the old VIP's `vrrp_instance`, with `virtual_router_id {number}` and the node's "
        "address as its source. `close-endpoint` removes the first instance."
    ),
    confirmation=(
        "If keepalived has `notify` scripts for the API's VIP, `open-endpoint` also needs `--confirm`. These scripts "
        "will run for both instances, and with FAULT when the old one is removed. Check that this does no harm."
    ),
)

KUBE_VIP = EndpointDriver(
    "kube-vip",
    "kube-vip",
    "vip",
    editors=(f"kube_vip_manifest second {VIP_SETTINGS}", f"kube_vip_manifest services {VIP_SETTINGS}"),
    hooks=("install", "settle", "hand_over"),
    is_manifest=True,
    address_variables=("address", "vip_address"),
    impact=(
        "In `move`, a node that has a VIP first hands it to another node, and restarts kubelet once more for that. "
        "All connections through that VIP are reset. With kube-vip 1.2 and ARP on a test cluster, the longest gap "
        "between API writes was 0.45 s with the static pod, and 0.59 s with the DaemonSet. "
        "Addresses that kube-vip announces for Services may fail for up to 20 s in "
        "each `move`, and when the old VIP is removed; that was not measured."
    ),
    file_change=(
        "The new VIP gets a second manifest, kube-vip-{number}.yaml, **which keeps that name**. `close-endpoint` "
        "deletes this file. If it also serves Services, it stays, without the API's VIP."
    ),
)

ENDPOINT_DRIVERS = (HAPROXY, NGINX, LVSCARE, KEEPALIVED, KUBE_VIP)
ENDPOINT_KINDS = tuple(driver.kind for driver in ENDPOINT_DRIVERS)
BALANCER_KINDS = tuple(driver.kind for driver in ENDPOINT_DRIVERS if driver.role == "balancer")
VIP_KINDS = tuple(driver.kind for driver in ENDPOINT_DRIVERS if driver.role == "vip")
VRRP_KINDS = tuple(driver.kind for driver in ENDPOINT_DRIVERS if driver.uses_vrrp)
MANIFEST_KINDS = tuple(driver.kind for driver in ENDPOINT_DRIVERS if driver.is_manifest)
# The parts of the library that collect.sh contains too.
ENDPOINT_READERS = tuple(f"lib/endpoint/{name}_reader.sh" for name in ("haproxy", "nginx", "keepalived", "kube_vip"))


def drivers_of(kinds: Collection[str]) -> list[EndpointDriver]:
    """Return the drivers of these kinds, and ignore other kinds of file."""
    return [driver for driver in ENDPOINT_DRIVERS if driver.kind in kinds]
