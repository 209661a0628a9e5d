"""The empty nftables chains that a restart of kube-proxy 1.33 to 1.35 would put into use."""

from __future__ import annotations

from pathlib import Path

from etcd_renumber.methods.command import matches
from etcd_renumber.methods.phases.nodes import SWITCH
from tests.lib_call import call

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
    ran = call(tmp_path, fakes + function)
    assert ran.returncode == 0, ran.stderr
    return ran.stdout.splitlines()


def test_only_the_unused_empty_chain_is_deleted(tmp_path: Path) -> None:
    (line,) = output_of(tmp_path, "delete_unused_endpoint_chains")
    command = line.removeprefix("    # ")
    assert command == f"nsenter --target 4711 --mount nft delete chain ip kube-proxy {UNUSED}"
    assert any(matches(allowed, {}, command) for allowed in SWITCH.commands if "nft" in allowed.pattern)


def test_an_empty_chain_in_use_is_a_fault(tmp_path: Path) -> None:
    faults = output_of(tmp_path, "endpoint_chain_faults")
    assert [fault.split()[0] for fault in faults] == [f"chain:{IN_USE}"]
