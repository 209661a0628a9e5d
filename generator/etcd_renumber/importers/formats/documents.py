"""Parses JSON and YAML, and passes each document to the format that recognizes it."""

from __future__ import annotations

import json
import re
from collections import Counter, deque
from collections.abc import Callable, Iterator
from contextlib import suppress
from functools import partial
from typing import Any

import yaml

from etcd_renumber.importers.formats import ansible, etcdctl, installers, kubectl_nodes
from etcd_renumber.importers.results import Line, TableBuilder
from etcd_renumber.importers.tables.noise import is_noise
from etcd_renumber.importers.tables.rows import read_records
from etcd_renumber.importers.tables.titles import is_address_title
from etcd_renumber.importers.tables.values import mapping_of, mappings_of
from etcd_renumber.inputs import limits
from etcd_renumber.inputs.located_yaml import places_of

JSON = re.compile(r"\s*(\{\s*(\"|\})|\[\s*[\[{\"\]])")
# Possibly YAML: `---`, the start of a Kubernetes object, a key without a value, or a list of mappings.
YAML = re.compile(r"^(---\s*$|(apiVersion|kind):\s|[\w\"'.-]+:\s*(#.*)?$|[ \t]*-\s+(\{|[\w\"'-]+:\s))", re.MULTILINE)
# Certainly YAML, so a syntax error is reported and no other format is tried.
CERTAIN_YAML = re.compile(r"^((apiVersion|kind):\s|[ \t]*-\s+\{|[ \t\n][ \t]*(hosts|children):\s*$)", re.MULTILINE)
NOT_BLANK = re.compile(r"\S")
FAST_LOADER: Any = getattr(yaml, "CBaseLoader", yaml.BaseLoader)
FORMATS_HINT = (
    "use the output of `etcdctl member list` or `kubectl get nodes -o wide`, or a CSV with the columns name, old and "
    "new"
)
# A document with at least this many characters counts as large.
LARGE_CHARACTERS = 500_000
# The number of commands and warnings that may precede a large document.
MAX_LINES_ABOVE = 100


def read(lines: list[Line], builder: TableBuilder) -> bool:
    """Read the lines, and return true, if they are JSON or YAML."""
    text = _join_lines(lines)
    if JSON.match(text):
        _read_json(text, builder)
        return True
    return bool(YAML.search(text)) and _read_yaml(text, builder)


def _read_json(text: str, builder: TableBuilder) -> None:
    try:
        numbered = list(_parse_json_documents(text))
    except RecursionError:
        raise limits.too_deep(builder.place) from None
    except ValueError as error:
        line = getattr(error, "lineno", 0)
        hint = "paste the complete JSON, with no other text after it"
        builder.refuse(f"invalid JSON: {getattr(error, 'msg', error)}", line, hint, code="invalid-json")
        return
    documents = [document for _, document in numbered]
    limits.check_count(len(documents), limits.ENTRIES, "JSON documents", builder.place)
    for document in documents:
        limits.check_data(document, builder.place)
    if all(map(_is_flat_record, documents)):
        is_known = read_records(documents, "", lambda key: numbered[int(key)][0], builder)
    else:
        is_known = False
        for document in documents:
            is_known |= _read_document(document, lambda key: 0, builder)
    if not is_known:
        builder.refuse("no members were found in this JSON", hint=FORMATS_HINT, code="json-without-members")


def _is_flat_record(document: Any) -> bool:
    return isinstance(document, dict) and not any(isinstance(value, dict | list) for value in document.values())


def _parse_json_documents(text: str) -> Iterator[tuple[int, Any]]:
    """Yield each JSON document with its line. There may be several, as in JSON Lines."""
    decoder = json.JSONDecoder(object_pairs_hook=_without_duplicate_keys)
    line, start, end = 1, 0, 0
    while match := NOT_BLANK.search(text, end):
        line += text.count("\n", start, match.start())
        start = match.start()
        data, end = decoder.raw_decode(text, start)
        yield line, data


def _without_duplicate_keys(pairs: list[tuple[str, Any]]) -> dict[str, Any]:
    """Return the pairs as a dict. Raises ValueError if a key appears twice."""
    data = dict(pairs)
    if len(data) < len(pairs):
        ((key, _),) = Counter(key for key, _ in pairs).most_common(1)
        raise ValueError(f"the key {key} appears twice")
    return data


