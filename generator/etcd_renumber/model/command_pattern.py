"""Patterns for the commands that a phase may run. `report` compares the hosts' journals with them.

In a pattern, `{name}` is a value of the host (see `planning/command_values.py`), and a word in capitals is one of
PLACEHOLDERS. A value can be a set, of which any one matches. A placeholder or a set that appears twice matches the same
text both times.
"""

from __future__ import annotations

import re
import shlex
from collections.abc import Mapping
from dataclasses import dataclass
from functools import lru_cache

from etcd_renumber.model.endpoint_drivers import ENDPOINT_KINDS
from etcd_renumber.model.topology import Condition, always

Value = str | frozenset[str]
Values = Mapping[str, Value]


@dataclass(frozen=True)
class Command:
    """A pattern. `required`: every completed run of the phase has run it. `when`: the hosts on which it is allowed."""

    pattern: str
    required: bool = False
    when: Condition = always
    servers_only: bool = False
    placeholders: tuple[tuple[str, str], ...] = ()  # further ones, which only this pattern has


KUBECTL = "kubectl --kubeconfig=/etc/kubernetes/admin.conf --request-timeout=20s"
ABSOLUTE_PATH = r"(?:/[^\t/]+)+"
WORD = r"[^\t/]+"
ADDRESS = r"[0-9a-f.:]+"
# Regular expressions for what only the host knows. They match a command whose words are joined by tabs.
PLACEHOLDERS = {
    "ADDRESS": ADDRESS,
    "ADD": "replace|prepend",
    "INTERFACE": WORD,
    "NEXT_HOP": rf"(?:via\t(?:inet6\t)?{ADDRESS}\t)?dev\t{WORD}(?:\tonlink)?(?:\tmetric\t1)?",
    "ROUTE": rf"(?:local\t)?{ADDRESS}(?:\t[a-z0-9.:@_-]+)+",
    "DIR": ABSOLUTE_PATH,
    "FOLDER": ABSOLUTE_PATH,
    "CA": ABSOLUTE_PATH,
    "KEY": ABSOLUTE_PATH,
    "FILE": WORD,
    "FILES": r"[^\t]+(?:\t[^\t]+)*",
    "SIGNED": "crt|issued",
    "SCRIPT": r"s#[^#\t]*{old_in_sed}[^#\t]*#[^#\t]*{new}[^#\t]*#[gI]*(?:;s#[^#\t]*#[^#\t]*#I)?",
    "ETCDCTL": (
        r"timeout\t[0-9]+\t(?:{tool_copies}|{tools}|/proc/[0-9]+/root[^\t]*|(?:/usr|/usr/local|/opt)?/s?bin)/etcdctl"
        r"\t--endpoints=[^\t]+\t--cacert={ca}\t--cert={cert}\t--key={key}"
    ),
    # The sed scripts that edit a kubeconfig's server, and that add kubelet's --node-ip or remove it again.
    "SERVER_SCRIPT": (
        r"(?:s#\^\(\[ -\]\*server: [^#\t]*https://\){at_old_server_in_sed}\([^#\t]*#\\1{at_new_server}\\2#I;?)+"
    ),
    "ADD_NODE_IP": r's#\^\(KUBELET_KUBEADM_ARGS="\[\^"\]\*\)"#\\1 --node-ip={new}"#',
    "REMOVE_NODE_IP": r's# --node-ip={old_in_sed}"#"#',
    "KUBERNETES_ENDPOINTS": (
        r'\{"endpoints":\[(?:\{"addresses":\["[0-9a-f.:]+"\],"conditions":\{"ready":true\}\},?)+\]\}'
    ),
    "BACKEND": rf"\[?{ADDRESS}\]?:[0-9]+",
    "NFT_FAMILY": "ip6?",
    "ENDPOINT_CHAIN": r"endpoint-[A-Za-z0-9/._-]+",
    "NAMESPACE": r"[a-z0-9-]+",
    "VIP_PREFIX": r"[0-9]+|-",
    "SERVICE": r"[^\t/]+\.service",
    "OBJECT": r"[a-z0-9.-]+",
    # For a recovery. The sed script replaces a former address in a kubeconfig or in kubelet's settings.
    "FORMER_SCRIPT": r"(?:s#[^#\t]*{any_former_in_sed}[^#\t]*#(?:\\1{at_new_server}\\2#I|\\1\\4{new}\\6#gI);?)+",
    "ENDPOINT_KIND": "|".join(ENDPOINT_KINDS),
    "WEBHOOK_CONFIGURATION": r"(?:Validating|Mutating)WebhookConfiguration/[a-z0-9.-]+",
    "WEBHOOK_PATH": r"/webhooks/[0-9]+",
    "IPTABLES": "ip6?tables",
    "NAT_NAME": "etcd_renumber(?:_peers)?",
    "NAT_RULE": r"[A-Z]+\t(?:[^\t]+\t)+--comment\tetcd_renumber(?:_peers)?\t-j\t[DS]NAT\t--to-[a-z]+\t[^\t]+",
    "OUTPUT_HOOK": r"[{] type nat hook output priority -110; [}]",
    # For `host_network: auto`.
    "IP_VERSION": "-[46]",
    "STATIC_ROUTE": r"[a-z0-9.:/]+(?:\t[A-Za-z0-9.:/@_-]+)+",
    "SUBNET": r"[0-9.]+/[0-9]+",
    "NETWORK_KIND": "netplan|networkd|networkmanager|ifupdown",
    "NETWORK_VERSION": "original|both|new-gateway|new-only",
    # systemd-resolved also accepts a port, an interface and a name. Example: 192.0.2.1:853#dns.example
    "NAME_SERVERS": r"[][0-9a-f.:]+(?:[%#][^\t]+)?(?:\t[][0-9a-f.:]+(?:[%#][^\t]+)?)*",
    "TEMPLATE_HASH": r"[a-z0-9]+",
    "ROLLBACK_SCRIPT": (
        r"exec 9>>{state}/lock; flock -w 60 9; mv (?P<armed>/run/etcd-renumber-rollback-[a-z-]+) (?P=armed)\.fired"
        r" && xargs -rL 1 ip -[46] <(?P=armed)\.fired"
        r"(?:; test -e (?P=armed)\.fired && busctl call org\.freedesktop\.NetworkManager"
        r" /org/freedesktop/NetworkManager/Devices/[0-9]+ [A-Za-z.]+ Reapply a[{]sa[{]sv[}][}]tu 0 0 1)?; exit 0"
    ),
    "DROP_INS": r"(?:\t?/run/systemd/network/[^\t/]+\.network\.d/zz-etcd-renumber\.conf)+",
    "REAPPLY": r"/org/freedesktop/NetworkManager/Devices/[0-9]+\t[A-Za-z.]+\tReapply\ta[{]sa[{]sv[}][}]tu\t0\t0\t1",
    "START": r"[0-9]{14}Z",
    "END": r"[0-9]{14}Z",
    "HEX": r"[0-9a-f]+",
    "PIDS": r"[0-9]+(?:\t[0-9]+)*",
    "NUMBER": r"[0-9]+",
    "POD": "kube-controller-manager|kube-scheduler|kube-apiserver|etcd",
    "SNAPSHOT": r"{state}/snapshot\.db|{data}/member/snap/db",
    "TOOL": "etcdutl|etcdctl",
    "FLAGS": r"--[^\t]+(?:\t--[^\t]+)*",
}
VALUE = re.compile(r"\{([a-z_]+)\}")
# Matches the characters that the library escapes when it puts an address into a sed script.
SPECIAL_IN_SED = re.compile(r"[\].\[]")


