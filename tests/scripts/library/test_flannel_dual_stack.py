"""How a node makes flannel on the other nodes of a dual-stack cluster notice its address."""

from __future__ import annotations

import json
import shlex
import subprocess
from pathlib import Path

import pytest

from etcd_renumber.model.command_pattern import matches
from etcd_renumber.plugins.flannel import ANNOUNCE
from tests.support.addon_phases import commands_of
from tests.support.lib_call import call

PREFIX = "flannel.alpha.coreos.com/"
VXLAN = '{"VNI":1,"VtepMAC":"5e:01:02:03:04:05"}'
DUAL_STACK = {"public-ip": "192.168.110.10", "backend-data": VXLAN, "backend-v6-data": VXLAN}
MOVE = "whole_cluster; wait_for_network_plugin $OLD"
RECOVERY = "whole_cluster; recovery; wait_for_tunnel_address"
UNDO_RECOVERY = "whole_cluster; recovery; remember addons-restarted yes; restore_tunnel_annotations"


def run(root: Path, code: str, annotations: dict[str, str], verb: str = "apply") -> subprocess.CompletedProcess[str]:
    node = {"metadata": {"annotations": {PREFIX + name: value for name, value in annotations.items()}}}
    (root / "nodes").write_text(json.dumps({"items": [node]}, indent=2))
    fakes = f"""
    node_api() {{ [[ $1 == PATCH ]] || cat {root}/nodes; }}
    node_name() {{ echo master1; }}
    tunnel_sources() {{ :; }}
    """
    return call(root, fakes + code, verb=verb)


@pytest.mark.parametrize(
    ("code", "ipv6"), [(MOVE, VXLAN), (RECOVERY, '{"PublicKey":"a+b/c="}'), (UNDO_RECOVERY, "null")]
)
def test_one_request_changes_the_text_of_both_annotations(tmp_path: Path, code: str, ipv6: str) -> None:
    (line,) = commands_of(run(tmp_path, code, DUAL_STACK | {"backend-v6-data": ipv6}))
    assert matches(ANNOUNCE, {"node": "master1"}, line)
    written = json.loads(shlex.split(line)[-1])["metadata"]["annotations"]
    assert written == {f"{PREFIX}backend-data": f" {VXLAN}", f"{PREFIX}backend-v6-data": f" {ipv6}"}


@pytest.mark.parametrize(
    ("annotations", "verb"),
    [
        ({"backend-v6-data": ""}, "apply"),
        ({"backend-data": f" {VXLAN}", "backend-v6-data": f" {VXLAN}"}, "apply"),
        ({"public-ip": "203.0.113.7"}, "apply"),
        ({}, "verify"),
    ],
    ids=["IPv4 alone", "done before", "another network", "flannel has restarted since"],
)
def test_nothing_is_due_in_other_cases(tmp_path: Path, annotations: dict[str, str], verb: str) -> None:
    result = run(tmp_path, f"{MOVE}; ((failed_checks == 0))", DUAL_STACK | annotations, verb)
    assert (result.returncode, commands_of(result)) == (0, [])


def test_a_move_of_the_members_leaves_it_to_the_operator(tmp_path: Path) -> None:
    result = run(tmp_path, "compgen() { :; }; require_network_plugin_has_left $OLD", DUAL_STACK)
    assert (result.returncode, commands_of(result)) == (3, [])
    assert "[flannel-dual-stack]" in result.stderr
