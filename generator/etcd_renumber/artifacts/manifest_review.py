"""Checks the manifests and systemd service files of a change folder against the originals in change.json."""

from __future__ import annotations

import re
from collections.abc import Iterator
from typing import Any

import yaml

from etcd_renumber.artifacts.files import CHANGE_JSON
from etcd_renumber.artifacts.integrity import folder_error
from etcd_renumber.manifests.apiserver import address_of, servers_of
from etcd_renumber.manifests.apiserver import verify_etcd_servers as check_api_server_rewrite
from etcd_renumber.manifests.rewrite import rewrite_manifest, rewrite_unit_file
from etcd_renumber.manifests.static_pod import process_of_pod
from etcd_renumber.manifests.systemd_service import joins_existing_cluster
from etcd_renumber.manifests.verify import verify_manifest_file, verify_unit_file
from etcd_renumber.model.addresses import addresses_in
from etcd_renumber.model.checksums import sha256
from etcd_renumber.model.problem import Problem
from etcd_renumber.planning.change_json import moves_of, servers_in

API_SERVER_HINT = "render the folder again; its files differ from the reviewed ones"
# The start of a member's manifest path: hosts/master1/manifests/
MEMBER_MANIFEST = re.compile(r"hosts/[^/]+/manifests/")
# An entry of a container's `env`, in YAML or JSON: {name: ETCD_INITIAL_CLUSTER_STATE, value: existing}
EXISTING_CLUSTER_VARIABLE = re.compile(r"ETCD_INITIAL_CLUSTER_STATE['\"]?,?\s+['\"]?value['\"]?:\s*['\"]?existing\b")


def check_member_manifests(files: dict[str, str], change: dict[str, Any]) -> Iterator[Problem]:
    """Check that the new manifests differ from the old ones only in addresses, and that no old address remains."""
    planned_paths = set()
    all_moves = moves_of(change)
    for member in servers_in(change):
        moves = {} if member["old"] == member["new"] and member in change["members"] else all_moves
        for file, entry in sorted(member["manifests"].items()):
            path = _manifest_path(member, file)
            planned_paths.add(path)
            old = entry["old"]
            new = files.get(path, old)
            if sha256(old.encode()) != entry["old_sha256"]:
                fact = f"old_sha256 is not the checksum of the stored {file} of {member['name']}"
                yield folder_error("old-manifest-checksum-mismatch", fact, CHANGE_JSON)
            if sha256(new.encode()) != entry["new_sha256"]:
                fact = "the checksum of this manifest differs from new_sha256 in change.json"
                yield folder_error("manifest-checksum-mismatch", fact, path)
            if _is_service_file(entry):
                yield from verify_unit_file(old, new, moves, path)
                expected = rewrite_unit_file(old, moves)
            else:
                yield from verify_manifest_file(old, new, moves, path)
                expected = rewrite_manifest(old, moves)
            expected_addresses = addresses_in(expected)
            for address, line in addresses_in(new):
                if address in moves and (address, line) not in expected_addresses:
                    fact = f"this manifest still contains the old address {address}"
                    yield folder_error("old-address-in-manifest", fact, f"{path}:{line}")
    for path in files:
        if MEMBER_MANIFEST.match(path) and path not in planned_paths:
            yield folder_error("unexpected-manifest", "this manifest is not in change.json", path)


def check_api_server_manifests(files: dict[str, str], change: dict[str, Any]) -> Iterator[Problem]:
    """Check the manifests in apiservers/.

    Each must have the checksum that change.json gives. It may differ from the reviewed manifest only in --etcd-servers,
    which must list the planned addresses.
    """
    moves = moves_of(change)
    for name, entry in change.get("apiservers", {}).items():
        old = entry["old"]
        old_addresses = {address_of(server) for server in servers_of(old)}
        new_addresses = {moves.get(address, address) if address else address for address in old_addresses}
        path = f"apiservers/{name}/kube-apiserver.reviewed.yaml"
        if files.get(path, old) != old:
            fact = "the manifest differs from its copy in change.json"
            yield folder_error("apiserver-manifest-differs", fact, path, API_SERVER_HINT)
        for stage, planned_addresses in (("widened", old_addresses | new_addresses), ("switched", new_addresses)):
            path = f"apiservers/{name}/kube-apiserver.{stage}.yaml"
            text = files.get(path, "")
            if sha256(text) != entry[f"{stage}_sha256"]:
                fact = f"the checksum of the manifest differs from {stage}_sha256 in change.json"
                yield folder_error("apiserver-checksum-mismatch", fact, path, API_SERVER_HINT)
            yield from check_api_server_rewrite(old, text, path)
            if {address_of(server) for server in servers_of(text)} != planned_addresses:
                fact = "--etcd-servers does not list the planned addresses"
                yield folder_error("unplanned-etcd-servers", fact, path, API_SERVER_HINT)


def note_bootstrap_members(files: dict[str, str], change: dict[str, Any]) -> Iterator[Problem]:
    """Yield a note for each member that would create a new, empty cluster if its data directory were empty.

    This is normal for kubeadm's first control plane node, which does not set --initial-cluster-state=existing.
    """
    for member in change["members"]:
        for file, entry in sorted(member["manifests"].items()):
            path = _manifest_path(member, file)
            if _is_service_file(entry):
                would_bootstrap = not joins_existing_cluster(_service_text(files, member))
            else:
                text = files.get(path, entry["old"])
                would_bootstrap = _is_etcd_manifest(text) and not pod_joins_existing_cluster(text)
            if would_bootstrap:
                yield _bootstrap_note(member["name"], file, path)


def pod_joins_existing_cluster(manifest: str) -> bool:
    """Return whether a static pod manifest sets the initial cluster state to `existing`, by flag or by variable."""
    command_line = " ".join(process_of_pod(manifest).argv).replace("=", " ")
    return "-initial-cluster-state existing" in command_line or bool(EXISTING_CLUSTER_VARIABLE.search(manifest))


def _is_etcd_manifest(manifest: str) -> bool:
    try:
        return process_of_pod(manifest).name == "etcd"
    except yaml.YAMLError:
        # check_member_manifests reports invalid YAML.
        return False


def _bootstrap_note(member: str, file: str, path: str) -> Problem:
    fact = (
        f"{file} of {member} does not set --initial-cluster-state=existing, "
        "which is normal for a member that bootstrapped the cluster"
    )
    hint = (
        f"keep the etcd data directory of {member}; nothing else is needed for this change; "
        "if you ever have to empty it, first add the member again and set this flag, "
        "so that it joins the cluster instead of creating a new one"
    )
    return Problem(fact, path, hint=hint, severity="note", code="bootstrap-member")


def _service_text(files: dict[str, str], member: dict[str, Any]) -> str:
    """Return all files of a member's systemd service as one text, because any of them can contain a setting."""
    return "\n".join(
        files.get(_manifest_path(member, file), entry["old"])
        for file, entry in member["manifests"].items()
        if _is_service_file(entry)
    )


def _is_service_file(entry: dict[str, Any]) -> bool:
    """Return whether an entry of `manifests` in change.json belongs to a systemd service. Only those have a path."""
    return "path" in entry


def _manifest_path(member: dict[str, Any], file: str) -> str:
    return f"hosts/{member['name']}/manifests/{file}"
