"""What check.sh prints before, during and after a change, on real etcd."""

from __future__ import annotations

import re
from collections.abc import Iterator
from pathlib import Path

import pytest

from etcd_renumber.rehearsal.lab.host_spec import HostSpec
from etcd_renumber.rehearsal.lab.process import CommandResult
from harness.command_audit import BASH_ERROR
from harness.scenario import Host, hosts, make_scenario
from harness.simulated_change import SimulatedChange, ca_pem
from tests.support.api_objects import CONTROLLED, api_object, listing_kubectl, nfs_volume, policy

URGENT, NOT_URGENT = "Update these before the old address is removed:", "Update these when convenient:"
UNCHECKED = "NOT CHECKED. Search these yourself:"
PROXY, FIREWALLS = "Proxy settings such as NO_PROXY", "Firewalls and network policies"
BACKUPS = "Backup copies, which nothing reads"
NETWORK_PLUGIN = "Network plugin and BGP"
# Each entry has a file, its text, and the expected heading, category and "LINE: ADDRESS". The last three are empty if
# the file must not be listed.
FILE_REFERENCES = [
    (
        "/etc/haproxy/haproxy.cfg",
        "\nserver a 192.168.100.10:6443 secret\n",
        URGENT,
        "Load balancers",
        "2: 192.168.100.10",
    ),
    ("/etc/environment", "no_proxy=192.168.100.110,192.168.100.12\n", URGENT, PROXY, "1: 192.168.100.12"),
    ("/etc/http-proxy.conf", "NO_PROXY=192.168.0.0/16,192.168.100.0/24\n", URGENT, PROXY, "1: 192.168.100.0/24"),
    ("/etc/hosts.allow", "ALL: 192.168.100.11\n", URGENT, FIREWALLS, "1: 192.168.100.11"),
    (
        "/etc/netplan/50 a.yaml",
        "- 192.168.100.11/24",
        NOT_URGENT,
        "Network configuration, which brings the old address back at the next boot",
        "1: 192.168.100.11/24",
    ),
    (
        "/root/a b/\x1b[31mred\n    next: x.yml",
        "secret 192.168.100.12.",
        NOT_URGENT,
        "Other places",
        "1: 192.168.100.12",
    ),
    (
        "/etc/systemd/system/kubelet.service.d/9.conf",
        "IPAddressAllow=localhost 192.168.100.11\n",
        URGENT,
        FIREWALLS,
        "1: 192.168.100.11",
    ),
    ("/etc/cni/net.d/10-x.conflist", '"server": "192.168.100.12"', URGENT, NETWORK_PLUGIN, "1: 192.168.100.12"),
    (
        "/etc/flanneld.conf",
        "FLANNEL_ETCD_ENDPOINTS=https://192.168.100.12:2379",
        URGENT,
        NETWORK_PLUGIN,
        "1: 192.168.100.12",
    ),
    ("/root/.etcdctl", "ETCDCTL_ENDPOINTS=192.168.100.12:2379", NOT_URGENT, "Other places", "1: 192.168.100.12"),
    (
        "/etc/kubernetes/kubelet.conf.bak",
        "server: https://192.168.100.10:6443",
        NOT_URGENT,
        BACKUPS,
        "1: 192.168.100.10",
    ),
    ("/etc/kubernetes/tmp/kubeadm-backup-1/etcd.yaml", "- 192.168.100.10", NOT_URGENT, BACKUPS, "1: 192.168.100.10"),
    ("/root/.bash_history", "ssh 192.168.100.12\n", "", "", ""),
    ("/etc/own.key", "192.168.100.12\n", "", "", ""),
    ("/etc/versions", "1.192.168.100.11 192.168.100.11.2 192.168.100.119\n", "", "", ""),
]
# The expected reference and category of each object that FAKE_KUBECTL prints with an old address.
OBJECT_REFERENCES = [
    ("ConfigMap kube-system/cilium-config /data/k8sServiceHost: 192.168.100.11", NETWORK_PLUGIN),
    ("Pod kube-system/kube-sealos-lvscare-worker1 /spec/args/0: 192.168.100.10", "Load balancers"),
    ("NetworkPolicy default/to-api /spec/egress/0/to/0/ipBlock/cidr: 192.168.100.0/24", FIREWALLS),
    ("PersistentVolume nfs /spec/nfs/server: 192.168.100.12", "Registries and storage"),
    ("ConfigMap kube-system/kube-proxy: 192.168.100.10", "kubeadm's ConfigMaps"),
]
FAKE_KUBECTL = listing_kubectl(
    [
        api_object("ConfigMap", "kube-system/kube-proxy", data={"x": "secret\n192.168.100.10:6443"}),
        api_object("ConfigMap", "kube-system/cilium-config", data={"k8sServiceHost": "192.168.100.11"}),
        api_object("Pod", "kube-system/kube-sealos-lvscare-worker1", CONTROLLED, spec={"args": ["192.168.100.10"]}),
        api_object("Pod", "kube-system/etcd-master2", CONTROLLED, spec={"args": ["https://192.168.100.11:2380"]}),
        nfs_volume("nfs", "192.168.100.12"),
        policy("default/other", "192.168.100.110/32"),
        policy("default/to-api", "192.168.100.0/24"),
    ]
)
PHASE_END_EVENT = '{"at":"x","event":"end","verb":"apply","phase":"%s","step":"","result":"","exit":0,"ms":1}\n'
CLUSTER_STATE_DIRECTORY = "/var/lib/etcd-renumber/test"


