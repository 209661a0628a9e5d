"""Keeps the secrets in the members' manifests out of the plan for a move of the whole cluster."""

from __future__ import annotations

from dataclasses import replace
from pathlib import PurePosixPath

from etcd_renumber.manifests.secrets import mask_secrets, secrets_in
from etcd_renumber.model.change import Cluster, Facts
from etcd_renumber.model.checksums import sha256
from etcd_renumber.model.endpoint_drivers import MANIFEST_KINDS
from etcd_renumber.model.nodes import ConfigFile


def without_secrets(cluster: Cluster) -> Cluster:
    """Return the cluster with masked manifests. It must already have its nodes."""
    all_facts = dict(cluster.facts)
    nodes = dict(cluster.nodes)
    for name, facts in cluster.facts.items():
        if any(map(secrets_in, facts.manifests.values())):
            all_facts[name] = replace(
                facts, manifests={file: mask_secrets(text) for file, text in facts.manifests.items()}
            )
            files = tuple(_with_masked_checksum(file, facts) for file in nodes[name].files)
            nodes[name] = replace(nodes[name], files=files)
    return replace(cluster, facts=all_facts, nodes=nodes)


def _with_masked_checksum(file: ConfigFile, facts: Facts) -> ConfigFile:
    """Replace the checksum of a VIP manager's manifest with that of the masked text.

    Together with the masked text, the real checksum would confirm a guessed password.
    """
    for name, text in facts.manifests.items():
        # If the manifest is a symbolic link, the path is that of its target.
        is_same = name == PurePosixPath(file.path).name or sha256(text) == file.sha256
        if file.kind in MANIFEST_KINDS and is_same and secrets_in(text):
            return replace(file, sha256=sha256(mask_secrets(text)))
    return file
