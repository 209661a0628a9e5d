"""Ansible passes the arguments of the mapping's `address_command` on as text, and does not evaluate them."""

from __future__ import annotations

from pathlib import Path

from etcd_renumber.export.ansible import export_fleet
from harness.scenario import hosts, make_scenario
from tests.support.command_line import run

ARGUMENTS = [
    "/opt/change", "0110", "yes", "1.10", "off", "22:00", "*", "~",
    "{{7*7}}", "$HOME", "'a'", '"', "\\n", "größe",
]  # fmt: skip
PLAYBOOK = """\
- hosts: localhost
  connection: local
  gather_facts: false
  tasks:
    - ansible.builtin.include_vars: changes/test.yml
    - ansible.builtin.command:
        argv: "{{ ['sh', 'record.sh'] + address_command }}"
        expand_argument_vars: false
"""


def export_cluster(tmp: Path) -> Path:
    export_fleet([make_scenario(tmp, hosts(1), address_command=" ".join(ARGUMENTS)).folder], tmp / "fleet")
    return tmp / "fleet"


def test_ansible_passes_the_arguments_on_unchanged(tmp_path: Path) -> None:
    fleet = export_cluster(tmp_path)
    (fleet / "record.yml").write_text(PLAYBOOK)
    (fleet / "record.sh").write_text("printf '%s\\n' \"$@\" >arguments.txt\n")
    run("ansible-playbook", fleet / "record.yml")
    assert (fleet / "arguments.txt").read_text(encoding="utf-8").splitlines() == ARGUMENTS