def run_check_sh(
    simulation: SimulatedChange, host: str, *arguments: str, folder: str = "/root/change", expect: int = 0
) -> CommandResult:
    """Run check.sh on a host. Require this exit status and no error of bash."""
    result = simulation.lab[host].run(["bash", f"{folder}/check.sh", *arguments], timeout=120)
    assert result.exit == expect and not BASH_ERROR.search(result.text), result.text
    return result


def references_of(output: str) -> dict[str, tuple[str, str]]:
    """Return the heading and the category of each listed reference."""
    references, heading, category = {}, "", ""
    for line in output.splitlines():
        if line.startswith(" " * 8):
            references[line.strip()] = heading, category
        elif line.startswith(" " * 4):
            category = line.strip()
        elif line:
            heading = line
    return references


def member_row_of(output: str, name: str) -> list[str]:
    """Return a member's columns: registered, answers, connections, leader, certificate and address."""
    return next(line for line in output.splitlines() if line.startswith(f"  {name:16} ")).split()[1:]


def next_step_prefix_of(simulation: SimulatedChange, host: str, phase_or_action: str) -> str:
    """Return the beginning of the status's last line if this step is the next one."""
    number = next(
        step.line
        for step in simulation.change.order
        if (step.host, step.phase or step.action) == (host, phase_or_action)
    )
    return f"Next on {host}: step {number}: "


@pytest.fixture(scope="module")
def simulation(tmp_path_factory: pytest.TempPathFactory) -> Iterator[SimulatedChange]:
    """One cluster for the whole module. The tests change it, so their order matters."""
    scenario = make_scenario(tmp_path_factory.mktemp("check"), hosts(3), ca_pem())
    non_member = HostSpec("non-member", addresses=("192.168.100.50/24",))
    with SimulatedChange(scenario, "3.5", wide_certificates=True, extra_hosts=[non_member]) as simulation:
        yield simulation


def test_the_status_before_a_change_is_complete(simulation: SimulatedChange) -> None:
    output = run_check_sh(simulation, "master2").out
    names = ["master1", "master2", "master3"]
    assert [member_row_of(output, name)[:2] for name in names] == [["old", "yes"]] * 3
    assert member_row_of(output, "master2")[2] == "-" and int(member_row_of(output, "master1")[2]) > 0
    assert sorted(member_row_of(output, name)[3] for name in names) == ["-", "-", "leader"]
    assert member_row_of(output, "master3")[4] == "both"
    assert re.search(r"^    etcd: running as process \d+, with the old address$", output, re.M)
    assert "\n    files: kube-apiserver.yaml old, etcd.yaml old\n" in output
    assert "\n    master1 192.168.110.10 port 2380: no answer" in output
    assert re.findall(r"\[([a-z-]+)\]$", output, re.M) == ["address-not-persistent"]
    assert output.endswith(
        f"{next_step_prefix_of(simulation, 'master2', 'preflight')}bash runbook.sh apply preflight\n"
    )
    ticket = run_check_sh(simulation, "master2", "ticket").out
    assert re.search(
        r"after:  cluster [0-9a-f]+\n(after:  member [0-9a-f]+ master\d https://192.168.100.1\d:2380\n){3}", ticket
    )


