"""Whether kubelet can read a file as a pod; what it cannot read it does not run, and an exchanged address in it moves nothing."""

from __future__ import annotations

import re
from functools import lru_cache
from typing import Any, NamedTuple

import yaml

from etcd_renumber.manifests.nodes import child, first_document, text_of
from etcd_renumber.manifests.pod import containers_of, document_of, list_of
from etcd_renumber.model.decoding import mistyped_in
from etcd_renumber.model.problem import Problem


class Fault(NamedTuple):
    """The reason why a file is not a pod, with the dotted key and the YAML node if they are known."""

    code: str
    fact: str
    key: str = ""
    node: Any = None


def not_a_pod(text: str, place: str) -> list[Problem]:
    """What keeps kubelet from reading this file as a pod, the first thing of it, with line and key; nothing where it is one."""
    problems = _problems(text, place)
    return [*mistyped_in(text.replace("\t", " "), place), *problems] if problems else []  # libyaml names a tab itself


def _problems(text: str, place: str) -> list[Problem]:
    try:
        node = first_document(text)
    except yaml.MarkedYAMLError as error:
        mark = error.problem_mark or error.context_mark
        where = f"{place}:{mark.line + 1}:{mark.column + 1}" if mark else place
        hint = (
            "collect the file again. If it is the same on the host, correct it there (YAML does not allow tabs for "
            "indentation)"
        )
        return [Problem(f"invalid YAML: {error.problem or error.context}", where, hint=hint, code="invalid-yaml")]
    except (yaml.YAMLError, ValueError, RecursionError) as error:
        return [
            Problem(
                f"invalid YAML: {str(error).splitlines()[0]}", place, hint="collect the file again", code="invalid-yaml"
            )
        ]
    wrong = _first_fault(text) if node is not None else Fault("pod-file-empty", "the file is empty")
    if wrong is None:
        return []
    code, fact, key, at = wrong
    where = f"{place}:{at.start_mark.line + 1}" if at is not None else place
    hint = (
        "collect the file again. If it is the same on the host, correct it there or move it out of the manifests "
        "directory"
    )
    return [Problem(f"kubelet cannot read this file as a pod: {fact}", where, key, hint, code=code)]


@lru_cache(maxsize=64)
def _first_fault(text: str) -> Fault | None:
    if wrong := _wrong(first_document(text), SHAPE, ""):
        return wrong
    if not document_of(text):
        return Fault("pod-invalid-scalar", "a value is not valid for its YAML tag (!!), or is not a valid date")
    named = child(child(first_document(text), "metadata"), "name")
    if re.search("[^a-z0-9.-]", text_of(named)):
        fact = f"its name {text_of(named)!r} contains characters other than a-z, 0-9, hyphens and dots"
        return Fault("pod-invalid-name", fact, "metadata.name", named)
    if name := _without_volume(text):
        fact = f"a container mounts {name}, but the pod has no volume with that name"
        return Fault("pod-volume-missing", fact, "spec.volumes")
    return None


def _without_volume(text: str) -> str:
    """The first mount whose volume is missing, as in a file that was copied in part; empty where there is none."""
    spec = document_of(text).get("spec")
    volumes = list_of(spec.get("volumes")) if isinstance(spec, dict) else []
    there = [str(v.get("name")) for v in volumes if isinstance(v, dict)]
    mounts = [m for c in containers_of(text) for m in list_of(c.get("volumeMounts")) if isinstance(m, dict)]
    return next((name for m in mounts if (name := str(m.get("name"))) not in there), "")


NULL = ("", "~", "null", "Null", "NULL")  # without quotes
# dict: a mapping that has these keys; a key that may be missing ends with "?". list: of such items. str: any text.
SHAPE: Any = {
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


def _wrong(node: Any, shape: Any, key: str) -> Fault | None:
    """Return the first place at which a node differs from the expected shape."""
    name = key or "the document"
    if shape is str:
        is_string = isinstance(node, yaml.ScalarNode)
        return None if is_string else Fault("pod-expected-string", f"{name} is not a string", key, node)
    if isinstance(shape, str):
        if text_of(node) == shape:
            return None
        return Fault("pod-wrong-value", f"{name} is {text_of(node)!r}, but must be {shape}", key, node)
    if isinstance(shape, list):
        if not isinstance(node, yaml.SequenceNode):
            return Fault("pod-expected-list", f"{name} is not a list", key, node)
        below = (_wrong(item, shape[0], f"{key}.{n}") for n, item in enumerate(node.value))
        return next((found for found in below if found), None)
    if not isinstance(node, yaml.MappingNode):
        return Fault("pod-expected-mapping", f"{name} is not a YAML mapping", key, node)
    there = {str(k.value): v for k, v in node.value if isinstance(k, yaml.ScalarNode)}
    for wanted, inner in shape.items():
        plain = wanted.removesuffix("?")
        value = there.get(plain)
        if value is None or (isinstance(value, yaml.ScalarNode) and not value.style and value.value in NULL):
            if plain == wanted and "<<" not in there:
                return Fault("pod-missing-key", f"{name} has no key {plain}", f"{key}.{plain}".lstrip("."), node)
            continue
        found = _wrong(value, inner, f"{key}.{plain}".lstrip("."))
        if found:
            return found
    return None
