"""What a runbook refuses, with which exit status and code. A refusal leaves everything as it was."""

from __future__ import annotations

from collections.abc import Iterator
from contextlib import contextmanager
from pathlib import Path

import pytest

from etcd_renumber.rehearsal.driver import FOLDER_ON_HOST, printed_commands
from etcd_renumber.rehearsal.simulated import pki
from harness.scenario import Host, hosts, make_scenario, manifests, render_scenario
from harness.simulated_change import SimulatedChange, ca_pem

ETCD = "/etc/kubernetes/manifests/etcd.yaml"
CA = "/etc/kubernetes/pki/etcd/ca.crt"


def refuses(
    rig: SimulatedChange, host: str, phase: str, status: int, code: str, value: str = "", *, verb: str = "apply"
) -> None:
    """Check the exit status and the problem's code and value. Only commands for temporary routes may have run."""
    ran = rig.apply(host, phase, expect=status) if verb == "apply" else rig.undo(host, phase, expect=status)
    said = ran.text.partition("runbook.sh: ")[2]
    assert f"[{code}]" in said and value in said and "runbook.sh: hint: " in said, ran.text
    assert [line for line in printed_commands(ran) if not line.startswith("ip route ")] == []
    assert rig[host].run_or_fail(["ip", "route", "show", "proto", "147"]) == ""


@contextmanager
def other_text(rig: SimulatedChange, host: str, path: str, text: str) -> Iterator[None]:
    """Give the file other contents for the duration of the block."""
    before, mode = rig[host].read_text(path), rig[host].path(path).stat().st_mode & 0o777
    rig[host].write_text(path, text, mode)
    yield
    rig[host].write_text(path, before, mode)


def test_a_host_that_differs_from_the_reviewed_facts_is_refused(tmp_path: Path) -> None:
    made = make_scenario(tmp_path, hosts(3), ca_pem(), "3.5")
    with SimulatedChange(made, "3.5") as rig:
        one, two = rig["master1"], rig["master2"]
        two.copy_in(made.host_folder("master1"), "/root/wrong")
        ran = two.run(["bash", "/root/wrong/runbook.sh", "apply", "preflight"])
        assert ran.exit == 4 and "[wrong-host]" in ran.text, ran.text

        one.stop_kubelet()  # it would run what lies there
        one.write_text(f"{ETCD}.bak", one.read_text(ETCD))
        refuses(rig, "master1", "preflight", 4, "unreviewed-manifest", "etcd.yaml.bak")
        one.path(f"{ETCD}.bak").unlink()
        with other_text(rig, "master1", ETCD, one.read_text(ETCD) + "# a word\n"):
            refuses(rig, "master1", "preflight", 4, "file-changed", ETCD)
        one.start_kubelet()

        with other_text(rig, "master1", CA, pki.authority("etcd-ca", ca_set="another").crt):
            refuses(rig, "master1", "preflight", 4, "wrong-ca", CA)
        with other_text(rig, "master1", f"{FOLDER_ON_HOST}/manifests/etcd.yaml", "edited: true\n"):
            refuses(rig, "master1", "prepare", 4, "folder-changed", "manifests/etcd.yaml")
        with other_text(rig, "master1", "/etc/kubernetes/scheduler.conf", "server: https://192.168.100.11:6443\n"):
            refuses(rig, "master1", "preflight", 4, "foreign-kubeconfig", "/etc/kubernetes/scheduler.conf")
        config = "/var/lib/kubelet/config.yaml"
        with other_text(rig, "master1", config, "staticPodPath: /etc/kubelet.d\n"):
            refuses(rig, "master1", "preflight", 4, "static-pod-path", "/etc/kubelet.d")
        program = one.run_or_fail(["bash", "-c", "readlink -f $(type -P du)"]).strip()
        one.run_or_fail(["mount", "--bind", "/etc/hosts", program])
        refuses(rig, "master1", "preflight", 3, "program-missing", "du")
        one.run_or_fail(["umount", program])

        rig.apply("master1", "preflight")
        holder = one.start(["bash", "-c", f"exec 9>>{made.state}/lock; flock 9; sleep 60"])
        one.wait_for(lambda: one.run(["flock", "-n", f"{made.state}/lock", "true"]).exit != 0, 10, "the lock")
        refuses(rig, "master1", "prepare", 3, "locked")
        holder.kill_all()

        one.down()
        rig.bootstrap_watcher.exempt_hosts.add("master1")
        one.run_or_fail(["mv", "/var/lib/etcd/member", "/var/lib/etcd-away"])
        refuses(rig, "master1", "preflight", 4, "etcd-data-missing")


