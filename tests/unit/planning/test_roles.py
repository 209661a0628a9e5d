"""Moves of a whole cluster in which etcd and kube-apiserver do not run on the same hosts."""

from __future__ import annotations

from collections.abc import Callable
from pathlib import Path
from typing import Any

import pytest
import yaml

from etcd_renumber.inputs.mapping import load
from etcd_renumber.manifests.apiserver import FILE, servers_of
from etcd_renumber.methods.cutover import CUTOVER
from etcd_renumber.methods.recover import RECOVER, RECOVER_OBJECTS
from etcd_renumber.methods.whole_cluster import WHOLE_CLUSTER
from etcd_renumber.model.change import Change
from etcd_renumber.model.roles import STACKED, WORKER, Roles
from etcd_renumber.planning.plan import from_json, plan
from etcd_renumber.render.change_folder import render
from etcd_renumber.validation.validator import validate_cluster
from tests.support.cluster_facts import HAPROXY, file_facts
from tests.support.collect_command import files, output_of, problems_of
from tests.support.separate_etcd import ADDRESSES, ROLES, TO, SeparateCluster

MappingData = dict[str, Any]


@pytest.fixture
def site(monkeypatch: pytest.MonkeyPatch) -> SeparateCluster:
    cluster = SeparateCluster()
    cluster.answer_ssh(monkeypatch)
    return cluster


def hosts_with(change: Change, phase: str) -> list[str]:
    return [step.host for step in change.order if step.phase == phase]


def errors_in(folder: Path) -> set[str]:
    return {problem.code for problem in validate_cluster(load(folder)) if problem.severity == "error"}


def edit_mapping(folder: Path, edit: Callable[[MappingData], object]) -> None:
    mapping = yaml.safe_load((folder / "mapping.yaml").read_text())
    edit(mapping)
    (folder / "mapping.yaml").write_text(yaml.safe_dump(mapping))


def stay(*entries: MappingData) -> None:
    for entry in entries:
        del entry["new"]
        entry["stays"] = True


def test_one_control_plane_node_leads_to_every_host(site: SeparateCluster, tmp_path: Path) -> None:
    cluster = load(site.collect(tmp_path))
    assert validate_cluster(cluster) == []
    change = plan(cluster)
    assert {name: change.roles_of(name) for name in change.cluster.nodes} == ROLES
    assert render(from_json(change.json)) == render(change)

    collected = files(tmp_path).keys()
    output_of(0, "collect", tmp_path)
    assert files(tmp_path).keys() == collected


def test_a_host_of_etcd_cannot_list_the_nodes(site: SeparateCluster, tmp_path: Path) -> None:
    problems = problems_of("collect", tmp_path, f"--host=admin@{ADDRESSES['etcd1']}", *TO)
    assert [problem.code for problem in problems] == ["cluster-facts-missing"]


@pytest.mark.parametrize("master3", [ROLES["master3"], STACKED], ids=["external", "mixed"])
def test_every_api_server_has_a_running_member_during_every_move(
    site: SeparateCluster, tmp_path: Path, master3: Roles
) -> None:
    site.roles["master3"] = master3
    change = plan(load(site.collect(tmp_path)))
    members = change.cluster.mapping.members
    done: set[str] = set()
    for host in hosts_with(change, "move"):
        running = {f"https://{m.new if m.name in done else m.old}:2379" for m in members if m.name != host}
        for name in set(change.control_plane) - {host}:
            manifest = next(manifest for manifest in change.manifests[name] if manifest.file == FILE)
            assert running & set(servers_of(manifest.new if name in done else manifest.old)), (host, name)
        done.add(host)
    assert done == set(ROLES) - {"worker2"}


def test_etcd_can_stay_while_the_nodes_move(site: SeparateCluster, tmp_path: Path) -> None:
    edit_mapping(site.collect(tmp_path), lambda mapping: stay(*mapping["members"]))
    assert errors_in(tmp_path) == set()
    change = plan(load(tmp_path))
    assert hosts_with(change, "move") == hosts_with(change, "prepare") == ["master1", "master2", "master3"]
    assert hosts_with(change, "cluster") == ["master1"]
    assert "before.db" not in render(change)["RUNBOOK.md"]


def test_only_register_runs_once_on_a_host_that_may_lack_the_api() -> None:
    steps = (step for method in (WHOLE_CLUSTER, CUTOVER, RECOVER, RECOVER_OBJECTS) for step in method.all_steps())
    assert {step.name for step in steps if step.hosts == "first member"} == {"register"}


MAPPING_ERRORS: dict[str, Callable[[MappingData], object]] = {
    "control-plane-stays": lambda mapping: stay(mapping["control_plane"][0]),
    "control-plane-is-member": lambda mapping: mapping["control_plane"].append(mapping["members"].pop()),
    "host-listed-twice": lambda mapping: mapping["workers"].append(dict(mapping["control_plane"][0])),
    "worker-is-control-plane": lambda mapping: mapping["workers"].append(mapping["control_plane"].pop()),
    "node-not-in-mapping": lambda mapping: mapping["control_plane"].pop(),
    "whole-cluster-with-external-etcd": lambda mapping: mapping.pop("control_plane"),
    "whole-cluster-with-other-method": lambda mapping: mapping.update(method="restore"),
    "duplicate-address": lambda mapping: mapping["control_plane"][0].update(new=mapping["members"][0]["new"]),
}


@pytest.mark.parametrize("code", MAPPING_ERRORS)
def test_a_mapping_with_wrong_roles_is_refused(site: SeparateCluster, tmp_path: Path, code: str) -> None:
    edit_mapping(site.collect(tmp_path), MAPPING_ERRORS[code])
    assert code in errors_in(tmp_path)


# The host, and a replacement in its files.
HOST_ERRORS = {
    "etcd-servers-incomplete": ("master2", "https://192.168.100.30:2379,", ""),
    "etcd-server-not-member": ("master2", "192.168.100.30:2379", "etcd.example.com:2379"),
    "apiserver-flag-missing": ("master2", "--etcd-certfile", "--other-file"),
    "etcd-servers-overrides": (
        "master2",
        "--allow-privileged=true",
        "--etcd-servers-overrides=/events#https://192.168.100.30:2383",
    ),
    "endpoint-on-etcd-host": (
        "etcd1",
        "etcd-ca\t",
        file_facts("haproxy", HAPROXY, "server ... 192.168.100.10:6443") + "etcd-ca\t",
    ),
}


@pytest.mark.parametrize("code", HOST_ERRORS)
def test_an_unsupported_host_is_refused(site: SeparateCluster, tmp_path: Path, code: str) -> None:
    host, before, after = HOST_ERRORS[code]
    site.edit = lambda name, text: text.replace(before, after) if name == host else text
    assert errors_in(site.collect(tmp_path)) == {code}


def test_a_cutover_also_refuses_a_second_etcd(site: SeparateCluster, tmp_path: Path) -> None:
    host, before, after = HOST_ERRORS["etcd-servers-overrides"]
    site.edit = lambda name, text: text.replace(before, after) if name == host else text
    edit_mapping(site.collect(tmp_path), lambda mapping: mapping.update(addresses="replace"))
    assert "etcd-servers-overrides" in errors_in(tmp_path)


def test_a_single_external_member_is_refused(site: SeparateCluster, tmp_path: Path) -> None:
    del site.roles["etcd2"]
    site.roles["worker1"] = WORKER
    assert errors_in(site.collect(tmp_path)) == {"single-external-member"}
