"""Files of installers that list the hosts of a control plane: KubeKey, KubeOne, k0sctl, and kubeadm's ClusterStatus."""

from __future__ import annotations

from collections.abc import Callable
from typing import Any

import yaml

from etcd_renumber.inputs.tables.cells import Cells
from etcd_renumber.inputs.tables.reading import Reading
from etcd_renumber.inputs.tables.roles import role, tell
from etcd_renumber.inputs.tables.shapes import mapping_of, mappings_of, texts_of
from etcd_renumber.inputs.tables.titled import read_records, read_roles

K0S = "k0s manages its own etcd, which `plan` does not support. Only `etcd-renumber reconnect` works with k0s"
STATUS = (
    "the hosts were read from kubeadm's ClusterStatus, which lists kube-apiserver hosts. External etcd hosts are not "
    "included"
)


def read(data: dict[str, Any], line_of: Callable[[str], int], reading: Reading) -> bool:
    """Whether a document is one of them, and has hosts."""
    api, kind, spec = str(data.get("apiVersion", "")), data.get("kind"), mapping_of(data.get("spec"))
    if "kubekey" in api and mappings_of(spec.get("hosts")):
        return _kubekey(spec, line_of, reading)
    if "kubeone" in api:
        # As KubeOne itself does it: the private address is kubeadm's advertiseAddress, and so etcd's.
        hosts = mappings_of(mapping_of(data.get("controlPlane")).get("hosts"))
        found = [(str(h.get("hostname") or ""), _first(h, "privateAddress", "publicAddress")) for h in hosts]
        return _take(found, "controlPlane.hosts", line_of, reading)
    if "k0sctl" in api:
        return _k0sctl(mappings_of(spec.get("hosts")), line_of, reading)
    if kind == "ConfigMap":
        return _cluster_status(_parsed(mapping_of(data.get("data")).get("ClusterStatus")), reading)
    return kind == "ClusterStatus" and _cluster_status(data, reading)


def _kubekey(spec: dict[str, Any], line_of: Callable[[str], int], reading: Reading) -> bool:
    """Hosts with name, address and internalAddress, and the group etcd."""
    etcd = texts_of(mapping_of(spec.get("roleGroups")).get("etcd"))
    hosts = mappings_of(spec["hosts"])
    if etcd and not any("[" in one for one in etcd):
        left = [str(host.get("name")) for host in hosts if host.get("name") not in etcd]
        hosts = [host for host in hosts if host.get("name") in etcd] or hosts
        if left:
            reading.note(f"skipped because they are not in the group etcd: {', '.join(left)}")
    else:
        reading.note("all hosts were included. Remove hosts that are not etcd members from mapping.yaml")
    places = {id(host): n for n, host in enumerate(spec["hosts"])}
    return read_records(hosts, "spec.hosts", line_of, reading, places)


def _k0sctl(hosts: list[dict[Any, Any]], line_of: Callable[[str], int], reading: Reading) -> bool:
    found: list[tuple[str, str]] = []
    workers: list[tuple[str, str]] = []
    for host in hosts:
        ssh = mapping_of(host.get("ssh")) or mapping_of(host.get("openSSH"))
        name, address = str(host.get("hostname") or ""), _first(host, "privateAddress") or _first(ssh, "address")
        is_worker = role(str(host.get("role", ""))) == "worker"
        (workers if is_worker else found).append((name, address))
    tell([name or address for name, address in workers], not found and bool(workers), reading)
    reading.note(K0S)
    return _take(found, "", line_of, reading) or bool(workers)


def _cluster_status(data: dict[Any, Any], reading: Reading) -> bool:
    points = mapping_of(data.get("apiEndpoints"))
    if points:
        reading.note(STATUS)
    found = [(str(name), _first(mapping_of(said), "advertiseAddress")) for name, said in points.items()]
    return _take(found, "", lambda key: 0, reading)


def _take(found: list[tuple[str, str]], key: str, line_of: Callable[[str], int], reading: Reading) -> bool:
    rows: tuple[Cells, ...] = tuple((line_of(f"{key}.{n}"), cells) for n, cells in enumerate(found))
    read_roles(rows, {"name": 0, "old": 1}, reading)
    return bool(rows)


def _first(said: dict[Any, Any], *keys: str) -> str:
    return next((str(said[key]) for key in keys if said.get(key)), "")


def _parsed(text: Any) -> dict[Any, Any]:
    try:
        return mapping_of(yaml.load(text, Loader=yaml.BaseLoader)) if isinstance(text, str) else {}
    except (yaml.YAMLError, ValueError, RecursionError):
        return {}