def test_a_reference_is_listed_by_category_without_the_rest_of_its_line(simulation: SimulatedChange) -> None:
    host = simulation.lab["master1"]
    for file, text, *_ in FILE_REFERENCES:
        host.write_text(file, text)
    host.write_text("/usr/local/sbin/kubectl", FAKE_KUBECTL, 0o755)
    host.write_text(f"{CLUSTER_STATE_DIRECTORY}/CHG-0-abc/backup/x", "")
    host.write_text(f"{CLUSTER_STATE_DIRECTORY}/CHG-9-abc/backup/x", "")
    host.write_text(f"{CLUSTER_STATE_DIRECTORY}/CHG-9-abc/journal.jsonl", PHASE_END_EVENT % "finish")
    result = run_check_sh(simulation, "master1", "addresses")
    expected = {
        re.sub("[\x1b\n]", "?", f"{file}:{reference}"): (heading, category)
        for file, _, heading, category, reference in FILE_REFERENCES
        if reference
    }
    expected |= {reference: (URGENT, category) for reference, category in OBJECT_REFERENCES}
    # The fake kubectl is itself a file with old addresses.
    listed = {place: kind for place, kind in references_of(result.out).items() if "sbin/kubectl" not in place}
    assert listed == expected
    assert not re.search("secret|\x1b|^ *next:", result.text, re.M)
    assert re.findall(r"plan (\S+) .*\[unfinished-change\]", run_check_sh(simulation, "master1").out) == ["CHG-0-abc"]


def test_a_failed_search_of_objects_is_reported(simulation: SimulatedChange) -> None:
    failing_kubectl = (
        FAKE_KUBECTL + """[[ " $* " != *'/pods?'* ]] || { echo 'conversion webhook failed' >&2; exit 1; }\n"""
    )
    simulation["master1"].write_text("/usr/local/sbin/kubectl", failing_kubectl, 0o755)
    references = references_of(run_check_sh(simulation, "master1", "addresses").out)
    assert references["pods: conversion webhook"][0] == UNCHECKED
    assert "PersistentVolume nfs /spec/nfs/server: 192.168.100.12" in references


def test_a_subnet_that_also_contains_the_new_address_is_not_listed(simulation: SimulatedChange, tmp_path: Path) -> None:
    same_subnet_members = [Host(f"master{n + 1}", f"192.168.100.1{n}", f"192.168.100.2{n}") for n in range(3)]
    simulation["master3"].copy_in(
        make_scenario(tmp_path, same_subnet_members, ca_pem()).host_folder("master3"), "/root/same-subnet"
    )
    simulation["master3"].write_text("/etc/http-proxy.conf", "NO_PROXY=192.168.100.0/24\n")
    assert "http-proxy.conf" in run_check_sh(simulation, "master3", "addresses").out
    assert "http-proxy.conf" not in run_check_sh(simulation, "master3", "addresses", folder="/root/same-subnet").out


def test_wider_and_narrower_ranges_are_listed_if_a_host_leaves_them(simulation: SimulatedChange) -> None:
    affected_ranges = ["192.168.96.0/21", "192.168.100.8/29"]
    unaffected_ranges = ["192.168.96.0/20", "192.168.100.16/28", "192.168.100.0/29", "0.0.0.0/0"]
    simulation["master3"].write_text("/etc/ranges.conf", f"allow {','.join(unaffected_ranges + affected_ranges)}\n")
    lines = run_check_sh(simulation, "master3", "addresses").out.splitlines()
    assert [line.split()[-1] for line in lines if "/etc/ranges.conf" in line] == affected_ranges


def test_a_phase_names_another_unfinished_plan_before_it_refuses(simulation: SimulatedChange) -> None:
    simulation["master3"].write_text(f"{CLUSTER_STATE_DIRECTORY}/CHG-0-abc/backup/x", "")
    lines = simulation.apply("master3", "move", expect=3).out.splitlines()
    assert "CHG-0-abc" in lines[1] and lines[1].endswith("[unfinished-change]")


