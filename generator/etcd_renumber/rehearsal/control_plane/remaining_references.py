"""Finds references to old addresses that remain after the last step."""

from __future__ import annotations

import json
import re
from typing import Any

from etcd_renumber.rehearsal.driver import address_of_socket
from etcd_renumber.rehearsal.kubeadm.cluster import LabCluster

SEARCHED_PATHS = "/etc/kubernetes /var/lib/kubelet/config.yaml /var/lib/kubelet/kubeadm-flags.env /etc/default/kubelet"
FIND_CERTIFICATES_SCRIPT = """shopt -s nullglob
for file in /etc/kubernetes/pki/*.crt /etc/kubernetes/pki/etcd/*.crt; do
  names=$(openssl x509 -in "$file" -noout -text | grep -A 1 'Subject Alternative Name') || continue
  for old in "$@"; do
    [[ $names, != *"$old,"* ]] || printf '%s\\n' "$file"
  done
done | sort -u
"""
KINDS = "configmaps,endpoints,endpointslices,pods,nodes"


def find_remaining_references(cluster: LabCluster) -> list[str]:
    """Return the files, certificates, API objects and control plane connections that use a removed address."""
    old_addresses = [str(n.old) for n in cluster.spec.members if n.old != n.new]
    return [*_find_on_hosts(cluster, old_addresses), *_find_in_objects(cluster, old_addresses)] if old_addresses else []


def _find_on_hosts(cluster: LabCluster, old_addresses: list[str]) -> list[str]:
    references = []
    patterns = [word for old in old_addresses for word in ("-e", old)]
    for node in cluster.spec.control_plane:
        machine = cluster[node.name]
        grep_command = [
            "bash",
            "-c",
            f'grep -rlwF "$@" --exclude-dir=pki {SEARCHED_PATHS} 2>/dev/null || true',
            "-",
            *patterns,
        ]
        references += [f"{node.name}: {file}" for file in machine.run(grep_command).out.splitlines()]
        certificates = machine.run(
            ["bash", "-c", FIND_CERTIFICATES_SCRIPT, "-", *(f"IP Address:{a}" for a in old_addresses)]
        )
        references += [f"{node.name}: certificate {file}" for file in certificates.out.splitlines()]
        established, listening = (
            machine.run_or_fail(["ss", "-Htnp", "state", s]) for s in ("established", "listening")
        )
        references += [f"{node.name}: {text}" for text in connections(established, listening, old_addresses)]
    return list(dict.fromkeys(references))


def connections(established: str, listening: str, old_addresses: list[str]) -> list[str]:
    """Return the connections in the output of `ss` that use an address that is gone.

    A server keeps its end of a connection from such an address until a timeout, because the client cannot close it
    any more. That is no reference to the address. If the client is still there, it is listed on its own host.
    """
    server_ports = {row.split()[2].rpartition(":")[2] for row in listening.splitlines()}
    references = []
    for row in established.splitlines():
        local, peer = row.split()[2:4]
        process = re.search(r'\("([^"]+)"', row)
        is_server = local.rpartition(":")[2] in server_ports
        if process and (
            address_of_socket(local) in old_addresses or (address_of_socket(peer) in old_addresses and not is_server)
        ):
            references.append(f"connection of {process[1]}, {local} to {peer}")
    return references


def _find_in_objects(cluster: LabCluster, old_addresses: list[str]) -> list[str]:
    pattern = re.compile(rf"(?<![\w.])({'|'.join(map(re.escape, old_addresses))})(?![\w.])")
    references = []
    for namespace in ("kube-system", "kube-public", "default"):
        # Skip the ConfigMaps in the default namespace, because the load writers create theirs there.
        kinds = KINDS if namespace != "default" else KINDS.partition(",")[2]
        result = cluster.kubectl("get", kinds, f"--namespace={namespace}", "-o", "json")
        if result.exit:
            references.append(f"not checked: the API objects in {namespace}; kubectl exited with status {result.exit}")
            continue
        for item in json.loads(result.out)["items"]:
            if pattern.search(json.dumps({k: v for k, v in item.items() if k != "metadata"} | _annotations_of(item))):
                references.append(f"{item['kind']} {_name_of(item)}")
    return list(dict.fromkeys(references))


def _annotations_of(item: dict[str, Any]) -> dict[str, Any]:
    return {"annotations": item["metadata"].get("annotations", {})}


def _name_of(item: dict[str, Any]) -> str:
    namespace = item["metadata"].get("namespace")
    return f"{namespace}/{item['metadata']['name']}" if namespace else str(item["metadata"]["name"])
