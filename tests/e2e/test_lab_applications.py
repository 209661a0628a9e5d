"""The lab detects broken applications. Otherwise a move that passes its checks would prove nothing."""

from __future__ import annotations

import json

from etcd_renumber.rehearsal.kubeadm import acceptance, netplan
from etcd_renumber.rehearsal.kubeadm.applications import workloads
from etcd_renumber.rehearsal.kubeadm.cluster import LabCluster
from etcd_renumber.rehearsal.kubeadm.probes import Probes
from harness.lab_move import NEW_GATEWAY, OLD_SUBNET, SINGLE_WITH_APPLICATIONS
from harness.lab_recovery import boot_in_new_subnet
from tests.support.lab_cluster import lab_cluster


def relax_webhook(cluster: LabCluster) -> None:
    patch = json.dumps({"webhooks": [{"name": "policy.lab.test", "failurePolicy": "Ignore"}]})
    cluster.kubectl_or_fail("patch", "validatingwebhookconfiguration", "lab-policy", f"--patch={patch}")


def test_each_broken_application_is_detected() -> None:
    with lab_cluster(SINGLE_WITH_APPLICATIONS) as cluster:
        server = cluster["worker1"]
        workloads.add_hidden_reference(cluster)

        server.run_or_fail(["systemctl", "stop", "lab-database"])
        cluster.retire_subnet(OLD_SUBNET)
        relax_webhook(cluster)

        server.wait_for(lambda: len(workloads.availability_problems(cluster)) >= 3, 60, "the three clients fail")
        with Probes(cluster) as probes:
            broken = {route.kind for route in probes.wait_until_working(10)}
        assert broken >= {"endpoints", "upstream-dns", "loadbalancer", "external-ip"}
        assert acceptance.current_problems(cluster).keys() >= {"paths", "workloads", "webhooks"}

        boot_in_new_subnet(cluster)
        assert netplan.name_servers(server.read_text(netplan.FILE)) == [NEW_GATEWAY]
        server.run_or_fail(["getent", "hosts", "www.outside.test"])
