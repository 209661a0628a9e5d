"""Which connections to the old VIP stop its removal."""

from __future__ import annotations

import re
from pathlib import Path

import pytest

from tests.support.lib_call import call

CONNECTION = "0 0 [::ffff:192.168.100.5]:6443 [::ffff:192.168.100.11]:40112"


@pytest.mark.parametrize(
    ("own_address", "details", "status"),
    [
        pytest.param("192.168.100.5", "rto:204", 3, id="live"),
        pytest.param("192.168.100.5", "rto:408 backoff:1", 3, id="one lost packet"),
        pytest.param("192.168.100.10", "rto:204", 0, id="the VIP has left"),
        pytest.param("192.168.100.5", "rto:120000 backoff:10", 0, id="the VIP has left and returned"),
    ],
)
def test_only_a_live_connection_blocks(tmp_path: Path, own_address: str, details: str, status: int) -> None:
    code = f"""whole_cluster
        manages_vip() {{ :; }}
        sleep() {{ :; }}
        has_address() {{ [[ $1 == {own_address} ]]; }}
        ss() {{ echo '{CONNECTION}'; [[ $* != *' -i '* ]] || echo '\t cubic {details} mss:1448'; }}
        require_no_node_on_vip 192.168.100.5"""
    result = call(tmp_path, code)
    assert (result.returncode, "vip-client:master2" in result.stderr) == (status, status == 3)


def test_the_hold_lists_the_outside_clients_of_the_vip_and_of_the_node(tmp_path: Path) -> None:
    code = f"""whole_cluster
        PHASE=check-references OLD_API_ADDRESS=192.168.100.5 NEW_API_ADDRESS=192.168.110.5
        for name in has_address read_references search_routes; do eval "$name() {{ :; }}"; done
        ss() {{
          case $* in
            -Hltn) printf 'LISTEN 0 9 *:%s *:*\\n' 22 5432 6443 ;;
            *.5) printf '%s\\n' '{CONNECTION}' '0 0 192.168.100.5:6443 192.0.2.1:40000' ;;
            *.10) printf '0 0 192.168.100.10:%s 192.0.2.%s:40000\\n' 5432 2 22 3 51000 4 ;;
          esac
        }}
        show_references"""
    notes = " ".join(line for line in call(tmp_path, code).stdout.splitlines() if line.startswith("    NOTE: "))
    assert re.findall(r"(\S+) \(to port (\d+)\)", notes) == [("192.0.2.1", "6443"), ("192.0.2.2", "5432")]
