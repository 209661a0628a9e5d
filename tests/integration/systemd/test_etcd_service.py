"""Members whose etcd is a systemd service, on a simulated cluster: complete changes, kills and rollbacks."""

from __future__ import annotations

import re
from pathlib import Path

import pytest

from etcd_renumber.rehearsal.driver import printed_commands
from harness.scenario import Scenario, hosts, render_scenario
from harness.simulated_change import SimulatedChange, ca_pem
from tests.support.etcd_services import SERVICE_LAYOUTS, ServiceLayout, service_facts
from tests.support.rehearse_command import rehearse

SLOW = pytest.mark.slow
VERSIONS = {"Kubespray": "3.5", "kubeasz": "3.4", "Debian": "3.4"}


def scenario(tmp: Path, shape: ServiceLayout, count: int = 3, **mapping: object) -> Scenario:
    masters = hosts(count)
    return render_scenario(
        tmp, masters, {h.name: service_facts(shape, h, masters) for h in masters}, ca_pem(), **mapping
    )


def bytes_of(rig: SimulatedChange, shape: ServiceLayout, host: str) -> dict[str, tuple[bytes, int]]:
    """Return the contents and the mode of each file of the service."""
    paths = {path: rig[host].path(path) for path in shape.paths.values()}
    return {name: (path.read_bytes(), path.stat().st_mode) for name, path in paths.items()}


@SLOW
@pytest.mark.parametrize("name", ["Kubespray", "kubeasz", "Debian"])
def test_rolling_completes_for_each_service_layout(name: str, tmp_path: Path) -> None:
    with SimulatedChange(scenario(tmp_path, SERVICE_LAYOUTS[name]), VERSIONS[name]) as rig:
        before, cluster = rig.members("master1"), rig.cluster_id("master1")
        with rig.writer() as writer:
            rig.run_plan()
        after = rig.members("master1")
        assert {n: m[1:] for n, m in after.items()} == rig.urls("new")
        assert {n: m[0] for n, m in after.items()} == {n: m[0] for n, m in before.items()}
        assert rig.cluster_id("master3") == cluster
        assert writer.acked and writer.lost() == []
        assert rig.old_connections() == []
        assert "with the new address" in rig.status("master2")
        for phase in ("prepare", "move"):
            assert printed_commands(rig.apply("master1", phase)) == []


@SLOW
@pytest.mark.parametrize("name", SERVICE_LAYOUTS)
def test_bridge_completes_for_each_service_layout(name: str, tmp_path: Path) -> None:
    """Every address has changed, and systemd keeps restarting etcd on an address that is gone."""
    made = scenario(tmp_path, SERVICE_LAYOUTS[name], method="bridge")
    with SimulatedChange(made, VERSIONS[name], wide_certificates=True) as rig:
        before, cluster = rig.members("master1"), rig.cluster_id("master1")
        rig.crash_all()
        rig.run_plan()
        after = rig.members("master1")
        assert {n: m[1:] for n, m in after.items()} == rig.urls("new")
        assert {n: m[0] for n, m in after.items()} == {n: m[0] for n, m in before.items()}
        assert rig.cluster_id("master3") == cluster
        assert rig.old_connections() == []


@SLOW
@pytest.mark.parametrize("name", ["Debian", *(pytest.param(n, marks=SLOW) for n in ("Kubespray", "kubeasz"))])
def test_undo_move_restores_every_byte(name: str, tmp_path: Path) -> None:
    shape = SERVICE_LAYOUTS[name]
    with SimulatedChange(scenario(tmp_path, shape), VERSIONS[name], wide_certificates=True) as rig:
        before = bytes_of(rig, shape, "master1")
        rig.prepare_all()
        rig.apply("master1", "move")
        moved = bytes_of(rig, shape, "master1")
        assert moved[shape.paths[shape.address_file]][1] == before[shape.paths[shape.address_file]][1]
        rig.undo("master1", "move")
        assert bytes_of(rig, shape, "master1") == before != moved
        assert {n: m[1:] for n, m in rig.members("master2").items()} == rig.urls("old")
        assert printed_commands(rig.undo("master1", "move")) == []


