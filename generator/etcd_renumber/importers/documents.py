"""JSON and YAML: one document is read as a whole, and what it is decides who reads it."""

from __future__ import annotations

import json
import re
from collections import Counter, deque
from collections.abc import Callable, Iterator
from contextlib import suppress
from typing import Any

import yaml

from etcd_renumber.importers import ansible, etcdctl, installers, kubectl_nodes
from etcd_renumber.importers.reading import Line, Reading
from etcd_renumber.importers.shapes import mapping_of, mappings_of
from etcd_renumber.importers.titled import read_records
from etcd_renumber.importers.titles import is_title
from etcd_renumber.inputs import limits
from etcd_renumber.inputs.located_yaml import is_safe_for_libyaml, places_of

JSON = re.compile(r"\s*(\{\s*(\"|\})|\[\s*[\[{\"\]])")
# A key with nothing behind it, a list of mappings, or what every file of Kubernetes begins with.
YAML = re.compile(r"^(---\s*$|(apiVersion|kind):\s|[\w\"'.-]+:\s*(#.*)?$|[ \t]*-\s+(\{|[\w\"'-]+:\s))", re.MULTILINE)
SURE = re.compile(r"^((apiVersion|kind):\s|[ \t]*-\s+\{|[ \t\n][ \t]*(hosts|children):\s*$)", re.MULTILINE)
NOT_BLANK = re.compile(r"\S")
FAST_LOADER: Any = getattr(yaml, "CBaseLoader", yaml.BaseLoader)
LIST = (
    "use the output of `etcdctl member list` or `kubectl get nodes -o wide`, or a CSV with the columns name, old and "
    "new"
)


def read(lines: list[Line], reading: Reading) -> bool:
    """Whether the text is JSON or YAML in which something is known."""
    text = _with_places(lines)
    if JSON.match(text):
        try:
            found = list(_json(text))
        except RecursionError:
            raise limits.too_deep(reading.place) from None
        except ValueError as error:
            line = getattr(error, "lineno", 0)
            hint = "paste the complete JSON, with no other text after it"
            reading.refuse(f"invalid JSON: {getattr(error, 'msg', error)}", line, hint, code="invalid-json")
            return True
        limits.check_count(len(found), limits.ENTRIES, "JSON documents", reading.place)
        for _, one in found:
            limits.check_data(one, reading.place)
        if not any(isinstance(part, dict | list) for _, one in found for part in _parts(one)):
            known = read_records([one for _, one in found], "", lambda key: found[int(key)][0], reading)
        else:
            known = any([read_data(one, lambda key: 0, reading) for _, one in found])
        if not known:
            reading.refuse("no members were found in this JSON", hint=LIST, code="json-without-members")
        return True
    return bool(YAML.search(text)) and _yaml(text, reading)


def _json(text: str) -> Iterator[tuple[int, Any]]:
    """Each document with its line: one alone, or one behind another as in JSON Lines."""
    decoder = json.JSONDecoder(object_pairs_hook=without_duplicate_keys)
    line, start, end = 1, 0, 0
    while found := NOT_BLANK.search(text, end):
        line += text.count("\n", start, found.start())
        start = found.start()
        data, end = decoder.raw_decode(text, start)
        yield line, data


def without_duplicate_keys(pairs: list[tuple[str, Any]]) -> dict[str, Any]:
    """Return the pairs as a dict. Raises ValueError if a key appears twice."""
    data = dict(pairs)
    if len(data) < len(pairs):
        ((key, _),) = Counter(key for key, _ in pairs).most_common(1)
        raise ValueError(f"the key {key} appears twice")
    return data


def _parts(document: Any) -> list[Any]:
    return list(document.values()) if isinstance(document, dict) else [document, []]


