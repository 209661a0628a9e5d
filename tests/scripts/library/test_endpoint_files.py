"""How the files of HAProxy, nginx, keepalived and kube-vip are rewritten in each stage of a move."""

from __future__ import annotations

import re
from dataclasses import replace
from pathlib import Path

import pytest
import yaml

from etcd_renumber.planning.vip import new_vip_of
from tests.support.lib_call import call
from tests.support.whole_cluster import HAPROXY, KEEPALIVED, VIP, masters, plan_complete_move, plan_move

# master1 and master2 move to 192.168.110.0/24, and master3 stays.
NODES_MOVE = "whole_cluster; API_PORT=6443\n"
VIP_MOVES = NODES_MOVE + "api_address 192.168.100.5 192.168.110.5\n"
SETTINGS = "137 25 eth0 eth0"

HAPROXY_CFG = """frontend api
    bind 127.0.0.1:8443,192.168.100.5:8443 name api  # the VIP
    bind *:9443
    acl nodes src 192.168.100.10 192.168.100.100
backend apiservers
    server 192.168.100.10 192.168.100.10:6443 check
    server master2 192.168.100.11:6443 check check-ssl verify none
    server master3 192.168.100.12:6443 check
    # server retired 192.168.100.11:6443
backend etcd
    server master1 192.168.100.10:2379
"""
NGINX_CONF = """stream {
  upstream kube_apiserver {
    least_conn;
    server 192.168.100.10:6443;
    server 192.168.100.11:6443 max_fails=3;
  }
  server {
    listen        127.0.0.1:6443;
    listen 192.168.100.10:8443;
    allow 192.168.100.11;
    proxy_pass    kube_apiserver;
  }
}
"""
MULTICAST = """! Configuration File for keepalived
vrrp_script check_apiserver {
  script "curl -k https://192.168.100.5:8443/"
}
vrrp_sync_group all {
  group {
    VI_1
    ingress
  }
}
vrrp_instance VI_1
{
    state MASTER
    interface eth0
    virtual_router_id 51  # as on the other nodes
    authentication {
        auth_pass s{cret
    }
    virtual_ipaddress {
        192.168.100.5/24 brd 192.168.100.255 dev eth0 label eth0:1
    }
    track_script { check_apiserver }
}
# Another service
vrrp_instance ingress {
    interface eth0
    virtual_router_id 52
    virtual_ipaddress { 192.168.100.50 }
}
include conf.d/*.conf
"""
UNICAST = """vrrp_instance api {
  interface eth0
  virtual_router_id 51
  unicast_src_ip 192.168.100.10
  unicast_peer {
    192.168.100.11
    192.168.100.12
  }
  virtual_ipaddress {
    192.168.100.5
  }
}
"""
KUBE_VIP = """apiVersion: v1
kind: Pod
metadata:
  name: kube-vip
  namespace: kube-system
spec:
  containers:
  - args:
    - manager
    env:
    - name: vip_nodename
      valueFrom:
        fieldRef:
          fieldPath: spec.nodeName
    - name: vip_interface
      value: eth0
    - name: vip_cidr
      value: "32"
    - name: cp_enable
      value: "true"
    - name: svc_enable
      value: "false"
    - name: address
      value: 192.168.100.5
    image: ghcr.io/kube-vip/kube-vip:v0.8.0
    name: kube-vip
  hostNetwork: true
"""


def output_of(tmp: Path, editor: str, text: str, change: str = VIP_MOVES) -> str:
    (tmp / "file").write_text(text)
    result = call(tmp, f"{change}{editor} {tmp}/file", verb="plan")
    assert (result.returncode, result.stderr) == (0, "")
    return result.stdout


def renumbered(text: str) -> str:
    return re.sub(r"192\.168\.100\.(5|10|11)\b", r"192.168.110.\1", text)


def changed_lines(before: str, after: str) -> tuple[list[str], list[str]]:
    """Return the removed lines and the added lines."""
    old, new = before.splitlines(), after.splitlines()
    return [line.strip() for line in old if line not in new], [line.strip() for line in new if line not in old]


def test_haproxy_gets_the_new_api_backends_and_a_second_bind(tmp_path: Path) -> None:
    assert changed_lines(HAPROXY_CFG, output_of(tmp_path, "balancer_config opened haproxy", HAPROXY_CFG))[1] == [
        "bind 192.168.110.5:8443 name api  # the VIP",
        "acl nodes src 192.168.100.10 192.168.110.10 192.168.100.100",
        "server 192.168.110.10 192.168.110.10:6443 check",
        "server master2 192.168.110.11:6443 check check-ssl verify none",
    ]
    assert "192.168.100.5:8443" in output_of(tmp_path, "balancer_config opened haproxy", HAPROXY_CFG)


