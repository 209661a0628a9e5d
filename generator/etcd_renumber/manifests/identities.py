"""Texts of a manifest that look like addresses and are names: compared or looked up letter by letter, and never exchanged.

One table: each place with what happens instead. The proof of a new manifest holds them, too: they must not have changed.
"""

from __future__ import annotations

import re
from collections.abc import Iterator, Mapping
from dataclasses import dataclass
from itertools import pairwise
from typing import Any

import yaml

from etcd_renumber.manifests.nodes import child, text_of
from etcd_renumber.model.addresses import addresses_in, may_hold_an_address, renumber
from etcd_renumber.model.change import Address

# The reasons for keeping a value. Each is the code of the problem that reports it.
ISSUER = "kept-token-issuer"
AUDIENCE = "kept-token-audience"
JWKS = "kept-jwks-uri"
OIDC = "kept-oidc-setting"
PREFIX = "kept-oidc-prefix"
IMAGE = "kept-image-name"
CERTIFIED = "kept-certificate-name"
TOKEN = "kept-cluster-token"
OWN_NAME = "kept-node-name"
PATH = "kept-path"
BOTH = "kept-address-list"

EXPLANATIONS: Mapping[str, str] = {
    ISSUER: (
        "all issued tokens contain this issuer, so never replace it. In a separate change after this one, add the new "
        "issuer as a second --service-account-issuer. Make it the first once every kube-apiserver has it. Keep the old "
        "issuer until none of its tokens are in use"
    ),
    AUDIENCE: "issued tokens contain this audience. Add the new audience next to it in a separate change",
    JWKS: "this URL is published to the services that verify tokens. Update it in a separate change, together with the issuer",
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
    CERTIFIED: "this is a name in the peers' certificates, and the certificates keep it",
    TOKEN: "etcd ignores this token once it has data, and it must be the same on all hosts",
    OWN_NAME: "this is the name of a Node, and a Node cannot be renamed",
    PATH: "files and directories on the host are not renamed",
    BOTH: (
        "this list contains the old and the new addresses, as a peer list must during the change. Remove the old "
        "addresses after the last step"
    ),
}

# The reason for keeping the value of each flag.
FLAGS: Mapping[str, str] = {
    "service-account-issuer": ISSUER,
    "api-audiences": AUDIENCE,
    "service-account-api-audiences": AUDIENCE,
    "service-account-jwks-uri": JWKS,
    "oidc-issuer-url": OIDC,
    "oidc-client-id": OIDC,
    "oidc-required-claim": OIDC,
    "oidc-username-prefix": PREFIX,
    "oidc-groups-prefix": PREFIX,
    "requestheader-allowed-names": CERTIFIED,
    "peer-cert-allowed-cn": CERTIFIED,
    "peer-cert-allowed-hostname": CERTIFIED,
    "client-cert-allowed-hostname": CERTIFIED,
    "initial-cluster-token": TOKEN,
    "hostname-override": OWN_NAME,
}
VARIABLES: Mapping[str, str] = {
    f"ETCD_{n.upper().replace('-', '_')}": code for n, code in FLAGS.items() if code in (CERTIFIED, TOKEN)
}
KEYS: Mapping[str, str] = {"image": IMAGE}
NAMES = "|".join(sorted(FLAGS, key=len, reverse=True))
# A flag and its value in one text, alone or in a script; or the path that another flag names.
WITH_VALUE = re.compile(
    rf"(?<![\w-])--?(?P<name>{NAMES})[=\s]+(?P<value>\"[^\"]*\"|'[^']*'|[^\s\"']+)"
    r"|(?<==)(?P<path>/[^\s=:,;\"']+)"
)
ALONE = re.compile(rf"--?(?P<name>{NAMES})")
A_PATH = re.compile(r"/[^\s=:]*")


@dataclass(frozen=True)
class Kept:
    """One text that stays: `name` is its flag, key or variable, `line` is counted from 1."""

    name: str
    value: str
    line: int
    code: str


@dataclass(frozen=True)
class Reading:
    """The scalars of a manifest that may hold an address, each once, in the order of the text; and those that stay as a whole, by
    the id of their node, with (name, code). `has_key`: one of the scalars is a key."""

    scalars: list[Any]
    whole: Mapping[int, tuple[str, str]]
    has_key: bool