def test_the_status_during_and_after_a_change_shows_what_has_moved(simulation: SimulatedChange) -> None:
    host, new_address = simulation.lab["master2"], "192.168.110.11"
    simulation.add_new("master2")
    journal = f"{simulation.scenario.state}/journal.jsonl"
    host.write_text(journal, "".join(PHASE_END_EVENT % phase for phase in ("preflight", "prepare")))
    assert next_step_prefix_of(simulation, "master2", "move") in run_check_sh(simulation, "master2").out
    simulation.lab["master1"].run_or_fail(["ip", "route", "add", f"{new_address}/32", "dev", "eth0"])
    update = host.etcdctl(
        "member", "update", simulation.ids("master2")["master2"], f"--peer-urls=https://{new_address}:2380"
    )
    assert update.exit == 0, update.text
    host.stop_kubelet()
    host.kill_etcd()
    host.write_text("/etc/kubernetes/manifests/etcd.yaml", host.read_text("/root/change/manifests/etcd.yaml"))
    host.start_kubelet(at_once=True)
    host.wait_for(
        lambda: new_address in host.run_or_fail(["ss", "-Htln", "sport = :2380"]), 60, "etcd listens on its new address"
    )
    simulation.lab.wait_healthy(60)
    host.write_text(journal, "".join(PHASE_END_EVENT % phase for phase in ("preflight", "prepare", "move")))
    output = run_check_sh(simulation, "master2").out
    assert member_row_of(output, "master2")[:2] == ["new", "yes"]
    assert member_row_of(output, "master1")[:2] == ["old", "yes"]
    assert re.search(r"^    etcd: running as process \d+, with the new address$", output, re.M)
    assert "files: kube-apiserver.yaml old, etcd.yaml new\n" in output
    assert next_step_prefix_of(simulation, "master2", "check-references") in output
    reverted_references = {
        reference
        for reference, (_, category) in references_of(output).items()
        if category.startswith("Changed back after the move")
    }
    assert any(
        reference.startswith("/etc/kubernetes/manifests/kube-apiserver.yaml:") for reference in reverted_references
    )
    assert any(reference.startswith("/etc/kubernetes/kubelet.conf:") for reference in reverted_references)
    output = run_check_sh(simulation, "master1").out
    assert f"\n    master2 {new_address} port 2380: open\n" in output
    simulation.remove_old("master2")
    host.write_text(
        journal,
        "".join(
            PHASE_END_EVENT % phase for phase in host.run_or_fail(["bash", "/root/change/runbook.sh", "phases"]).split()
        ),
    )
    assert run_check_sh(simulation, "master2").out.endswith("Nothing is left to do on master2.\n")


def test_a_lost_quorum_is_reported(simulation: SimulatedChange) -> None:
    for name in ("master1", "master3"):
        simulation.lab[name].down()
    output = run_check_sh(simulation, "master2").out
    assert re.search(r"1 of 3 .*\[no-quorum\]", output)
    assert member_row_of(output, "master1")[1] == "no"


def test_on_the_wrong_host_only_an_error_is_printed(simulation: SimulatedChange, tmp_path: Path) -> None:
    simulation.lab["non-member"].copy_in(simulation.folder / "hosts" / "master1", "/root/change")
    simulation.lab["master2"].copy_in(simulation.folder / "hosts" / "master1", "/root/other")
    for name, folder, reported_member in (
        ("non-member", "/root/change", "no etcd"),
        ("master2", "/root/other", "master2"),
    ):
        result = run_check_sh(simulation, name, folder=folder, expect=4)
        assert result.out == "" and f"{reported_member} [wrong-host]" in result.err


def test_ipv6_is_found_in_any_spelling_and_in_files_named_by_api_server_flags(
    simulation: SimulatedChange, tmp_path: Path
) -> None:
    ipv6_members = [Host(f"master{n}", f"fd00::{n}a", f"fd00:1::{n}a") for n in (1, 2, 3)]
    host = simulation.lab["non-member"]
    host.copy_in(make_scenario(tmp_path, ipv6_members, ca_pem()).host_folder("master1"), "/root/ipv6")
    host.write_text("/etc/kubernetes/manifests/etcd.yaml", "    - --name=master1\n")
    host.write_text(
        "/etc/kubernetes/manifests/kube-apiserver.yaml", "    - --audit-webhook-config-file=/srv/webhook.conf\n"
    )
    host.write_text("/srv/webhook.conf", "server: https://[FD00:0:0::002A]:443\n")
    host.write_text("/etc/list", "fd00::2a1\nfd00::2a:1\n1fd00::2a\nfd00::1a/64\nkey:fd00::3a:\n12:34:56\n")
    references = references_of(run_check_sh(simulation, "non-member", "addresses", folder="/root/ipv6").out)
    assert references.pop("/srv/webhook.conf:1: FD00:0:0::002A") == (URGENT, "Webhook URLs")
    assert [reference for reference in references if reference.startswith("/")] == [
        "/etc/list:4: fd00::1a/64",
        "/etc/list:5: fd00::3a",
    ]
