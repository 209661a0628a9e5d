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

BEFORE, LATER = "Update these before the old address is removed:", "Update these when convenient:"
UNCHECKED = "NOT CHECKED. Search these yourself:"
PROXY, FIREWALLS = "Proxy settings such as NO_PROXY", "Firewalls and network policies"
BACKUPS = "Backup copies, which nothing reads"
PLUGIN = "Network plugin and BGP"
PLACES = [  # file, its text, heading, whose work it is, and what is listed of it
    (
        "/etc/haproxy/haproxy.cfg",
        "\nserver a 192.168.100.10:6443 secret\n",
        BEFORE,
        "Load balancers",
        "2: 192.168.100.10",
    ),
    ("/etc/environment", "no_proxy=192.168.100.110,192.168.100.12\n", BEFORE, PROXY, "1: 192.168.100.12"),
    ("/etc/http-proxy.conf", "NO_PROXY=192.168.0.0/16,192.168.100.0/24\n", BEFORE, PROXY, "1: 192.168.100.0/24"),
    ("/etc/hosts.allow", "ALL: 192.168.100.11\n", BEFORE, FIREWALLS, "1: 192.168.100.11"),
    (
        "/etc/netplan/50 a.yaml",
        "- 192.168.100.11/24",
        LATER,
        "Network configuration, which brings the old address back at the next boot",
        "1: 192.168.100.11",
    ),
    ("/root/a b/\x1b[31mred\n    next: x.yml", "secret 192.168.100.12.", LATER, "Other places", "1: 192.168.100.12"),
    (
        "/etc/systemd/system/kubelet.service.d/9.conf",
        "IPAddressAllow=localhost 192.168.100.11\n",
        BEFORE,
        FIREWALLS,
        "1: 192.168.100.11",
    ),
    ("/etc/cni/net.d/10-x.conflist", '"server": "192.168.100.12"', BEFORE, PLUGIN, "1: 192.168.100.12"),
    ("/etc/flanneld.conf", "FLANNEL_ETCD_ENDPOINTS=https://192.168.100.12:2379", BEFORE, PLUGIN, "1: 192.168.100.12"),
    ("/root/.etcdctl", "ETCDCTL_ENDPOINTS=192.168.100.12:2379", LATER, "Other places", "1: 192.168.100.12"),
    ("/etc/kubernetes/kubelet.conf.bak", "server: https://192.168.100.10:6443", LATER, BACKUPS, "1: 192.168.100.10"),
    ("/etc/kubernetes/tmp/kubeadm-backup-1/etcd.yaml", "- 192.168.100.10", LATER, BACKUPS, "1: 192.168.100.10"),
    ("/root/.bash_history", "ssh 192.168.100.12\n", "", "", ""),
    ("/etc/own.key", "192.168.100.12\n", "", "", ""),
    ("/etc/versions", "1.192.168.100.11 192.168.100.11.2 192.168.100.119\n", "", "", ""),
]
OBJECTS = [
    ("ConfigMap kube-system/cilium-config: 192.168.100.11", PLUGIN),
    ("DaemonSet kube-system/canal: 192.168.100.11", PLUGIN),
    ("Pod kube-system/kube-sealos-lvscare-worker1: 192.168.100.10", "Load balancers"),
    ("NetworkPolicy default/to-api: 192.168.100.0/24", FIREWALLS),
    ("PersistentVolume nfs: 192.168.100.12", "Registries and storage"),
    (
        "ConfigMap kube-system/kube-proxy: 192.168.100.10",
        "kubeadm's ConfigMaps",
    ),
]
KUBECTL = r"""#!/usr/bin/env bash
net=192.168.100
case " $* " in
  *' api-resources '*) printf '%s\n' secrets configmaps networkpolicies.networking.k8s.io ;;
  *' get configmaps,networkpolicies.networking.k8s.io -A '*)
    printf 'ConfigMap kube-system/kube-proxy\t{"x":"secret\\n%s:6443"}\n' "$net.10"
    printf 'ConfigMap kube-system/cilium-config\t{"k8sServiceHost":"%s"}\n' "$net.11"
    printf 'DaemonSet kube-system/canal\t{"args":["--etcd-endpoints=https://%s:2379"]}\n' "$net.11"
    printf 'PersistentVolume /nfs\t{"server":"%s"}\n' "$net.12"
    printf 'NetworkPolicy default/other\t{"cidr":"%s/32"}\n' "$net.110"
    printf 'NetworkPolicy default/to-api\t{"cidr":"%s/24"}\n' "$net.0"
    ;;
  *' get pods -n kube-system '*)
    printf 'Pod kube-system/kube-sealos-lvscare-worker1\t[{"args":["care","--rs","%s:6443"]}]\n' "$net.10"
    printf 'Pod kube-system/etcd-master2\t[{"command":["--listen-peer-urls=https://%s:2380"]}]\n' "$net.11"
    ;;
esac
"""
ENDED = '{"at":"x","event":"end","verb":"apply","phase":"%s","step":"","result":"","exit":0,"ms":1}\n'
CHANGES = "/var/lib/etcd-renumber/test"


