"""Change folders for external etcd: the members run only etcd, and the API servers run on other hosts."""

from __future__ import annotations

from pathlib import Path

from harness.scenario import Host, Scenario, bracketed, hosts, manifests, render_scenario

ADDRESS = "192.168.100.{}"


def members(count: int = 3) -> list[Host]:
    """Return etcd members, starting with etcd1 on 192.168.100.10."""
    return [Host(h.name.replace("master", "etcd"), h.old, h.new) for h in hosts(count)]


def etcd_only_facts(etcd_members: list[Host], version: str = "") -> dict[str, dict[str, str]]:
    """Return the manifests of each member: etcd.yaml and no other static pod."""
    return {h.name: {"etcd.yaml": manifests(h, etcd_members, version=version)["etcd.yaml"]} for h in etcd_members}


def apiserver_manifest(name: str, address: str, etcd_members: list[Host]) -> str:
    """Return kube-apiserver.yaml as `kubeadm init` writes it with etcd.external."""
    text = manifests(Host(name, address, address), etcd_members)["kube-apiserver.yaml"]
    servers = ",".join(f"https://{bracketed(h.old)}:2379" for h in etcd_members)
    return text.replace("--etcd-servers=https://127.0.0.1:2379", f"--etcd-servers={servers}")


def apiserver_hosts(count: int = 2) -> list[tuple[str, str]]:
    """Return API server hosts, starting with master1 on 192.168.100.30."""
    return [(f"master{n + 1}", ADDRESS.format(30 + n)) for n in range(count)]


def external_etcd_scenario(
    tmp: Path, ca_pem: str = "", count: int = 3, masters: int = 2, **mapping: object
) -> Scenario:
    """Write the facts and the mapping below `tmp`, then validate and render them."""
    etcd_members = members(count)
    for name, address in apiserver_hosts(masters):
        folder = tmp / "facts" / name / "manifests"
        folder.mkdir(parents=True, exist_ok=True)
        (folder / "kube-apiserver.yaml").write_text(apiserver_manifest(name, address, etcd_members), encoding="utf-8")
    entries = [{"name": name, "address": address} for name, address in apiserver_hosts(masters)]
    return render_scenario(
        tmp, etcd_members, etcd_only_facts(etcd_members), ca_pem, **({"apiservers": entries} | mapping)
    )
