"""collect.sh on hosts of plain files: which files it finds, and that no secret leaves the host."""

from __future__ import annotations

from dataclasses import replace
from hashlib import sha256
from ipaddress import ip_address
from pathlib import Path

import pytest

from etcd_renumber.model.cluster_facts import ApiNode, ClusterFacts, DaemonSet, KubeProxy, PodOnNode
from etcd_renumber.model.host_facts import HostFacts, parse_host_facts
from etcd_renumber.model.node_state import NodeState
from tests.support import cluster_facts
from tests.support.cluster_facts import HAPROXY, KEEPALIVED, MEMBERS, NETPLAN, NODES, VIP, facts
from tests.support.fake_control_plane_node import KUBECTL, MANIFESTS, SECRET, control_plane_node
from tests.support.fake_host import FakeHost

OWN = "192.168.100.20"
NETWORKD_STATE = "/run/systemd/netif/links/2"


@pytest.fixture
def host(tmp_path: Path) -> FakeHost:
    return FakeHost(tmp_path)


def lines_by_file(host_facts: HostFacts) -> dict[tuple[str, str], tuple[str, ...]]:
    return {(file.kind, file.path): file.lines for file in host_facts.files}


def comparable(host_facts: HostFacts) -> HostFacts:
    """Remove the values that vary, and the facts for a recovery, which tests/support/moved_cluster.py models."""
    cluster = replace(host_facts.cluster, cluster_info_server=None, connected_nodes=None)
    files = sorted((replace(file, sha256="") for file in host_facts.files), key=lambda file: file.path)
    return replace(
        host_facts, collected=None, files=tuple(files), has_ca_key=True, free=0, cluster=cluster, state=NodeState()
    )


def test_the_fixture_has_the_facts_that_the_script_prints(tmp_path: Path) -> None:
    host = control_plane_node(tmp_path)
    address = MEMBERS["master2"]
    host.write("/etc/kubernetes/kubelet.conf", f"    server: https://{address}:6443\n")
    host.write("/etc/cni/net.d/10-flannel.conflist", '{"name": "cbr0", "plugins": [{"type": "flannel"}]}')
    host.write("/etc/hosts", "127.0.0.1 localhost\n" + "".join(f"{old}\t{name}\n" for name, old in NODES.items()))
    host.write(NETWORKD_STATE, "ADMIN_STATE=configured\nNETWORK_FILE=/run/systemd/network/10-netplan-eth0.network\n")
    host.write(NETPLAN, f"    eth0:\n      addresses:\n      - {address}/24\n      routes:\n      - to: default\n"
               "        via: 192.168.100.1\n")  # fmt: skip
    host.write(HAPROXY, "  bind *:8443\n" + "".join(f"  server {n} {old}:6443 check\n" for n, old in MEMBERS.items()))
    host.write(
        KEEPALIVED, f"vrrp_instance api {{\n  virtual_router_id 51\n  virtual_ipaddress {{\n    {VIP}\n  }}\n}}\n"
    )
    members = (f'{{"id":1,"peerURLs":["https://{old}:2380"],"name":"{name}"}}' for name, old in MEMBERS.items())
    host.write("/run/members.json", ",".join(members))
    host.start("haproxy", "haproxy", "-Ws", "-f", HAPROXY, "-p", "/run/haproxy.pid")
    host.start("keepalived", "keepalived", "--dont-fork")
    host.start("kube-proxy", "kube-proxy")
    host.start("etcd", "etcd")
    host_facts = host.host_facts()
    assert comparable(host_facts) == comparable(parse_host_facts(cluster_facts.host_text("master2")))
    assert all(file.sha256 == sha256(host.path(file.path).read_bytes()).hexdigest() for file in host_facts.files)