def check(
    simulation: SimulatedChange, host: str, *words: str, folder: str = "/root/change", expect: int = 0
) -> CommandResult:
    ran = simulation.lab[host].run(["bash", f"{folder}/check.sh", *words], timeout=120)
    assert ran.exit == expect and not BASH_ERROR.search(ran.text), ran.text
    return ran


def listed(out: str) -> dict[str, tuple[str, str]]:
    """Return the heading and the responsible party for each listed reference."""
    found, heading, whose = {}, "", ""
    for line in out.splitlines():
        if line.startswith(" " * 8):
            found[line.strip()] = heading, whose
        elif line.startswith(" " * 4):
            whose = line.strip()
        elif line:
            heading = line
    return found


def row(out: str, name: str) -> list[str]:
    """Return a member's columns: registered, answers, connections, leader, certificate and address."""
    return next(line for line in out.splitlines() if line.startswith(f"  {name:16} ")).split()[1:]


def next_step(simulation: SimulatedChange, host: str, what: str) -> str:
    """Return how the last line of a status begins if this step is the next one."""
    number = next(
        line.line for line in simulation.change.order if (line.host, line.phase or line.action) == (host, what)
    )
    return f"Next on {host}: step {number}: "


@pytest.fixture(scope="module")
def simulation(tmp_path_factory: pytest.TempPathFactory) -> Iterator[SimulatedChange]:
    made = make_scenario(tmp_path_factory.mktemp("check"), hosts(3), ca_pem())
    elsewhere = HostSpec("elsewhere", addresses=("192.168.100.50/24",))
    with SimulatedChange(made, "3.5", wide_certificates=True, extra_hosts=[elsewhere]) as running:
        yield running


def test_the_status_before_a_change_is_complete(simulation: SimulatedChange) -> None:
    out = check(simulation, "master2").out
    names = ["master1", "master2", "master3"]
    assert [row(out, name)[:2] for name in names] == [["old", "yes"]] * 3
    assert row(out, "master2")[2] == "-" and int(row(out, "master1")[2]) > 0
    assert sorted(row(out, name)[3] for name in names) == ["-", "-", "leader"]
    assert row(out, "master3")[4] == "both"
    assert re.search(r"^    etcd: running as process \d+, with the old address$", out, re.M)
    assert "\n    files: kube-apiserver.yaml old, etcd.yaml old\n" in out
    assert "\n    master1 192.168.110.10 port 2380: no answer" in out
    assert re.findall(r"\[([a-z-]+)\]$", out, re.M) == ["address-not-persistent"]
    assert out.endswith(f"{next_step(simulation, 'master2', 'preflight')}bash runbook.sh apply preflight\n")
    ticket = check(simulation, "master2", "ticket").out
    assert re.search(
        r"after:  cluster [0-9a-f]+\n(after:  member [0-9a-f]+ master\d https://192.168.100.1\d:2380\n){3}", ticket
    )


