"""Runs the real search for references, plans a move from its result, and runs that plan's code."""

from __future__ import annotations

import os
import subprocess
from dataclasses import replace
from pathlib import Path

from etcd_renumber.inputs.collect import SCRIPT_END, collect_script_text
from etcd_renumber.model.host_facts import parse_host_facts
from etcd_renumber.planning.plan import plan
from etcd_renumber.planning.references import references_of
from etcd_renumber.render.references import accepted_ids, reference_files
from etcd_renumber.render.runbooks import PHASES_BEGIN, PHASES_END, member_files
from harness.paths import TEMPLATES
from tests.support import lib_call
from tests.support.api_objects import listing_kubectl
from tests.support.whole_cluster import VIP, masters, plan_move, workers

NODE, NEW_NODE = "192.168.100.51", "192.168.110.51"
# This machine's files and mounts are replaced with those of the test.
FAKES = """
PATH={root}/bin:$PATH
search_files() {{ scan_lines "$1" file file <{root}/lines; }}
eval "real_$(declare -f search_mounts)"
search_mounts() {{ real_search_mounts "$1" {root}/mounts; }}
"""


def with_references(change, facts: str):
    """Return the plan as it would be if these lines were in the first member's host.txt."""
    cluster = change.cluster
    first = replace(cluster.facts["master1"], about=parse_host_facts(facts))
    return plan(replace(cluster, references=references_of(replace(cluster, facts={"master1": first}))))


class SearchedCluster:
    """One member, two workers and a VIP that move from 192.168.100.0/24 to 192.168.110.0/24."""

    def __init__(self, root: Path, objects=(), files=None, mounts="", kubectl=""):
        self.root = root
        (root / "bin").mkdir(parents=True)
        self.set_kubectl(kubectl or listing_kubectl(objects))
        (root / "lines").write_text("".join(f"{path}\t1:{line}\n" for path, line in (files or {}).items()))
        (root / "mounts").write_text(mounts)
        (root / "lib").symlink_to(TEMPLATES / "lib")

    def set_kubectl(self, script: str) -> None:
        (self.root / "bin/kubectl").write_text(script)
        (self.root / "bin/kubectl").chmod(0o755)

    def collect(self, other_facts: str = "") -> str:
        """Return the lines that collect.sh adds to host.txt."""
        (self.root / "host.txt").write_text(f"checked\tnodes\n{other_facts}")
        script = collect_script_text().removesuffix(SCRIPT_END) + FAKES.format(root=self.root)
        script += f"print_references control-plane {self.root}/host.txt\n"
        environment = {**os.environ, "HOME": str(self.root)}
        result = subprocess.run(["bash"], input=script, env=environment, capture_output=True, text=True, check=False)
        assert (result.returncode, result.stderr) == (0, "")
        return result.stdout

    def plan(self, change=None, **keys):
        """Collect and plan, and write the files that the library reads. Return the references."""
        self.facts = self.collect()
        keys = {"api_address": VIP, "objects": "all", **keys}
        change = change or plan_move(self.root / "plan", masters(1), workers(2), **keys)
        self.change = with_references(change, self.facts)
        for name, text in reference_files(self.change).items():
            (self.root / name).write_text(text)
        return self.change.cluster.references

    def run(self, code: str, verb: str = "apply") -> subprocess.CompletedProcess[str]:
        """Run this code on the first member. It can call the phases of the rendered runbook."""
        runbook = member_files(self.change, self.change.cluster.mapping.members[0])["runbook.sh"]
        lines = [
            runbook.partition(PHASES_BEGIN)[2].partition(PHASES_END)[0],
            "whole_cluster; api_server 6443 /nonexistent; host_steps :remove-address",
            *(f"accepted_reference {reference_id}" for reference_id in accepted_ids(self.change)),
            FAKES.format(root=self.root),
            code,
        ]
        return lib_call.call(self.root, "\n".join(lines), verb=verb, folder=self.root)
