"""The rendered phases that compare the cluster with its baseline, with a fake API and a fake clock."""

from __future__ import annotations

import json
import re
import subprocess
from dataclasses import dataclass
from pathlib import Path

import pytest

from etcd_renumber.render.change_folder import render
from tests.support.lib_call import call
from tests.support.whole_cluster import plan_complete_move
from tests.support.workload_cases import AFTER, BEFORE, BROKEN_IDS, Object, ids_in

KINDS = ("Deployment", "StatefulSet", "DaemonSet", "APIService", "Service", "EndpointSlice", "Pod", "Node")
FAKES = r"""whole_cluster
for name in require_completed no_node_reports_an_old_address flannel_require_paths show_references \
  require_no_blocking_reference require_no_reference_due require_no_listener_on_departing require_undone \
  require_address remove_added_node_ip_flag flannel_finish node_object_faults service_faults \
  api_get check_name_servers; do
  eval "$name() { :; }"
done
ready_api_address() { echo "$NEW"; }
clock=0 tick=200 breaks_at=0
sleep() { clock=$((clock + tick)); }
uptime_seconds() { echo $clock; }
admin_api() {
  local path=${2%%\?*} side=after
  if ((clock < breaks_at)); then side=before; fi
  cat "$STATE/../$side-${path##*/}.json"
}
"""
NODE = {"kind": "Node", "metadata": {"name": "worker1"}}


def pod(period: int, priority: str = "") -> Object:
    probe = {"timeoutSeconds": 1, "periodSeconds": period, "failureThreshold": 3}
    containers = [{"readinessProbe": {**probe, "periodSeconds": 2}}, {"name": "plain"}, {"readinessProbe": probe}]
    return {"kind": "Pod", "spec": {"priorityClassName": priority, "containers": containers}}


def api_service(available: str) -> Object:
    status = {"conditions": [{"type": "Available", "status": available}]}
    return {"kind": "APIService", "metadata": {"name": "v1.example.com"}, "status": status}


@dataclass
class Member:
    root: Path
    functions: str

    def serve(self, before: list[Object], after: list[Object]) -> None:
        """Save a baseline with the first objects. Later phases get the others."""
        for side, objects in (("before", before), ("after", after)):
            for kind in KINDS:
                items = [entry for entry in (*objects, NODE) if entry["kind"] == kind]
                (self.root / f"{side}-{kind.lower()}s.json").write_text(json.dumps({"items": items}, indent=2))
        result = self.run("PHASE=preflight breaks_at=9999; save_baseline cluster")
        assert result.returncode == 0, result.stderr

    def run(self, code: str) -> subprocess.CompletedProcess[str]:
        return call(self.root, f"{FAKES}{self.functions}\n{code}")


@pytest.fixture(scope="module")
def functions(tmp_path_factory: pytest.TempPathFactory) -> str:
    runbook = render(plan_complete_move(tmp_path_factory.mktemp("plan")))["hosts/master1/runbook.sh"]
    return "\n".join(re.findall(r"(?ms)^\w+\(\) \{$.*?^\}$", runbook))


@pytest.fixture
def member(tmp_path: Path, functions: str) -> Member:
    return Member(tmp_path, functions)


@pytest.mark.parametrize(
    ("phase", "status"),
    [("check_references", 3), ("verify_cluster", 5), ("VERB=undo PHASE=preflight; undo_preflight", 5)],
)
def test_exactly_the_broken_workloads_are_named_in_spite_of_confirm(member: Member, phase: str, status: int) -> None:
    member.serve([*BEFORE, api_service("True")], [*AFTER, api_service("False")])
    result = member.run(f"confirmed=yes; {phase}")
    assert (result.returncode, ids_in(result.stderr)) == (status, {*BROKEN_IDS, "apiservice:v1.example.com"})
    assert "[cluster-not-working]" in result.stderr


