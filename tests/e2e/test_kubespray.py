"""A change of a lab node whose kubelet is configured as Kubespray does it."""

from __future__ import annotations

from pathlib import Path

from etcd_renumber.rehearsal.kubeadm.acceptance import accept
from etcd_renumber.rehearsal.kubeadm.cluster import LabCluster
from etcd_renumber.rehearsal.kubeadm.spec import ClusterSpec, moving_masters
from harness.lab_change import LabChange
from harness.versions import CURRENT_VERSION
from tests.support import cluster_checks

SPEC = ClusterSpec(CURRENT_VERSION, nodes=moving_masters(1, 1))
OLD, NEW = str(SPEC.nodes[0].old), str(SPEC.nodes[0].new)
ENV_FILE, CONFIG_FILE = "/etc/kubernetes/kubelet.env", "/etc/kubernetes/kubelet-config.yaml"
UNIT_TEXT = f"""[Service]
EnvironmentFile=-{ENV_FILE}
ExecStart=/usr/bin/kubelet $KUBELET_ADDRESS $KUBELET_ARGS
Restart=always
RestartSec=10

[Install]
WantedBy=multi-user.target
"""
ENV_TEXT = f"""KUBELET_ADDRESS="--node-ip={OLD}"
KUBELET_ARGS="--config={CONFIG_FILE} --kubeconfig=/etc/kubernetes/kubelet.conf"
"""


def test_kubelet_gets_the_new_address_and_undo_restores_its_files(cluster: LabCluster, tmp_path: Path) -> None:
    host = cluster["master1"]
    files = {ENV_FILE: ENV_TEXT, CONFIG_FILE: host.read_text("/var/lib/kubelet/config.yaml") + f'address: "{OLD}"\n'}
    for path, text in {**files, "/etc/systemd/system/kubelet.service": UNIT_TEXT}.items():
        host.write_text(path, text)
    host.run_or_fail(["rm", "-r", "/usr/lib/systemd/system/kubelet.service.d", "/var/lib/kubelet/kubeadm-flags.env"])
    host.run_or_fail(["bash", "-c", "systemctl reenable kubelet && systemctl restart kubelet"])
    lab_change = LabChange(cluster, tmp_path)
    lab_change.run_plan(until="master1 remove")
    lab_change.undo("master1", "move")
    assert {path: host.read_text(path) for path in files} == files
    lab_change.run_plan(start="master1 move")
    assert {path: host.read_text(path) for path in files} == {p: text.replace(OLD, NEW) for p, text in files.items()}
    assert f"{NEW}:10250" in host.run_or_fail(["ss", "-Hltn"])
    cluster_checks.assert_change_is_complete(cluster, lab_change)
    accept(cluster)
