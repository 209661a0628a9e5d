"""Predicts whether flannel's --iface and --iface-regex match an interface. If none of them does, flannel exits."""

from __future__ import annotations

import re

from etcd_renumber.model.cluster_facts import DaemonSet
from etcd_renumber.plugins.record import Interfaces

# Examples: --iface=eth1, --iface-regex=^10 and FLANNELD_IFACE=eth1
SELECTOR = re.compile(r"(?:--?iface|FLANNELD_IFACE)[-_]?(?P<kind>[\w-]*)=?(?P<value>.*)")
# Matches eth1.20, but neither an address nor $(POD_IP).
INTERFACE_NAME = re.compile(r"[A-Za-z][\w.-]*")
# What Go and Python read alike, without a repeated group. Example: ^192\.168\.(56|57)\.[0-9]+
SIMPLE_PATTERN = re.compile(r"(?:[\w.:^$|*+?(-]|\)(?![*+{])|\\[.d]|\[(?:\w-\w|[\w.])+\]|\{\d(?:,\d)?\}){1,80}")
# The pattern comes from the cluster. With more repetitions and alternatives, one search could take minutes.
MOST_CHOICES = 5


def unmatched_selectors(agent: DaemonSet, interfaces: Interfaces) -> list[str]:
    """Return the settings that select an interface, if it is certain that none of them matches."""
    settings = (*agent.arguments, *(f"{name}={value}" for name, value in agent.variables if value))
    # The facts have the backslashes of JSON.
    selectors = [match for setting in settings if (match := SELECTOR.fullmatch(setting.replace("\\\\", "\\")))]
    if any(_may_match(selector["kind"].lower(), selector["value"], interfaces) for selector in selectors):
        return []
    return [selector[0] for selector in selectors]


def _may_match(kind: str, value: str, interfaces: Interfaces) -> bool:
    if not kind and INTERFACE_NAME.fullmatch(value):
        return any(name == value for _, name in interfaces)
    if kind == "regex" and SIMPLE_PATTERN.fullmatch(value) and sum(map(value.count, "*+?{|")) <= MOST_CHOICES:
        try:
            return any(re.search(value, str(address)) or re.search(value, name) for address, name in interfaces)
        except re.error:
            return True
    return True
