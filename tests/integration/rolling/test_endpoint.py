"""A control plane whose controlPlaneEndpoint is the address of its first node."""

from __future__ import annotations

from pathlib import Path

import pytest

from etcd_renumber.inputs.mapping import load
from etcd_renumber.rehearsal.driver import printed_commands
from etcd_renumber.validation.validator import validate_cluster
from harness.scenario import Host, hosts, make_scenario
from harness.simulated_change import SimulatedChange, ca_pem
from tests.support.problem_matcher import Expected

OLD, NEW = "192.168.100.10", "192.168.110.10"
FILES = ("/etc/kubernetes/kubelet.conf", "/etc/kubernetes/admin.conf", "/etc/kubernetes/super-admin.conf")
OWN = "/etc/kubernetes/scheduler.conf"


def calling(tmp: Path, **mapping: object) -> SimulatedChange:
    return SimulatedChange(
        make_scenario(tmp, hosts(3), ca_pem(), endpoint="master1", **mapping),
        "3.5",
        wide_certificates=True,
        endpoint=f"{OLD}:6443",
    )


def servers(rig: SimulatedChange, host: str) -> set[str]:
    """Return the servers in the kubeconfigs that use the endpoint."""
    texts = [rig[host].read_text(file) for file in FILES]
    return {line.strip() for text in texts for line in text.splitlines() if "server:" in line}


def test_the_endpoints_old_address_is_removed_after_all_hosts_have_moved(tmp_path: Path) -> None:
    steps = make_scenario(tmp_path, hosts(3), endpoint="master1").change.order
    order = [f"{n.host} {n.phase or n.action}" for n in steps if not n.phase.startswith("check-")]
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
    with calling(tmp_path) as rig:
        with rig.writer() as writer:
            rig.run_plan(until="master2 move")
            assert servers(rig, "master1") == {f"server: https://{NEW}:6443"}
            assert servers(rig, "master2") == {f"server: https://{OLD}:6443"}
            rig.apply("master2", "move")
            assert servers(rig, "master2") == {f"server: https://{NEW}:6443"}
            assert f"https://{rig.member('master2').new}:6443" in rig["master2"].read_text(OWN)
            rig.undo("master2", "move")
            assert servers(rig, "master2") == {f"server: https://{OLD}:6443"}
            assert f"https://{rig.member('master2').old}:6443" in rig["master2"].read_text(OWN)
            rig.run_plan(start="master2 move")
        assert (writer.lost(), rig.old_connections()) == ([], [])
        for member in rig.planned_members:
            assert servers(rig, member.name) == {f"server: https://{NEW}:6443"}
        rig.add_old("master3")
        refused = rig.undo("master3", "move", expect=3)
        assert "[api-not-ready]" in refused.err and OLD in refused.err
        assert printed_commands(refused) == []


@pytest.mark.slow
def test_bridge_updates_the_kubeconfigs_of_all_hosts(tmp_path: Path) -> None:
    with calling(tmp_path, method="bridge") as rig:
        rig.reboot_on_new_addresses(crash=True)
        rig.run_plan()
        for member in rig.planned_members:
            assert servers(rig, member.name) == {f"server: https://{NEW}:6443"}


def test_preflight_names_the_missing_mapping_key(tmp_path: Path) -> None:
    made = make_scenario(tmp_path, hosts(2), ca_pem())
    with SimulatedChange(made, "3.5", endpoint=f"{OLD}:6443") as rig:
        said = rig.apply("master2", "preflight", expect=4).text
        assert all(value in said for value in ("[foreign-kubeconfig]", FILES[0], "endpoint: NAME")), said


@pytest.mark.parametrize(
    ("members", "mapping", "code"),
    [
        (hosts(3), {"endpoint": "master2"}, "endpoint-not-first"),
        (hosts(3), {"endpoint": "master9"}, "endpoint-unknown-member"),
        (hosts(3), {"endpoint": "master1", "addresses": "replace"}, "endpoint-with-replace"),
        (
            [Host("master1", OLD, OLD), *hosts(3)[1:]],
            {"endpoint": "master1"},
            "endpoint-stays",
        ),
        (
            [*hosts(2), Host("master3", "192.168.100.12", "192.168.100.12")],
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
    found = [
        p for p in validate_cluster(load(tmp_path / "mapping.yaml")) if p.severity == "error" and p.key == "endpoint"
    ]
    host = "master3" if code == "endpoint-with-staying-member" else str(mapping["endpoint"])
    assert found == [Expected(code, host)]
