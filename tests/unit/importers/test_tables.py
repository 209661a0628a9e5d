"""Tables in common layouts are converted to a mapping."""

import pytest
import yaml

from etcd_renumber.importers.reader import read_table
from etcd_renumber.importers.results import Row
from etcd_renumber.inputs.mapping_text import Draft, DraftHost, mapping_text
from tests.support.problem_matcher import Expected

CHINESE_TABLE = """成员名称 旧IP 新IP
master1 192.168.100.10 192.168.110.10
master2 192.168.100.11 192.168.110.11
master3 192.168.100.12 192.168.110.12
"""
MOVES = [(f"master{n + 1}", f"192.168.100.1{n}", f"192.168.110.1{n}") for n in range(3)]
OLD_ONLY = [(name, old, None) for name, old, _ in MOVES]

SIMPLE = """$ ETCDCTL_API=3 etcdctl --endpoints=https://192.168.100.10:2379 --cacert=/x/ca.crt member list
e2ef974167ea1d35, started, master1, https://192.168.100.10:2380, https://192.168.100.10:2379
1f2e59c3615624b3, started, master2, https://192.168.100.11:2380, https://192.168.100.11:2379
2430ba10b69efc5a, started, master3, https://192.168.100.12:2380, https://192.168.110.12:2379, false
"""
RULER = "+------------------+---------+---------+\n"
TABLE = (
    f"{RULER}|        ID        | STATUS  |  NAME   |   PEER ADDRS  | CLIENT ADDRS | IS LEARNER |\n{RULER}"
    + "".join(
        f"| e2ef974167ea1d3{n} | started | {name} | https://{old}:2380 | https://{old}:2379 |      false |\n"
        for n, (name, old, _) in enumerate([("master1", "192.168.100.10", ""), ("master2", "192.168.100.11", "")])
    )
)
ETCD2 = "".join(
    f"e2ef974167ea1d3{n}: name={name} peerURLs=https://{old}:2380 clientURLs=https://{old}:2379 isLeader={n == 0}\n"
    for n, (name, old, _) in enumerate(MOVES)
)

QUOTED = "\ufeffName;Alt;Neu\n" + "\n".join('"' + '";"'.join(r) + '"' for r in MOVES)

FORMATS = [
    ("a table with a Chinese header", CHINESE_TABLE, MOVES),
    ("a CSV with commas", "name,old,new\n" + "\n".join(",".join(r) for r in MOVES), MOVES),
    ("a CSV with semicolons, quotes and a byte order mark", QUOTED, MOVES),
    ("tabs and CRLF, no header", "\r\n".join("\t".join(r) for r in MOVES), MOVES),
    ("a Markdown table", "| n | o | n |\n|---|---|---|\n" + "\n".join(f"| {' | '.join(r)} |" for r in MOVES), MOVES),
    ("a numbered table", "\n".join(f"{n} {' '.join(r)}" for n, r in enumerate(MOVES)), MOVES),
    ("a table with prefix lengths", "\n".join(f"{a} {b}/24 {c}/24" for a, b, c in MOVES), MOVES),
    ("a table without new addresses", "\n".join(f"{a} {b}" for a, b, _ in MOVES), OLD_ONLY),
    ("member list, simple, with its command", SIMPLE, OLD_ONLY),
    ("member list, table", TABLE, OLD_ONLY[:2]),
    ("member list of etcd 2", ETCD2, OLD_ONLY),
    ("the same list twice", SIMPLE + SIMPLE, OLD_ONLY),
    ("names after the addresses", "192.168.100.10 192.168.110.10 master1", MOVES[:1]),
    ("IPv6", "a,2001:DB8::1,2001:db8:1::1", [("a", "2001:db8::1", "2001:db8:1::1")]),
    ("IPv6 in a member list", "e2ef974167ea1d35, started, a, https://[2001:db8::1]:2380", [("a", "2001:db8::1", None)]),
    ("a name of hex letters", "cafe 192.0.2.1 192.0.2.2", [("cafe", "192.0.2.1", "192.0.2.2")]),
    ("a name of digits", "1 192.0.2.1 192.0.2.2", [("1", "192.0.2.1", "192.0.2.2")]),
]  # fmt: skip