def test_nginx_gets_the_new_backends_and_a_second_listen(tmp_path: Path) -> None:
    removed, added = changed_lines(NGINX_CONF, output_of(tmp_path, "balancer_config opened nginx", NGINX_CONF))
    assert removed == ["server 192.168.100.10:6443;", "server 192.168.100.11:6443 max_fails=3;"]
    assert added == [*map(renumbered, removed), "listen 192.168.110.10:8443;", "allow 192.168.110.11;"]


@pytest.mark.parametrize(("kind", "text"), [("haproxy", HAPROXY_CFG), ("nginx", NGINX_CONF)], ids=["haproxy", "nginx"])
def test_a_balancer_ends_as_the_original_with_new_addresses(tmp_path: Path, kind: str, text: str) -> None:
    assert output_of(tmp_path, f"obstacles_in {kind}", text) == ""
    assert output_of(tmp_path, f"balancer_config closed {kind}", text) == renumbered(text)


def test_a_backend_on_the_vip_follows_it(tmp_path: Path) -> None:
    text = "  server vip 192.168.100.5:8443\n"
    assert output_of(tmp_path, "balancer_config opened haproxy", text) == renumbered(text)


def test_ipv6_backends_are_found_with_and_without_brackets(tmp_path: Path) -> None:
    change = NODES_MOVE + "OLD_ADDRESS[master1]=fd00::a NEW_ADDRESS[master1]=fd01::a\n"
    text = "server a [FD00::A]:6443\nserver b fd00::a:6443\nserver c [fd00::a:6443]:6443\nserver d fd00::aa:6443\n"
    assert changed_lines(text, output_of(tmp_path, "balancer_config opened haproxy", text, change))[1] == [
        "server a [fd01::a]:6443",
        "server b fd01::a:6443",
    ]


def test_a_vip_that_moves_gets_a_second_instance_and_nothing_else_changes(tmp_path: Path) -> None:
    second = """
vrrp_instance VI_1_new
{
    state MASTER
    interface eth0
    virtual_router_id 137  # as on the other nodes
    mcast_src_ip 192.168.110.10
    authentication {
        auth_pass s{cret
    }
    virtual_ipaddress {
        192.168.110.5/25 dev eth0 label eth0:1
    }
    track_script { check_apiserver }
}
"""
    assert output_of(tmp_path, "obstacles_in keepalived", MULTICAST) == ""
    opened = output_of(tmp_path, f"keepalived_config opened {SETTINGS}", MULTICAST)
    assert opened == MULTICAST.replace("# Another service", second + "# Another service")


@pytest.mark.parametrize(
    ("usual", "spelling"), [(" {", "{"), ("api", '"api"'), ("{\n    192.168.100.5\n  }", "{192.168.100.5}")]
)
def test_braces_without_spaces_and_quoted_names_are_understood(tmp_path: Path, usual: str, spelling: str) -> None:
    text = UNICAST.replace("  unicast_src_ip 192.168.100.10\n", "").replace(usual, spelling)
    second = renumbered(text).replace("api", "api_new").replace("id 51", "id 137\n  unicast_src_ip 192.168.110.10")
    assert output_of(tmp_path, f"keepalived_config opened {SETTINGS}", text) == f"{text}\n{second}"


def test_the_new_instance_ends_under_the_old_name(tmp_path: Path) -> None:
    assert changed_lines(MULTICAST, output_of(tmp_path, f"keepalived_config closed {SETTINGS}", MULTICAST))[1] == [
        'script "curl -k https://192.168.110.5:8443/"',
        "virtual_router_id 137  # as on the other nodes",
        "mcast_src_ip 192.168.110.10",
        "192.168.110.5/25 dev eth0 label eth0:1",
    ]


def test_the_new_instance_follows_the_node_to_another_interface(tmp_path: Path) -> None:
    added = changed_lines(MULTICAST, output_of(tmp_path, "keepalived_config opened 137 - eth0 eth1", MULTICAST))[1]
    assert {"interface eth1", "192.168.110.5/24 dev eth1 label eth0:1"} < set(added)


def test_a_second_move_works_from_the_final_file(tmp_path: Path) -> None:
    final = output_of(tmp_path, f"keepalived_config closed {SETTINGS}", UNICAST)
    assert final == renumbered(UNICAST).replace("id 51", "id 137")
    reverse_move = """OLD_ADDRESS=([master1]=192.168.110.10 [master2]=192.168.110.11 [master3]=192.168.100.12)
        NEW_ADDRESS=([master1]=192.168.100.10 [master2]=192.168.100.11 [master3]=192.168.100.12)
        this_member master1; whole_cluster; api_address 192.168.110.5 192.168.100.5\n"""
    opened = output_of(tmp_path, "keepalived_config opened 51 24 eth0 eth0", final, reverse_move)
    assert opened == final + "\n" + UNICAST.replace("api", "api_new")
    assert output_of(tmp_path, "keepalived_config closed 51 24 eth0 eth0", final, reverse_move) == UNICAST


