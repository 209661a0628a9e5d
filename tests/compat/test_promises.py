"""The command line and the inputs of releases 0.2.0, 0.3.0 and 0.4.0 work with every later release.

test_promises_folder.py covers the rendered files, and test_earlier_folders.py the files that those releases wrote.
Names may be added to the lists in these files, but never removed.
"""

from __future__ import annotations

import json
import subprocess
import sys
from ipaddress import ip_address, ip_interface
from pathlib import Path
from typing import Any

import pytest
import typer.main
import yaml

from etcd_renumber import __version__
from etcd_renumber.cli.main import app
from etcd_renumber.inputs.mapping import load, load_mapping
from etcd_renumber.model.host_facts import parse_host_facts
from harness.paths import ROOT
from tests.support import import_samples
from tests.support import installer_files as installers
from tests.support.release_archives import run_command, unpack
from tests.support.script_text import code_of, missing_words

# ------------------------------------------------------------------------------------------------------ command line

OPTIONS = {
    "": "--version --install-completion --show-completion",
    "init": "folder --cluster --from --columns --group --example",
    "collect": "mapping --host --script --to --gateway --change",
    "recover": "--host --address --without --api-address --yes --render-only -o --out",
    "schema": "",
    "plan": "mappings --method --json -j --jobs",
    "render": "mappings -o --out --method -j --jobs",
    "reconnect": "mapping -o --out --client-port --peer-port",
    "review": "folders --json -j --jobs",
    "report": "folder",
    "bundle": "folder -o --out",
    "sign": "folder --key --signer --despite-failed-rehearsal",
    "verify": "folder --allowed-signers --needed --checksums-only",
    "rehearse": "folder --etcd --snapshot --writers --crash --fail --control-plane --endpoint --keep",
    "export ansible": "folders -o --out",
}