def matches(command: Command, values: Values, line: str) -> bool:
    """Return whether a line of a journal is this command."""
    try:
        joined = "\t".join(shlex.split(line))
    except ValueError:  # a quote is not closed
        return False
    return bool(_compile(command, tuple(sorted(values.items()))).fullmatch(joined))


def describe(command: Command, values: Values) -> str:
    """Return the pattern with the host's values filled in. Sets and placeholders keep their names."""
    texts = {name: value for name, value in values.items() if isinstance(value, str)}
    return VALUE.sub(lambda reference: texts.get(reference[1], reference[0]), command.pattern)


@lru_cache(maxsize=1024)
def _compile(command: Command, items: tuple[tuple[str, Value], ...]) -> re.Pattern[str]:
    values = dict(items)
    placeholders = PLACEHOLDERS | dict(command.placeholders)
    text = command.pattern.replace(" ", "\t")
    expression, position = "", 0
    for match in re.finditer(rf"{VALUE.pattern}|\b({'|'.join(placeholders)})\b", text):
        value, placeholder = match.groups()
        name = value or placeholder
        expression += re.escape(text[position : match.start()])
        position = match.end()
        if f"(?P<{name}>" in expression:
            expression += f"(?P={name})"
        elif value:
            expression += f"(?P<{name}>{_expression_of(value, values)})"
        else:
            allowed = VALUE.sub(lambda reference: _expression_of(reference[1], values), placeholders[placeholder])
            expression += f"(?P<{name}>{allowed})"
    return re.compile(expression + re.escape(text[position:]))


def _expression_of(name: str, values: Values) -> str:
    """Return a regular expression for a value. `NAME_in_sed` is the value NAME as a sed script searches for it."""
    value = values[name.removesuffix("_in_sed")]
    texts = [value] if isinstance(value, str) else sorted(value)
    if name.endswith("_in_sed"):
        texts = [SPECIAL_IN_SED.sub(r"\\\g<0>", text) for text in texts]
    # An empty set matches nothing.
    return f"(?:{'|'.join(map(re.escape, texts))})" if texts else "(?!)"
