"""README's change through a real sshd, with no file edited but the mapping; and what collect.sh takes from real hosts."""

from __future__ import annotations

import re
from collections.abc import Callable
from functools import partial
from pathlib import Path

import pytest

from etcd_renumber.inputs.collect import flags_of_etcd, unpacked
from etcd_renumber.inputs.collect_script import script
from etcd_renumber.model.about_host import about_host
from harness.scenario import hosts, rendered, scenario
from harness.simulated_change import Rig, ca_pem
from tests.support import unit_shapes
from tests.support.ssh import ADMIN, AS_ROOT, JUMP, at_desk, serve, ssh_config

pytestmark = AS_ROOT
CANARY = "canary-7c1f"
PLANT = rf"""for file in $(grep -rlE 'PRIVATE KEY|client-key-data|token:' /etc/kubernetes /var/lib/kubelet/pki); do
  printf '\n# {CANARY}\n' >>"$file" && cat "$file"
done"""
KEEPALIVED = """vrrp_instance api {
  virtual_ipaddress
  {
    192.168.110.100/24 dev eth0
    ! 192.168.100.100
  }
  unicast_peer {
    192.168.100.99
  }
  virtual_ipaddress_excluded { 2001:db8::1 } authentication { auth_pass CANARY }
}
""".replace("CANARY", CANARY)
HOOK = """#!/bin/sh
case $2 in
  add) ssh "admin@$3" "sudo -n ip address add $4/24 dev eth0" ;;
  remove) ssh -o "HostKeyAlias=$3" "admin@$4" "sudo -n ip address del $3/24 dev eth0
    sudo -n ip route replace ${3%.*}.0/24 dev eth0" ;;
esac
"""


def as_readme_says(bed, operator: Callable[..., str], address_command: str, tmp: Path, *commands: str) -> None:
    """`operator` runs a command in `tmp`, with ssh access to the hosts, and returns its output."""
    secrets = [CANARY]
    for host in hosts(3):
        bed[host.name].write_text(f"/home/{ADMIN}/.bashrc", "echo Welcome\n")
        bed[host.name].write_text("/etc/keepalived/keepalived.conf", KEEPALIVED)
        secrets += re.findall(r"PRIVATE KEY-----\n.*\n(.{40})", bed[host.name].run_or_fail(["bash", "-c", PLANT]))
    operator("etcd-renumber", "collect", "prod", *(f"--host={ADMIN}@{host.old}" for host in hosts(3)))
    brought = "".join(path.read_text() for path in (tmp / "prod").rglob("*") if path.is_file())
    assert len(secrets) > 12 and not [secret for secret in secrets if secret in brought]
    said = (tmp / "prod/facts/master2/host.txt").read_text()
    print(said)
    about = about_host(said)
    assert about.members == tuple((host.name, f"https://{host.old}:2380") for host in hosts(3))
    assert [address for address, _ in about.virtual] == ["192.168.110.100/24", "2001:db8::1"]
    assert about.reached == "192.168.100.11" and about.etcd.startswith("3.") and about.servers and about.data
    assert re.search(r"certificate\t.*peer.crt\t.*192.168.100.11", said) and "route\t192.168.100.0/24" in said

    mapping = tmp / "prod/mapping.yaml"
    text = re.sub(r"(\d+), new: ", r"\1, new: 192.168.110.\1", mapping.read_text())
    mapping.write_text(text.replace("\nchange: ", "\nchange: CHG-7") + f"address_command: {address_command}\n")
    assert "warning" not in operator("etcd-renumber", "render", "prod")
    for command in commands:
        operator("etcd-renumber", command, "out/prod")
    operator("bash", "out/prod/run.sh", "apply", "--yes", "--wait", "120", "--confirm", "check-balancers")
    operator("etcd-renumber", "report", "out/prod")


@pytest.mark.slow
def test_three_hosts_from_collect_to_the_report(tmp_path: Path) -> None:
    with Rig(scenario(tmp_path / "bed", hosts(3), ca_pem(), "3.5"), "3.5", extra=[JUMP], wide=True) as rig:
        (keys := tmp_path / "keys").mkdir()
        for host in hosts(3):
            serve(rig[host.name], keys)
        config = ssh_config(keys, {host.old: host.name for host in hosts(3)})
        (tmp_path / "hook").write_text(HOOK)
        as_readme_says(rig, partial(at_desk, rig["jump"], config), f"sh {tmp_path}/hook", tmp_path, "review")
        assert {name: m[1:] for name, m in rig.members("master1").items()} == rig.urls("new")
        rig["master2"].write_text("/etc/sudoers", "root ALL=(ALL) ALL\n", 0o440)
        rig["master3"].write_text("/etc/kubernetes/manifests/x.yml", "users:\n- user:\n    token: abc\n")
        said = at_desk(rig["jump"], tmp_path / "keys/config", "etcd-renumber", "collect", "prod", expect=1)
        assert "facts/master1: 6 files" in said, "on its new address, by the host key of its old one"
        assert re.search("facts of master2: .*(sudo|reported)", said)
        assert re.search(r"x\.yml .*\[secret-found\]", said)


@pytest.mark.parametrize("shape", unit_shapes.SHAPES)
def test_a_unit_that_is_down_sends_its_files(shape: str, tmp_path: Path) -> None:
    facts = unit_shapes.facts(unit_shapes.SHAPES[shape], hosts(1)[0], hosts(1))
    made = rendered(tmp_path, hosts(1), {"master1": facts}, ca_pem())
    with Rig(made, "3.5") as rig:
        host = rig["master1"]
        host.stop_unit()
        assert host.run(["bash", "-c", "bash -s >/root/sent.tar"], stdin=script()).exit == 0
        files = unpacked(host.path("/root/sent.tar").read_bytes(), "master1", "")
    assert flags_of_etcd(files)["name"] == "master1" and files.pop("pki/etcd/ca.crt").decode() == ca_pem()
    assert about_host(files.pop("host.txt").decode()).has_ca_key
    assert {Path(path).name: text.decode() for path, text in files.items()} == facts
