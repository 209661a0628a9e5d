"""Input for `init --from` that cannot be read, and options that do not fit the input."""

import pytest

from etcd_renumber.importers.options import parse_import_options
from etcd_renumber.importers.reader import read_table
from etcd_renumber.model.problem import Refused
from tests.support.command_line import cli
from tests.support.import_samples import (
    DUAL_IP_INI,
    FIELDS,
    INI,
    INITIAL_CLUSTER,
    JSON,
    KUBEKEY,
    NODES,
    SIMPLE,
    YAML,
    table,
)
from tests.support.problem_matcher import Expected

STATUS = "https://10.2.0.1:2379, 8e9e05c52164694d, 3.5.9, 144 MB, false, false, 17, 38133364, 38133364, \n"
PEER = "8e9e05c52164694d, started, cp1, {}, https://10.2.0.1:2379, false\n"
UNSTARTED = "e38f7103cfd379b6, unstarted, , https://10.2.0.4:2380, , false\n"
FORWARD, BACKWARD = "cp1 10.2.0.1 -> 10.3.0.1", "cp1 10.3.0.1 -> 10.2.0.1"


def columns_hint(columns: str, result: str) -> str:
    """Return the part of a hint that offers a value for --columns, with its result for the first row."""
    return f"`--columns {columns}` gives {result}"