@pytest.mark.parametrize("source", ["  unicast_src_ip 192.168.100.10\n", ""], ids=["with a source", "without"])
def test_a_unicast_vip_that_stays_changes_peers_then_source(tmp_path: Path, source: str) -> None:
    text = UNICAST.replace("  unicast_src_ip 192.168.100.10\n", source)
    opened, switched, closed = (
        output_of(tmp_path, f"keepalived_config {stage} 0 - eth0 eth0", text, NODES_MOVE)
        for stage in ("opened", "switched", "closed")
    )
    assert changed_lines(text, opened) == ([], ["192.168.110.11"])
    assert changed_lines(opened, switched) == (source.strip().splitlines(), ["unicast_src_ip 192.168.110.10"])
    assert changed_lines(switched, closed) == (["192.168.100.11"], [])


def test_a_check_script_keeps_the_old_vip_as_long_as_it_exists(tmp_path: Path) -> None:
    script = "#!/bin/sh\nerrorExit() {\n  exit 1\n}\nip addr | grep -q \\\n  192.168.100.5\n"
    assert output_of(tmp_path, "obstacles_in keepalived", script) == ""
    assert output_of(tmp_path, f"keepalived_config switched {SETTINGS}", script) == script
    assert output_of(tmp_path, f"keepalived_config closed {SETTINGS}", script) == renumbered(script)


OBSTACLES = {
    "another VIP": ("keepalived", UNICAST.replace("100.5\n", "100.5\n    192.168.100.6\n")),
    "routes": ("keepalived", UNICAST.replace("  unicast_peer", "  virtual_routes {\n  }\n  unicast_peer")),
    "a named device": ("keepalived", UNICAST.replace("  unicast_peer", "  use_vmac api0\n  unicast_peer")),
    "a variable": ("keepalived", "$VIP=192.168.100.5\n"),
    "an included list": ("keepalived", "192.168.100.11\n"),
    "an included block": ("keepalived", "virtual_ipaddress {\n  192.168.100.5\n}\n"),
    "peers in one line": ("keepalived", "vrrp_instance a {\n  unicast_peer { 192.168.100.11 }\n}\n"),
    "setenv": ("haproxy", "global\n  setenv VIP 192.168.100.5\n"),
    "a server in one line": ("nginx", "server { listen 192.168.100.5:8443; proxy_pass api; }\n"),
    "BGP": ("kube-vip", KUBE_VIP.replace("cp_enable", "bgp_enable")),
    "a list of VIPs": ("kube-vip", KUBE_VIP.replace("100.5", "100.5,fd00::5")),
    "an old kube-vip": ("kube-vip", KUBE_VIP.replace("v0.8.0", "v0.5.12")),
    "the node's address": ("kube-vip", KUBE_VIP.replace("value: eth0", "value: 192.168.100.10")),
}


@pytest.mark.parametrize("case", OBSTACLES)
def test_a_file_that_cannot_be_rewritten_is_refused(tmp_path: Path, case: str) -> None:
    kind, text = OBSTACLES[case]
    (tmp_path / "file").write_text(text)
    fakes = f"require_known_configs() {{ :; }}; config_files() {{ [[ $1 != {kind} ]] || echo {tmp_path}/file; }}\n"
    result = call(tmp_path, VIP_MOVES + fakes + "require_endpoint_files")
    assert (result.returncode, "[unsupported-endpoint-file]" in result.stderr) == (3, True)


def kube_vip_pods(tmp: Path, stage: str) -> dict[str, dict[str, str]]:
    """Take kube-vip to a stage. Return the variables of each pod that has a manifest then, by its name."""
    manifest = tmp / "manifests/kube-vip.yaml"
    code = f"""has_config() {{ :; }}
        kube_vip_install {stage} {manifest} {SETTINGS}
        for file in {manifest.parent}/*; do
          cmp -s "$file" "$(original_of {manifest})" || is_own_version "$file"
        done
        [[ -e {manifest} ]] || is_own_version {manifest}"""
    result = call(tmp, VIP_MOVES + code)
    assert result.returncode == 0, result.stderr
    pods = [yaml.safe_load(path.read_text()) for path in manifest.parent.iterdir()]
    return {
        pod["metadata"]["name"]: {entry["name"]: entry.get("value") for entry in pod["spec"]["containers"][0]["env"]}
        for pod in pods
    }


