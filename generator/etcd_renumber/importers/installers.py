"""Files of installers that list the hosts of a control plane: KubeKey, KubeOne, k0sctl, and kubeadm's ClusterStatus."""

from __future__ import annotations

from collections.abc import Callable
from dataclasses import replace
from typing import Any

import yaml

from etcd_renumber.importers.cells import Cells, addresses
from etcd_renumber.importers.reading import Reading, Role, Row
from etcd_renumber.importers.roles import refuse_only_workers, role
from etcd_renumber.importers.shapes import mapping_of, mappings_of, texts_of
from etcd_renumber.importers.titled import read_records, read_roles
from etcd_renumber.inputs import limits

K0S = "k0s is not supported, because it manages its own etcd. To change its addresses, follow the k0s documentation"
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
        return _kubeone(data, line_of, reading)
    if "k0sctl" in api:
        return _k0sctl(mappings_of(spec.get("hosts")), line_of, reading)
    if kind == "ConfigMap":
        return _cluster_status(_parsed(mapping_of(data.get("data")).get("ClusterStatus"), reading.place), reading)
    return kind == "ClusterStatus" and _cluster_status(data, reading)


def _kubekey(spec: dict[str, Any], line_of: Callable[[str], int], reading: Reading) -> bool:
    """Read the hosts, the groups etcd and worker, and the controlPlaneEndpoint."""
    groups = mapping_of(spec.get("roleGroups"))
    etcd = set(texts_of(groups.get("etcd")))
    hosts = mappings_of(spec["hosts"])
    workers = []
    if etcd and not any("[" in one for one in etcd):
        others = [host for host in hosts if _first(host, "name") not in etcd]
        hosts = [host for host in hosts if _first(host, "name") in etcd] or hosts
        # A control plane node outside the group etcd means external etcd, and such a mapping has no workers.
        masters = {*texts_of(groups.get("control-plane")), *texts_of(groups.get("master"))}
        worker_names = set(texts_of(groups.get("worker")) if masters <= etcd else ())
        workers = [host for host in others if _first(host, "name") in worker_names]
        if left := [str(host.get("name")) for host in others if _first(host, "name") not in worker_names]:
            reading.note(f"skipped because they are not in the group etcd: {', '.join(left)}")
    else:
        reading.note("all hosts were included. Remove hosts that are not etcd members from mapping.yaml")
    places = {id(host): n for n, host in enumerate(spec["hosts"])}
    is_read = read_records(hosts, "spec.hosts", line_of, reading, places)
    old = reading.choice.titles.get("old", "internalAddress")
    for host in workers:
        row = (line_of(f"spec.hosts.{places[id(host)]}"), (_first(host, "name"), _first(host, old, "address")))
        read_roles((row,), {"name": 0, "old": 1}, reading, "worker")
    _kubekey_endpoint(mapping_of(spec.get("controlPlaneEndpoint")), line_of, reading)
    if _first(mapping_of(spec.get("etcd")), "type") in ("", "kubekey") and "name" not in reading.choice.titles:
        reading.rows = {replace(row, name=f"etcd-{row.name}"): place for row, place in reading.rows.items()}
        reading.note("KubeKey names each etcd member etcd-HOST. Compare the names with `etcdctl member list`")
    return is_read


def _kubekey_endpoint(endpoint: dict[Any, Any], line_of: Callable[[str], int], reading: Reading) -> None:
    for address in addresses(_first(endpoint, "address")):
        reading.take(line_of("spec.controlPlaneEndpoint.address"), Row("vip", address, None), "vip")
    if _first(endpoint, "externalDNS").casefold() != "true":
        reading.settings["hosts_file"] = True
        reading.note("`hosts_file: true` was set, because KubeKey's nodes find the API through /etc/hosts")


def _kubeone(data: dict[str, Any], line_of: Callable[[str], int], reading: Reading) -> bool:
    def take(section: str, kind: Role) -> bool:
        # As KubeOne itself does it: the private address is kubeadm's advertiseAddress, and so etcd's.
        hosts = mappings_of(mapping_of(data.get(section)).get("hosts"))
        found = [(_first(host, "hostname"), _first(host, "privateAddress", "publicAddress")) for host in hosts]
        if kind == "worker" and (unnamed := [address for name, address in found if not name]):
            reading.note(f"these workers were skipped because they have no hostname: {', '.join(unnamed)}")
            found = [host for host in found if host[0]]
        return _take(found, f"{section}.hosts", line_of, reading, kind)

    take("staticWorkers", "worker")
    return take("controlPlane", "member")


def _k0sctl(hosts: list[dict[Any, Any]], line_of: Callable[[str], int], reading: Reading) -> bool:
    """Read the controllers, and note that k0s is not supported."""
    found: list[tuple[str, str]] = []
    workers: list[str] = []
    for host in hosts:
        ssh = mapping_of(host.get("ssh")) or mapping_of(host.get("openSSH"))
        name, address = str(host.get("hostname") or ""), _first(host, "privateAddress") or _first(ssh, "address")
        if role(str(host.get("role", ""))) == "worker":
            workers.append(name or address)
        else:
            found.append((name, address))
    if workers and not found:
        refuse_only_workers(reading)
    elif workers:
        reading.note(f"skipped because of the worker role: {', '.join(workers)}")
    reading.note(K0S)
    return _take(found, "", line_of, reading) or bool(workers)


def _cluster_status(data: dict[Any, Any], reading: Reading) -> bool:
    points = mapping_of(data.get("apiEndpoints"))
    if points:
        reading.note(STATUS)
    found = [(str(name), _first(mapping_of(said), "advertiseAddress")) for name, said in points.items()]
    return _take(found, "", lambda key: 0, reading)


def _take(
    found: list[tuple[str, str]], key: str, line_of: Callable[[str], int], reading: Reading, kind: Role = "member"
) -> bool:
    rows: tuple[Cells, ...] = tuple((line_of(f"{key}.{n}"), cells) for n, cells in enumerate(found))
    read_roles(rows, {"name": 0, "old": 1}, reading, kind)
    return bool(rows)


def _first(said: dict[Any, Any], *keys: str) -> str:
    return next((str(said[key]) for key in keys if said.get(key)), "")


def _parsed(text: Any, place: str) -> dict[Any, Any]:
    """Return the YAML inside a ConfigMap. kubeadm writes no aliases, with which a short text can expand without limit."""
    if not isinstance(text, str) or "*" in text:
        return {}
    limits.check_yaml(text, place)
    try:
        return mapping_of(yaml.load(text, Loader=yaml.BaseLoader))
    except (yaml.YAMLError, ValueError, OverflowError, RecursionError):
        return {}
