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
from harness.scenario import Scenario, hosts, make_scenario, manifests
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

TOPOLOGIES = {
    "3.5": Topology("3.5"),
    "3.6, IPv6": Topology("3.6", V6, bits=64),
}
SLOW_TOPOLOGIES = {
    "IPv6 and iptables": Topology("3.5", V6, (NO_NFT, track_connections), bits=64),
    "five members, a default route on another interface": Topology(
        "3.5", hosts(5), options=with_management_network(hosts(5))
    ),
    "a member that stays": Topology("3.5", [*hosts(2, new=SAME_SUBNET), STAYS]),
}


def run_reconnect(simulation: SimulatedChange, host: str, *arguments: str, expect: int = 0) -> CommandResult:
    """Run reconnect.sh on a host. Require this exit status and no error of bash."""
    result = simulation[host].run(["bash", "/root/reconnect.sh", *arguments], timeout=120)
    assert result.exit == expect and not BASH_ERROR.search(result.text), result.text
    return result


def codes_of(result: CommandResult) -> list[str]:
    """Return the codes of the errors and warnings, in the order in which they were printed."""
    return re.findall(r"(?m)^reconnect\.sh: .* \[([a-z-]+)\]$", result.err)


def replace_once(text: str, old: str, new: str) -> str:
    """Replace a text in the script. Fail unless it occurs exactly once."""
    assert text.count(old) == 1, f"reconnect.sh contains {old!r} {text.count(old)} times, expected once"
    return text.replace(old, new)


def lengthen_timeouts(text: str) -> str:
    """Return the script with longer timeouts, for a machine that is busy with other tests.

    The timeouts are read-only constants. The script has no option or environment variable for them.
    """
    text = replace_once(text, "WAIT_ATTEMPTS=25", "WAIT_ATTEMPTS=250")
    return replace_once(text, "REPLY_SECONDS=0.3", "REPLY_SECONDS=1.2")


def render_script(scenario: Scenario) -> str:
    return render_reconnect_sh(plan_reconnect(scenario.change.cluster.mapping))


def install_script(simulation: SimulatedChange, *names: str) -> None:
    for name in names:
        simulation[name].write_text("/root/reconnect.sh", render_script(simulation.scenario))


def network_state_of(simulation: SimulatedChange, host: str) -> str:
    """Return the addresses on lo, the routes of protocol 148 in all tables, and the nftables rules."""
    routes = "ip -4 route show table all proto 148; ip -6 route show table all proto 148"
    return simulation[host].run_or_fail(["bash", "-ec", f"ip -o address show dev lo; {routes}; nft list ruleset"])


def assert_refused(simulation: SimulatedChange, host: str, code: str) -> CommandResult:
    """Check that `on` exits with status 3 and this code, and changes neither the network nor kubelet."""
    before = network_state_of(simulation, host), simulation[host].processes("kubelet")
    result = run_reconnect(simulation, host, "on", expect=3)
    assert codes_of(result)[-1] == code and "\nreconnect.sh: hint: " in result.err, result.text
    assert (network_state_of(simulation, host), simulation[host].processes("kubelet")) == before
    return result


def checksums_of(simulation: SimulatedChange, host: str) -> str:
    """Return the checksums of the files of kubelet and the control plane."""
    return simulation[host].run_or_fail(
        ["bash", "-c", "find /etc/kubernetes /var/lib/kubelet -type f -exec sha256sum {} + | sort"]
    )


