"""The change folder, its scripts and the Ansible export keep the names that releases 0.2.0 to 0.4.0 published.

These tests need no root, so they cannot run a phase. The tests on real etcd check what the scripts do with these names.
Names may be added to the lists in this file, but never removed.
"""

from __future__ import annotations

import json
import os
import re
import subprocess
from dataclasses import fields
from itertools import pairwise
from pathlib import Path
from typing import Any

import pytest
import yaml

from etcd_renumber.artifacts.signatures import ALLOWED_SIGNERS, NAMESPACE, SIGNATURES_NEEDED
from etcd_renumber.model import run
from etcd_renumber.model.checksums import sha256
from etcd_renumber.rehearsal.drills import parse_drills
from etcd_renumber.reports.run_report import render_rehearsal_pages
from harness.paths import ROOT
from harness.scenario import Scenario, hosts, make_scenario
from tests.support.lib_call import call
from tests.support.release_archives import LAB_FOLDERS, change_folder, recorded_files, run_command, unpack
from tests.support.script_text import bash_without_comments, code_of, missing_words, without_comment_lines
from tests.support.topologies import files_of

WORKERS, API_SERVERS = "rolling with workers and options", "external API servers"
WHOLE, ADDONS = "whole cluster", "whole cluster with one member and add-ons"
RECOVERY = "recovery of three members and a VIP"


def write_topology(topology: str, directory: Path) -> Path:
    for name, text in files_of(topology).items():
        (directory / name).parent.mkdir(parents=True, exist_ok=True)
        (directory / name).write_text(text, encoding="utf-8")
    return directory


def run_bash(*arguments: object, **environment: str) -> subprocess.CompletedProcess[str]:
    env = os.environ | environment
    return subprocess.run(
        ["bash", *map(str, arguments)], input="", capture_output=True, text=True, env=env, check=False
    )


# ------------------------------------------------------------------------------------------------------------- files

FILES = {
    "rolling": (
        "RUNBOOK.md RUNBOOK.html change.json run.sh reconnect.sh SHA256SUMS hosts/diff.txt hosts/master1/runbook.sh "
        "hosts/master1/check.sh hosts/master1/reconnect.sh hosts/master1/manifests/etcd.yaml "
        "hosts/master1/manifests.diff hosts/master1/SHA256SUMS"
    ),
    WORKERS: "workers/runbook.sh workers/SHA256SUMS",
    API_SERVERS: (
        "apiservers/runbook.sh apiservers/SHA256SUMS apiservers/master1/kube-apiserver.reviewed.yaml "
        "apiservers/master1/kube-apiserver.widened.yaml apiservers/master1/kube-apiserver.switched.yaml "
        "apiservers/master1/manifests.diff"
    ),
}


@pytest.mark.parametrize("topology", FILES)
def test_a_change_folder_has_its_files(topology: str) -> None:
    assert set(FILES[topology].split()) - files_of(topology).keys() == set()


def test_a_secret_is_masked_and_the_masked_manifest_is_accepted_as_a_fact(tmp_path: Path) -> None:
    source = unpack("0.4.0", "moved", tmp_path)
    run_command(0, "render", source, "-o", tmp_path / "out")
    masked = (tmp_path / "out/prod/hosts/master1/masked/kube-apiserver.yaml").read_text()
    manifest = source / "facts/master1/manifests/kube-apiserver.yaml"
    assert "SECRET_STAYS_ON_HOST" in masked
    assert masked == manifest.read_text().replace("made-up", "SECRET_STAYS_ON_HOST")

    manifest.write_text(masked)
    rendered = json.loads((tmp_path / "out/prod/change.json").read_text(encoding="utf-8"))
    assert json.loads(run_command(0, "plan", source, "--json").stdout)["change"]["members"] == rendered["members"]


def test_signatures_keep_their_namespace_and_their_lists() -> None:
    paths = "/etc/etcd-renumber/allowed_signers /etc/etcd-renumber/signatures_needed"
    assert f"{NAMESPACE} {ALLOWED_SIGNERS} {SIGNATURES_NEEDED}" == f"etcd-renumber {paths}"
    assert missing_words(paths, code_of("run.sh")) == []