def test_an_accepted_fault_excuses_no_other_and_is_remembered(member: Member) -> None:
    member.serve(BEFORE, AFTER)
    first, *others = sorted(BROKEN_IDS)
    assert ids_in(member.run(f"allowed_references=({first}); check_references").stderr) == set(others)
    result = member.run(f"allowed_references=({' '.join(others)}); verify_cluster; echo $phase_result")
    assert (result.returncode, result.stdout.split()[-1]) == (0, "confirmed")


def test_the_mapping_can_accept_a_fault(member: Member) -> None:
    member.serve([api_service("True")], [api_service("False")])
    assert member.run("accepted_references=(apiservice:v1.example.com); verify_cluster").returncode == 0


def test_the_first_active_member_needs_a_baseline(member: Member) -> None:
    assert member.run("HOST=master2; require_cluster_as_before").returncode == 0
    result = member.run("HOST=master2 active_members=(master2 master3); require_cluster_as_before")
    assert result.returncode == 3 and "[not-checked]" in result.stderr


def test_a_pod_that_becomes_unready_three_probes_later_fails_the_verdict(member: Member) -> None:
    member.serve([*BEFORE, pod(60)], AFTER)
    result = member.run("tick=90 breaks_at=181; verify_cluster")
    assert (result.returncode, ids_in(result.stderr)) == (5, BROKEN_IDS)


@pytest.mark.parametrize(
    ("entry", "seconds"), [(pod(10, "system-cluster-critical"), 0), (pod(10), 36), (pod(900), 300)]
)
def test_only_the_probes_of_applications_cause_a_wait(member: Member, entry: Object, seconds: int) -> None:
    member.serve([], [entry])
    assert member.run("tick=6; verify_cluster; echo $clock").stdout.split()[-1] == str(seconds)


@pytest.mark.parametrize("check", ["verify_cluster", "recovery; require_working_cluster"])
def test_every_kubelet_must_be_reachable_unless_it_is_lost(member: Member, check: str) -> None:
    member.serve([], [])
    check = f"api_get() {{ return 1; }}; {check}"
    assert ids_in(member.run(check).stderr) == {"kubelet:worker1"}
    assert member.run(f"left_out_hosts=(worker1); {check}").returncode == 0


def test_a_recovery_lists_workloads_without_failing_or_waiting(member: Member) -> None:
    member.serve([], AFTER)
    result = member.run("recovery; require_working_cluster; warn_about_unavailable_workloads; echo $clock")
    assert (result.returncode, result.stdout.split()[-1]) == (0, "0")
    assert ids_in(result.stdout) >= BROKEN_IDS


def test_a_recovery_requires_daemonsets_on_the_host_network(member: Member) -> None:
    agent = {"kind": "DaemonSet", "metadata": {"namespace": "a", "name": "b"}, "status": {"numberUnavailable": 1}}
    member.serve([], [{**agent, "spec": {"template": {"spec": {"hostNetwork": True}}}}])
    assert ids_in(member.run("recovery; require_working_cluster").stderr) == {"daemonset:a/b"}


@pytest.mark.parametrize("resource", ["deployments", "apiservices", "endpointslices"])
def test_a_list_that_cannot_be_read_is_not_an_empty_one(member: Member, resource: str) -> None:
    member.serve([], [])
    (member.root / f"after-{resource}.json").unlink()
    result = member.run("warn_about_unavailable_workloads; verify_cluster")
    assert result.returncode == 5 and "[not-checked]" in result.stdout and "[not-checked]" in result.stderr


def test_an_application_check_is_part_of_the_verdict(member: Member) -> None:
    member.functions += "\napplication_check check:1 tcp old new 80; connect_to() { [[ $1 == old ]]; }"
    member.serve([], [])
    assert ids_in(member.run("verify_cluster").stderr) == {"check:1"}
    assert member.run("VERB=undo PHASE=preflight; undo_preflight").returncode == 0
