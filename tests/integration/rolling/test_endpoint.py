"""A control plane whose controlPlaneEndpoint is the address of its first node."""

from __future__ import annotations

from pathlib import Path

import pytest

from etcd_renumber.inputs.mapping import load
from etcd_renumber.rehearsal.driver import printed_commands
from etcd_renumber.validation.validator import validate_cluster
from harness.scenario import Host, hosts, make_scenario
from harness.simulated_change import SimulatedChange, ca_pem
from tests.support.networks import STAYS
from tests.support.problem_matcher import Expected

OLD_ADDRESS, NEW_ADDRESS = "192.168.100.10", "192.168.110.10"
ENDPOINT_KUBECONFIGS = (
    "/etc/kubernetes/kubelet.conf",
    "/etc/kubernetes/admin.conf",
    "/etc/kubernetes/super-admin.conf",
)
# This kubeconfig uses the API server of its own host, not the endpoint.
LOCAL_KUBECONFIG = "/etc/kubernetes/scheduler.conf"


def simulate_with_endpoint(directory: Path) -> SimulatedChange:
    """Return a change of three members whose kubeconfigs use the old address of master1."""
    return SimulatedChange(
        make_scenario(directory, hosts(3), ca_pem(), endpoint="master1"),
        "3.5",
        wide_certificates=True,
        endpoint=f"{OLD_ADDRESS}:6443",
    )


def servers_of(simulation: SimulatedChange, host: str) -> set[str]:
    """Return the servers in the kubeconfigs that use the endpoint."""
    texts = [simulation[host].read_text(file) for file in ENDPOINT_KUBECONFIGS]
    return {line.strip() for text in texts for line in text.splitlines() if "server:" in line}


def test_the_endpoints_old_address_is_removed_after_all_hosts_have_moved(tmp_path: Path) -> None:
    steps = make_scenario(tmp_path, hosts(3), endpoint="master1").change.order
    order = [f"{step.host} {step.phase or step.action}" for step in steps if not step.phase.startswith("check-")]
    assert order[order.index("master1 move") :][:11] == [
        "master1 move", "master2 move", "master2 remove", "master2 release", "master3 move", "master3 remove",
        "master3 release", "master1 remove", "master1 release", "master1 finish", "master2 finish",
    ]  # fmt: skip


def test_the_page_explains_why_the_endpoint_is_removed_last(tmp_path: Path) -> None:
    page = (make_scenario(tmp_path, hosts(3), endpoint="master1").folder / "RUNBOOK.md").read_text()
    assert "The controlPlaneEndpoint is the old address of master1" in page
    assert (
        "The controlPlaneEndpoint is" not in (make_scenario(tmp_path / "x", hosts(3)).folder / "RUNBOOK.md").read_text()
    )


@pytest.mark.slow
def test_rolling_updates_the_kubeconfigs_of_all_hosts(tmp_path: Path) -> None:
    with simulate_with_endpoint(tmp_path) as simulation:
        master2 = simulation["master2"]
        with simulation.writer() as writer:
            simulation.run_plan(until="master2 move")
            assert servers_of(simulation, "master1") == {f"server: https://{NEW_ADDRESS}:6443"}
            assert servers_of(simulation, "master2") == {f"server: https://{OLD_ADDRESS}:6443"}
            simulation.apply("master2", "move")
            assert servers_of(simulation, "master2") == {f"server: https://{NEW_ADDRESS}:6443"}
            assert f"https://{simulation.member('master2').new}:6443" in master2.read_text(LOCAL_KUBECONFIG)
            simulation.undo("master2", "move")
            assert servers_of(simulation, "master2") == {f"server: https://{OLD_ADDRESS}:6443"}
            assert f"https://{simulation.member('master2').old}:6443" in master2.read_text(LOCAL_KUBECONFIG)
            simulation.run_plan(start="master2 move")
        assert (writer.lost(), simulation.old_connections()) == ([], [])
        for member in simulation.planned_members:
            assert servers_of(simulation, member.name) == {f"server: https://{NEW_ADDRESS}:6443"}
        simulation.add_old("master3")
        result = simulation.undo("master3", "move", expect=3)
        assert "[api-not-ready]" in result.err and OLD_ADDRESS in result.err
        assert printed_commands(result) == []


def test_preflight_names_the_missing_mapping_key(tmp_path: Path) -> None:
    scenario = make_scenario(tmp_path, hosts(2), ca_pem())
    with SimulatedChange(scenario, "3.5", endpoint=f"{OLD_ADDRESS}:6443") as simulation:
        output = simulation.apply("master2", "preflight", expect=4).text
        expected = ("[foreign-kubeconfig]", ENDPOINT_KUBECONFIGS[0], "endpoint: NAME")
        assert all(value in output for value in expected), output


@pytest.mark.parametrize(
    ("members", "mapping", "code"),
    [
        (hosts(3), {"endpoint": "master2"}, "endpoint-not-first"),
        (hosts(3), {"endpoint": "master9"}, "endpoint-unknown-member"),
        (hosts(3), {"endpoint": "master1", "addresses": "replace"}, "endpoint-with-replace"),
        (
            [Host("master1", OLD_ADDRESS, OLD_ADDRESS), *hosts(3)[1:]],
            {"endpoint": "master1"},
            "endpoint-stays",
        ),
        (
            [*hosts(2), STAYS],
            {"endpoint": "master1"},
            "endpoint-with-staying-member",
        ),
    ],
)
def test_plan_refuses_an_invalid_endpoint(
    members: list[Host], mapping: dict[str, object], code: str, tmp_path: Path
) -> None:
    with pytest.raises(AssertionError):
        make_scenario(tmp_path, members, **mapping)
    errors = [
        problem
        for problem in validate_cluster(load(tmp_path / "mapping.yaml"))
        if problem.severity == "error" and problem.key == "endpoint"
    ]
    host = "master3" if code == "endpoint-with-staying-member" else str(mapping["endpoint"])
    assert errors == [Expected(code, host)]