def assert_cluster_reconnects(directory: Path, topology: Topology) -> None:
    """Crash the cluster, change its addresses, and check each verb of the script. No file may change."""
    scenario = make_scenario(directory, topology.members, ca_pem())
    names = [member.name for member in scenario.members]
    with SimulatedChange(scenario, topology.version, bits=topology.bits, **topology.options) as simulation:  # type: ignore[arg-type]
        for prepare in topology.setup:
            prepare(simulation)
        assert simulation["master1"].etcdctl("put", "kept", "whole").exit == 0
        before, checksums = simulation.members("master1"), {name: checksums_of(simulation, name) for name in names}
        simulation.crash_all(topology.unchanged_host)
        for name in names:
            install_script(simulation, name)
            run_reconnect(simulation, name, "on")
        simulation.lab.wait_healthy(60)
        for name in names:
            assert simulation[name].etcdctl("get", "kept").out.split() == ["kept", "whole"]
            assert simulation[name].etcdctl("put", f"by {name}", "new").exit == 0
            assert "reconnect is on here" in run_reconnect(simulation, name).out
        assert simulation.members("master1") == before
        if not topology.options and ":" not in scenario.members[0].old:
            assert_service_reaches_old_address(simulation)
        first_host = names[0]
        rules = [line for line in run_reconnect(simulation, first_host, "again").out.splitlines() if " -D " not in line]
        assert scenario.members[1].new in "".join(rules), "connections to the other members must still be translated"
        assert "# ss -K" in run_reconnect(simulation, first_host, "off").out
        assert "reconnect is off here" in run_reconnect(simulation, first_host).out
        assert "proto 148" not in simulation[first_host].run_or_fail(["ip", "route", "show", "table", "all"])
        assert scenario.members[0].old not in simulation[first_host].run_or_fail(
            ["ip", "-o", "address", "show", "dev", "lo"]
        )
        run_reconnect(simulation, first_host, "on")
        run_reconnect(simulation, first_host, "on")
        simulation.lab.wait_healthy(60)
        assert {name: checksums_of(simulation, name) for name in names} == checksums


def assert_service_reaches_old_address(simulation: SimulatedChange) -> None:
    """Check that the route alone reaches an old address behind a Service.

    kube-proxy translates the Service's address, and the kernel translates a connection only once.
    """
    rule = f"-d 10.96.0.1 -p tcp --dport 443 -j DNAT --to-destination {simulation.member('master2').old}:2379"
    simulation["master1"].run_or_fail(["/usr/sbin/iptables", "-w", "-t", "nat", "-A", "OUTPUT", *rule.split()])
    simulation["master1"].run_or_fail(["ip", "route", "add", "10.96.0.1/32", "dev", "eth0"])
    simulation["master1"].run_or_fail(["timeout", "5", "bash", "-c", "exec 3<>/dev/tcp/10.96.0.1/443"])


@pytest.mark.parametrize("name", ["3.5"])
def test_a_dead_cluster_is_reconnected(name: str, tmp_path: Path) -> None:
    assert_cluster_reconnects(tmp_path, TOPOLOGIES[name])


@pytest.mark.slow
@pytest.mark.parametrize("name", SLOW_TOPOLOGIES)
def test_a_dead_cluster_is_reconnected_in_other_topologies(name: str, tmp_path: Path) -> None:
    assert_cluster_reconnects(tmp_path, SLOW_TOPOLOGIES[name])


def test_only_an_api_server_without_etcd_is_killed(tmp_path: Path) -> None:
    """etcd must wait neither for an API server that cannot answer kubelet, nor for the etcd of the next host."""
    scenario = make_scenario(tmp_path, hosts(3), ca_pem())
    with SimulatedChange(scenario, "3.5") as simulation:
        simulation.crash_all()
        master1 = simulation["master1"]
        master1.stop_kubelet()
        master1.run_or_fail(["cp", "/usr/bin/sleep", "/root/kube-apiserver"])
        api_server = master1.start(["/root/kube-apiserver", "100"])
        master1.write_text("/root/reconnect.sh", lengthen_timeouts(render_script(scenario)))
        assert "master1 on 192.168.100.10: etcd open" in run_reconnect(simulation, "master1", "on").out
        assert api_server.wait(5).exit in (137, -9)
        assert "kill" not in run_reconnect(simulation, "master1", "on").out
        master1.write_text(
            "/usr/local/sbin/systemctl", "#!/bin/sh\n[ $1 = is-active ] && echo active || echo disabled\n", 0o755
        )
        assert re.findall("restart --no-block (.*)", run_reconnect(simulation, "master1", "on").out) == ["kubelet"]


