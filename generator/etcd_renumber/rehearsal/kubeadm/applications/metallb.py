"""MetalLB in layer 2 mode, installed from the manifest in its Go module."""

from __future__ import annotations

import re
import time

from etcd_renumber.rehearsal.binaries import go_build
from etcd_renumber.rehearsal.kubeadm import addons
from etcd_renumber.rehearsal.kubeadm.applications import layout
from etcd_renumber.rehearsal.kubeadm.cluster import LabCluster
from etcd_renumber.rehearsal.kubeadm.programs import METALLB_IMAGES

IN_NAMESPACE = "--namespace=metallb-system"
PIN_ANNOTATION = "metallb.io/loadBalancerIPs"
# Matches the reference in a line such as "image: registry.example/metallb/speaker:v0.16.2".
IMAGE_REFERENCE = re.compile(r"(?<=image: )\S+/metallb/(\w+):\S+")
SECONDS = 240


def start(cluster: LabCluster) -> None:
    """Apply MetalLB's own manifest with the lab's images."""
    manifest = (go_build.ensure_built("metallb") / "metallb-native.yaml").read_text(encoding="utf-8")
    cluster.apply(IMAGE_REFERENCE.sub(lambda match: METALLB_IMAGES[match[1]], manifest))


def assign_addresses(cluster: LabCluster) -> None:
    """Create the pool, and wait until the LoadBalancer Services have their addresses."""
    host_parts = (layout.POOL[0], layout.POOL[-1], layout.LOAD_BALANCERS[layout.UNPINNED])
    first, last, unpinned = (layout.pool_addresses(cluster.spec, part)[0] for part in host_parts)
    _deliver_certificate(cluster)

    # A Service keeps its address when the pin is removed.
    annotate = ("annotate", "--overwrite", "service", layout.UNPINNED, f"--namespace={layout.NAMESPACE}")
    cluster.kubectl_or_fail(*annotate, f"{PIN_ANNOTATION}={unpinned}")
    cluster.apply(addons.render("metallb_pool", first=first, last=last), seconds=SECONDS)
    _wait_for_field(
        cluster,
        ".status.loadBalancer.ingress[0].ip",
        "service",
        *layout.LOAD_BALANCERS,
        f"--namespace={layout.NAMESPACE}",
    )
    cluster.kubectl_or_fail(*annotate, f"{PIN_ANNOTATION}-")


def problems(cluster: LabCluster) -> list[str]:
    """Return the LoadBalancer Services that do not have their original host part."""
    found = []
    for name, host_part in layout.LOAD_BALANCERS.items():
        status = cluster.get("service", name, f"--namespace={layout.NAMESPACE}")["status"]
        address = ", ".join(entry["ip"] for entry in status["loadBalancer"].get("ingress", []))
        if address not in map(str, layout.pool_addresses(cluster.spec, host_part)):
            found.append(f"Service {name} has {address or 'no address'}, expected the host part {host_part}")
    return found


def _deliver_certificate(cluster: LabCluster) -> None:
    """Make kubelet mount the certificate that the controller has created for its webhook.

    kubelet refreshes a Secret's files when the pod changes, and otherwise only after a minute or more.
    """
    _wait_for_field(cluster, r".data.tls\.crt", "secret", "metallb-webhook-cert", IN_NAMESPACE)
    controller = ("pods", "--selector=component=controller", IN_NAMESPACE)
    cluster.kubectl_or_fail("annotate", "--overwrite", *controller, f"lab.test/refreshed={time.time():.0f}")


def _wait_for_field(cluster: LabCluster, field: str, *objects: str) -> None:
    cluster.kubectl_or_fail("wait", f"--for=jsonpath={{{field}}}", *objects, seconds=SECONDS)