REFUSED = [
    ("endpoint status", STATUS, [Expected("endpoint-status-output", place="t:1", hint="`etcdctl member list`")]),
    ("endpoint status as a table", "+--+\n| ENDPOINT | ID | VERSION |\n| 10.2.0.1:2379 | 8e | 3.5.9 |",
     [Expected("endpoint-status-output")]),
    ("endpoint status as a table with box characters", "│ ENDPOINT │ ID │ VERSION │\n│ 10.2.0.1:2379 │ 8e │ 3.7.3 │",
     [Expected("endpoint-status-output")]),
    ("endpoint status as json", '[{"Endpoint":"https://10.2.0.1:2379","Status":{}}]',
     [Expected("endpoint-status-output")]),
    ("endpoint status in fields", '"ClusterID" : 1\n"Endpoint" : "https://10.2.0.1:2379"',
     [Expected("endpoint-status-output")]),
    ("endpoint health", "https://10.2.0.1:2379 is healthy: successfully committed proposal",
     [Expected("endpoint-status-output")]),
    ("truncated json", JSON[:-40], [Expected("invalid-json")]),
    ("unrelated json", '{"a": {"b": 1}}', [Expected("json-without-members", hint="etcdctl member list")]),
    ("an unstarted member", SIMPLE + UNSTARTED,
     [Expected("member-not-started", "e38f7103cfd379b6", "https://10.2.0.4:2380", place="t:3",
               hint="etcdctl member remove e38f7103cfd379b6")]),
    ("an unstarted member in json", JSON.replace('"name":"cp1",', ""),
     [Expected("member-not-started", "8211f1d0f64f3269")]),
    ("an unstarted member in fields", FIELDS.replace('"cp1"', '""'), [Expected("member-not-started", place="t:4")]),
    ("an unstarted member of etcd 2", "e38f[unstarted]: peerURLs=http://10.2.0.4:2380",
     [Expected("member-not-started", "e38f")]),
    ("a peer URL with a name", PEER.format("https://cp1.example.org:2380"),
     [Expected("peer-url-host-name", "cp1.example.org", "10.2.0.1", hint="DNS"),
      Expected("peer-url-host-name", hint="CSV")]),
    ("a peer URL with localhost", PEER.format("http://localhost:2380"),
     [Expected("peer-url-unreachable", "localhost")]),
    ("a peer URL with 127.0.0.1", PEER.format("https://127.0.0.1:2380"),
     [Expected("peer-url-unreachable", "127.0.0.1", hint="10.2.0.1"),
      Expected("peer-url-unreachable", hint="etcdctl member update 8e9e05c52164694d --peer-urls=")]),
    ("a peer URL with [::]", PEER.format("https://[::]:2380"), [Expected("peer-url-unreachable", "[::]")]),
    ("two peer URLs", PEER.format("https://10.2.0.1:2380,https://10.9.0.1:2380"),
     [Expected("several-peer-urls", "cp1", "10.9.0.1", hint="member update")]),
    ("two peer URLs in json", JSON.replace('2380"]', '2380","https://10.9.0.1:2380"]', 1),
     [Expected("several-peer-urls", "cp1", "10.9.0.1")]),
    ("two peer URLs in --initial-cluster", f"{INITIAL_CLUSTER},cp1=https://10.9.0.1:2380",
     [Expected("several-peer-urls", "cp1", "10.9.0.1")]),
    ("a name in --initial-cluster", INITIAL_CLUSTER.replace("10.2.0.1", "cp1.example.org"),
     [Expected("peer-url-host-name", "cp1.example.org")]),
    ("nodes without addresses", "NAME STATUS ROLES AGE VERSION\ncp1 Ready master 2h v1.18.0",
     [Expected("nodes-without-addresses", hint="-o wide")]),
    ("nodes, workers only", "\n".join(NODES.splitlines()[::3]), [Expected("only-workers")]),
    ("an inventory, two addresses", DUAL_IP_INI,
     [Expected("table-addresses-ambiguous", "ip (10.2.0.1)", "ansible_host (203.0.113.1)",
               hint=columns_hint("name=inventory_hostname,old=ip", "cp1 10.2.0.1;"))]),
    ("an inventory, two addresses of one host", f"cp0 ansible_host=10.2.0.9 ip=10.2.0.9\n{DUAL_IP_INI}",
     [Expected("table-addresses-ambiguous", "ip (10.2.0.1)", "ansible_host (203.0.113.1)", place="t:2")]),
    ("an inventory with names of members", DUAL_IP_INI.replace("ip=", "etcd_member_name=e1 ip="),
     [Expected("table-name-ambiguous", "inventory_hostname (cp1)", "etcd_member_name (e1)",
               hint="--columns name=etcd_member_name")]),
    ("an inventory in YAML, two addresses", YAML.replace("ip: 10.2.0.2", "ip: 10.9.0.2"),
     [Expected("table-addresses-ambiguous", "10.9.0.2", place="t:4")]),
    ("an inventory, an unknown group", "[a]\ncp1 ip=10.2.0.1\n[b]\ncp2 ip=10.2.0.2",
     [Expected("inventory-group-ambiguous", "a, b", hint="--group")]),
    ("an inventory with external etcd", "[etcd]\ne1 ip=10.2.0.1\n[kube_control_plane]\ncp1 ip=10.2.0.2",
     [Expected("inventory-groups-differ", "e1", "cp1")]),
    ("an inventory without addresses", "[etcd]\ncp1\ncp2", [Expected("inventory-without-addresses", "cp1, cp2")]),
    ("an inventory with a range", "[etcd]\ncp[1:3] ansible_host=10.2.0.1",
     [Expected("inventory-host-range", "cp[1:3]")]),
    ("KubeKey, two addresses", KUBEKEY.replace("address: 10.2", "address: 203.2"),
     [Expected("table-addresses-ambiguous", "203.2.0.1", hint="old=internalAddress")]),
    ("a Clusterfile",
     "apiVersion: apps.sealos.io/v1beta1\nkind: Cluster\nspec:\n  hosts:\n  - ips: [10.2.0.1:22]\n    roles: [master]",
     [Expected("sealos-clusterfile", place="t:2")]),
    ("a configuration of kubeadm", "apiVersion: kubeadm.k8s.io/v1beta3\nkind: ClusterConfiguration\n",
     [Expected("kubeadm-config-without-members", "ClusterConfiguration")]),
    ("invalid YAML", "apiVersion: x\n  kind: [\n", [Expected("invalid-yaml", place="t:2")]),
    ("YAML with anchors", "all:\n  hosts: &h\n    cp1: {ip: 10.2.0.1}\nb:\n  hosts: *h", [Expected("yaml-alias")]),
    ("a key twice", "members:\n- {name: a, name: b, old: 10.2.0.1}", [Expected("duplicate-key", key="members.0.name")]),
    ("a third address", "name,old,new,bmc\ncp1,10.2.0.1,10.3.0.1,10.3.0.254",
     [Expected("table-extra-address-column", "bmc (10.3.0.254)", "3 addresses",
               hint=columns_hint("name,old,new,-", FORWARD))]),
    ("two addresses with ambiguous headers", table("host,private,public", "now"),
     [Expected("table-addresses-ambiguous", "private (10.2.0.1)", "public (10.3.0.1)",
               hint=columns_hint("name,old,new", FORWARD)),
      Expected("table-addresses-ambiguous", hint=columns_hint("name,new,old", BACKWARD))]),
    ("a header for the old address and an ambiguous one", table("host,legacy ip,ip", "now"),
     [Expected("table-addresses-ambiguous", hint=columns_hint("name,old,new", FORWARD)),
      Expected("table-addresses-ambiguous", hint=columns_hint("name,new,old", BACKWARD))]),
    ("a rack before the addresses, the name after them", "rack1 10.2.0.1 10.3.0.1 cp1",
     [Expected("table-name-ambiguous", "rack1 or cp1")]),
    ("a column of names that is empty", "name,old,new\n,10.2.0.1,10.3.0.1",
     [Expected("table-name-column-empty", "column name")]),
    ("a name that is null", '{"name": null, "old": "10.2.0.1"}\n{"name": "b", "old": "10.2.0.2"}',
     [Expected("table-name-missing", place="t:1")]),
    ("a key twice in JSON", '[{"name": "a", "name": "b", "old": "10.2.0.1"}]', [Expected("invalid-json", "key name")]),
    ("a missing comma", table("name,old,new", "now").replace("cp2,", "cp2"),
     [Expected("table-separator-missing", "cp210.2.0.2", "2 columns", "3", place="t:3")]),
    ("a missing comma, no header", "cp1,10.2.0.1,10.3.0.1\ncp2-10.2.0.2,10.3.0.2\ncp310.2.0.3,10.3.0.3",
     [Expected("address-not-ip", "cp2-10.2.0.2 ", place="t:2"),
      Expected("address-not-ip", "cp310.2.0.3 ", place="t:3")]),
    ("a stray character in an address", "name,old,new\ncp1,1=92.168.1.1,192.168.2.1:0\n",
     [Expected("address-not-ip", "1=92.168.1.1"), Expected("address-not-ip", "192.168.2.1:0")]),
    ("an extra dot", "cp1 192.168.1.1 192.168..2.1\ncp2: 192.168.1.2 192.168.2.2",
     [Expected("address-not-ip", "192.168..2.1")]),
    ("an extra dot after an arrow", "cp1 192.168.1.1 -> 192.168..2.1", [Expected("address-not-ip", "192.168..2.1")]),
    ("a space in a name", "master 1 10.2.0.1 10.3.0.1", [Expected("table-name-ambiguous", "master or 1")]),
    ("nodes, custom columns with custom headers", "NAME IP EXTERNAL-IP\ncp1 10.2.0.1 203.0.113.1",
     [Expected("table-addresses-ambiguous", "IP (10.2.0.1)", "EXTERNAL-IP (203.0.113.1)",
               hint=columns_hint("name,old,-", "cp1 10.2.0.1"))]),
    ("nodes saved as CSV",
     "NAME,STATUS,ROLES,AGE,VERSION,INTERNAL-IP,EXTERNAL-IP\ncp1,Ready,etcd,1d,v1.2.3,10.2.0.1,203.0.113.1",
     [Expected("table-addresses-ambiguous", hint=columns_hint("name,-,-,-,-,old,-", "cp1 10.2.0.1"))]),
    ("a new address and no old one", table("host,new", "nw"), [Expected("table-old-column-missing", "new (10.3.0.1)")]),
    ("two headers for a name", table("host,name,old,new", "xnow"),
     [Expected("table-name-ambiguous", "host (fra0)", "name (cp1)",
               hint=columns_hint("name,-,old,new", "fra0 10.2.0.1 -> 10.3.0.1")),
      Expected("table-name-ambiguous", hint=columns_hint("-,name,old,new", "cp1"))]),
    ("a role and no name", table("role,old,new", "now"), [Expected("table-name-column-missing", "role, old, new")]),
    ("a site before the name, without a header", table("", "xnow"),
     [Expected("table-name-ambiguous", "fra0 or cp1", hint=columns_hint("name,-,old,new", "fra0")),
      Expected("table-name-ambiguous", hint=columns_hint("-,name,old,new", "cp1"))]),
    ("a member without an address", "name,old,new\ncp1,10.2.0.1,10.3.0.1\ncp2,,",
     [Expected("member-address-missing", "cp2", place="t:3")]),
    ("no old address, and no header", "cp1,,10.3.0.1\ncp2,10.2.0.2,10.3.0.2",
     [Expected("table-first-address-empty", place="t:1")]),
    ("a host name instead of an address", "name,old,new\ncp1,cp1.example.org,10.3.0.1",
     [Expected("address-not-ip", "cp1.example.org")]),
    ("a line without its arrow", "cp1 10.2.0.1 -> 10.3.0.1\ncp2 10.2.0.2 10.3.0.2",
     [Expected("arrow-missing", place="t:2")]),
    ("an arrow that points both ways", "cp1 10.2.0.1 <-> 10.3.0.1\ncp2 10.2.0.2 ↔ 10.3.0.2",
     [Expected("arrow-both-ways", place="t:1", hint="NAME OLD -> NEW"), Expected("arrow-both-ways", place="t:2")]),
    ("arrows that meet", "cp1 10.2.0.1 -> 10.3.0.1 <- 10.2.0.2", [Expected("arrow-both-ways")]),
    ("an arrow back and two addresses after it", "cp1 10.3.0.1 <- 10.2.0.1 10.2.0.2",
     [Expected("arrow-address-count", " 2 ", " 1 ")]),
    ("an arrow without a name", "10.2.0.1 -> 10.3.0.1", [Expected("table-name-missing")]),
    ("a sentence as wide as the table", "Our new hosts\ncp1 10.2.0.1 10.3.0.1",
     [Expected("table-header-ambiguous", "Our new hosts", hint="--columns")]),
    ("a second table with another header", table("new,old,name", "won") + "\n" + table("old,new,name", "own"),
     [Expected("table-second-header", place="t:4")]),
    ("a former address in parentheses", "cp1 10.3.0.1 (was 10.2.0.1)",
     [Expected("table-label-without-separator", "'was'", hint="NAME old=ADDRESS")]),
    ("a label at only one address", "cp1 10.3.0.1 old=10.2.0.1", [Expected("table-address-unlabelled", "10.3.0.1")]),
    ("a member in more than one line", "name: cp1\nold: 10.2.0.1\nnew: 10.3.0.1",
     [Expected("table-name-column-missing", "key")]),
    ("more headers than columns", "name, old, new, other\ncp1 10.2.0.1 10.3.0.1",
     [Expected("table-header-width", "4 titles", hint="--columns")]),
]  # fmt: skip