def test_an_api_is_open_only_if_it_replies_and_is_awaited_only_with_quorum(tmp_path: Path) -> None:
    """Like a starting kube-apiserver, the fake accepts three connections without a reply."""
    slow_api = '#!/bin/sh\necho >>/root/calls\n[ "$(wc -l </root/calls)" -gt 3 ] && echo HTTP/1.0 400 || sleep 9\n'
    scenario = make_scenario(tmp_path, hosts(3), ca_pem())
    text = replace_once(lengthen_timeouts(render_script(scenario)), "API_PORT=6443", "API_PORT=16443")
    with SimulatedChange(scenario, "3.5") as simulation:
        simulation.crash_all()
        for name in ("master1", "master2"):
            simulation[name].write_text("/root/api", slow_api, 0o755)
            api = simulation[name].start(["socat", "-d", "-d", "TCP-LISTEN:16443,fork", "EXEC:/root/api"])
            simulation[name].wait_for(lambda api=api: "listening" in api.text, 30, "the API listens")
            simulation[name].write_text("/root/reconnect.sh", text)
        assert "master1 on 192.168.100.10: etcd open, API waiting" in run_reconnect(simulation, "master1", "on").out
        assert run_reconnect(simulation, "master2", "on").out.splitlines()[-3:-1] == [
            "  master1 on 192.168.100.10: etcd open, API waiting",
            "  master2 on 192.168.100.11: etcd open, API open",
        ]


def test_a_failed_command_exits_with_status_1(tmp_path: Path) -> None:
    scenario = make_scenario(tmp_path, hosts(1), ca_pem())
    with SimulatedChange(scenario, "3.5") as simulation:
        simulation.crash_all()
        install_script(simulation, "master1")
        run_reconnect(simulation, "master1", "on")
        without_programs("iptables")(simulation)
        nft = '#!/bin/sh\n[ "$1" = list ] || exit 3\necho table ip etcd_renumber\n'
        simulation["master1"].write_text("/usr/local/sbin/nft", nft, 0o755)
        for verb in ("on", "again", "off"):
            result = run_reconnect(simulation, "master1", verb, expect=1)
            assert codes_of(result)[-1] == "command-failed"

        # A failed query must not look like a host without addresses.
        simulation["master1"].write_text("/usr/local/sbin/ip", "#!/bin/sh\nexit 2\n", 0o755)
        for verb in ("status", "on", "again", "off"):
            assert codes_of(run_reconnect(simulation, "master1", verb, expect=1)) == ["query-failed"]


def test_another_machine_on_an_old_address_is_not_affected(tmp_path: Path) -> None:
    """Other clients of that address reach the other machine, and the members reach each other."""
    scenario = make_scenario(tmp_path, hosts(3, new=SAME_SUBNET), ca_pem())
    extra_hosts = [
        HostSpec(name, addresses=(f"192.168.100.{n}/24",)) for name, n in (("other-machine", 50), ("client", 60))
    ]
    with SimulatedChange(scenario, "3.5", extra_hosts=extra_hosts) as simulation:
        simulation.crash_all()
        other_machine, client = simulation["other-machine"], simulation["client"]
        reused_address = scenario.members[0].old
        other_machine.add_address(f"{reused_address}/24")
        for name in (member.name for member in scenario.members):
            install_script(simulation, name)
            run_reconnect(simulation, name, "on")
        simulation.lab.wait_healthy(60)
        assert "refused" in client.run(["bash", "-c", f"exec 3<>/dev/tcp/{reused_address}/2379"]).text
        mac = other_machine.run_or_fail(["cat", "/sys/class/net/eth0/address"]).strip()
        assert f"lladdr {mac}" in client.run_or_fail(["ip", "neigh", "show", reused_address])


