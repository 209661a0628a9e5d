"""A static address from real cloud-init, on a booted node without Kubernetes. The only data source is a local seed."""

from __future__ import annotations

from pathlib import Path

from etcd_renumber.rehearsal.kubeadm.machine import Machine
from tests.support.debian_packages import unpack_package
from tests.support.network_node import IPV4, booted_worker

SEED = "/var/lib/cloud/seed/nocloud"
NETWORK_FILE = "/etc/netplan/50-cloud-init.yaml"
HOST_KEY = "/etc/ssh/ssh_host_ed25519_key.pub"
# This replaces the package's configuration, so no disk is probed or resized, and no metadata service is contacted.
CLOUD_CFG = """datasource_list: [NoCloud]
datasource: {NoCloud: {fs_label: null}}
cloud_init_modules: [update_etc_hosts, ssh]
ssh_genkeytypes: [ed25519]
manage_etc_hosts: false
system_info: {distro: debian, network: {renderers: [netplan]}}
"""
# As Proxmox writes it.
USER_DATA = "#cloud-config\nmanage_etc_hosts: true\n"


def install_cloud_init(node: Machine, network: str) -> None:
    unpack_package(node, "bookworm", "cloud-init", "/")
    node.run_or_fail(["find", "/etc/cloud/cloud.cfg.d", "-name", "*.cfg", "!", "-name", "*logging*", "-delete"])
    node.write_text("/etc/cloud/cloud.cfg", CLOUD_CFG)
    node.write_text(f"{SEED}/meta-data", "instance-id: first\n")
    node.write_text(f"{SEED}/user-data", USER_DATA)
    node.write_text(f"{SEED}/network-config", network)
    node.run_or_fail(["systemctl", "enable", "cloud-init-local", "cloud-init"])


def test_collect_predicts_whether_an_edit_survives_the_boot(tmp_path: Path) -> None:
    with booted_worker("netplan", IPV4, tmp_path) as worker:
        node = worker.node
        # cloud-init 22.4 does not know "default".
        install_cloud_init(node, worker.original.replace("to: default", "to: 0.0.0.0/0"))
        node.path(worker.path).unlink()
        worker.reboot()
        worker.expect({IPV4.old}, IPV4.old_gateway, IPV4.old)
        about = worker.collect()
        assert (about.cloud_init_per_instance, about.cloud_init_network) == ((NETWORK_FILE,), ())
        assert about.cloud_init_hosts and not about.edit_obstacles

        worker.path, worker.original = NETWORK_FILE, node.read_text(NETWORK_FILE)
        (tmp_path / "second").mkdir()
        worker.install_runbook("netplan", tmp_path / "second")
        worker.run_or_fail("apply", "preflight", "add-address", "test-paths", "gateway", "confirm-gateway")
        worker.run_or_fail("apply", "check-references", "remove-address", "release", "finish")
        moved, key = node.read_text(NETWORK_FILE), node.read_text(HOST_KEY)
        for file, name in (("/etc/hosts", "in-file"), ("/etc/cloud/templates/hosts.debian.tmpl", "in-template")):
            node.write_text(file, f"{node.read_text(file)}{IPV4.vip} {name}\n")
        worker.reboot()
        worker.expect({IPV4.new}, IPV4.new_gateway, IPV4.new)
        assert {"in-file", "in-template"}.intersection(node.read_text("/etc/hosts").split()) == {"in-template"}

        node.write_text(f"{SEED}/meta-data", "instance-id: second\n")
        node.write_text(f"{SEED}/user-data", USER_DATA + "updates: {network: {when: [boot]}}\n")
        worker.reboot()
        assert node.read_text(NETWORK_FILE) == worker.original and node.read_text(HOST_KEY) != key

        assert worker.collect().cloud_init_network == (NETWORK_FILE,)
        node.write_text(NETWORK_FILE, moved)
        worker.reboot()
        assert node.read_text(NETWORK_FILE) == worker.original
