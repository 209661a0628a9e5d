"""The checks of etcd and its hosts after the last step. They do not rely on the runbooks' own checks."""

from __future__ import annotations

from dataclasses import dataclass

from etcd_renumber.model.addresses import https_url_of
from etcd_renumber.model.change import Change
from etcd_renumber.model.checksums import sha256
from etcd_renumber.model.host_layout import MANIFESTS
from etcd_renumber.model.mapping import Member
from etcd_renumber.model.run import RegisteredMember
from etcd_renumber.rehearsal.driver import ChangeDriver
from etcd_renumber.rehearsal.lab.load import WriteLoad


@dataclass(frozen=True)
class EtcdState:
    """The state of the etcd cluster. If no member responds, the values are empty or 0."""

    # In the mapping's order. Members that are not in the mapping come last.
    members: tuple[RegisteredMember, ...]
    # In hexadecimal digits.
    cluster_id: str
    raft_term: int


def query_etcd_state(driver: ChangeDriver) -> EtcdState:
    """Return the state of the cluster, as the first member that responds reports it."""
    members = _query_members(driver)
    for member in driver.planned_members:
        if status := driver.endpoint_status(member.name):
            return EtcdState(members, f"{int(status['ClusterID']):x}", int(status["RaftTerm"]))
    return EtcdState(members, "", 0)


def _query_members(driver: ChangeDriver) -> tuple[RegisteredMember, ...]:
    planned = [member.name for member in driver.planned_members]
    for host in planned:
        if not driver[host].etcd_pid():
            continue
        if registered := driver.members(host):
            names = [name for name in planned if name in registered]
            names += sorted(set(registered) - set(planned))
            return tuple(RegisteredMember(name, *registered[name]) for name in names)
    return ()


def check_final_state(driver: ChangeDriver, before: EtcdState, after: EtcdState) -> list[str]:
    """Return a fault for each difference between the cluster and the result that the plan describes."""
    faults = _check_peer_urls(driver.change, after.members)
    faults += _check_ids(driver.change, before, after)
    for member in driver.planned_members:
        faults += _check_host(driver, member)
    faults += [f"an etcd connection still uses an old address: {row}" for row in driver.old_connections()]
    return faults


def check_writes(writer: WriteLoad) -> tuple[list[str], list[str]]:
    """Return the faults of the write load, and the keys that were acknowledged but are missing."""
    try:
        lost_keys = writer.lost()
    except RuntimeError as error:
        return [f"could not check for lost writes: {error}"], []
    faults = []
    if lost_keys:
        faults.append(f"{len(lost_keys)} acknowledged writes were lost; the first is {lost_keys[0]}")
    faults += [f"a read returned stale data: {description}" for _, description in writer.stale_reads[:3]]
    return faults, lost_keys


def _check_peer_urls(change: Change, members: tuple[RegisteredMember, ...]) -> list[str]:
    planned = change.cluster.mapping.members
    etcd = change.cluster.facts[planned[0].name].etcd
    assert etcd is not None
    expected = {member.name: https_url_of(member.new, etcd.peer_port) for member in planned}
    registered = {member.name: member.peer for member in members}
    faults = [
        f"{name} is registered with {registered.get(name, 'no peer URL')}, expected {peer_url}"
        for name, peer_url in expected.items()
        if registered.get(name) != peer_url
    ]
    faults += [f"{name} is a member but is not in the plan" for name in sorted(registered.keys() - expected.keys())]
    return faults


def _check_ids(change: Change, before: EtcdState, after: EtcdState) -> list[str]:
    """Check that a restore has created a new cluster, and that any other method has kept all IDs."""
    faults = []
    if change.method.same_cluster:
        if before.cluster_id != after.cluster_id:
            faults.append(f"the cluster ID changed from {before.cluster_id} to {after.cluster_id}")
        if {member.id for member in before.members} != {member.id for member in after.members}:
            faults.append("a member ID has changed")
    elif before.cluster_id == after.cluster_id:
        faults.append("the cluster ID did not change, so members of the old cluster could rejoin")
    return faults


def _check_host(driver: ChangeDriver, member: Member) -> list[str]:
    """Check the addresses and the manifests of one host."""
    faults = []
    if not driver.has_address(member.name, member.new):
        faults.append(f"{member.name} does not have its new address {member.new}")
    if not member.stays and not member.old_stays and driver.has_address(member.name, member.old):
        faults.append(f"{member.name} still has its old address {member.old}")
    for manifest in driver.change.manifests[member.name]:
        path = driver[member.name].path(manifest.path or f"{MANIFESTS}/{manifest.file}")
        if not path.is_file() or sha256(path.read_text(encoding="utf-8")) != sha256(manifest.new):
            faults.append(f"{manifest.file} on {member.name} differs from the reviewed new version")
    return faults
