"""Reads the host lists of installers: KubeKey, KubeOne, k0sctl, and kubeadm's ClusterStatus."""

from __future__ import annotations

from collections.abc import Callable
from dataclasses import replace
from typing import Any

import yaml

from etcd_renumber.importers.results import Role, Row, TableBuilder
from etcd_renumber.importers.tables.cells import Cells, addresses_of
from etcd_renumber.importers.tables.roles import refuse_only_workers, role_in
from etcd_renumber.importers.tables.rows import read_records, read_rows
from etcd_renumber.importers.tables.values import mapping_of, mappings_of, texts_of
from etcd_renumber.inputs import limits

K0S_NOTE = (
    "k0s is not supported, because it manages its own etcd. To change its addresses, follow the k0s documentation"
)
CLUSTER_STATUS_NOTE = (
    "the hosts were read from kubeadm's ClusterStatus, which lists kube-apiserver hosts. External etcd hosts are not "
    "included"
)


def read(data: dict[str, Any], line_of: Callable[[str], int], builder: TableBuilder) -> bool:
    """Read a document, and return true, if it belongs to one of these installers and lists hosts."""
    api = str(data.get("apiVersion", ""))
    kind = data.get("kind")
    spec = mapping_of(data.get("spec"))
    if "kubekey" in api and mappings_of(spec.get("hosts")):
        return _read_kubekey(spec, line_of, builder)
    if "kubeone" in api:
        return _read_kubeone(data, line_of, builder)
    if "k0sctl" in api:
        return _read_k0sctl(mappings_of(spec.get("hosts")), line_of, builder)
    if kind == "ConfigMap":
        return _read_cluster_status(
            _parse_embedded_yaml(mapping_of(data.get("data")).get("ClusterStatus"), builder.place), builder
        )
    return kind == "ClusterStatus" and _read_cluster_status(data, builder)


def _read_kubekey(spec: dict[str, Any], line_of: Callable[[str], int], builder: TableBuilder) -> bool:
    """Read the hosts, the groups etcd and worker, and the controlPlaneEndpoint."""
    groups = mapping_of(spec.get("roleGroups"))
    etcd = set(texts_of(groups.get("etcd")))
    hosts = mappings_of(spec["hosts"])
    workers = []
    if etcd and not any("[" in name for name in etcd):
        others = [host for host in hosts if _first_value(host, "name") not in etcd]
        hosts = [host for host in hosts if _first_value(host, "name") in etcd] or hosts
        # A control plane node outside the group etcd means external etcd, and such a mapping has no workers.
        masters = {*texts_of(groups.get("control-plane")), *texts_of(groups.get("master"))}
        worker_names = set(texts_of(groups.get("worker")) if masters <= etcd else ())
        workers = [host for host in others if _first_value(host, "name") in worker_names]
        if skipped := [str(host.get("name")) for host in others if _first_value(host, "name") not in worker_names]:
            builder.note(f"skipped because they are not in the group etcd: {', '.join(skipped)}")
    else:
        builder.note("all hosts were included. Remove hosts that are not etcd members from mapping.yaml")
    indexes = {id(host): n for n, host in enumerate(spec["hosts"])}
    is_read = read_records(hosts, "spec.hosts", line_of, builder, indexes)
    old = builder.options.titles.get("old", "internalAddress")
    for host in workers:
        row = (
            line_of(f"spec.hosts.{indexes[id(host)]}"),
            (_first_value(host, "name"), _first_value(host, old, "address")),
        )
        read_rows((row,), {"name": 0, "old": 1}, builder, "worker")
    _read_kubekey_endpoint(mapping_of(spec.get("controlPlaneEndpoint")), line_of, builder)
    if _first_value(mapping_of(spec.get("etcd")), "type") in ("", "kubekey") and "name" not in builder.options.titles:
        builder.rows = {replace(row, name=f"etcd-{row.name}"): place for row, place in builder.rows.items()}
        builder.note("KubeKey names each etcd member etcd-HOST. Compare the names with `etcdctl member list`")
    return is_read


