"""The servers outside Kubernetes: a name server on the gateway, and a database on a worker."""

from __future__ import annotations

from etcd_renumber.rehearsal.kubeadm.applications import layout
from etcd_renumber.rehearsal.kubeadm.cluster import LabCluster
from etcd_renumber.rehearsal.kubeadm.files import ADMIN_UNITS
from etcd_renumber.rehearsal.kubeadm.machine import Machine

CONFIG_DIRECTORY = "/etc/lab-name-server"
# The server listens on whichever addresses the gateway has. It serves the root zone, so it forwards nothing.
COREFILE = f""".:53 {{
    file {CONFIG_DIRECTORY}/root.zone
}}
"""
# The address is reserved for documentation. The probes only look it up.
ZONE = f""". 5 IN SOA gateway.test. admin.test. 1 3600 600 86400 5
. 5 IN NS gateway.test.
{layout.OUTSIDE_NAME}. 5 IN A 203.0.113.80
"""


def prepare(cluster: LabCluster) -> None:
    """Install both servers before the first boot, and make every node use the name server."""
    gateway = cluster.gateway
    gateway.write_text(f"{CONFIG_DIRECTORY}/Corefile", COREFILE)
    gateway.write_text(f"{CONFIG_DIRECTORY}/root.zone", ZONE)
    _add_service(gateway, "lab-name-server", f"/usr/libexec/lab-name-server -conf {CONFIG_DIRECTORY}/Corefile")
    for machine in cluster.hosts.values():
        machine.use_gateway_as_name_server()

    server = cluster[layout.server_node(cluster.spec).name]
    _add_service(server, "lab-database", f"/usr/libexec/lab-probe --listen :{layout.DATABASE_PORT}")


def _add_service(machine: Machine, name: str, command: str) -> None:
    machine.write_text(f"{ADMIN_UNITS}/{name}.service", f"[Service]\nExecStart={command}\nRestart=always\n")
    machine.enable(name, ADMIN_UNITS)
