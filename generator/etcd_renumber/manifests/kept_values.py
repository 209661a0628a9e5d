"""Finds values that contain an address but must not be rewritten, such as a token issuer or an image name.

These values are names: programs compare them or look them up character by character. `EXPLANATIONS` tells the operator
what to do instead. verify.py checks that they have not changed.
"""

from __future__ import annotations

import re
from collections.abc import Iterable, Iterator, Mapping
from dataclasses import dataclass
from itertools import pairwise
from typing import Any, NamedTuple

import yaml

from etcd_renumber.manifests.static_pod import PROGRAMS, main_command_of
from etcd_renumber.manifests.yaml_nodes import ParsedYaml, child_of, line_of, parse_yaml, text_of
from etcd_renumber.model.addresses import Address, addresses_in
from etcd_renumber.model.change import Cluster

# The reasons for keeping a value. Each is the code of the problem that reports it.
ISSUER = "kept-token-issuer"
AUDIENCE = "kept-token-audience"
JWKS = "kept-jwks-uri"
OIDC = "kept-oidc-setting"
PREFIX = "kept-oidc-prefix"
IMAGE = "kept-image-name"
CERTIFICATE_NAME = "kept-certificate-name"
TOKEN = "kept-cluster-token"
NODE_NAME = "kept-node-name"
PATH = "kept-path"
ADDRESS_LIST = "kept-address-list"
EXPLANATIONS: Mapping[str, str] = {
    ISSUER: (
        "all issued tokens contain this issuer, so never replace it. In a separate change after this one, add the new "
        "issuer as a second --service-account-issuer. Make it the first once every kube-apiserver has it. Keep the old "
        "issuer until none of its tokens are in use"
    ),
    AUDIENCE: "issued tokens contain this audience. Add the new audience next to it in a separate change",
    JWKS: (
        "this URL is published to the services that verify tokens. Update it in a separate change, together with "
        "the issuer"
    ),
    OIDC: (
        "this value must exactly match the tokens of the identity provider. If the provider runs at this address, give "
        "it a DNS name, or keep the address on the host (`old_stays: true`)"
    ),
    PREFIX: "the user and group names in all RBAC bindings for this identity provider start with this prefix",
    IMAGE: (
        "the hosts have the image only under this name. If a registry runs at this address, hosts cannot pull missing "
        "images after the address is removed. Give the registry a DNS name first, or keep the address on its host "
        "(`old_stays: true`)"
    ),
    CERTIFICATE_NAME: "this is a name in the peers' certificates, and the certificates keep it",
    TOKEN: "etcd ignores this token once it has data, and it must be the same on all hosts",
    NODE_NAME: "this is the name of a Node, and a Node cannot be renamed",
    PATH: "files and directories on the host are not renamed",
    ADDRESS_LIST: (
        "this list contains the old and the new addresses, as a peer list must during the change. Remove the old "
        "addresses after the last step"
    ),
}

# The reason for keeping the value of each flag.
KEPT_FLAGS: Mapping[str, str] = {
    "service-account-issuer": ISSUER,
    "api-audiences": AUDIENCE,
    "service-account-api-audiences": AUDIENCE,
    "service-account-jwks-uri": JWKS,
    "oidc-issuer-url": OIDC,
    "oidc-client-id": OIDC,
    "oidc-required-claim": OIDC,
    "oidc-username-prefix": PREFIX,
    "oidc-groups-prefix": PREFIX,
    "requestheader-allowed-names": CERTIFICATE_NAME,
    "peer-cert-allowed-cn": CERTIFICATE_NAME,
    "peer-cert-allowed-hostname": CERTIFICATE_NAME,
    "client-cert-allowed-hostname": CERTIFICATE_NAME,
    "initial-cluster-token": TOKEN,
    "hostname-override": NODE_NAME,
}

KEPT_VARIABLES: Mapping[str, str] = {
    f"ETCD_{flag.upper().replace('-', '_')}": code
    for flag, code in KEPT_FLAGS.items()
    if code in (CERTIFICATE_NAME, TOKEN)
}
KEPT_KEYS: Mapping[str, str] = {"image": IMAGE}
FLAG_NAMES = "|".join(sorted(KEPT_FLAGS, key=len, reverse=True))
# A kept flag with its value, alone or in a script, or a path that is the value of any flag. Examples: --api-audiences=x
# and the /a/b in --log-file=/a/b
KEPT_ARGUMENT = re.compile(
    rf"(?<![\w-])--?(?P<name>{FLAG_NAMES})[=\s]+(?P<value>\"[^\"]*\"|'[^']*'|[^\s\"']+)"
    r"|(?<==)(?P<path>/[^\s=:,;\"']+)"
)