@SLOW
def test_a_unit_and_its_environment_file_are_changed_and_restored_together(tmp_path: Path) -> None:
    """After a kill between the two renames, nothing runs from mixed files. Both apply and undo make them consistent."""
    shape, masters = SERVICE_LAYOUTS["Kubespray"], hosts(3)
    given = {h.name: service_facts(shape, h, masters) for h in masters}
    for h in masters:
        metrics = f"bin/etcd --listen-metrics-urls=http://{h.old}:2381\n"
        given[h.name]["etcd.service"] = given[h.name]["etcd.service"].replace("bin/etcd\n", metrics)
    with SimulatedChange(render_scenario(tmp_path, masters, given, ca_pem()), "3.5", wide_certificates=True) as rig:
        before = bytes_of(rig, shape, "master1")
        rig.prepare_all()
        second = "mv /etc/systemd/system/.etcd.service.etcd-renumber"
        assert rig.run_and_kill("master1", "move", before=second).exit == 137
        assert rig["master1"].etcd_pid() == 0
        rig.apply("master1", "move")
        assert rig.members("master2")["master1"][1:] == rig.urls("new")["master1"]
        moved = bytes_of(rig, shape, "master1")
        assert all(moved[path] != before[path] for path in before)
        rig.undo("master1", "move")
        assert bytes_of(rig, shape, "master1") == before


def test_an_environment_file_that_systemd_does_not_read_is_named(tmp_path: Path) -> None:
    """The same etcd runs from another file, so rewriting the reviewed file would have no effect."""
    with SimulatedChange(scenario(tmp_path, SERVICE_LAYOUTS["Kubespray"], 1), "3.5", wide_certificates=True) as rig:
        unit, host = "/etc/systemd/system/etcd.service", rig["master1"]
        host.run_or_fail(["cp", "/etc/etcd.env", "/etc/other.env"])
        host.run_or_fail(["sed", "-i", "s#=/etc/etcd.env#=/etc/other.env#", unit])
        host.run_or_fail(["systemctl", "daemon-reload"])
        assert re.search(r"/etc/etcd.env .*\[file-not-read\]", rig.status("master1"))


# In the exchange: before etcd is stopped, before its file is renamed, before systemd reads it again, before etcd is started.
BEFORE = (
    "systemctl stop etcd.service",
    "mv /etc/",
    "systemctl daemon-reload",
    "systemctl start --no-block etcd.service",
)


@pytest.mark.parametrize("before", [*(pytest.param(b, marks=SLOW) for b in BEFORE[:3]), BEFORE[3]])
def test_a_move_killed_during_the_rewrite_resumes(before: str, tmp_path: Path) -> None:
    shape = SERVICE_LAYOUTS["kubeasz"]  # the unit itself changes
    with SimulatedChange(scenario(tmp_path, shape), "3.4", wide_certificates=True) as rig:
        rig.prepare_all()
        ran = rig.run_and_kill("master1", "move", before=before)
        assert ran.exit == 137, ran.text
        rig.apply("master1", "move")
        rig.verify("master1", "move")
        assert rig.members("master2")["master1"][1:] == rig.urls("new")["master1"]
        draft = "/etc/systemd/system/.etcd.service.etcd-renumber"
        assert not rig["master1"].path(draft).exists()


@SLOW
def test_a_move_whose_etcd_cannot_start_fails_and_can_be_undone(tmp_path: Path) -> None:
    """Another program has the client port. Debian's unit does not restart etcd then, and reports that it has failed."""
    tls = "/etc/etcd/pki/server"
    with SimulatedChange(scenario(tmp_path, SERVICE_LAYOUTS["Debian"]), "3.4", wide_certificates=True) as rig:
        rig.prepare_all()
        listener = ["-accept", "192.168.110.10:2379", "-cert", f"{tls}.pem", "-key", f"{tls}-key.pem", "-quiet"]
        rig["master1"].start(["openssl", "s_server", *listener])
        stopped = rig.apply("master1", "move", expect=5)
        assert "[etcd-not-answering]" in stopped.err and "journalctl -u etcd.service" in stopped.err
        undone = rig.undo("master1", "move")
        assert "systemctl reset-failed etcd.service" in undone.text
        assert {n: m[1:] for n, m in rig.members("master2").items()} == rig.urls("old")


