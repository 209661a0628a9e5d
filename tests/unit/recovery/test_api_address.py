"""Which endpoint --api-address replaces."""

from __future__ import annotations

from dataclasses import replace
from ipaddress import ip_address

import pytest

from etcd_renumber.model.problem import Refused
from etcd_renumber.recovery.diagnosis import diagnose
from tests.support.moved_cluster import MovedCluster, recovered

OLD, NEW, PUBLIC = "192.168.100.200", "192.168.110.200", "203.0.113.7"
# These are in neither the old nor the new subnet of the nodes.
ROUTED, FAR_OLD, FAR_NEW = "192.168.200.7", "10.1.0.5", "10.2.0.5"


def replaced_address(cluster: MovedCluster, given: str, *, kubelet: str, admin: str, worker: str = "") -> str | None:
    """Return the address that `given` replaces. With `worker`, worker1 has that server and is cut off."""

    def edit(node: str, path: str, text: str) -> str:
        if path != "host.txt":
            return text
        if worker:
            text = text.replace("lease\tworker1\t", "ignored\t")
        server = worker if worker and node == "worker1" else kubelet
        return text.replace(f"{cluster.in_files('master1')}:6443", f"{server}:6443")

    lines = {"master1": (f"server | /etc/kubernetes/admin.conf | https://{admin}:6443",)}
    addresses = {name: ip_address(cluster.address(name)) for name in cluster.names}
    move = diagnose(replace(cluster, edit=edit, extra_facts=lines).survey(), addresses, ip_address(given)).api_address
    return str(move.old) if move else None


@pytest.mark.parametrize("other", [PUBLIC, ROUTED, FAR_OLD])
@pytest.mark.parametrize(("given", "expected"), [(OLD, None), (NEW, OLD)])
def test_a_second_route_to_the_api_is_kept(other: str, given: str, expected: str | None) -> None:
    assert replaced_address(MovedCluster(), given, kubelet=OLD, admin=other) == expected


@pytest.mark.parametrize(("given", "expected"), [(OLD, None), (NEW, OLD)])
def test_a_public_address_of_the_kubelets_is_kept(given: str, expected: str | None) -> None:
    assert replaced_address(MovedCluster(), given, kubelet=PUBLIC, admin=OLD) == expected


@pytest.mark.parametrize("other", [PUBLIC, FAR_OLD])
def test_the_option_changes_nothing_more_after_the_recovery(other: str) -> None:
    assert replaced_address(recovered(), NEW, kubelet=NEW, admin=other) is None


@pytest.mark.parametrize(("old", "new"), [(OLD, NEW), (OLD, ROUTED), (FAR_OLD, FAR_NEW)])
def test_a_move_that_has_begun_is_completed(old: str, new: str) -> None:
    assert replaced_address(MovedCluster(), new, kubelet=old, admin=new) == old
    assert replaced_address(recovered(), new, kubelet=new, admin=PUBLIC, worker=old) == old


@pytest.mark.parametrize(("given", "worker"), [(NEW, "192.168.100.201"), ("fd00::5", "")])
def test_an_unclear_replacement_is_refused(given: str, worker: str) -> None:
    with pytest.raises(Refused) as refused:
        replaced_address(MovedCluster(), given, kubelet=OLD, admin=OLD, worker=worker)
    assert [problem.code for problem in refused.value.problems] == ["api-address-unclear"]
