"""Runs the checks of `verify-cluster` without a change folder, if `recover` has repaired no node."""

from __future__ import annotations

from collections.abc import Iterator, Sequence

from etcd_renumber.assets import template
from etcd_renumber.inputs.collect import run_at_new_address
from etcd_renumber.model.problem import Problem, Refused
from etcd_renumber.phases.recovery import VERIFY_CLUSTER
from etcd_renumber.planning.host_layout import secure_port_of
from etcd_renumber.recovery.diagnosis import NodeFinding
from etcd_renumber.recovery.hosts import RecoverySurvey
from etcd_renumber.recovery.library_script import library_script
from etcd_renumber.recovery.overrides import Overrides

TIMEOUT_SECONDS = 600


def check_cluster(survey: RecoverySurvey, member: NodeFinding, overrides: Overrides) -> Iterator[Problem]:
    """Yield an error for each fault of the cluster, and a warning for each unavailable workload."""
    flags = member.host.api_flags
    ca = flags.get("client-ca-file") or "/etc/kubernetes/pki/ca.crt"
    left_out = [node.name for node in survey.api.nodes or () if not survey.is_connected(node.name)]
    script = script_text([member.host.name, str(member.address), str(secure_port_of(flags)), ca, *left_out])
    try:
        lines = run_at_new_address(member.host.target, script, TIMEOUT_SECONDS).decode(errors="replace").splitlines()
    except Refused as refused:
        yield _not_checked(refused.problems[0].fact)
        return
    if "checked" not in lines:
        yield _not_checked(f"the output from {member.host.name} is incomplete")
        return
    for kind, name, text in (line.split(" ", 2) for line in lines if line.count(" ") >= 2):
        message = f"{text} (ID {name})"
        if kind == "unavailable":
            yield Problem(message, severity="warning", code="workload-unavailable")
        elif kind != "fault":
            continue
        elif name in overrides.allowed_references or VERIFY_CLUSTER.name in overrides.confirmations:
            yield Problem(message, severity="warning", code="cluster-not-working")
        else:
            hint = (
                "check the firewalls, kubelet, kube-proxy and the network plugin. To accept a fault that no address "
                "change has caused, add --allow-reference ID"
            )
            yield Problem(message, hint=hint, code="cluster-not-working")


def script_text(arguments: Sequence[str]) -> str:
    """Return a script that contains the library, and calls `check_cluster` with these arguments."""
    return library_script(["check_cluster", *arguments], template("runbook/check_cluster.sh"))


def _not_checked(reason: str) -> Problem:
    hint = "fix the cause, then run this command again"
    return Problem(f"kubelets, the pod network and workloads were not checked: {reason}", hint=hint, code="not-checked")
