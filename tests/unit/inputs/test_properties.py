"""Seeded property tests: the readers of tables and mappings return the right hosts, or they refuse the input.

Each test generates a cluster, writes it in a random format, and perhaps damages it. A failure shows the input.
"""

from __future__ import annotations

import json
from collections.abc import Callable
from pathlib import Path
from random import Random
from typing import Any

import pytest
import yaml

from etcd_renumber.importers.draft import draft_of
from etcd_renumber.importers.reader import read_bytes
from etcd_renumber.inputs.mapping import load_mapping
from etcd_renumber.inputs.mapping_text import mapping_text
from etcd_renumber.model.problem import Refused

Host = tuple[str, str, str]  # name, old address, new address
SEEDS = range(60)

NAMES = ("master{}", "cp-{}", "k8s-m{:02}.example.org", "ip-10-2-0-{}", "DB{}A")
UNNUMBERED_NAMES = ("zeus", "hera", "athena", "ares", "hermes", "apollo", "hades")
NETWORKS = (("192.168.100.{}", "192.168.110.{}"), ("10.2.0.{}", "172.16.8.{}"), ("2001:db8::{}", "2001:db8:1::{}"))
HEADERS = (("name", "old", "new"), ("Hostname", "Current IP", "Target IP"), ("主机名", "旧IP", "新IP"))
ENCODINGS = ("utf-8", "utf-8-sig", "utf-16")
DAMAGED = ("TBD", "n/a", "?", "192168100110", "#REF!", "10.2.0.300", "10.2.0", "10.02.0.1", "dhcp", "")


def random_hosts(random: Random) -> list[Host]:
    count = random.randint(3, 7)
    pattern, (old, new) = random.choice(NAMES), random.choice(NETWORKS)
    names = (
        [pattern.format(n + 1) for n in range(count)]
        if random.random() < 0.7
        else random.sample(UNNUMBERED_NAMES, count)
    )
    numbers = random.sample(range(2, 250), count)
    return [(name, old.format(n), new.format(n)) for name, n in zip(names, numbers, strict=True)]


def grid(random: Random, hosts: list[Host]) -> list[list[str]]:
    """Return the header and the rows, with the columns in a random order and perhaps one more column."""
    order = random.sample(range(width := random.choice((3, 4))), width)
    rows = [(*random.choice(HEADERS), "site"), *((*host, "fra") for host in hosts)]
    return [[row[n] for n in order] for row in rows]


def separated(random: Random, hosts: list[Host]) -> list[str]:
    separator, cell = random.choice((",", ";", "\t", ", ")), random.choice(("{}", '"{}"'))
    return [separator.join(map(cell.format, row)) for row in grid(random, hosts)]


def aligned(random: Random, hosts: list[Host]) -> list[str]:
    return ["".join(cell.ljust(26) for cell in row).rstrip() for row in grid(random, hosts)]


def markdown(random: Random, hosts: list[Host]) -> list[str]:
    header, *rows = (f"| {' | '.join(row)} |" for row in grid(random, hosts))
    return [header, "|---|---|---|", *rows]


def each_line(*patterns: str) -> Callable[[Random, list[Host]], list[str]]:
    return lambda random, hosts: [pattern.format(*host) for pattern in [random.choice(patterns)] for host in hosts]


def records(hosts: list[Host]) -> list[dict[str, Any]]:
    return [{"name": name, "old": old, "new": new} for name, old, new in hosts]


FORMATS: dict[str, Callable[[Random, list[Host]], list[str]]] = {
    "separated": separated,
    "aligned": aligned,
    "Markdown": markdown,
    "no header": each_line("{},{},{}", "{} {} {}", "{:26}{:26}{}"),
    "arrows": each_line("{}: {} -> {}", "{0} {2} <- {1}"),
    "labels": each_line("{} old={} new={}", "{0} new={2} old={1}"),
    "inventory": lambda random, hosts: ["[etcd]", *each_line("{} ansible_host={} new_ip={}")(random, hosts)],
    "JSON": lambda random, hosts: json.dumps(records(hosts), indent=random.choice((None, 2))).splitlines(),
    "YAML": lambda random, hosts: yaml.safe_dump({"members": records(hosts)}).splitlines(),
}


def encode_file(random: Random, lines: list[str]) -> bytes:
    lines = [*random.choice(([], [""], ["# the plan for Saturday"])), *lines, *random.choice(([], [""], ["", ""]))]
    return random.choice(("\n", "\r\n")).join(lines).encode(random.choice(ENCODINGS))


