"""A NetworkPolicy with ipBlocks on the probe pods, for a lab cluster whose network plugin enforces it."""

from __future__ import annotations

import threading
from collections.abc import Iterator
from concurrent.futures import ThreadPoolExecutor
from contextlib import contextmanager
from pathlib import Path
from string import Template

from etcd_renumber.rehearsal.kubeadm.addons import NAMESPACE
from etcd_renumber.rehearsal.kubeadm.cluster import LabCluster
from etcd_renumber.rehearsal.kubeadm.probes import Probes
from etcd_renumber.rehearsal.kubeadm.programs import PROBE_IMAGE
from etcd_renumber.rehearsal.lab.addresses import strip_prefix

# Only an ipBlock with a worker's address lets the probe pods reach this Service.
ALLOWED_SERVICE = "on-node"


def enforce_policy(cluster: LabCluster) -> None:
    """Create the policy, and check that it is what keeps the probe pods from the gateway."""
    spec = cluster.spec
    assert _pod_reaches_gateway(cluster)
    manifest = Template(Path(__file__).with_suffix(".yaml").read_text()).substitute(
        image=PROBE_IMAGE,
        node=spec.workers[0].name,
        server=spec.workers[0].old,
        api=spec.nodes[0].old,
        subnet=spec.subnets[0],
        pods=spec.pods,
    )
    cluster.apply(manifest)
    cluster.wait_available(NAMESPACE, ALLOWED_SERVICE)
    assert_policy_works(cluster)


def assert_policy_works(cluster: LabCluster) -> None:
    with Probes(cluster, (ALLOWED_SERVICE,)) as probes:
        assert probes.wait_until_working(60) == {}
    assert not _pod_reaches_gateway(cluster)


@contextmanager
def always_denied(cluster: LabCluster) -> Iterator[None]:
    """Require that the policy denies every connection to the gateway in this block."""
    done = threading.Event()

    def try_until_done() -> list[bool]:
        results = []
        while not done.wait(0.5):
            results.append(_pod_reaches_gateway(cluster))
        return results

    with ThreadPoolExecutor(1) as pool:
        attempts = pool.submit(try_until_done)
        try:
            yield
        finally:
            done.set()
    print(f"the policy denied {attempts.result().count(False)} of {len(attempts.result())} forbidden attempts")
    assert set(attempts.result()) == {False}


def _pod_reaches_gateway(cluster: LabCluster) -> bool:
    machine = cluster[cluster.spec.workers[-1].name]
    pid = machine.run_or_fail(["pgrep", "--full", "probe /probe-data$"]).strip()
    address = strip_prefix(cluster.gateway.configured_addresses()[0])
    connect = ["socat", "-u", "/dev/null", f"TCP:{address}:8080,connect-timeout=0.5"]
    result = machine.run(["nsenter", "--net", f"--target={pid}", *connect])
    assert result.exit == 0 or "timed out" in result.text, result.text
    return result.exit == 0
