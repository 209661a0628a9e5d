"""Test reconnect.sh on real etcd: it makes the old addresses work again and changes no files."""

from __future__ import annotations

import re
from pathlib import Path

import pytest

from etcd_renumber.planning.reconnect import plan_reconnect
from etcd_renumber.rehearsal.lab.host_spec import HostSpec
from etcd_renumber.rehearsal.lab.process import CommandResult
from etcd_renumber.render.reconnect import render_reconnect_sh
from harness.command_audit import BASH_ERROR
from harness.scenario import hosts, make_scenario, manifests
from harness.simulated_change import SimulatedChange, ca_pem
from tests.support.networks import (
    NO_NFT,
    SAME_SUBNET,
    STAYS,
    V6,
    Topology,
    across_router,
    track_connections,
    with_management_network,
    without_programs,
)

SHAPES = {
    "3.5": Topology("3.5"),
    "3.6, IPv6": Topology("3.6", V6, bits=64),
}
MORE = {
    "3.3, iptables alone": Topology("3.3", setup=(NO_NFT, track_connections)),
    "3.4, a router between the hosts": Topology("3.4", options=across_router(hosts(3))),
    "3.7, one host that has not changed, in one subnet": Topology(
        "3.7", hosts(3, new=SAME_SUBNET), unchanged_host="master3"
    ),
    "IPv6 and iptables": Topology("3.5", V6, (NO_NFT, track_connections), bits=64),
    "a default route elsewhere": Topology("3.5", options=with_management_network(hosts(3))),
    "five members": Topology("3.5", hosts(5)),
    "a member that stays": Topology("3.5", [*hosts(2, new=SAME_SUBNET), STAYS]),
}


def script(rig: SimulatedChange, host: str, *words: str, expect: int = 0) -> CommandResult:
    ran = rig[host].run(["bash", "/root/reconnect.sh", *words], timeout=120)
    assert ran.exit == expect and not BASH_ERROR.search(ran.text), ran.text
    return ran


def codes(ran: CommandResult) -> list[str]:
    """Return the codes of the errors and warnings, in the order in which they were printed."""
    return re.findall(r"(?m)^reconnect\.sh: .* \[([a-z-]+)\]$", ran.err)


def patched(text: str, old: str, new: str) -> str:
    assert text.count(old) == 1, old
    return text.replace(old, new)


def patient(text: str) -> str:
    """Return the script with longer timeouts, for a machine that is busy with other tests."""
    text = patched(text, "WAIT_ATTEMPTS=25", "WAIT_ATTEMPTS=250")
    return patched(text, "REPLY_SECONDS=0.3", "REPLY_SECONDS=1.2")


def install(rig: SimulatedChange, *names: str) -> None:
    for name in names:
        rig[name].write_text(
            "/root/reconnect.sh", render_reconnect_sh(plan_reconnect(rig.scenario.change.cluster.mapping))
        )


def network_state(rig: SimulatedChange, host: str) -> str:
    """Return the addresses on lo, the routes of protocol 148 in all tables, and the nftables rules."""
    routes = "ip -4 route show table all proto 148; ip -6 route show table all proto 148"
    return rig[host].run_or_fail(["bash", "-ec", f"ip -o address show dev lo; {routes}; nft list ruleset"])


def assert_refused(rig: SimulatedChange, host: str, code: str) -> CommandResult:
    """Check that `on` exits with status 3 and this code, and changes neither the network nor kubelet."""
    before = network_state(rig, host), rig[host].processes("kubelet")
    ran = script(rig, host, "on", expect=3)
    assert codes(ran)[-1] == code and "\nreconnect.sh: hint: " in ran.err, ran.text
    assert (network_state(rig, host), rig[host].processes("kubelet")) == before
    return ran


def sums(rig: SimulatedChange, host: str) -> str:
    return rig[host].run_or_fail(
        ["bash", "-c", "find /etc/kubernetes /var/lib/kubelet -type f -exec sha256sum {} + | sort"]
    )


