"""Runs the rendered phases for add-ons on plain files, with a fake kubectl and a fake API."""

from __future__ import annotations

import json
import re
import subprocess
import sys
from pathlib import Path
from typing import Any

from etcd_renumber.model.change import Change
from etcd_renumber.model.nodes import Addons
from etcd_renumber.planning.command_values import is_allowed
from etcd_renumber.render.change_folder import render
from tests.support import lib_call
from tests.support.whole_cluster import masters, plan_move, workers

# The members are those of lib_call: master3 stays.
MEMBERS = [*masters(2), masters(3, moves=False)[2]]
NODES = [*MEMBERS, *workers(1)]
KUBECTL = Path(__file__).with_name("fake_kubectl.py")
PRELUDE = """
whole_cluster
cluster_worker worker1 192.168.100.51/24 192.168.110.51/24 eth0 eth0 - -
completed_before=' preflight '
kubectl() {{ {python} -IS {kubectl} {root}/objects.json "$@"; }}
admin_api() {{
  local path=${{2%%\\?*}}
  if [[ $1 == DELETE ]]; then
    kubectl delete pod "${{path##*/}}"
    sed -i "s/uid-of-${{path##*/}}/&-new/" {root}/pods*.json
  elif [[ $2 =~ spec.nodeName%3D([a-z0-9]+) ]]; then
    cat "{root}/pods-on-${{BASH_REMATCH[1]}}.json"
  else
    cat "{root}/${{path##*/}}.json"
  fi
}}
require_programs() {{ :; }}
new_pod_is_admitted() {{ :; }}
# Every wait ends after three attempts.
clock={root}/clock
echo 0 >"$clock"
sleep() {{ echo $(($(<"$clock") + 200)) >"$clock"; }}
uptime_seconds() {{ cat "$clock"; }}
"""


def plan_with(tmp: Path, addons: Addons) -> Change:
    return plan_move(tmp, MEMBERS, NODES[3:], addons)


def daemonset(namespace: str, *containers: dict[str, Any]) -> dict[str, Any]:
    status = {"observedGeneration": 1, "desiredNumberScheduled": 4, "updatedNumberScheduled": 4, "numberAvailable": 4}
    spec = {"updateStrategy": {"type": "RollingUpdate"}, "template": {"spec": {"containers": list(containers)}}}
    return {"metadata": {"namespace": namespace, "generation": 1}, "spec": spec, "status": status}


def node_objects(side: str) -> list[dict[str, Any]]:
    """Return the Nodes with their "old" or their "new" addresses."""
    return [
        {
            "metadata": {"name": node.name, "annotations": {"projectcalico.org/IPv4Address": f"{address}/24"}},
            "status": {
                "addresses": [{"type": "InternalIP", "address": address}, {"type": "Hostname", "address": node.name}]
            },
        }
        for node in NODES
        for address in [str(getattr(node, side))]
    ]


class FakeCluster:
    """`objects` are what kubectl reads and changes. `fakes` is further bash."""

    def __init__(self, root: Path, change: Change, objects: dict[str, Any], fakes: str = "") -> None:
        self.root, self.change, self.objects, self.fakes = root, change, objects, fakes
        runbook = render(change)["hosts/master1/runbook.sh"]
        self.functions = "\n".join(re.findall(r"(?ms)^\w+\(\) \{$.*?^\}$", runbook))
        self.serve("nodes", node_objects("old"))

    def serve(self, resource: str, items: list[dict[str, Any]]) -> None:
        """Make the API return this list."""
        (self.root / f"{resource}.json").write_text(json.dumps({"items": items}, indent=2))
        if resource == "pods":
            for node in NODES:
                self.serve(f"pods-on-{node.name}", [pod for pod in items if pod["spec"]["nodeName"] == node.name])

    def run(self, verb: str, phase: str, *, kill_after: int = 0) -> subprocess.CompletedProcess[str]:
        """Run a phase on master1, and check that `report` would allow its commands."""
        (self.root / "objects.json").write_text(json.dumps(self.objects))
        code = PRELUDE.format(python=sys.executable, kubectl=KUBECTL, root=self.root) + self.fakes + self.functions
        if kill_after:
            code += f"\njournal_command() {{ ((commands_run < {kill_after})) || kill -KILL $$; }}"
        function = ("undo_" if verb == "undo" else "") + phase.replace("-", "_")
        result = lib_call.call(self.root, f"{code}\n{function}\nfinish_phase", verb=verb)
        self.objects = json.loads((self.root / "objects.json").read_text())

        member = self.change.cluster.mapping.members[0]
        for line in commands_of(result):
            line = line.replace(f"{self.root}/state", self.change.state_directory)
            assert is_allowed(self.change, member, verb, phase, line, completed=True), line
        return result

    def run_or_fail(self, verb: str, phase: str) -> list[str]:
        """Run a phase that must succeed, and return its commands."""
        result = self.run(verb, phase)
        assert result.returncode == 0, result.stdout + result.stderr
        return commands_of(result)

    def refusal(self, verb: str, phase: str) -> tuple[int, str]:
        """Run a phase that must change nothing, and return its exit status and the code of its problem."""
        result = self.run(verb, phase)
        assert commands_of(result) == []
        return result.returncode, "".join(re.findall(r"(?m)\[([a-z-]+)\]$", result.stderr))


def commands_of(result: subprocess.CompletedProcess[str]) -> list[str]:
    return re.findall(r"(?m)^    # (.*)", result.stdout)