@pytest.mark.parametrize("version", ["0.3.0", "0.4.0"])
def test_a_rehearsal_keeps_its_files_and_the_keys_of_run_json(version: str) -> None:
    text = recorded_files(version)["finished/out/test/rehearsal/run.json"][0].decode()
    assert (run.FOLDER, run.FILE, run.FORMAT) == ("rehearsal", "run.json", 1)
    assert json.loads(text).keys() <= {field.name for field in fields(run.Run)}
    assert {"REPORT.md", "REPORT.html", "COMMANDS.md"} <= render_rehearsal_pages(run.from_json(text)).keys()


def test_rehearse_takes_both_kinds_of_failure(three_members: Scenario) -> None:
    no_drills = parse_drills([], three_members.change)
    assert (
        parse_drills(["master1:move:2"], three_members.change)
        != no_drills
        != parse_drills(["master3:down"], three_members.change)
    )


def key_paths(data: Any, prefix: str = "") -> set[str]:
    """Return the dotted path of every key. The items of a list share one path."""
    if isinstance(data, list):
        return {path for item in data for path in key_paths(item, prefix)}
    if isinstance(data, dict):
        return {path for key, value in data.items() for path in (prefix + key, *key_paths(value, f"{prefix}{key}."))}
    return set()


@pytest.mark.parametrize("case", ["options", "external", "service"])
def test_change_json_has_every_key_that_it_had(case: str, tmp_path: Path) -> None:
    source = unpack("0.3.0", case, tmp_path)
    released = json.loads((source / "out/test/change.json").read_text(encoding="utf-8"))
    current = json.loads(run_command(0, "plan", source, "--json").stdout)["change"]
    assert current["format"] == 1
    assert key_paths(released) - key_paths(current) == set()


@pytest.mark.parametrize(("version", "case"), [("0.4.0", "whole-cluster"), *LAB_FOLDERS])
def test_change_json_keeps_the_nodes_and_the_keys_of_the_order(version: str, case: str, tmp_path: Path) -> None:
    folder = change_folder(version, case, tmp_path)
    released = json.loads((folder / "change.json").read_text(encoding="utf-8"))
    current = json.loads(run_command(0, "plan", folder.parents[1], "--json").stdout)["change"]
    assert current["format"] == 1
    assert released["mapping"].items() <= current["mapping"].items()
    assert key_paths(released["order"]) <= key_paths(current["order"])
    for key in ("name", "node_name", "old", "new"):
        assert [node[key] for node in current["nodes"]] == [node[key] for node in released["nodes"]]


def test_the_digest_names_the_state_directory(three_members: Scenario) -> None:
    digest = sha256((three_members.folder / "change.json").read_bytes())[:12]
    result = run_bash(
        "-c", """trap 'echo "$STATE"' EXIT; cd "$0"; source runbook.sh phases""", three_members.host_folder("master1")
    )
    assert result.stdout.splitlines()[-1] == f"/var/lib/etcd-renumber/test/CHG-1-{digest}"


# ------------------------------------------------------------------------------------------------------------ phases

# A topology, one of its hosts, and the phases and address changes that this host keeps, in their order.
STEPS = [
    ("rolling", "master1", "preflight prepare add move remove release finish"),
    ("one address at a time", "master1", "preflight prepare leave replace move finish"),
    (WORKERS, "master1", "preflight prepare move cluster release narrow"),
    (WORKERS, "worker1", "preflight move"),
    (API_SERVERS, "master1", "preflight widen switch"),
    ("bridge", "master1", "reconnect preflight prepare move release finish"),
    ("restore", "master1", "preflight prepare quiesce replace restore reopen"),
]


@pytest.mark.parametrize(("topology", "host", "kept"), STEPS)
def test_a_host_has_its_steps(topology: str, host: str, kept: str) -> None:
    order = json.loads(files_of(topology)["change.json"])["order"]
    steps = iter(step["phase"] or step["action"] for step in order if step["host"] == host)
    assert [name for name in kept.split() if name not in steps] == []


# The phases that 0.4.0 has added, by a topology that has them. Their order is not promised.
PHASES = {
    "bridge": "check-nodes check-balancers check-references check-network check-cleanup",
    "whole cluster by hand": "check-configmaps",
    "only one member": "switch-vrrp",
    ADDONS: (
        "widen-addons add-address open-node-ports open-endpoint test-paths switch approve-certificates gateway "
        "confirm-gateway close-endpoint remove-address restore-addons verify-cluster"
    ),
    RECOVERY: "preflight repair redirect register cluster switch finish verify-cluster",
    "recovery of one member and workers": "approve-certificates",
}


