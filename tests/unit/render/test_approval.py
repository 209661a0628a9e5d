"""RUNBOOK.md shows what the facts contained, which applications are interrupted, and who must prepare what."""

from __future__ import annotations

from pathlib import Path

import pytest

from etcd_renumber.inputs.mapping import load
from etcd_renumber.planning.plan import from_json, plan
from etcd_renumber.render.change_folder import render
from tests.support.cluster_facts import WORKERS, facts, write_cluster
from tests.support.markdown_tables import first_sheet, step_rows, table, titled_rows
from tests.support.topologies import files_of

VOLUME = facts(
    f"reference | volume | PersistentVolume | persistentvolumes | data | /spec/nfs/server | {WORKERS['worker1']} | -",
    "volume-claim | data | shop/files",
    "claim-user | shop/files | Deployment/till",
    "claim-user | other/files | Deployment/unrelated",
)


def page_of(mapping: Path) -> str:
    return render(from_json(plan(load(mapping)).json))["RUNBOOK.md"]


@pytest.mark.parametrize("is_complete", [True, False])
def test_the_users_of_a_volume_are_named_only_if_all_are_known(tmp_path: Path, is_complete: bool) -> None:
    mapping = write_cluster(tmp_path)
    for path in tmp_path.glob("**/master*/host.txt"):
        path.write_text(path.read_text() + VOLUME + ("" if is_complete else facts("not-checked | claim-user | cut")))
    ((_, _, text),) = table(page_of(mapping), "Application")
    assert ("Deployment/till" in text) == ("shop/files" in text) == is_complete
    assert "unrelated" not in text


def test_the_sheet_counts_the_ready_nodes(tmp_path: Path) -> None:
    mapping = write_cluster(tmp_path)
    for path in tmp_path.glob("**/master*/host.txt"):
        path.write_text(path.read_text().replace("\tTrue\tworker", "\tFalse\tworker", 1))
    assert "4 of 5" in titled_rows(first_sheet(page_of(mapping)))["Facts"]


def test_work_without_an_owner_falls_to_the_operator(tmp_path: Path) -> None:
    mapping = write_cluster(tmp_path)
    mapping.write_text(mapping.read_text() + "contacts: {applications: 'Dana | shop'}\n")
    page = page_of(mapping)
    assert {row[0] for row in table(page, "Owner")} == {r"Dana \| shop", "The operator"}
    assert "contacts.network" not in page


def test_the_commands_pause_when_the_load_balancers_have_moved() -> None:
    page = files_of("whole cluster with applications")["RUNBOOK.md"]
    (step,) = (row[0] for row in step_rows(page) if "apply narrow-objects" in row[3])
    assert table(page, "Run")[-2][0].endswith(f"--to {step}`")


@pytest.mark.parametrize("topology", ["whole cluster with applications", "cut-over with applications"])
def test_each_interrupted_application_has_a_row(topology: str) -> None:
    names = " ".join(row[0] for row in table(files_of(topology)["RUNBOOK.md"], "Application"))
    assert "shop/front" in names and "PersistentVolume data" in names
