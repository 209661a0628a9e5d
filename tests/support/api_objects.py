"""API objects for tests of the search for references, and a fake kubectl that lists them."""

from __future__ import annotations

import json
from collections import defaultdict

# The apiVersion and the resource of each kind.
KINDS = {
    "ConfigMap": ("v1", "configmaps"),
    "Endpoints": ("v1", "endpoints"),
    "Event": ("v1", "events"),
    "Node": ("v1", "nodes"),
    "PersistentVolume": ("v1", "persistentvolumes"),
    "Pod": ("v1", "pods"),
    "Secret": ("v1", "secrets"),
    "Service": ("v1", "services"),
    "DaemonSet": ("apps/v1", "daemonsets"),
    "Deployment": ("apps/v1", "deployments"),
    "ReplicaSet": ("apps/v1", "replicasets"),
    "Job": ("batch/v1", "jobs"),
    "BackupTarget": ("longhorn.io/v1beta2", "backuptargets"),
    "BGPPeer": ("metallb.io/v1beta2", "bgppeers"),
    "CiliumLoadBalancerIPPool": ("cilium.io/v2", "ciliumloadbalancerippools"),
    "CustomResourceDefinition": ("apiextensions.k8s.io/v1", "customresourcedefinitions"),
    "EndpointSlice": ("discovery.k8s.io/v1", "endpointslices"),
    "FelixConfiguration": ("crd.projectcalico.org/v1", "felixconfigurations"),
    "GlobalNetworkPolicy": ("crd.projectcalico.org/v1", "globalnetworkpolicies"),
    "HostEndpoint": ("crd.projectcalico.org/v1", "hostendpoints"),
    "IPAddressPool": ("metallb.io/v1beta1", "ipaddresspools"),
    "Machine": ("cluster.x-k8s.io/v1beta1", "machines"),
    "NetworkPolicy": ("networking.k8s.io/v1", "networkpolicies"),
    "Role": ("rbac.authorization.k8s.io/v1", "roles"),
    "StorageClass": ("storage.k8s.io/v1", "storageclasses"),
    "ValidatingWebhookConfiguration": ("admissionregistration.k8s.io/v1", "validatingwebhookconfigurations"),
}
CONTROLLED = {"ownerReferences": [{"kind": "Owner", "name": "owner", "controller": True}]}


def api_object(kind, name, metadata=None, **fields):
    """Return an object. `name` is [NAMESPACE/]NAME."""
    namespace, _, name = name.rpartition("/")
    metadata = {"name": name, **({"namespace": namespace} if namespace else {}), **(metadata or {})}
    return {"apiVersion": KINDS[kind][0], "kind": kind, "metadata": metadata, **fields}


def workload(name, kind="Deployment", metadata=None, image="example", **variables):
    container = {"name": "main", "image": image, "env": [{"name": n, "value": v} for n, v in variables.items()]}
    template = {"metadata": {"labels": {"app": "a"}}, "spec": {"containers": [container]}}
    return api_object(kind, name, metadata, spec={"selector": {"matchLabels": {"app": "a"}}, "template": template})


def policy(name, *blocks):
    """Return a NetworkPolicy. A block is a network, or a whole ipBlock."""
    peers = [{"ipBlock": {"cidr": block} if isinstance(block, str) else block} for block in blocks]
    return api_object("NetworkPolicy", name, spec={"podSelector": {}, "egress": [{"to": peers}]})


def service(name, metadata=None, **spec):
    return api_object("Service", name, metadata, spec={"ports": [{"port": 80}], **spec})


def load_balancer(name, *addresses, metadata=None, **spec):
    status = {"loadBalancer": {"ingress": [{"ip": address} for address in addresses]}}
    return service(name, metadata, type="LoadBalancer", **spec) | {"status": status}


def pool(name, *ranges):
    return api_object("IPAddressPool", name, spec={"addresses": list(ranges)})


def endpoints(name, *addresses, **fields):
    subset = {"addresses": [{"ip": address, **fields} for address in addresses], "ports": [{"port": 5432}]}
    return api_object("Endpoints", name, subsets=[subset])


def nfs_volume(name, server):
    spec = {"capacity": {"storage": "1Gi"}, "accessModes": ["ReadWriteMany"], "nfs": {"server": server, "path": "/a"}}
    return api_object("PersistentVolume", name, spec=spec)


def listing_kubectl(objects):
    """Return a bash script that answers the two queries of the search as kubectl does."""
    by_kind = defaultdict(list)
    for item in objects:
        by_kind[item["kind"]].append(item)
    resources = "\n".join(f"{KINDS[kind][1]} {KINDS[kind][0]} true {kind}" for kind in by_kind)
    answers = {" api-resources ": resources}
    for kind, items in by_kind.items():
        answers["/".join(KINDS[kind]) + "?"] = json.dumps({"items": items, "metadata": {}}, indent=2, sort_keys=True)
    branches = "".join(f"*'{query}'*) cat <<'END'\n{answer}\nEND\n;;\n" for query, answer in answers.items())
    return f'#!/usr/bin/env bash\ncase " $* " in\n{branches}esac\n'
