"""Builds the plan for a cluster, writes it as change.json, and builds it again from that file."""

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
from etcd_renumber.manifests.kept_values import describe_positions, explain_kept_values
from etcd_renumber.manifests.secrets import PLACEHOLDER
from etcd_renumber.manifests.systemd_service import etcd_of_unit, is_unit_file
from etcd_renumber.methods import method_of
from etcd_renumber.model.change import (
    ApiManifests,
    Change,
    Cluster,
    Facts,
    HostNetwork,
    Manifest,
    PlanStep,
    ServerPlan,
    UnchangedValue,
)
from etcd_renumber.model.checksums import digest_of, fingerprint, sha256
from etcd_renumber.model.etcd_config import Etcd
from etcd_renumber.model.host_facts import INTERFACE_NAME, Link
from etcd_renumber.model.host_layout import HostLayout
from etcd_renumber.model.mapping import SERVER_KEYS, Mapping, Member, from_json_data, to_json_data
from etcd_renumber.model.nodes import Addons, Node
from etcd_renumber.model.problem import Problem, Refused
from etcd_renumber.model.references import References
from etcd_renumber.model.roles import Roles
from etcd_renumber.model.topology import Topology
from etcd_renumber.planning.change_json import HINT, read_change, refuse_unusable_plan
from etcd_renumber.planning.host_layout import (
    api_flags,
    layout_of,
    layout_without_member,
    plan_api_server,
    secure_port_of,
)
from etcd_renumber.planning.host_network import host_network_of
from etcd_renumber.planning.masking import without_secrets
from etcd_renumber.planning.node_ports import node_ports_of
from etcd_renumber.planning.nodes import addons_of, nodes_of
from etcd_renumber.planning.order import order_of
from etcd_renumber.planning.reconnect import reconnect_plan_of
from etcd_renumber.planning.references import references_of, scope_of
from etcd_renumber.planning.roles import control_plane_of, server_roles_of
from etcd_renumber.planning.topology import server_topology_of, topology_of
from etcd_renumber.planning.vip import new_vip_of
from etcd_renumber.plugins.registry import PLUGINS_BY_NAME

FORMAT = 1


def plan(cluster: Cluster) -> Change:
    """Return the plan for a cluster that has passed validation."""
    cluster = _with_derived_facts(cluster)
    mapping = cluster.mapping
    moves = mapping.moves()
    manifests = {
        member.name: host_files.rewrite_host_files(cluster.facts[member.name], member, moves)
        for member in mapping.servers
    }
    api_manifests = {name: apiserver.rewrite_etcd_servers(text, moves) for name, text in cluster.apiservers.items()}
    method = method_of(mapping)
    topology = topology_of(cluster)
    order = order_of(cluster, method, topology)
    fingerprint_of_ca = ca_fingerprint(cluster)
    text = _to_json(cluster, fingerprint_of_ca, manifests, api_manifests, order)
    return Change(
        cluster=cluster,
        method=method,
        topology=topology,
        order=order,
        manifests=manifests,
        json=text,
        digest=digest_of(text),
        apiservers=api_manifests,
        server_plans=_plan_servers(cluster, topology, manifests),
        api_server_plans={name: plan_api_server(manifest) for name, manifest in cluster.apiservers.items()},
        reconnect=reconnect_plan_of(cluster),
        ca_fingerprint=fingerprint_of_ca,
        reference_scope=scope_of(cluster, cluster.references.edits),
        unchanged_values=_unchanged_values(cluster),
        secret_placeholder=PLACEHOLDER,
        new_vip=new_vip_of(cluster),
        node_ports=node_ports_of(cluster) if topology.limits_node_ports else None,
    )