def reconnected(tmp: Path, shape: Topology) -> None:
    made = make_scenario(tmp, shape.members, ca_pem())
    names = [m.name for m in made.members]
    with SimulatedChange(made, shape.version, bits=shape.bits, **shape.options) as rig:  # type: ignore[arg-type]
        for prepare in shape.setup:
            prepare(rig)
        assert rig["master1"].etcdctl("put", "kept", "whole").exit == 0
        before, files = rig.members("master1"), {name: sums(rig, name) for name in names}
        rig.crash_all(shape.unchanged_host)
        text = render_reconnect_sh(plan_reconnect(made.change.cluster.mapping))
        for name in names:
            rig[name].write_text("/root/reconnect.sh", text)
            script(rig, name, "on")
        rig.lab.wait_healthy(60)
        for name in names:
            assert rig[name].etcdctl("get", "kept").out.split() == ["kept", "whole"]
            assert rig[name].etcdctl("put", f"by {name}", "new").exit == 0
            assert "reconnect is on here" in script(rig, name).out
        assert rig.members("master1") == before
        if not shape.options and ":" not in made.members[0].old:
            a_service_leads_to_an_old_address(rig)
        first = names[0]
        rules = [line for line in script(rig, first, "again").out.splitlines() if " -D " not in line]
        assert made.members[1].new in "".join(rules), "calls to the others are still translated"
        assert "# ss -K" in script(rig, first, "off").out
        assert "reconnect is off here" in script(rig, first).out
        assert "proto 148" not in rig[first].run_or_fail(["ip", "route", "show", "table", "all"])
        assert made.members[0].old not in rig[first].run_or_fail(["ip", "-o", "address", "show", "dev", "lo"])
        script(rig, first, "on")
        script(rig, first, "on")
        rig.lab.wait_healthy(60)
        assert {name: sums(rig, name) for name in names} == files


def a_service_leads_to_an_old_address(rig: SimulatedChange) -> None:
    """Check that the route alone reaches an old address behind a Service.

    kube-proxy translates the Service's address, and the kernel translates a connection only once.
    """
    rule = f"-d 10.96.0.1 -p tcp --dport 443 -j DNAT --to-destination {rig.member('master2').old}:2379"
    rig["master1"].run_or_fail(["/usr/sbin/iptables", "-w", "-t", "nat", "-A", "OUTPUT", *rule.split()])
    rig["master1"].run_or_fail(["ip", "route", "add", "10.96.0.1/32", "dev", "eth0"])
    rig["master1"].run_or_fail(["timeout", "5", "bash", "-c", "exec 3<>/dev/tcp/10.96.0.1/443"])


@pytest.mark.parametrize("name", SHAPES)
def test_a_dead_cluster_is_reconnected(name: str, tmp_path: Path) -> None:
    reconnected(tmp_path, SHAPES[name])


@pytest.mark.slow
@pytest.mark.parametrize("name", MORE)
def test_a_dead_cluster_is_reconnected_in_other_topologies(name: str, tmp_path: Path) -> None:
    reconnected(tmp_path, MORE[name])


@pytest.mark.slow
def test_a_bridge_makes_the_new_addresses_permanent(tmp_path: Path) -> None:
    """Writes between the reconnect and the bridge are kept."""
    made = make_scenario(tmp_path, hosts(3), ca_pem(), "3.5", method="bridge")
    with SimulatedChange(made, "3.5", wide_certificates=True) as rig:
        rig.crash_all()
        names = [m.name for m in made.members]
        for name in names:
            rig[name].write_text("/root/reconnect.sh", render_reconnect_sh(plan_reconnect(made.change.cluster.mapping)))
            script(rig, name, "on")
        rig.lab.wait_healthy(60)
        assert rig["master2"].etcdctl("put", "between", "kept").exit == 0
        rig.run_plan()
        assert {n: m[1:] for n, m in rig.members("master1").items()} == rig.urls("new")
        assert rig["master1"].etcdctl("get", "between").out.split() == ["between", "kept"]