@pytest.fixture
def example(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> Path:
    """The example as `init` writes it, in an empty working directory."""
    monkeypatch.chdir(tmp_path)
    run_command(0, "init", "try", "--example")
    return Path("try")


@pytest.mark.parametrize("name", OPTIONS)
def test_a_command_has_its_arguments_and_options(name: str) -> None:
    command: Any = typer.main.get_command(app)
    for word in name.split():
        command = command.commands[word]
    assert set(OPTIONS[name].split()) <= {word for parameter in command.params for word in parameter.opts}
    assert run_command(0, *name.split(), "-h").stdout == run_command(0, *name.split(), "--help").stdout != ""


def test_python_m_runs_the_program_and_exits_with_2_for_bad_input(tmp_path: Path) -> None:
    argv = [sys.executable, "-m", "etcd_renumber", "plan", str(tmp_path), "--json"]
    result = subprocess.run(argv, capture_output=True, text=True, check=False)
    assert (result.returncode, result.stderr) == (2, "")
    assert json.loads(result.stdout)["problems"][0]["severity"] == "error"


def test_the_version_is_printed() -> None:
    assert run_command(0, "--version").stdout.split() == ["etcd-renumber", __version__]


def test_an_interrupted_rehearsal_exits_with_130(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> None:
    def interrupt(*arguments: object) -> None:
        raise KeyboardInterrupt

    monkeypatch.setattr("etcd_renumber.cli.rehearse.rehearse_with_etcd_only", interrupt)
    monkeypatch.setattr("signal.signal", lambda number, handler: None)
    assert run_command(130, "rehearse", tmp_path).codes == ["rehearsal-interrupted"]


def test_the_package_keeps_its_names_and_its_python_version() -> None:
    lines = (ROOT / "pyproject.toml").read_text(encoding="utf-8").splitlines()
    assert {'name = "etcd-renumber"', 'requires-python = ">=3.10"'} <= set(lines)
    keys = {line.partition(" = ")[0].strip('"') for line in lines}
    assert {"rehearsal", "ansible", "etcd-renumber", "kubectl-etcd_renumber"} <= keys


def test_init_writes_the_schema_that_the_command_prints(tmp_path: Path) -> None:
    run_command(0, "init", tmp_path, "--cluster", "a")
    schema = json.loads(run_command(0, "schema").stdout)
    assert json.loads((tmp_path / "mapping.schema.json").read_text(encoding="utf-8")) == schema
    assert KEYS.keys() <= schema["properties"].keys()


def test_commands_write_to_their_default_places(example: Path) -> None:
    assert (example / "mapping.yaml").is_file() and (example / "facts").is_dir()
    run_command(0, "render", example / "mapping.yaml")
    run_command(0, "reconnect", example)
    run_command(0, "bundle", "out/three-masters")
    run_command(0, "export", "ansible", "out/three-masters")
    for path in ("out/three-masters/change.json", "reconnect.sh", "out/three-masters.tar.gz", "fleet/inventory.yml"):
        assert Path(path).is_file()


# ------------------------------------------------------------------------------------------------------------ --json


def run_with_json(status: int, *arguments: object) -> Any:
    result = run_command(status, *arguments, "--json")
    assert result.stderr == ""
    document = json.loads(result.stdout)
    assert document["format"] == 1
    return document


def test_json_of_one_argument(example: Path) -> None:
    assert {"problems", "digest", "change"} <= run_with_json(0, "plan", example).keys()
    folder = unpack("0.3.0", "finished/out/test", Path())
    (folder / "RUNBOOK.md").write_text("edited\n")
    problems = run_with_json(1, "review", folder)["problems"]
    assert {problem["severity"] for problem in problems} == {"error", "note"}
    assert all({"severity", "fact", "place", "key", "hint", "code"} <= problem.keys() for problem in problems)


def test_json_of_several_arguments(example: Path) -> None:
    other = unpack("0.3.0", "ipv6", Path())
    clusters = run_with_json(0, "plan", example, other, "-j", "1")["clusters"]
    assert [{"path", "problems", "digest"} <= cluster.keys() for cluster in clusters] == [True, True]
    clusters = run_with_json(1, "review", example, other, "-j", "1")["clusters"]
    assert [{"path", "problems"} <= cluster.keys() for cluster in clusters] == [True, True]


# ------------------------------------------------------------------------------------------------------- init --from

MOVES, OLD = import_samples.MOVES, import_samples.OLD
RECORDS = [{"name": name, "old": old, "new": new} for name, old, new in MOVES]
NODES = json.loads(import_samples.NODES_JSON)
SEPARATORS = ",;\t |"
TABLES = {
    **{
        f"header and {separator!r}": (
            import_samples.table(separator.join(["new", "old", "name"]), "won", separator), MOVES
        )
        for separator in SEPARATORS
    },
    **{
        f"no header and {separator!r}": (import_samples.table("", "now", separator), MOVES) for separator in SEPARATORS
    },
    "arrows": ("cp1: 10.2.0.1 -> 10.3.0.1\ncp2: 10.2.0.2 -> 10.3.0.2", MOVES),
    "old= new=": ("cp1 old=10.2.0.1 new=10.3.0.1\ncp2 new=10.3.0.2 old=10.2.0.2", MOVES),
    "etcdctl member list": (import_samples.SIMPLE, OLD),
    "nodes, wide": (import_samples.NODES, OLD),
    "nodes, JSON": (import_samples.NODES_JSON, OLD[:1]),
    "nodes, YAML": (yaml.safe_dump(NODES), OLD[:1]),
    "inventory, INI": (import_samples.INI, OLD),
    "inventory, YAML": (import_samples.YAML, OLD),
    "inventory, --list": (import_samples.INVENTORY_JSON, OLD),
    # Release 0.3.0 gave the host's name, which is not the name of KubeKey's member.
    "KubeKey": (import_samples.KUBEKEY, [(f"etcd-{name}", old, new) for name, old, new in OLD]),
    "kubeasz": (installers.KUBEASZ, installers.ETCD),
    "KubeOne": (installers.KUBEONE, OLD),
    "k0sctl": (installers.K0SCTL, OLD),
    "RKE": (installers.RKE, OLD),
    "ClusterStatus": (installers.STATUS, OLD),
    "JSON": (json.dumps(RECORDS), MOVES),
    "JSON Lines": ("\n".join(map(json.dumps, RECORDS)), MOVES),
    "/etc/hosts": (import_samples.HOSTS, OLD),
    "--initial-cluster": (import_samples.INITIAL_CLUSTER, OLD),
}  # fmt: skip


def members_from(content: bytes, folder: Path, *options: str) -> list[tuple[str, str, str | None]]:
    """Return the members that `init --from -` writes into the mapping."""
    run_command(0, "init", folder, "--cluster", "a", "--from", "-", *options, stdin=content)
    members = yaml.safe_load((folder / "mapping.yaml").read_text(encoding="utf-8"))["members"]
    return [(member["name"], member["old"], member.get("new")) for member in members]


@pytest.mark.parametrize("form", TABLES)
def test_init_reads_each_table_format(form: str, tmp_path: Path) -> None:
    text, members = TABLES[form]
    assert members_from(text.encode(), tmp_path) == members


@pytest.mark.parametrize(
    ("encoding", "headers"),
    [("utf-8-sig", "新IP,旧IP,主机名"), ("utf-16", "新IP,旧IP,主机名"), ("gbk", "新IP,旧IP,主机名"), ("cp1252", "Neu,Alt,Gerät")],
)  # fmt: skip
def test_init_reads_an_encoding(encoding: str, headers: str, tmp_path: Path) -> None:
    assert members_from(import_samples.table(headers, "won").encode(encoding), tmp_path) == MOVES


def test_init_takes_a_number_as_a_name_unless_a_line_is_broken(tmp_path: Path) -> None:
    table = "name,old,new\nno,10.0.0.1,10.0.1.1\n1e3,10.0.0.2,10.0.1.2\n01,10.0.0.3,10.0.1.3\n"
    assert [name for name, _, _ in members_from(table.encode(), tmp_path / "a")] == ["no", "1e3", "01"]
    broken = table.replace("\n01,", "\nmaster\n01,").encode()
    assert "table-name-numeric" in run_command(2, "init", tmp_path / "b", "--from", "-", stdin=broken).codes


@pytest.mark.parametrize("columns", ["new,old,name", "name=c,old=b,new=a"])
def test_init_selects_columns_by_order_and_by_header(columns: str, tmp_path: Path) -> None:
    assert members_from(import_samples.table("a,b,c", "won").encode(), tmp_path, "--columns", columns) == MOVES


def test_init_reads_the_workers_the_vip_and_the_subnets_of_one_cluster(tmp_path: Path) -> None:
    table = b"""cluster,name,role,old,new,gateway
a,cp1,master,10.2.0.11/24,10.3.0.11/24,10.3.0.1
a,w1,worker,10.2.0.21/24,10.3.0.21/24,10.3.0.1
a,api,vip,10.2.0.5/24,10.3.0.5/24,10.3.0.1
b,cp2,master,10.4.0.11/24,10.5.0.11/24,10.5.0.1
"""
    assert members_from(table, tmp_path) == [("cp1", "10.2.0.11", "10.3.0.11")]
    mapping = yaml.safe_load((tmp_path / "mapping.yaml").read_text(encoding="utf-8"))
    assert mapping["workers"] == [{"name": "w1", "old": "10.2.0.21", "new": "10.3.0.21"}]
    assert mapping["api_address"] == {"old": "10.2.0.5", "new": "10.3.0.5"}
    assert mapping["networks"] == [{"old": "10.2.0.0/24", "new": "10.3.0.0/24", "gateway": "10.3.0.1"}]


# ------------------------------------------------------------------------------------------------------ mapping.yaml

KEYS: dict[str, tuple[object, ...]] = {
    "method": ("rolling", "bridge", "restore", "recover"),
    "addresses": ("both", "replace"),
    "snapshots": ("one", "each", "none"),
    "objects": ("list", "kubeadm"),
    "certificates": ("wide", "narrow"),
    "tools": ("/opt/etcd", None),
    "endpoint": ("api.example",),
    "hosts_file": (True, False),
    "address_command": ("/root/hook", None),
    "window": ("Saturday 22:00 to 23:00",),
    "notes": ("The firewall is open.",),
    "batch_size": (1, 10),
    "host_network": ("auto", "manual"),
}
KEYS_OF_RESTORE: dict[str, tuple[object, ...]] = {"accept_loss": (True, False), "bump_revision": (0, 1000000000)}
DEFAULTS = {
    "method": "rolling", "addresses": "both", "snapshots": "one", "objects": "list", "certificates": "wide",
    "tools": None, "host_network": "manual",
    "accept_loss": False, "bump_revision": 1000000000, "address_command": None, "hosts_file": False,
}  # fmt: skip
MEMBER = {"name": "m", "old": "10.0.0.1", "new": "10.0.1.1"}
WORKER = {"name": "w1", "old": "10.0.0.9", "new": "10.0.1.9"}


def write_mapping(tmp_path: Path, **keys: object) -> Path:
    path = tmp_path / "mapping.yaml"
    path.write_text(yaml.safe_dump({"cluster": "a", "change": "b", "members": [MEMBER], **keys}))
    return path


@pytest.mark.parametrize("key", [*KEYS, *KEYS_OF_RESTORE])
def test_a_mapping_key_accepts_its_published_values(key: str, tmp_path: Path) -> None:
    method = {"method": "restore"} if key in KEYS_OF_RESTORE else {}
    for value in (KEYS | KEYS_OF_RESTORE)[key]:
        assert getattr(load_mapping(write_mapping(tmp_path, **(method | {key: value}))), key) == value


def test_the_nested_keys_of_the_mapping(tmp_path: Path) -> None:
    path = write_mapping(
        tmp_path,
        facts="elsewhere",
        contacts={"decides": "Ann", "on_call": "Bob"},
        members=[
            MEMBER | {"old_stays": True, "ssh": "root@m"},
            {"name": "n", "old": "10.0.0.2", "stays": True, "ssh": ["n", "10.0.0.2"]},
        ],
        workers=[{"name": "w1", "calls": "m", "ssh": "root@10.0.0.9"}],
        apiservers=[{"name": "a1", "address": "10.0.0.8", "calls_from": ["10.0.0.7"], "ssh": "a1"}],
    )
    loaded = load_mapping(path)
    assert loaded.facts == tmp_path / "elsewhere"
    assert loaded.contacts == {"decides": "Ann", "on_call": "Bob"}
    members = [(m.stays, m.old_stays, m.ssh) for m in loaded.members]
    assert members == [(False, True, ("root@m",)), (True, False, ("n", "10.0.0.2"))]
    assert [(w.name, w.calls, w.ssh) for w in loaded.workers] == [("w1", "m", ("root@10.0.0.9",))]
    servers = [(str(a.address), a.calls_from, a.ssh) for a in loaded.apiservers or ()]
    assert servers == [("10.0.0.8", (ip_address("10.0.0.7"),), ("a1",))]


def test_the_keys_of_a_whole_cluster(tmp_path: Path) -> None:
    path = write_mapping(
        tmp_path,
        networks=[{"old": "10.0.0.0/24", "new": "10.0.1.0/24", "gateway": "10.0.1.254"}],
        api_address={"old": "10.0.0.5", "new": "10.0.1.5"},
        workers=[WORKER | {"old_stays": True}, {"name": "w2", "old": "10.0.0.8", "stays": True}],
    )
    loaded = load_mapping(path)
    (network,), api, (moving, staying) = loaded.networks, loaded.api_address, loaded.workers
    assert f"{network.old} {network.new} {network.gateway}" == "10.0.0.0/24 10.0.1.0/24 10.0.1.254"
    assert api and f"{api.old} {api.new}" == "10.0.0.5 10.0.1.5"
    assert f"{moving.old} {moving.new}" == "10.0.0.9 10.0.1.9"
    assert moving.old_stays and staying.stays and loaded.moves_cluster


def test_the_earlier_addresses_of_a_recovery(tmp_path: Path) -> None:
    members, workers = [MEMBER | {"earlier": ["10.0.2.1"]}], [WORKER | {"earlier": ["10.0.2.9"]}]
    loaded = load_mapping(write_mapping(tmp_path, method="recover", members=members, workers=workers))
    assert loaded.members[0].earlier == (ip_address("10.0.2.1"),)
    assert loaded.workers[0].earlier == (ip_address("10.0.2.9"),)


def test_the_defaults_of_the_mapping(tmp_path: Path) -> None:
    stays = {"name": "first", "old": "10.0.0.2", "stays": True}
    loaded = load_mapping(write_mapping(tmp_path, members=[stays, MEMBER], workers=[{"name": "w1"}]))
    assert {key: getattr(loaded, key) for key in DEFAULTS} == DEFAULTS
    assert loaded.facts == tmp_path / "facts"
    assert (loaded.members[1].stays, loaded.members[1].old_stays) == (False, False)
    assert loaded.workers[0].calls == "m"
    assert not loaded.moves_cluster


@pytest.mark.parametrize("typo", ["old_stays:true", "w2"])
def test_an_unknown_key_without_a_value_is_refused(typo: str, tmp_path: Path) -> None:
    path = write_mapping(tmp_path, members=[MEMBER | {typo: None}])
    assert run_command(2, "reconnect", path, "-o", tmp_path / "reconnect.sh").codes == ["unknown-key"]


# ------------------------------------------------------------------------------------------------------------- facts

HOST_TXT = """\
collected\t2026-12-01T10:00:00Z
reached\t192.168.100.10
kubelet\tv1.20.2
node-ip\t192.168.100.10
address\t192.168.100.10/24\teth0\tlease
route\tdefault via 192.168.100.1 dev eth0
resolves\t192.168.100.10
network\t192.168.100.10\t/etc/netplan/50.yaml
server\t/etc/kubernetes/admin.conf\thttps://192.168.100.10:6443
virtual\t192.168.100.100\t/etc/keepalived/keepalived.conf
etcd\t3.4.13
space\t9000000\t20000
ca-key\telsewhere
certificate\t/etc/kubernetes/pki/etcd/peer.crt\tIP Address:192.168.100.10
member\tmaster1\thttps://192.168.100.10:2380
caller\t192.168.100.30
some-later-word\tis ignored
"""


def test_host_txt_has_its_lines_and_may_be_missing(example: Path) -> None:
    (example / "facts/master1/host.txt").write_text(HOST_TXT)
    (example / "facts/master2/host.txt").unlink()
    facts = load(example).facts
    host_facts, old = facts["master1"].about, "192.168.100.10"
    assert facts["master2"].about is None
    assert host_facts and host_facts.collected and host_facts.collected.year == 2026
    assert (host_facts.reached, host_facts.resolves, host_facts.kubelet, host_facts.etcd) == (
        old,
        old,
        "1.20.2",
        "3.4.13",
    )
    assert host_facts.node_ips == host_facts.certificate_addresses == (ip_address(old),)
    assert host_facts.addresses == ((ip_interface(f"{old}/24"), True),)
    assert [str(route.gateway) for route in host_facts.default_routes] == ["192.168.100.1"]
    assert (host_facts.free, host_facts.data, host_facts.has_ca_key) == (9000000, 20000, False)
    assert [
        len(entries)
        for entries in (
            host_facts.networks,
            host_facts.servers,
            host_facts.virtual,
            host_facts.members,
            host_facts.callers,
        )
    ] == [1] * 5


# For each kind of line that 0.4.0 has added: lines that end with one of that kind. "|" stands for a tab.
HOSTS_FILE = f"file|hosts|/etc/hosts|{'a' * 64}"
NODE = "checked|nodes\nnode|w1|10.0.0.9|True|worker||linux"
DAEMON_SET = "checked|daemonsets\ndaemonset|net/flannel|app=flannel"
FACT_LINES = (
    "role|worker",
    "node-name|w1",
    "host-name|w1",
    "hostname-override|w1",
    "configured-node-ip|10.0.0.9",
    "kubelet-address|10.0.0.9",
    "cloud-provider|external",
    "cloud-init|network|/etc/netplan/50.yaml",
    "server-tls-bootstrap|true",
    "server-name|api.example|10.0.0.5",
    "cni|flannel",
    "manager|eth0|netplan",
    "program|haproxy|service",
    f"file|kube-vip|/etc/kube-vip.yaml|{'a' * 64}\nkube-vip|10.0.0.5|/etc/kube-vip.yaml",
    HOSTS_FILE,
    f"{HOSTS_FILE}\nline|/etc/hosts|10.0.0.9 w1",
    "refused-file|netplan|/etc/netplan/a b.yaml",
    "checked|nodes",
    "not-checked|api|connection refused",
    NODE,
    f"{NODE}\ntunnel|w1|10.0.0.9",
    DAEMON_SET,
    f"{DAEMON_SET}\nimage|net/flannel|flannel:v0.28.4",
    f"{DAEMON_SET}\nargument|net/flannel|--iface=eth0",
    f"{DAEMON_SET}\nvariable|net/flannel|FLANNELD_IFACE|eth0",
    "checked|kubeadm-config\nendpoint|10.0.0.5:6443",
    "checked|cluster-info\ncluster-info-server|https://10.0.0.5:6443",
    "kube-proxy-runs|true",
    "checked|kube-proxy\nkube-proxy-mode|nftables",
    "checked|kube-proxy\nkube-proxy-server|https://10.0.0.5:6443",
    "checked|kube-proxy\nnode-port-address|10.0.0.0/24",
    "checked|pods\npod-with-node-address|default/agent|w1",
    "checked|pods\nrook-on-host-network|rook-ceph/mon-a|w1",
    "checked|pods\novn-central|kube-system/ovn-central-1|w1",
    "checked|leases\nleases-read|2030-01-02T03:04:05Z\nlease|w1|2030-01-02T03:04:00Z",
    "checked|leases\nlease|w1|2030-01-02T03:04:00Z\nleases-read|2030-01-02T03:04:05Z",
    f"cluster-ca|{'A1' * 32}",
    "ssh-key|ssh-ed25519|AAAA",
    "distribution|K3s",
    "expired|/etc/kubernetes/admin.conf|Jan  2 03:04:05 2020 GMT",
    "stored-member|m|https://10.0.0.1:2380",
    "reconnect|on",
    "reconnect-address|10.0.0.1",
)
FACTS_BY_KIND = {lines.splitlines()[-1].partition("|")[0]: lines.replace("|", "\t") for lines in FACT_LINES}


@pytest.mark.parametrize("kind", FACTS_BY_KIND)
def test_a_line_of_host_txt_is_not_ignored(kind: str) -> None:
    text = FACTS_BY_KIND[kind]
    without_that_line = text.rpartition("\n")[0]
    assert parse_host_facts(text) != parse_host_facts(without_that_line)


def test_the_collect_script_has_each_kind_of_line() -> None:
    assert missing_words(" ".join(FACTS_BY_KIND), code_of("collect.sh")) == []


def test_the_facts_have_their_files(tmp_path: Path) -> None:
    source = unpack("0.3.0", "service", tmp_path)
    (source / "facts/master1/kubelet.service").write_text("[Service]\nExecStart=/usr/bin/kubelet\n")
    facts = load(source).facts["master1"]
    assert facts.unit_files.keys() == {"etcd.service", "etcd.env"} and "kube-apiserver.yaml" in facts.manifests
    assert load(unpack("0.3.0", "finished", tmp_path)).facts["master1"].ca_pem
    assert load(unpack("0.3.0", "external", tmp_path)).apiservers.keys() == {"master1", "master2"}
    assert load(unpack("0.4.0", "moved", tmp_path)).workers.keys() == {"worker1", "worker2"}


def test_collect_prints_a_bash_script() -> None:
    """tests/scripts/collect/test_files.py runs the script and unpacks its archive."""
    script = run_command(0, "collect", "--script").stdout
    result = subprocess.run(["bash", "-n"], input=script, text=True, check=False)
    assert script.startswith("#!/usr/bin/env bash\n") and result.returncode == 0
