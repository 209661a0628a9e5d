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

ETCD_VERSIONS = {"Kubespray": "3.5", "kubeasz": "3.4", "Debian": "3.4"}


def make_service_scenario(directory: Path, layout: ServiceLayout, count: int = 3, **mapping: object) -> Scenario:
    """Render a change of `count` members whose etcd service has this layout."""
    members = hosts(count)
    facts = {member.name: service_facts(layout, member, members) for member in members}
    return render_scenario(directory, members, facts, ca_pem(), **mapping)


def service_files_of(simulation: SimulatedChange, layout: ServiceLayout, host: str) -> dict[str, tuple[bytes, int]]:
    """Return the contents and the mode of each file of the service."""
    paths = {path: simulation[host].path(path) for path in layout.paths.values()}
    return {name: (path.read_bytes(), path.stat().st_mode) for name, path in paths.items()}


@pytest.mark.slow
@pytest.mark.parametrize("installer", ["Debian"])
def test_rolling_completes(installer: str, tmp_path: Path) -> None:
    scenario = make_service_scenario(tmp_path, SERVICE_LAYOUTS[installer])
    with SimulatedChange(scenario, ETCD_VERSIONS[installer]) as simulation:
        before, cluster_id = simulation.members("master1"), simulation.cluster_id("master1")
        with simulation.writer() as writer:
            simulation.run_plan()
        after = simulation.members("master1")
        assert {name: row[1:] for name, row in after.items()} == simulation.urls("new")
        assert {name: row[0] for name, row in after.items()} == {name: row[0] for name, row in before.items()}
        assert simulation.cluster_id("master3") == cluster_id
        assert writer.acked and writer.lost() == []
        assert simulation.old_connections() == []
        assert "with the new address" in simulation.status("master2")
        for phase in ("prepare", "move"):
            assert printed_commands(simulation.apply("master1", phase)) == []


@pytest.mark.slow
@pytest.mark.parametrize("installer", ["kubeasz"])
def test_bridge_completes(installer: str, tmp_path: Path) -> None:
    """Every address has changed, and systemd keeps restarting etcd on an address that is gone."""
    scenario = make_service_scenario(tmp_path, SERVICE_LAYOUTS[installer], method="bridge")
    with SimulatedChange(scenario, ETCD_VERSIONS[installer], wide_certificates=True) as simulation:
        before, cluster_id = simulation.members("master1"), simulation.cluster_id("master1")
        simulation.crash_all()
        simulation.run_plan()
        after = simulation.members("master1")
        assert {name: row[1:] for name, row in after.items()} == simulation.urls("new")
        assert {name: row[0] for name, row in after.items()} == {name: row[0] for name, row in before.items()}
        assert simulation.cluster_id("master3") == cluster_id
        assert simulation.old_connections() == []


@pytest.mark.slow
def test_a_unit_and_its_environment_file_are_changed_and_restored_together(tmp_path: Path) -> None:
    """After a kill between the two renames, nothing runs from mixed files. Both apply and undo make them consistent."""
    layout, members = SERVICE_LAYOUTS["Kubespray"], hosts(3)
    facts = {member.name: service_facts(layout, member, members) for member in members}
    for member in members:
        metrics = f"bin/etcd --listen-metrics-urls=http://{member.old}:2381\n"
        facts[member.name]["etcd.service"] = facts[member.name]["etcd.service"].replace("bin/etcd\n", metrics)
    scenario = render_scenario(tmp_path, members, facts, ca_pem())
    with SimulatedChange(scenario, "3.5", wide_certificates=True) as simulation:
        before = service_files_of(simulation, layout, "master1")
        simulation.prepare_all()
        second_rename = "mv /etc/systemd/system/.etcd.service.etcd-renumber"
        assert simulation.run_and_kill("master1", "move", before=second_rename).exit == 137
        assert simulation["master1"].etcd_pid() == 0
        simulation.apply("master1", "move")
        assert simulation.members("master2")["master1"][1:] == simulation.urls("new")["master1"]
        moved = service_files_of(simulation, layout, "master1")
        assert all(moved[path] != before[path] for path in before)
        simulation.undo("master1", "move")
        assert service_files_of(simulation, layout, "master1") == before


def test_an_environment_file_that_systemd_does_not_read_is_named(tmp_path: Path) -> None:
    """The same etcd runs from another file, so rewriting the reviewed file would have no effect."""
    scenario = make_service_scenario(tmp_path, SERVICE_LAYOUTS["Kubespray"], 1)
    with SimulatedChange(scenario, "3.5", wide_certificates=True) as simulation:
        unit, host = "/etc/systemd/system/etcd.service", simulation["master1"]
        host.run_or_fail(["cp", "/etc/etcd.env", "/etc/other.env"])
        host.run_or_fail(["sed", "-i", "s#=/etc/etcd.env#=/etc/other.env#", unit])
        host.run_or_fail(["systemctl", "daemon-reload"])
        assert re.search(r"/etc/etcd.env .*\[file-not-read\]", simulation.status("master1"))


