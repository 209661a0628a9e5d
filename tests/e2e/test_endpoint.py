"""The phases of the endpoint with real keepalived and HAProxy, on booted nodes without Kubernetes."""

from __future__ import annotations

import os
import time
from dataclasses import replace
from pathlib import Path

import pytest

from etcd_renumber.model.addresses import Address
from etcd_renumber.model.mapping import ApiAddress
from etcd_renumber.model.nodes import Node
from tests.support.endpoint_lab import (
    CHECK_SCRIPT,
    HAPROXY,
    KEEPALIVED,
    OUTSIDE,
    PORT,
    EndpointLab,
    endpoint_lab,
    run_in_container,
)
from tests.support.whole_cluster import VIP, masters, workers

pytestmark = pytest.mark.skipif(os.geteuid() != 0, reason="a lab node needs root")

MASTERS = masters(2)
(WORKER,) = workers(1)
ALL_NODES = ("master1", "master2", "worker1")
# The VIP of another service, which the change must not disturb.
INGRESS_VIP = VIP.old + 94
INGRESS = f"""vrrp_instance ingress {{
  interface eth0
  virtual_router_id 52
  priority {{priority}}
  virtual_ipaddress {{
    {INGRESS_VIP}
  }}
}}
"""


def haproxy_config(address: Address | str, members: list[Node]) -> str:
    servers = "".join(f"  server {member.name} {member.old}:6443 check\n" for member in members)
    timeouts = "  timeout connect 2s\n  timeout client 1h\n  timeout server 1h\n"
    return f"defaults\n  mode tcp\n{timeouts}listen api\n  bind {address}:{PORT}\n{servers}"


def files_of(members: list[Node], *, unicast: bool, bind: Address | str = "*") -> dict[Node, dict[str, str]]:
    """Return the files of each node. The first member has the highest priority."""
    files = {}
    for member, peer in (members, reversed(members)):
        priority = 150 - members.index(member)
        addressing = f"  unicast_src_ip {member.old}\n  unicast_peer {{\n    {peer.old}\n  }}\n" if unicast else ""
        keepalived = (
            f'vrrp_script api {{\n  script "{CHECK_SCRIPT}"\n  interval 2\n  fall 3\n}}\n'
            f"vrrp_instance api {{\n  interface eth0\n  virtual_router_id 51\n  priority {priority}\n{addressing}"
            f"  virtual_ipaddress {{\n    {VIP.old}/24\n  }}\n  track_script {{\n    api\n  }}\n}}\n"
        )
        script = f"#!/bin/bash\nif ip address | grep -qw {VIP.old}; then\n  : </dev/tcp/{VIP.old}/{PORT}\nfi\n"
        files[member] = {
            HAPROXY: haproxy_config(bind, members),
            KEEPALIVED: keepalived + INGRESS.replace("{priority}", str(priority)),
            CHECK_SCRIPT: script,
        }
    return {**files, WORKER: {HAPROXY: haproxy_config("127.0.0.1", members)}}


def remove_old_addresses(lab: EndpointLab) -> None:
    for name in lab.masters:
        lab.machines[name].run_or_fail(["sysctl", "-w", "net.ipv4.conf.all.promote_secondaries=1"])
        lab.machines[name].remove_address(f"{lab.change.cluster.nodes[name].old}/24")


def restore_old_addresses(lab: EndpointLab) -> None:
    for name in lab.masters:
        lab.machines[name].add_address(f"{lab.change.cluster.nodes[name].old}/24")


def kill_before_reload(lab: EndpointLab, name: str, *arguments: str) -> None:
    """Run a phase, and kill it when it has installed its files and reloaded nothing."""
    machine = lab.machines[name]
    machine.write_text("/usr/local/sbin/systemctl", "#!/bin/sh\nkill -KILL $(cat /run/runbook.pid)\n", 0o755)
    result = machine.run(
        ["bash", "-c", 'echo $$ >/run/runbook.pid; exec bash /root/change/runbook.sh "$@"', "-", *arguments]
    )
    machine.path("/usr/local/sbin/systemctl").unlink()
    assert result.exit in (-9, 137), result.text


