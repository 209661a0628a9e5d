"""`collect` on simulated hosts, and the change of README.md through a real sshd."""

from __future__ import annotations

import re
from functools import partial
from pathlib import Path

import pytest

from etcd_renumber.inputs.collect import collect_script_text, flags_of_etcd, unpack_archive
from etcd_renumber.model.host_facts import parse_host_facts
from harness.scenario import hosts, make_scenario, render_scenario
from harness.simulated_change import SimulatedChange, ca_pem
from tests.support import etcd_services
from tests.support.readme_change import follow_readme
from tests.support.ssh import AS_ROOT, JUMP, run_on_workstation, ssh_config, start_sshd

pytestmark = AS_ROOT
HOOK = """#!/bin/sh
case $2 in
  add) ssh "admin@$3" "sudo -n ip address add $4/24 dev eth0" ;;
  remove) ssh -o "HostKeyAlias=$3" "admin@$4" "sudo -n ip address del $3/24 dev eth0
    sudo -n ip route replace ${3%.*}.0/24 dev eth0" ;;
esac
"""


@pytest.mark.slow
def test_three_hosts_from_collect_to_the_report(tmp_path: Path) -> None:
    with SimulatedChange(
        make_scenario(tmp_path / "scenario", hosts(3), ca_pem(), "3.5"),
        "3.5",
        extra_hosts=[JUMP],
        wide_certificates=True,
    ) as simulation:
        (keys := tmp_path / "keys").mkdir()
        for host in hosts(3):
            start_sshd(simulation[host.name], keys)
        config = ssh_config(keys, {host.old: host.name for host in hosts(3)})
        (tmp_path / "hook").write_text(HOOK)
        operator = partial(run_on_workstation, simulation["jump"], config)
        follow_readme(simulation, operator, f"sh {tmp_path}/hook", tmp_path, "review")
        assert {name: member[1:] for name, member in simulation.members("master1").items()} == simulation.urls("new")
        simulation["master2"].write_text("/etc/sudoers", "root ALL=(ALL) ALL\n", 0o440)
        simulation["master3"].write_text("/etc/kubernetes/manifests/x.yml", "users:\n- user:\n    token: abc\n")
        output = run_on_workstation(
            simulation["jump"], tmp_path / "keys/config", "etcd-renumber", "collect", "prod", expect=1
        )
        assert "facts/master1: 6 files" in output, "the host key of the old address is accepted on the new one"
        assert re.search("facts of master2: .*(sudo|reported)", output)
        assert re.search(r"x\.yml .*\[secret-found\]", output)


@pytest.mark.parametrize(
    "layout",
    [
        pytest.param(name, marks=() if name == "Kubespray" else pytest.mark.slow)
        for name in etcd_services.SERVICE_LAYOUTS
    ],
)
def test_the_files_of_a_stopped_etcd_service_are_collected(layout: str, tmp_path: Path) -> None:
    facts = etcd_services.service_facts(etcd_services.SERVICE_LAYOUTS[layout], hosts(1)[0], hosts(1))
    scenario = render_scenario(tmp_path, hosts(1), {"master1": facts}, ca_pem())
    with SimulatedChange(scenario, "3.5") as simulation:
        host = simulation["master1"]
        host.stop_unit()
        assert host.run(["bash", "-c", "bash -s >/root/sent.tar"], stdin=collect_script_text()).exit == 0
        files = unpack_archive(host.path("/root/sent.tar").read_bytes(), "master1", "")
    assert flags_of_etcd(files)["name"] == "master1" and files.pop("pki/etcd/ca.crt").decode() == ca_pem()
    assert parse_host_facts(files.pop("host.txt").decode()).has_ca_key
    assert {Path(path).name: text.decode() for path, text in files.items()} == facts
