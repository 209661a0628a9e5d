"""The commands with which a recovery adds and removes NAT rules. iptables, nft and ip are fakes."""

from __future__ import annotations

import json
import subprocess
from pathlib import Path

import pytest

from etcd_renumber.model.command_pattern import matches
from etcd_renumber.phases.recovery import ADD_REDIRECTS, REMOVE_REDIRECTS, REPAIR_FILES
from tests.support.lib_call import call

NAME = "etcd_renumber_peers"
OLD, NEW = "192.168.100.11", "192.168.110.11"
OWN_OLD, OWN_EARLIER = "192.168.100.10", "192.168.90.10"
VALUES = {"peer_port": "2380", "member": frozenset({NEW, "fd01::11"}), "former": frozenset({OWN_OLD, OWN_EARLIER})}
# The patterns of the commands in nat.sh. Other patterns need more values.
ALLOWED = [
    command
    for command in (*ADD_REDIRECTS, *REMOVE_REDIRECTS, *REPAIR_FILES)
    if command.pattern.startswith(("IPTABLES ", "nft ", "ip address del ", "ip IP_VERSION route flush "))
]
# Each fake answers queries from the file with its name, and changes nothing. Without that file, it is not installed.
FAKES = """
fake_iptables() {
  [[ -e $FAKES/$1 ]] || return 127
  case $5 in
    -S) cat "$FAKES/$1" ;;
    -C) sed 's#/32##; s#/128##; s# -m tcp##' "$FAKES/$1" | grep -xF -- "-A ${*:6}" >/dev/null ;;
  esac
}
iptables() { fake_iptables iptables "$@"; }
ip6tables() { fake_iptables ip6tables "$@"; }
nft() {
  [[ -e $FAKES/nft ]] || return 127
  if [[ "$1 $2" == 'list table' ]]; then
    sed -n "/^table $3 $4 {/,/^}/p" "$FAKES/nft" | grep .
  fi
}
ip() {
  case $* in
    '-o address show dev lo to '*) grep -sxF "${*: -1}" "$FAKES/lo" || true ;;
    '-4 route show table all proto 148') grep -s . "$FAKES/routes" || true ;;
  esac
}
"""
KUBE_PROXY_RULE = '-A OUTPUT -m comment --comment "kubernetes service portals" -j KUBE-SERVICES\n'
RECONNECT_RULE = f"POSTROUTING -s {OWN_OLD}/32 ! -o lo -m comment --comment etcd_renumber -j SNAT --to-source {NEW}"


def iptables_rule(old: str = OLD, new: str = NEW) -> str:
    """Return a redirect as `iptables -S` prints it, without the leading -A."""
    return f"OUTPUT -d {old}/32 -p tcp -m tcp --dport 2380 -m comment --comment {NAME} -j DNAT --to-destination {new}"


def nft_table(old: str = OLD, new: str = NEW, *, family: str = "ip", name: str = NAME) -> str:
    """Return a table with one redirect, as `nft list table` prints it."""
    return (
        f"table {family} {name} {{\n\tchain output {{\n\t\ttype nat hook output priority -110; policy accept;\n"
        f"\t\t{family} daddr {old} tcp dport 2380 dnat to {new}\n\t}}\n}}\n"
    )


def call_with(root: Path, code: str, **listings: str) -> subprocess.CompletedProcess[str]:
    for name, text in listings.items():
        (root / name).write_text(text)
    return call(root, f"FAKES={root}\n{FAKES}\n{code}")


def commands_of(root: Path, code: str, **listings: str) -> list[str]:
    """Return the commands that this code has run. `report` must allow each of them."""
    result = call_with(root, code, **listings)
    assert result.returncode == 0, result.stdout + result.stderr
    entries = map(json.loads, (root / "state" / "journal.jsonl").read_text().splitlines())
    lines = [entry["step"] for entry in entries if entry["event"] == "run"]
    for line in lines:
        assert any(matches(command, VALUES, line) for command in ALLOWED), line
    return lines


@pytest.mark.parametrize(("programs", "status"), [(["iptables"], 0), (["nft"], 0), (["ip6tables"], 3), ([], 3)])
def test_one_program_for_the_ip_version_is_required(tmp_path: Path, programs: list[str], status: int) -> None:
    result = call_with(tmp_path, "require_nat", **dict.fromkeys(programs, ""))
    assert result.returncode == status
    assert ("[program-missing]" in result.stderr) == bool(status)


# --- Adding a redirect ---

REDIRECT = f"add_port_redirect {NAME} 2380 {OLD} {NEW}"