def _read_kubekey_endpoint(endpoint: dict[Any, Any], line_of: Callable[[str], int], builder: TableBuilder) -> None:
    for address in addresses_of(_first_value(endpoint, "address")):
        builder.add_row(line_of("spec.controlPlaneEndpoint.address"), Row("vip", address, None), "vip")
    if _first_value(endpoint, "externalDNS").casefold() != "true":
        builder.settings["hosts_file"] = True
        builder.note("`hosts_file: true` was set, because KubeKey's nodes find the API through /etc/hosts")


def _read_kubeone(data: dict[str, Any], line_of: Callable[[str], int], builder: TableBuilder) -> bool:
    def read_section(section: str, kind: Role) -> bool:
        # KubeOne uses the private address as kubeadm's advertiseAddress, so etcd uses it too.
        hosts = mappings_of(mapping_of(data.get(section)).get("hosts"))
        entries = [
            (_first_value(host, "hostname"), _first_value(host, "privateAddress", "publicAddress")) for host in hosts
        ]
        if kind == "worker" and (unnamed := [address for name, address in entries if not name]):
            builder.note(f"these workers were skipped because they have no hostname: {', '.join(unnamed)}")
            entries = [host for host in entries if host[0]]
        return _add_hosts(entries, f"{section}.hosts", line_of, builder, kind)

    read_section("staticWorkers", "worker")
    return read_section("controlPlane", "member")


def _read_k0sctl(hosts: list[dict[Any, Any]], line_of: Callable[[str], int], builder: TableBuilder) -> bool:
    """Read the controllers, and note that k0s is not supported."""
    entries: list[tuple[str, str]] = []
    workers: list[str] = []
    for host in hosts:
        ssh = mapping_of(host.get("ssh")) or mapping_of(host.get("openSSH"))
        name = str(host.get("hostname") or "")
        address = _first_value(host, "privateAddress") or _first_value(ssh, "address")
        if role_in(str(host.get("role", ""))) == "worker":
            workers.append(name or address)
        else:
            entries.append((name, address))
    if workers and not entries:
        refuse_only_workers(builder)
    elif workers:
        builder.note(f"skipped because of the worker role: {', '.join(workers)}")
    builder.note(K0S_NOTE)
    return _add_hosts(entries, "", line_of, builder) or bool(workers)


def _read_cluster_status(data: dict[Any, Any], builder: TableBuilder) -> bool:
    endpoints = mapping_of(data.get("apiEndpoints"))
    if endpoints:
        builder.note(CLUSTER_STATUS_NOTE)
    entries = [(str(name), _first_value(mapping_of(record), "advertiseAddress")) for name, record in endpoints.items()]
    return _add_hosts(entries, "", lambda key: 0, builder)


def _add_hosts(
    entries: list[tuple[str, str]],
    key: str,
    line_of: Callable[[str], int],
    builder: TableBuilder,
    kind: Role = "member",
) -> bool:
    """Record these pairs of a name and an address. Return whether there are any."""
    rows: tuple[Cells, ...] = tuple((line_of(f"{key}.{n}"), cells) for n, cells in enumerate(entries))
    read_rows(rows, {"name": 0, "old": 1}, builder, kind)
    return bool(rows)


def _first_value(record: dict[Any, Any], *keys: str) -> str:
    """Return the first non-empty value of these keys, or ""."""
    return next((str(record[key]) for key in keys if record.get(key)), "")


def _parse_embedded_yaml(text: Any, place: str) -> dict[Any, Any]:
    """Parse the YAML inside a ConfigMap.

    Text that may have aliases is ignored, because it could expand without limit. kubeadm writes no aliases.
    """
    if not isinstance(text, str) or "*" in text:
        return {}
    limits.check_yaml(text, place)
    try:
        return mapping_of(yaml.load(text, Loader=yaml.BaseLoader))
    except (yaml.YAMLError, ValueError, OverflowError, RecursionError):
        return {}