@pytest.mark.parametrize("form", FORMATS)
def test_a_valid_table_gives_exactly_its_members(form: str) -> None:
    for seed in SEEDS:
        random = Random(f"{form} {seed}")
        hosts = random_hosts(random)
        lines = FORMATS[form](random, hosts)
        table = read_bytes(encode_file(random, lines))
        rows = [(row.name, str(row.old), str(row.new)) for row in table.rows]
        assert (table.problems, rows) == ((), hosts), "\n".join(lines)


@pytest.mark.parametrize("form", FORMATS)
def test_a_damaged_address_never_loses_a_member_or_gives_a_wrong_address(form: str) -> None:
    for seed in SEEDS:
        random = Random(f"{form} {seed}")
        hosts = random_hosts(random)
        name, old, new = hosts[number := random.randrange(len(hosts))]
        # A line with only a name cannot be distinguished from a heading.
        both = random.choice(DAMAGED[:-1])
        damaged = random.choice(((random.choice(DAMAGED), new), (old, random.choice(DAMAGED)), (both, both)))
        lines = FORMATS[form](random, [*hosts[:number], (name, *damaged), *hosts[number + 1 :]])
        table = read_bytes(encode_file(random, lines))
        if not table.problems:
            rows = [(row.name, str(row.old), row.new and str(row.new)) for row in table.rows]
            assert rows == [*hosts[:number], (name, old, None), *hosts[number + 1 :]], "\n".join(lines)


def mapping_data(random: Random) -> dict[str, Any]:
    """Return a mapping of a whole cluster, with names that other YAML parsers do not read as text."""
    first, second, api = random_hosts(random)[:3]
    members = records([first, (random.choice(("01", "no", "1e3", "1.10", "on")), *second[1:])])
    return {
        "cluster": random.choice(("prod", "007", "off")),
        "change": random.choice(("CHG-1", "1042")),
        "host_network": "auto",
        "networks": [{"old": "10.7.0.0/24", "new": "10.8.0.0/24", "gateway": "10.8.0.1"}],
        "api_address": {"old": api[1], "new": api[2]},
        "members": members,
        "workers": records([(f"w{n}", f"10.7.0.{n + 20}", f"10.8.0.{n + 20}") for n in range(random.randint(1, 3))]),
    }


def dump_yaml(random: Random, data: dict[str, Any]) -> list[str]:
    if random.random() < 0.2:
        return json.dumps(data, indent=2).splitlines()
    style, sort = random.choice((True, False, None)), random.choice((True, False))
    return yaml.safe_dump(data, default_flow_style=style, sort_keys=sort, indent=random.choice((2, 4))).splitlines()


def read_back(folder: Path, content: bytes) -> dict[str, Any]:
    (folder / "mapping.yaml").write_bytes(content)
    mapping = load_mapping(folder)
    api = mapping.api_address
    return {
        "members": records([(host.name, str(host.old), str(host.new)) for host in mapping.members]),
        "workers": records([(host.name, str(host.old), str(host.new)) for host in mapping.workers]),
        "networks": [
            {key: str(value) for key, value in vars(network).items() if value} for network in mapping.networks
        ],
        "api_address": api and {"old": str(api.old), "new": str(api.new)},
        "host_network": mapping.host_network,
        "cluster": mapping.cluster,
        "change": mapping.change,
    }


def test_a_valid_mapping_is_read_exactly(tmp_path: Path) -> None:
    for seed in SEEDS:
        random = Random(seed)
        data = mapping_data(random)
        lines = dump_yaml(random, data)
        assert read_back(tmp_path, encode_file(random, lines)) == data, "\n".join(lines)


def test_a_syntax_typo_in_a_mapping_changes_no_host(tmp_path: Path) -> None:
    """The typos add or remove YAML syntax characters. No reader could detect a wrong digit in an address."""
    for seed in range(5 * len(SEEDS)):
        random = Random(seed)
        data = mapping_data(random)
        text = "\n".join(dump_yaml(random, data))
        position = random.choice([n for n, character in enumerate(text) if character in " ,{}[]\n'\""])
        text = (
            text[:position]
            + random.choice(("", " ", "  ", "\t", ",", ":", "{", "]", "\n"))
            + text[position + random.randint(0, 1) :]
        )
        try:
            loaded = read_back(tmp_path, text.encode())
        except Refused as refused:
            assert refused.problems and all(problem.code and problem.place for problem in refused.problems), text
        else:
            assert loaded == data, text


def test_the_mapping_that_init_writes_has_the_members_of_the_table(tmp_path: Path) -> None:
    for seed in SEEDS:
        random = Random(seed)
        hosts = random_hosts(random)
        text = mapping_text(draft_of("prod", read_bytes(encode_file(random, separated(random, hosts)))))
        assert read_back(tmp_path, text.encode())["members"] == records(hosts), text