@pytest.mark.parametrize("services", ["false", "true"])
def test_kube_vip_gets_a_second_pod_that_is_never_restarted(tmp_path: Path, services: str) -> None:
    original = KUBE_VIP.replace('"false"', f'"{services}"')
    (tmp_path / "manifests").mkdir()
    (tmp_path / "manifests/kube-vip.yaml").write_text(original)
    assert output_of(tmp_path, "obstacles_in kube-vip", original) == ""

    opened = kube_vip_pods(tmp_path, "opened")
    assert dict(opened["kube-vip-137"].items() - opened["kube-vip"].items()) == {
        "address": "192.168.110.5",
        "vip_leasename": "plndr-cp-lock-137",
        "prometheus_server": ":2113",
        **({"svc_enable": "false"} if services == "true" else {}),
    }
    inode = (tmp_path / "manifests/kube-vip-137.yaml").stat().st_ino
    only_services = {
        "kube-vip": opened["kube-vip"] | {"cp_enable": "false", "address": "", "kubernetes_addr": "kubernetes:6443"}
    }
    assert kube_vip_pods(tmp_path, "closed") == {
        "kube-vip-137": opened["kube-vip-137"],
        **(only_services if services == "true" else {}),
    }
    assert kube_vip_pods(tmp_path, "switched") == opened
    assert (tmp_path / "manifests/kube-vip-137.yaml").stat().st_ino == inode
    assert list(kube_vip_pods(tmp_path, "reviewed")) == ["kube-vip"]
    assert (tmp_path / "manifests/kube-vip.yaml").read_text() == original


def test_the_second_kube_vip_declares_its_own_port(tmp_path: Path) -> None:
    text = KUBE_VIP.replace("    image:", "    ports:\n    - containerPort: 2112\n    image:")
    pod = yaml.safe_load(output_of(tmp_path, f"kube_vip_manifest second {SETTINGS}", text))
    assert pod["spec"]["containers"][0]["ports"] == [{"containerPort": 2113}]


def test_no_port_of_the_second_kube_vip_collides(tmp_path: Path) -> None:
    settings = """    - name: health_check_port
      value: "2113"
    ports: [{containerPort: 2112, hostPort: 2112}]  # metrics
    livenessProbe: {tcpSocket: {port: 2113}}
    startupProbe: {tcpSocket: {port: 6443}}
"""
    text = KUBE_VIP.replace("    image:", f"{settings}    image:")
    second = output_of(tmp_path, f"kube_vip_manifest second {SETTINGS}", text)
    assert settings.replace("2112", "2114").replace("2113", "2115") in second and '":2114"' in second


def test_the_router_id_is_free_on_every_node(tmp_path: Path) -> None:
    cluster = plan_complete_move(tmp_path).cluster
    first = new_vip_of(cluster)
    other = replace(KEEPALIVED, lines=(f"virtual_router_id {first.router_id}",))
    nodes = {**cluster.nodes, "master3": replace(cluster.nodes["master3"], files=(other,))}
    assert first.prefix == "24"
    assert new_vip_of(replace(cluster, nodes=nodes)).router_id not in (first.router_id, 0)


def test_only_a_node_with_its_own_vrrp_source_switches_it(tmp_path: Path) -> None:
    members = masters(3, HAPROXY, KEEPALIVED)
    members[1] = replace(members[1], files=(replace(KEEPALIVED, lines=("unicast_peer {",)),))
    order = plan_move(tmp_path, members, [], api_address=VIP).order
    assert [line.host for line in order if line.phase == "switch-vrrp"] == ["master2"]


def test_copies_are_recognised_by_their_names(tmp_path: Path) -> None:
    copies = ["haproxy.cfg_bak", "haproxy.cfg.20250314", "a.yaml.original", "nginx.conf-old2", "a.conf.2025-03-14"]
    others = ["haproxy-old.cfg", "a.conf.d/1", "ifcfg-eth0.100", "kubernetes/manifests/haproxy.yaml_bak"]
    code = f"for name in {' '.join(copies + others)}; do ! is_backup_file /etc/$name || echo $name; done"
    assert call(tmp_path, code, verb="plan").stdout.split() == copies


@pytest.mark.parametrize(("is_rewritten", "status"), [("true", 0), ("false", 3)])
def test_preflight_stops_for_a_file_that_no_step_rewrites(tmp_path: Path, is_rewritten: str, status: int) -> None:
    (tmp_path / "file").write_text(HAPROXY_CFG)
    fakes = f"balancer_files() {{ echo {tmp_path}/file; }}; has_config() {{ {is_rewritten}; }}; PHASE=preflight\n"
    assert call(tmp_path, NODES_MOVE + fakes + "require_no_other_balancer_file").returncode == status