@pytest.mark.parametrize(
    ("family", "program", "old", "new"), [(4, "iptables", OLD, NEW), (6, "ip6tables", "fd00::11", "fd01::11")]
)
def test_iptables_is_preferred_and_its_rule_comes_before_those_of_kube_proxy(
    tmp_path: Path, family: int, program: str, old: str, new: str
) -> None:
    code = f"FAMILY={family}; add_port_redirect {NAME} 2380 {old} {new}"
    assert commands_of(tmp_path, code, nft="", **{program: KUBE_PROXY_RULE}) == [
        f"{program} -w -t nat -I OUTPUT -d {old} -p tcp --dport 2380 -m comment --comment {NAME} "
        f"-j DNAT --to-destination {new}"
    ]


@pytest.mark.parametrize(("version", "family", "old", "new"), [(4, "ip", OLD, NEW), (6, "ip6", "fd00::11", "fd01::11")])
def test_without_iptables_the_rule_gets_its_own_nftables_table(
    tmp_path: Path, version: int, family: str, old: str, new: str
) -> None:
    assert commands_of(tmp_path, f"FAMILY={version}; add_port_redirect {NAME} 2380 {old} {new}", nft="") == [
        f"nft add table {family} {NAME}",
        f"nft add chain {family} {NAME} output '{{ type nat hook output priority -110; }}'",
        f"nft insert rule {family} {NAME} output {family} daddr {old} tcp dport 2380 dnat to {new}",
    ]


def listing(program: str, old: str, new: str) -> dict[str, str]:
    return {program: nft_table(old, new) if program == "nft" else f"-A {iptables_rule(old, new)}\n"}


@pytest.mark.parametrize("program", ["iptables", "nft"])
def test_a_redirect_is_added_only_once(tmp_path: Path, program: str) -> None:
    assert commands_of(tmp_path, REDIRECT, **listing(program, OLD, NEW)) == []


@pytest.mark.parametrize("program", ["iptables", "nft"])
def test_the_redirect_of_another_member_does_not_count(tmp_path: Path, program: str) -> None:
    assert commands_of(tmp_path, REDIRECT, **listing(program, f"{OLD}0", NEW))[-1].endswith(f" {NEW}")


@pytest.mark.parametrize("program", ["iptables", "nft"])
def test_a_redirect_overrides_that_of_an_unfinished_recovery(tmp_path: Path, program: str) -> None:
    """The other member's address has changed again. The first rule that matches applies."""
    added = commands_of(tmp_path, REDIRECT, **listing(program, OLD, f"{NEW}0"))
    assert added and added[-1].endswith(f" {NEW}")
    assert {"-I", "insert"} & set(added[-1].split())


# --- Removing rules ---


def test_only_the_rules_with_this_name_are_deleted_from_both_programs(tmp_path: Path) -> None:
    own_rules = [iptables_rule(), iptables_rule("192.168.100.12", "192.168.110.12")]
    rules = f"-P OUTPUT ACCEPT\n-A {own_rules[0]}\n{KUBE_PROXY_RULE}-A {RECONNECT_RULE}\n-A {own_rules[1]}\n"
    tables = nft_table(name="etcd_renumber") + nft_table()
    assert commands_of(tmp_path, f"delete_nat_rules {NAME}", iptables=rules, nft=tables) == [
        f"nft delete table ip {NAME}",
        *(f"iptables -w -t nat -D {rule}" for rule in own_rules),
    ]


def test_ipv6_rules_are_deleted(tmp_path: Path) -> None:
    rule = iptables_rule("fd00::11", "fd01::11").replace("/32", "/128")
    listings = {"ip6tables": f"-A {rule}\n", "nft": nft_table("fd00::11", "fd01::11", family="ip6")}
    assert commands_of(tmp_path, f"FAMILY=6; delete_nat_rules {NAME}", **listings) == [
        f"nft delete table ip6 {NAME}",
        f"ip6tables -w -t nat -D {rule}",
    ]


@pytest.mark.parametrize("listings", [{}, {"iptables": KUBE_PROXY_RULE}, {"nft": ""}], ids=["none", "iptables", "nft"])
def test_without_rules_nothing_is_removed(tmp_path: Path, listings: dict[str, str]) -> None:
    assert commands_of(tmp_path, f"delete_nat_rules {NAME}; remove_reconnect", **listings) == []


def test_reconnect_is_switched_off_and_the_redirects_stay(tmp_path: Path) -> None:
    listings = {
        "lo": f"127.0.0.1\n{OWN_EARLIER}\n192.168.110.10\n",
        "routes": f"{OWN_EARLIER} dev lo table 148148 scope link\n",
        "iptables": f"-A {iptables_rule()}\n-A {RECONNECT_RULE}\n",
        "nft": nft_table() + nft_table(name="etcd_renumber"),
    }
    assert commands_of(tmp_path, f"earlier_addresses master1 {OWN_EARLIER}; remove_reconnect", **listings) == [
        f"ip address del {OWN_EARLIER} dev lo",
        "nft delete table ip etcd_renumber",
        "iptables -w -t nat -D " + RECONNECT_RULE.replace("!", "'!'"),
        "ip -4 route flush table all proto 148",
    ]
