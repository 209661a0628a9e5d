"""If `move` or its undo fails before etcd is stopped, the host keeps working as before."""

from __future__ import annotations

from pathlib import Path

import pytest

from harness.command_audit import undeclared_commands
from harness.scenario import hosts, make_scenario
from harness.simulated_change import SimulatedChange, ca_pem

DROP_IN = "/etc/systemd/system/kubelet.service.d/99-later.conf"


def test_a_drop_in_that_systemd_has_not_read_is_tried_while_etcd_runs(tmp_path: Path) -> None:
    scenario = make_scenario(tmp_path, hosts(1), ca_pem())
    with SimulatedChange(scenario, "3.5") as simulation:
        simulation.prepare_all()
        master1 = simulation["master1"]
        master1.write_text(DROP_IN, '[Service]\nEnvironment="KUBELET_EXTRA_ARGS=--max-pods=77"\n')
        pid = master1.etcd_pid()
        assert simulation.run_and_kill("master1", "move", before="systemctl stop kubelet").exit == 137
        assert "--max-pods=77" in Path(f"/proc/{master1.processes('kubelet')[0]}/cmdline").read_text()
        assert master1.etcd_pid() == pid
        simulation.apply("master1", "move")


@pytest.mark.slow
def test_an_undo_that_is_refused_leaves_the_routes_of_the_move(tmp_path: Path) -> None:
    scenario = make_scenario(tmp_path, hosts(3), ca_pem())
    with SimulatedChange(scenario, "3.5", wide_certificates=True) as simulation:
        simulation.run_plan(until="master2 move")
        master1, master3 = simulation["master1"], simulation["master3"]
        simulation.add_old("master1")
        master3.run_or_fail(["ip", "route", "add", "blackhole", "192.168.100.10/32"])
        assert "[member-unreachable]" in simulation.undo("master1", "move", expect=3).text
        assert " src 192.168.110.10 " in master1.run_or_fail(["ip", "-o", "route", "get", "192.168.100.12"])
        simulation.remove_old("master1")
        simulation.verify("master1", "release")


@pytest.mark.slow
def test_an_undo_during_which_another_member_fails_leaves_the_routes(tmp_path: Path) -> None:
    scenario = make_scenario(tmp_path, hosts(3), ca_pem())
    with SimulatedChange(scenario, "3.5", wide_certificates=True) as simulation:
        simulation.run_plan(until="master2 move")
        master1 = simulation["master1"]
        simulation.add_old("master1")
        running = simulation.start("master1", "undo", "move")
        master1.wait_for(lambda: "# systemctl stop kubelet" in running.text, 60, "kubelet is stopped")
        simulation["master3"].stop_kubelet()
        simulation["master3"].kill_etcd()
        result = running.wait(120)
        assert result.exit == 5 and "[rolled-back]" in result.text, result.text
        assert " src 192.168.110.10 " in master1.run_or_fail(["ip", "-o", "route", "get", "192.168.100.11"])
        assert undeclared_commands(simulation.scenario.change, "master1", ("undo", "move"), result) == []
