"""Compares lines of a host's journal with the commands that each phase declares."""

from __future__ import annotations

import re
from collections.abc import Callable

import pytest

from etcd_renumber.methods import ALL_ORDERS
from etcd_renumber.model.command_pattern import PLACEHOLDERS, Command
from etcd_renumber.model.method import Phase
from etcd_renumber.planning.command_values import is_allowed
from harness.scenario import Host, make_scenario
from tests.support.bash_tree import BASH, calls

# The tests replace this word with the state directory of their change.
STATE = "STATE"
PKI = "/etc/kubernetes/pki"
ETCDCTL = (
    f"timeout 10 {STATE}/etcdctl --endpoints=https://10.0.0.2:2379,https://10.0.0.3:2379 --cacert={PKI}/etcd/ca.crt "
    f"--cert={PKI}/etcd/peer.crt --key={PKI}/etcd/peer.key"
)
KUBECONFIG = r"""sed -E 's#^( *server: *["'\''"]?https://)10\.0\.0\.1([:/"'\''"]|$)#\110.1.0.1\2#' """
STAGED = "/etc/kubernetes/.admin.conf.etcd-renumber"

PLANNED = {
    "a route over a gateway": (
        "move",
        "ip route replace 10.0.0.2 via 10.1.0.254 dev eth0 onlink src 10.1.0.1 proto 147",
    ),
    "a route on the link": ("move", "ip route replace 10.0.0.2 dev bond0.7 src 10.1.0.1 proto 147"),
    "a copy beside its file": ("move", f"cp -a /etc/kubernetes/admin.conf {STAGED}"),
    "a replacement of the address": ("move", f"{KUBECONFIG}/etc/kubernetes/admin.conf >{STAGED}"),
    "a manifest of this folder": (
        "move",
        "cat /root/CHG-1/manifests/etcd.yaml >/etc/kubernetes/manifests/.etcd.yaml.etcd-renumber",
    ),
    "a folder whose name has a space": (
        "move",
        "cat '/root/my change/manifests/etcd.yaml' >/etc/kubernetes/manifests/.etcd.yaml.etcd-renumber",
    ),
    "a member update": ("move", f"{ETCDCTL} member update 8e9e05c52164694d --peer-urls=https://10.1.0.1:2380"),
    "etcdctl from the container": (
        "prepare",
        ETCDCTL.replace(f"{STATE}/etcdctl", "/proc/77/root/usr/local/bin/etcdctl").replace("10 ", "600 ", 1)
        + f" snapshot save {STATE}/before.db",
    ),
    "three processes at once": ("move", "kill -TERM 479 490 520"),
    "a certificate": (
        "prepare",
        f"openssl x509 -x509toreq -in {PKI}/etcd/peer.crt -signkey {PKI}/etcd/peer.key "
        f"-out {STATE}/reissue/peer.crt/csr",
    ),
    "a staged file that replaces its original": ("move", f"mv {STAGED} /etc/kubernetes/admin.conf"),
    "a deleted route": ("finish", "ip route del 10.0.0.2 via 10.1.0.254 dev eth0 src 10.1.0.1 onlink proto 147"),
}


def make_checker(factory: pytest.TempPathFactory, old: str, new: str) -> Callable[..., bool]:
    """Return a function that checks whether the only member of such a change may run a line in a phase."""
    change = make_scenario(factory.mktemp("commands"), [Host("a", old, new)]).change

    def allowed(phase: str, line: str, verb: str = "apply") -> bool:
        line = line.replace(STATE, change.state_directory)
        return is_allowed(change, change.cluster.mapping.members[0], verb, phase, line, completed=True)

    return allowed


@pytest.fixture(scope="module")
def allowed(tmp_path_factory: pytest.TempPathFactory) -> Callable[..., bool]:
    return make_checker(tmp_path_factory, "10.0.0.1", "10.1.0.1")


