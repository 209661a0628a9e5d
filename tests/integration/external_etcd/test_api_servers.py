"""External etcd on a simulated cluster. API servers run `widen` before the members move, and `switch` afterwards."""

from __future__ import annotations

from pathlib import Path

import pytest

from etcd_renumber.manifests.apiserver import servers_of
from etcd_renumber.rehearsal.driver import printed_commands
from harness.simulated_change import SimulatedChange, ca_pem
from tests.support.external_etcd import external_etcd_scenario

MANIFEST = "/etc/kubernetes/manifests/kube-apiserver.yaml"
FIND_STAGED_FILES = ["find", "/etc/kubernetes", "-name", ".*.etcd-renumber"]
OLD_URLS = [f"https://192.168.100.{n}:2379" for n in (10, 11, 12)]
NEW_URLS = [f"https://192.168.110.{n}:2379" for n in (10, 11, 12)]
# Waits 6 s instead of 180 s for the API servers to connect, and updates the checksums of the folder.
# The runbook has no option for this timeout. grep makes the edit fail if the library no longer contains the text.
SHORTEN_THE_WAIT = r"""
set -o errexit
export LC_ALL=C
cd /root/change
grep -q 'wait_for_stable 180' lib/methods/external_etcd.sh
sed -i 's/wait_for_stable 180/wait_for_stable 6/' lib/methods/external_etcd.sh
checksum=$(sha256sum lib/*.sh lib/*/*.sh | sha256sum | cut -d ' ' -f 1)
sed -i "s/^readonly LIBRARY_SHA256=.*/readonly LIBRARY_SHA256=$checksum/" runbook.sh
checksums=$(cut -c 67- SHA256SUMS | xargs sha256sum)
echo "$checksums" >SHA256SUMS
"""


def etcd_servers_of(simulation: SimulatedChange, host: str) -> list[str]:
    """Return --etcd-servers of the kube-apiserver that runs on this host."""
    (pid,) = simulation[host].processes("kube-apiserver")
    arguments = Path(f"/proc/{pid}/cmdline").read_text().split("\0")
    return (
        next(argument for argument in arguments if argument.startswith("--etcd-servers=")).partition("=")[2].split(",")
    )


@pytest.mark.slow
def test_the_whole_plan_loses_no_write_and_ends_on_the_new_addresses(tmp_path: Path) -> None:
    scenario = external_etcd_scenario(tmp_path, ca_pem())
    with SimulatedChange(scenario, "3.5", wide_certificates=True) as simulation:
        before = simulation["master1"].read_text(MANIFEST)
        with simulation.writer() as writer:
            simulation.run_plan(until="etcd1 move")
            assert (
                etcd_servers_of(simulation, "master1") == etcd_servers_of(simulation, "master2") == OLD_URLS + NEW_URLS
            )
            assert "widened" in simulation.status("master1")
            simulation.run_plan(start="etcd1 move")
        assert writer.lost() == []
        assert etcd_servers_of(simulation, "master1") == etcd_servers_of(simulation, "master2") == NEW_URLS
        assert simulation["master1"].read_text(MANIFEST) == before.replace(",".join(OLD_URLS), ",".join(NEW_URLS))
        assert {urls[1] for _, *urls in simulation.members("etcd1").values()} == {*NEW_URLS}
        for host, phase in (("etcd1", "move"), ("etcd3", "release"), ("master1", "widen"), ("master2", "switch")):
            assert printed_commands(simulation.apply(host, phase)) == []
            simulation.verify(host, phase)
        for host in ("master1", "master2"):
            assert simulation[host].run_or_fail(FIND_STAGED_FILES) == ""
            assert "[member-unreachable]" in simulation.undo(host, "widen", expect=3).err


@pytest.mark.slow
def test_a_move_without_widen_exits_with_status_5_and_can_be_undone(tmp_path: Path) -> None:
    scenario = external_etcd_scenario(tmp_path, ca_pem(), masters=1)
    with SimulatedChange(scenario, "3.5", wide_certificates=True) as simulation:
        simulation.run_plan(until="master1 widen")
        simulation["etcd1"].run_or_fail(["bash", "-c", SHORTEN_THE_WAIT])
        result = simulation.apply("etcd1", "move", expect=5)
        assert all(value in result.err for value in ("[api-not-connected]", "master1", "192.168.110.10")), result.err
        simulation.undo("etcd1", "move")
        assert printed_commands(simulation.undo("etcd1", "move")) == []
        assert "192.168.100.30" in simulation["etcd1"].run_or_fail(
            ["ss", "-Htn", "state", "established", "src 192.168.100.10:2379"]
        )
        simulation.apply("master1", "widen")
        simulation.apply("etcd1", "move")
        simulation.verify("etcd1", "move")


