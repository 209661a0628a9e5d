"""`init --from` reports a damaged row, a doubtful column or several clusters, and does not skip or guess."""

from __future__ import annotations

from pathlib import Path

import pytest
from typer.testing import CliRunner

from etcd_renumber.cli.main import app
from etcd_renumber.importers.options import parse_import_options
from etcd_renumber.importers.reader import read_table
from etcd_renumber.inputs.mapping import load_mapping
from tests.support.import_samples import MOVES, OLD, imported_members, table
from tests.support.problem_matcher import Expected

# The header, and the format of a row.
FORMATS = {
    "CSV": ("name;old;new\n", "{};{};{}\n"),
    "CSV without a header": ("", "{};{};{}\n"),
    "Markdown": ("| Host | Old IP | New IP |\n|---|---|---|\n", "| {} | {} | {} |\n"),
    "columns": ("name old new\n", "{} {} {}\n"),
    "columns without a header": ("", "{} {} {}\n"),
    "arrows": ("", "{}: {} -> {}\n"),
    "labels": ("", "{} old={} new={}\n"),
}


@pytest.mark.parametrize("form", FORMATS)
@pytest.mark.parametrize("damaged", ["TBD", "192168100110", "1.92168E+11", "#REF!", "dhcp"])
def test_a_row_with_a_name_and_damaged_addresses_is_an_error(form: str, damaged: str) -> None:
    header, row = FORMATS[form]
    for name in ("cp3", "zeus"):
        for position in range(3):
            rows = [*MOVES[:position], (name, damaged, damaged), *MOVES[position:]]
            text = header + "".join(row.format(*cells) for cells in rows)
            line = header.count("\n") + position + 1
            assert f"t:{line}" in [problem.place for problem in read_table(text, "t").problems], text


@pytest.mark.parametrize(
    "line", ["Total,2,2", "Exported by Ann,,", "(see the ticket)", "cp1 is the leader", "Window: TBD", "# cp3,TBD,TBD"]
)
def test_a_caption_or_a_comment_is_still_skipped(line: str) -> None:
    csv = table("name,old,new", "now")
    assert imported_members(f"{line}\n{csv}") == imported_members(f"{csv}\n{line}") == MOVES


ALIGNED = "name  old       new\ncp1   10.2.0.1  10.3.0.1\ncp2             10.9.0.2\n"
TWO_CLUSTERS = "cluster,name,old,new\nProd EU,cp1,10.2.0.1,10.3.0.1\nstage,cp1,10.4.0.1,10.5.0.1\n"
INVENTORY = """\
[etcd]
cp1 ip=10.2.0.1 cluster_name=prod
cp2 ip=10.4.0.1 cluster_name=stage
[kube_node]
w1 ip=10.2.0.21 cluster_name=prod
w2 ip=10.4.0.21 cluster_name=stage
"""
DOUBTFUL = "table-address-column-doubtful"
REFUSED = {
    "a node without an address": ("NAME INTERNAL-IP\ncp1 10.2.0.1\ncp2 <none>",
        Expected("table-address-missing", "cp2")),
    "words in place of addresses": (table("name,old,new", "now") + "\nzeus,ask Ann,",
        Expected("address-not-ip", "ask Ann")),
    "a number as the new address": (
        "cp1 10.2.0.1 10.3.0.1\ncp2 10.2.0.2 192168110110", Expected("address-not-ip", hint="spreadsheet")),
    "a leading zero": ("name,old,new\ncp1,10.2.0.1,10.3.0.010", Expected("address-not-ip", hint="leading zeros")),
    "an empty cell in aligned columns": (ALIGNED, Expected("member-address-missing", "cp2", place="t:3")),
    "an empty cell in aligned columns without a header": (ALIGNED.partition("\n")[2],
        Expected("table-first-address-empty", place="t:2")),
    "a dash as the old address": ("cp1 10.2.0.1 10.3.0.1\ncp2 - 10.9.0.2", Expected("table-first-address-empty")),
    "only the new address": ("name old new\ncp1 10.2.0.1 10.3.0.1\ncp2 10.3.0.2",
        Expected("table-single-address-ambiguous")),
    "a line break in a name": ('name,old,new\n"cp1\nleader",10.2.0.1,10.3.0.1', Expected("invalid-name", "cp1 leader")),
    "an escape beyond Unicode": ('kind: "\\U99999999"', Expected("invalid-yaml")),
    "a struck-out new address": ("|name|old|new|\n|cp1|10.2.0.1|~~10.3.0.1~~|", Expected("address-not-ip")),
    "a new iLO address": (table("Hostname,IP,New iLO IP", "now"), Expected(DOUBTFUL, "New iLO IP", hint="name,old,-")),
    "only BMC addresses": (table("Hostname,BMC", "no"), Expected(DOUBTFUL, "BMC")),
    "a new address in another network": (table("host,old ip,NewPublicIP", "now"), Expected(DOUBTFUL, "NewPublicIP")),
    "a variable for IPMI": ("[etcd]\ncp1 ansible_host=10.2.0.1 new_ipmi_ip=10.9.0.1",
        Expected(DOUBTFUL, "new_ipmi_ip")),
    "two clusters": (TWO_CLUSTERS, Expected("table-several-clusters", "Prod EU", "stage", hint="--cluster Prod-EU")),
    "two clusters in an inventory": (INVENTORY, Expected("table-several-clusters", "prod", "stage")),
    "merged cells for the cluster": (TWO_CLUSTERS + ",cp2,10.4.0.2,10.5.0.2",
        Expected("table-cluster-missing", place="t:4")),
}  # fmt: skip


