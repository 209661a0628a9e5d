"""Only the host's own address is replaced in kubeconfigs, kubelet's files and /etc/hosts. All other bytes stay."""

from __future__ import annotations

import subprocess
from pathlib import Path

import pytest

from tests.support.library_source import SETTINGS, library_source

OLD, NEW = "192.168.100.10", "192.168.110.10"
OLD6, NEW6 = "fd00:100::a", "fd00:110::a"
# What `move` does to these files, below another root. The two fakes keep it away from this machine's own files.
MOVE = """
systemctl() {{ :; }}
discard_staged_files() {{ :; }}
VERB=apply
etcd_member master1 {old} {new}
etcd_member master2 192.168.100.11 192.168.110.11
stage_kubeconfigs {old} {new} {root}/etc/kubernetes/controller-manager.conf
stage_hosts_file new master1
stage_kubelet_files {old} {new} {root}/etc/default/kubelet {root}/var/lib/kubelet/config.yaml
install_staged_files
"""


def replace_address(root: Path, old: str = OLD, new: str = NEW) -> None:
    library = library_source().replace("/etc/hosts", f"{root}/etc/hosts")
    script = write_file(root, "move.sh", SETTINGS + library + MOVE.format(root=root, old=old, new=new))
    result = subprocess.run(["bash", script], capture_output=True, text=True, timeout=60, check=False)
    assert result.returncode == 0, result.stderr


def write_file(root: Path, name: str, text: str) -> Path:
    path = root / name
    path.parent.mkdir(parents=True, exist_ok=True)
    path.write_text(text, newline="")
    return path


LINES = [
    ("server", "    server: https://192.168.100.10:6443", True),
    ("server", '    server: "https://192.168.100.10:6443"', True),
    ("server", "  - server: https://192.168.100.10", True),
    ("server", "    server: https://192.168.100.10:6443\r", True),
    ("server", "    server: https://192.168.100.10/k8s", True),
    ("server", "    server: https://192.168.100.101:6443", False),
    ("server", "    server: https://1192.168.100.10:6443", False),
    ("server", "    server: https://192.168.100.10.example:6443", False),
    ("server", "    server: https://192.168.100.11:6443", False),
    ("server", "    server: https://192a168b100c10:6443", False),
    ("server", "    proxy-url: https://192.168.100.10:6443", False),
    ("server", "    server: http://192.168.100.10:6443", False),
    ("config", "address: 192.168.100.10", True),
    ("config", 'address: "192.168.100.10"', True),
    ("config", "healthzBindAddress: 192.168.100.10", True),
    ("config", "address: 192.168.100.100", False),
    ("config", "clusterDNS: 192.168.100.10", False),
    ("config", "  address: 192.168.100.10", False),
    ("flags", 'KUBELET_KUBEADM_ARGS="--node-ip=192.168.100.10 --x=y"', True),
    ("flags", 'KUBELET_KUBEADM_ARGS="--x=y --node-ip=192.168.100.10"', True),
    ("flags", "KUBELET_EXTRA_ARGS=--node-ip=192.168.100.10", True),
    ("flags", "KUBELET_EXTRA_ARGS=--node-ip=192.168.100.10,fd00::1", True),
    ("flags", "KUBELET_EXTRA_ARGS=--node-ip=fd00::1,192.168.100.10", True),
    ("flags", "ExecStart=/usr/bin/kubelet --node-ip 192.168.100.10 \\", True),
    ("flags", "ExecStart=/usr/bin/kubelet --address=192.168.100.10", True),
    ("flags", "KUBELET_EXTRA_ARGS=--node-ip=192.168.100.101", False),
    ("flags", "KUBELET_EXTRA_ARGS=--node-ip=2192.168.100.10", False),
    ("flags", "KUBELET_EXTRA_ARGS=--node-labels=ip=192.168.100.10", False),
    ("flags", "NO_PROXY=192.168.100.10", False),
    ("hosts", "192.168.100.10 master1 master1.example", True),
    ("hosts", "\t192.168.100.10\tmaster1", True),
    ("hosts", "192.168.100.101 master1", False),
    ("hosts", "192.168.100.11 master2 192.168.100.10", False),
    ("hosts", "192.168.100.10", False),
]
PATHS = {
    "server": "etc/kubernetes/controller-manager.conf", "config": "var/lib/kubelet/config.yaml",
    "flags": "etc/default/kubelet", "hosts": "etc/hosts",
}  # fmt: skip


@pytest.mark.parametrize(("kind", "line", "changes"), LINES, ids=[f"{k}: {t.strip()}" for k, t, _ in LINES])
def test_only_the_hosts_own_address_in_a_known_setting_is_replaced(
    tmp_path: Path, kind: str, line: str, changes: bool
) -> None:
    before = f"# {OLD} in a comment stays\n{line}\nlast: {OLD} without an end of line"
    path = write_file(tmp_path, PATHS[kind], before)
    replace_address(tmp_path)
    assert path.read_bytes().decode() == (before.replace(line, line.replace(OLD, NEW)) if changes else before)


def test_an_ipv6_address_has_brackets_in_a_url_but_not_in_a_flag(tmp_path: Path) -> None:
    conf = write_file(tmp_path, PATHS["server"], f"    server: https://[{OLD6}]:6443\n")
    flags = write_file(tmp_path, PATHS["flags"], f"KUBELET_EXTRA_ARGS=--node-ip={OLD6}\n")
    replace_address(tmp_path, OLD6, NEW6)
    assert conf.read_text() == f"    server: https://[{NEW6}]:6443\n"
    assert flags.read_text() == f"KUBELET_EXTRA_ARGS=--node-ip={NEW6}\n"


def test_undo_restores_the_address_and_keeps_renewed_credentials(tmp_path: Path) -> None:
    path = write_file(tmp_path, PATHS["server"], f"    server: https://{OLD}:6443\n    key: one\n")
    replace_address(tmp_path)
    path.write_text(path.read_text().replace("one", "two"))
    replace_address(tmp_path, NEW, OLD)
    assert path.read_text() == f"    server: https://{OLD}:6443\n    key: two\n"