# A kept flag whose value is the next argument. Example: --api-audiences
KEPT_FLAG = re.compile(rf"--?(?P<name>{FLAG_NAMES})")
# A scalar that is a path. Example: /etc/pki/192.0.2.1.crt
ABSOLUTE_PATH = re.compile(r"/[^\s=:]*")
# Example: the /etc/etcd/192.0.2.1.pem in ETCD_CERT_FILE=/etc/etcd/192.0.2.1.pem
PATH_IN_UNIT = re.compile(r"(?<![^\s=\"'])(?P<value>/[^\s=:,;\"']+)")
# Example: ETCD_INITIAL_CLUSTER_TOKEN=etcd-192.0.2.1
KEPT_ASSIGNMENT = re.compile(rf"(?<![\w-])(?P<name>{'|'.join(KEPT_VARIABLES)})=(?P<value>\"[^\"]*\"|'[^']*'|[^\s\"']+)")
# (host, file, line)
FilePosition = tuple[str, str, int]


@dataclass(frozen=True)
class KeptValue:
    """A value that is not rewritten. `name` is its flag, key or variable. `line` is counted from 1."""

    name: str
    value: str
    line: int
    code: str


class KeptSpan(NamedTuple):
    """The position of a kept value in a text. The span may include the name before the value."""

    start: int
    end: int
    name: str
    value: str
    code: str


def classify_scalars(manifest: ParsedYaml, moves: Mapping[Address, Address]) -> dict[Any, tuple[str, str] | None]:
    """Map each scalar node, in the order of the text, to (name, code) if all of it is kept, or else to None.

    Raises yaml.YAMLError if the manifest is not YAML.
    """
    if manifest.error:
        raise manifest.error
    # Only a pod outside the control plane, such as keepalived, can have a list with old and new addresses.
    list_moves = {} if main_command_of(manifest.text).program in PROGRAMS else moves
    reasons: dict[Any, tuple[str, str] | None] = {}
    for node, parent, previous in _walk_scalars(manifest.documents):
        # An alias makes a node appear more than once. One reason is enough to keep it.
        reasons[node] = _reason_to_keep(node, parent, previous, list_moves) or reasons.get(node)
    return dict(sorted(reasons.items(), key=lambda item: item[0].start_mark.index))


def _reason_to_keep(node: Any, parent: Any, previous: Any, moves: Mapping[Address, Address]) -> tuple[str, str] | None:
    """Return (name, code) if all of this scalar is kept. `previous` is its key, or the item before it in a list."""
    label = text_of(previous)
    is_in_list = isinstance(parent, yaml.SequenceNode)
    if is_in_list and (flag := KEPT_FLAG.fullmatch(label)):
        return f"--{flag['name']}", KEPT_FLAGS[flag["name"]]
    if not is_in_list and label in KEPT_KEYS:
        return label, KEPT_KEYS[label]
    if label == "value" and (name := text_of(child_of(parent, "name"))) in KEPT_VARIABLES:
        return name, KEPT_VARIABLES[name]
    if moves and _has_old_and_new_address(node.value, moves):
        return "list", ADDRESS_LIST
    return ("path", PATH) if (is_in_list or previous) and ABSOLUTE_PATH.fullmatch(node.value) else None


def _has_old_and_new_address(value: str, moves: Mapping[Address, Address]) -> bool:
    addresses = {address for address, _ in addresses_in(value)}
    return any(old in addresses and new in addresses for old, new in moves.items())


def find_kept_values(text: str, moves: Mapping[Address, Address]) -> list[KeptValue]:
    """Return the kept values of a manifest that contain a moving address.

    The list is empty if the text is not YAML. `verify_manifest` reports that.
    """
    manifest = parse_yaml(text)
    if manifest.error:
        return []
    kept_values = []
    for node, reason in classify_scalars(manifest, moves).items():
        if reason:
            name, code = reason
            candidates = [(name, code, node.value)]
        else:
            candidates = [_describe_match(match) for match in KEPT_ARGUMENT.finditer(node.value)]
        for name, code, value in candidates:
            if any(address in moves for address, _ in addresses_in(value)):
                kept_values.append(KeptValue(name, value.strip("\"'"), line_of(node), code))
    return kept_values