def test_a_reference_is_listed_by_responsibility_without_the_rest_of_its_line(simulation: SimulatedChange) -> None:
    host = simulation.lab["master1"]
    for file, text, *_ in PLACES:
        host.write_text(file, text)
    host.write_text("/usr/local/sbin/kubectl", KUBECTL, 0o755)
    host.write_text(f"{CHANGES}/CHG-0-abc/backup/x", "")
    host.write_text(f"{CHANGES}/CHG-9-abc/backup/x", "")
    host.write_text(f"{CHANGES}/CHG-9-abc/journal.jsonl", ENDED % "finish")
    ran = check(simulation, "master1", "addresses")
    expected = {
        re.sub("[\x1b\n]", "?", f"{file}:{place}"): (head, whose) for file, _, head, whose, place in PLACES if place
    }
    expected |= {place: (BEFORE, whose) for place, whose in OBJECTS}
    assert listed(ran.out) == expected
    assert not re.search("secret|\x1b|^ *next:", ran.text, re.M)
    assert re.findall(r"plan (\S+) .*\[unfinished-change\]", check(simulation, "master1").out) == ["CHG-0-abc"]


def test_a_failed_search_of_objects_is_reported(simulation: SimulatedChange) -> None:
    failing = KUBECTL + """[[ " $* " != *' -A '* ]] || { echo 'conversion webhook failed' >&2; exit 1; }\n"""
    simulation["master1"].write_text("/usr/local/sbin/kubectl", failing, 0o755)
    found = listed(check(simulation, "master1", "addresses").out)
    assert found["kubectl has failed: conversion webhook failed"][0] == UNCHECKED
    assert "PersistentVolume nfs: 192.168.100.12" in found


def test_a_subnet_that_also_contains_the_new_address_is_not_listed(simulation: SimulatedChange, tmp_path: Path) -> None:
    near = [Host(f"master{n + 1}", f"192.168.100.1{n}", f"192.168.100.2{n}") for n in range(3)]
    simulation["master3"].copy_in(make_scenario(tmp_path, near, ca_pem()).host_folder("master3"), "/root/near")
    simulation["master3"].write_text("/etc/http-proxy.conf", "NO_PROXY=192.168.100.0/24\n")
    assert "http-proxy.conf" in check(simulation, "master3", "addresses").out
    assert "http-proxy.conf" not in check(simulation, "master3", "addresses", folder="/root/near").out


def test_wider_and_narrower_ranges_are_listed_if_a_host_leaves_them(simulation: SimulatedChange) -> None:
    left = ["192.168.96.0/21", "192.168.100.8/29"]
    others = ["192.168.96.0/20", "192.168.100.16/28", "192.168.100.0/29", "0.0.0.0/0"]
    simulation["master3"].write_text("/etc/ranges.conf", f"allow {','.join(others + left)}\n")
    said = check(simulation, "master3", "addresses").out.splitlines()
    assert [line.split()[-1] for line in said if "/etc/ranges.conf" in line] == left


def test_a_phase_names_another_unfinished_plan_before_it_refuses(simulation: SimulatedChange) -> None:
    simulation["master3"].write_text(f"{CHANGES}/CHG-0-abc/backup/x", "")
    said = simulation.apply("master3", "move", expect=3).out.splitlines()
    assert "CHG-0-abc" in said[1] and said[1].endswith("[unfinished-change]")