def test_a_cluster_or_network_that_is_not_ready_is_refused(tmp_path: Path) -> None:
    with SimulatedChange(make_scenario(tmp_path, hosts(3), ca_pem()), "3.5", wide_certificates=True) as rig:
        one, three = rig["master1"], rig["master3"]
        refuses(rig, "master1", "move", 3, "not-prepared")
        refuses(rig, "master1", "release", 3, "address-still-present", "192.168.100.10")
        refuses(rig, "master1", "finish", 3, "members-not-moved", "master1 master2 master3")
        rig.apply("master1", "prepare")
        refuses(rig, "master1", "move", 3, "address-missing", "192.168.110.10")
        rig.add_new("master1")
        refuses(rig, "master1", "prepare", 3, "address-still-present", "192.168.110.10", verb="undo")

        refuses(rig, "master1", "move", 3, "new-source-rejected", "master2")
        rig.add_new("master2")
        rig.add_new("master3")
        three.run_or_fail(["ip", "route", "add", "blackhole", "192.168.110.10/32"])
        refuses(rig, "master1", "move", 3, "new-source-rejected", "master3")
        three.run_or_fail(["ip", "route", "del", "blackhole", "192.168.110.10/32"])

        three.down()
        refuses(rig, "master1", "move", 3, "member-unreachable", "master3")
        three.up()
        rig.lab.wait_healthy()

        api, aside = "/etc/kubernetes/manifests/kube-apiserver.yaml", "/root/kube-apiserver.yaml"
        three.run_or_fail(["mv", api, aside])
        three.wait_for(lambda: not three.processes("kube-apiserver"), 60, "no API on master3")
        refuses(rig, "master1", "move", 3, "api-not-ready", "192.168.100.12")
        three.run_or_fail(["mv", aside, api])
        three.wait_for(lambda: bool(three.processes("kube-apiserver")), 60, "the API of master3")

        number = rig.members("master1")["master3"][0]
        one.etcdctl("member", "update", number, "--peer-urls=https://192.168.110.99:2380")
        refuses(rig, "master1", "move", 3, "unplanned-address", "master3")
        one.etcdctl("member", "update", number, "--peer-urls=https://192.168.100.12:2380")

        add = ("member", "add", "nobody", "--learner", "--peer-urls=https://192.168.100.77:2380")
        one.wait_for(lambda: one.etcdctl(*add).exit == 0, 30, "etcd takes a learner")
        refuses(rig, "master1", "move", 3, "unplanned-member")
        learner = next(
            line.split(",")[0] for line in one.etcdctl("member", "list").out.splitlines() if "100.77" in line
        )
        assert one.etcdctl("member", "remove", learner).exit == 0

        the_silent_trap(rig)


def the_silent_trap(rig: SimulatedChange) -> None:
    """A member that restarts on its new address without `member update` looks healthy, but no peer can reach it."""
    two = rig["master2"]
    two.write_text(ETCD, (rig.scenario.host_folder("master2") / "manifests" / "etcd.yaml").read_text(), 0o600)
    two.wait_for(lambda: "192.168.110.11:2380" in two.run_or_fail(["ss", "-Hltn"]), 60, "etcd on the new address")
    two.wait_for(lambda: two.healthy(), 60, "and it says that it is healthy")
    refuses(rig, "master1", "move", 3, "member-unreachable", "192.168.100.11")


@pytest.mark.parametrize("version", ["3.3", "3.5"])
def test_an_alarm_fails_the_health_check(tmp_path: Path, version: str) -> None:
    members = hosts(1)
    facts = {m.name: with_quota(m, members) for m in members}
    with SimulatedChange(render_scenario(tmp_path, members, facts, ca_pem()), version) as rig:
        value = "x" * 100_000
        for n in range(60):
            if rig["master1"].etcdctl("put", f"k{n}", value).exit != 0:
                break
        refuses(rig, "master1", "preflight", 3, "etcd-alarm" if version == "3.3" else "etcd-unhealthy", "NOSPACE")


def with_quota(member: Host, members: list[Host]) -> dict[str, str]:
    return manifests(member, members, ("--quota-backend-bytes=4000000",))


STUB = """#!/bin/bash
[[ " $* " != *" {words} "* ]] || {{ echo broken >&2; exit 4; }}
exec {real} "$@"
"""


def test_a_failed_command_always_exits_with_status_1_and_the_phase_can_resume(tmp_path: Path) -> None:
    """etcdctl and systemctl can exit with status 3 or 4, which have another meaning in a runbook."""
    with SimulatedChange(make_scenario(tmp_path, hosts(1), ca_pem()), "3.5") as rig:
        rig.prepare_all()
        one, ctl = rig["master1"], f"{rig.scenario.state}/etcdctl"
        pid = one.etcd_pid()
        one.run_or_fail(["mv", ctl, "/root/real"])
        one.write_text(ctl, STUB.format(words="member update", real="/root/real"), 0o755)
        ran = rig.apply("master1", "move", expect=1)
        assert "exit status 4 from: timeout 10 " in ran.text and ": broken" in ran.text, ran.text
        one.run_or_fail(["mv", "/root/real", ctl])

        one.run_or_fail(["cp", "-r", "/usr/local/sbin", "/root/sbin"])
        one.run_or_fail(["mv", "/root/sbin/systemctl", "/root/sbin/systemctl.real"])
        one.run_or_fail(["mount", "--bind", "/root/sbin", "/usr/local/sbin"])
        for words in ("restart kubelet", "stop kubelet"):
            one.write_text("/root/sbin/systemctl", STUB.format(words=words, real="systemctl.real"), 0o755)
            assert f"exit status 4 from: systemctl {words}: broken" in rig.apply("master1", "move", expect=1).text
            assert one.etcd_pid() == pid, "a kubelet that cannot be started or stopped is found while etcd runs"
        one.run_or_fail(["umount", "/usr/local/sbin"])
        rig.apply("master1", "move")