PAIRS = {
    "Kubespray": ("/etc/ssl/etcd/ssl/member-master1.pem", "/etc/ssl/etcd/ssl/member-master1-key.pem"),
    "kubeasz": ("/etc/etcd/ssl/etcd.pem", "/etc/etcd/ssl/etcd-key.pem"),
}


@pytest.mark.parametrize("name", ["kubeasz", pytest.param("Kubespray", marks=SLOW)])
def test_narrow_removes_the_old_address_without_a_restart(name: str, tmp_path: Path) -> None:
    cert, key = PAIRS[name]
    with SimulatedChange(
        scenario(tmp_path, SERVICE_LAYOUTS[name], 1, certificates="narrow"), VERSIONS[name], wide_certificates=True
    ) as rig:
        rig.run_plan(until="master1 narrow")
        host = rig["master1"]
        pid, secret = host.etcd_pid(), host.path(key).read_bytes()
        rig.run_plan(start="master1 narrow")
        for port in (2379, 2380):
            ask = f"openssl s_client -connect 192.168.110.10:{port} -cert {cert} -key {key} </dev/null 2>/dev/null"
            names = host.run_or_fail(["bash", "-c", f"{ask} | openssl x509 -noout -ext subjectAltName"])
            assert "192.168.110.10" in names and "192.168.100" not in names, port
        assert (host.etcd_pid(), host.path(key).read_bytes()) == (pid, secret)
        assert "Next on" not in rig.status("master1")
        rig.add_old("master1")
        refused = rig.undo("master1", "move", expect=3).err
        assert "[certificate-lacks-address]" in refused and "bash runbook.sh undo narrow" in refused


def test_the_reference_list_shows_which_service_files_the_change_rewrites(tmp_path: Path) -> None:
    """A foreign drop-in that has the old address in a comment is not among them."""
    with SimulatedChange(scenario(tmp_path, SERVICE_LAYOUTS["Kubespray"], 1), "3.5", wide_certificates=True) as rig:
        drop_in = "/etc/systemd/system/etcd.service.d/own.conf"
        rig["master1"].write_text(drop_in, "# 192.168.100.10\n")
        said = rig.apply("master1", "preflight").text
        assert f"{drop_in}:1: 192.168.100.10" in said and "/etc/etcd.env:" not in said


@SLOW
@pytest.mark.parametrize("name", ["Kubespray", *(pytest.param(n, marks=SLOW) for n in ("kubeasz", "Debian"))])
def test_a_bridge_can_be_rolled_back(name: str, tmp_path: Path) -> None:
    shape = SERVICE_LAYOUTS[name]
    with SimulatedChange(scenario(tmp_path, shape, 1, method="bridge"), VERSIONS[name], wide_certificates=True) as rig:
        before = bytes_of(rig, shape, "master1")
        rig.crash_all()
        rig.run_plan(until="master1 release")
        rig.undo("master1", "move")
        rig.lab.wait_healthy(60)  # Kubespray's election timeout is 5 s
        assert bytes_of(rig, shape, "master1") == before
        assert {n: m[1:] for n, m in rig.members("master1").items()} == rig.urls("old")


@SLOW
@pytest.mark.parametrize("name", ["Debian", pytest.param("Kubespray", marks=SLOW)])
def test_a_rehearsal_runs_the_unit_of_the_facts(name: str, tmp_path: Path) -> None:
    """For Kubespray, the facts contain only the environment file."""
    masters = hosts(1)
    given = service_facts(SERVICE_LAYOUTS[name], masters[0], masters)
    if name == "Kubespray":
        del given["etcd.service"]
    made = render_scenario(tmp_path, masters, {"master1": given}, ca_pem(), certificates="narrow")
    run, _ = rehearse(made.folder, "--etcd", "3.4")
    assert [d.what for d in run.lines][-1] == "narrow"
    assert "kubelet.service and the etcd service" in (made.folder / "rehearsal" / "REPORT.md").read_text()