@pytest.mark.parametrize("unicast", [False, True], ids=["multicast", "unicast"])
def test_the_vip_moves_and_comes_back(tmp_path: Path, unicast: bool) -> None:
    files = files_of(MASTERS, unicast=unicast, bind="*" if unicast else VIP.old)
    with endpoint_lab(tmp_path, files, VIP) as lab:
        originals = [lab.texts(path) for path in (HAPROXY, KEEPALIVED, CHECK_SCRIPT)]
        lab.wait_for_holder(VIP.old, "master1")
        lab.run("master1", "plan", "open-endpoint")
        assert lab.texts(KEEPALIVED) == originals[1]

        watcher = lab.watch(VIP.old, OUTSIDE)
        with lab.probing(VIP.old, "127.0.0.1"), lab.never_two_holders(VIP.new), lab.never_two_holders(INGRESS_VIP):
            kill_before_reload(lab, "master1", "apply", "open-endpoint")
            assert lab.holders(VIP.new) == []
            for name in ALL_NODES:
                lab.run(name, "apply", "open-endpoint")
        assert watcher.is_running
        lab.run("master2", "verify", "open-endpoint")

        lab.reboot("master1")
        lab.wait_for_holder(VIP.old, "master1")
        lab.wait_for_holder(VIP.new, "master1")
        lab.pretend_completed("test-paths")
        lab.use_server(VIP.new)
        lab.run("master1", "apply", "close-endpoint", expect=3)
        lab.pretend_completed("check-references")

        node_watcher = lab.watch(VIP.old, WORKER.old)
        assert "(ID vip-client:worker1)" in lab.run("master1", "apply", "close-endpoint", expect=3).err
        assert node_watcher.is_running
        lab.machines["worker1"].run_or_fail(["ss", "-Kt", "dst", str(VIP.old)])
        watcher = lab.watch(VIP.old, OUTSIDE)
        with lab.probing(VIP.new, "127.0.0.1"), lab.never_two_holders(VIP.new), lab.never_two_holders(INGRESS_VIP):
            assert OUTSIDE in lab.run_at_once(ALL_NODES, "apply", "close-endpoint")["master1"].out
            assert watcher.wait(2).exit == 7
            remove_old_addresses(lab)
            time.sleep(5)
        assert [lab.holders(vip) for vip in (VIP.old, VIP.new, INGRESS_VIP)] == [[], ["master1"], ["master1"]]
        for text in (*lab.texts(HAPROXY), *lab.texts(KEEPALIVED), *lab.texts(CHECK_SCRIPT)):
            assert "192.168.100." not in text.replace(str(INGRESS_VIP), "")
        # An earlier phase that runs again must not bring the old VIP back.
        assert " 0 commands run" in lab.run("master1", "apply", "open-endpoint").out
        lab.run("master1", "verify", "close-endpoint")

        lab.reboot("master1", "master2")
        lab.wait_for_holder(VIP.new, "master1")
        lab.run("master1", "undo", "open-endpoint", expect=3)
        restore_old_addresses(lab)
        with lab.probing(VIP.new):
            for name in reversed(ALL_NODES):
                lab.run(name, "undo", "close-endpoint")
            for name in reversed(lab.masters) if unicast else ():
                lab.run(name, "undo", "switch-vrrp")
        lab.wait_for_holder(VIP.old, "master1")
        lab.use_server(VIP.old)
        local_watcher = lab.watch("127.0.0.1", "127.0.0.1")
        with lab.probing(VIP.old):
            for name in reversed(ALL_NODES):
                lab.run(name, "undo", "open-endpoint")
        assert not local_watcher.is_running
        assert lab.holders(VIP.new) == []
        assert [lab.texts(path) for path in (HAPROXY, KEEPALIVED, CHECK_SCRIPT)] == originals


def test_a_firewall_that_splits_the_new_vip_is_found_before_any_client_switches(tmp_path: Path) -> None:
    rules = "add table ip lab; add chain ip lab input { type filter hook input priority 0; }; "
    rules += "add rule ip lab input ip saddr 192.168.110.0/24 ip protocol 112 drop"
    with endpoint_lab(tmp_path, files_of(MASTERS, unicast=False, bind="*"), VIP) as lab:
        lab.machines["master2"].run_or_fail(["nft", rules])
        for name in lab.masters:
            lab.run(name, "apply", "open-endpoint")
        lab.machines["master2"].wait_for(lambda: "master2" in lab.holders(VIP.new), 40, "the VIP is split")
        assert "(ID split-vip)" in lab.run("master2", "apply", "test-paths", expect=3).err

        lab.machines["master2"].run_or_fail(["nft", "delete table ip lab"])
        lab.wait_for_holder(VIP.new, "master1")
        lab.run_at_once(lab.masters, "apply", "test-paths")


def test_a_unicast_vip_that_stays_never_has_two_masters(tmp_path: Path) -> None:
    members = [replace(member, new=member.old + 100) for member in MASTERS]
    files = files_of(members, unicast=True)

    def on_each_master(*arguments: str) -> None:
        """Wait after each node for longer than keepalived needs to elect a second master."""
        for name in lab.masters:
            lab.run(name, *arguments)
            time.sleep(4)

    with endpoint_lab(tmp_path, files, ApiAddress(VIP.old, VIP.old)) as lab:
        lab.wait_for_holder(VIP.old, "master1")
        with lab.never_two_holders(VIP.old):
            with lab.probing(VIP.old):
                on_each_master("apply", "open-endpoint")
            lab.run("worker1", "apply", "open-endpoint")
            lab.pretend_completed("test-paths")
            with lab.probing(VIP.old, may_fail=3):
                on_each_master("apply", "switch-vrrp")
            lab.pretend_completed("check-references")
            with lab.probing(VIP.old):
                on_each_master("apply", "close-endpoint")
                remove_old_addresses(lab)
                time.sleep(5)
            restore_old_addresses(lab)
            for phase in ("close-endpoint", "switch-vrrp", "open-endpoint"):
                on_each_master("undo", phase)
        assert lab.texts(KEEPALIVED) == [files[member][KEEPALIVED] for member in members]


