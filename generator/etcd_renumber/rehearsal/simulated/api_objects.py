"""The objects that the fake API server returns.

They have the keys and the order of real ones. As in a real object, `managedFields` contains addresses too, which can
mislead a script.
"""

from __future__ import annotations

import hashlib
import time
from dataclasses import dataclass, field
from datetime import datetime, timezone
from pathlib import Path
from typing import Any

from etcd_renumber.manifests.static_pod import document_of
from etcd_renumber.rehearsal.lab.host_spec import Flags
from etcd_renumber.rehearsal.simulated.pods import ticks_of

CORE = "/api/v1"
LEASES = "/apis/coordination.k8s.io/v1/namespaces"
Fields = dict[str, Any]
# The seconds between two renewals of a Lease. The real components use the same interval.
LEADERS = {"kube-controller-manager": 2.0, "kube-scheduler": 2.0}
# This corresponds to nodeLeaseDurationSeconds: 8. With the default of 40, a real kubelet renews every 10 s.
NODE_LEASE = 2.0


@dataclass
class StaticPod:
    """A static pod from kubelet's state file. `argv` is the actual command line of its process."""

    pid: int
    ticks: str
    address: str
    manifest: dict[str, Any]
    argv: tuple[str, ...]

    @property
    def is_running(self) -> bool:
        """Whether the pod's process is running."""
        return ticks_of(self.pid) == self.ticks != ""


@dataclass
class ApiState:
    """The state of this host's kubelet, and the Unix time at which each Lease was last renewed."""

    node: str = ""
    address: str = ""
    kubelet: tuple[int, str] = (0, "")
    pods: dict[str, StaticPod] = field(default_factory=dict)
    renewed: dict[str, float] = field(default_factory=dict)
    holders: dict[str, tuple[int, str]] = field(default_factory=dict)
    # When other hosts renewed the Leases of their Nodes, by the path of the Lease.
    remote_leases: dict[str, float] = field(default_factory=dict)

    def read(self, state: dict[str, Any]) -> None:
        """Load the content of kubelet's state file."""
        node = state["node"]
        self.node = node["name"]
        self.address = node["address"]
        self.kubelet = (node["kubelet"]["pid"], node["kubelet"]["ticks"])
        self.pods = {
            name: StaticPod(p["pid"], p["ticks"], p["address"], dict(document_of(p["manifest"])), argv_of(p["pid"]))
            for name, p in state["pods"].items()
        }

    def renew(self) -> None:
        """Renew each Lease that is due and whose holder is running. A new holder renews at once."""
        owners = [
            (n, (self.pods[n].pid, self.pods[n].ticks), interval) for n, interval in LEADERS.items() if n in self.pods
        ]
        for name, owner, interval in [*owners, ("", self.kubelet, NODE_LEASE)]:
            due = self.holders.get(name) != owner or time.time() >= self.renewed.get(name, 0) + interval
            if due and ticks_of(owner[0]) == owner[1] != "":
                self.renewed[name] = time.time()
                self.holders[name] = owner


def argv_of(pid: int) -> tuple[str, ...]:
    """Return the command line of a process. It is empty if the process does not exist."""
    try:
        return tuple(Path(f"/proc/{pid}/cmdline").read_text().split("\0")[:-1])
    except OSError:
        return ()


def metadata(name: str, namespace: str, fields: dict[str, Any], **extra: Any) -> dict[str, Any]:
    """Return an object's metadata. `fields` are those that the manager of its status owns."""
    uid = hashlib.sha256(f"{namespace}/{name}".encode()).hexdigest()
    scope = {"namespace": namespace} if namespace else {}
    managed = {"manager": "kubelet", "operation": "Update", "apiVersion": "v1", "fieldsType": "FieldsV1"}
    dashed = "-".join((uid[:8], uid[8:12], uid[12:16], uid[16:20], uid[20:32]))
    meta = {"name": name} | scope | {"uid": dashed, "resourceVersion": str(1000 + int(time.time()) % 100000)}
    return meta | extra | {"managedFields": [managed | {"fieldsV1": fields, "subresource": "status"}]}


def node(api_state: ApiState) -> dict[str, Any]:
    """Return this host's Node."""
    addresses = [{"type": "InternalIP", "address": api_state.address}] if api_state.address else []
    addresses.append({"type": "Hostname", "address": api_state.node})
    fields: Fields = {
        "f:status": {"f:addresses": {'k:{"type":"InternalIP"}': {".": {}, "f:address": {}, "f:type": {}}}}
    }
    ready = {"type": "Ready", "status": "True", "reason": "KubeletReady"}
    status = {"conditions": [ready], "addresses": addresses, "daemonEndpoints": {"kubeletEndpoint": {"Port": 10250}}}
    meta = metadata(api_state.node, "", fields, labels={"kubernetes.io/hostname": api_state.node})
    return {"kind": "Node", "apiVersion": "v1", "metadata": meta, "spec": {}, "status": status}


def nodes(api_state: ApiState) -> dict[str, Any]:
    """Return a list with only this host's Node."""
    item = node(api_state)
    del item["kind"], item["apiVersion"]
    return {"kind": "NodeList", "apiVersion": "v1", "metadata": {"resourceVersion": "1000"}, "items": [item]}


def ips(address: str) -> list[dict[str, str]]:
    """Return an address in the format of hostIPs and podIPs."""
    return [{"ip": address}] if address else []