@pytest.mark.slow
def test_a_host_whose_own_address_is_on_lo_keeps_it(tmp_path: Path) -> None:
    """Hosts that are routed by BGP have this layout. `off` removes only what `on` has added."""
    scenario = make_scenario(tmp_path, hosts(3, new=SAME_SUBNET), ca_pem())
    with SimulatedChange(scenario, "3.5") as simulation:
        master3, old_address = simulation["master3"], scenario.members[2].old
        master3.remove_address(f"{old_address}/24")
        master3.run_or_fail(["ip", "address", "add", f"{old_address}/32", "dev", "lo"])
        master3.run_or_fail(["ip", "route", "add", "192.168.100.0/24", "dev", "eth0", "src", old_address])
        simulation.remove_old("master1")
        simulation.add_new("master1")
        install_script(simulation, "master3")
        for verb in ("status", "on", "off"):
            run_reconnect(simulation, "master3", verb)
            assert "[address-still-present]" in simulation.apply("master3", "release", expect=3).text
            assert old_address in master3.run_or_fail(["ip", "-o", "address", "show", "dev", "lo"])


@pytest.mark.parametrize("name", ["3.6, IPv6"])
def test_off_keeps_an_old_address_on_lo_that_on_did_not_add(name: str, tmp_path: Path) -> None:
    """The host has its own address on lo and has already received its new address."""
    topology = TOPOLOGIES[name]
    scenario = make_scenario(tmp_path, topology.members, ca_pem())
    with SimulatedChange(scenario, "3.5", bits=topology.bits) as simulation:
        master1, old_address = simulation["master1"], scenario.members[0].old
        simulation.crash_all()
        master1.run_or_fail(["ip", "address", "add", old_address, "dev", "lo"])
        install_script(simulation, "master1")
        before = network_state_of(simulation, "master1")
        run_reconnect(simulation, "master1", "off")
        assert network_state_of(simulation, "master1") == before
        assert "reconnect is off here" in run_reconnect(simulation, "master1").out
        run_reconnect(simulation, "master1", "on")
        assert codes_of(run_reconnect(simulation, "master1", "off")) == ["address-kept"]
        assert network_state_of(simulation, "master1") == before


@pytest.mark.parametrize("name", ["3.5"])
def test_on_is_refused_in_a_rolling_change_until_an_old_address_is_lost(name: str, tmp_path: Path) -> None:
    topology = TOPOLOGIES[name]
    scenario = make_scenario(tmp_path, topology.members, ca_pem())
    with SimulatedChange(scenario, "3.5", bits=topology.bits) as simulation:
        names = [member.name for member in scenario.members]
        install_script(simulation, *names)
        assert_refused(simulation, "master1", "no-member-moved")
        simulation["master3"].down()
        simulation.add_new("master1")
        assert_refused(simulation, "master1", "no-address-lost")
        for host in ("master2", "master3"):
            simulation.add_new(host)
        for host in names:
            assert_refused(simulation, host, "no-address-lost")

        # The old address is removed too early. The hosts that have lost nothing come first.
        simulation.remove_old("master3")
        simulation["master3"].up()
        for host in names:
            run_reconnect(simulation, host, "on")
        simulation.lab.wait_healthy(60)
        run_reconnect(simulation, "master1", "on")


@pytest.mark.slow
def test_a_worker_is_refused_until_an_old_address_is_lost(tmp_path: Path) -> None:
    scenario = make_scenario(tmp_path, hosts(3, new=SAME_SUBNET), ca_pem())
    with SimulatedChange(
        scenario, "3.5", extra_hosts=[HostSpec("worker", addresses=("192.168.100.50/24",))]
    ) as simulation:
        install_script(simulation, "worker")
        simulation["master3"].down()
        simulation.add_new("master3")
        assert_refused(simulation, "worker", "no-address-lost")
        # Otherwise the kernel deletes the new address together with the first address of its subnet.
        simulation["master3"].sysctl("net.ipv4.conf.all.promote_secondaries", "1")
        simulation.remove_old("master3")
        for _ in range(2):
            run_reconnect(simulation, "worker", "on")
            assert scenario.members[2].old in simulation["worker"].run_or_fail(["ip", "route", "show", "proto", "148"])


