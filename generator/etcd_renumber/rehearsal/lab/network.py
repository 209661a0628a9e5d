"""The network of a lab: bridges in the outer namespaces, and a veth pair from a bridge to each host.

The outer end of a pair is called a port. A kubeadm node creates its own pair at every boot: see kubeadm/node.sh.
"""

from __future__ import annotations

import subprocess

from etcd_renumber.rehearsal.lab.namespaces import PATH, Namespaces


def run_ip(namespaces: Namespaces, *arguments: str, missing_ok: bool = False) -> str:
    """Run `ip` in a network namespace and return its output. Raises RuntimeError if it fails, unless `missing_ok`.

    Process IDs in the arguments are those of this PID namespace.
    """
    argv = [*namespaces.enter("net"), "ip", *arguments]
    result = subprocess.run(argv, capture_output=True, text=True, env={"PATH": PATH, "LC_ALL": "C"}, check=False)
    if result.returncode and not missing_ok:
        raise RuntimeError(f"ip {' '.join(arguments)}: {result.stderr.strip()}")
    return result.stdout


def create_bridge(outer: Namespaces, bridge: str) -> None:
    """Create a bridge and bring it up."""
    run_ip(outer, "link", "add", "name", bridge, "type", "bridge", "mcast_snooping", "0")
    set_link(outer, bridge, up=True)


def connect_to_bridge(outer: Namespaces, bridge: str, port: str, host: Namespaces, device: str) -> None:
    """Give a host a network device that is connected to a bridge."""
    run_ip(outer, "link", "add", "name", port, "type", "veth", "peer", "name", device, "netns", str(host.pid))
    run_ip(outer, "link", "set", port, "master", bridge, "up")
    set_link(host, device, up=True)


def set_link(namespaces: Namespaces, device: str, *, up: bool) -> None:
    """Bring a device up or down. If a port is down, its host only notices that the carrier is missing."""
    run_ip(namespaces, "link", "set", device, "up" if up else "down")


def add_device_address(namespaces: Namespaces, device: str, interface: str) -> None:
    """Add an address such as "192.0.2.1/24". IPv6 skips duplicate address detection, so it works at once."""
    options = ["nodad"] if ":" in interface else []
    run_ip(namespaces, "address", "add", interface, "dev", device, *options)
