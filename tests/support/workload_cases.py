"""API objects before and after a move, for tests of the verdict with a fake and with a real API server."""

from __future__ import annotations

import re
from typing import Any

Object = dict[str, Any]
CONTAINER = {"name": "app", "image": "app"}
READY = {"ready": True, "terminating": False}
UNREADY = {"ready": False, "terminating": False}
TERMINATING = {"ready": False, "terminating": True}


def workload(kind: str, ready: int, desired: int, outdated: int = 0, strategy: Object | None = None) -> list[Object]:
    labels = {"app": "app"}
    spec: Object = {
        "selector": {"matchLabels": labels},
        "template": {"metadata": {"labels": labels}, "spec": {"containers": [CONTAINER]}},
    }
    if kind == "Deployment":
        spec["strategy"] = {"type": "RollingUpdate", "rollingUpdate": {"maxUnavailable": "25%"}}
    else:
        spec["updateStrategy"] = {"type": "RollingUpdate", **(strategy or {})}
    if kind == "DaemonSet":
        status = {"desiredNumberScheduled": desired, "currentNumberScheduled": desired, "numberReady": ready}
        status |= {"updatedNumberScheduled": desired - outdated, "numberUnavailable": desired - ready}
    else:
        spec["replicas"] = desired
        status = {"replicas": desired, "updatedReplicas": desired - outdated, "readyReplicas": ready}
    return [{"apiVersion": "apps/v1", "kind": kind, "spec": spec, "status": status}]


def service(*conditions: Object, manager: str = "endpointslice-controller.k8s.io") -> list[Object]:
    endpoint_slice = {
        "apiVersion": "discovery.k8s.io/v1",
        "kind": "EndpointSlice",
        "metadata": {"labels": {"endpointslice.kubernetes.io/managed-by": manager}},
        "addressType": "IPv4",
        "endpoints": [{"addresses": [f"192.0.2.{n}"], "conditions": entry} for n, entry in enumerate(conditions, 1)],
    }
    return [{"apiVersion": "v1", "kind": "Service", "spec": {"ports": [{"port": 80}]}}, endpoint_slice]


# By ID without the namespace: the objects before and after.
BROKEN = {
    "deployment:down": (workload("Deployment", 1, 1), workload("Deployment", 0, 1)),
    "deployment:degraded": (workload("Deployment", 4, 4), workload("Deployment", 3, 4)),
    "deployment:beyond-rollout": (workload("Deployment", 7, 7), workload("Deployment", 5, 7, 3)),
    "statefulset:down-in-rollout": (workload("StatefulSet", 1, 1), workload("StatefulSet", 0, 1, 1)),
    "statefulset:on-delete": (workload("StatefulSet", 3, 3), workload("StatefulSet", 2, 3, 3, {"type": "OnDelete"})),
    "statefulset:partition": (
        workload("StatefulSet", 3, 3),
        workload("StatefulSet", 2, 3, 2, {"rollingUpdate": {"partition": 2}}),
    ),
    "daemonset:worse": (workload("DaemonSet", 4, 5), workload("DaemonSet", 3, 5)),
    "service:unready": (service(READY), service(UNREADY, TERMINATING)),
    "service:emptied": (service({}, manager="staff"), service(manager="staff")),
}
HARMLESS = {
    "deployment:scaled-up": (workload("Deployment", 2, 2), workload("Deployment", 2, 9)),
    "deployment:scaled-to-zero": (workload("Deployment", 2, 2), workload("Deployment", 0, 0)),
    "deployment:rolling": (workload("Deployment", 8, 8), workload("Deployment", 6, 8, 4)),
    "deployment:deleted": (workload("Deployment", 1, 1), []),
    "statefulset:rolling": (workload("StatefulSet", 3, 3), workload("StatefulSet", 2, 3, 2)),
    "daemonset:rolling": (workload("DaemonSet", 5, 5), workload("DaemonSet", 4, 5, 2)),
    "daemonset:new": ([], workload("DaemonSet", 0, 5)),
    "daemonset:as-before": (workload("DaemonSet", 4, 5), workload("DaemonSet", 4, 5)),
    "service:one-left": (service(READY, READY), service(UNREADY, READY)),
    "service:finished": (service(READY), service()),
    "service:terminating": (service(READY), service(TERMINATING)),
    "service:deleted": (service(READY), []),
    "service:never-ready": (service(UNREADY), service(UNREADY)),
}
BROKEN_IDS = {case.replace(":", ":default/") for case in BROKEN}


def _named_objects(side: int) -> list[Object]:
    objects = []
    for case, sides in (BROKEN | HARMLESS).items():
        name = case.partition(":")[2]
        for entry in sides[side]:
            labels = {**entry.get("metadata", {}).get("labels", {}), "kubernetes.io/service-name": name}
            objects.append({**entry, "metadata": {"namespace": "default", "name": name, "labels": labels}})
    return objects


BEFORE = _named_objects(0)
AFTER = _named_objects(1)


def ids_in(output: str) -> set[str]:
    return set(re.findall(r"\(ID (\S+)\)", output))
