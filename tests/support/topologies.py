"""A rendered change folder for every method and topology."""

from __future__ import annotations

import tempfile
from collections.abc import Callable
from functools import cache, partial
from pathlib import Path

from etcd_renumber.artifacts.folder_writer import write_folder
from etcd_renumber.methods import METHODS
from etcd_renumber.model.change import Change
from etcd_renumber.render.change_folder import render
from harness.paths import EXAMPLE
from harness.scenario import Host, Scenario, hosts, make_scenario, manifests, render_scenario
from tests.support import cluster_moves, moved_cluster
from tests.support.etcd_services import SERVICE_LAYOUTS, service_facts
from tests.support.external_etcd import etcd_only_facts, external_etcd_scenario, members
from tests.support.whole_cluster import plan_complete_move

THREE = hosts(3)
MEMBER_METHODS = [name for name, method in METHODS.items() if not method.recovers]
WORKERS = [{"name": "worker1"}, {"name": "worker2", "calls": "master2"}]


def with_one_wal_dir(tmp: Path) -> Scenario:
    files = {host.name: manifests(host, THREE) for host in THREE}
    files["master2"] = manifests(THREE[1], THREE, flags=("--wal-dir=/var/lib/etcd/wal",))
    return render_scenario(tmp, THREE, files)


def with_one_service(tmp: Path) -> Scenario:
    files = {host.name: manifests(host, THREE) for host in THREE}
    files["master2"] = service_facts(SERVICE_LAYOUTS["Kubespray"], THREE[1], THREE)
    return render_scenario(tmp, THREE, files)


def with_services(installer: str, tmp: Path) -> Scenario:
    layout = SERVICE_LAYOUTS[installer]
    files = {host.name: service_facts(layout, host, THREE) for host in THREE}
    return (
        render_scenario(tmp, THREE, files)
        if layout.has_static_pods
        else render_scenario(tmp, THREE, files, apiservers=[])
    )


def with_options(method: str, tmp: Path) -> Scenario:
    return make_scenario(
        tmp,
        THREE,
        ca_pem=(EXAMPLE / "facts/master1/pki/etcd/ca.crt").read_text(),
        method=method,
        workers=WORKERS,
        objects="kubeadm",
        certificates="narrow",
        hosts_file=True,
        tools="/opt/etcd",
    )


def write_scenario(planner: Callable[[Path], Change], tmp: Path) -> Scenario:
    """Write the change folder of a plan that was built from nodes instead of facts."""
    change = planner(tmp)
    folder = tmp / "whole" / "test"
    write_folder(folder, render(change), change.digest)
    return Scenario(
        [Host(member.name, str(member.old), str(member.new)) for member in change.cluster.mapping.members],
        folder,
        change,
    )


TOPOLOGIES: dict[str, Callable[[Path], Scenario]] = {
    **{method: partial(make_scenario, members=THREE, method=method) for method in MEMBER_METHODS},
    **{f"{method} with workers and options": partial(with_options, method) for method in MEMBER_METHODS},
    **{f"services of {installer}": partial(with_services, installer) for installer in SERVICE_LAYOUTS},
    "one member with --wal-dir": with_one_wal_dir,
    "one member under systemd": with_one_service,
    "external API servers": external_etcd_scenario,
    "external API servers and ConfigMaps": partial(external_etcd_scenario, objects="kubeadm"),
    "restore of external etcd": lambda tmp: render_scenario(
        tmp, members(), etcd_only_facts(members()), method="restore", apiservers=[]
    ),
    "one address at a time": partial(make_scenario, members=THREE, addresses="replace"),
    "a member as the endpoint": partial(make_scenario, members=THREE, endpoint="master1"),
    "an old address that stays": partial(make_scenario, members=THREE, old_stays=["master1"]),
    "a member that stays": partial(make_scenario, members=[*THREE[:2], Host("master3", THREE[2].old, THREE[2].old)]),
    "one member": partial(make_scenario, members=hosts(1)),
    "application checks": partial(
        write_scenario, partial(plan_complete_move, checks=("https://shop.example/a%20b", "tcp://192.168.110.200:80"))
    ),
    "five members with IPv6": partial(make_scenario, members=hosts(5, "fd00:100::{}", "fd00:110::{}")),
    "members named like folders": partial(
        make_scenario,
        members=[
            Host(name, host.old, host.new) for name, host in zip(("lib", "manifests", "workers"), THREE, strict=True)
        ],
    ),
    **{name: partial(write_scenario, planner) for name, planner in (cluster_moves.PLANS | moved_cluster.PLANS).items()},
}


@cache
def files_of(topology: str) -> dict[str, str]:
    """Return the text of each file of this topology's change folder, by path. Callers must not change the result."""
    with tempfile.TemporaryDirectory() as tmp:
        return render(TOPOLOGIES[topology](Path(tmp)).change)


def runbooks_of(topology: str) -> dict[str, str]:
    return {path: text for path, text in files_of(topology).items() if path.endswith("/runbook.sh")}