def pod(api_state: ApiState, name: str) -> dict[str, Any]:
    """Return the mirror pod of a manifest."""
    static_pod = api_state.pods[name]
    manifest_metadata = static_pod.manifest["metadata"]
    fields: Fields = {
        "f:status": {"f:hostIP": {}, "f:podIP": {}, "f:podIPs": {f'k:{{"ip":"{static_pod.address}"}}': {"f:ip": {}}}}
    }
    annotations = {"kubernetes.io/config.source": "file"} | (manifest_metadata.get("annotations") or {})
    mirror_name = f"{name}-{api_state.node}"
    namespace = str(manifest_metadata.get("namespace", "default"))
    meta = metadata(
        mirror_name, namespace, fields, labels=manifest_metadata.get("labels") or {}, annotations=annotations
    )
    ready = {"type": "Ready", "status": "True" if static_pod.is_running else "False"}
    status = {"phase": "Running", "conditions": [ready], "hostIP": api_state.address, "hostIPs": ips(api_state.address)}
    status |= {"podIP": static_pod.address, "podIPs": ips(static_pod.address)}
    spec = static_pod.manifest["spec"] | {
        "nodeName": api_state.node,
        "hostNetwork": bool(static_pod.manifest["spec"].get("hostNetwork")),
    }
    return {"kind": "Pod", "apiVersion": "v1", "metadata": meta, "spec": spec, "status": status}


def pods(api_state: ApiState) -> dict[str, Any]:
    """Return the list of this host's mirror pods."""
    items = [pod(api_state, name) for name in sorted(api_state.pods)]
    for item in items:
        del item["kind"], item["apiVersion"]
    return {"kind": "PodList", "apiVersion": "v1", "metadata": {"resourceVersion": "1000"}, "items": items}


def lease(api_state: ApiState, name: str) -> dict[str, Any]:
    """Return the Lease of the leader called `name`, or the Node's Lease if `name` is empty."""
    renew_time = datetime.fromtimestamp(api_state.renewed[name], timezone.utc).strftime("%Y-%m-%dT%H:%M:%S.%fZ")
    fields: Fields = {"f:spec": {"f:holderIdentity": {}, "f:renewTime": {}}}
    meta = metadata(name or api_state.node, "kube-system" if name else "kube-node-lease", fields)
    holder = f"{api_state.node}_5d1e6b0a-1c0e-4a53-9a57-8b2d3c0f7e11" if name else api_state.node
    spec: dict[str, Any] = {"holderIdentity": holder, "leaseDurationSeconds": 15 if name else 40}
    spec |= (
        {"acquireTime": renew_time, "renewTime": renew_time, "leaseTransitions": 1}
        if name
        else {"renewTime": renew_time}
    )
    return {"kind": "Lease", "apiVersion": "coordination.k8s.io/v1", "metadata": meta, "spec": spec}


def remote_lease(api_state: ApiState, path: str) -> dict[str, Any]:
    """Return the Lease of another host's Node."""
    renew_time = datetime.fromtimestamp(api_state.remote_leases[path], timezone.utc).strftime("%Y-%m-%dT%H:%M:%S.%fZ")
    name = path.rpartition("/")[2]
    meta = metadata(name, "kube-node-lease", {"f:spec": {"f:holderIdentity": {}, "f:renewTime": {}}})
    spec = {"holderIdentity": name, "leaseDurationSeconds": 40, "renewTime": renew_time}
    return {"kind": "Lease", "apiVersion": "coordination.k8s.io/v1", "metadata": meta, "spec": spec}


def endpoint_slice(flags: Flags) -> dict[str, Any]:
    """Return the EndpointSlice of the Service `kubernetes`, with only this host's API server."""
    own = flags.get("advertise-address")
    meta = metadata("kubernetes", "default", {"f:addressType": {}, "f:endpoints": {}, "f:ports": {}})
    addresses = [{"addresses": [own], "conditions": {"ready": True}}]
    ports = [{"name": "https", "port": int(flags.get("secure-port", "6443")), "protocol": "TCP"}]
    family = "IPv6" if ":" in own else "IPv4"
    head = {"kind": "EndpointSlice", "apiVersion": "discovery.k8s.io/v1", "metadata": meta}
    return head | {"addressType": family, "endpoints": addresses, "ports": ports}


def endpoints(flags: Flags) -> dict[str, Any]:
    """Return the Endpoints of the Service `kubernetes`, with only this host's API server."""
    meta = metadata("kubernetes", "default", {"f:subsets": {}})
    ports = [{"name": "https", "port": int(flags.get("secure-port", "6443")), "protocol": "TCP"}]
    subset = {"addresses": [{"ip": flags.get("advertise-address")}], "ports": ports}
    return {"kind": "Endpoints", "apiVersion": "v1", "metadata": meta, "subsets": [subset]}


def find_object(api_state: ApiState, flags: Flags, path: str) -> dict[str, Any] | None:
    """Return the object at an API path, or None."""
    if path == f"{CORE}/nodes/{api_state.node}":
        return node(api_state)
    if path == f"{CORE}/nodes":
        return nodes(api_state)
    if path == f"{CORE}/pods":
        return pods(api_state)
    if path == "/apis/discovery.k8s.io/v1/namespaces/default/endpointslices/kubernetes":
        return endpoint_slice(flags)
    if path == f"{CORE}/namespaces/default/endpoints/kubernetes":
        return endpoints(flags)
    if path in api_state.remote_leases:
        return remote_lease(api_state, path)
    namespace, _, name = path.removeprefix(f"{LEASES}/").partition("/leases/")
    if path.startswith(f"{LEASES}/") and name:
        if (namespace, name) == ("kube-node-lease", api_state.node):
            name = ""
        elif namespace != "kube-system":
            return None
        return lease(api_state, name) if name in api_state.renewed else None
    for pod_name, static_pod in api_state.pods.items():
        namespace = static_pod.manifest["metadata"].get("namespace", "default")
        if path == f"{CORE}/namespaces/{namespace}/pods/{pod_name}-{api_state.node}":
            return pod(api_state, pod_name)
    return None