def from_json(text: str, place: str = "change.json") -> Change:
    """Plan a change again from its change.json, which contains the mapping and the old manifests.

    Raises Refused, with problems at `place`, if this release cannot plan it.
    """
    data, problems = read_change(text, place)
    if data is None:
        raise Refused(*problems)
    with refuse_unusable_plan(place, "mapping"):
        mapping = from_json_data(data["mapping"])
    facts = {}
    networks = {}
    for key in SERVER_KEYS:
        for index, server in enumerate(data.get(key, ())):
            with refuse_unusable_plan(place, f"{key}.{index}.manifests"):
                facts[server["name"]] = _read_facts(server["name"], server["manifests"], is_member=key == "members")
            with refuse_unusable_plan(place, f"{key}.{index}.network"):
                networks[server["name"]] = _read_network(server.get("network", {}))
    with refuse_unusable_plan(place, "ca_fingerprint"):
        fingerprint_of_ca = data["ca_fingerprint"]
    api_manifests = {name: stored["old"] for name, stored in data.get("apiservers", {}).items()}
    cluster = Cluster(mapping, facts, fingerprint_of_ca, api_manifests, networks)
    if mapping.moves_cluster:
        with refuse_unusable_plan(place, "nodes"):
            nodes = _read_nodes(data["nodes"], mapping)
        with refuse_unusable_plan(place, "addons"):
            addons = TypeAdapter(Addons).validate_python(data["addons"])
        if addons.plugin not in PLUGINS_BY_NAME:
            fact = f"this release does not know the network plugin {addons.plugin!r}"
            raise Refused(Problem(fact, place, "addons.plugin", HINT, code="change-json-schema"))
        with refuse_unusable_plan(place, "references"):
            # Folders of release 0.4.0 have none.
            references = TypeAdapter(References).validate_python(data.get("references", {}))
        cluster = replace(cluster, nodes=nodes, addons=addons, references=references)
    with refuse_unusable_plan(place):
        return plan(cluster)


def ca_fingerprint(cluster: Cluster) -> str:
    """Return the fingerprint of etcd's CA, or an empty string if the facts of no host contain the CA."""
    fingerprints = (fingerprint(facts.ca_pem or "") for facts in cluster.facts.values())
    return cluster.ca_fingerprint or next(filter(None, fingerprints), "")


def already_moved_members_of(change: Change) -> tuple[str, ...]:
    """Return the members whose facts show that etcd already had its new address before this change."""
    moving = (member.name for member in change.cluster.mapping.members if not member.stays)
    return tuple(name for name in moving if not change.manifests[name][0].changes)


def _with_derived_facts(cluster: Cluster) -> Cluster:
    """Add the networks, the nodes, the add-ons and the references, unless they were read from a change.json."""
    mapping = cluster.mapping
    if not cluster.networks:
        networks = {
            member.name: host_network_of(cluster.facts[member.name].about, member, mapping)
            for member in mapping.servers
        }
        cluster = replace(cluster, networks=networks)
    if mapping.moves_cluster and not cluster.nodes:
        cluster = replace(cluster, references=references_of(cluster))
        cluster = without_secrets(replace(cluster, nodes=nodes_of(cluster), addons=addons_of(cluster)))
    return cluster


def _plan_servers(
    cluster: Cluster, topology: Topology, manifests: dict[str, tuple[Manifest, ...]]
) -> dict[str, ServerPlan]:
    plans = {}
    for name, roles in server_roles_of(cluster).items():
        masked = tuple(manifest for manifest in manifests[name] if PLACEHOLDER in manifest.old)
        plans[name] = ServerPlan(
            topology=server_topology_of(topology, cluster.facts[name], roles),
            layout=_layout_of_server(cluster, cluster.facts[name], roles),
            masked_manifests=masked if topology.moves_cluster else (),
        )
    return plans


def _layout_of_server(cluster: Cluster, facts: Facts, roles: Roles) -> HostLayout:
    """Return the layout of a server. The ports of a program that it does not run are those of the other hosts."""
    first_member = cluster.mapping.members[0]
    etcd = facts.etcd or cluster.facts[first_member.name].etcd
    assert etcd is not None  # validation and from_json refuse a member without etcd
    if not roles.member:
        return layout_without_member(api_flags(facts), etcd)
    layout = layout_of(etcd, api_flags(facts), first_member.old.version)
    if cluster.mapping.moves_cluster and not roles.control_plane:
        api = api_flags(cluster.facts[control_plane_of(cluster)[0]])
        return replace(layout, api_port=secure_port_of(api))
    return layout


def _unchanged_values(cluster: Cluster) -> tuple[UnchangedValue, ...]:
    return tuple(
        UnchangedValue(name, value, reason, describe_positions(places))
        for (name, value, reason), places in explain_kept_values(cluster).items()
    )


