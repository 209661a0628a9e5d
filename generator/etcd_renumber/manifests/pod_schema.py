"""Checks that kubelet can read a file as a pod.

kubelet does not run any other file, so a new address in such a file would have no effect.
"""

from __future__ import annotations

import re
from functools import lru_cache
from typing import Any, NamedTuple

import yaml

from etcd_renumber.manifests.static_pod import as_list, containers_of, document_of
from etcd_renumber.manifests.yaml_nodes import child_of, first_document, text_of
from etcd_renumber.model.change import Facts
from etcd_renumber.model.lookalikes import find_lookalikes
from etcd_renumber.model.problem import Problem

# These scalars are null if they have no quotes.
NULL_SPELLINGS = ("", "~", "null", "Null", "NULL")
# A dict is a mapping with these keys, and an optional key ends with "?". A list has items of the given schema. `str` is
# any scalar, and a string is that exact value.
POD_SCHEMA: Any = {
    "apiVersion": "v1",
    "kind": "Pod",
    "metadata": {"name": str},
    "spec": {
        "containers": [
            {
                "name": str,
                "command?": [str],
                "args?": [str],
                "image": str,
                "env?": [{"name": str}],
                "volumeMounts?": [{"mountPath": str, "name": str}],
            }
        ],
        "volumes?": [{"name": str, "hostPath?": {"path": str}}],
    },
}


class PodFault(NamedTuple):
    """The reason why a file is not a pod, with the dotted key and the YAML node if they are known."""

    code: str
    fact: str
    key: str = ""
    node: Any = None


def check_pod_schema(text: str, place: str) -> list[Problem]:
    """Return the first reason why kubelet cannot read this file as a pod, or an empty list if it can."""
    problems = _check_file(text, place)
    if not problems:
        return []
    # libyaml already reports tabs.
    return [*find_lookalikes(text.replace("\t", " "), place), *problems]


@lru_cache(maxsize=256)
def is_pod(text: str) -> bool:
    """Return whether kubelet can read this file as a pod."""
    return not _check_file(text, "")


def pod_manifests_of(facts: Facts) -> dict[str, str]:
    """Return the manifests that kubelet runs on a host, by name. A file such as a README is left out."""
    return {file: text for file, text in facts.manifests.items() if is_pod(text)}


def _check_file(text: str, place: str) -> list[Problem]:
    try:
        node = first_document(text)
    except yaml.MarkedYAMLError as error:
        mark = error.problem_mark or error.context_mark
        position = f"{place}:{mark.line + 1}:{mark.column + 1}" if mark else place
        hint = (
            "collect the file again. If it is the same on the host, correct it there (YAML does not allow tabs for "
            "indentation), or move it out of the manifests directory"
        )
        return [Problem(f"invalid YAML: {error.problem or error.context}", position, hint=hint, code="invalid-yaml")]
    except (yaml.YAMLError, ValueError, RecursionError) as error:
        return [
            Problem(
                f"invalid YAML: {str(error).splitlines()[0]}", place, hint="collect the file again", code="invalid-yaml"
            )
        ]
    fault = _find_fault(text) if node is not None else PodFault("pod-file-empty", "the file is empty")
    if fault is None:
        return []
    code, fact, key, faulty_node = fault
    position = f"{place}:{faulty_node.start_mark.line + 1}" if faulty_node is not None else place
    hint = (
        "collect the file again. If it is the same on the host, correct it there or move it out of the manifests "
        "directory"
    )
    return [Problem(f"kubelet cannot read this file as a pod: {fact}", position, key, hint, code=code)]


@lru_cache(maxsize=64)
def _find_fault(text: str) -> PodFault | None:
    if fault := _find_mismatch(first_document(text), POD_SCHEMA, ""):
        return fault
    if not document_of(text):
        return PodFault("pod-invalid-scalar", "a value is not valid for its YAML tag (!!), or is not a valid date")
    name_node = child_of(child_of(first_document(text), "metadata"), "name")
    if re.search("[^a-z0-9.-]", text_of(name_node)):
        fact = f"its name {text_of(name_node)!r} contains characters other than a-z, 0-9, hyphens and dots"
        return PodFault("pod-invalid-name", fact, "metadata.name", name_node)
    if name := _find_mount_without_volume(text):
        fact = f"a container mounts {name}, but the pod has no volume with that name"
        return PodFault("pod-volume-missing", fact, "spec.volumes")
    return None


def _find_mount_without_volume(text: str) -> str:
    """Return the name of the first mount that has no volume, as in a truncated file, or an empty string."""
    spec = document_of(text).get("spec")
    volumes = as_list(spec.get("volumes")) if isinstance(spec, dict) else []
    volume_names = [str(volume.get("name")) for volume in volumes if isinstance(volume, dict)]
    for container in containers_of(text):
        for mount in as_list(container.get("volumeMounts")):
            if isinstance(mount, dict) and str(mount.get("name")) not in volume_names:
                return str(mount.get("name"))
    return ""


def _find_mismatch(node: Any, schema: Any, key: str) -> PodFault | None:
    """Return the first place at which a node differs from the schema."""
    name = key or "the document"
    if schema is str:
        is_string = isinstance(node, yaml.ScalarNode)
        return None if is_string else PodFault("pod-expected-string", f"{name} is not a string", key, node)
    if isinstance(schema, str):
        if text_of(node) == schema:
            return None
        return PodFault("pod-wrong-value", f"{name} is {text_of(node)!r}, but must be {schema}", key, node)
    if isinstance(schema, list):
        if not isinstance(node, yaml.SequenceNode):
            return PodFault("pod-expected-list", f"{name} is not a list", key, node)
        faults = (_find_mismatch(item, schema[0], f"{key}.{index}") for index, item in enumerate(node.value))
        return next((fault for fault in faults if fault), None)
    if not isinstance(node, yaml.MappingNode):
        return PodFault("pod-expected-mapping", f"{name} is not a YAML mapping", key, node)
    children = {
        str(key_node.value): value_node for key_node, value_node in node.value if isinstance(key_node, yaml.ScalarNode)
    }
    for schema_key, child_schema in schema.items():
        child_key = schema_key.removesuffix("?")
        value = children.get(child_key)
        if value is None or (isinstance(value, yaml.ScalarNode) and not value.style and value.value in NULL_SPELLINGS):
            if child_key == schema_key and "<<" not in children:
                return PodFault(
                    "pod-missing-key", f"{name} has no key {child_key}", f"{key}.{child_key}".lstrip("."), node
                )
            continue
        fault = _find_mismatch(value, child_schema, f"{key}.{child_key}".lstrip("."))
        if fault:
            return fault
    return None
