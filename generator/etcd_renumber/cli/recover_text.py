"""What `etcd-renumber recover` prints."""

from __future__ import annotations

import re
from collections.abc import Iterator, Mapping

from etcd_renumber.cli.cluster_summary import MOST_WORKERS_SHOWN
from etcd_renumber.cli.messages import table
from etcd_renumber.model.change import Address, Change
from etcd_renumber.model.problem import Problem
from etcd_renumber.recovery.diagnosis import Diagnosis
from etcd_renumber.recovery.hosts import Missing, Survey
from etcd_renumber.render.markdown import listed

# The last one is /etc/default/kubelet or /etc/sysconfig/kubelet.
KUBELET_FILES = "/etc/kubernetes/kubelet.conf /etc/hosts /var/lib/kubelet/kubeadm-flags.env /etc/[ds]*/kubelet"


def findings(survey: Survey, diagnosis: Diagnosis) -> str:
    """Return a table of the addresses, and the kinds of places that still have old ones."""
    nodes = sorted(diagnosis.nodes, key=lambda node: (not node.host.is_member, not node.stale))
    shown = nodes[: len(survey.members) + MOST_WORKERS_SHOWN]
    rows = [("NODE", "ROLE", "OLD ADDRESS", "NEW ADDRESS")]
    for node in shown:
        role, old = "control plane" if node.host.is_member else "worker", ", ".join(map(str, node.former))
        rows.append((node.host.name, role, old or str(node.address), str(node.address) if old else "unchanged"))
    if others := len(nodes) - len(shown):
        rows.append((f"({others} more)", "worker", "", ""))
    if api := diagnosis.api_address:
        rows.append(("the API", "endpoint", str(api.old), f"{api.new} (to choose another, add --api-address)"))

    places = list(dict.fromkeys(reference.place for node in nodes for reference in node.stale)) or ["kubeconfigs"]
    state = "The API does not answer." if survey.api.nodes is None else "The API answers."
    return f"\n{table(rows)}\n\n{state} Old addresses were found in {listed(places)}."


def impact(change: Change) -> str:
    """Return what the recovery restarts."""
    sentences = []
    if restarted := [name for name, files in change.manifests.items() if any(file.changes for file in files)]:
        sentences.append(f"The control plane restarts on {listed(restarted)}, after etcd's data has been copied.")
    sentences.append("On each node that is cut off, kubelet, kube-proxy and the network plugin restart.")
    return " ".join(sentences)


def unreached(node: Missing) -> Problem:
    """Return the error for a node that is still cut off."""
    was = f" (last known address: {node.address})" if node.address else ""
    fact = f"{node.name}{was} was not reached, and is not connected to the cluster"
    hint = "if it is switched off, start it. Otherwise run this command again with --host USER@ADDRESS for that node"
    if node.is_member:
        hint += ". If it is permanently lost, remove it with `etcdctl member remove` and `kubectl delete node`"
    else:
        hint += f", or run the commands below. If it is permanently lost, run `kubectl delete node {node.name}`"
    return Problem(fact, hint=hint, code="node-not-recovered")


def worker_commands(node: Missing, moves: Mapping[Address, Address], api: Address) -> Iterator[str]:
    """Yield the commands that repair a worker at its console. `moves` are the former addresses of the API."""
    pairs: dict[Address, object] = dict(moves)
    if node.address and node.address not in pairs:
        yield f"new=$(ip -o route get {api} | sed 's/.* src //; s/ .*//')"
        pairs[node.address] = "$new"
    if pairs:
        # "t" ends the script after a replacement, because a new address may be another node's old one.
        script = "; t; ".join(rf"s/\b{re.escape(str(old))}\b/{new}/" for old, new in pairs.items())
        yield f'sudo sed -i.old "{script}" {KUBELET_FILES}'
    yield "sudo reboot"
