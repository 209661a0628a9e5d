"""The search for old addresses after a rehearsal on a kubeadm cluster."""

from ipaddress import ip_address
from types import SimpleNamespace

from etcd_renumber.rehearsal.control_plane.remaining_references import find_remaining_references


def test_a_failed_query_is_not_an_empty_result():
    member = SimpleNamespace(old=ip_address("192.0.2.1"), new=ip_address("198.51.100.1"))
    cluster = SimpleNamespace(
        spec=SimpleNamespace(members=[member], control_plane=[]),
        kubectl=lambda *arguments: SimpleNamespace(exit=1, out=""),
    )
    references = find_remaining_references(cluster)
    assert references
    assert all(reference.startswith("not checked") for reference in references)
