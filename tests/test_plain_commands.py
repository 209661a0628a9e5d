"""Lines of a host's journal against the commands that RUNBOOK.md shows."""

from __future__ import annotations

import re

import pytest
from etcd_renumber.methods.commands import COMMANDS, UNDO, exchanged, matches, of

from etcd_renumber.methods.command import CAPITALS, shown
from etcd_renumber.model.assets import folder

STATE = "/var/lib/etcd-renumber/prod/CHG-1-0123456789ab"
PKI = "/etc/kubernetes/pki"
CTL = (
    f"timeout 10 {STATE}/etcdctl --endpoints=https://10.0.0.2:2379,https://10.0.0.3:2379 --cacert={PKI}/etcd/ca.crt "
    f"--cert={PKI}/etcd/peer.crt --key={PKI}/etcd/peer.key"
)
HERE = {
    "host": "a", "old": "10.0.0.1", "new": "10.1.0.1", "at_old": "10.0.0.1", "at_new": "10.1.0.1", "peer_port": "2380",
    "pki": PKI, "state": STATE, "tools": "/opt/etcd", "asked": "",
    "ca": f"{PKI}/etcd/ca.crt", "cert": f"{PKI}/etcd/peer.crt", "key": f"{PKI}/etcd/peer.key", "unit": "",
}  # fmt: skip
SIX = HERE | {"old": "fd00:a::1", "new": "fd00:b::1", "at_old": "[fd00:a::1]", "at_new": "[fd00:b::1]"}
KUBECONFIG = r"""sed -E 's#^( *server: *["'\''"]?https://)10\.0\.0\.1([:/"'\''"]|$)#\110.1.0.1\2#' """
DRAFT = "/etc/kubernetes/.admin.conf.etcd-renumber"

ON_THE_PAGE = {
    "a route over a gateway": (
        "move",
        "ip route replace 10.0.0.2 via 10.1.0.254 dev eth0 onlink src 10.1.0.1 proto 147",
    ),
    "a route on the link": ("move", "ip route replace 10.0.0.2 dev bond0.7 src 10.1.0.1 proto 147"),
    "a copy beside its file": ("move", f"cp -a /etc/kubernetes/admin.conf {DRAFT}"),
    "an exchange of the address": ("move", f"{KUBECONFIG}/etc/kubernetes/admin.conf >{DRAFT}"),
    "a manifest of this folder": (
        "move",
        "cat /root/CHG-1/manifests/etcd.yaml >/etc/kubernetes/manifests/.etcd.yaml.etcd-renumber",
    ),
    "a folder whose name has a blank": (
        "move",
        "cat '/root/my change/manifests/etcd.yaml' >/etc/kubernetes/manifests/.etcd.yaml.etcd-renumber",
    ),
    "a member that is recorded": ("move", f"{CTL} member update 8e9e05c52164694d --peer-urls=https://10.1.0.1:2380"),
    "etcdctl out of the container": (
        "prepare",
        CTL.replace(f"{STATE}/etcdctl", "/proc/77/root/usr/local/bin/etcdctl").replace("10 ", "600 ", 1)
        + f" snapshot save {STATE}/before.db",
    ),
    "three processes at once": ("move", "kill -TERM 479 490 520"),
    "a certificate": (
        "prepare",
        f"openssl x509 -x509toreq -in {PKI}/etcd/peer.crt -signkey {PKI}/etcd/peer.key -out {STATE}/reissue/peer.crt/csr",
    ),
    "a file in its place": ("move", f"mv {DRAFT} /etc/kubernetes/admin.conf"),
    "a route that goes": ("finish", "ip route del 10.0.0.2 via 10.1.0.254 dev eth0 src 10.1.0.1 onlink proto 147"),
}


@pytest.mark.parametrize("case", ON_THE_PAGE)
def test_on_the_page_is(case: str) -> None:
    phase, line = ON_THE_PAGE[case]
    assert matches(phase, HERE, line)