def test_a_worker_sends_only_host_txt_and_does_not_query_the_api(host: FakeHost) -> None:
    host.write(f"{MANIFESTS}/agent.yaml", f"    token: {SECRET}\n")
    host.write("/etc/kubernetes/admin.conf", "")
    host.program("kubectl", KUBECTL)
    host.write("/etc/kubernetes/kubelet.conf", "    server: https://api.example.com:6443\n")
    host.write("/var/lib/kubelet/config.yaml", "address: 192.168.100.20\nserverTLSBootstrap: true\n")
    flags = ["--node-ip=10.0.0.1", "--node-ip", f"{OWN},2001:db8::20", "--cloud-provider=external"]
    host.start("kubelet", "kubelet", *flags, "--hostname-override=Node-7")
    files = host.collect()
    host_facts = parse_host_facts(files["host.txt"].decode())
    assert list(files) == ["host.txt"] and not host.path("/run/queries").exists()
    assert (host_facts.role, host_facts.node_name, host_facts.cloud_provider) == ("worker", "node-7", "external")
    assert host_facts.node_ips == (ip_address(OWN), ip_address("2001:db8::20")) and not host_facts.lacks_node_ip
    assert host_facts.server_tls_bootstrap and host_facts.kubelet_address == ip_address(OWN)
    assert host_facts.server_names == (("api.example.com", (ip_address(OWN),)),)


# Each line of a file, and what the facts contain of it.
REDACTED = {
    f"server {SECRET} 192.0.2.1:6443 check ssl crt /{SECRET}.pem # {SECRET}": "server ... 192.0.2.1:6443 check ...",
    f"http-check connect https://user:{SECRET}@192.0.2.2:6443/{SECRET}": "... 192.0.2.2 ...",
    f"bind [2001:DB8::1]:443 {SECRET}": "bind [2001:DB8::1]:443 ...",
    f"server a ipv6@[2001:db8::2]:1/{SECRET}": "server ... [2001:db8::2] ...",
    f"value: 192.0.2.3:65000:{SECRET}:false,192.0.2.4:65000:1234": "value: ... 192.0.2.3 ... 192.0.2.4 ...",
    f'routes: [{{to: default, via: "192.0.2.5"}}], password: "{SECRET} {SECRET}"': (
        'routes: [{to: default, via: "192.0.2.5"}], ...'
    ),
    "address1=192.0.2.6/24,192.0.2.7;\r": "address1=192.0.2.6/24,192.0.2.7;",
    "192.0.2.8 auth_pass 9.9.9.9 psk=9.9.9.9 wpa-psk = 9.9.9.9 1111": "192.0.2.8 ...",
    "proxy_pass 192.0.2.9:6443;": "proxy_pass 192.0.2.9:6443;",
    f"192.0.2.10 \x1b[2J{SECRET}\xe9": "192.0.2.10 ...",
    f"# server {SECRET} 192.0.2.11:6443": None,
    f"stats auth admin:{SECRET}": None,
    "macaddress: 52:54:00:12:34:56 node-192.0.2.12 192.0.2.13.example.com": None,
}


def test_every_word_that_could_be_a_secret_is_replaced(host: FakeHost) -> None:
    host.write(HAPROXY, "\n".join(REDACTED))
    host.write("/etc/hosts", f"192.0.2.1 key api.example.com#{SECRET}\n")
    host.start("haproxy", "haproxy", "-f", HAPROXY)
    text = host.collect()["host.txt"].decode()
    assert SECRET not in text and "9.9.9.9" not in text
    assert lines_by_file(parse_host_facts(text)) == {
        ("haproxy", HAPROXY): tuple(filter(None, REDACTED.values())),
        ("hosts", "/etc/hosts"): ("192.0.2.1 key api.example.com",),
    }


