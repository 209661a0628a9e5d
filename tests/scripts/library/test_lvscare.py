"""The driver for lvscare. The process, the IPVS table and the route are fakes."""

from __future__ import annotations

from pathlib import Path

import pytest

from tests.support.lib_call import call

SERVICE = "10.103.97.2:6443"
MANIFEST = f"""spec:
  containers:
  - args: [care, --vs, '{SERVICE}', --rs, '192.168.100.11:6443', --rs, '192.168.100.12:6443']
    env:
    - name: LVSCARE_NODE_IP
      value: 192.168.100.10
"""
TABLE = f"""-A -t {SERVICE} -s rr
-a -t {SERVICE} -r 192.168.100.11:6443 -m -w 1
-a -t {SERVICE} -r 192.168.110.11:6443 -m -w 1
-a -t {SERVICE} -r 192.168.100.12:6443 -m -w 1
-a -t 10.96.0.1:443 -r 192.168.100.11:6443 -m -w 1
"""


def with_process(backend: str) -> str:
    """Return code that starts a process with lvscare's arguments. It ends with the script."""
    return f"""whole_cluster
coproc bash -c 'echo; read' care --vs {SERVICE} --rs={backend}:6443,192.168.100.12:6443
read -ru "${{COPROC[0]}}"
pids_of() {{ echo "$COPROC_PID"; }}
"""


def flush(root: Path, direction: str, backend: str, gateway: str) -> list[str]:
    """Return the commands that the hook runs."""
    (root / "ipvsadm").write_text(f"#!/bin/sh\necho '{TABLE}'\n")
    (root / "ipvsadm").chmod(0o755)
    code = f"""{with_process(backend)}
PATH={root}:$PATH
config_files() {{ echo lvscare.yaml; }}
ip() {{ if [[ $5 == {gateway} ]]; then echo "$3 dev eth0 metric 50"; fi; }}
run() {{ echo "$*" >>{root}/commands; }}
lvscare_flush {direction}
"""
    result = call(root, code)
    assert result.returncode == 0, result.stderr
    return (root / "commands").read_text().splitlines()


@pytest.mark.parametrize("editor", ["balancer_config opened lvscare", "repaired_config lvscare -"])
def test_the_backends_and_the_address_of_the_node_are_replaced(tmp_path: Path, editor: str) -> None:
    (tmp_path / "manifest").write_text(MANIFEST)
    result = call(tmp_path, f"whole_cluster; API_PORT=6443; {editor} {tmp_path}/manifest", verb="plan")
    assert result.stdout == MANIFEST.replace("100.11", "110.11").replace("100.10", "110.10")


@pytest.mark.parametrize(("direction", "left", "taken"), [("new", 100, 110), ("old", 110, 100)])
def test_only_its_own_former_backends_are_removed(tmp_path: Path, direction: str, left: int, taken: int) -> None:
    assert flush(tmp_path, direction, f"192.168.{taken}.11", gateway=f"192.168.{left}.10") == [
        f"ip route replace 10.103.97.2 via 192.168.{taken}.10 metric 50",
        f"ipvsadm --delete-server --tcp-service {SERVICE} --real-server 192.168.{left}.11:6443",
        f"ss -Kt state established dst {SERVICE}",
    ]


def test_the_former_process_is_not_taken_for_the_new_one(tmp_path: Path) -> None:
    code = with_process("192.168.100.11") + 'lvscare_has_switched new || echo "$problem_code"'
    assert call(tmp_path, code, verb="plan").stdout == "not-reloaded\n"
