"""Checks and rewrites agree on what counts as an address."""

from __future__ import annotations

from pathlib import Path

import pytest

from etcd_renumber.model.reference_rules import rules_text
from tests.support.lib_call import call

IPV4, IPV6 = ("192.0.2.1", "198.51.100.1"), ("fd00::10", "fd01::10")
# Each @ stands for the address.
WHOLE = [
    "@",
    "a @ @,@",
    '"@"',
    "@/24",
    "IP Address:@",
    "source:@",
    "@: value",
    "it is @.",
    "${VIP:-@}",
    "/dev/tcp/@/1",
    "awk '/@/'",
]
EMBEDDED = ["registry.@.nip.io", "ip-@", "/data/@/etcd", "@-x"]
OTHER = {IPV4: ["@0", "1@", "1.@", "@.5"], IPV6: ["@0", "@:1", "1:@", "[@:6443]:6443", "::", "a:::::::::::b"]}


def lines_of(root: Path, code: str, lines: list[str]) -> list[str]:
    """Run the code once for each line, which is in $line."""
    (root / "lines").write_text("".join(f"{line}\n" for line in lines))
    result = call(root, f"while IFS= read -r line; do {code}; done <{root}/lines")
    assert (result.returncode, result.stderr) == (0, "")
    return result.stdout.splitlines()


def filled(texts: list[str], address: str) -> list[str]:
    return [text.replace("@", address) for text in texts]


@pytest.mark.parametrize("move", [IPV4, IPV6], ids=["IPv4", "IPv6"])
def test_a_check_finds_exactly_what_a_rewrite_replaces(tmp_path: Path, move: tuple[str, str]) -> None:
    old, new = move
    whole, kept = filled(WHOLE, old), filled(EMBEDDED + OTHER[move], old)
    check = f'if first_mentioned "$line" {old} >/dev/null; then echo "$line"; fi'
    assert lines_of(tmp_path, check, whole + kept) == whole
    rewrite = f"renumbered_configmap '{old} {new}' <<<$line"
    assert lines_of(tmp_path, rewrite, whole + kept) == filled(WHOLE, new) + kept


@pytest.mark.parametrize("move", [IPV4, IPV6], ids=["IPv4", "IPv6"])
def test_the_list_of_references_also_has_names_and_paths(tmp_path: Path, move: tuple[str, str]) -> None:
    old, _ = move
    listed = filled([*WHOLE, *EMBEDDED, r"a\n@\n"], old)
    (tmp_path / "rules").write_text(rules_text())
    scan = f"""printf '/a\\t1:%s\\n' "$line" | scan_lines "$(<{tmp_path}/rules)" file file | cut -f 6"""
    search = f'found=$({scan}); if [[ ${{found%/*}} == {old} ]]; then echo "$line"; fi'
    assert lines_of(tmp_path, search, listed + filled(OTHER[move], old)) == listed


@pytest.mark.parametrize(
    ("address", "spellings"),
    [
        ("fd00::10", ["FD00:0:0:0:0:0:0:10", "fd00:0::0010", "https://[fd00::0:10]:6443"]),
        ("fd00:1::/64", ["fd00:1:0:0:0:0:0:0/64", "fd00:1::0/64"]),
        ("::1", ["0:0:0:0:0:0:0:1"]),
    ],
)
def test_every_spelling_of_an_ipv6_address_is_found(tmp_path: Path, address: str, spellings: list[str]) -> None:
    assert lines_of(tmp_path, f'first_mentioned "$line" {address}', spellings) == [address] * len(spellings)


def test_a_backend_is_found_only_with_its_port(tmp_path: Path) -> None:
    backends = ["server a fd00::10:6443", "server [fd00::10]:6443;", "real_server fd00::10 6443 {"]
    check = 'if mentions_server "$line" fd00::10 6443; then echo "$line"; fi'
    assert lines_of(tmp_path, check, [*backends, "server a fd00::10:64430", "server [fd00::10]:80"]) == backends


def test_the_addresses_of_thousands_of_nodes_can_be_searched_for(tmp_path: Path) -> None:
    assert lines_of(tmp_path, 'first_mentioned "$line" 10.100.{100..150}.{1..250}', ["10.100.150.7"]) == [
        "10.100.150.7"
    ]
