"""systemd and kubelet configurations that differ from kubeadm's defaults."""

from __future__ import annotations

from pathlib import Path

import pytest

from tests.support.fake_host import FakeHost
from tests.support.lib_call import call

OLD, NEW = "192.168.100.10", "192.168.110.10"


def systemctl(**properties: object) -> str:
    """Return a fake that prints those of these properties that are queried."""
    lines = [f'[[ "$* " != *"-p {name} "* ]] || echo "{name}={value}"' for name, value in properties.items()]
    return "systemctl() {\n" + "\n".join(lines) + "\n}\n"


def test_the_drop_ins_of_kubelet_are_rewritten(tmp_path: Path) -> None:
    drop_in = tmp_path / "kubelet.conf.d/20-host.conf"
    drop_in.parent.mkdir()
    drop_in.write_text(f"address: {OLD}\n")
    (tmp_path / "flags").write_text(f'KUBELET_EXTRA_ARGS="--config-dir={drop_in.parent}"\n')
    (tmp_path / "unit").write_text(f"[Service]\nEnvironmentFile=-{tmp_path}/flags\n")
    fake = systemctl(FragmentPath=tmp_path / "unit")
    result = call(tmp_path, f"{fake}stage_kubelet_files {OLD} {NEW}\ninstall_staged_files")
    assert result.returncode == 0, result.stderr
    assert drop_in.read_text() == f"address: {NEW}\n"


def test_a_drop_in_overrides_the_static_pod_directory(tmp_path: Path) -> None:
    (tmp_path / "config").write_text("staticPodPath: /etc/kubernetes/manifests\n")
    (tmp_path / "10-pods.conf").write_text("staticPodPath: /srv/pods\n")
    (tmp_path / "20-other.conf").write_text("maxPods: 200\n")
    flags = f"kubelet_flag() {{ case $1 in config) echo {tmp_path}/config ;; config-dir) echo {tmp_path} ;; esac; }}\n"
    assert call(tmp_path, flags + "static_pod_directory").stdout == "/srv/pods\n"


def test_collect_reads_the_drop_ins_of_kubelet(tmp_path: Path) -> None:
    host = FakeHost(tmp_path)
    host.write("/etc/kubernetes/kubelet.conf", "")
    host.write("/var/lib/kubelet/config.yaml", "address: 0.0.0.0\n")
    host.write("/etc/kubernetes/kubelet.conf.d/20-host.conf", f"address: {host.address}\n")
    host.start("kubelet", "kubelet", "--config-dir=/etc/kubernetes/kubelet.conf.d")
    assert str(host.host_facts().kubelet_address) == host.address


@pytest.mark.parametrize("printed", ["EnvironmentFiles", "EnvironmentFile"], ids=["systemd 238", "systemd 219"])
def test_collect_copies_the_environment_file_of_etcd(tmp_path: Path, printed: str) -> None:
    host = FakeHost(tmp_path, "master1", OLD)
    host.write("/etc/systemd/system/etcd.service", "[Service]\nExecStart=/usr/bin/etcd\n")
    host.write("/etc/etcd/etcd.conf", "ETCD_NAME=master1\n")
    host.program(
        "systemctl",
        f"""case $* in
          *'FragmentPath etcd') echo FragmentPath=/etc/systemd/system/etcd.service ;;
          *'EnvironmentFiles etcd') echo '{printed}=/etc/etcd/etcd.conf (ignore_errors=no)' ;;
        esac""",
    )
    assert host.collect()["etcd.env"] == b"ETCD_NAME=master1\n"


@pytest.mark.parametrize(
    ("unit", "needed", "reloads"),
    [("ExecStart=kubelet", "no", False), ("ExecStart=kubelet", "yes", True), (f"--node-ip={NEW}", "no", True)],
)
def test_systemd_is_reloaded_only_for_a_changed_unit(tmp_path: Path, unit: str, needed: str, reloads: bool) -> None:
    (tmp_path / "unit").write_text(unit)
    fakes = systemctl(FragmentPath=tmp_path / "unit", NeedDaemonReload=needed) + "is_reconnected() { false; }\n"
    result = call(tmp_path, f"{fakes}HAS_KUBELET=yes\nstart_control_plane")
    assert result.returncode == 0, result.stderr
    assert ("# systemctl daemon-reload" in result.stdout) == reloads


def test_a_failed_reset_does_not_keep_etcd_down(tmp_path: Path) -> None:
    fakes = "systemctl() { [[ $1 != reset-failed ]]; }\nis_reconnected() { false; }\n"
    result = call(tmp_path, f"{fakes}SYSTEMD_SERVICE=etcd.service\nstart_control_plane")
    assert result.returncode == 0, result.stderr
    assert "# systemctl start --no-block etcd.service" in result.stdout


@pytest.mark.parametrize(("required_by", "warns"), [("agent.service multi-user.target", True), ("a.target", False)])
def test_services_that_stop_with_kubelet_are_named(tmp_path: Path, required_by: str, warns: bool) -> None:
    result = call(tmp_path, f"{systemctl(RequiredBy=required_by)}HAS_KUBELET=yes\nshow_dependent_services")
    assert result.returncode == 0, result.stderr
    assert ("systemctl start agent.service [dependent-services]" in result.stdout) == warns


@pytest.mark.parametrize("reconnected", [True, False])
def test_firewalld_is_named_while_reconnect_is_on(tmp_path: Path, reconnected: bool) -> None:
    fakes = f"systemctl() {{ echo active; }}\nis_reconnected() {{ {str(reconnected).lower()}; }}\n"
    result = call(tmp_path, f"{fakes}CLIENT_PORT=2379 PEER_PORT=2380\nshow_firewalld_warning")
    assert result.returncode == 0, result.stderr
    assert ("[firewalld-bypassed]" in result.stdout) == reconnected