def _to_json(
    cluster: Cluster,
    fingerprint_of_ca: str,
    manifests: dict[str, tuple[Manifest, ...]],
    api_manifests: dict[str, ApiManifests],
    order: tuple[PlanStep, ...],
) -> str:
    """Return the text of change.json."""
    mapping = cluster.mapping
    data = {
        "format": FORMAT,
        "tool": {"name": "etcd-renumber", "version": __version__, "templates_sha256": templates_sha256()},
        "mapping": to_json_data(mapping),
        "ca_fingerprint": fingerprint_of_ca,
        "members": [_server_data(cluster, member, manifests[member.name]) for member in mapping.members],
        "order": [vars(line) for line in order],
    }
    if mapping.control_plane:
        data["control_plane"] = [_server_data(cluster, node, manifests[node.name]) for node in mapping.control_plane]
    if api_manifests:
        data["apiservers"] = {name: _api_server_data(versions) for name, versions in api_manifests.items()}
    if mapping.moves_cluster:
        data["nodes"] = TypeAdapter(list[Node]).dump_python(list(cluster.nodes.values()), mode="json")
        data["addons"] = TypeAdapter(Addons).dump_python(cluster.addons, mode="json")
        data["references"] = TypeAdapter(References).dump_python(cluster.references, mode="json")
    return json.dumps(data, indent=2, sort_keys=True, ensure_ascii=False) + "\n"


def _server_data(cluster: Cluster, member: Member, manifests: tuple[Manifest, ...]) -> dict[str, Any]:
    return {
        "name": member.name,
        "old": str(member.old),
        "new": str(member.new),
        "facts": _etcd_data(cluster.facts[member.name].etcd),
        "network": asdict(cluster.network(member.name)),
        "manifests": {manifest.file: _manifest_data(manifest) for manifest in manifests},
    }


def _etcd_data(etcd: Etcd | None) -> dict[str, Any]:
    if etcd is None:
        return {}
    return {
        "data_dir": etcd.data_dir,
        "wal_dir": etcd.wal_dir,
        "peer_port": etcd.peer_port,
        "client_port": etcd.client_port,
        "image": etcd.image,
    }


def _manifest_data(manifest: Manifest) -> dict[str, str]:
    data = {"old": manifest.old, "old_sha256": sha256(manifest.old), "new_sha256": sha256(manifest.new)}
    # Only the files of a systemd service have a path.
    if manifest.path:
        data["path"] = manifest.path
    return data


def _api_server_data(manifests: ApiManifests) -> dict[str, str]:
    return {
        "old": manifests.old,
        "old_sha256": sha256(manifests.old),
        "widened_sha256": sha256(manifests.widened),
        "switched_sha256": sha256(manifests.switched),
    }


def _read_facts(member: str, stored_files: dict[str, Any], is_member: bool) -> Facts:
    """Return the facts of a server from change.json. Raises Refused or ValueError for a member without valid etcd."""
    manifests = {}
    unit_files = {}
    for file, stored in stored_files.items():
        if "path" not in stored:
            manifests[file] = stored["old"]
        else:
            # In the facts, the name of an environment file ends with .env.
            unit_files[file if is_unit_file(file) else f"{file}.env"] = stored["old"]

    if unit_files:
        etcd, problems = etcd_of_unit(unit_files, member)
    else:
        results = (etcd_of(text, f"{member}/{file}") for file, text in manifests.items() if is_etcd(text))
        etcd, problems = next(results, (None, []))
    if problems:
        raise Refused(*problems)
    if etcd is None and is_member:
        raise ValueError(f"none of the files of {member} runs etcd: {', '.join(stored_files) or 'it has no files'}")
    return Facts(member, Path(member), manifests, etcd=etcd, unit_files=unit_files)


def _read_nodes(stored: object, mapping: Mapping) -> dict[str, Node]:
    """Return the nodes by name. Raises ValueError unless they are the servers and the workers of the mapping."""
    nodes = {node.name: node for node in TypeAdapter(list[Node]).validate_python(stored)}
    hosts = {server.name for server in mapping.servers} | {worker.name for worker in mapping.workers}
    if unmatched := sorted(nodes.keys() ^ hosts):
        raise ValueError(f"{unmatched[0]} is only in the mapping, or only in `nodes`")
    return nodes


def _read_network(stored: dict[str, Any]) -> HostNetwork:
    """Return a member's network. Folders of release 0.3.0 and earlier have none."""
    # dict() raises TypeError or ValueError for a value of another type, which from_json reports.
    data = dict(stored)
    return HostNetwork(
        old_link=_read_link(data.get("old_link")),
        new_link=_read_link(data.get("new_link")),
        connects_directly=bool(data.get("connects_directly")),
        servers=tuple(map(str, data.get("servers", ()))),
        has_new_address=bool(data.get("has_new_address")),
    )


def _read_link(data: dict[str, Any] | None) -> Link | None:
    if data is None:
        return None
    if not INTERFACE_NAME.fullmatch(data["interface"]):
        raise ValueError(f"{data['interface']!r} is not the name of an interface")
    return Link(int(data["prefix"]), data["interface"])