def test_only_the_configuration_that_a_service_uses_is_collected(host: FakeHost) -> None:
    unused = (HAPROXY, "/etc/lb/a.cfg.bak", "/etc/keepalived/sample.conf", "/etc/nginx/sites-available/other")
    used = ("/etc/lb/a.cfg", "/etc/nginx/sites-available/api", "/etc/keepalived/conf.d/a.conf")
    for path in (*unused, *used):
        host.write(path, f"virtual_ipaddress {{ 192.0.2.{1 if path in used else 2} }}\n")
    host.start("haproxy", "haproxy", "-f", "/etc/lb")
    host.write("/etc/nginx/own.conf", "include sites-enabled/*;\ninclude /etc/nginx/own.conf;\n")
    host.write("/etc/nginx/nginx.conf", "server 192.0.2.2;\n")
    host.path("/etc/nginx/sites-enabled/api").symlink_to("../sites-available/api")
    host.start("nginx", "nginx: master process nginx -g daemon on; -c /etc/nginx/own.conf")
    host.start("nginx", "nginx: worker process")
    host.write(KEEPALIVED, 'include conf.d/*.conf\n  script "/bin/bash /etc/keepalived/check.sh"\n! 192.0.2.2\n')
    host.write("/etc/keepalived/check.sh", f"if ! curl -u {SECRET} https://192.0.2.1:6443/; then\n")
    host.write("/run/enabled/keepalived", "")
    host_facts = host.host_facts()
    assert {file.path for file in host_facts.files} == {*used, "/etc/keepalived/check.sh"}
    assert host_facts.programs == (("haproxy", "service"), ("nginx", "service"), ("keepalived", "service"))
    assert host_facts.vips == ((ip_address("192.0.2.1"), used[2]),) and len(host_facts.virtual) == 2


def test_installed_packages_and_ingress_controllers_do_not_count(host: FakeHost) -> None:
    for path in (HAPROXY, KEEPALIVED, "/etc/nginx/nginx.conf"):
        host.write(path, "virtual_ipaddress { 192.0.2.1 }\n")
    host.start("nginx", "nginx: master process nginx -c /etc/nginx/nginx.conf", in_container=True)
    host.start("haproxy", "haproxy", "-f", HAPROXY, in_container=True)
    host_facts = host.host_facts()
    assert (host_facts.files, host_facts.vips, host_facts.programs) == ((), (), (("haproxy", "container"),))


def test_static_pods_lead_to_their_files_on_the_host(host: FakeHost) -> None:
    pod = "spec:\n  containers:\n  - image: {}\n    httpGet:\n      path: /healthz\n  volumes:\n  - hostPath{}\n"
    host.write(f"{MANIFESTS}/a.yaml", pod.format("haproxy:2.8", f":\n      path: {HAPROXY}"))
    host.write(f"{MANIFESTS}/b.yml", pod.format("docker.io/library/nginx:1.27", ': {path: "/etc/nginx"}'))
    host.write(f"{MANIFESTS}/c.yaml", pod.format("osixia/keepalived:2.0.20", f":\n      path: {KEEPALIVED}"))
    variables = f"    - name: address\n      value: {VIP}\n    - name: bgp_routerid\n      value: {OWN}\n"
    host.write(f"{MANIFESTS}/d.yaml", f"{variables}    image: ghcr.io/kube-vip/kube-vip:v0.8.0\n")
    for path in (HAPROXY, "/etc/nginx/nginx.conf"):
        host.write(path, "server 192.0.2.1:6443\n")
    host.write(KEEPALIVED, "virtual_router_id 7\nunicast_peer {\nauth_pass 1111\n")
    host_facts = host.host_facts()
    assert lines_by_file(host_facts) == {
        ("haproxy", HAPROXY): ("server 192.0.2.1:6443",),
        ("nginx", "/etc/nginx/nginx.conf"): ("server 192.0.2.1:6443",),
        ("keepalived", KEEPALIVED): ("virtual_router_id 7", "unicast_peer {"),
        ("kube-vip", f"{MANIFESTS}/d.yaml"): (f"value: {VIP}", f"value: {OWN}"),
    }
    assert {how for _, how in host_facts.programs} == {"static-pod"}
    assert host_facts.vips == ((ip_address(VIP), f"{MANIFESTS}/d.yaml"),)


KEYFILE = "/etc/NetworkManager/system-connections/eth0.nmconnection"
IFCFG = "/etc/sysconfig/network-scripts/ifcfg-eth0"
NETWORKD = "/etc/systemd/network/10-eth0.network"
INTERFACES = "/etc/network/interfaces"
# The manager, the file that it reports for eth0, and the files that count.
MANAGERS = [
    ("netplan", "/run/systemd/network/10-netplan-eth0.network", [NETPLAN]),
    ("netplan", "/run/NetworkManager/system-connections/netplan-eth0.nmconnection", [NETPLAN]),
    ("networkd", NETWORKD, [NETWORKD, f"{NETWORKD}.d/route.conf"]),
    ("networkmanager", KEYFILE, [KEYFILE]),
    ("networkmanager", IFCFG, [IFCFG, IFCFG.replace("ifcfg", "route")]),
    ("ifupdown", "/run/network/ifstate", [INTERFACES, f"{INTERFACES}.d/eth0"]),
    ("network-scripts", "/run/NetworkManager/system-connections/eth0.nmconnection", []),
]


