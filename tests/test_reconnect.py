"""Every address has changed and nobody leads: reconnect.sh makes the old ones work again, on real etcd, and changes no file."""

from __future__ import annotations

import re
import subprocess
from pathlib import Path

import pytest
import yaml
from typer.testing import CliRunner

from etcd_renumber.change_folder.rendering.reconnect import reconnect_script
from etcd_renumber.cli.main import app
from etcd_renumber.inputs.mapping import load_mapping
from etcd_renumber_rehearsal.testbed.host_spec import HostSpec
from etcd_renumber_rehearsal.testbed.process import Ran
from tests.networks import NO_NFT, STAYS, V6, Shape, across, management, tracked, without
from tests.rig import BROKEN, Rig, ca_pem
from tests.scenario import hosts, manifests, scenario
from tests.test_shapes import SAME_SUBNET

SHAPES = {
    "3.5": Shape("3.5"),
    "3.6, IPv6": Shape("3.6", V6, bits=64),
}
MORE = {
    "3.3, iptables alone": Shape("3.3", before=(NO_NFT, tracked)),
    "3.4, a router between the hosts": Shape("3.4", rig=across(hosts(3))),
    "3.7, one host that has not changed, in one subnet": Shape("3.7", hosts(3, new=SAME_SUBNET), keeps="master3"),
    "IPv6 and iptables": Shape("3.5", V6, (NO_NFT, tracked), bits=64),
    "a default route elsewhere": Shape("3.5", rig=management(hosts(3))),
    "five members": Shape("3.5", hosts(5)),
    "a member that stays": Shape("3.5", [*hosts(2, new=SAME_SUBNET), STAYS]),
}


def script(rig: Rig, host: str, *words: str, expect: int = 0) -> Ran:
    ran = rig[host].run(["bash", "/root/reconnect.sh", *words], timeout=120)
    assert ran.exit == expect and not BROKEN.search(ran.text), ran.text
    return ran


def patient(text: str) -> str:
    """The script for a machine that is busy with other tests."""
    return text.replace("{1..25}", "{1..250}").replace("read -rt 0.3", "read -rt 1.2")


def sums(rig: Rig, host: str) -> str:
    return rig[host].must(["bash", "-c", "find /etc/kubernetes /var/lib/kubelet -type f -exec sha256sum {} + | sort"])


def reconnected(tmp: Path, shape: Shape) -> None:
    made = scenario(tmp, shape.members, ca_pem())
    names = [m.name for m in made.members]
    with Rig(made, shape.version, bits=shape.bits, **shape.rig) as rig:  # type: ignore[arg-type]
        for prepare in shape.before:
            prepare(rig)
        assert rig["master1"].etcdctl("put", "kept", "whole").exit == 0
        before, files = rig.members("master1"), {name: sums(rig, name) for name in names}
        rig.everybody_crashes(shape.keeps)
        text = reconnect_script(made.change.cluster.mapping)
        for name in names:
            rig[name].write_text("/root/reconnect.sh", text)
            script(rig, name, "on")
        rig.bed.wait_healthy(60)
        for name in names:
            assert rig[name].etcdctl("get", "kept").out.split() == ["kept", "whole"]
            assert rig[name].etcdctl("put", f"by {name}", "new").exit == 0
            assert "reconnect is on here" in script(rig, name).out
        assert rig.members("master1") == before
        if not shape.rig and ":" not in made.members[0].old:
            a_service_leads_to_an_old_address(rig)
        first = names[0]
        rules = [line for line in script(rig, first, "again").out.splitlines() if " -D " not in line]
        assert made.members[1].new in "".join(rules), "calls to the others are still translated"
        assert "# ss -K" in script(rig, first, "off").out
        assert rig[first].run(["bash", "-c", "ip -4 route show proto 148; ip -6 route show proto 148"]).out == ""
        script(rig, first, "on")
        script(rig, first, "on")
        rig.bed.wait_healthy(60)
        assert {name: sums(rig, name) for name in names} == files


