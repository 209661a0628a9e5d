"""The options of a rehearsal, and what it refuses before anything is built. No test cluster is needed."""

from __future__ import annotations

import tempfile
from ipaddress import ip_address
from pathlib import Path

import pytest

from etcd_renumber.artifacts.files import SHA256SUMS
from etcd_renumber.model.change import PlanStep
from etcd_renumber.model.problem import Refused
from etcd_renumber.rehearsal.binaries.etcd_choice import image_minor
from etcd_renumber.rehearsal.change_reader import open_change_folder
from etcd_renumber.rehearsal.drills import DownDrill, KillDrill, parse_drills
from etcd_renumber.rehearsal.options import Options
from etcd_renumber.rehearsal.output_folder import SCRATCH, scratch_folder, write_results
from etcd_renumber.rehearsal.requirements import find_restriction
from etcd_renumber.rehearsal.simulated.bootstrap import last_log_lines
from etcd_renumber.rehearsal.simulated_rehearsal import rehearse_on_fakes as rehearse_of
from etcd_renumber.rehearsal.subnets import prefix_length_of, subnets_of
from harness.scenario import Scenario, hosts, make_scenario, manifests, render_scenario

METHODS = ("rolling", "bridge", "restore")


@pytest.fixture(scope="module")
def scenarios(tmp_path_factory: pytest.TempPathFactory) -> dict[str, Scenario]:
    return {m: make_scenario(tmp_path_factory.mktemp(m), hosts(3), version="3.4", method=m) for m in METHODS}


def codes(refused: pytest.ExceptionInfo[Refused]) -> list[str]:
    return [p.code for p in refused.value.problems]


# --- drills ---


def test_a_drill_selects_a_step_of_the_plan(scenarios: dict[str, Scenario]) -> None:
    drills = parse_drills(["master2:move:3", "master3:down"], scenarios["rolling"].change)
    assert drills.kills == (KillDrill("master2", "move", 3),)
    assert drills.downs == (
        DownDrill("master3", next(n.line for n in scenarios["rolling"].change.order if n.phase == "move")),
    )
    move = next(n for n in scenarios["rolling"].change.order if (n.host, n.phase) == ("master2", "move"))
    assert drills.kill_for(move) == drills.kills[0]
    assert drills.kill_for(PlanStep(1, "master2", "phase", "preflight")) is None


def test_a_drill_on_the_source_needs_no_host_name(scenarios: dict[str, Scenario]) -> None:
    assert parse_drills(["master2:restore:1"], scenarios["restore"].change).kills == (
        KillDrill("master2", "restore", 1),
    )


INVALID_DRILLS = {
    "master9:move:1": ("drill-unknown-member", "master1, master2, master3"),
    "master1": ("drill-unknown-phase", "''"),
    "master1:settle:1": ("drill-unknown-phase", "preflight, prepare"),
    "master1:move": ("drill-invalid-count", "''"),
    "master1:move:-1": ("drill-invalid-count", "'-1'"),
}


def test_all_invalid_drills_are_reported_together(scenarios: dict[str, Scenario]) -> None:
    with pytest.raises(Refused) as refused:
        parse_drills(list(INVALID_DRILLS), scenarios["rolling"].change)
    for problem, (text, (code, value)) in zip(refused.value.problems, INVALID_DRILLS.items(), strict=True):
        assert problem.code == code and f"--fail {text}:" in problem.fact and value in problem.fact


# --- the folder ---


def test_only_a_folder_with_matching_checksums_is_rehearsed(tmp_path: Path) -> None:
    folder = make_scenario(tmp_path, hosts(1)).folder
    assert [n.phase for n in open_change_folder(folder).order if n.kind == "phase"][:2] == ["preflight", "prepare"]
    with (folder / "hosts" / "master1" / "runbook.sh").open("a") as runbook:
        runbook.write("# one more line\n")
    for path, place in ((folder, folder / "hosts" / "master1" / "runbook.sh"), (tmp_path, tmp_path)):
        with pytest.raises(Refused) as refused:
            open_change_folder(path)
        assert {p.place for p in refused.value.problems} == {str(place)}


INVALID_OPTIONS: dict[str, tuple[str, Options, str]] = {
    "rolling with a crash": ("rolling", Options(crash=True), "crash-removes-quorum"),
    "restore with a crash and without accept_loss": ("restore", Options(crash=True), "crash-needs-accept-loss"),
    "a missing snapshot": ("rolling", Options(snapshot=Path("none.db")), "snapshot-not-found"),
    "an unknown etcd version": ("rolling", Options(etcd="3.8.1"), "etcd-version-unknown"),
    "a folder without etcd": ("rolling", Options(etcd=str(Path(__file__).parent)), "etcd-program-missing"),
    "a drill for an unknown host": ("rolling", Options(fail=("x:down",)), "drill-unknown-member"),
}