@pytest.mark.parametrize(
    "kill_point",
    [pytest.param("systemctl daemon-reload", marks=pytest.mark.slow), "systemctl start --no-block etcd.service"],
)
def test_a_move_killed_during_the_rewrite_resumes(kill_point: str, tmp_path: Path) -> None:
    layout = SERVICE_LAYOUTS["kubeasz"]  # Its addresses are in the unit file.
    scenario = make_service_scenario(tmp_path, layout)
    with SimulatedChange(scenario, "3.4", wide_certificates=True) as simulation:
        simulation.prepare_all()
        result = simulation.run_and_kill("master1", "move", before=kill_point)
        assert result.exit == 137, result.text
        simulation.apply("master1", "move")
        simulation.verify("master1", "move")
        assert simulation.members("master2")["master1"][1:] == simulation.urls("new")["master1"]
        staged_file = "/etc/systemd/system/.etcd.service.etcd-renumber"
        assert not simulation["master1"].path(staged_file).exists()


@pytest.mark.slow
def test_a_move_whose_etcd_cannot_start_fails_and_can_be_undone(tmp_path: Path) -> None:
    """Another program has the client port. Debian's unit does not restart etcd then, and reports that it has failed."""
    server_pair = "/etc/etcd/pki/server"
    scenario = make_service_scenario(tmp_path, SERVICE_LAYOUTS["Debian"])
    with SimulatedChange(scenario, "3.4", wide_certificates=True) as simulation:
        simulation.prepare_all()
        listener_options = [
            "-accept",
            "192.168.110.10:2379",
            "-cert",
            f"{server_pair}.pem",
            "-key",
            f"{server_pair}-key.pem",
            "-quiet",
        ]
        simulation["master1"].start(["openssl", "s_server", *listener_options])
        move = simulation.apply("master1", "move", expect=5)
        assert "[etcd-not-answering]" in move.err and "journalctl -u etcd.service" in move.err
        undo = simulation.undo("master1", "move")
        assert "systemctl reset-failed etcd.service" in undo.text
        assert {name: row[1:] for name, row in simulation.members("master2").items()} == simulation.urls("old")


KEY_PAIRS = {
    "kubeasz": ("/etc/etcd/ssl/etcd.pem", "/etc/etcd/ssl/etcd-key.pem"),
}


@pytest.mark.parametrize("installer", ["kubeasz"])
def test_narrow_removes_the_old_address_without_a_restart(installer: str, tmp_path: Path) -> None:
    cert, key = KEY_PAIRS[installer]
    scenario = make_service_scenario(tmp_path, SERVICE_LAYOUTS[installer], 1, certificates="narrow")
    with SimulatedChange(scenario, ETCD_VERSIONS[installer], wide_certificates=True) as simulation:
        simulation.run_plan(until="master1 narrow")
        host = simulation["master1"]
        pid, private_key = host.etcd_pid(), host.path(key).read_bytes()
        simulation.run_plan(start="master1 narrow")
        for port in (2379, 2380):
            connect = f"openssl s_client -connect 192.168.110.10:{port} -cert {cert} -key {key} </dev/null 2>/dev/null"
            sans = host.run_or_fail(["bash", "-c", f"{connect} | openssl x509 -noout -ext subjectAltName"])
            assert "192.168.110.10" in sans and "192.168.100" not in sans, port
        assert (host.etcd_pid(), host.path(key).read_bytes()) == (pid, private_key)
        assert "Next on" not in simulation.status("master1")
        simulation.add_old("master1")
        errors = simulation.undo("master1", "move", expect=3).err
        assert "[certificate-lacks-address]" in errors and "bash runbook.sh undo narrow" in errors


def test_the_reference_list_shows_which_service_files_the_change_rewrites(tmp_path: Path) -> None:
    """A foreign drop-in that has the old address in a comment is not among them."""
    scenario = make_service_scenario(tmp_path, SERVICE_LAYOUTS["Kubespray"], 1)
    with SimulatedChange(scenario, "3.5", wide_certificates=True) as simulation:
        drop_in = "/etc/systemd/system/etcd.service.d/own.conf"
        simulation["master1"].write_text(drop_in, "# 192.168.100.10\n")
        output = simulation.apply("master1", "preflight").text
        assert f"{drop_in}:1: 192.168.100.10" in output and "/etc/etcd.env:" not in output


@pytest.mark.slow
@pytest.mark.parametrize("installer", ["Kubespray"])
def test_a_bridge_can_be_rolled_back(installer: str, tmp_path: Path) -> None:
    layout = SERVICE_LAYOUTS[installer]
    scenario = make_service_scenario(tmp_path, layout, 1, method="bridge")
    with SimulatedChange(scenario, ETCD_VERSIONS[installer], wide_certificates=True) as simulation:
        before = service_files_of(simulation, layout, "master1")
        simulation.crash_all()
        simulation.run_plan(until="master1 release")
        simulation.undo("master1", "move")
        simulation.lab.wait_healthy(60)  # Kubespray's election timeout is 5 s
        assert service_files_of(simulation, layout, "master1") == before
        assert {name: row[1:] for name, row in simulation.members("master1").items()} == simulation.urls("old")


@pytest.mark.slow
@pytest.mark.parametrize("installer", ["Kubespray"])
def test_a_rehearsal_runs_the_unit_of_the_facts(installer: str, tmp_path: Path) -> None:
    """For Kubespray, the facts contain only the environment file."""
    members = hosts(1)
    facts = service_facts(SERVICE_LAYOUTS[installer], members[0], members)
    if installer == "Kubespray":
        del facts["etcd.service"]
    scenario = render_scenario(tmp_path, members, {"master1": facts}, ca_pem(), certificates="narrow")
    run, _ = rehearse(scenario.folder, "--etcd", "3.4")
    assert [step.what for step in run.lines][-1] == "narrow"
    assert "kubelet.service and the etcd service" in (scenario.folder / "rehearsal" / "REPORT.md").read_text()