@pytest.mark.parametrize("topology", PHASES)
def test_the_phases_keep_their_names(topology: str) -> None:
    order = json.loads(files_of(topology)["change.json"])["order"]
    assert set(PHASES[topology].split()) - {step["phase"] for step in order} == set()


def test_bridge_keeps_the_other_names_of_its_phases(tmp_path: Path) -> None:
    host = make_scenario(tmp_path, hosts(3), method="bridge").host_folder("master1")
    code = """trap 'for name in readdress settle unbridge; do select_phase $name; echo $PHASE; done' EXIT"""
    result = run_bash("-c", f'{code}; cd "$0"; source runbook.sh phases', host)
    assert result.stdout.split()[-3:] == ["reconnect", "move", "release"]


# ----------------------------------------------------------------------------------------------------------- scripts

VERBS = "status plan apply verify undo phases --without --confirm"
HELP = [
    ("rolling", "hosts/master1/runbook.sh", f"{VERBS} --accept-outage 0 1 2 3 4 5"),
    ("restore", "hosts/master1/runbook.sh", f"{VERBS} SHA256 older 0 1 2 3 4 5"),
    (WORKERS, "workers/runbook.sh", f"{VERBS} 0 1 2 3 4 5"),
    (API_SERVERS, "apiservers/runbook.sh", f"{VERBS} 0 1 2 3 4 5"),
    (WHOLE, "workers/runbook.sh", f"{VERBS} --allow-reference 0 1 2 3 4 5"),
    (RECOVERY, "hosts/master1/runbook.sh", f"{VERBS} --allow-reference 0 1 2 3 4 5"),
    (WHOLE, "run.sh", "undo --to --confirm --allow-reference --local --known-hosts"),
    ("rolling", "hosts/master1/check.sh", "addresses ticket 0 2 4"),
    ("rolling", "reconnect.sh", "status on off 0 1 2 3"),
    (
        "restore",
        "run.sh",
        "apply status collect --from --to --only --yes --wait --without --accept-outage --snapshot "
        "ETCD_RENUMBER_SSH 0 1 2 3 4 5 255",
    ),
]


@pytest.mark.parametrize(("topology", "script", "expected_words"), HELP, ids=[f"{case[0]}: {case[1]}" for case in HELP])
def test_a_script_has_its_verbs_options_and_statuses(
    topology: str, script: str, expected_words: str, tmp_path: Path
) -> None:
    path = write_topology(topology, tmp_path) / script
    result = run_bash(path, "--help")
    assert result.returncode == 0 and missing_words(expected_words, result.stdout) == []
    assert run_bash(path, "no-such-verb", "and", "more").returncode == 2