def test_a_worker_that_has_the_old_address_of_a_member_is_refused(tmp_path: Path) -> None:
    scenario = make_scenario(tmp_path, hosts(1, new=SAME_SUBNET), ca_pem())
    with SimulatedChange(
        scenario, "3.5", extra_hosts=[HostSpec("worker", addresses=("192.168.100.50/24",))]
    ) as simulation:
        install_script(simulation, "worker", "master1")
        simulation.crash_all()
        reused_address = scenario.members[0].old
        simulation["worker"].add_address(f"{reused_address}/24")
        assert reused_address in assert_refused(simulation, "worker", "address-conflict").err
        assert codes_of(run_reconnect(simulation, "worker", expect=3)) == ["address-conflict"]
        run_reconnect(simulation, "worker", "off")

        # The member gets yet another address while reconnect is on.
        run_reconnect(simulation, "master1", "on")
        simulation["master1"].remove_address(f"{scenario.members[0].new}/24")
        simulation["master1"].add_address("192.168.100.60/24")
        assert_refused(simulation, "master1", "address-changed-again")
        run_reconnect(simulation, "master1", "off")


def test_on_works_if_another_machine_has_the_only_lost_address(tmp_path: Path) -> None:
    """Both addresses of master3 respond, as they do in a rolling change, but from two machines."""
    scenario = make_scenario(tmp_path, hosts(3, new=SAME_SUBNET), ca_pem())
    with SimulatedChange(
        scenario, "3.5", extra_hosts=[HostSpec("other-machine", addresses=("192.168.100.50/24",))]
    ) as simulation:
        names = [member.name for member in scenario.members]
        install_script(simulation, *names)
        simulation["master3"].kill_etcd()
        simulation.remove_old("master3")
        simulation.add_new("master3")
        simulation["other-machine"].add_address(f"{scenario.members[2].old}/24")
        for name in names:
            assert "not-checked" not in codes_of(run_reconnect(simulation, name, "on"))
        simulation.lab.wait_healthy(60)


def test_an_inconclusive_check_behind_a_router_blocks_only_a_rolling_change(tmp_path: Path) -> None:
    """MAC addresses cannot show whether the two addresses of master3 belong to one machine."""
    scenario = make_scenario(tmp_path, hosts(3), ca_pem())
    with SimulatedChange(scenario, "3.5", **across_router(hosts(3))) as simulation:  # type: ignore[arg-type]
        install_script(simulation, "master1")
        simulation["master3"].down()
        simulation.add_new("master3")
        simulation["master3"].sysctl("net.ipv4.conf.all.rp_filter", "2")
        assert "not-checked" in codes_of(run_reconnect(simulation, "master1", "on"))
        run_reconnect(simulation, "master1", "off")
        simulation.add_new("master1")
        assert_refused(simulation, "master1", "no-address-lost")


def test_a_route_keeps_its_ipv6_next_hop(tmp_path: Path) -> None:
    """Unnumbered BGP installs such routes."""
    scenario = make_scenario(tmp_path, hosts(3), ca_pem())
    with SimulatedChange(scenario, "3.5") as simulation:
        master1, peer = simulation["master1"], scenario.members[1]
        simulation.crash_all()
        simulation["master2"].run_or_fail(["ip", "address", "add", "fe80::1/64", "dev", "eth0", "nodad"])
        master1.run_or_fail(["ip", "route", "add", peer.new, "via", "inet6", "fe80::1", "dev", "eth0"])
        install_script(simulation, "master1")
        run_reconnect(simulation, "master1", "on")
        assert " via inet6 fe80::1 dev eth0 " in master1.run_or_fail(["ip", "route", "show", peer.old, "proto", "148"])