def a_service_leads_to_an_old_address(rig: Rig) -> None:
    """kube-proxy translates a Service, and the kernel translates a connection once: the route alone must lead there."""
    rule = f"-d 10.96.0.1 -p tcp --dport 443 -j DNAT --to-destination {rig.member('master2').old}:2379"
    rig["master1"].must(["/usr/sbin/iptables", "-w", "-t", "nat", "-A", "OUTPUT", *rule.split()])
    rig["master1"].must(["ip", "route", "add", "10.96.0.1/32", "dev", "eth0"])
    rig["master1"].must(["timeout", "5", "bash", "-c", "exec 3<>/dev/tcp/10.96.0.1/443"])


@pytest.mark.full
@pytest.mark.parametrize("name", SHAPES)
def test_a_dead_cluster_answers_again_with(name: str, tmp_path: Path) -> None:
    reconnected(tmp_path, SHAPES[name])


@pytest.mark.chaos
@pytest.mark.parametrize("name", MORE)
def test_a_dead_cluster_answers_again_too_with(name: str, tmp_path: Path) -> None:
    reconnected(tmp_path, MORE[name])


@pytest.mark.chaos
@pytest.mark.full
def test_a_bridge_makes_the_new_addresses_last(tmp_path: Path) -> None:
    """Writes of the time between are kept."""
    made = scenario(tmp_path, hosts(3), ca_pem(), "3.5", method="bridge")
    with Rig(made, "3.5", wide=True) as rig:
        rig.everybody_crashes()
        names = [m.name for m in made.members]
        for name in names:
            rig[name].write_text("/root/reconnect.sh", reconnect_script(made.change.cluster.mapping))
            script(rig, name, "on")
        rig.bed.wait_healthy(60)
        assert rig["master2"].etcdctl("put", "between", "kept").exit == 0
        rig.follow_the_order()
        assert {n: m[1:] for n, m in rig.members("master1").items()} == rig.urls("new")
        assert rig["master1"].etcdctl("get", "between").out.split() == ["between", "kept"]


@pytest.mark.full
def test_nothing_keeps_etcd_waiting(tmp_path: Path) -> None:
    """Neither an API that kubelet calls in vain, nor the etcd of the next host. An API that has its etcd stays."""
    made = scenario(tmp_path, hosts(3), ca_pem())
    with Rig(made, "3.5") as rig:
        rig.everybody_crashes()
        one = rig["master1"]
        one.stop_kubelet()
        one.must(["cp", "/usr/bin/sleep", "/root/kube-apiserver"])
        waiting = one.start(["/root/kube-apiserver", "100"])
        one.write_text("/root/reconnect.sh", patient(reconnect_script(made.change.cluster.mapping)))
        assert "master1 on 192.168.100.10: etcd open" in script(rig, "master1", "on").out
        assert waiting.wait(5).exit in (137, -9)
        assert "kill" not in script(rig, "master1", "on").out
        one.write_text(
            "/usr/local/sbin/systemctl", "#!/bin/sh\n[ $1 = is-active ] && echo active || echo disabled\n", 0o755
        )
        assert re.findall("restart --no-block (.*)", script(rig, "master1", "on").out) == ["kubelet"]


@pytest.mark.full
def test_an_api_is_open_only_when_it_answers_and_is_waited_for_only_with_a_majority(tmp_path: Path) -> None:
    """As a kube-apiserver that starts, this one takes three calls without a word."""
    late = '#!/bin/sh\necho >>/root/calls\n[ "$(wc -l </root/calls)" -gt 3 ] && echo HTTP/1.0 400 || sleep 9\n'
    made = scenario(tmp_path, hosts(3), ca_pem())
    text = patient(reconnect_script(made.change.cluster.mapping)).replace("API_PORT=6443", "API_PORT=16443")
    with Rig(made, "3.5") as rig:
        rig.everybody_crashes()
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


