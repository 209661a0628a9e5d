"""A cut-over of a lab cluster between two links that have no route to each other."""

from __future__ import annotations

import json
import time
from collections.abc import Iterable
from pathlib import Path

from etcd_renumber.rehearsal.kubeadm.cluster import LabCluster
from etcd_renumber.rehearsal.kubeadm.lab import BRIDGE
from etcd_renumber.rehearsal.lab.network import add_device_address, connect_to_bridge, create_bridge
from etcd_renumber.rehearsal.lab.process import RunningCommand
from harness.lab_change import on_workstation
from harness.lab_move import NEW_GATEWAY, NEW_SUBNET, OLD_SUBNET, Move, collect

OLD_LINK, NEW_LINK = BRIDGE, "new-site"
# The gateway is the workstation and the name server on both links. Nothing passes from one to the other.
SEPARATION = f"""
table ip sites {{
    chain arrival {{
        type filter hook prerouting priority raw;
        iifname eth0 ip daddr {NEW_SUBNET} drop
        iifname {NEW_LINK} ip daddr {OLD_SUBNET} drop
    }}
}}
"""


def separate_links(cluster: LabCluster) -> None:
    """Take the new subnet off the nodes' link, and give it its own."""
    gateway = cluster.gateway
    cluster.retire_subnet(NEW_SUBNET)
    create_bridge(cluster.lab.namespaces, NEW_LINK)
    connect_to_bridge(cluster.lab.namespaces, NEW_LINK, "new-gateway", gateway.namespaces, NEW_LINK)
    add_device_address(gateway.namespaces, NEW_LINK, f"{NEW_GATEWAY}/24")
    gateway.run_or_fail(["nft", SEPARATION])


def plan_cutover(cluster: LabCluster, directory: Path) -> Move:
    """Collect, render and sign."""
    separate_links(cluster)
    move = collect(cluster, directory, options=["--cutover"])
    key = f"--key={cluster.workstation.home}/operator"
    print(on_workstation(cluster, move.folder, "etcd-renumber", "sign", ".", key))
    return move


def consent_for(move: Move) -> tuple[object, ...]:
    return "--confirm", move.steps_of("relax-webhooks")[0].line


def before_references(move: Move) -> tuple[object, ...]:
    """Return the options that take run.sh through the outage, up to the references that the user changes."""
    return *consent_for(move), "--to", move.steps_of("check-references")[0].line - 1


def start_run_sh(move: Move, *arguments: object) -> RunningCommand:
    return move.cluster.workstation.start(["bash", move.folder / "run.sh", *arguments, "--yes", "--wait", 300])


def run_until_shutdown(move: Move, verb: str, *arguments: object) -> RunningCommand:
    """Start run.sh, and return once it waits for the operator to move the nodes."""
    log = move.folder / "evidence" / move.change.digest / "run.jsonl"

    def count_requests() -> int:
        events = map(json.loads, log.read_text().splitlines() if log.exists() else ())
        return sum(event["what"] == "replace" and event["event"].endswith("begin") for event in events)

    earlier = count_requests()
    running = start_run_sh(move, verb, *arguments)
    while count_requests() == earlier:
        assert running.is_running, running.wait().text[-6000:]
        time.sleep(0.5)
    # It queries each node once more before it prints the instruction.
    time.sleep(5)
    return running


def carry_nodes(cluster: LabCluster, link: str, late: Iterable[str] = ()) -> None:
    """Cut the power of every node, connect it to this link, and boot it unless it is late. No file is edited."""
    names = {node.name for node in cluster.spec.installed_machines}
    for name in names:
        cluster[name].down()
        cluster[name].plug_into(link)
    cluster.boot(names - set(late))


def wait_for_success(running: RunningCommand) -> None:
    result = running.wait(1200)
    print(result.text)
    assert result.exit == 0, result.text[-6000:]
