"""What the search records, what it reports when it fails, and when a reference stops a move."""

import re
from dataclasses import replace
from ipaddress import ip_address, ip_network

import pytest

from etcd_renumber.model.mapping import NameServer, Network
from etcd_renumber.planning.plan import from_json, plan
from etcd_renumber.render.change_folder import render
from tests.support import cluster_moves
from tests.support.api_objects import (
    CONTROLLED,
    api_object,
    endpoints,
    listing_kubectl,
    load_balancer,
    nfs_volume,
    policy,
    pool,
    service,
    workload,
)
from tests.support.references import NODE, SearchedCluster
from tests.support.whole_cluster import NETWORK, masters, node, plan_move

PASSWORD = "hunter2"
REPORT = workload("shop/report", DATABASE=f"postgres://shop:{PASSWORD}@{NODE}/shop")
REPORT_ID = "object:deployments.apps/shop/report"
POOL = pool("metallb-system/front", "192.168.100.240-192.168.100.250")
FRONT = load_balancer("shop/front", "192.168.100.243")


def blocking_ids(cluster, deadline, before=""):
    result = cluster.run(f"{before}\nrequire_no_reference_due {deadline}")
    ids = set(re.findall(r"\(ID (\S+)\)", result.stderr))
    assert result.returncode == (3 if ids else 0), result.stderr
    assert PASSWORD not in result.stdout + result.stderr
    return ids


def test_each_reference_blocks_at_its_own_step(tmp_path):
    objects = [REPORT, policy("a/wide", "192.168.96.0/21"), endpoints("a/db", NODE), service("a/b", externalIPs=[NODE])]
    cluster = SearchedCluster(tmp_path, objects)
    cluster.plan()
    due = {"object:networkpolicies.networking.k8s.io/a/wide"}
    assert blocking_ids(cluster, "preflight") == due
    # No edit has run here, which is as if another tool had reverted them.
    due |= {REPORT_ID, "object:endpoints/a/db"}
    assert blocking_ids(cluster, "check-references") == due
    assert blocking_ids(cluster, "finish") == {*due, "object:services/a/b"}


def test_a_reference_that_appeared_after_the_review_blocks_and_is_not_rewritten(tmp_path):
    cluster = SearchedCluster(tmp_path, [POOL])
    assert cluster.plan().moved_services == []
    cluster.set_kubectl(listing_kubectl([POOL, FRONT]))
    assert blocking_ids(cluster, "check-references") == {"object:services/shop/front"}


def test_a_reference_is_accepted_in_the_mapping_or_on_the_command_line(tmp_path):
    cluster = SearchedCluster(tmp_path, [REPORT, nfs_volume("data", NODE)])
    cluster.plan(allow_references=(REPORT_ID,))
    assert blocking_ids(cluster, "check-references") == {"object:persistentvolumes/data"}
    assert blocking_ids(cluster, "check-references", "allowed_references=(object:persistentvolumes/data)") == set()
    assert blocking_ids(cluster, "finish") == set()


def test_a_client_of_a_service_needs_a_confirmation_and_blocks_only_at_the_end(tmp_path):
    cluster = SearchedCluster(tmp_path, [POOL, FRONT, workload("shop/report", FRONT="192.168.100.243")])
    cluster.plan()
    assert "[service-clients-remain]" in cluster.run("require_no_reference_due check-references").stderr
    assert blocking_ids(cluster, "check-references", "confirmed=yes") == set()
    assert REPORT_ID in blocking_ids(cluster, "finish")


def test_two_name_servers_that_become_one_are_not_rewritten(tmp_path):
    servers = tuple(NameServer(NETWORK.old[number], NETWORK.gateway) for number in (1, 2))
    corefile = api_object(
        "ConfigMap", "kube-system/coredns", data={"Corefile": "forward . 192.168.100.1 192.168.100.2"}
    )
    references = SearchedCluster(tmp_path, [corefile]).plan(networks=(replace(NETWORK, name_servers=servers),))
    assert [found.treatment for found in references.found] == ["manual", "manual"]


def test_a_list_that_the_api_does_not_indent_is_read_through_kubectl(tmp_path):
    script = listing_kubectl([POOL]).replace("metallb.io/v1beta1/ipaddresspools?", " get ipaddresspools.metallb.io ")
    references = SearchedCluster(tmp_path, kubectl=script.replace("esac", """*) echo '{"items":[]}' ;; esac""")).plan()
    assert (references.unchecked, len(references.found)) == ((), 1)


def test_without_objects_all_nothing_is_rewritten(tmp_path):
    references = SearchedCluster(tmp_path, [POOL, FRONT, endpoints("a/db", NODE)]).plan(objects="kubeadm")
    assert (references.edits, len(references.treated_as("manual"))) == ((), 3)


def test_a_pool_that_stays_keeps_its_services(tmp_path):
    cluster = SearchedCluster(tmp_path, [POOL, FRONT])
    assert cluster.plan(allow_references=("object:ipaddresspools.metallb.io/metallb-system/front",)).edits == ()
    assert blocking_ids(cluster, "finish") == set()


def test_a_service_that_stays_keeps_the_old_range(tmp_path):
    cluster = SearchedCluster(tmp_path, [POOL, FRONT, load_balancer("shop/back", "192.168.100.244")])
    edits = cluster.plan(allow_references=("object:services/shop/front",)).edits
    assert [(edit.action, edit.name) for edit in edits] == [("add", "metallb-system/front"), ("assign", "shop/back")]


