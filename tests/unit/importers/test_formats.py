# ruff: noqa: RUF001  the tests need full-width characters
"""`init --from` reads the members from each supported input format."""

import pytest

from etcd_renumber.importers.reader import read_table
from tests.support.import_samples import (
    BOX_TABLE,
    DUAL_IP_INI,
    FIELDS,
    HOSTS,
    INI,
    INIT_OUTPUT,
    INITIAL_CLUSTER,
    INVENTORY_JSON,
    JSON,
    KUBEKEY,
    MOVES,
    NODES,
    NODES_JSON,
    OLD,
    SIMPLE,
    WARNING,
    YAML,
    imported_members,
    table,
)

KUBEKEY_MEMBERS = [(f"etcd-{name}", old, new) for name, old, new in OLD]
READ = [
    ("member list, simple, of 3.3", SIMPLE.replace(", false", ""), OLD),
    ("member list, table of etcd 3.7", BOX_TABLE, OLD[:1]),
    ("member list, json in one line", JSON, OLD),
    ("member list, json through a formatter", JSON.replace("{", "{\n  ").replace("],", "],\n\t"), OLD),
    ("member list, json, a command and a warning above", f"$ etcdctl member list -w json\n{WARNING}{JSON}\n", OLD),
    ("the response of etcd's gateway, IDs as strings", JSON.replace("9372538179322589801,", '"9372538179322589801",'),
     OLD),
    ("member list, fields", FIELDS, OLD),
    ("member list, fields, below a warning", WARNING + FIELDS, OLD),
    ("a warning of etcdctl above the list", WARNING + SIMPLE, OLD),
    ("a warning of etcdctl between members", SIMPLE.replace("\n", f"\n{WARNING}", 1), OLD),
    ("a member named like an ID", SIMPLE.replace("cp1", "deadbeef01"), [("deadbeef01", "10.2.0.1", None), OLD[1]]),
    ("a member named started", SIMPLE.replace("cp1", "started"), [("started", "10.2.0.1", None), OLD[1]]),
    ("a client URL elsewhere is not the new address", SIMPLE.replace("10.2.0.1:2379", "10.3.0.1:2379"), OLD),
    ("nodes, wide: workers left out, EXTERNAL-IP not new", NODES, OLD),
    ("nodes, custom columns up to EXTERNAL-IP", "\n".join(line[:89] for line in NODES.splitlines()), OLD),
    ("nodes without a header", NODES.partition("\n")[2], OLD),
    ("nodes named after their addresses", NODES.replace("cp1 ", "10.2.0.1 "), [("10.2.0.1", "10.2.0.1", None), OLD[1]]),
    ("one node named after its address",
     "NAME STATUS ROLES AGE VERSION INTERNAL-IP\n10.2.0.1 Ready master 2h v1.18.0 10.2.0.1",
     [("10.2.0.1", "10.2.0.1", None)]),
    ("nodes with their command", "root@cp1:~# kubectl get nodes -o wide\n" + NODES, OLD),
    ("nodes as json", NODES_JSON, OLD[:1]),
    ("an inventory, equal addresses", INI, OLD),
    ("an inventory without groups", INI.partition("\n\n")[0].partition("\n")[2].replace("w1", "cp3"),
     [*OLD, ("cp3", "10.2.0.21", None)]),
    ("an inventory with a variable of some hosts", "cp1 ansible_host=10.2.0.1 ip=10.2.0.1\ncp2 ansible_host=10.2.0.2",
     OLD),
    ("an inventory with names to connect to", "cp1 ansible_host=a.org ip=10.2.0.1\ncp2 ansible_host=b.org ip=10.2.0.2",
     OLD),
    ("a list of names and addresses", "- cp1: 10.2.0.1\n- cp2: 10.2.0.2", OLD),
    ("an inventory in YAML", YAML, OLD),
    ("the output of ansible-inventory --list", INVENTORY_JSON, OLD),
    ("KubeKey's config", KUBEKEY, KUBEKEY_MEMBERS),
    ("only the hosts of KubeKey's config", "\n".join(KUBEKEY.splitlines()[4:6]), OLD),
    ("two documents, one with the hosts", f"kind: Cluster\nmetadata: {{}}\n---\n{KUBEKEY}", KUBEKEY_MEMBERS),
    ("nodes in YAML", "nodes:\n" + "".join(f"- hostname: {a}\n  address: {b}\n  role: [etcd]\n" for a, b, _ in OLD),
     OLD),
    ("a name with its addresses below it", "cp1:\n  new: 10.3.0.1\n  old: 10.2.0.1\n", MOVES[:1]),
    ("a name with its addresses in JSON", '{"cp1": {"new": "10.3.0.1", "old": "10.2.0.1"}}', MOVES[:1]),
    ("records in JSON", '[{"node":"cp1","new":"10.3.0.1","old":"10.2.0.1"}]', MOVES[:1]),
    ("a mapping", "members:\n" + "".join(f"  - {{name: {a}, old: {b}, new: {c}}}\n" for a, b, c in MOVES), MOVES),
    ("/etc/hosts", HOSTS, OLD),
    ("lines of /etc/hosts", "10.2.0.1 cp1 cp1.example.org\n10.2.0.2 cp2", OLD),
    ("--initial-cluster of a manifest", f"    - {INITIAL_CLUSTER}\n    - --initial-cluster-state=existing", OLD),
    ("--initial-cluster of a unit", f"ExecStart=/usr/bin/etcd --name cp1 \\\n  {INITIAL_CLUSTER} \\\n  --data-dir=/x",
     OLD),
    ("ETCD_INITIAL_CLUSTER", 'ETCD_NAME="cp1"\nETCD_INITIAL_CLUSTER="' + INITIAL_CLUSTER.partition("=")[2] + '"', OLD),
    ("--initial-cluster among other variables",
     "ETCD_LISTEN_PEER_URLS=https://10.2.0.1:2380\nETCD_INITIAL_CLUSTER=" + INITIAL_CLUSTER.partition("=")[2], OLD),
    ("--initial-cluster in JSON", f'{{"command": ["etcd", "{INITIAL_CLUSTER}", "--x"]}}', OLD),
    ("only the value of --initial-cluster", INITIAL_CLUSTER.partition("=")[2], OLD),
    ("terminal colours", "\x1b[1;32m| name | old | new |\x1b[0m\n| \x1b[31m\x1b[Kcp1\x1b[m | 10.2.0.1 | 10.3.0.1 |",
     MOVES[:1]),
    ("full-width commas", "主机名，旧IP，新IP\ncp1，10.2.0.1，10.3.0.1\ncp2，10.2.0.2，10.3.0.2", MOVES),
    ("full-width colons and semicolons", "cp1：10.2.0.1；10.3.0.1\ncp2：10.2.0.2；10.3.0.2", MOVES),
    ("full-width digits and spaces", "cp1　１０.2.0.1　10.3.0.1", MOVES[:1]),
    ("enumeration commas", "cp1、10.2.0.1、10.3.0.1\ncp2、10.2.0.2、10.3.0.2", MOVES),
    ("arrows", "cp1: 10.2.0.1 -> 10.3.0.1\ncp2: 10.2.0.2->10.3.0.2", MOVES),
    ("arrows in Chinese", "cp1：10.2.0.1→10.3.0.1\ncp2：10.2.0.2 → 10.3.0.2", MOVES),
    ("arrows back to the old address", "cp1: 10.3.0.1 <- 10.2.0.1\ncp2 10.3.0.2 <= 10.2.0.2", MOVES),
    ("arrows back in Chinese", "cp1：10.3.0.1←10.2.0.1\ncp2：10.3.0.2 ⇐ 10.2.0.2", MOVES),
    ("arrows in both directions", "cp1: 10.2.0.1 -> 10.3.0.1\ncp2: 10.3.0.2 <-- 10.2.0.2", MOVES),
    ("an arrow back, and no new address yet", "cp1: TBD <- 10.2.0.1", OLD[:1]),
    ("the output of init", INIT_OUTPUT, MOVES),
    ("the output of init without a new address", "  cp1  10.2.0.1 -> unknown: write it into mapping.yaml", OLD[:1]),
    ("name and address with a colon", "cp1: 10.2.0.1\ncp2: 10.2.0.2", OLD),
    ("columns new, old, name", table("new,old,name", "won"), MOVES),
    ("columns in Chinese, new before old", table("主机名,新IP,旧IP", "nwo"), MOVES),
    ("German headers", table("Neu;Alt;Rechner", "won", ";"), MOVES),
    ("headers of two words, spaces between the columns", table("Node Name  New IP  Old IP", "nwo", "  "), MOVES),
    ("current and target", table("target_ip\tcurrent_ip\thost", "won", "\t"), MOVES),
    ("an address and a new one", table("host,new ip,ip", "nwo"), MOVES),
    ("a markdown table, new before old", table("| new | old | node |", "won", "|"), MOVES),
    ("a site before the name", table("site,host,old,new", "xnow"), MOVES),
    ("a role in Chinese before the name", table("角色,节点名称,原IP地址,目标IP地址", "xnow"), MOVES),
    ("an inventory number before the name", table("inventory;hostname;old ip;new ip", "xnow", ";"), MOVES),
    ("row numbers, spaces", table("#  new  old  name", "xwon", "  ").replace("fra", ""), MOVES),
    ("row numbers, tabs", table("#\tnew\told\tname", "xwon", "\t").replace("fra", ""), MOVES),
    ("row numbers", table("#,name,old,new", "xnow").replace("fra", ""), MOVES),
    ("names that are addresses", "host,old,new\n10.2.0.1,10.2.0.1,10.3.0.1", [("10.2.0.1", "10.2.0.1", "10.3.0.1")]),
    ("a missing new address", "name,old,new\ncp1,10.2.0.1,\ncp2,10.2.0.2,TBD", OLD),
    ("quotes, a header with a line break", 'name,"old\nIP","new\nIP"\n"cp1","10.2.0.1","10.3.0.1"', MOVES[:1]),
    ("Excel's first line", "sep=;\n" + table("new;old;name", "won", ";"), MOVES),
    ("a sentence above a table without a header", "These hosts get other addresses\n" + table("", "now", " "), MOVES),
    ("a header in a comment", f"# {table('new old name', 'won', ' ')}", MOVES),
    ("a sentence below the header", table("new,old,name\n(see the ticket)", "won"), MOVES),
    ("networks in headers", table("new (10.3.0.0/24),old (10.2.0.0/24),name", "won"), MOVES),
    ("networks in headers, with x", table("new 10.3.0.x,old 10.2.0.x,name", "won"), MOVES),
    ("a repeated header", table("new,old,name", "won") + "\n" + table("new,old,name", "won"), MOVES),
    ("a label at each address", "cp1 old=10.2.0.1 new=10.3.0.1\ncp2 new=10.3.0.2 old=10.2.0.2", MOVES),
    ("a label at each address and at the name", "主机：cp1，新IP：10.3.0.1，旧IP：10.2.0.1", MOVES[:1]),
    ("netmasks", "host,old mask,old ip,mask,new ip\ncp1,255.255.255.0,10.2.0.1,255.255.255.0,10.3.0.1", MOVES[:1]),
    ("a comment in which an address occurs", 'new,old,name,comment\n10.3.0.1,10.2.0.1,cp1,"was 10.1.0.1, and moved"',
     MOVES[:1]),
    ("an arrow, and the name in brackets", "IP: 10.2.0.1 -> 10.3.0.1 (cp1)", MOVES[:1]),
    ("a member named new-master1", "new-master1: 10.2.0.1", [("new-master1", "10.2.0.1", None)]),
    ("kubeasz' inventory: hosts are addresses",
     "[etcd]\n10.2.0.1 NODE_NAME=cp1\n10.2.0.2 NODE_NAME=cp2\n[kube_node]\n10.2.0.3", OLD),
    ("a sentence of header words above the table", "These are the new hosts\n" + table("", "now", " "), MOVES),
    ("JSON Lines",
     '{"name": "cp1", "old": "10.2.0.1", "new": "10.3.0.1"}\n{"name": "cp2", "old": "10.2.0.2", "new": "10.3.0.2"}',
     MOVES),
    ("JSON Lines, one line, no new address", '{"name": " cp1 ", "old": "10.2.0.1", "new": null}', OLD[:1]),
    ("a fourth column, no header", "cp1 10.2.0.1 10.3.0.1 rack1\ncp2 10.2.0.2 10.3.0.2 true", MOVES),
    ("a fourth column without a header", table("new,old,name", "wonx"), MOVES),
    ("a fourth column without a header, spaces", table("name old new", "nowx", " "), MOVES),
    ("an inventory with new addresses", "[etcd]\ncp1 ansible_host=10.2.0.1 new_ip=10.3.0.1", MOVES[:1]),
    ("names that differ only in case", "CP1 10.2.0.1 10.3.0.1\ncp1 10.2.0.2 10.3.0.2",
     [("CP1", *MOVES[0][1:]), ("cp1", *MOVES[1][1:])]),
]  # fmt: skip