@pytest.mark.parametrize(("name", "text", "expected"), REFUSED, ids=[case[0] for case in REFUSED])
def test_unreadable_input_is_reported(name: str, text: str, expected: list[Expected]) -> None:
    problems = read_table(text, "t").problems
    assert [problem for problem in expected if problem not in problems] == [], problems


@pytest.mark.parametrize("name", ["nodes, custom columns with custom headers", "nodes saved as CSV"])
def test_an_external_address_is_never_offered(name: str) -> None:
    text = next(case[1] for case in REFUSED if case[0] == name)
    assert "203.0.113.1" not in "".join(p.hint for p in read_table(text, "t").problems)


INVALID_OPTIONS = [
    ("an unknown role", "name,alt", None, Expected("columns-role-unknown", " alt")),
    ("a role twice", "name,old,old", None, Expected("columns-role-twice", " old")),
    ("no name", "old,new", None, Expected("columns-role-missing", "name")),
    ("an empty header", "old=", None, Expected("columns-title-empty", "old=")),
]


@pytest.mark.parametrize(
    ("name", "columns", "group", "expected"), INVALID_OPTIONS, ids=[case[0] for case in INVALID_OPTIONS]
)
def test_an_empty_option_is_refused(name: str, columns: str, group: str | None, expected: Expected) -> None:
    with pytest.raises(Refused) as refused:
        parse_import_options(columns, group)
    assert refused.value.problems == (expected,)