def _describe_match(match: re.Match[str]) -> tuple[str, str, str]:
    """Return (name, code, value) for a match of KEPT_ARGUMENT."""
    if match["path"]:
        return "path", PATH, match["path"]
    return f"--{match['name']}", KEPT_FLAGS[match["name"]], match["value"]


def kept_spans_of_manifest(text: str, moves: Mapping[Address, Address]) -> list[tuple[int, int]]:
    """Return the start and end of each kept part of a manifest, in order. Raises yaml.YAMLError."""
    spans = set()
    for node, reason in classify_scalars(parse_yaml(text), moves).items():
        start = node.start_mark.index
        end = node.end_mark.index
        if reason:
            spans.add((start, end))
        else:
            spans |= {(start + match.start(), start + match.end()) for match in KEPT_ARGUMENT.finditer(text[start:end])}
    return sorted(spans)


def _walk_scalars(documents: list[Any]) -> Iterator[tuple[Any, Any, Any]]:
    """Yield (scalar, its mapping or list, its key or the item before it) for each scalar, including keys.

    Each mapping and list is entered only once, because an anchor can contain itself.
    """
    queue = [node for node in documents if isinstance(node, yaml.CollectionNode)]
    seen = set(queue)
    for parent in queue:
        if isinstance(parent, yaml.MappingNode):
            pairs = parent.value + [(None, key) for key, _ in parent.value]
        else:
            pairs = pairwise([None, *parent.value])
        for previous, node in pairs:
            if isinstance(node.value, str):
                yield node, parent, previous
            elif node not in seen:
                seen.add(node)
                queue.append(node)


def _find_kept_values_in_unit(text: str, moves: Mapping[Address, Address]) -> Iterator[KeptValue]:
    """Yield the kept values of a unit file or an environment file that contain a moving address."""
    for start, _, name, value, code in kept_spans_of_unit(text):
        if any(address in moves for address, _ in addresses_in(value)):
            yield KeptValue(name, value.strip("\"'"), text.count("\n", 0, start) + 1, code)


def kept_spans_of_unit(text: str) -> list[KeptSpan]:
    """Return the kept parts of a unit file or an environment file, in order. They may overlap."""
    spans = []
    for match in KEPT_ASSIGNMENT.finditer(text):
        spans.append(KeptSpan(*match.span(), match["name"], match["value"], KEPT_VARIABLES[match["name"]]))
    for match in KEPT_ARGUMENT.finditer(text):
        if match["name"]:
            spans.append(KeptSpan(*match.span(), f"--{match['name']}", match["value"], KEPT_FLAGS[match["name"]]))
    for match in PATH_IN_UNIT.finditer(text):
        spans.append(KeptSpan(*match.span(), "path", match["value"], PATH))
    return sorted(spans)


def explain_kept_values(cluster: Cluster) -> dict[tuple[str, str, str], list[FilePosition]]:
    """Map each kept (name, value, explanation) to its places on the hosts that move."""
    return {
        (name, value, EXPLANATIONS[code]): places for (name, value, code), places in kept_values_of(cluster).items()
    }


def kept_values_of(cluster: Cluster) -> dict[tuple[str, str, str], list[FilePosition]]:
    """Map each kept (name, value, code) to its places on the hosts that move."""
    moves = cluster.mapping.moves()
    positions: dict[tuple[str, str, str], list[FilePosition]] = {}
    for member in cluster.mapping.servers:
        facts = cluster.facts[member.name]
        files: Mapping[str, str] = {} if member.stays else {**facts.unit_files, **facts.manifests}
        for file, text in files.items():
            find = find_kept_values if file in facts.manifests else _find_kept_values_in_unit
            for kept in find(text, moves):
                positions.setdefault((kept.name, kept.value, kept.code), []).append((member.name, file, kept.line))
    return positions


def describe_positions(places: Iterable[FilePosition]) -> str:
    """Return the files with their hosts for a message, such as "etcd.yaml of master1, master2"."""
    hosts: dict[str, list[str]] = {}
    for host, file, _ in places:
        if host not in hosts.setdefault(file, []):
            hosts[file].append(host)
    return "; ".join(f"{file} of {', '.join(names)}" for file, names in hosts.items())