def test_the_status_during_and_after_a_change_shows_what_has_moved(simulation: SimulatedChange) -> None:
    host, new = simulation.lab["master2"], "192.168.110.11"
    simulation.add_new("master2")
    journal = f"{simulation.scenario.state}/journal.jsonl"
    host.write_text(journal, "".join(ENDED % phase for phase in ("preflight", "prepare")))
    assert next_step(simulation, "master2", "move") in check(simulation, "master2").out
    simulation.lab["master1"].run_or_fail(["ip", "route", "add", f"{new}/32", "dev", "eth0"])
    moved = host.etcdctl("member", "update", simulation.ids("master2")["master2"], f"--peer-urls=https://{new}:2380")
    assert moved.exit == 0, moved.text
    host.stop_kubelet()
    host.kill_etcd()
    host.write_text("/etc/kubernetes/manifests/etcd.yaml", host.read_text("/root/change/manifests/etcd.yaml"))
    host.start_kubelet(at_once=True)
    host.wait_for(
        lambda: new in host.run_or_fail(["ss", "-Htln", "sport = :2380"]), 60, "etcd listens on its new address"
    )
    simulation.lab.wait_healthy(60)
    host.write_text(journal, "".join(ENDED % phase for phase in ("preflight", "prepare", "move")))
    out = check(simulation, "master2").out
    assert row(out, "master2")[:2] == ["new", "yes"] and row(out, "master1")[:2] == ["old", "yes"]
    assert re.search(r"^    etcd: running as process \d+, with the new address$", out, re.M)
    assert "files: kube-apiserver.yaml old, etcd.yaml new\n" in out
    assert next_step(simulation, "master2", "check-references") in out
    left = {place for place, (_, whose) in listed(out).items() if whose.startswith("Changed back after the move")}
    assert any(place.startswith("/etc/kubernetes/manifests/kube-apiserver.yaml:") for place in left)
    assert any(place.startswith("/etc/kubernetes/kubelet.conf:") for place in left)
    out = check(simulation, "master1").out
    assert f"\n    master2 {new} port 2380: open\n" in out
    simulation.remove_old("master2")
    host.write_text(
        journal,
        "".join(ENDED % phase for phase in host.run_or_fail(["bash", "/root/change/runbook.sh", "phases"]).split()),
    )
    assert check(simulation, "master2").out.endswith("Nothing is left to do on master2.\n")


def test_a_lost_quorum_is_reported(simulation: SimulatedChange) -> None:
    for name in ("master1", "master3"):
        simulation.lab[name].down()
    out = check(simulation, "master2").out
    assert re.search(r"1 of 3 .*\[no-quorum\]", out)
    assert row(out, "master1")[1] == "no"


def test_on_the_wrong_machine_it_only_names_its_own_host(simulation: SimulatedChange, tmp_path: Path) -> None:
    simulation.lab["elsewhere"].copy_in(simulation.folder / "hosts" / "master1", "/root/change")
    simulation.lab["master2"].copy_in(simulation.folder / "hosts" / "master1", "/root/other")
    for name, folder, found in (
        ("elsewhere", "/root/change", "no etcd"),
        ("master2", "/root/other", "master2"),
    ):
        ran = check(simulation, name, folder=folder, expect=4)
        assert ran.out == "" and f"{found} [wrong-host]" in ran.err


def test_ipv6_is_found_in_any_spelling_and_in_files_named_by_api_server_flags(
    simulation: SimulatedChange, tmp_path: Path
) -> None:
    six = [Host(f"master{n}", f"fd00::{n}a", f"fd00:1::{n}a") for n in (1, 2, 3)]
    host = simulation.lab["elsewhere"]
    host.copy_in(make_scenario(tmp_path, six, ca_pem()).host_folder("master1"), "/root/six")
    host.write_text("/etc/kubernetes/manifests/etcd.yaml", "    - --name=master1\n")
    host.write_text(
        "/etc/kubernetes/manifests/kube-apiserver.yaml", "    - --audit-webhook-config-file=/srv/webhook.conf\n"
    )
    host.write_text("/srv/webhook.conf", "server: https://[FD00:0:0::002A]:443\n")
    host.write_text("/etc/list", "fd00::2a1\nfd00::2a:1\n1fd00::2a\nfd00::1a/64\nkey:fd00::3a:\n12:34:56\n")
    found = listed(check(simulation, "elsewhere", "addresses", folder="/root/six").out)
    assert found.pop("/srv/webhook.conf:1: FD00:0:0::002A") == (BEFORE, "Webhook URLs")
    assert [place for place in found if place.startswith("/")] == ["/etc/list:4: fd00::1a", "/etc/list:5: fd00::3a"]
