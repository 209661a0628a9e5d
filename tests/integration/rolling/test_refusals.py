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

ETCD_MANIFEST = "/etc/kubernetes/manifests/etcd.yaml"
CA_CERTIFICATE = "/etc/kubernetes/pki/etcd/ca.crt"


def assert_refused(
    simulation: SimulatedChange, host: str, phase: str, status: int, code: str, value: str = "", *, verb: str = "apply"
) -> None:
    """Check the exit status and the problem's code and value. Only commands for temporary routes may have run."""
    result = (
        simulation.apply(host, phase, expect=status) if verb == "apply" else simulation.undo(host, phase, expect=status)
    )
    output = result.text.partition("runbook.sh: ")[2]
    assert f"[{code}]" in output and value in output and "runbook.sh: hint: " in output, result.text
    assert [line for line in printed_commands(result) if not line.startswith("ip route ")] == []
    assert simulation[host].run_or_fail(["ip", "route", "show", "proto", "147"]) == ""


@contextmanager
def replace_temporarily(simulation: SimulatedChange, host: str, path: str, text: str) -> Iterator[None]:
    """Give the file other contents for the duration of the block."""
    before, mode = simulation[host].read_text(path), simulation[host].path(path).stat().st_mode & 0o777
    simulation[host].write_text(path, text, mode)
    yield
    simulation[host].write_text(path, before, mode)


def test_a_host_that_differs_from_the_reviewed_facts_is_refused(tmp_path: Path) -> None:
    scenario = make_scenario(tmp_path, hosts(3), ca_pem(), "3.5")
    with SimulatedChange(scenario, "3.5") as simulation:
        master1, master2 = simulation["master1"], simulation["master2"]
        master2.copy_in(scenario.host_folder("master1"), "/root/wrong")
        result = master2.run(["bash", "/root/wrong/runbook.sh", "apply", "preflight"])
        assert result.exit == 4 and "[wrong-host]" in result.text, result.text

        master1.stop_kubelet()  # Otherwise kubelet would run the edited manifests.
        master1.write_text(f"{ETCD_MANIFEST}.bak", master1.read_text(ETCD_MANIFEST))
        assert_refused(simulation, "master1", "preflight", 4, "unreviewed-manifest", "etcd.yaml.bak")
        master1.path(f"{ETCD_MANIFEST}.bak").unlink()
        with replace_temporarily(simulation, "master1", ETCD_MANIFEST, master1.read_text(ETCD_MANIFEST) + "# a word\n"):
            assert_refused(simulation, "master1", "preflight", 4, "file-changed", ETCD_MANIFEST)
        master1.start_kubelet()

        with replace_temporarily(simulation, "master1", CA_CERTIFICATE, pki.authority("etcd-ca", ca_set="another").crt):
            assert_refused(simulation, "master1", "preflight", 4, "wrong-ca", CA_CERTIFICATE)
        with replace_temporarily(simulation, "master1", f"{FOLDER_ON_HOST}/manifests/etcd.yaml", "edited: true\n"):
            assert_refused(simulation, "master1", "prepare", 4, "folder-changed", "manifests/etcd.yaml")
        with replace_temporarily(
            simulation, "master1", "/etc/kubernetes/scheduler.conf", "server: https://192.168.100.11:6443\n"
        ):
            assert_refused(
                simulation, "master1", "preflight", 4, "foreign-kubeconfig", "/etc/kubernetes/scheduler.conf"
            )
        config = "/var/lib/kubelet/config.yaml"
        with replace_temporarily(simulation, "master1", config, "staticPodPath: /etc/kubelet.d\n"):
            assert_refused(simulation, "master1", "preflight", 4, "static-pod-path", "/etc/kubelet.d")
        program = master1.run_or_fail(["bash", "-c", "readlink -f $(type -P du)"]).strip()
        master1.run_or_fail(["mount", "--bind", "/etc/hosts", program])
        assert_refused(simulation, "master1", "preflight", 3, "program-missing", "du")
        master1.run_or_fail(["umount", program])

        simulation.apply("master1", "preflight")
        lock_holder = master1.start(["bash", "-c", f"exec 9>>{scenario.state}/lock; flock 9; sleep 60"])
        master1.wait_for(
            lambda: master1.run(["flock", "-n", f"{scenario.state}/lock", "true"]).exit != 0, 10, "the lock is held"
        )
        assert_refused(simulation, "master1", "prepare", 3, "locked")
        lock_holder.kill_all()

        master1.down()
        simulation.bootstrap_watcher.exempt_hosts.add("master1")
        master1.run_or_fail(["mv", "/var/lib/etcd/member", "/var/lib/etcd-away"])
        assert_refused(simulation, "master1", "preflight", 4, "etcd-data-missing")


