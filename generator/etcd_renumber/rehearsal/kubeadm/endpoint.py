"""The control plane endpoint of a lab cluster: HAProxy on the gateway, HAProxy behind keepalived, or kube-vip."""

from __future__ import annotations

from collections.abc import Iterable

from etcd_renumber.rehearsal.kubeadm.external_addons import ENDPOINT_POD, addon_text
from etcd_renumber.rehearsal.kubeadm.spec import VIP_PORT, ClusterSpec, NodeSpec
from etcd_renumber.rehearsal.lab.addresses import strip_prefix, url_host

HAPROXY_FILE = "/etc/haproxy/haproxy.cfg"
KEEPALIVED_FILE = "/etc/keepalived/keepalived.conf"
KUBE_VIP_FILE = "/etc/kubernetes/manifests/kube-vip.yaml"
HAPROXY = """global
  maxconn 4000
defaults
  mode tcp
  timeout connect 2s
  timeout client 1h
  timeout server 1h
  default-server inter 500ms fall 2 rise 1
frontend api
{binds}
  default_backend apiservers
backend apiservers
  balance roundrobin
  option redispatch
{servers}
"""
KEEPALIVED = """vrrp_script haproxy_runs {{
  script "/usr/bin/pgrep -x haproxy"
  interval 2
}}
vrrp_instance api {{
  state BACKUP
  interface eth0
  virtual_router_id 51
  priority {priority}
  advert_int 1
  virtual_ipaddress {{
    {address}
  }}
  track_script {{
    haproxy_runs
  }}
}}
"""


def external_haproxy(spec: ClusterSpec) -> str:
    """Return the gateway's configuration. It has the old and the new address of every node from the start."""
    binds = [f"{url_host(strip_prefix(interface))}:{spec.port}" for interface in spec.balancer]
    backends = [
        (node, str(address)) for node in spec.all_control_plane_nodes for address in dict.fromkeys((node.old, node.new))
    ]
    return _haproxy(binds, backends)


def local_haproxy(spec: ClusterSpec, backends: Iterable[tuple[NodeSpec, str]]) -> str:
    """Return the configuration on a control plane node. `backends` are nodes with one of their addresses."""
    every_address = "[::]" if spec.nodes[0].old.version == 6 else "*"
    return _haproxy([f"{every_address}:{VIP_PORT}"], backends)


def keepalived(spec: ClusterSpec, node: NodeSpec) -> str:
    """Return keepalived's configuration. The first control plane node has the highest priority."""
    return KEEPALIVED.format(priority=150 - spec.nodes.index(node), address=spec.vip)


def kube_vip(spec: ClusterSpec, during_init: bool = False) -> str:
    """Return the add-on's static pod. From Kubernetes 1.29, admin.conf has no rights until `kubeadm init` has ended."""
    manifest = addon_text(spec, ENDPOINT_POD)
    if during_init and spec.minor >= (1, 29):
        return manifest.replace(" path: /etc/kubernetes/admin.conf", " path: /etc/kubernetes/super-admin.conf")
    return manifest


def _haproxy(binds: Iterable[str], backends: Iterable[tuple[NodeSpec, str]]) -> str:
    servers = [
        f"  server {node.name}-{'old' if address == str(node.old) else 'new'} {url_host(address)}:6443 check"
        for node, address in backends
    ]
    return HAPROXY.format(binds="\n".join(f"  bind {bind}" for bind in binds), servers="\n".join(servers))
