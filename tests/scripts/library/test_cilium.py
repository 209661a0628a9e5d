"""What a node learns from the state files of Cilium's agent."""

from __future__ import annotations

import json
from pathlib import Path

import pytest

from tests.support import lib_call


def problem_of(root: Path, check: str) -> str:
    fakes = f"CILIUM_STATE={root} CILIUM_CNI_FILES={root}/05-cilium.conflist; own_node() {{ echo - -; }}; ip() {{ :; }}"
    result = lib_call.call(root, f'{fakes}\n{check} || echo "$problem_code"')
    assert result.returncode == 0, result.stderr
    return result.stdout.strip()


@pytest.mark.parametrize(
    ("address", "cni_file", "code"),
    [
        ("192.168.100.10", "05-cilium.conflist", "plugin-not-restarted"),
        ("192.168.110.10", "05-cilium.conflist", ""),
        ("192.168.100.10", "10-flannel.conflist", ""),
    ],
)
def test_an_agent_that_has_not_restarted_is_noticed(tmp_path: Path, address: str, cni_file: str, code: str) -> None:
    (tmp_path / cni_file).touch()
    (tmp_path / "globals").mkdir()
    (tmp_path / "globals/node_config.h").write_text(f"/*\n cilium.v4.external.str {address}\n */\n")
    assert problem_of(tmp_path, "network_plugin_is_off 192.168.100.10") == code


@pytest.mark.parametrize(("direction", "code"), [("new", "tunnel-not-switched"), ("old", "")])
def test_an_agent_that_sends_to_a_former_address_is_noticed(tmp_path: Path, direction: str, code: str) -> None:
    nodes = [{"Name": "master2", "IPAddresses": [{"Type": "InternalIP", "IP": "192.168.100.11"}]}]
    (tmp_path / "nodes.json").write_text(json.dumps(nodes, separators=(",", ":")))
    assert problem_of(tmp_path, f"cilium_peers_have_switched {direction}") == code


def test_an_agent_that_is_connected_to_an_old_address_blocks(tmp_path: Path) -> None:
    fake = "api_connections_of() { [[ $1 != cilium-agent ]] || echo 192.168.100.10; }"
    result = lib_call.call(tmp_path, f"{fake}\nrequire_no_blocking_reference in_connections")
    assert result.returncode == 3
    assert "connection:cilium-agent" in result.stderr


def test_an_empty_list_of_nodes_does_not_count_as_checked(tmp_path: Path) -> None:
    (tmp_path / "nodes.json").write_text("[]")
    assert "[not-checked]" in problem_of(tmp_path, "VERB=verify; cilium_require_paths new")