def test_only_an_api_server_without_etcd_is_killed(tmp_path: Path) -> None:
    """etcd must wait neither for an API server that cannot answer kubelet, nor for the etcd of the next host."""
    made = make_scenario(tmp_path, hosts(3), ca_pem())
    with SimulatedChange(made, "3.5") as rig:
        rig.crash_all()
        one = rig["master1"]
        one.stop_kubelet()
        one.run_or_fail(["cp", "/usr/bin/sleep", "/root/kube-apiserver"])
        waiting = one.start(["/root/kube-apiserver", "100"])
        one.write_text("/root/reconnect.sh", patient(render_reconnect_sh(plan_reconnect(made.change.cluster.mapping))))
        assert "master1 on 192.168.100.10: etcd open" in script(rig, "master1", "on").out
        assert waiting.wait(5).exit in (137, -9)
        assert "kill" not in script(rig, "master1", "on").out
        one.write_text(
            "/usr/local/sbin/systemctl", "#!/bin/sh\n[ $1 = is-active ] && echo active || echo disabled\n", 0o755
        )
        assert re.findall("restart --no-block (.*)", script(rig, "master1", "on").out) == ["kubelet"]


def test_an_api_is_open_only_if_it_replies_and_is_awaited_only_with_quorum(tmp_path: Path) -> None:
    """Like a starting kube-apiserver, the fake accepts three connections without a reply."""
    late = '#!/bin/sh\necho >>/root/calls\n[ "$(wc -l </root/calls)" -gt 3 ] && echo HTTP/1.0 400 || sleep 9\n'
    made = make_scenario(tmp_path, hosts(3), ca_pem())
    text = patched(
        patient(render_reconnect_sh(plan_reconnect(made.change.cluster.mapping))), "API_PORT=6443", "API_PORT=16443"
    )
    with SimulatedChange(made, "3.5") as rig:
        rig.crash_all()
        for name in ("master1", "master2"):
            rig[name].write_text("/root/api", late, 0o755)
            api = rig[name].start(["socat", "-d", "-d", "TCP-LISTEN:16443,fork", "EXEC:/root/api"])
            rig[name].wait_for(lambda api=api: "listening" in api.text, 30, "the API listens")
            rig[name].write_text("/root/reconnect.sh", text)
        assert "master1 on 192.168.100.10: etcd open, API waiting" in script(rig, "master1", "on").out
        assert script(rig, "master2", "on").out.splitlines()[-3:-1] == [
            "  master1 on 192.168.100.10: etcd open, API waiting",
            "  master2 on 192.168.100.11: etcd open, API open",
        ]


def test_a_failed_command_exits_with_status_1(tmp_path: Path) -> None:
    made = make_scenario(tmp_path, hosts(1), ca_pem())
    with SimulatedChange(made, "3.5") as rig:
        rig.crash_all()
        rig["master1"].write_text(
            "/root/reconnect.sh", render_reconnect_sh(plan_reconnect(made.change.cluster.mapping))
        )
        script(rig, "master1", "on")
        without_programs("iptables")(rig)
        nft = '#!/bin/sh\n[ "$1" = list ] || exit 3\necho table ip etcd_renumber\n'
        rig["master1"].write_text("/usr/local/sbin/nft", nft, 0o755)
        for verb in ("on", "again", "off"):
            ran = script(rig, "master1", verb, expect=1)
            assert codes(ran)[-1] == "command-failed"

        # A failed query must not look like a host without addresses.
        rig["master1"].write_text("/usr/local/sbin/ip", "#!/bin/sh\nexit 2\n", 0o755)
        for verb in ("status", "on", "again", "off"):
            assert codes(script(rig, "master1", verb, expect=1)) == ["query-failed"]


