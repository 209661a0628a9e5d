"""Cluster and method to Change: who runs what, in which order; the same as data in change.json."""

from __future__ import annotations

import json
from dataclasses import asdict, replace
from pathlib import Path
from typing import Any

from pydantic import TypeAdapter

from etcd_renumber import __version__
from etcd_renumber.assets import templates_sha256
from etcd_renumber.manifests import apiserver, host_files
from etcd_renumber.manifests.etcd import etcd_of, is_etcd
from etcd_renumber.manifests.systemd_service import etcd_of_unit, is_unit_file
from etcd_renumber.methods import METHODS
from etcd_renumber.methods.whole_cluster import WHOLE_CLUSTER
from etcd_renumber.model.about_host import INTERFACE_NAME, Link
from etcd_renumber.model.change import (
    ApiManifests,
    Change,
    Cluster,
    Facts,
    HostNetwork,
    Manifest,
)
from etcd_renumber.model.checksums import digest_of, fingerprint, sha256
from etcd_renumber.model.mapping import from_json_data, to_json_data
from etcd_renumber.model.nodes import Addons, Node
from etcd_renumber.model.problem import Refused
from etcd_renumber.planning.host_network import host_network
from etcd_renumber.planning.masking import without_secrets
from etcd_renumber.planning.nodes import addons_of, nodes_of
from etcd_renumber.planning.order import order_of
from etcd_renumber.planning.topology import topology_of

FORMAT = 1


def plan(cluster: Cluster) -> Change:
    """The change that this cluster's mapping asks for. The cluster must have passed check()."""
    mapping = cluster.mapping
    moves = mapping.moves()
    if not cluster.networks:
        networks = {m.name: host_network(cluster.facts[m.name].about, m, mapping) for m in mapping.members}
        cluster = replace(cluster, networks=networks)
    if mapping.moves_cluster and not cluster.nodes:
        cluster = without_secrets(replace(cluster, nodes=nodes_of(cluster), addons=addons_of(cluster)))
    manifests = {m.name: host_files.rewrite_host_files(cluster.facts[m.name], m, moves) for m in mapping.members}
    method = WHOLE_CLUSTER if mapping.moves_cluster and not mapping.recovers else METHODS[mapping.method]
    topology = topology_of(cluster)
    apis = {name: apiserver.rewrite_etcd_servers(text, moves) for name, text in cluster.apiservers.items()}
    order = order_of(cluster, method, topology)
    data = {
        "format": FORMAT,
        "tool": {"name": "etcd-renumber", "version": __version__, "templates_sha256": templates_sha256()},
        "mapping": to_json_data(mapping),
        "ca_fingerprint": ca_fingerprint(cluster),
        "members": [
            {
                "name": m.name,
                "old": str(m.old),
                "new": str(m.new),
                "facts": _facts(cluster.facts[m.name]),
                "network": asdict(cluster.network(m.name)),
                "manifests": {f.file: _manifest(f) for f in manifests[m.name]},
            }
            for m in mapping.members
        ],
        **({"apiservers": {name: _api(m) for name, m in apis.items()}} if apis else {}),
        **(_whole_cluster(cluster) if mapping.moves_cluster else {}),
        "order": [vars(line) for line in order],
    }
    text = json.dumps(data, indent=2, sort_keys=True, ensure_ascii=False) + "\n"
    return Change(cluster, method, topology, order, manifests, text, digest_of(text), apis)


def from_json(text: str) -> Change:
    """The change again from its own change.json: the old manifests and the mapping in it are all that is needed.

    Raises Refused when a manifest in it cannot be read, KeyError or ValueError when it is no change.json.
    """
    data = json.loads(text)
    facts = {}
    for member in data["members"]:
        texts = {file: m["old"] for file, m in member["manifests"].items() if "path" not in m}
        unit_files = {
            file if is_unit_file(file) else f"{file}.env": m["old"]  # as the facts have it
            for file, m in member["manifests"].items()
            if "path" in m
        }
        if unit_files:
            etcd = etcd_of_unit(unit_files, member["name"])
        else:
            etcd = next((etcd_of(t, f"{member['name']}/{f}") for f, t in texts.items() if is_etcd(t)), (None, []))
        if etcd[1]:
            raise Refused(*etcd[1])
        facts[member["name"]] = Facts(member["name"], Path(member["name"]), texts, None, etcd[0], unit_files)
    mapping = from_json_data(data["mapping"])
    texts = {name: m["old"] for name, m in data.get("apiservers", {}).items()}
    networks = {member["name"]: _network(member.get("network", {})) for member in data["members"]}
    cluster = Cluster(mapping, facts, data["ca_fingerprint"], texts, networks)
    if mapping.moves_cluster:
        nodes = {node.name: node for node in TypeAdapter(list[Node]).validate_python(data["nodes"])}
        cluster = replace(cluster, nodes=nodes, addons=TypeAdapter(Addons).validate_python(data["addons"]))
    return plan(cluster)


def _whole_cluster(cluster: Cluster) -> dict[str, Any]:
    return {
        "nodes": TypeAdapter(list[Node]).dump_python(list(cluster.nodes.values()), mode="json"),
        "addons": TypeAdapter(Addons).dump_python(cluster.addons, mode="json"),
    }


def _network(data: dict[str, Any]) -> HostNetwork:
    """Read a member's network. Folders of release 0.3.0 and earlier have none."""
    given = dict(data)
    links = _link(given.get("old_link")), _link(given.get("new_link"))
    servers = tuple(map(str, given.get("servers", ())))
    return HostNetwork(*links, bool(given.get("connects_directly")), servers, bool(given.get("has_new_address")))


def _link(data: dict[str, Any] | None) -> Link | None:
    if data is None:
        return None
    if not INTERFACE_NAME.fullmatch(data["interface"]):
        raise ValueError(f"{data['interface']!r} is not the name of an interface")
    return Link(int(data["prefix"]), data["interface"])


def _manifest(m: Manifest) -> dict[str, str]:
    """A file of etcd's unit has its place on the host too."""
    hashes = {"old": m.old, "old_sha256": sha256(m.old), "new_sha256": sha256(m.new)}
    return hashes | ({"path": m.path} if m.path else {})


def _api(m: ApiManifests) -> dict[str, str]:
    sums = {f"{side}_sha256": sha256(getattr(m, side)) for side in ("old", "widened", "switched")}
    return {"old": m.old, **sums}


def ca_fingerprint(cluster: Cluster) -> str:
    """Upper-case hex sha256 of etcd's public CA (the first certificate of its file), "" when no host's facts have it."""
    found = (fingerprint(f.ca_pem or "") for f in cluster.facts.values())
    return cluster.ca_fingerprint or next(filter(None, found), "")


def _facts(facts: Facts) -> dict[str, Any]:
    etcd = facts.etcd
    if etcd is None:
        return {}
    return {
        "data_dir": etcd.data_dir,
        "wal_dir": etcd.wal_dir,
        "peer_port": etcd.peer_port,
        "client_port": etcd.client_port,
        "image": etcd.image,
    }


def moved_before(change: Change) -> tuple[str, ...]:
    """The members whose etcd was on the new address before anything of this change was done, by their facts."""
    members = change.cluster.mapping.members
    return tuple(m.name for m in members if not m.stays and not change.manifests[m.name][0].changes)