def configure_with(host: FakeHost, file: str) -> None:
    host.write(file, f"eth0=eth0\naddress {OWN}/24\n")
    if file.endswith(".network"):
        host.write(NETWORKD_STATE, f"ADMIN_STATE=configured\nNETWORK_FILE={file}\n")
    elif file != "/run/network/ifstate":
        host.start("NetworkManager", "NetworkManager")
        host.program("nmcli", f"echo 'lo:/run/lo.nmconnection'; echo 'eth0:{file}'")


@pytest.mark.parametrize(("manager", "reported", "expected"), MANAGERS)
def test_only_the_files_of_the_manager_in_charge_are_collected(
    host: FakeHost, manager: str, reported: str, expected: list[str]
) -> None:
    for path in {path for _, _, paths in MANAGERS for path in paths}:
        host.write(path, f"address {OWN}/24\n")
        host.write(f"{path}.bak", f"address {OWN}/24\n")
    host.write(INTERFACES, f"address {OWN}/24\nsource-directory interfaces.d\nsource /run/network/ifstate")
    configure_with(host, reported)
    host_facts = host.host_facts()
    assert host_facts.manager_of(ip_address(OWN)) == manager
    assert list(lines_by_file(host_facts)) == [(manager, path) for path in expected]


def test_the_default_profile_of_networkmanager_has_spaces_in_its_path(host: FakeHost) -> None:
    path = KEYFILE.replace("eth0", "Wired connection 1")
    configure_with(host, path)
    assert list(lines_by_file(host.host_facts())) == [("networkmanager", path)]


@pytest.mark.parametrize("name", ["a\tb", "a\x1bb"])
def test_a_path_with_a_control_character_is_refused(host: FakeHost, name: str) -> None:
    configure_with(host, KEYFILE.replace("eth0", name))
    host_facts = host.host_facts()
    assert host_facts.files == () and [kind for kind, _ in host_facts.refused_files] == ["networkmanager"]


@pytest.mark.parametrize("setting", ["# network: {config: disabled}", "network: {config: disabled}"])
def test_cloud_init_counts_unless_its_network_configuration_is_disabled(host: FakeHost, setting: str) -> None:
    configure_with(host, "/run/systemd/network/10-netplan-eth0.network")
    host.write(NETPLAN, f"# This file is generated from information provided by the datasource.\n- {OWN}/24\n")
    host.write("/etc/hosts", "# Your system has configured 'manage_etc_hosts' as True.\n")
    host.program("cloud-init", "true")
    host.write("/etc/cloud/cloud.cfg", "")
    host.write("/etc/cloud/cloud.cfg.d/99-network.cfg", setting)
    host_facts = host.host_facts()
    assert (
        host_facts.cloud_init_network == ((NETPLAN,) if setting.startswith("#") else ()) and host_facts.cloud_init_hosts
    )


def test_the_default_route_is_kept_among_many_routes(host: FakeHost) -> None:
    host.write("/run/routes", "10.0.0.0/24 dev a\n" * 200 + "default via 192.168.100.1 dev eth0\n")
    assert host.host_facts().gateway_behind(ip_address(OWN)) == ip_address("192.168.100.1")


