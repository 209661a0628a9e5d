"""A real host whose kubelet has its files as Kubespray writes them."""

from __future__ import annotations

from pathlib import Path

from etcd_renumber.rehearsal.kubeadm.acceptance import accept
from etcd_renumber.rehearsal.kubeadm.cluster import LabCluster
from etcd_renumber.rehearsal.kubeadm.spec import ClusterSpec, moving_masters
from harness.lab_change import LabChange
from harness.versions import CURRENT_VERSION
from tests.support import cluster_checks as state

SPEC = ClusterSpec(CURRENT_VERSION, nodes=moving_masters(1, 1))
OLD, NEW = str(SPEC.nodes[0].old), str(SPEC.nodes[0].new)
FLAGS, CONFIG = "/etc/kubernetes/kubelet.env", "/etc/kubernetes/kubelet-config.yaml"
UNIT = f"""[Service]
EnvironmentFile=-{FLAGS}
ExecStart=/usr/bin/kubelet $KUBELET_ADDRESS $KUBELET_ARGS
Restart=always
RestartSec=10

[Install]
WantedBy=multi-user.target
"""
ENV = f"""KUBELET_ADDRESS="--node-ip={OLD}"
KUBELET_ARGS="--config={CONFIG} --kubeconfig=/etc/kubernetes/kubelet.conf"
"""


def test_kubelet_gets_the_new_address_and_undo_restores_its_files(cluster: LabCluster, tmp_path: Path) -> None:
    host = cluster["master1"]
    files = {FLAGS: ENV, CONFIG: host.read_text("/var/lib/kubelet/config.yaml") + f'address: "{OLD}"\n'}
    for path, text in {**files, "/etc/systemd/system/kubelet.service": UNIT}.items():
        host.write_text(path, text)
    host.run_or_fail(["rm", "-r", "/usr/lib/systemd/system/kubelet.service.d", "/var/lib/kubelet/kubeadm-flags.env"])
    host.run_or_fail(["bash", "-c", "systemctl reenable kubelet && systemctl restart kubelet"])
    real = LabChange(cluster, tmp_path)
    real.run_plan(until="master1 remove")
    real.undo("master1", "move")
    assert {path: host.read_text(path) for path in files} == files
    real.run_plan(start="master1 move")
    assert {path: host.read_text(path) for path in files} == {p: text.replace(OLD, NEW) for p, text in files.items()}
    assert f"{NEW}:10250" in host.run_or_fail(["ss", "-Hltn"])
    state.assert_change_is_complete(cluster, real)
    accept(cluster)
