"""The statistics that are computed from the output of the writers and the watcher."""

import re
from types import SimpleNamespace

from etcd_renumber.rehearsal.kubeadm.load import ApiLoad
from etcd_renumber.rehearsal.kubeadm.spec import ClusterSpec


def make_load() -> ApiLoad:
    """Return a load that runs from 10 to 20 s, with writes acknowledged at 11, 12, 12.5 and 16 s."""
    load = ApiLoad(SimpleNamespace(spec=ClusterSpec()))
    load.began, load.stopped = 10.0, 20.0
    load.acked = [("a", 11.0), ("c", 12.5), ("b", 12.0), ("d", 16.0)]
    return load


def test_gaps_are_sorted_longest_first_and_include_both_edges() -> None:
    assert make_load().gaps() == [(16.0, 4.0), (12.5, 3.5), (10.0, 1.0), (11.0, 1.0), (12.0, 0.5)]


def test_a_gap_is_clipped_to_the_requested_interval() -> None:
    assert make_load().largest_gap(since=13.0, until=17.0) == 3.0
    assert make_load().largest_gap(since=17.0, until=17.5) == 0.5


def test_downtime_lasts_until_recovery_or_the_end_of_the_run() -> None:
    load = make_load()
    load.changes = [
        ("etcd", 10.0, "master1", "77"),
        ("etcd", 11.0, "master1", "0"),
        ("etcd", 11.5, "master2", "0"),
        ("etcd", 13.5, "master1", "78"),
        ("ready", 15.0, "master1", "no"),
    ]
    assert load.downtimes("etcd", "master1") == [2.5]
    assert load.downtimes("etcd", "master2") == [8.5]
    assert load.downtimes("ready", "master1") == [5.0]
    assert load.downtimes("etcd", "master1", since=12.0) == []


def test_lease_renewals_are_distinguished() -> None:
    load = make_load()
    load.changes = [
        ("lease", 11.0, "kube-scheduler", "t1"),
        ("lease", 12.0, "master1", "t2"),
        ("lease", 13.0, "kube-scheduler", "t3"),
    ]
    assert load.renewals("kube-scheduler") == [11.0, 13.0]
    (line,) = (line for line in load.summary().splitlines() if "kube-scheduler" in line)
    assert re.findall(r"[\d.]+", line) == ["2", "7.0"]


def test_a_request_that_etcd_abandoned_counts_as_a_timeout() -> None:
    load = make_load()
    load.failed = [
        (12.0, "w-1 RemoteDisconnected Remote end closed connection without response"),
        (19.0, """w-2 500 b'{"status":"Failure","message":"etcdserver: request timed out","code":500}'"""),
        (29.0, "w-3 The read operation timed out"),
    ]
    load.unanswered = load.failed[2:]
    assert load.timeouts == load.failed[1:]
    assert re.findall(r"[\d.]+", load.summary().splitlines()[0])[2:4] == ["3", "2"]