@pytest.mark.parametrize(("name", "text", "rows"), READ, ids=[case[0] for case in READ])
def test_each_format_is_read(name: str, text: str, rows: list[tuple[str, str, str | None]]) -> None:
    assert imported_members(text) == rows


WITH_OPTIONS = [
    ("columns in their order", "fra1 cp1 10.3.0.1 10.2.0.1", "-,name,new,old", None, MOVES[:1]),
    ("columns in their order, below a header", table("a,b,c,d", "xnow"), "-,name,old,new", None, MOVES),
    ("a gateway that is not read", "name,old,new,gw\ncp1,10.2.0.1,10.3.0.1,10.3.0.254", "name,old,new,-", None,
     MOVES[:1]),
    ("columns by header", table("box,first,second,place", "nowx"), "name=box,new=Second,old=first", None, MOVES),
    ("a variable", DUAL_IP_INI, "old=ip", None, OLD),
    ("two variables", DUAL_IP_INI, "old=ip,new=ansible_host", None,
     [("cp1", "10.2.0.1", "203.0.113.1"), ("cp2", "10.2.0.2", "203.0.113.2")]),
    ("the name of the member", DUAL_IP_INI.replace("ip=", "etcd_member_name=e ip="), "name=inventory_hostname,old=ip",
     None, OLD),
    ("a group", INI, None, "kube_node", [("w1", "10.2.0.21", None)]),
    ("all hosts", INI, None, "all", [*OLD, ("w1", "10.2.0.21", None)]),
    ("keys of KubeKey", KUBEKEY.replace("address: 10.2", "address: 203.2"), "old=internalAddress", None,
     KUBEKEY_MEMBERS),
]  # fmt: skip