@pytest.mark.full
def test_a_command_that_fails_ends_every_verb(tmp_path: Path) -> None:
    made = scenario(tmp_path, hosts(1), ca_pem())
    with Rig(made, "3.5") as rig:
        rig.everybody_crashes()
        rig["master1"].write_text("/root/reconnect.sh", reconnect_script(made.change.cluster.mapping))
        script(rig, "master1", "on")
        without("iptables")(rig)
        rig["master1"].write_text("/usr/local/sbin/nft", '#!/bin/sh\n[ "$1" = list ]\n', 0o755)
        for verb in ("on", "again", "off"):
            script(rig, "master1", verb, expect=1)


@pytest.mark.full
def test_another_machine_that_has_an_old_address_by_now_does_not_notice(tmp_path: Path) -> None:
    """Whoever calls that address reaches the other machine, and members reach each other."""
    made = scenario(tmp_path, hosts(3, new=SAME_SUBNET), ca_pem())
    extra = [HostSpec(name, addresses=(f"192.168.100.{n}/24",)) for name, n in (("stranger", 50), ("caller", 60))]
    with Rig(made, "3.5", extra=extra) as rig:
        rig.everybody_crashes()
        stranger, caller, taken = rig["stranger"], rig["caller"], made.members[0].old
        stranger.add_address(f"{taken}/24")
        for name in (m.name for m in made.members):
            rig[name].write_text("/root/reconnect.sh", reconnect_script(made.change.cluster.mapping))
            script(rig, name, "on")
        rig.bed.wait_healthy(60)
        assert "refused" in caller.run(["bash", "-c", f"exec 3<>/dev/tcp/{taken}/2379"]).text
        mac = stranger.must(["cat", "/sys/class/net/eth0/address"]).strip()
        assert f"lladdr {mac}" in caller.must(["ip", "neigh", "show", taken])


@pytest.mark.full
def test_a_host_whose_own_address_is_on_lo_keeps_it(tmp_path: Path) -> None:
    """As where BGP leads to each host: only what `on` has put there is taken away."""
    made = scenario(tmp_path, hosts(3, new=SAME_SUBNET), ca_pem())
    with Rig(made, "3.5") as rig:
        three, own = rig["master3"], made.members[2].old
        three.remove_address(f"{own}/24")
        three.must(["ip", "address", "add", f"{own}/32", "dev", "lo"])
        three.must(["ip", "route", "add", "192.168.100.0/24", "dev", "eth0", "src", own])
        assert f"{own} is still on this host" in rig.apply("master3", "release", expect=3).text
        rig.remove_old("master1")
        rig.add_new("master1")
        three.write_text("/root/reconnect.sh", reconnect_script(made.change.cluster.mapping))
        for verb in ("on", "off"):
            script(rig, "master3", verb)
            assert own in three.must(["ip", "-o", "address", "show", "dev", "lo"])


@pytest.mark.full
def test_ended_after_any_of_its_commands_it_is_run_again(tmp_path: Path) -> None:
    """`on` and `off`, each to the same end as if nobody had ended them."""
    made = scenario(tmp_path, hosts(3), ca_pem())
    text = reconnect_script(made.change.cluster.mapping)
    seen = "nft list ruleset; ip route show proto 148; ip -o address show dev lo"
    with Rig(made, "3.5") as rig:
        rig.everybody_crashes()
        one = rig["master1"]
        one.write_text("/root/reconnect.sh", text)
        ends = {"off": "", "on": ""}
        for verb in ends:
            script(rig, "master1", verb)
            ends[verb] = one.must(["bash", "-c", seen])
        for verb, before in (("on", "off"), ("off", "on")):
            after, ended = 0, True
            while ended:
                after += 1
                script(rig, "master1", before)
                cut = text.replace("run() {", f"run() {{ ((++ran <= {after})) || kill -9 $$;", 1)
                one.write_text("/root/cut.sh", cut.replace("\nhost=''", "\nran=0 host=''", 1))
                ended = one.run(["bash", "/root/cut.sh", verb], timeout=60).exit == 137
                script(rig, "master1", verb)
                assert one.must(["bash", "-c", seen]) == ends[verb], f"{verb}, ended after {after} commands"
            assert after >= 3


