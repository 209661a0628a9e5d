"""Follows README.md from `collect` to `report` on three hosts, and checks that no secret leaves them."""

from __future__ import annotations

import re
from collections.abc import Callable
from pathlib import Path

from etcd_renumber.model.host_facts import parse_host_facts
from harness.scenario import hosts
from tests.support.ssh import ADMIN

CANARY = "canary-7c1f"
PLANT_SCRIPT = rf"""
for file in $(grep -rlE 'PRIVATE KEY|client-key-data|token:' /etc/kubernetes /var/lib/kubelet/pki); do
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


def follow_readme(lab, operator: Callable[..., str], address_command: str, tmp: Path, *commands: str) -> None:
    """Make the change as README.md describes.

    `operator` runs a command in `tmp`, with ssh access to the hosts, and returns its output.
    """
    secrets = [CANARY]
    for host in hosts(3):
        lab[host.name].write_text(f"/home/{ADMIN}/.bashrc", "echo Welcome\n")
        lab[host.name].write_text("/etc/keepalived/keepalived.conf", KEEPALIVED)
        secrets += re.findall(
            r"PRIVATE KEY-----\n.*\n(.{40})", lab[host.name].run_or_fail(["bash", "-c", PLANT_SCRIPT])
        )
    operator("etcd-renumber", "collect", "prod", *(f"--host={ADMIN}@{host.old}" for host in hosts(3)))
    collected = "".join(path.read_text() for path in (tmp / "prod").rglob("*") if path.is_file())
    assert len(secrets) > 12 and not [secret for secret in secrets if secret in collected]
    host_text = (tmp / "prod/facts/master2/host.txt").read_text()
    print(host_text)
    host_facts = parse_host_facts(host_text)
    assert host_facts.members == tuple((host.name, f"https://{host.old}:2380") for host in hosts(3))
    assert [address for address, _ in host_facts.virtual] == ["192.168.110.100/24", "2001:db8::1"]
    assert (
        host_facts.reached == "192.168.100.11"
        and host_facts.etcd.startswith("3.")
        and host_facts.servers
        and host_facts.data
    )
    assert re.search(r"certificate\t.*peer.crt\t.*192.168.100.11", host_text) and "route\t192.168.100.0/24" in host_text

    mapping = tmp / "prod/mapping.yaml"
    text = re.sub(r"(\d+), new: ", r"\1, new: 192.168.110.\1", mapping.read_text())
    text += "reason: a new subnet\nwindow: now\nnotes: none\ncontacts: {operator: Cem, decides: Ann, on_call: Ben}\n"
    mapping.write_text(text.replace("\nchange: ", "\nchange: CHG-7") + f"address_command: {address_command}\n")
    assert "warning" not in operator("etcd-renumber", "render", "prod")
    for command in commands:
        operator("etcd-renumber", command, "out/prod")
    operator("bash", "out/prod/run.sh", "apply", "--yes", "--wait", "120", "--confirm", "check-balancers")
    operator("etcd-renumber", "report", "out/prod")
