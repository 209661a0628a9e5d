"""Causes that keep a node down whatever its address: expired certificates, and a changed host name."""

from __future__ import annotations

from collections.abc import Iterator

from etcd_renumber.model.about_host import AboutHost
from etcd_renumber.model.problem import Problem
from etcd_renumber.validation.entries import listed

KUBELET_CONF = "/etc/kubernetes/kubelet.conf"


def node_state_rules(name: str, about: AboutHost, place: str) -> Iterator[Problem]:
    """Yield an error for each such cause on this host."""
    yield from _expired_certificates(name, about, place)
    registered, configured = about.node_name, about.state.kubelet_name
    # A cloud provider chooses the Node's name itself.
    if registered and configured and registered != configured and not about.cloud_provider:
        fact = f"the host name has changed: kubelet calls itself {configured}, but its certificate is for {registered}"
        hint = (
            f"on that host, run `sudo hostnamectl set-hostname {registered}`. To keep the new host name, add "
            f"--hostname-override={registered} to /var/lib/kubelet/kubeadm-flags.env instead. Then run "
            "`sudo systemctl restart kubelet`, and this command again"
        )
        yield Problem(fact, place, name, hint, code="host-name-changed")


def _expired_certificates(name: str, about: AboutHost, place: str) -> Iterator[Problem]:
    dates = dict(about.state.expired)
    authorities = [file for file in dates if file.endswith("/ca.crt")]
    renewable = [file for file in dates if file not in (*authorities, KUBELET_CONF)]
    if authorities:
        fact = f"the CA on {name} expired on {dates[authorities[0]]}: {listed(authorities)}"
        hint = 'kubeadm cannot renew a CA. Follow "Manual Rotation of CA Certificates" in Kubernetes\' documentation'
        yield Problem(fact, place, name, hint, code="ca-expired")
        return
    if renewable:
        fact = f"certificates on {name} expired on {dates[renewable[0]]}: {listed(renewable)}"
        hint = (
            "on that host, run `sudo kubeadm certs renew all`. It needs no API. If your ~/.kube/config is a copy of "
            "admin.conf, copy that again. Then run this command again"
        )
        yield Problem(fact, place, name, hint, code="certificate-expired")
    if KUBELET_CONF in dates:
        fact = f"kubelet's certificate on {name} expired on {dates[KUBELET_CONF]}"
        hint = (
            "on a control plane node, run `sudo kubeadm kubeconfig user --org system:nodes --client-name "
            f"system:node:{about.node_name or name}`. Save its output as {KUBELET_CONF} on {name}, with mode 600 and "
            "the `server:` of the present file, and delete /var/lib/kubelet/pki/kubelet-client-current.pem there. "
            "Then run this command again"
        )
        yield Problem(fact, place, name, hint, code="kubelet-certificate-expired")
