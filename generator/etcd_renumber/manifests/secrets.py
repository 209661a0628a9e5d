"""Finds the secrets in a manifest, and replaces them with a placeholder.

A secret is recognised by the name of its variable, flag or key, or by its place in a URL. Comments are searched too.
This is the only detector: on a host, templates/lib/host/masked_manifests.sh takes the secrets' places from the placeholders.
"""

from __future__ import annotations

import re
from collections.abc import Iterator
from functools import lru_cache
from typing import NamedTuple

from etcd_renumber.manifests.named_values import NamedValue, find_named_values, passages_of

PLACEHOLDER = "SECRET_STAYS_ON_HOST"
# Examples: KEEPALIVED_PASSWORD, DB_PASSWORD_OLD, bgp_peerpass, client-secret, API_KEY_2, Authorization
SECRET_NAME = re.compile(
    r"passw(or)?d|passphrase|secret(?!s)"
    r"|(pass|_pwd|psk|secrets|tokens?|(access|api|auth)[_-]?key|authorization)[_-]?([0-9]*|value)$",
    re.IGNORECASE,
)

# Examples: password-file, secretName, PROXY_BYPASS, ETCD_INITIAL_CLUSTER_TOKEN
HARMLESS_NAME = re.compile(r"(file|path|dir|name|namespace|ref|ttl|bypass|initial.cluster.token)$", re.IGNORECASE)
# Examples: "false", "$(PASSWORD)", and the "true,Other=false" after a feature gate
HARMLESS_VALUE = re.compile(r"(true|false)(,\w+=(true|false))*|null|\$\(\w+\)|\$\{\w+\}", re.IGNORECASE)
# This setting of etcd selects a kind of token. Example: --auth-token=jwt,pub-key=/etc/etcd/jwt.pub
ETCD_TOKEN_KIND = re.compile(r"(--auth-token|ETCD_AUTH_TOKEN)=(simple|jwt,.*)")
BGP_PEERS = re.compile(r"-*bgp[_-]?peers", re.IGNORECASE)
# kube-vip writes a peer as ADDRESS:AS:PASSWORD:MULTIHOP. Example: 192.0.2.1:65000:abc:false,[2001:db8::1]:65000::false
BGP_PASSWORD = re.compile(r"(?:^|,)(?:[^:,]*\[[^\]]*\]|[^:,\[]*):[0-9]*:(?P<secret>[^:,]+)")
# Examples: https://user:a@b@192.0.2.1/ and redis://:a/b@192.0.2.1, but not https://192.0.2.1:443/a@b
URL_PASSWORD = re.compile(r"://[^\s/:\[]*:(?P<secret>[^\s/]+|(?![0-9]+[/,])[^\s@:]+)@")
# One line without the white space around it.
LINE = re.compile(r"\S(?:[^\r\n]*\S)?")


class Secret(NamedTuple):
    """The position of a secret in a text. It never spans lines. `name` is its variable, flag or key, or "a URL"."""

    start: int
    end: int
    name: str


def mask_secrets(text: str) -> str:
    """Return the text with the placeholder for each secret. All other bytes, and the number of lines, stay the same."""
    parts = []
    position = 0
    for secret in secrets_in(text):
        parts += [text[position : secret.start], PLACEHOLDER]
        position = secret.end
    return "".join([*parts, text[position:]])


def secret_names(text: str) -> str:
    """Return the names of the secrets for a message, or an empty string if there is none."""
    return ", ".join(dict.fromkeys(secret.name for secret in secrets_in(text)))


@lru_cache(maxsize=64)
def secrets_in(text: str) -> tuple[Secret, ...]:
    """Return the secrets of a manifest or of another text file, in order and without overlaps."""
    merged: list[Secret] = []
    for secret in sorted(_find_candidates(text)):
        if merged and secret.start <= merged[-1].end:
            merged[-1] = merged[-1]._replace(end=max(merged[-1].end, secret.end))
        else:
            merged.append(secret)
    return tuple(merged)


def _find_candidates(text: str) -> Iterator[Secret]:
    candidates = [
        secret for value in find_named_values(text, _may_name_a_secret) for secret in _secrets_of(value, text)
    ]
    for start, end in passages_of(text):
        candidates += [Secret(*match.span("secret"), "a URL") for match in URL_PASSWORD.finditer(text, start, end)]
    # A user may have written the placeholder into the facts, for a secret that has no telling name.
    candidates += [Secret(*match.span(), PLACEHOLDER) for match in re.finditer(PLACEHOLDER, text)]
    for start, end, name in candidates:
        value = text[start:end]
        if not HARMLESS_VALUE.fullmatch(value) and not ETCD_TOKEN_KIND.fullmatch(f"{name}={value}"):
            yield from (Secret(*line.span(), name) for line in LINE.finditer(text, start, end))


def _secrets_of(value: NamedValue, text: str) -> Iterator[Secret]:
    if not BGP_PEERS.fullmatch(value.name):
        yield Secret(value.start, value.end, value.name)
        return
    for peer in BGP_PASSWORD.finditer(text[value.start : value.end]):
        yield Secret(value.start + peer.start("secret"), value.start + peer.end("secret"), value.name)


@lru_cache(maxsize=4096)
def _may_name_a_secret(name: str) -> bool:
    return bool(BGP_PEERS.fullmatch(name) or (SECRET_NAME.search(name) and not HARMLESS_NAME.search(name)))