NOT_ON_IT = {
    "a command of another phase": ("release", "systemctl stop kubelet"),
    "another address": ("move", "ip route replace 10.0.0.2 dev eth0 src 10.9.0.1 proto 147"),
    "the address of another member": ("move", f"{CTL} member update 8e9e --peer-urls=https://10.1.0.2:2380"),
    "another word of etcdctl": ("move", f"{CTL} member remove 8e9e05c52164694d"),
    "a file in the place of another": ("move", f"mv {DRAFT} /etc/kubernetes/kubelet.conf"),
    "an exchange of something else": ("move", f"sed -E 's#a#b#' /etc/kubernetes/admin.conf >{DRAFT}"),
    "a second command behind it": ("move", "systemctl stop kubelet; reboot"),
    "a word more": ("move", "systemctl stop kubelet containerd"),
    "a process that is no number": ("move", "kill -TERM 1 -- -1"),
    "a longer address": ("release", "ss -Kt state established src 10.0.0.11"),
    "a quote without its end": ("move", "systemctl 'stop kubelet"),
    "nothing": ("move", ""),
    "a phase that nobody knows": ("other", "systemctl stop kubelet"),
    "a change in preflight": ("preflight", "systemctl restart kubelet"),
}


@pytest.mark.parametrize("case", NOT_ON_IT)
def test_not_on_the_page_is(case: str) -> None:
    phase, line = NOT_ON_IT[case]
    assert not matches(phase, HERE, line)


def test_the_way_back_is_the_same_with_the_addresses_exchanged() -> None:
    line = f"{CTL} member update 8e9e --peer-urls=https://10.0.0.1:2380"
    assert matches("move", exchanged(HERE), line, "undo")
    assert not matches("move", exchanged(HERE), "ip route replace 10.0.0.2 dev eth0 src 10.1.0.1 proto 147", "undo")
    assert not matches("move", HERE, "ip route replace 10.0.0.2 dev eth0 src 10.0.0.1 proto 147")
    assert matches("prepare", HERE, f"mv {STATE}/backup {STATE}/backup.1893553200", "undo")


def test_brackets_of_ipv6_are_quoted_as_the_script_quotes_them() -> None:
    line = f"{CTL} member update 8e9e '--peer-urls=https://[fd00:b::1]:2380'"
    assert matches("move", SIX, line)
    assert "'--peer-urls=https://[fd00:b::1]:2380'" in "\n".join(shown(c, SIX) for c in of("move", SIX))


def test_every_capital_is_explained_and_used() -> None:
    lines = " ".join(command.line for phase in (COMMANDS, UNDO) for commands in phase.values() for command in commands)
    words = set(re.findall(r"\b[A-Z]{2,}\b", re.sub(r"\{\w+\}", "", lines))) - {"TERM", "KILL"}
    assert words == set(CAPITALS)


def heads(lines: list[str]) -> set[str]:
    """The program of each line, with its verb where it has one; etcdctl by its verb."""
    words = [re.sub(r'.*"\$\{TLS\[@\]\}"|^ETCDCTL|^timeout .*(?=member update)', "etcdctl", line) for line in lines]
    return {match[0] for line in words if (match := re.match(r"[a-z]+(?: [a-z0-9-]+(?= |$))?", line))}


def test_the_page_has_the_programs_that_the_script_runs_and_no_other() -> None:
    text = "\n".join((folder("templates") / "plain" / f"{n}.sh").read_text() for n in
                     ("phases", "host", "certificates", "members", "objects", "narrow", "restore"))  # fmt: skip
    text = re.sub(r"^\s*#.*", "", text.replace("\\\n", ""), flags=re.M)
    runs = re.findall(r"(?m)(?:^ *|\|\| |; |\bdo |=\S+ )run ([a-z].*)", text) + re.findall(
        r'\bdraft "[^"]*" (.*)', text
    )
    listed = [c.line for phase in (COMMANDS, UNDO) for commands in phase.values() for c in commands]
    assert heads(runs) == heads(listed)