def test_a_cluster_or_network_that_is_not_ready_is_refused(tmp_path: Path) -> None:
    scenario = make_scenario(tmp_path, hosts(3), ca_pem())
    with SimulatedChange(scenario, "3.5", wide_certificates=True) as simulation:
        master1, master3 = simulation["master1"], simulation["master3"]
        assert_refused(simulation, "master1", "move", 3, "not-prepared")
        assert_refused(simulation, "master1", "release", 3, "address-still-present", "192.168.100.10")
        assert_refused(simulation, "master1", "finish", 3, "members-not-moved", "master1 master2 master3")
        simulation.apply("master1", "prepare")
        assert_refused(simulation, "master1", "move", 3, "address-missing", "192.168.110.10")
        simulation.add_new("master1")
        assert_refused(simulation, "master1", "prepare", 3, "address-still-present", "192.168.110.10", verb="undo")

        assert_refused(simulation, "master1", "move", 3, "new-source-rejected", "master2")
        simulation.add_new("master2")
        simulation.add_new("master3")
        master3.run_or_fail(["ip", "route", "add", "blackhole", "192.168.110.10/32"])
        assert_refused(simulation, "master1", "move", 3, "new-source-rejected", "master3")
        master3.run_or_fail(["ip", "route", "del", "blackhole", "192.168.110.10/32"])

        master3.down()
        assert_refused(simulation, "master1", "move", 3, "member-unreachable", "master3")
        master3.up()
        simulation.lab.wait_healthy()

        api_manifest, parked_manifest = "/etc/kubernetes/manifests/kube-apiserver.yaml", "/root/kube-apiserver.yaml"
        master3.run_or_fail(["mv", api_manifest, parked_manifest])
        master3.wait_for(lambda: not master3.processes("kube-apiserver"), 60, "the API server has stopped")
        assert_refused(simulation, "master1", "move", 3, "api-not-ready", "192.168.100.12")
        master3.run_or_fail(["mv", parked_manifest, api_manifest])
        master3.wait_for(lambda: bool(master3.processes("kube-apiserver")), 60, "the API server runs again")

        member_id = simulation.members("master1")["master3"][0]
        master1.etcdctl("member", "update", member_id, "--peer-urls=https://192.168.110.99:2380")
        assert_refused(simulation, "master1", "move", 3, "unplanned-address", "master3")
        master1.etcdctl("member", "update", member_id, "--peer-urls=https://192.168.100.12:2380")

        add_learner = ("member", "add", "nobody", "--learner", "--peer-urls=https://192.168.100.77:2380")
        master1.wait_for(lambda: master1.etcdctl(*add_learner).exit == 0, 30, "etcd accepts a learner")
        assert_refused(simulation, "master1", "move", 3, "unplanned-member")
        learner_id = next(
            line.split(",")[0] for line in master1.etcdctl("member", "list").out.splitlines() if "100.77" in line
        )
        assert master1.etcdctl("member", "remove", learner_id).exit == 0

        assert_unregistered_move_is_detected(simulation)


def assert_unregistered_move_is_detected(simulation: SimulatedChange) -> None:
    """Restart master2 on its new address without `member update`. It seems healthy, but no peer can reach it."""
    master2 = simulation["master2"]
    master2.write_text(
        ETCD_MANIFEST, (simulation.scenario.host_folder("master2") / "manifests" / "etcd.yaml").read_text(), 0o600
    )
    master2.wait_for(
        lambda: "192.168.110.11:2380" in master2.run_or_fail(["ss", "-Hltn"]), 60, "etcd listens on the new address"
    )
    master2.wait_for(lambda: master2.healthy(), 60, "etcd reports that it is healthy")
    assert_refused(simulation, "master1", "move", 3, "member-unreachable", "192.168.100.11")


@pytest.mark.parametrize("version", [pytest.param("3.3", marks=pytest.mark.slow), "3.5"])
def test_an_alarm_fails_the_health_check(tmp_path: Path, version: str) -> None:
    members = hosts(1)
    facts = {member.name: manifests_with_small_quota(member, members) for member in members}
    scenario = render_scenario(tmp_path, members, facts, ca_pem())
    with SimulatedChange(scenario, version) as simulation:
        value = "x" * 100_000
        for n in range(60):
            if simulation["master1"].etcdctl("put", f"k{n}", value).exit != 0:
                break
        assert_refused(
            simulation, "master1", "preflight", 3, "etcd-alarm" if version == "3.3" else "etcd-unhealthy", "NOSPACE"
        )


def manifests_with_small_quota(member: Host, members: list[Host]) -> dict[str, str]:
    return manifests(member, members, ("--quota-backend-bytes=4000000",))


# Exits with status 4 if it gets these arguments. Otherwise it runs the real program.
FAILING_WRAPPER = """#!/bin/bash
[[ " $* " != *" {arguments} "* ]] || {{ echo broken >&2; exit 4; }}
exec {program} "$@"
"""


def test_a_failed_command_always_exits_with_status_1_and_the_phase_can_resume(tmp_path: Path) -> None:
    """etcdctl and systemctl can exit with status 3 or 4, which have another meaning in a runbook."""
    scenario = make_scenario(tmp_path, hosts(1), ca_pem())
    with SimulatedChange(scenario, "3.5") as simulation:
        simulation.prepare_all()
        master1, etcdctl = simulation["master1"], f"{simulation.scenario.state}/etcdctl"
        pid = master1.etcd_pid()
        master1.run_or_fail(["mv", etcdctl, "/root/real"])
        master1.write_text(etcdctl, FAILING_WRAPPER.format(arguments="member update", program="/root/real"), 0o755)
        result = simulation.apply("master1", "move", expect=1)
        assert "exit status 4 from: timeout 10 " in result.text and ": broken" in result.text, result.text
        master1.run_or_fail(["mv", "/root/real", etcdctl])

        master1.run_or_fail(["cp", "-r", "/usr/local/sbin", "/root/sbin"])
        master1.run_or_fail(["mv", "/root/sbin/systemctl", "/root/sbin/systemctl.real"])
        master1.run_or_fail(["mount", "--bind", "/root/sbin", "/usr/local/sbin"])
        for arguments in ("restart kubelet", "stop kubelet"):
            master1.write_text(
                "/root/sbin/systemctl", FAILING_WRAPPER.format(arguments=arguments, program="systemctl.real"), 0o755
            )
            result = simulation.apply("master1", "move", expect=1)
            assert f"exit status 4 from: systemctl {arguments}: broken" in result.text
            assert master1.etcd_pid() == pid, "etcd was stopped before the failure of systemctl was detected"
        master1.run_or_fail(["umount", "/usr/local/sbin"])
        simulation.apply("master1", "move")