# Before kubelet is stopped, between stopping the API server and replacing its manifest, and before kubelet is started.
SAMPLED_KILL_POINTS = (3, 5, 6)
ALL_KILL_POINTS = pytest.param(tuple(range(20)), marks=pytest.mark.slow, id="all")


@pytest.mark.parametrize("kill_points", [pytest.param(SAMPLED_KILL_POINTS, id="sampled"), ALL_KILL_POINTS])
def test_a_killed_phase_resumes_and_reaches_the_same_state(tmp_path: Path, kill_points: tuple[int, ...]) -> None:
    scenario = external_etcd_scenario(tmp_path, ca_pem(), count=1)
    with SimulatedChange(scenario, "3.5", wide_certificates=True) as simulation:
        simulation.run_plan(until="master1 widen")
        before = simulation["master1"].read_text(MANIFEST)
        for kill_point in kill_points:
            result = simulation.start_killed("master1", "apply", "widen", after=kill_point).wait(300)
            if result.exit == 0:
                simulation.undo("master1", "widen")
                break
            assert result.exit == 137, result.text
            if kill_point % 2 == 0:
                simulation.apply("master1", "widen")
                assert etcd_servers_of(simulation, "master1") == [OLD_URLS[0], NEW_URLS[0]]
            simulation.undo("master1", "widen")
            assert simulation["master1"].read_text(MANIFEST) == before
            assert etcd_servers_of(simulation, "master1") == OLD_URLS[:1]
            assert simulation["master1"].run_or_fail(FIND_STAGED_FILES) == ""
        assert printed_commands(simulation.undo("master1", "widen")) == []
        simulation.apply("master1", "widen")
        assert printed_commands(simulation.apply("master1", "widen")) == []
        simulation.verify("master1", "widen")


@pytest.mark.slow
def test_switch_can_be_undone_and_is_refused_while_another_api_server_is_down(tmp_path: Path) -> None:
    scenario = external_etcd_scenario(tmp_path, ca_pem(), count=1)
    with SimulatedChange(scenario, "3.5", wide_certificates=True) as simulation:
        simulation.run_plan(until="master1 switch")
        result = simulation.start_killed("master2", "apply", "switch", before="systemctl start").wait(300)
        assert result.exit == 137
        result = simulation.apply("master1", "switch", expect=3)
        assert "[api-not-ready]" in result.err and "192.168.100.31" in result.err
        assert servers_of(simulation["master1"].read_text(MANIFEST)) == [OLD_URLS[0], NEW_URLS[0]]
        simulation.undo("master2", "switch")
        assert etcd_servers_of(simulation, "master2") == [OLD_URLS[0], NEW_URLS[0]]
        simulation.apply("master1", "switch")
        assert etcd_servers_of(simulation, "master1") == NEW_URLS[:1]
        assert printed_commands(simulation.apply("master1", "widen")) == []
        simulation.verify("master1", "widen")
        simulation.undo("master1", "switch")
        assert printed_commands(simulation.undo("master1", "switch")) == []
        simulation.run_plan(start="master1 switch")


def test_a_host_that_differs_from_the_reviewed_facts_is_refused(tmp_path: Path) -> None:
    scenario = external_etcd_scenario(tmp_path, ca_pem(), count=1)
    with SimulatedChange(scenario, "3.5", wide_certificates=True) as simulation:
        simulation.apply("master1", "preflight")
        result = simulation.apply("master1", "switch", expect=3)
        assert "[member-unreachable]" in result.err and "192.168.110.10" in result.err
        host = simulation["master1"]
        host.write_text(MANIFEST, host.read_text(MANIFEST) + "# by hand\n", 0o600)
        assert "[file-changed]" in simulation.apply("master1", "widen", expect=4).err
        assert "unknown" in simulation.status("master1")