@pytest.mark.chaos
def test_an_etcd_that_clients_reach_on_loopback_alone(tmp_path: Path) -> None:
    """As k0s starts it."""
    members = hosts(3)
    texts = {m.name: manifests(m, members, version="3.5") for m in members}
    for m in members:
        both, one = f"https://127.0.0.1:2379,https://{m.old}:2379", "https://127.0.0.1:2379"
        assert both in texts[m.name]["etcd.yaml"]
        texts[m.name]["etcd.yaml"] = texts[m.name]["etcd.yaml"].replace(both, one)
    made = scenario(tmp_path, members, ca_pem())
    made.facts = texts  # with them the cluster is founded
    with Rig(made, "3.5") as rig:
        rig.everybody_crashes()
        for name in (m.name for m in members):
            rig[name].write_text("/root/reconnect.sh", reconnect_script(made.change.cluster.mapping))
            script(rig, name, "on")
        rig.bed.wait_healthy(60)
        assert rig["master2"].etcdctl("put", "again", "there").exit == 0


@pytest.mark.full
def test_where_it_cannot_work_it_says_why_and_changes_nothing(tmp_path: Path) -> None:
    made = scenario(tmp_path, hosts(3), ca_pem())
    with Rig(made, "3.5") as rig:
        one = rig["master1"]
        one.write_text("/root/reconnect.sh", reconnect_script(made.change.cluster.mapping))
        assert "reconnect.sh --help" in script(rig, "master1", "up", expect=2).err
        for name in ("master2", "master3"):
            rig[name].down()
        rig.remove_old("master1")
        rig.add_new("master1")
        ran = script(rig, "master1", "on", expect=3)
        assert "nobody answers on 192.168.110.11, the new address of master2" in ran.out
        assert (
            "1 of 3 members answer, or refuse a call, on port 2380 or 6443: etcd needs more than half of them"
            in ran.err
        )
        one.add_address("192.168.100.12/24")
        assert "the old address of master3, is on this host" in script(rig, "master1", "on", expect=3).err
        one.remove_address("192.168.100.12/24")
        one.remove_address("192.168.110.10/24")
        one.add_address("192.168.120.10/24")
        assert "no address of a member: 192.168.120.10/24" in script(rig, "master1", "on", expect=3).err
        assert one.must(["ip", "route", "show", "proto", "148"]) == ""


def mapping(tmp_path: Path, *members: dict[str, object]) -> Path:
    path = tmp_path / "mapping.yaml"
    path.write_text(yaml.safe_dump({"cluster": "prod", "change": "CHG-1", "members": list(members)}))
    return path


@pytest.mark.quick
def test_it_is_written_from_names_and_addresses_alone_and_short_enough_to_be_read(tmp_path: Path) -> None:
    rows = [{"name": f"m{n}", "old": f"10.0.0.{n}", "new": f"10.0.1.{n}"} for n in (1, 2, 3)]
    out = tmp_path / "r.sh"
    ran = CliRunner().invoke(app, ["reconnect", str(mapping(tmp_path, *rows)), "-o", str(out), "--peer-port", "12380"])
    assert ran.exit_code == 0 and "sudo bash r.sh on" in ran.output, ran.output
    text = out.read_text()
    assert len(text.splitlines()) <= 110 and "'m2 10.0.0.2 10.0.1.2'" in text and "PORTS=2379,12380" in text
    assert subprocess.run(["bash", "-n", out], check=False).returncode == 0


@pytest.mark.quick
def test_what_cannot_be_reconnected_is_said_at_once(tmp_path: Path) -> None:
    rows = [{"name": "a", "old": "10.0.0.1", "new": "10.0.0.2"}, {"name": "b", "old": "10.0.0.2", "new": "10.0.0.3"}]
    with pytest.raises(Exception, match=r"10\.0\.0\.2 of a is the old address of b"):
        reconnect_script(load_mapping(mapping(tmp_path, *rows)))
    with pytest.raises(Exception, match="no member has a new address"):
        reconnect_script(load_mapping(mapping(tmp_path, {"name": "a", "old": "10.0.0.1", "stays": True})))
