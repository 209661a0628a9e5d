"""The requests and connections of a node, counted in clusters of different sizes."""

from __future__ import annotations

from collections import Counter
from pathlib import Path

from tests.support.lib_call import call, shown

# Everything that would leave the node prints a line instead. Each worker has a tunnel and a route.
CLUSTER = r"""whole_cluster; api_server 6443 ca.crt; etcd_ports 2379 2380; kubernetes_service 10.96.0.1
for ((n = 1; n <= size; n++)); do
  cluster_worker w$n 10.0.$n.2/16 10.1.$n.2/16 eth0 eth0 10.0.0.1 10.1.0.1
done
exec 7>&1
api_request() {
  echo "= api $3" >&7
  if [[ $6 == /readyz ]]; then echo ok; else printf '{\n  "items": [\n    {\n    }\n  ]\n}\n'; fi
}
answers() { echo "= tcp $1" >&7; }
port_state() { answers "$1"; echo open; }
vxlan_answers_at() { echo "= udp $2" >&7; }
vxlan_devices_on() { echo flannel.1; }
vxlan_tunnels() { printf '%s inner\n' "${OLD_ADDRESS[@]}"; }
ip() { if [[ $* == '-4 -o route show' ]]; then seq -f 'pods via 10.244.%g.0 dev flannel.1' $size; fi; }
api_connections_of() { :; }
pids_of() { :; }
"""
WORKER = "ROLE=worker HOST=w1\n"
MEMBERS = """members_at() {
  echo "= members $1" >&7
  for n in 1 2 3; do echo "$n https://192.168.100.$((9 + n)):2380 master$n"; done
}
own_addresses() { echo $OLD; }
listeners_on() { :; }
query_etcd() { :; }
"""


def contacts(root: Path, workers: int, code: str) -> list[str]:
    result = call(root, f"size={workers}\n{CLUSTER}{code}")
    assert result.returncode == 0, result.stderr
    return shown(result)


def test_the_requests_and_connections_of_a_worker_do_not_grow_with_the_cluster(tmp_path: Path) -> None:
    code = """require_paths_to_new_addresses; require_tunnels_to_new_addresses; require_api_servers_on_new_addresses
        node_faults; note_ready_pods; pods_are_ready_again; refresh_node_address $OLD"""
    for workers in (40, 250):
        kinds = Counter(line.split()[0] for line in contacts(tmp_path, workers, WORKER + code))
        assert kinds == {"tcp": 46, "udp": 34, "api": 8}


def test_a_server_and_a_worker_of_a_small_cluster_test_every_other_node(tmp_path: Path) -> None:
    for host, workers in (("", 40), (WORKER, 1), (WORKER, 2), (WORKER, 33)):
        tested = contacts(tmp_path, workers, f"{host}require_paths_to_new_addresses")
        assert len(tested) == len(set(tested)) == workers + 2


def test_every_worker_is_tested_by_32_others_and_every_gateway_by_all(tmp_path: Path) -> None:
    code = """cluster_worker remote 10.2.0.2/24 10.3.0.2/24 eth0 eth0 10.2.0.1 10.3.0.1
        left_out_hosts=(w1)
        for HOST in "${WORKERS[@]:1}"; do nodes_to_test; done | sed 's/^/= /'"""
    testers = Counter(contacts(tmp_path, 36, WORKER + code))
    assert {testers[f"w{n}"] for n in range(3, 37)} == {32}
    assert [testers[name] for name in ("w1", "w2", "remote", "master3")] == [0, 35, 35, 36]


def test_each_health_check_queries_every_member_once(tmp_path: Path) -> None:
    queries = Counter(contacts(tmp_path, 0, f"{MEMBERS}members_are_healthy all; members_are_healthy all"))
    assert list(queries.values()) == [2, 2, 2]


def test_etcd_is_not_polled_while_the_api_starts_but_must_pass_with_it(tmp_path: Path) -> None:
    code = """sleep() { :; }; commands_run=1 api=0 etcd=0
        control_plane_works() { echo '= api'; ((++api > 3)); }
        members_are_healthy() { echo '= etcd'; ((++etcd != 2)); }
        wait_for_kubernetes $NEW $OLD"""
    assert contacts(tmp_path, 0, code) == ["etcd", *["api"] * 3, *["api", "etcd"] * 3]