def test_programs_in_containers_check_and_load_their_single_files(tmp_path: Path) -> None:
    files = files_of(MASTERS, unicast=False, bind=VIP.old)
    for member in MASTERS:
        del files[member][CHECK_SCRIPT]
        files[member][KEEPALIVED] = files[member][KEEPALIVED].replace(CHECK_SCRIPT, "/bin/true")
    # A second bind with the same ID is invalid.
    files[WORKER] = {HAPROXY: haproxy_config(WORKER.old, MASTERS).replace(f":{PORT}", f":{PORT} id 1")}
    files[MASTERS[1]][HAPROXY] = files[MASTERS[1]][HAPROXY].replace(f":{PORT}", f":{PORT} id 1")

    with endpoint_lab(tmp_path, files, VIP, in_containers=("master1", "worker1")) as lab:
        master, worker = lab.machines["master1"], lab.machines["worker1"]
        assert "[program-not-running]" in lab.run("master1", "apply", "open-endpoint", expect=3).err
        for machine in (master, worker):
            run_in_container(machine, HAPROXY, "/config/h.cfg", "haproxy", "-W", "-db", "-f", "/config/h.cfg")
        run_in_container(master, KEEPALIVED, "/config/k.conf", "keepalived", "-n", "-P", "-f", "/config/k.conf")
        lab.wait_for_holder(VIP.old, "master1")

        for node in (MASTERS[1], WORKER):
            assert "[invalid-configuration]" in lab.run(node.name, "apply", "open-endpoint", expect=3).err
            assert lab.machines[node.name].read_text(HAPROXY) == files[node][HAPROXY]

        with lab.probing(VIP.old):
            lab.run("master1", "apply", "open-endpoint")
            assert lab.holders(VIP.new) == ["master1"]

            # A run was killed while it overwrote the file.
            opened_config = master.read_text(HAPROXY)
            master.write_text("/etc/haproxy/.haproxy.cfg.etcd-renumber", opened_config)
            master.write_text(f"{lab.change.state_directory}/overwriting.note", HAPROXY)
            os.truncate(master.path(HAPROXY), 20)
            lab.run("master1", "apply", "open-endpoint")
            assert master.read_text(HAPROXY) == opened_config

            lab.run("master1", "undo", "open-endpoint")
        assert lab.holders(VIP.new) == []
        assert master.run_or_fail(["ss", "-Hltn", "src", str(VIP.new)]) == ""


def test_backends_with_names_follow_them_in_a_container(tmp_path: Path) -> None:
    files = files_of(MASTERS, unicast=False)
    for member in MASTERS:
        files[WORKER][HAPROXY] = files[WORKER][HAPROXY].replace(str(member.old), member.name)
    old_names = "".join(f"{member.old} {member.name}\n" for member in MASTERS)
    new_names = "".join(f"{member.new} {member.name}\n" for member in MASTERS)

    with endpoint_lab(tmp_path, files, VIP, in_containers=("worker1",)) as lab:
        worker = lab.machines["worker1"]
        worker.write_text("/etc/hosts", old_names)
        run_in_container(worker, HAPROXY, "/config/h.cfg", "haproxy", "-W", "-db", "-f", "/config/h.cfg")
        lab.run_at_once(ALL_NODES, "apply", "open-endpoint")
        worker.write_text("/etc/hosts", new_names)
        lab.pretend_completed("check-references")
        watcher = lab.watch("127.0.0.1", "127.0.0.1")
        lab.run("worker1", "apply", "close-endpoint")
        assert not watcher.is_running
        remove_old_addresses(lab)
        with lab.probing("127.0.0.1"):
            lab.run("worker1", "verify", "close-endpoint")
            time.sleep(2)

        restore_old_addresses(lab)
        lab.run("worker1", "undo", "close-endpoint")
        assert "(ID balancer:master1)" in lab.run("worker1", "undo", "open-endpoint", expect=3).err
        worker.write_text("/etc/hosts", old_names)
        lab.run("worker1", "undo", "open-endpoint")
        for member in MASTERS:
            lab.machines[member.name].remove_address(f"{member.new}/24")
        with lab.probing("127.0.0.1"):
            time.sleep(2)