def _read_yaml(text: str, builder: TableBuilder) -> bool:
    """Read YAML documents. Return false if the text may be in another format."""
    is_certain = bool(CERTAIN_YAML.search(text))
    limits.check_yaml(text, builder.place)
    try:
        loader = _select_loader(text)
        if any(isinstance(event, yaml.AliasEvent) for event in yaml.parse(text, Loader=loader)):
            builder.refuse(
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
        if is_certain:
            hint = "indent with spaces, and paste the file unchanged"
            builder.refuse(
                f"invalid YAML: {error.problem or error.context}",
                mark.line + 1 if mark else 0,
                hint,
                code="invalid-yaml",
            )
        return is_certain
    except (yaml.YAMLError, ValueError, OverflowError, RecursionError) as error:
        if is_certain:
            builder.refuse(f"invalid YAML: {error}", code="invalid-yaml")
        return is_certain
    is_known = False
    for node, data in zip(nodes, documents, strict=True):
        places, duplicate_keys = places_of(node, builder.place)
        problem_count = len(builder.problems)
        if _read_document(data, partial(_line_of_key, places), builder):
            is_known = True
            builder.problems[problem_count:problem_count] = duplicate_keys
    if not is_known and is_certain:
        builder.refuse("no members were found in this YAML", hint=FORMATS_HINT, code="yaml-without-members")
    return is_known or is_certain


def _select_loader(text: str) -> Any:
    """Return libyaml's loader if it can read the text. Otherwise return PyYAML's, which has better messages."""
    # The two parsers treat tabs and some other characters differently.
    if text.isascii() and "\t" not in text:
        with suppress(yaml.YAMLError):
            deque(yaml.parse(text, Loader=FAST_LOADER), maxlen=0)
            return FAST_LOADER
    return yaml.BaseLoader


def _read_document(data: Any, line_of: Callable[[str], int], builder: TableBuilder) -> bool:
    """Read the hosts of one parsed document, and return whether its format is known."""
    if isinstance(data, list):
        if any(isinstance(item, dict) and {"Endpoint", "endpoint"} & item.keys() for item in data):
            etcdctl.refuse_endpoint_status(builder)
            return True
        return read_records(data, "", line_of, builder)
    if not isinstance(data, dict):
        return False
    api, kind = str(data.get("apiVersion", "")), str(data.get("kind", ""))
    members, items = data.get("members"), data.get("items")
    if any("peerURLs" in member for member in mappings_of(members)):
        etcdctl.read_document(data, builder)
    elif kind == "Node" or any(item.get("kind") == "Node" for item in mappings_of(items)):
        kubectl_nodes.read_nodes(mappings_of(items) or [data], builder)
    elif "sealos" in api:
        fact = "this is a sealos Clusterfile, which has the addresses of the masters but no member names"
        builder.refuse(fact, line_of("kind"), FORMATS_HINT, code="sealos-clusterfile")
    elif installers.read(data, line_of, builder):
        return True
    elif api.startswith("kubeadm.k8s.io") or "ClusterConfiguration" in mapping_of(data.get("data")):
        fact = f"this is a kubeadm {kind or 'configuration'}, which does not list the etcd members"
        builder.refuse(fact, line_of("kind"), FORMATS_HINT, code="kubeadm-config-without-members")
    elif list_key := next((key for key in ("members", "nodes", "hosts") if mappings_of(data.get(key))), None):
        builder.note(
            f"all entries of `{list_key}` were included. Remove hosts that are not etcd members from mapping.yaml"
        )
        return read_records(data[list_key], list_key, line_of, builder)
    elif data and all(any(is_address_title(str(key)) for key in mapping_of(record)) for record in data.values()):
        records = [{"name": str(name), **record} for name, record in data.items()]
        lines = [line_of(f"{name}:key") for name in data]
        return read_records(records, "", lambda key: lines[int(key)], builder)
    else:
        return ansible.read_document(data, line_of, builder)
    return True


def _join_lines(lines: list[Line]) -> str:
    """Join the lines. Each line that was removed becomes an empty line, so that line numbers do not change."""
    texts: list[str] = []
    for line in lines:
        texts += [""] * (line.number - 1 - len(texts)) + [line.text]
    return "\n".join(texts)


def _line_of_key(places: dict[str, str], key: str) -> int:
    """Return the line of a key, or 0 if its place is not known."""
    parts = places.get(key, "").rsplit(":", 2)
    return int(parts[1]) if len(parts) == 3 and parts[1].isdigit() else 0


def read_large(text: str, builder: TableBuilder) -> bool:
    """Read the text, and return true, if it is one large and valid document in a known format.

    `kubectl get nodes -o json` prints millions of lines for thousands of nodes. Such a document is parsed in one pass,
    so its problems have no line numbers.
    """
    if len(text) < LARGE_CHARACTERS:
        return False
    above, start = _lines_above(text)
    try:
        parse = _parse_large_json if JSON.match(text, start) else _parse_large_yaml
        data = parse(text[start:], builder.place)
    except (ValueError, OverflowError, RecursionError, yaml.YAMLError):
        # The general reader reports the error with its line.
        return False
    if not _read_document(data, lambda key: 0, builder):
        return False
    for line in above:
        builder.skip(line)
    return True


def _lines_above(text: str) -> tuple[list[Line], int]:
    """Return the commands and warnings above the document, and the offset at which it starts."""
    above = []
    start = 0
    for number in range(1, MAX_LINES_ABOVE + 1):
        end = text.find("\n", start, start + limits.LINE_CHARACTERS)
        if end < 0:
            break
        if line := text[start:end].strip():
            if not is_noise(line):
                break
            above.append(Line(number, line))
        start = end + 1
    return above, start


def _parse_large_json(text: str, place: str) -> Any:
    limits.check_count(sum(map(text.count, ",[{")), limits.DOCUMENT_VALUES, "keys and values", place)
    data = json.loads(text, object_pairs_hook=_without_duplicate_keys)
    limits.check_data(data, place)
    return data


def _parse_large_yaml(text: str, place: str) -> Any:
    """Return the document with all scalars as text. A loader would need several times the time and the memory."""
    # A stack: first the documents, then the keys and values of each open list or mapping.
    unfinished: list[list[Any]] = [[]]
    for event in limits.yaml_events(text, place, limits.DOCUMENT_VALUES):
        if isinstance(event, yaml.ScalarEvent):
            unfinished[-1].append(event.value)
        elif isinstance(event, yaml.CollectionStartEvent):
            unfinished.append([])
        elif isinstance(event, yaml.CollectionEndEvent):
            parts = unfinished.pop()
            unfinished[-1].append(parts if isinstance(event, yaml.SequenceEndEvent) else _build_mapping(parts))
        elif isinstance(event, yaml.AliasEvent):
            raise ValueError("the document has an alias")
    (document,) = unfinished[0]
    return document


def _build_mapping(parts: list[Any]) -> dict[str, Any]:
    return _without_duplicate_keys(list(zip(map(str, parts[::2]), parts[1::2], strict=True)))