MISMATCHED_OPTIONS = [
    ("columns of a member list", SIMPLE, "name,old", None, Expected("columns-not-applicable")),
    ("columns of an inventory", INI, "name,old", None, Expected("columns-not-applicable")),
    (
        "an unknown variable",
        DUAL_IP_INI,
        "old=access_ip",
        None,
        Expected("columns-title-unknown", "access_ip"),
    ),
    (
        "another number of columns",
        "cp1 10.2.0.1 10.3.0.1",
        "name,old",
        None,
        Expected("columns-count-mismatch", "3 columns", " 2:"),
    ),
    ("an unknown group", INI, None, "masters", Expected("inventory-group-unknown", "masters")),
    (
        "columns by header in a table without one",
        "cp1 10.2.0.1 10.3.0.1",
        "old=ip",
        None,
        Expected("columns-not-applicable"),
    ),
    (
        "columns in their order of a mapping",
        "members:\n- {name: a, old: 10.2.0.1}",
        "name,old",
        None,
        Expected("columns-not-applicable"),
    ),
    ("a group of a member list", SIMPLE, None, "etcd", Expected("group-not-applicable")),
    ("a group of KubeKey's config", KUBEKEY, None, "etcd", Expected("group-not-applicable")),
    ("a group of a CSV", "cp1,10.2.0.1", None, "etcd", Expected("group-not-applicable")),
]