@pytest.mark.parametrize(
    ("others", "network"),
    [
        ([], Network(NETWORK.old, ip_network("192.168.110.0/25"))),
        ([], replace(NETWORK, gateway=ip_address("192.168.110.245"))),
        ([pool("a/taken", "192.168.110.248/29")], NETWORK),
        ([load_balancer("a/dual", "192.168.100.241", "2001:db8::1")], NETWORK),
        ([load_balancer("a/owned", "192.168.100.241", metadata=CONTROLLED, loadBalancerIP="192.168.100.241")], NETWORK),
    ],
    ids=["does not fit", "has the gateway", "overlaps", "dual-stack", "pinned by a controller"],
)
def test_a_pool_that_cannot_keep_its_host_parts_needs_the_user(others, network, tmp_path):
    references = SearchedCluster(tmp_path, [POOL, FRONT, *others]).plan(networks=(network,))
    assert references.edits == ()
    assert [found.kind for found in references.treated_as("manual") if found.reason] == ["IPAddressPool"]


def test_an_address_that_stays_blocks_only_in_a_policy(tmp_path):
    cluster = SearchedCluster(tmp_path, [REPORT, POOL, FRONT, policy("a/b", f"{NODE}/32")])
    cluster.plan(plan_move(tmp_path / "plan", masters(1), [node("worker1", 51, old_stays=True)]))
    assert blocking_ids(cluster, "finish") == {"object:networkpolicies.networking.k8s.io/a/b"}


def test_ipv6_is_found_in_any_spelling(tmp_path):
    objects = [
        workload("shop/report", URL="https://[FD00:100:0::0051]:8443/", OTHER="fd00:101::51 at 2030:10:11"),
        pool("a/pool", "fd00:100::f0-fd00:100::ff"),
        policy("a/policy", "fd00:100::/64"),
    ]
    cluster = SearchedCluster(tmp_path, objects)
    given = cluster_moves.with_ipv6(tmp_path / "plan").cluster
    references = cluster.plan(plan(replace(given, mapping=replace(given.mapping, objects="all"))))
    assert [found.new for found in references.found] == ["fd00:110::51", "fd00:110::f0-fd00:110::ff", "fd00:110::/64"]
    assert blocking_ids(cluster, "check-references") >= {REPORT_ID}


def test_the_facts_have_a_public_address_only_if_it_is_near_the_cluster(tmp_path):
    cluster = SearchedCluster(tmp_path, [workload("a/b", NEAR="203.0.113.9", FAR="198.51.100.9", LOCAL="127.0.0.1")])
    facts = cluster.collect("address\t203.0.113.10/24\teth0\naddress\t127.0.0.1/8\tlo\n")
    assert re.findall(r"\t([0-9.]+)\t", facts) == ["203.0.113.9"]


def test_only_places_and_addresses_reach_the_facts_and_the_folder(tmp_path):
    odd = api_object("BackupTarget", "a/$(id)`id`<b>|x", spec={"k\ty\n'$(id)": f'"{PASSWORD}\\": {NODE}'})
    helm = {"annotations": {"meta.helm.sh/release-name": PASSWORD}}
    cluster = SearchedCluster(tmp_path, [REPORT, odd, service("a/b", helm, externalIPs=[NODE])])
    references = cluster.plan()
    files = render(cluster.change)
    assert [found.owner for found in references.found] == ["", "", "Helm"]
    for text in (cluster.facts, *files.values()):
        assert not re.search(rf"{PASSWORD}|\$\(id\)|`id`", text)
    assert blocking_ids(cluster, "check-references") == {found.id for found in references.treated_as("manual")}
    assert render(from_json(cluster.change.json)) == files


def test_the_page_and_the_runbook_print_the_same_procedure(tmp_path):
    cluster = SearchedCluster(tmp_path, [REPORT, nfs_volume("data", NODE)])
    commands = [command for found in cluster.plan().found for command in found.commands]
    assert len(commands) > 2
    for text in (render(cluster.change)["RUNBOOK.md"], cluster.run("require_no_reference_due finish").stdout):
        assert [command for command in commands if f"    {command}\n" not in text] == []


DISCOVERY = "error: unable to retrieve the complete list of server APIs"


@pytest.mark.parametrize(
    ("query", "failure", "unread"),
    [
        ("/services?", f"echo 'Error from server (Forbidden): {PASSWORD}' >&2; exit 1", {"services"}),
        ("/services?", """printf '{\\n  "items": [\\n'; exit""", {"services"}),
        ("/services?", """echo '{"items":[]}'; exit""", {"services"}),
        ("api-resources", f"echo '{DISCOVERY}: a.example/v1: stale' >&2; trap 'exit 1' EXIT", {"a.example"}),
        ("api-resources", f"echo '{DISCOVERY}: metrics.k8s.io/v1beta1: stale' >&2; trap 'exit 1' EXIT", set()),
    ],
    ids=["forbidden", "cut off", "on one line", "an API is down", "metrics are down"],
)
def test_what_cannot_be_read_is_reported_and_the_rest_is_searched(query, failure, unread, tmp_path):
    script = listing_kubectl([FRONT, REPORT]).replace("case ", f"if [[ $* == *'{query}'* ]]; then {failure}; fi\ncase ")
    cluster = SearchedCluster(tmp_path, kubectl=script)
    references = cluster.plan()
    assert {text.partition(":")[0] for text in references.unchecked} == unread
    assert REPORT_ID in {found.id for found in references.found} and PASSWORD not in cluster.facts
    assert blocking_ids(cluster, "preflight") == {f"search:{resource}" for resource in unread}


def test_a_kubectl_that_prints_nothing_is_no_empty_cluster(tmp_path):
    cluster = SearchedCluster(tmp_path, kubectl="#!/bin/sh\n")
    assert cluster.plan().unchecked
    assert blocking_ids(cluster, "preflight") == {"search:objects"}
