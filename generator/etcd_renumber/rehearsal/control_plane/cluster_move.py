"""A move of the whole cluster on the lab: the same phases, rendered from facts that are collected there.

The folder's own runbooks cannot run on the lab, because they require the checksums of the real hosts' files.
"""

from __future__ import annotations

import sys
from collections.abc import Iterable
from dataclasses import replace
from ipaddress import ip_address, ip_interface
from pathlib import Path
from typing import Any

import yaml

from etcd_renumber.model.change import Change
from etcd_renumber.rehearsal.change_reader import open_change_folder
from etcd_renumber.rehearsal.kubeadm.cluster import LabCluster
from etcd_renumber.rehearsal.kubeadm.spec import ClusterSpec, NodeSpec
from etcd_renumber.rehearsal.kubeadm.workstation import USER
from etcd_renumber.rehearsal.lab.addresses import first_free, strip_prefix
from etcd_renumber.rehearsal.lab.namespaces import PYTHON_ENVIRONMENT
from etcd_renumber.rehearsal.subnets import subnet_of

REASON = "a move of the whole cluster edits configuration files whose text is not in the change folder"


def with_moving_vip(spec: ClusterSpec) -> ClusterSpec:
    """Return the cluster behind a VIP that moves to the new subnet of its first node."""
    taken = spec.node_addresses | {ip_address(spec.vip), *(ip_interface(gateway).ip for gateway in spec.gateways)}
    return replace(spec, endpoint="vip", new_vip=strip_prefix(first_free(subnet_of(spec.nodes[0].new), taken, start=5)))


def lab_mapping(change: Change, spec: ClusterSpec) -> dict[str, Any]:
    """Return mapping.yaml for the lab. It automates every step that can be automated."""
    mapping = change.cluster.mapping
    gateways = dict(zip(spec.subnets, map(strip_prefix, spec.gateways), strict=True))
    pairs = dict.fromkeys((subnet_of(node.old), subnet_of(node.new)) for node in spec.machines)
    keep_old = {node.name for node in change.cluster.nodes.values() if node.old_stays}
    optional = {
        "workers": _mapping_entries_of(spec.workers, keep_old),
        "networks": [{"old": old, "new": new, "gateway": gateways[new]} for old, new in pairs if old != new],
        "api_address": {"old": spec.vip, "new": spec.new_vip} if spec.new_vip else None,
    }
    return {
        "cluster": mapping.cluster,
        "change": mapping.change,
        "snapshots": mapping.snapshots,
        "certificates": mapping.certificates,
        "objects": "kubeadm",
        "hosts_file": True,
        "host_network": "auto",
        "members": _mapping_entries_of(spec.nodes, keep_old),
        **{key: value for key, value in optional.items() if value},
    }


def collect_and_render(cluster: LabCluster, change: Change, directory: Path) -> tuple[Change, Path]:
    """Collect the lab's facts, render them, and return the change and its folder.

    Raises RuntimeError with the output of a command that failed.
    """
    directory.mkdir()
    text = yaml.safe_dump(lab_mapping(change, cluster.spec), sort_keys=False)
    (directory / "mapping.yaml").write_text(text, encoding="utf-8")
    program = ["env", f"PYTHONPATH={PYTHON_ENVIRONMENT['PYTHONPATH']}", sys.executable, "-m", "etcd_renumber"]
    for arguments in (["collect", str(directory)], ["render", str(directory), f"--out={directory / 'out'}"]):
        cluster.report(f"running {arguments[0]} for the lab")
        result = cluster.workstation.run([*program, *arguments])
        if result.exit:
            raise RuntimeError(f"{arguments[0]} failed for the lab: {result.text}")
    folder = directory / "out" / change.cluster.mapping.cluster
    return open_change_folder(folder), folder


def differences(user_change: Change, lab_change: Change) -> list[str]:
    """Return the parts of the change that the lab could not reproduce, for the report."""
    notes = [
        "the change folder's files were NOT run: the facts of the lab were collected and rendered with the same "
        "templates, so the step numbers are the lab's",
        "the lab used host_network: auto with netplan, objects: kubeadm and hosts_file: true, and its own prefixes and "
        "gateways; the phases ran one at a time, without run.sh",
    ]
    rehearsed = {line.phase or line.action for line in lab_change.order}
    if missing := [
        name for name in dict.fromkeys(n.phase or n.action for n in user_change.order) if name not in rehearsed
    ]:
        notes.append(f"these steps of your plan were not rehearsed: {', '.join(missing)}")
    edited = {file.kind for node in lab_change.cluster.nodes.values() for file in node.files}
    if kinds := sorted({file.kind for node in user_change.cluster.nodes.values() for file in node.files} - edited):
        notes.append(f"the lab has no such configuration, so these edits were not rehearsed: {', '.join(kinds)}")
    if user_change.cluster.mapping.api_address and not lab_change.cluster.mapping.api_address:
        notes.append("the API's own address did not move, because --endpoint was given")
    return notes


def _mapping_entries_of(nodes: Iterable[NodeSpec], keep_old: set[str]) -> list[dict[str, Any]]:
    return [
        {"name": node.name, "old": str(node.old), "ssh": f"{USER}@{node.old}"}
        | ({"stays": True} if node.old == node.new else {"new": str(node.new)})
        | ({"old_stays": True} if node.name in keep_old else {})
        for node in nodes
    ]
