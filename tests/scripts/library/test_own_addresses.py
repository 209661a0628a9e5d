"""kube-proxy's IPVS mode adds the address of every Service to kube-ipvs0. Those are not the host's."""

from __future__ import annotations

from pathlib import Path

import pytest

from etcd_renumber.model.host_facts import parse_host_facts
from tests.support.cluster_facts import facts
from tests.support.lib_call import call

OF_SERVICE = "3: kube-ipvs0    inet 192.168.100.10/32 scope global kube-ipvs0"
OF_HOST = "4: eth0    inet 192.168.100.10/24 brd 192.168.100.255 scope global eth0"


@pytest.mark.parametrize(
    "check",
    ['lacks_address "$OLD"', 'require_address_removed "$OLD"', 'if remote_has_address "$OLD" lo; then false; fi'],
)
@pytest.mark.parametrize("lines", [[OF_SERVICE], [OF_SERVICE, OF_HOST]])
def test_an_external_ip_does_not_keep_an_address_on_the_host(tmp_path: Path, check: str, lines: list[str]) -> None:
    (tmp_path / "listing").write_text("\n".join(lines) + "\n")
    fakes = f"ip() {{ cat {tmp_path}/listing; }}; reconnect_address_on_lo() {{ :; }}"
    result = call(tmp_path, f"source run_sh/remote.sh; {fakes}; {check}")
    assert (result.returncode == 0) == (OF_HOST not in lines), result.stderr


def test_the_facts_leave_out_the_addresses_of_services() -> None:
    about = parse_host_facts(
        facts("address | 192.168.100.10/32 | kube-ipvs0 | stays", "address | 192.168.110.10/24 | eth0 | stays")
    )
    assert {str(own.ip) for own, _ in (*about.addresses, *about.interfaces)} == {"192.168.110.10"}