def test_another_machine_on_an_old_address_is_not_affected(tmp_path: Path) -> None:
    """Other clients of that address reach the other machine, and the members reach each other."""
    made = make_scenario(tmp_path, hosts(3, new=SAME_SUBNET), ca_pem())
    extra = [HostSpec(name, addresses=(f"192.168.100.{n}/24",)) for name, n in (("stranger", 50), ("caller", 60))]
    with SimulatedChange(made, "3.5", extra_hosts=extra) as rig:
        rig.crash_all()
        stranger, caller, taken = rig["stranger"], rig["caller"], made.members[0].old
        stranger.add_address(f"{taken}/24")
        for name in (m.name for m in made.members):
            rig[name].write_text("/root/reconnect.sh", render_reconnect_sh(plan_reconnect(made.change.cluster.mapping)))
            script(rig, name, "on")
        rig.lab.wait_healthy(60)
        assert "refused" in caller.run(["bash", "-c", f"exec 3<>/dev/tcp/{taken}/2379"]).text
        mac = stranger.run_or_fail(["cat", "/sys/class/net/eth0/address"]).strip()
        assert f"lladdr {mac}" in caller.run_or_fail(["ip", "neigh", "show", taken])


def test_a_host_whose_own_address_is_on_lo_keeps_it(tmp_path: Path) -> None:
    """Hosts that are routed by BGP have this layout. `off` removes only what `on` has added."""
    made = make_scenario(tmp_path, hosts(3, new=SAME_SUBNET), ca_pem())
    with SimulatedChange(made, "3.5") as rig:
        three, own = rig["master3"], made.members[2].old
        three.remove_address(f"{own}/24")
        three.run_or_fail(["ip", "address", "add", f"{own}/32", "dev", "lo"])
        three.run_or_fail(["ip", "route", "add", "192.168.100.0/24", "dev", "eth0", "src", own])
        rig.remove_old("master1")
        rig.add_new("master1")
        three.write_text("/root/reconnect.sh", render_reconnect_sh(plan_reconnect(made.change.cluster.mapping)))
        for verb in ("status", "on", "off"):
            script(rig, "master3", verb)
            assert "[address-still-present]" in rig.apply("master3", "release", expect=3).text
            assert own in three.run_or_fail(["ip", "-o", "address", "show", "dev", "lo"])


@pytest.mark.parametrize("name", SHAPES)
def test_off_keeps_an_old_address_on_lo_that_on_did_not_add(name: str, tmp_path: Path) -> None:
    """The host has its own address on lo and has already received its new address."""
    shape = SHAPES[name]
    made = make_scenario(tmp_path, shape.members, ca_pem())
    with SimulatedChange(made, "3.5", bits=shape.bits) as rig:
        one, own = rig["master1"], made.members[0].old
        rig.crash_all()
        one.run_or_fail(["ip", "address", "add", own, "dev", "lo"])
        install(rig, "master1")
        before = network_state(rig, "master1")
        script(rig, "master1", "off")
        assert network_state(rig, "master1") == before
        assert "reconnect is off here" in script(rig, "master1").out
        script(rig, "master1", "on")
        assert codes(script(rig, "master1", "off")) == ["address-kept"]
        assert network_state(rig, "master1") == before


@pytest.mark.parametrize("name", SHAPES)
def test_on_is_refused_in_a_rolling_change_until_an_old_address_is_lost(name: str, tmp_path: Path) -> None:
    shape = SHAPES[name]
    made = make_scenario(tmp_path, shape.members, ca_pem())
    with SimulatedChange(made, "3.5", bits=shape.bits) as rig:
        names = [m.name for m in made.members]
        install(rig, *names)
        assert_refused(rig, "master1", "no-member-moved")
        rig["master3"].down()
        rig.add_new("master1")
        assert_refused(rig, "master1", "no-address-lost")
        for host in ("master2", "master3"):
            rig.add_new(host)
        for host in names:
            assert_refused(rig, host, "no-address-lost")

        # The old address is removed too early. The hosts that have lost nothing come first.
        rig.remove_old("master3")
        rig["master3"].up()
        for host in names:
            script(rig, host, "on")
        rig.lab.wait_healthy(60)
        script(rig, "master1", "on")


