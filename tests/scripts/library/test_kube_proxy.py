"""kube-proxy in nftables mode: empty chains, the addresses of NodePorts, and failed queries."""

from __future__ import annotations

import subprocess
from pathlib import Path

import pytest

from etcd_renumber.model.command_pattern import matches
from etcd_renumber.phases.nodes import SWITCH
from tests.support.lib_call import call

COMPLETE, IN_USE, UNUSED = (f"endpoint-X33CZ57A-kube-system/kube-dns/udp/dns__10.244.{n}.4/53" for n in range(3))
TABLE = f"""table ip kube-proxy {{
	chain firewall-check {{
	}}

	chain service-FY5PMXPG-kube-system/kube-dns/udp/dns {{
		numgen random mod 2 vmap {{ 0 : goto {IN_USE}, 1 : goto {COMPLETE} }}
	}}

	chain {COMPLETE} {{
		ip saddr 10.244.0.4 jump mark-for-masquerade
		meta l4proto udp dnat to 10.244.0.4:53
	}}

	chain {IN_USE} {{
	}}

	chain {UNUSED} {{
	}}

	chain endpoint-A;flush {{
	}}
}}
"""


def output_of(tmp_path: Path, function: str) -> list[str]:
    (tmp_path / "table").write_text(TABLE)
    fakes = f"kube_proxy_tables() {{ cat {tmp_path}/table; }}\npids_of() {{ echo 4711; }}\nnsenter() {{ :; }}\n"
    result = call(tmp_path, fakes + function)
    assert result.returncode == 0, result.stderr
    return result.stdout.splitlines()


def test_only_the_unused_empty_chain_is_deleted(tmp_path: Path) -> None:
    (line,) = output_of(tmp_path, "delete_unused_endpoint_chains")
    command = line.removeprefix("    # ")
    assert command == f"nsenter --target 4711 --mount nft delete chain ip kube-proxy {UNUSED}"
    assert any(matches(allowed, {}, command) for allowed in SWITCH.commands if "nft" in allowed.pattern)


def test_a_recovery_deletes_the_chain_before_the_pod_and_leaves_a_workload_alone(tmp_path: Path) -> None:
    code = """find_daemonset_labels() { daemonset_labels=$1; }
own_pods() { printf '%s\\n' 'DaemonSet true proxy' 'DaemonSet - workload' 'Job true job'; }
stop_containers() { run : "$1"; }
own_pod_is() { :; }
wait_for() { :; }
systemctl() { :; }
recover_pods $KUBE_PROXY_LABEL"""
    _, chain, pod, _ = (line for line in output_of(tmp_path, code) if line.startswith("    # "))
    assert chain.endswith(UNUSED) and pod.endswith("proxy")


def test_an_empty_chain_in_use_is_a_fault(tmp_path: Path) -> None:
    faults = output_of(tmp_path, "endpoint_chain_faults")
    assert [fault.split()[0] for fault in faults] == [f"chain:{IN_USE}"]


def run_with_nft(tmp_path: Path, nft: str, code: str) -> subprocess.CompletedProcess[str]:
    """Run this code while kube-proxy runs. `nft` is the body of a function that gets nft's arguments."""
    fakes = f"""pids_of() {{ echo 4711; }}
nsenter() {{ :; }}
timeout() {{ shift 6; {nft}; }}
is_confirmed() {{ false; }}
"""
    return call(tmp_path, fakes + code)


@pytest.mark.parametrize(
    ("nft", "faults"),
    [
        ("echo 'netlink: Error: cache initialization failed' >&2; return 1", ["kube-proxy-rules"]),
        ("[[ $2 == tables ]] || return 124; echo table ip kube-proxy", ["kube-proxy-rules"]),
        ("[[ $2 == tables ]] || return 1; echo table ip nat", []),
        ("return 127", []),
    ],
    ids=["nft fails", "nft times out", "another mode", "an image without nft"],
)
def test_a_failed_query_is_not_an_empty_table(tmp_path: Path, nft: str, faults: list[str]) -> None:
    lines = run_with_nft(tmp_path, nft, "endpoint_chain_faults").stdout.splitlines()
    assert [line.split()[0] for line in lines] == faults
    assert ("[not-checked]" in run_with_nft(tmp_path, nft, "delete_unused_endpoint_chains").stdout) == bool(faults)


@pytest.mark.parametrize(
    ("name", "elements", "status"),
    [
        ("nodeport-ips", "elements = { 192.168.100.10 }", 3),
        ("nodeport-ips", "", 3),
        ("nodeport-ips", "elements = { 192.168.100.10,\n 192.168.110.10 }", 0),
        ("nodeport-ips", "elements = { 10.9.0.1 }", 0),
        ("another-set", "", 0),
    ],
)
def test_node_ports_must_follow_the_node(tmp_path: Path, name: str, elements: str, status: int) -> None:
    sets = f"set {name} {{\n type ipv4_addr\n {elements}\n }}\n set cluster-ips {{\n elements = {{ 10.96.0.1 }}\n }}"
    (tmp_path / "table").write_text(f"table ip kube-proxy {{\n {sets}\n}}\n")
    nft = f"if [[ $2 == tables ]]; then echo table ip kube-proxy; else cat {tmp_path}/table; fi"
    result = run_with_nft(tmp_path, nft, "require_node_ports_have_left 192.168.100.10")
    assert result.returncode == status
    assert ("[node-ports-not-moved]" in result.stderr) == bool(status)