def test_a_killed_run_can_be_completed_or_undone(tmp_path: Path) -> None:
    """Kill `on` and `off` after each command. The next `on` or `off` must reach its usual state."""
    scenario = make_scenario(tmp_path, hosts(3), ca_pem())
    text = render_script(scenario)
    with SimulatedChange(scenario, "3.5") as simulation:
        simulation.crash_all()
        master1 = simulation["master1"]
        install_script(simulation, "master1")
        expected = {"off": network_state_of(simulation, "master1")}
        run_reconnect(simulation, "master1", "on")
        expected["on"] = network_state_of(simulation, "master1")
        for initial_verb, verb, next_verb in (("off", "on", "on"), ("off", "on", "off"), ("on", "off", "off")):
            kill_point, was_killed = 0, True
            while was_killed:
                kill_point += 1
                run_reconnect(simulation, "master1", initial_verb)
                killing_function = (
                    f"printed_count=0\nprint_command() {{ ((++printed_count <= {kill_point})) || kill -9 $$;"
                )
                master1.write_text("/root/cut.sh", replace_once(text, "print_command() {", killing_function))
                was_killed = master1.run(["bash", "/root/cut.sh", verb], timeout=60).exit == 137
                case = f"{verb} killed after {kill_point} commands, then {next_verb}"
                if network_state_of(simulation, "master1") != expected["off"]:
                    routes = master1.run_or_fail(["ip", "route", "show", "proto", "148"])
                    tables = master1.run_or_fail(["nft", "list tables"])
                    assert routes or "etcd_renumber" in tables, f"runbook.sh would not detect the partial state: {case}"
                run_reconnect(simulation, "master1", next_verb)
                assert network_state_of(simulation, "master1") == expected[next_verb], case
            assert kill_point >= 3


@pytest.mark.slow
def test_an_etcd_that_clients_reach_only_on_loopback_is_reconnected(tmp_path: Path) -> None:
    """Some installers let etcd listen for clients only on loopback."""
    members = hosts(3)
    facts = {member.name: manifests(member, members, version="3.5") for member in members}
    for member in members:
        both_urls, loopback_url = f"https://127.0.0.1:2379,https://{member.old}:2379", "https://127.0.0.1:2379"
        assert both_urls in facts[member.name]["etcd.yaml"]
        facts[member.name]["etcd.yaml"] = facts[member.name]["etcd.yaml"].replace(both_urls, loopback_url)
    scenario = make_scenario(tmp_path, members, ca_pem())
    scenario.facts = facts  # The cluster bootstraps from these files.
    with SimulatedChange(scenario, "3.5") as simulation:
        simulation.crash_all()
        for name in (member.name for member in members):
            install_script(simulation, name)
            run_reconnect(simulation, name, "on")
        simulation.lab.wait_healthy(60)
        assert simulation["master2"].etcdctl("put", "again", "there").exit == 0


def test_an_unmet_precondition_is_reported_and_nothing_is_changed(tmp_path: Path) -> None:
    scenario = make_scenario(tmp_path, hosts(3), ca_pem())
    with SimulatedChange(scenario, "3.5") as simulation:
        master1 = simulation["master1"]
        install_script(simulation, "master1")
        assert codes_of(run_reconnect(simulation, "master1", "up", expect=2)) == ["unknown-verb"]
        for name in ("master2", "master3"):
            simulation[name].down()
        simulation.remove_old("master1")
        simulation.add_new("master1")
        result = assert_refused(simulation, "master1", "no-majority")
        assert codes_of(result).count("member-unreachable") == 2 and "192.168.110.11" in result.err
        master1.add_address("192.168.100.12/24")
        assert_refused(simulation, "master1", "address-conflict")
        master1.remove_address("192.168.100.12/24")
        master1.remove_address("192.168.110.10/24")
        master1.add_address("192.168.120.10/24")
        assert "192.168.120.10/24" in assert_refused(simulation, "master1", "unknown-host").err
        assert master1.run_or_fail(["ip", "route", "show", "proto", "148"]) == ""