def test_a_worker_is_refused_until_an_old_address_is_lost(tmp_path: Path) -> None:
    made = make_scenario(tmp_path, hosts(3, new=SAME_SUBNET), ca_pem())
    with SimulatedChange(made, "3.5", extra_hosts=[HostSpec("worker", addresses=("192.168.100.50/24",))]) as rig:
        install(rig, "worker")
        rig["master3"].down()
        rig.add_new("master3")
        assert_refused(rig, "worker", "no-address-lost")
        # Otherwise the kernel deletes the new address together with the first address of its subnet.
        rig["master3"].sysctl("net.ipv4.conf.all.promote_secondaries", "1")
        rig.remove_old("master3")
        for _ in range(2):
            script(rig, "worker", "on")
            assert made.members[2].old in rig["worker"].run_or_fail(["ip", "route", "show", "proto", "148"])


def test_a_worker_that_has_the_old_address_of_a_member_is_refused(tmp_path: Path) -> None:
    made = make_scenario(tmp_path, hosts(1, new=SAME_SUBNET), ca_pem())
    with SimulatedChange(made, "3.5", extra_hosts=[HostSpec("worker", addresses=("192.168.100.50/24",))]) as rig:
        install(rig, "worker", "master1")
        rig.crash_all()
        taken = made.members[0].old
        rig["worker"].add_address(f"{taken}/24")
        assert taken in assert_refused(rig, "worker", "address-conflict").err
        assert codes(script(rig, "worker", expect=3)) == ["address-conflict"]
        script(rig, "worker", "off")

        # The member gets yet another address while reconnect is on.
        script(rig, "master1", "on")
        rig["master1"].remove_address(f"{made.members[0].new}/24")
        rig["master1"].add_address("192.168.100.60/24")
        assert_refused(rig, "master1", "address-changed-again")
        script(rig, "master1", "off")


def test_on_works_if_another_machine_has_the_only_lost_address(tmp_path: Path) -> None:
    """Both addresses of master3 respond, as they do in a rolling change, but from two machines."""
    made = make_scenario(tmp_path, hosts(3, new=SAME_SUBNET), ca_pem())
    with SimulatedChange(made, "3.5", extra_hosts=[HostSpec("stranger", addresses=("192.168.100.50/24",))]) as rig:
        names = [m.name for m in made.members]
        install(rig, *names)
        rig["master3"].kill_etcd()
        rig.remove_old("master3")
        rig.add_new("master3")
        rig["stranger"].add_address(f"{made.members[2].old}/24")
        for name in names:
            assert "not-checked" not in codes(script(rig, name, "on"))
        rig.lab.wait_healthy(60)


def test_an_inconclusive_check_behind_a_router_blocks_only_a_rolling_change(tmp_path: Path) -> None:
    """MAC addresses cannot show whether the two addresses of master3 belong to one machine."""
    made = make_scenario(tmp_path, hosts(3), ca_pem())
    with SimulatedChange(made, "3.5", **across_router(hosts(3))) as rig:  # type: ignore[arg-type]
        install(rig, "master1")
        rig["master3"].down()
        rig.add_new("master3")
        rig["master3"].sysctl("net.ipv4.conf.all.rp_filter", "2")
        assert "not-checked" in codes(script(rig, "master1", "on"))
        script(rig, "master1", "off")
        rig.add_new("master1")
        assert_refused(rig, "master1", "no-address-lost")


def test_a_route_keeps_its_ipv6_next_hop(tmp_path: Path) -> None:
    """Unnumbered BGP installs such routes."""
    made = make_scenario(tmp_path, hosts(3), ca_pem())
    with SimulatedChange(made, "3.5") as rig:
        one, peer = rig["master1"], made.members[1]
        rig.crash_all()
        rig["master2"].run_or_fail(["ip", "address", "add", "fe80::1/64", "dev", "eth0", "nodad"])
        one.run_or_fail(["ip", "route", "add", peer.new, "via", "inet6", "fe80::1", "dev", "eth0"])
        install(rig, "master1")
        script(rig, "master1", "on")
        assert " via inet6 fe80::1 dev eth0 " in one.run_or_fail(["ip", "route", "show", peer.old, "proto", "148"])