@pytest.mark.parametrize("case", PLANNED)
def test_a_planned_command_is_allowed(allowed: Callable[..., bool], case: str) -> None:
    phase, line = PLANNED[case]
    assert allowed(phase, line)


UNPLANNED = {
    "a command of another phase": ("release", "systemctl stop kubelet"),
    "another address": ("move", "ip route replace 10.0.0.2 dev eth0 src 10.9.0.1 proto 147"),
    "the address of another member": ("move", f"{ETCDCTL} member update 8e9e --peer-urls=https://10.1.0.2:2380"),
    "another etcdctl subcommand": ("move", f"{ETCDCTL} member remove 8e9e05c52164694d"),
    "a staged file that replaces another file": ("move", f"mv {STAGED} /etc/kubernetes/kubelet.conf"),
    "a replacement of something else": ("move", f"sed -E 's#a#b#' /etc/kubernetes/admin.conf >{STAGED}"),
    "an appended command": ("move", "systemctl stop kubelet; reboot"),
    "an extra argument": ("move", "systemctl stop kubelet containerd"),
    "an invalid process ID": ("move", "kill -TERM 1 -- -1"),
    "a longer address": ("release", "ss -Kt state established src 10.0.0.11"),
    "an unclosed quote": ("move", "systemctl 'stop kubelet"),
    "nothing": ("move", ""),
    "an unknown phase": ("other", "systemctl stop kubelet"),
    "a change in preflight": ("preflight", "systemctl restart kubelet"),
}


@pytest.mark.parametrize("case", UNPLANNED)
def test_another_command_is_not_allowed(allowed: Callable[..., bool], case: str) -> None:
    phase, line = UNPLANNED[case]
    assert not allowed(phase, line)


def test_an_undo_runs_the_same_commands_with_the_addresses_swapped(allowed: Callable[..., bool]) -> None:
    assert allowed("move", f"{ETCDCTL} member update 8e9e --peer-urls=https://10.0.0.1:2380", "undo")
    assert not allowed("move", "ip route replace 10.0.0.2 dev eth0 src 10.1.0.1 proto 147", "undo")
    assert not allowed("move", "ip route replace 10.0.0.2 dev eth0 src 10.0.0.1 proto 147")
    assert allowed("prepare", f"mv {STATE}/backup {STATE}/backup.1893553200", "undo")


def test_brackets_of_ipv6_are_quoted_as_the_script_quotes_them(tmp_path_factory: pytest.TempPathFactory) -> None:
    allowed = make_checker(tmp_path_factory, "fd00:a::1", "fd00:b::1")
    assert allowed("move", f"{ETCDCTL} member update 8e9e '--peer-urls=https://[fd00:b::1]:2380'")


def declared_commands() -> list[Command]:
    steps = (step for method in ALL_ORDERS for step in method.all_steps())
    phases = [step for step in steps if isinstance(step, Phase)]
    return [command for phase in phases for command in (*phase.commands, *phase.undo_commands)]


def patterns() -> list[str]:
    return [command.pattern for command in declared_commands()]


def test_every_placeholder_is_defined_and_used() -> None:
    text = re.sub(r"\{\w+\}", " ", " ".join(patterns()))
    literals = {"TERM", "KILL", "HUP", "DELETE", "PATCH", "OUTPUT", "DNAT"}
    own = {name for command in declared_commands() for name, _ in command.placeholders}
    assert set(re.findall(r"\b[A-Z][A-Z_]+\b", text)) - literals == set(PLACEHOLDERS) | own


def test_every_program_that_the_library_runs_is_declared() -> None:
    runs = [call for file in BASH for call in calls(file) if call.name in ("run", "run_and_ignore_failure")]
    programs = {call.words[1] for call in runs if call.words[1].isalpha()} - {"timeout"}
    assert len(programs) > 10
    assert programs - {pattern.split()[0] for pattern in patterns()} == set()