@pytest.mark.parametrize("case", INVALID_OPTIONS)
def test_invalid_options_are_refused_before_anything_is_built(scenarios: dict[str, Scenario], case: str) -> None:
    method, options, code = INVALID_OPTIONS[case]
    with pytest.raises(Refused) as refused:
        rehearse_of(scenarios[method].folder, options, lambda progress: None)
    assert code in codes(refused)
    assert not (scenarios[method].folder / "rehearsal").exists()


# --- etcd ---


@pytest.mark.parametrize(
    ("images", "minor"),
    [
        (["k8s.gcr.io/etcd:3.4.13-0"], "3.4"),
        (["quay.io/coreos/etcd:v3.5.9", "registry/etcd:3.5.9-0"], "3.5"),
        (["registry/etcd:3.4.13-0", "registry/etcd:3.5.9-0"], ""),
        (["registry.k8s.io/etcd:3.6.10-0", f"registry:5000/etcd:v3.6.4@sha256:{'3a' * 32}"], "3.6"),
        (["registry.k8s.io/etcd:3.7.1-0"], "3.7"),
        (["registry:5000/etcd"], ""),
        ([], ""),
    ],
)
def test_the_minor_version_is_read_from_the_image(images: list[str], minor: str) -> None:
    assert image_minor(images) == minor


@pytest.mark.parametrize("output", ["flag provided but not defined: -x\nUsage:\n\n  etcd [flags]\n", "a\nb\n\nc\nd"])
def test_the_last_etcd_output_is_one_line_without_the_usage_text(output: str) -> None:
    assert last_log_lines(output) == ("b / c / d" if output.startswith("a") else "flag provided but not defined: -x")


# --- assumptions about the network ---


LENGTHS = {
    "192.0.2.1": 24,
    "192.0.2.255": 23,
    "192.0.3.0": 23,
    "192.0.2.0": 22,
    "fd00::1": 64,
    "fd00:0:0:1::": 63,
}


@pytest.mark.parametrize("address", LENGTHS)
def test_a_host_address_is_never_the_network_address(address: str) -> None:
    assert prefix_length_of(ip_address(address)) == LENGTHS[address]


def test_each_subnet_is_listed_once_old_ones_first(scenarios: dict[str, Scenario]) -> None:
    assert subnets_of(scenarios["rolling"].change) == ["192.168.100.0/24", "192.168.110.0/24"]


# --- restrictions of the machine ---


@pytest.mark.parametrize(
    ("output", "nat", "feature"),
    [
        ("", False, "namespaces"),
        ("proc\n", False, "/proc"),
        ("proc\ntmpfs\n", False, "tmpfs"),
        ("proc\ntmpfs\nveth\n", False, "veth"),
        ("proc\ntmpfs\nveth\nnat\n", True, "NAT"),
    ],
)
def test_the_first_missing_kernel_feature_is_reported_with_its_setting(output: str, nat: bool, feature: str) -> None:
    problem = find_restriction(output, "unshare: unshare failed: Operation not permitted", nat)
    assert problem is not None and problem.code == "machine-restricted"
    assert feature in problem.fact and "Operation not permitted" in problem.fact and problem.hint


def test_a_rolling_change_can_be_rehearsed_without_nat() -> None:
    assert find_restriction("proc\ntmpfs\nveth\nnat\n", "nft: no", needs_nat=False) is None
    assert find_restriction("proc\ntmpfs\nveth\nnat\nall\n", "", needs_nat=True) is None


# --- the folder of the results ---


def test_the_next_rehearsal_removes_the_files_of_a_killed_one(tmp_path: Path) -> None:
    stale_folder = tmp_path / "rehearsal" / SCRATCH / "half"
    stale_folder.mkdir(parents=True)
    with scratch_folder(tmp_path) as scratch:
        assert not stale_folder.exists()
        with tempfile.NamedTemporaryFile() as file:
            assert Path(file.name).parent == scratch
        write_results(scratch, {"run.json": "{}", "REPORT.md": "x"})
    assert sorted(p.name for p in (tmp_path / "rehearsal").iterdir()) == ["REPORT.md", "run.json"]
    assert not Path(tempfile.gettempdir()).is_relative_to(tmp_path / "rehearsal")


def test_a_folder_is_locked_during_a_rehearsal_and_an_aborted_one_leaves_no_files(tmp_path: Path) -> None:
    with scratch_folder(tmp_path), pytest.raises(Refused) as refused, scratch_folder(tmp_path):
        pass
    assert codes(refused) == ["rehearsal-running"]
    assert list(tmp_path.iterdir()) == []
    with pytest.raises(Refused) as refused, scratch_folder(tmp_path / "none"):
        pass
    assert codes(refused) == ["report-folder-unwritable"]


def test_the_checksums_do_not_cover_the_rehearsal(tmp_path: Path) -> None:
    scenario = render_scenario(tmp_path, hosts(1), {"master1": manifests(hosts(1)[0], hosts(1))})
    (scenario.folder / "rehearsal").mkdir()
    (scenario.folder / "rehearsal" / "run.json").write_text("{}")
    assert open_change_folder(scenario.folder).digest == scenario.change.digest
    assert "rehearsal" not in (scenario.folder / SHA256SUMS).read_text()