@pytest.mark.parametrize(
    ("name", "text", "columns", "group", "rows"), WITH_OPTIONS, ids=[case[0] for case in WITH_OPTIONS]
)
def test_the_columns_option_assigns_the_columns(
    name: str, text: str, columns: str | None, group: str | None, rows: list[tuple[str, str, str | None]]
) -> None:
    assert imported_members(text, columns, group) == rows


WITH_NOTES = [
    ("workers", NODES, ["EXTERNAL-IP", "203.0.113.1 of cp1"]),
    ("no roles", "NAME INTERNAL-IP\ncp1 10.2.0.1", ["ROLES", "mapping.yaml"]),
    ("hosts outside of the group", INI + "\n[storage]\nnfs1 ansible_host=10.2.0.99\n", ["nfs1", "--group"]),
    ("/etc/hosts", HOSTS, ["/etc/hosts", "cp1.example.org", "etcd --name"]),
    ("--initial-cluster", INITIAL_CLUSTER, ["--initial-cluster", "`etcdctl member list`"]),
    (
        "headers",
        table("new,old,name", "won"),
        ["the name from name, the old address from old, the new address from new"],
    ),
    ("a learner", SIMPLE.replace("false", "true"), ["cp1", "learner"]),
]


@pytest.mark.parametrize(("name", "text", "fragments"), WITH_NOTES, ids=[case[0] for case in WITH_NOTES])
def test_skipped_input_and_caveats_are_reported_as_notes(name: str, text: str, fragments: list[str]) -> None:
    parsed = read_table(text)
    assert parsed.problems == ()
    assert [fragment for fragment in fragments if fragment not in "\n".join(parsed.notes)] == []