def test_only_known_settings_are_taken_from_the_api(tmp_path: Path) -> None:
    variables = (
        f'{{"name":"PASSWORD","value":"{SECRET}"}} {{"name":"IP_AUTODETECTION_METHOD","value":"cidr=10.0.0.0/8"}} '
        '{"name":"FLANNELD_IFACE","valueFrom":{"configMapKeyRef":{"key":"canal_iface"}}} {"name":"IP"}'
    )
    responses = {
        "nodes": facts(f"/a | 192.0.2.1 2001:db8::1 | Unknown | {{}} | aws:///{SECRET} | windows"),
        "daemonsets": facts(
            f'a/canal | 2 | true | {{"k8s-app":"canal"}} | node:v3 flannel:v0.24.4 | ["sh","-c","run --iface=eth1"] | '
            f'["--etcd-password={SECRET}","--key","{SECRET}"] | {variables}',
            'a/other-architecture | 0 | true | {"app":"flannel"} | flannel:v0.12.0 |  |  | ',
            'a/tenant | 2 |  | {"app":"flannel"} | shop:v1 |  |  | ',
        ),
        "kube-proxy": f"mode: nftables\nnodePortAddresses:\n- 10.0.0.0/8\n- primary\nx:\n- 11.0.0.0/8\n"
        f"    server: https://a:{SECRET}@api:6443/{SECRET}\n",
        "kubeadm-config": "",
        "cluster-info": f"    server: https://a:{SECRET}@api:6443/{SECRET}\n",
        "pods": facts(
            "a/agent | w1 |  |  | metadata.name status.hostIP | ",
            "a/sidecar | w1 |  |  |  | status.hostIPs",
            "a/speaker | w1 | true | metallb | status.podIP |  | DaemonSet | speaker | ",
            "a/helm-speaker | w1 | true |  | status.podIP |  | DaemonSet |  | speaker",
            "a/pending |  |  |  | status.hostIP | ",
            "a/ordinary | w1 |  | rook-ceph-mon | status.podIP | ",
            "a/mon | w2 | true | rook-ceph-mon | status.podIP | ",
            "a/ovn | m1 | true | ovn-central |  | ",
        ),
    }
    text = control_plane_node(tmp_path, **responses).collect()["host.txt"].decode()
    settings = (("IP_AUTODETECTION_METHOD", "cidr=10.0.0.0/8"), ("FLANNELD_IFACE", "..."), ("IP", ""))
    arguments = ("--iface=eth1", "--etcd-password", "--key")
    assert SECRET not in text
    assert parse_host_facts(text).cluster == ClusterFacts(
        (ApiNode("a", (ip_address("192.0.2.1"), ip_address("2001:db8::1")), False, False, "aws", "windows"),),
        (DaemonSet("a/canal", "k8s-app=canal", ("node:v3", "flannel:v0.24.4"), arguments, settings),),
        KubeProxy("nftables", ("10.0.0.0/8", "primary"), "https://api:6443"),
        "",
        "https://api:6443",
        frozenset(),
        (PodOnNode("a/agent", "w1"), PodOnNode("a/sidecar", "w1"), PodOnNode("a/mon", "w2")),
        (PodOnNode("a/mon", "w2"),),
        (PodOnNode("a/ovn", "m1"),),
    )


@pytest.mark.parametrize("kubectl", [None, "echo >>/run/queries; exit 1", "echo >>/run/queries; exit 124"])
def test_without_the_api_nothing_is_checked_and_at_most_one_query_is_made(tmp_path: Path, kubectl: str | None) -> None:
    host = control_plane_node(tmp_path)
    host.write("/run/queries", "")
    (host.bin / "kubectl").unlink()
    if kubectl:
        host.program("kubectl", kubectl)
    host_facts = host.host_facts()
    assert host_facts.cluster == ClusterFacts() and [query for query, _ in host_facts.not_checked] == ["api"]
    assert len(host.path("/run/queries").read_text()) <= 1


def test_a_failed_query_is_not_an_empty_result(tmp_path: Path) -> None:
    host = control_plane_node(tmp_path)
    host.path("/run/api/daemonsets").unlink()
    host_facts = host.host_facts()
    assert host_facts.cluster.daemon_sets is None and [query for query, _ in host_facts.not_checked] == ["daemonsets"]
    assert host_facts.cluster.pods_with_node_address == ()


def test_in_a_large_cluster_only_labelled_pods_are_listed(tmp_path: Path) -> None:
    nodes = facts(*(f"/w{n} | 10.0.{n // 250}.{n % 250} | True | {{}} |  | linux" for n in range(501)))
    host = control_plane_node(tmp_path, nodes=nodes)
    cluster = host.host_facts().cluster
    assert (cluster.pods_with_node_address, cluster.rook_on_host_network) == (None, ())
    assert "--selector" in host.path("/run/queries").read_text().splitlines()[-1]