def reading(documents: list[Any], lists: Mapping[Address, Address]) -> Reading:
    """Of these YAML documents. `lists` are the moves in a pod of another program than the control plane's: a text of it that
    holds both addresses of a member is a list that was prepared."""
    scalars, whole, has_key = {}, {}, False
    for node, parent, before in _scalars(documents):
        scalars[id(node)] = node
        has_key |= before is None and isinstance(parent, yaml.MappingNode)
        if stays := _as_a_whole(node, parent, before, lists):
            whole[id(node)] = stays
    return Reading(sorted(scalars.values(), key=lambda n: n.start_mark.index), whole, has_key)


def _as_a_whole(node: Any, parent: Any, before: Any, lists: Mapping[Address, Address]) -> tuple[str, str] | None:
    """(name, code) where this scalar stays. `before` is its key, or the word before it in a list."""
    word, is_in_a_list = text_of(before), isinstance(parent, yaml.SequenceNode)
    if is_in_a_list and (flag := ALONE.fullmatch(word)):
        return f"--{flag['name']}", FLAGS[flag["name"]]
    if not is_in_a_list and word in KEYS:
        return word, KEYS[word]
    if word == "value" and (name := text_of(child(parent, "name"))) in VARIABLES:
        return name, VARIABLES[name]
    if lists and _has_both(node.value, lists):
        return "list", BOTH
    return ("path", PATH) if (is_in_a_list or before) and A_PATH.fullmatch(node.value) else None


def _has_both(value: str, moves: Mapping[Address, Address]) -> bool:
    there = {address for address, _ in addresses_in(value)}
    return any(old in there and new in there for old, new in moves.items())


def exchange(text: str, read: Reading, moves: Mapping[Address, Address]) -> str:
    """The text with its addresses exchanged, but for those of the table."""
    parts, done = [], 0
    for start, end in _spans(text, read):
        parts += [renumber(text[done:start], moves), text[start:end]]
        done = end
    return "".join([*parts, renumber(text[done:], moves)])


def exchanged_value(value: str, moves: Mapping[Address, Address]) -> str:
    """What becomes of a scalar that does not stay as a whole."""
    parts, done = [], 0
    for match in WITH_VALUE.finditer(value):
        parts += [renumber(value[done : match.start()], moves), match[0]]
        done = match.end()
    return "".join([*parts, renumber(value[done:], moves)])


def kept(read: Reading, moves: Mapping[Address, Address]) -> Iterator[Kept]:
    """Every text that holds a moving address and stays."""
    for node in read.scalars:
        whole = read.whole.get(id(node))
        stays = [(*whole, node.value)] if whole else [_named(m) for m in WITH_VALUE.finditer(node.value)]
        for name, code, value in stays:
            if any(address in moves for address, _ in addresses_in(value)):
                yield Kept(name, value.strip("\"'"), node.start_mark.line + 1, code)


def _named(match: re.Match[str]) -> tuple[str, str, str]:
    """(name, code, value) of one match."""
    if match["path"]:
        return "path", PATH, match["path"]
    return f"--{match['name']}", FLAGS[match["name"]], match["value"]


def _spans(text: str, read: Reading) -> list[tuple[int, int]]:
    """(start, end) in the text of all that stays, in order."""
    found = set()
    for node in read.scalars:
        start, end = node.start_mark.index, node.end_mark.index
        if id(node) in read.whole:
            found.add((start, end))
        else:
            found |= {(start + m.start(), start + m.end()) for m in WITH_VALUE.finditer(text[start:end])}
    return sorted(found)


def _scalars(documents: list[Any]) -> Iterator[tuple[Any, Any, Any]]:
    """(scalar, its mapping or list, its key or the item before it) of each that may hold an address. Every mapping and list is
    entered once, so that an anchor that holds itself comes to an end."""
    todo = [node for node in documents if isinstance(node, yaml.CollectionNode)]
    seen = set(todo)
    for parent in todo:
        if isinstance(parent, yaml.MappingNode):
            pairs = parent.value + [(None, key) for key, _ in parent.value]
        else:
            pairs = pairwise([None, *parent.value])
        for before, node in pairs:
            if isinstance(node.value, str):
                if may_hold_an_address(node.value):
                    yield node, parent, before
            elif node not in seen:
                seen.add(node)
                todo.append(node)