def _yaml(text: str, reading: Reading) -> bool:
    is_sure = bool(SURE.search(text))
    limits.check_yaml(text, reading.place)
    try:
        loader = _loader(text)
        if any(isinstance(event, yaml.AliasEvent) for event in yaml.parse(text, Loader=loader)):
            reading.refuse(
                "YAML anchors and aliases are not supported",
                hint="replace each alias with its value. For an Ansible inventory, use the output of "
                "`ansible-inventory --list`",
                code="yaml-alias",
            )
            return True
        nodes = list(yaml.compose_all(text, Loader=loader))
        # Every scalar is text, whatever its tag.
        documents = [yaml.BaseLoader("").construct_document(node) for node in nodes]
    except yaml.MarkedYAMLError as error:
        mark = error.problem_mark or error.context_mark
        if is_sure:
            hint = "indent with spaces, and paste the file unchanged"
            reading.refuse(
                f"invalid YAML: {error.problem or error.context}",
                mark.line + 1 if mark else 0,
                hint,
                code="invalid-yaml",
            )
        return is_sure
    except (yaml.YAMLError, ValueError, OverflowError, RecursionError) as error:
        if is_sure:
            reading.refuse(f"invalid YAML: {error}", code="invalid-yaml")
        return is_sure
    known = False
    for node, data in zip(nodes, documents, strict=True):
        places, twice = places_of(node, reading.place)
        told = len(reading.problems)
        if read_data(data, lambda key, places=places: _line(places.get(key, "")), reading):  # type: ignore[misc]
            known = True
            reading.problems[told:told] = twice
    if not known and is_sure:
        reading.refuse("no members were found in this YAML", hint=LIST, code="yaml-without-members")
    return known or is_sure


def _loader(text: str) -> Any:
    """Return libyaml's loader if it can read the text. Otherwise return PyYAML's, which has better messages."""
    if is_safe_for_libyaml(text):
        with suppress(yaml.YAMLError):
            deque(yaml.parse(text, Loader=FAST_LOADER), maxlen=0)
            return FAST_LOADER
    return yaml.BaseLoader


def read_data(data: Any, line_of: Callable[[str], int], reading: Reading) -> bool:
    """Read the hosts of one parsed document, and return whether its format is known."""
    if isinstance(data, list):
        if any(isinstance(one, dict) and {"Endpoint", "endpoint"} & one.keys() for one in data):
            etcdctl.endpoint_status(reading)
            return True
        return read_records(data, "", line_of, reading)
    if not isinstance(data, dict):
        return False
    api, kind = str(data.get("apiVersion", "")), str(data.get("kind", ""))
    members, items = data.get("members"), data.get("items")
    if any("peerURLs" in member for member in mappings_of(members)):
        etcdctl.of_json(data, reading)
    elif kind == "Node" or any(item.get("kind") == "Node" for item in mappings_of(items)):
        kubectl_nodes.of_documents(mappings_of(items) or [data], reading)
    elif "sealos" in api:
        fact = "this is a sealos Clusterfile, which has the addresses of the masters but no member names"
        reading.refuse(fact, line_of("kind"), LIST, code="sealos-clusterfile")
    elif installers.read(data, line_of, reading):
        return True
    elif api.startswith("kubeadm.k8s.io") or "ClusterConfiguration" in mapping_of(data.get("data")):
        fact = f"this is a kubeadm {kind or 'configuration'}, which does not list the etcd members"
        reading.refuse(fact, line_of("kind"), LIST, code="kubeadm-config-without-members")
    elif listed := next((key for key in ("members", "nodes", "hosts") if mappings_of(data.get(key))), None):
        reading.note(
            f"all entries of `{listed}` were included. Remove hosts that are not etcd members from mapping.yaml"
        )
        return read_records(data[listed], listed, line_of, reading)
    elif data and all(any(is_title(str(key)) for key in mapping_of(said)) for said in data.values()):
        named = [{"name": str(name), **said} for name, said in data.items()]
        places = [line_of(f"{name}:key") for name in data]
        return read_records(named, "", lambda key: places[int(key)], reading)
    else:
        return ansible.of_document(data, line_of, reading)
    return True


def _with_places(lines: list[Line]) -> str:
    """The text with an empty line for each that was taken out, so that numbers of lines stay."""
    texts: list[str] = []
    for line in lines:
        texts += [""] * (line.number - 1 - len(texts)) + [line.text]
    return "\n".join(texts)


def _line(place: str) -> int:
    """FILE:LINE:COLUMN to LINE."""
    parts = place.rsplit(":", 2)
    return int(parts[1]) if len(parts) == 3 and parts[1].isdigit() else 0
