"""Load balancers whose backends are names. tests/e2e/test_endpoint.py runs the real HAProxy."""

from __future__ import annotations

from pathlib import Path

import pytest

from tests.support.lib_call import call

CLOSE = "install_endpoint_files closed; reload_if_changed haproxy"


def balancer(root: Path, address: str) -> str:
    """Return the fakes for a HAProxy whose backend has this address."""
    (root / "file").write_text("server one master1:6443 check\n")
    return f"""whole_cluster
config_files() {{ [[ $1 != haproxy ]] || echo {root}/file; }}
resolve() {{ grep . <<<'{address}'; }}
main_processes_of() {{ echo none; }}
reload_program() {{ echo "reloaded $1"; }}
"""


@pytest.mark.parametrize(
    "code", ["reload_programs_with_moving_names", "install_and_load_config_files", f"{CLOSE}; {CLOSE}"]
)
@pytest.mark.parametrize(("address", "reloads"), [("192.168.110.10", 1), ("192.168.100.12", 0)])
def test_a_name_that_moves_causes_one_reload(tmp_path: Path, code: str, address: str, reloads: int) -> None:
    result = call(tmp_path, balancer(tmp_path, address) + code)
    assert (result.returncode, result.stdout.count("reloaded haproxy")) == (0, reloads), result.stderr


@pytest.mark.parametrize(
    ("address", "statuses"), [("192.168.100.10", [3, 0]), ("192.168.110.10", [0, 3]), ("", [3, 3])]
)
def test_a_name_must_not_lead_to_an_address_that_is_removed(tmp_path: Path, address: str, statuses: list[int]) -> None:
    fakes = balancer(tmp_path, address) + "balancer_files() { :; }\n"
    checks = ("require_no_blocking_reference in_load_balancers", "require_backend_names_reverted")
    assert [call(tmp_path, fakes + check).returncode for check in checks] == statuses


def test_a_container_keeps_its_other_entries(tmp_path: Path) -> None:
    (tmp_path / "host").write_text("192.168.110.10 master1\n")
    (tmp_path / "copy").write_text("192.168.100.10 Master1\n10.0.0.1 alias\n")
    result = call(tmp_path, f"with_entries_of {tmp_path}/host master1 {tmp_path}/copy", verb="plan")
    assert result.stdout == "10.0.0.1 alias\n192.168.110.10 master1\n"