@pytest.mark.parametrize(("name", "text", "rows"), FORMATS, ids=[c[0] for c in FORMATS])
def test_a_table_is_read(name: str, text: str, rows: list[tuple[str, str, str | None]]) -> None:
    table = read_table(text)
    assert table.problems == ()
    assert [(r.name, str(r.old), str(r.new) if r.new else None) for r in table.rows] == rows


REFUSED = [
    ("nothing", "", Expected("table-empty")),
    ("only a header", "name old new\n", Expected("table-empty")),
    ("a number too large", "a 192.168.100.300 192.168.110.10", Expected("address-not-ip", "192.168.100.300")),
    ("no name", "192.0.2.1 192.0.2.2", Expected("table-name-missing", "192.0.2.1")),
    (
        "a member that never started",
        "e2ef974167ea1d35, unstarted, , https://192.0.2.1:2380, ",
        Expected("member-not-started", "e2ef974167ea1d35"),
    ),
    ("three addresses", "a 192.0.2.1 192.0.2.2 192.0.2.3", Expected("table-too-many-addresses", "192.0.2.3")),
    ("a name twice", "a 192.0.2.1 192.0.2.2\na 192.0.2.3 192.0.2.4", Expected("member-listed-twice", "a ")),
    (
        "an address twice",
        "a 192.0.2.1 192.0.2.2\nb 192.0.2.3 192.0.2.2",
        Expected("duplicate-address", "b ", "a ", "192.0.2.2"),
    ),
]


@pytest.mark.parametrize(("name", "text", "expected"), REFUSED, ids=[c[0] for c in REFUSED])
def test_a_table_is_refused_with_its_line(name: str, text: str, expected: Expected) -> None:
    problems = read_table(text, "t.csv").problems
    assert problems == (expected,)
    assert problems[0].place == (
        f"t.csv:{text.count(chr(10)) + 1}" if name not in ("nothing", "only a header") else "t.csv"
    )


def test_skipped_lines_are_reported() -> None:
    assert read_table("The hosts in Frankfurt:\n\n" + CHINESE_TABLE).skipped == ((1, "The hosts in Frankfurt:"),)


@pytest.mark.parametrize("text", [CHINESE_TABLE, "# name old new\n" + CHINESE_TABLE.partition("\n")[2], TABLE])
def test_a_parsed_header_is_not_reported_as_skipped(text: str) -> None:
    assert read_table(text).skipped == ()


def test_the_written_mapping_loads_and_marks_missing_addresses() -> None:
    rows = read_table("on 192.0.2.1 192.0.2.2\nb 2001:db8::1\n").rows
    text = mapping_text(Draft("007", members=tuple(DraftHost(row.name, row.old, row.new) for row in rows)))
    data = yaml.safe_load(text)
    assert (data["cluster"], data["change"], data["facts"]) == ("007", None, "facts")
    assert data["members"] == [
        {"name": "on", "old": "192.0.2.1", "new": "192.0.2.2"},
        {"name": "b", "old": "2001:db8::1", "new": None},
    ]
    assert next(line for line in text.splitlines() if "TODO: new" in line).endswith("# TODO: new address")


def test_the_contacts_example_is_a_block_that_can_be_uncommented() -> None:
    text = mapping_text(Draft("c")).replace("# contacts:\n", "contacts:\n").replace("\n#   ", "\n  ")
    assert list(yaml.safe_load(text)["contacts"]) == ["operator", "decides", "on_call"]


def test_without_a_table_the_mapping_has_three_empty_members() -> None:
    members = yaml.safe_load(mapping_text(Draft("c")))["members"]
    assert [m["old"] for m in members] == [None] * 3


def test_rows_are_compared_by_value() -> None:
    assert read_table("a 192.0.2.1").rows == (Row("a", read_table("x 192.0.2.1").rows[0].old, None),)


@pytest.mark.parametrize("number", ["9" * 5000, "\u00b2", "\u0664"])
@pytest.mark.parametrize(
    "text", ['"ID" : {}\n"Name" : "cp1"\n"PeerURL" : "https://10.2.0.1:2380"\n', '{{"members":[{{"ID":"{}"}}]}}']
)
def test_an_invalid_member_id_does_not_crash_the_reader(text: str, number: str) -> None:
    table = read_table(text.format(number), "members.txt")
    assert table.rows or table.problems