@pytest.mark.parametrize(
    ("script", "arguments"),
    [
        ("hosts/master1/runbook.sh", "phases --confirm --allow-reference node:worker3 --allow-reference hosts"),
        ("run.sh", "undo --to 3 --confirm 1 --confirm check-balancers --allow-reference pod:default/web"),
        ("run.sh", "status --local master1 --known-hosts known_hosts"),
    ],
)
def test_a_script_accepts_the_options_of_a_whole_cluster(
    script: str, arguments: str, tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    """Options are checked from left to right, so --help ends the script before it does anything."""
    monkeypatch.chdir(write_topology(WHOLE, tmp_path))
    Path("known_hosts").touch()
    assert run_bash(script, *arguments.split(), "--help", ETCD_RENUMBER_SSH="false").returncode == 0
    assert run_bash(script, *arguments.split(), "--unknown", "--help", ETCD_RENUMBER_SSH="false").returncode == 2


def test_phases_lists_the_phases_of_change_json(three_members: Scenario) -> None:
    phases = run_bash(three_members.host_folder("master1") / "runbook.sh", "phases").stdout.split()
    assert phases == list(dict.fromkeys(s.phase for s in three_members.change.order if s.host == "master1" and s.phase))


@pytest.mark.parametrize(
    "arguments", ["", "status", "plan", "plan move", "verify", "verify move", "undo move", "apply restore SHA256 older"]
)
def test_a_runbook_accepts_its_arguments(arguments: str, tmp_path: Path) -> None:
    assert call(tmp_path, f"check_usage {arguments}", verb=(arguments or "status").split()[0]).returncode == 0


@pytest.mark.parametrize(("signal", "status"), [("HUP", 129), ("INT", 130), ("TERM", 143)])
def test_a_signal_sets_the_exit_status(signal: str, status: int, tmp_path: Path) -> None:
    assert call(tmp_path, f"kill -{signal} $$").returncode == status


def test_the_journal_has_its_events_and_keys(tmp_path: Path) -> None:
    call(tmp_path, "run true")
    entries = [json.loads(line) for line in (tmp_path / "state/journal.jsonl").read_text().splitlines()]
    assert [entry["event"] for entry in entries] == ["begin", "run", "end"]
    assert all({"at", "verb", "phase", "step", "result", "exit", "ms"} <= entry.keys() for entry in entries)
    assert (tmp_path / "state/lock").exists()


def test_quiesce_prints_its_snapshot_line(tmp_path: Path) -> None:
    database = tmp_path / "member/snap/db"
    code = f"DATA_DIR={tmp_path}\nrevision_of() {{ cat $1 2>/dev/null || true; }}\nprint_database_line"
    assert call(tmp_path, code).stdout == "snapshot master1 none\n"
    database.parent.mkdir(parents=True)
    database.write_text("7")
    assert call(tmp_path, code).stdout == f"snapshot master1 revision=7 sha256={sha256(b'7')} file={database}\n"


def test_the_ticket_block_keeps_its_format(tmp_path: Path) -> None:
    code = """CLUSTER=a CHANGE=b DIGEST=c
checksum_of() { echo d; }
echo 'cluster 1' >"$STATE/before.txt"
print_member_list() { echo 'cluster 2'; }
show_ticket"""
    assert call(tmp_path, code).stdout.splitlines() == [
        "----- etcd-renumber a b, master1 -----",
        "digest c, this folder sha256 d",
        "before: cluster 1",
        "after:  cluster 2",
        "----- end -----",
    ]


def test_run_sh_calls_the_ssh_of_the_environment_and_exits_with_255(tmp_path: Path) -> None:
    fake_ssh = tmp_path / "ssh.sh"
    fake_ssh.write_text(f'echo "$# $1 $2" >>{tmp_path}/calls\nexit 255\n')
    folder = write_topology("one member", tmp_path / "folder")
    result = run_bash(folder / "run.sh", "status", "--wait", "1", ETCD_RENUMBER_SSH=f"bash {fake_ssh} word")
    assert result.returncode == 255
    assert "3 word 192.168.100.10" in (tmp_path / "calls").read_text().splitlines()


def test_reconnect_sh_keeps_the_list_that_operators_edit() -> None:
    assert "MEMBERS=(\n  'master1 192.168.100.10 192.168.110.10'\n" in files_of("rolling")["reconnect.sh"]


# Names that appear only on a running host, by the script that must contain them.
NAMES_ON_HOSTS = {
    "runbook.sh": (
        "$STATE/backup $STATE/before.txt $STATE/before.db $STATE/snapshot.db $STATE/configmaps $STATE/reissue "
        "=147 .etcd-renumber-%s $STATE/config $STATE/etcd-data .rollback etcd_renumber_peers etcd-renumber-rollback-%s "
        "/etc/etcd-renumber/openssl.cnf /usr/local/libexec/etcd-renumber SECRET_STAYS_ON_HOST"
    ),
    "reconnect.sh": "NAT_NAME=etcd_renumber ROUTE_PROTOCOL=148 open closed waiting silent",
    "run.sh": (
        "$STATE/folder $STATE/output $EVIDENCE/run.jsonl journal.jsonl before.txt run.out run.err run.exit run.run "
        '"at" "event" "line" "host" "what" "exit" "by" begin end passed confirmed undo-$event'
    ),
}


@pytest.mark.parametrize("script", NAMES_ON_HOSTS)
def test_the_scripts_keep_their_names_on_the_hosts(script: str) -> None:
    assert missing_words(NAMES_ON_HOSTS[script], code_of(script)) == []


def test_a_name_in_a_comment_does_not_count() -> None:
    script = """# above
echo "$# # quoted" kept # beside
awk '
  # embedded
  { print }'
"""
    missing = missing_words("above quoted kept beside embedded", bash_without_comments(script))
    assert missing == ["above", "beside", "embedded"]


def test_references_keep_their_ids() -> None:
    """An ID is the first argument of a call, and a message follows it."""
    # Matches `report hosts "..."` and `report "pod:$name" "..."`.
    call_with_id = r"""\w (?:([a-z-]+)|"([a-z-]+:)\$[^"]*") ["']"""
    found = {plain or prefix for plain, prefix in re.findall(call_with_id, code_of("runbook.sh"))}
    promised = (
        "kubeconfig: configmap: connection: hosts balancer: vip-client: node node: pod: network-plugin default-route "
        "route: routing-rule network:"
    )
    assert set(promised.split()) - found == set()


@pytest.mark.parametrize(("first", "second"), list(pairwise([5, 1, 4, 2, 255, 3])))
def test_a_batch_ranks_the_exit_statuses(first: int, second: int) -> None:
    function = re.search(r"(?ms)^is_more_serious\(\) \{$.*?^\}$", files_of(WHOLE)["run.sh"])
    assert function
    assert run_bash("-c", f"{function[0]}; is_more_serious {first} {second}").returncode == 0
    assert run_bash("-c", f"{function[0]}; is_more_serious {second} {first}").returncode == 1


def test_a_restore_keeps_its_directory_of_stopped_manifests() -> None:
    assert "stopped_manifests /etc/kubernetes/manifests.stopped\n" in files_of("restore")["hosts/master1/runbook.sh"]


def test_address_command_gets_its_arguments_without_a_shell() -> None:
    code = """source "$0"
declare -A OLD_ADDRESS=([m]=10.0.0.1) NEW_ADDRESS=([m]=10.0.1.1)
ADDRESS_COMMAND='printf <%s> $HOME'
print_for() { :; }
print_stream_for() { cat; }
run_address_command m add"""
    assert run_bash("-c", code, ROOT / "templates/run_sh/addresses.sh").stdout == "<$HOME><m><add><10.0.0.1><10.0.1.1>"


# ----------------------------------------------------------------------------------------------------------- Ansible

PLAYBOOK_NAMES = {
    "clusters.yml": "jump_host waves run_options --check --limit ~/etcd-renumber fetched run.log progress.log",
    "hosts.yml": "cluster from_line to_line address_tasks --check",
    "tasks/address.yml": "address_tasks node line.what old new",
}
PLAYBOOK_VARIABLES = {
    "clusters.yml": "waves run_options confirm",
    "hosts.yml": "from_line to_line confirm allow_reference",
}


def test_the_export_keeps_its_files_groups_and_variables(three_members: Scenario, tmp_path: Path) -> None:
    user_files = [tmp_path / "group_vars/clusters.yml", tmp_path / "host_vars/test.yml"]
    run_command(0, "export", "ansible", three_members.folder, "-o", tmp_path)
    for path in user_files:
        path.parent.mkdir()
        path.write_text("jump_host: mine\n")
    run_command(0, "export", "ansible", three_members.folder, "-o", tmp_path)
    assert [path.read_text() for path in user_files] == ["jump_host: mine\n"] * 2
    assert all((tmp_path / name).is_file() for name in ("changes/test.tar.gz", "changes/test.yml", "SHA256SUMS"))

    inventory = yaml.safe_load((tmp_path / "inventory.yml").read_text())
    assert list(inventory["clusters"]["hosts"]) == ["test"] and "master1@test" in inventory["nodes"]["hosts"]
    assert inventory["clusters"]["vars"]["jump_host"] == "localhost"
    for name, expected_words in PLAYBOOK_NAMES.items():
        assert missing_words(expected_words, (tmp_path / name).read_text()) == []
    for name, variables in PLAYBOOK_VARIABLES.items():
        assert missing_words(variables, without_comment_lines((tmp_path / name).read_text())) == []
    assert "waves | default([1, 5])" in (tmp_path / "clusters.yml").read_text()
    assert '"ansible-core>=2.16"' in (ROOT / "pyproject.toml").read_text(encoding="utf-8")