@pytest.mark.parametrize(
    ("name", "text", "columns", "group", "expected"), MISMATCHED_OPTIONS, ids=[case[0] for case in MISMATCHED_OPTIONS]
)
def test_an_option_that_does_not_match_the_input_is_refused(
    name: str, text: str, columns: str | None, group: str | None, expected: Expected
) -> None:
    assert expected in read_table(text, "t", parse_import_options(columns, group)).problems


def test_init_applies_its_table_options(tmp_path) -> None:  # type: ignore[no-untyped-def]
    row = "fra1,cp1,10.2.0.1,10.3.0.1\n"
    code, _, err = cli("init", "c", "--from", "-", cwd=tmp_path, stdin=row)
    assert code == 2 and "--columns -,name,old,new" in err
    code, out, _ = cli("init", "c", "--from", "-", "--columns", "-,name,old,new", cwd=tmp_path, stdin=row)
    assert code == 0 and "  cp1  10.2.0.1 -> 10.3.0.1\n" in out
    code, out, _ = cli("init", "d", "--from", "-", "--group", "kube_node", cwd=tmp_path, stdin=INI)
    assert code == 0 and "  w1  10.2.0.21 -> " in out
    assert cli("init", "e", "--from", "-", "--columns", "x", cwd=tmp_path, stdin=row)[0] == 2
    assert cli("init", "e", "--columns", "name,old", cwd=tmp_path)[0] == 2
    assert cli("init", "e", "--example", "--group", "etcd", cwd=tmp_path)[0] == 2
    assert not (tmp_path / "e").exists()
