"""The text of a report that describes how a simulated cluster differs from the user's cluster."""

from __future__ import annotations

from collections.abc import Sequence
from pathlib import Path

from etcd_renumber.model.change import Change
from etcd_renumber.rehearsal.simulated import api, kubelet
from etcd_renumber.rehearsal.subnets import describe_network

NOT_TESTED = (
    "not tested, because these components are fakes: API writes, the Leases of controller-manager and scheduler, the "
    "kubelet restart and the Node's address; `rehearse --control-plane` tests them on a real control plane"
)


def describe_simulation(change: Change, snapshot: Path | None) -> tuple[str, ...]:
    """Return one note for each part of the test cluster that is assumed or fake."""
    data = f"the data of {snapshot.name}" if snapshot else "an empty database"
    services = "kubelet.service"
    if any(facts.unit_files for facts in change.cluster.facts.values()):
        services += " and the etcd service"
    if change.topology.moves_cluster:
        manual_work = "addresses: added and removed with `ip`; no network configuration was edited"
    else:
        manual_work = (
            "manual steps: only their checks ran; nothing here has a load balancer, a ConfigMap or a network plugin"
        )
    return (
        f"network: {describe_network(change)}",
        "certificates: issued by a temporary CA, with kubeadm's names and the old address; none of your keys were used",
        "openssl: the real program, except that it prints the reviewed fingerprint for the temporary CA",
        f"systemctl, journalctl: fakes that support only {services}",
        f"kubelet: a fake that starts its first pod after {kubelet.FIRST_POD:g} s if no API responds and after "
        f"{kubelet.FIRST_POD_API:g} s otherwise, as measured on 1.37.2; every pod except etcd is an idle process",
        "API, controller-manager, scheduler: a fake that answers the runbook's health checks for its own host while "
        f"these processes run; it is ready {api.READY_AFTER:g} s after kube-apiserver starts "
        "(a real one takes 5 to 6 s)",
        f"data: {data}, plus the keys written during the rehearsal",
        *describe_skipped_workers(change),
        manual_work,
        NOT_TESTED,
    )


def describe_skipped_workers(change: Change, rehearsed: Sequence[str] = ()) -> tuple[str, ...]:
    """Return a note if the mapping has more workers than those that were rehearsed."""
    skipped = [worker.name for worker in change.cluster.mapping.workers if worker.name not in rehearsed]
    if not skipped:
        return ()
    return (f"workers: {', '.join(rehearsed) or 'none'}; the steps of {', '.join(skipped)} were not rehearsed",)
