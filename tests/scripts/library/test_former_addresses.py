"""A recovery handles every former address of a node, not only the latest one."""

from __future__ import annotations

import json
import subprocess
from pathlib import Path

import pytest

from tests.support.lib_call import call

OLD, EARLIER, NEW = "192.168.100.10", "192.168.90.10", "192.168.110.10"
DECLARATIONS = f"""whole_cluster; recovery; earlier_addresses master1 {EARLIER}
api_server 6443 ca.crt
sleep() {{ :; }}
systemctl() {{ :; }}
"""
# Keeps one ConfigMap in FILE.
KUBECTL = 'kubectl() { if [[ $3 == replace ]]; then cp "${5#*=}" FILE; else cat FILE; fi; }\n'


def run(file: Path, code: str, verb: str = "apply") -> subprocess.CompletedProcess[str]:
    return call(file.parent, DECLARATIONS + code.replace("FILE", str(file)), verb=verb)


@pytest.mark.parametrize(
    ("line", "function"),
    [("server: https://{}:6443\n", "stage_former_servers"), ("--address={}\n", "stage_former_kubelet_addresses")],
)
def test_a_file_with_both_addresses_is_repaired(tmp_path: Path, line: str, function: str) -> None:
    file = tmp_path / "file"
    file.write_text(line.format(OLD) + line.format(EARLIER))
    assert run(file, f"{function} FILE; install_staged_files").returncode == 0
    assert file.read_text() == line.format(NEW) * 2


POD_ON_EARLIER_ADDRESS = f"""pod_address={EARLIER}
kubelet_is_listening() {{ :; }}
own_node() {{ echo {NEW}; }}
own_pods() {{ echo shop exporter Running $pod_address; }}
"""


def test_a_pod_on_the_earlier_address_blocks(tmp_path: Path) -> None:
    result = call(tmp_path, DECLARATIONS + POD_ON_EARLIER_ADDRESS + "require_no_blocking_reference in_node_and_pods")
    assert result.returncode == 3 and "(ID pod:shop/exporter)" in result.stderr


def test_a_pod_on_the_earlier_address_is_refreshed(tmp_path: Path) -> None:
    code = f"journal_command() {{ pod_address={NEW}; }}; refresh_former_node_addresses"
    result = call(tmp_path, DECLARATIONS + POD_ON_EARLIER_ADDRESS + code)
    assert result.returncode == 0 and "# systemctl restart kubelet" in result.stdout


def test_a_backend_on_the_earlier_address_blocks(tmp_path: Path) -> None:
    file = tmp_path / "haproxy.cfg"
    file.write_text(f"server master1 {EARLIER}:6443\n")
    fakes = "balancer_files() { echo FILE; }; config_files() { :; }"
    result = run(file, f"{fakes}; require_no_blocking_reference in_load_balancers")
    assert result.returncode == 3 and f"(ID balancer:{file})" in result.stderr


@pytest.mark.parametrize(
    "text",
    [f"server: https://{EARLIER}:6443\n", f"certSANs:\n- {OLD}\n- {NEW}\n- {EARLIER}\nendpoint: {OLD}\n"],
    ids=["the earlier address", "all three addresses"],
)
def test_the_undo_gives_a_configmap_the_addresses_that_it_had(tmp_path: Path, text: str) -> None:
    file = tmp_path / "configmap.json"
    file.write_text(json.dumps({"data": {"key": text}}, indent=4))
    assert run(file, KUBECTL + "repair_configmaps a/b").returncode == 0
    assert json.loads(file.read_text())["data"]["key"] == text.replace(OLD, NEW).replace(EARLIER, NEW)
    file.write_text(file.read_text().replace(":6443", ":8443"))

    # The first undo stops at its last command.
    assert run(file, KUBECTL + "rm() { false; }; restore_configmaps a/b", "undo").returncode == 1
    assert run(file, KUBECTL + "restore_configmaps a/b", "undo").returncode == 0
    assert json.loads(file.read_text())["data"]["key"] == text.replace(":6443", ":8443")