def test_a_killed_run_can_be_completed_or_undone(tmp_path: Path) -> None:
    """Kill `on` and `off` after each command. The next `on` or `off` must reach its usual state."""
    made = make_scenario(tmp_path, hosts(3), ca_pem())
    text = render_reconnect_sh(plan_reconnect(made.change.cluster.mapping))
    with SimulatedChange(made, "3.5") as rig:
        rig.crash_all()
        one = rig["master1"]
        install(rig, "master1")
        expected = {"off": network_state(rig, "master1")}
        script(rig, "master1", "on")
        expected["on"] = network_state(rig, "master1")
        for before, verb, then in (("off", "on", "on"), ("off", "on", "off"), ("on", "off", "off")):
            after, killed = 0, True
            while killed:
                after += 1
                script(rig, "master1", before)
                kill = f"ran=0\nprint_command() {{ ((++ran <= {after})) || kill -9 $$;"
                one.write_text("/root/cut.sh", patched(text, "print_command() {", kill))
                killed = one.run(["bash", "/root/cut.sh", verb], timeout=60).exit == 137
                case = f"{verb} killed after {after} commands, then {then}"
                if network_state(rig, "master1") != expected["off"]:
                    routes, tables = (
                        one.run_or_fail(["ip", "route", "show", "proto", "148"]),
                        one.run_or_fail(["nft", "list tables"]),
                    )
                    assert routes or "etcd_renumber" in tables, f"runbook.sh would miss it: {case}"
                script(rig, "master1", then)
                assert network_state(rig, "master1") == expected[then], case
            assert after >= 3


@pytest.mark.slow
def test_an_etcd_that_clients_reach_on_loopback_alone(tmp_path: Path) -> None:
    """Some installers let etcd listen for clients only on loopback."""
    members = hosts(3)
    texts = {m.name: manifests(m, members, version="3.5") for m in members}
    for m in members:
        both, one = f"https://127.0.0.1:2379,https://{m.old}:2379", "https://127.0.0.1:2379"
        assert both in texts[m.name]["etcd.yaml"]
        texts[m.name]["etcd.yaml"] = texts[m.name]["etcd.yaml"].replace(both, one)
    made = make_scenario(tmp_path, members, ca_pem())
    made.facts = texts  # with them the cluster is founded
    with SimulatedChange(made, "3.5") as rig:
        rig.crash_all()
        for name in (m.name for m in members):
            rig[name].write_text("/root/reconnect.sh", render_reconnect_sh(plan_reconnect(made.change.cluster.mapping)))
            script(rig, name, "on")
        rig.lab.wait_healthy(60)
        assert rig["master2"].etcdctl("put", "again", "there").exit == 0


def test_an_unmet_precondition_is_reported_and_nothing_is_changed(tmp_path: Path) -> None:
    made = make_scenario(tmp_path, hosts(3), ca_pem())
    with SimulatedChange(made, "3.5") as rig:
        one = rig["master1"]
        one.write_text("/root/reconnect.sh", render_reconnect_sh(plan_reconnect(made.change.cluster.mapping)))
        assert codes(script(rig, "master1", "up", expect=2)) == ["unknown-verb"]
        for name in ("master2", "master3"):
            rig[name].down()
        rig.remove_old("master1")
        rig.add_new("master1")
        ran = assert_refused(rig, "master1", "no-majority")
        assert codes(ran).count("member-unreachable") == 2 and "192.168.110.11" in ran.err
        one.add_address("192.168.100.12/24")
        assert_refused(rig, "master1", "address-conflict")
        one.remove_address("192.168.100.12/24")
        one.remove_address("192.168.110.10/24")
        one.add_address("192.168.120.10/24")
        assert "192.168.120.10/24" in assert_refused(rig, "master1", "unknown-host").err
        assert one.run_or_fail(["ip", "route", "show", "proto", "148"]) == ""
