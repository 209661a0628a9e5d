"""A move of the whole cluster with fake runbooks: one member, and three workers in batches of two."""

from __future__ import annotations

from collections.abc import Iterator, Sequence
from contextlib import contextmanager
from pathlib import Path

from etcd_renumber.artifacts.folder_writer import write_folder
from etcd_renumber.rehearsal.lab.host_spec import HostSpec
from etcd_renumber.render.change_folder import render
from harness.scenario import Host, Scenario
from tests.support.fake_runbooks import ENTER, FakeRunbooks, fake_runbooks
from tests.support.whole_cluster import HOSTS, NETPLAN, masters, plan_move, workers

NODES = ("master1", "worker1", "worker2", "worker3")
# What the phases of `host_network: auto` do to the addresses. The second word is the undo.
ADDRESS_PHASES = {"add-address": ("new", "add", "del"), "remove-address": ("old", "del", "add")}


@contextmanager
def fake_cluster_move(tmp: Path, others: Sequence[HostSpec] = (), **keys: object) -> Iterator[FakeRunbooks]:
    """Start the hosts on their old addresses. `keys` are further fields of the mapping."""
    (member,), nodes = masters(1, HOSTS, NETPLAN), workers(3, HOSTS, NETPLAN)
    change = plan_move(tmp, [member], nodes, **{"batch_size": 2, **keys})
    folder = tmp / "whole" / "test"
    write_folder(folder, render(change), change.digest)
    manifests = {member.name: dict(change.cluster.facts[member.name].manifests)}
    scenario = Scenario([Host(member.name, str(member.old), str(member.new))], folder, change, manifests)
    specs = [HostSpec(node.name, {}, (f"{node.old}/24",), calls=f"{member.old}:6443") for node in nodes]
    with fake_runbooks(scenario, [*specs, *others]) as runbooks:
        for name in NODES:
            for phase, (side, apply, undo) in ADDRESS_PHASES.items():
                address = f"{getattr(runbooks.addresses(name), side)}/24 dev eth0"
                script = (
                    f"if [[ $1 == apply ]]; then verb={apply}; else verb={undo}; fi; ip address $verb {address} || true"
                )
                runbooks.set_phase(name, phase, script)
        yield runbooks


def logging_transport(tmp: Path) -> dict[str, str]:
    """Return the environment for a transport that logs each call, and refuses the addresses in `tmp/blocked`."""
    (tmp / "blocked").touch()
    (tmp / "transport.sh").write_text(
        f"""if grep -qFx "$1" {tmp}/blocked; then echo "no route to $1" >&2; exit 255; fi
words=${{2##*"'run.sh' "}}
echo "$1 ${{words//"'"/}}" >>{tmp}/transport.log
exec bash {ENTER} "$@"
"""
    )
    return {"ETCD_RENUMBER_SSH": f"bash {tmp}/transport.sh"}


def transport_calls(tmp: Path, text: str) -> list[str]:
    """Return the address of each logged call that contains this text."""
    return [line.split()[0] for line in (tmp / "transport.log").read_text().splitlines() if text in line]
