"""The findings, warnings and console commands that `etcd-renumber recover` prints."""

from __future__ import annotations

import re
from collections.abc import Iterator, Mapping

from etcd_renumber.cli.terminal import (
    MAX_WORKERS_SHOWN,
    format_names,
    format_paragraph,
    format_table,
)
from etcd_renumber.model.addresses import Address
from etcd_renumber.model.change import Change
from etcd_renumber.model.problem import Problem
from etcd_renumber.recovery.diagnosis import Diagnosis
from etcd_renumber.recovery.hosts import MissingNode, RecoverySurvey

# The files in which a worker can have addresses: those of kubeadm, Kubespray, KubeKey and Sealos.
WORKER_FILES = (
    "/etc/kubernetes/kubelet.conf /etc/hosts /var/lib/kubelet/kubeadm-flags.env /etc/{default,sysconfig}/kubelet",
    "/etc/kubernetes/{kubelet.env,kubelet-config.yaml} /etc/nginx/nginx.conf /etc/haproxy/haproxy.cfg",
    "/etc/systemd/system/kubelet.service.d/10-kubeadm.conf /etc/kubekey/haproxy/haproxy.cfg",
    "/etc/kubernetes/manifests/kube-sealos-lvscare.yaml",
)


def format_findings(survey: RecoverySurvey, diagnosis: Diagnosis) -> str:
    """Return a table of the addresses, and the kinds of locations that still contain old ones."""
    nodes = sorted(diagnosis.nodes, key=lambda node: (not node.host.roles.server, not node.stale))
    shown = nodes[: len(survey.servers) + MAX_WORKERS_SHOWN]
    rows = [("NODE", "ROLE", "OLD ADDRESS", "NEW ADDRESS")]
    for node in shown:
        role = node.host.roles.title
        if node.former:
            rows.append((node.host.name, role, ", ".join(map(str, node.former)), str(node.address)))
        else:
            rows.append((node.host.name, role, str(node.address), "unchanged"))
    if hidden_count := len(nodes) - len(shown):
        rows.append((f"({hidden_count} more)", "worker", "", ""))
    if api := diagnosis.api_address:
        rows.append(("the API", "endpoint", str(api.old), str(api.new)))

    locations = list(dict.fromkeys(reference.location for node in nodes for reference in node.stale)) or ["kubeconfigs"]
    api_state = "The API does not answer." if survey.api.nodes is None else "The API answers."
    summary = f"{api_state} Old addresses were found in {format_names(locations)}."
    if api:
        summary += " To choose another address for the API, add --api-address."
    return f"\n{format_table(rows)}\n\n{format_paragraph(summary)}"


def format_impact(change: Change) -> str:
    """Return what the recovery restarts."""
    sentences = []
    restarted = [name for name, files in change.manifests.items() if any(file.changes for file in files)]
    if restarted:
        programs = "The control plane" if change.topology.is_stacked else "etcd or the control plane"
        sentences.append(f"{programs} restarts on {format_names(restarted)}, after etcd's data has been copied.")
    sentences.append("On each node that is cut off, kubelet, kube-proxy and the network plugin restart.")
    return format_paragraph(" ".join(sentences))


def kubeconfig_warning(message: str, moves: Mapping[Address, Address]) -> Problem:
    """Return the warning for a kubeconfig that the user must edit."""
    replacements = format_names([f"{old} with {new}" for old, new in moves.items()])
    hint = f"in its `server:`, replace {replacements}"
    return Problem(message, hint=hint, severity="warning", code="own-kubeconfig-has-old-address")


def left_out_warning(node: MissingNode) -> Problem:
    """Return the warning for a node of --without that the cluster still lists."""
    listed_as = "a member of etcd" if node.is_member else "a Node"
    removal = "`etcdctl member remove` and `kubectl delete node`" if node.is_member else "`kubectl delete node`"
    message = f"{node.name} was left out. It is still {listed_as}, and is not connected to the cluster"
    hint = f"if it is permanently lost, remove it with {removal}. Otherwise start it, and run this command again"
    return Problem(message, hint=hint, severity="warning", code="node-left-out")


def lost_node_error(node: MissingNode) -> Problem:
    """Return the error for a node that is still disconnected."""
    last_address = f" (last known address: {node.address})" if node.address else ""
    message = f"{node.name}{last_address} was not reached, and is not connected to the cluster"
    hint = "if it is switched off, start it. Otherwise run this command again with --host USER@ADDRESS for that node"
    if node.is_member:
        hint += ". If it is permanently lost, remove it with `etcdctl member remove` and `kubectl delete node`"
    elif node.is_control_plane:
        hint += f". If it is permanently lost, run `kubectl delete node {node.name}`"
    else:
        hint += f", or run the commands below. If it is permanently lost, run `kubectl delete node {node.name}`"
    return Problem(message, hint=hint, code="node-not-recovered")


def worker_repair_commands(node: MissingNode, moves: Mapping[Address, Address], api: Address) -> Iterator[str]:
    """Yield the commands that repair a worker at its console. `moves` are the former addresses of the API."""
    replacements: dict[Address, object] = dict(moves)
    if node.address and node.address not in replacements:
        yield f"new=$(ip -o route get {api} | sed 's/.* src //; s/ .*//')"
        replacements[node.address] = "$new"
    if replacements:
        # "t" ends the script after a replacement, because a new address may be another node's old one.
        script = "; t; ".join(rf"s/\b{re.escape(str(old))}\b/{new}/" for old, new in replacements.items())
        yield f"files=$(sudo ls {' '.join(WORKER_FILES)} 2>/dev/null || true)"
        yield f'sudo sed -i.old "{script}" $files'
    yield "sudo reboot"
