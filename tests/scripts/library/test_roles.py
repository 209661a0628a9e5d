"""The library on a member that runs no API server."""

from __future__ import annotations

from pathlib import Path

import pytest

from tests.support.lib_call import call

# master1 is a worker with a member, and master2 runs both etcd and kube-apiserver.
ROLES = """whole_cluster
    etcd_ports 2379 2380
    api_server 6443 ca.crt
    control_plane_node api1 192.168.100.40 192.168.110.40
    control_plane master2 api1
"""


def test_requests_go_to_the_control_plane_with_the_certificate_of_kubelet(tmp_path: Path) -> None:
    code = """left_out_hosts=(master2)
        api_server_addresses
        api_request() { echo "$1"; }
        api_get 192.168.100.40 /readyz"""
    assert call(tmp_path, ROLES + code).stdout.split() == ["192.168.100.40", "192.168.110.40", "kubelet_credential"]


def test_a_step_passes_to_the_next_host_with_the_right_role(tmp_path: Path) -> None:
    code = """standby_phases register cluster
        for HOST in master1 master2 api1; do
          for phase in register cluster; do
            if takes_over_phase "$phase"; then echo "$HOST:$phase"; fi
          done
        done"""
    assert call(tmp_path, ROLES + code).stdout.split() == ["master1:register", "master2:cluster"]


@pytest.mark.parametrize(
    ("other_member", "client", "status"),
    [
        pytest.param("192.168.110.11", "192.168.100.40", 3, id="the last member of an API server"),
        pytest.param("192.168.100.11", "192.168.100.40", 0, id="another member is left"),
        pytest.param("192.168.110.11", "192.168.100.4", 0, id="another client"),
    ],
)
def test_the_last_member_waits_for_the_api_servers(tmp_path: Path, other_member: str, client: str, status: int) -> None:
    code = f"""is_running() {{ :; }}
        members_at() {{ echo '2 https://{other_member}:2380 master2'; }}
        own_addresses() {{ :; }}
        ss() {{ echo '0 0 192.168.100.10:2379 {client}:40112'; }}
        require_no_api_server_left_behind new"""
    result = call(tmp_path, ROLES + code)
    assert (result.returncode, "etcd-client:api1" in result.stderr) == (status, status == 3)
