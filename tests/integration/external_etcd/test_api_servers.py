"""External etcd on a simulated cluster. API servers run `widen` before the members move, and `switch` afterwards."""

from __future__ import annotations

from pathlib import Path

import pytest

from etcd_renumber.manifests.apiserver import servers_of
from etcd_renumber.rehearsal.driver import printed_commands
from harness.simulated_change import SimulatedChange, ca_pem
from tests.support.external_etcd import external_etcd_scenario

MANIFEST = "/etc/kubernetes/manifests/kube-apiserver.yaml"
DRAFTS = ["find", "/etc/kubernetes", "-name", ".*.etcd-renumber"]
OLDS = [f"https://192.168.100.{n}:2379" for n in (10, 11, 12)]
NEWS = [f"https://192.168.110.{n}:2379" for n in (10, 11, 12)]
# Waits 6 s instead of 180 s for the API servers to connect, and updates the checksums of the folder.
SHORTEN_THE_WAIT = r"""
set -o errexit
export LC_ALL=C
cd /root/change
grep -q 'wait_for_stable 180' lib/external_api.sh
sed -i 's/wait_for_stable 180/wait_for_stable 6/' lib/external_api.sh
checksum=$(sha256sum lib/*.sh | sha256sum | cut -d ' ' -f 1)
sed -i "s/^readonly LIBRARY_SHA256=.*/readonly LIBRARY_SHA256=$checksum/" runbook.sh
checksums=$(cut -c 67- SHA256SUMS | xargs sha256sum)
echo "$checksums" >SHA256SUMS
"""


def called(rig: SimulatedChange, host: str) -> list[str]:
    """Return --etcd-servers of the kube-apiserver that runs on this host."""
    (pid,) = rig[host].processes("kube-apiserver")
    words = Path(f"/proc/{pid}/cmdline").read_text().split("\0")
    return next(w for w in words if w.startswith("--etcd-servers=")).partition("=")[2].split(",")


@pytest.mark.slow
def test_the_whole_plan_loses_no_write_and_ends_on_the_new_addresses(tmp_path: Path) -> None:
    with SimulatedChange(external_etcd_scenario(tmp_path, ca_pem()), "3.5", wide_certificates=True) as rig:
        before = rig["master1"].read_text(MANIFEST)
        with rig.writer() as writer:
            rig.run_plan(until="etcd1 move")
            assert called(rig, "master1") == called(rig, "master2") == OLDS + NEWS
            assert "widened" in rig.status("master1")
            rig.run_plan(start="etcd1 move")
        assert writer.lost() == []
        assert called(rig, "master1") == called(rig, "master2") == NEWS
        assert rig["master1"].read_text(MANIFEST) == before.replace(",".join(OLDS), ",".join(NEWS))
        assert {urls[1] for _, *urls in rig.members("etcd1").values()} == {*NEWS}
        for host, phase in (("etcd1", "move"), ("etcd3", "release"), ("master1", "widen"), ("master2", "switch")):
            assert printed_commands(rig.apply(host, phase)) == []
            rig.verify(host, phase)
        for host in ("master1", "master2"):
            assert rig[host].run_or_fail(DRAFTS) == ""
            assert "[member-unreachable]" in rig.undo(host, "widen", expect=3).err


@pytest.mark.slow
def test_a_move_without_widen_exits_with_status_5_and_can_be_undone(tmp_path: Path) -> None:
    with SimulatedChange(external_etcd_scenario(tmp_path, ca_pem(), masters=1), "3.5", wide_certificates=True) as rig:
        rig.run_plan(until="master1 widen")
        rig["etcd1"].run_or_fail(["bash", "-c", SHORTEN_THE_WAIT])
        ran = rig.apply("etcd1", "move", expect=5)
        assert all(value in ran.err for value in ("[api-not-connected]", "master1", "192.168.110.10")), ran.err
        rig.undo("etcd1", "move")
        assert printed_commands(rig.undo("etcd1", "move")) == []
        assert "192.168.100.30" in rig["etcd1"].run_or_fail(
            ["ss", "-Htn", "state", "established", "src 192.168.100.10:2379"]
        )
        rig.apply("master1", "widen")
        rig.apply("etcd1", "move")
        rig.verify("etcd1", "move")


FEW = (3, 5, 6)  # before kubelet is stopped, between the end of the process and the file, before kubelet's start
EACH = pytest.param(tuple(range(20)), marks=pytest.mark.slow, id="each")


@pytest.mark.parametrize("points", [pytest.param(FEW, id="few"), EACH])
def test_a_killed_phase_resumes_and_reaches_the_same_state(tmp_path: Path, points: tuple[int, ...]) -> None:
    with SimulatedChange(external_etcd_scenario(tmp_path, ca_pem(), count=1), "3.5", wide_certificates=True) as rig:
        rig.run_plan(until="master1 widen")
        before = rig["master1"].read_text(MANIFEST)
        for after in points:
            ran = rig.start_killed("master1", "apply", "widen", after=after).wait(300)
            if ran.exit == 0:
                rig.undo("master1", "widen")
                break
            assert ran.exit == 137, ran.text
            if after % 2 == 0:
                rig.apply("master1", "widen")
                assert called(rig, "master1") == [OLDS[0], NEWS[0]]
            rig.undo("master1", "widen")
            assert rig["master1"].read_text(MANIFEST) == before and called(rig, "master1") == OLDS[:1]
            assert rig["master1"].run_or_fail(DRAFTS) == ""
        assert printed_commands(rig.undo("master1", "widen")) == []
        rig.apply("master1", "widen")
        assert printed_commands(rig.apply("master1", "widen")) == []
        rig.verify("master1", "widen")


@pytest.mark.slow
def test_switch_can_be_undone_and_is_refused_while_another_api_server_is_down(tmp_path: Path) -> None:
    with SimulatedChange(external_etcd_scenario(tmp_path, ca_pem(), count=1), "3.5", wide_certificates=True) as rig:
        rig.run_plan(until="master1 switch")
        ran = rig.start_killed("master2", "apply", "switch", before="systemctl start").wait(300)
        assert ran.exit == 137
        ran = rig.apply("master1", "switch", expect=3)
        assert "[api-not-ready]" in ran.err and "192.168.100.31" in ran.err
        assert servers_of(rig["master1"].read_text(MANIFEST)) == [OLDS[0], NEWS[0]]
        rig.undo("master2", "switch")
        assert called(rig, "master2") == [OLDS[0], NEWS[0]]
        rig.apply("master1", "switch")
        assert called(rig, "master1") == NEWS[:1]
        assert printed_commands(rig.apply("master1", "widen")) == []
        rig.verify("master1", "widen")
        rig.undo("master1", "switch")
        assert printed_commands(rig.undo("master1", "switch")) == []
        rig.run_plan(start="master1 switch")


def test_a_host_that_differs_from_the_reviewed_facts_is_refused(tmp_path: Path) -> None:
    with SimulatedChange(external_etcd_scenario(tmp_path, ca_pem(), count=1), "3.5", wide_certificates=True) as rig:
        rig.apply("master1", "preflight")
        ran = rig.apply("master1", "switch", expect=3)
        assert "[member-unreachable]" in ran.err and "192.168.110.10" in ran.err
        host = rig["master1"]
        host.write_text(MANIFEST, host.read_text(MANIFEST) + "# by hand\n", 0o600)
        assert "[file-changed]" in rig.apply("master1", "widen", expect=4).err
        assert "unknown" in rig.status("master1")