@pytest.mark.parametrize("case", REFUSED)
def test_a_doubtful_table_is_refused(case: str) -> None:
    text, expected = REFUSED[case]
    assert read_table(text, "t").problems == (expected,)


def test_an_unknown_word_for_all_members_does_not_turn_the_vip_into_a_member() -> None:
    text = "name,role,old,new\ncp1,ctrl,10.2.0.1,10.3.0.1\napi,vip,10.2.0.5,10.3.0.5"
    assert Expected("table-role-unknown", "ctrl") in read_table(text).problems


READ = {
    "Jira": ("||Host||New IP||Old IP||\n|cp1|10.3.0.1|10.2.0.1|", MOVES[:1]),
    "Markdown with emphasis": ("| **Host** | New IP | Old IP |\n|-|-|-|\n| `cp1` | **10.3.0.1** | ~~10.2.0.1~~ |",
        MOVES[:1]),
    "gateways and netmasks": (
        "Hostname,Old IP,Old Netmask,Old Gateway,New IP,New Netmask,New Gateway\n"
        "cp1,10.2.0.1,255.255.255.0,10.2.0.254,10.3.0.1,255.255.255.0,10.3.0.254", MOVES[:1]),
    "an empty last cell in aligned columns": (ALIGNED.replace("          10.9.0.2", "10.2.0.2"), [MOVES[0], OLD[1]]),
    "an empty site in aligned columns": (
        "name  site  old       new\ncp1   fra   10.2.0.1  10.3.0.1\ncp2         10.2.0.2  10.3.0.2", MOVES),
    "the same network in both headers": (table("host,Old Mgmt IP,New Management IP", "now"), MOVES),
    "a quote that is never closed": (table("name,old,new,comment", "nowx").replace("fra0", '"fra0'), MOVES),
    "an IPv6 address in the first column": ("old,new,name\n2001:db8::1,2001:db8:1::1,a",
        [("a", "2001:db8::1", "2001:db8:1::1")]),
    "a second header line": (table("name,old,new\ntext,IPv4,IPv4", "now"), MOVES),
    "a heading like the names": ("k8s\nk8s1 10.2.0.1", [("k8s1", "10.2.0.1", None)]),
    "a header with a remark": (table("host,IP,New IP (VLAN 110)", "now"), MOVES),
    "one cluster in merged cells": ("cluster,name,old,new\nprod,cp1,10.2.0.1,10.3.0.1\n,cp2,10.2.0.2,10.3.0.2", MOVES),
    "a comment that mentions a command": (table("name,old,new,comment", "nowx").replace("fra1", "has etcdctl"), MOVES),
}  # fmt: skip


@pytest.mark.parametrize("case", READ)
def test_a_clear_table_is_read(case: str) -> None:
    text, rows = READ[case]
    assert imported_members(text) == rows


@pytest.mark.parametrize(("columns", "rows"), [("name,old,-", OLD), ("name,old,new", MOVES), ("new=New iLO IP", MOVES)])
def test_the_user_decides_about_a_doubtful_column(columns: str, rows: list[tuple[str, str, str | None]]) -> None:
    assert imported_members(table("Hostname,IP,New iLO IP", "now"), columns) == rows


@pytest.mark.parametrize("columns", [[], ["--columns", "-,name,old,new"]])
def test_the_option_cluster_selects_the_rows(columns: list[str], tmp_path: Path) -> None:
    arguments = ["init", str(tmp_path), "--from", "-", "--cluster", "prod-eu", *columns]
    assert CliRunner().invoke(app, arguments, input=TWO_CLUSTERS).exit_code == 0
    assert [(m.name, str(m.old), str(m.new)) for m in load_mapping(tmp_path).members] == MOVES[:1]


def test_the_option_cluster_selects_the_workers_of_an_inventory() -> None:
    parsed = read_table(INVENTORY, "t", parse_import_options(None, None, "stage"))
    assert ([row.name for row in (*parsed.rows, *parsed.workers)], parsed.problems) == (["cp2", "w2"], ())
    assert read_table(INVENTORY, "t", parse_import_options(None, None, "test")).problems == (
        Expected("table-several-clusters"),
    )
