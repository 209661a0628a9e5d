"""`report`, `review`, `verify` and `bundle` on a move of the whole cluster."""

from __future__ import annotations

import json
from collections.abc import Callable
from datetime import timedelta
from pathlib import Path

import pytest

from etcd_renumber.artifacts.bundle import open_folder_or_bundle, write_bundle
from etcd_renumber.artifacts.integrity import verify_checksums
from etcd_renumber.artifacts.review import review
from etcd_renumber.model.change import Change
from etcd_renumber.planning.command_values import audited_hosts, rules_of
from etcd_renumber.reports.change_report import audit_change, render_change_report
from tests.support import lib_call
from tests.support.fake_evidence import START, FakeEvidence, append_line, timestamp
from tests.support.topologies import write_scenario
from tests.support.whole_cluster import HAPROXY, KEEPALIVED, VIP, masters, plan_complete_move, plan_move, workers

PLANS: dict[str, Callable[[Path], Change]] = {
    "everything": plan_complete_move,
    "addresses by hand": lambda tmp: plan_complete_move(tmp, host_network="manual", batch_size=2),
    "only workers": lambda tmp: plan_move(tmp, masters(3, moves=False), workers()),
    "only the VIP": lambda tmp: plan_move(
        tmp, masters(3, HAPROXY, KEEPALIVED, moves=False), workers(moves=False), api_address=VIP
    ),
}


@pytest.fixture(scope="module")
def change(tmp_path_factory: pytest.TempPathFactory) -> Change:
    return plan_complete_move(tmp_path_factory.mktemp("plan"))


@pytest.fixture
def fake_evidence(tmp_path: Path, change: Change) -> FakeEvidence:
    return FakeEvidence(write_scenario(lambda _: change, tmp_path))


def codes(fake_evidence: FakeEvidence) -> list[str]:
    return [
        problem.code
        for problem in render_change_report(fake_evidence.scenario.folder)[1]
        if problem.code != "no-commands-journalled"
    ]


def journal_command(fake_evidence: FakeEvidence, host: str, verb: str, phase: str, line: str) -> None:
    data = {"at": timestamp(START + timedelta(hours=3)), "event": "run", "verb": verb, "phase": phase, "step": line}
    append_line(fake_evidence.directory / host / "journal.jsonl", json.dumps({**data, "result": "", "exit": 0}))


def allows(change: Change, host: str, verb: str, phase: str, line: str) -> bool:
    rules = rules_of(change, next(entry for entry in audited_hosts(change) if entry.name == host))
    return rules.allows(verb, phase, line.replace("STATE", change.state_directory), completed=True)


@pytest.mark.parametrize("plan", PLANS)
def test_complete_evidence_has_no_finding(tmp_path: Path, plan: str) -> None:
    evidence = FakeEvidence(write_scenario(PLANS[plan], tmp_path))
    journal_command(evidence, "worker1", "apply", "switch", "systemctl restart kubelet")
    steps = [(line.host, line.phase or line.action) for line in evidence.scenario.change.order]

    assert len(steps) == len(set(steps)), "the audit relies on each host having each phase once"
    assert any(line.batch for line in evidence.scenario.change.order)
    assert codes(evidence) == []
    assert audit_change(evidence.scenario.folder).run.passed


def test_the_report_lists_the_addresses_of_workers_and_of_the_api(fake_evidence: FakeEvidence) -> None:
    page = render_change_report(fake_evidence.scenario.folder)[0]["REPORT.md"]
    assert "| worker2 | 192.168.100.52 | 192.168.110.52 |" in page and "| 192.168.100.5 | 192.168.110.5 |" in page


def test_a_step_must_wait_for_the_slowest_host_of_the_previous_batch(fake_evidence: FakeEvidence) -> None:
    # The first host of the batch ends after the next step has started.
    begun = START + timedelta(minutes=1)
    fake_evidence.edit(
        "master1/journal.jsonl", timestamp(begun + timedelta(seconds=30)), timestamp(begun + timedelta(seconds=310))
    )
    assert codes(fake_evidence) == ["steps-out-of-order"]


def test_a_host_confirms_its_gateway_without_waiting_for_its_batch(tmp_path: Path) -> None:
    evidence = FakeEvidence(write_scenario(lambda tmp: plan_complete_move(tmp, batch_size=2), tmp_path))
    begun = START + timedelta(minutes=evidence.step("worker1", "confirm-gateway"), milliseconds=200)
    # worker1 confirms while worker2 still switches its gateway. worker2 must wait for its own step.
    gateway = START + timedelta(minutes=evidence.step("worker1", "gateway"), seconds=30)
    evidence.edit("worker2/journal.jsonl", timestamp(gateway), timestamp(begun + timedelta(seconds=1)))
    facts = [p.fact for p in render_change_report(evidence.scenario.folder)[1] if p.code == "steps-out-of-order"]
    assert len(facts) == 1 and "confirm-gateway on worker2" in facts[0]


def test_an_address_step_that_was_reversed_is_not_complete(tmp_path: Path) -> None:
    evidence = FakeEvidence(write_scenario(PLANS["addresses by hand"], tmp_path))
    line = next(line for line in evidence.scenario.change.order if line.action == "remove")
    evidence.log_event(line.line, line.host, "remove", START + timedelta(hours=3), "undo-end")
    assert codes(evidence) == ["step-not-completed"]
    evidence.log_event(line.line, line.host, "remove", START + timedelta(hours=4), "end")
    assert codes(evidence) == []


def test_an_unplanned_command_on_a_worker_is_found(fake_evidence: FakeEvidence) -> None:
    journal_command(fake_evidence, "worker2", "undo", "switch", "systemctl restart containerd")
    assert codes(fake_evidence) == ["unexpected-command"]


def test_a_step_that_was_rolled_back_on_a_worker_is_not_complete(fake_evidence: FakeEvidence) -> None:
    fake_evidence.run("worker1", "switch", START + timedelta(hours=3), verb="undo")
    assert codes(fake_evidence) == ["step-not-completed"]


def test_an_allowed_reference_is_reported_with_its_id(fake_evidence: FakeEvidence, tmp_path: Path) -> None:
    result = lib_call.call(tmp_path, "allowed_references=(hosts); blocking_reference hosts 'an entry remains'")
    append_line(fake_evidence.directory / f"{fake_evidence.output('worker1', 'check-references')}.out", result.stdout)
    (problem,) = render_change_report(fake_evidence.scenario.folder)[1]
    assert (problem.code, problem.severity) == ("reference-allowed", "note") and problem.fact.endswith("[hosts]")


def test_an_override_in_a_run_by_hand_is_reported(fake_evidence: FakeEvidence) -> None:
    fake_evidence.run("worker1", "check-references", START + timedelta(hours=3), by_hand=True)
    journal = fake_evidence.directory / "worker1/journal.jsonl"
    journal.write_text("confirmed".join(journal.read_text().rsplit("held", 1)))
    assert codes(fake_evidence) == ["step-confirmed"]


EDITS = {
    "apply": """
        stage_servers new ROOT/kubelet.conf
        stage_kubelet_files 192.168.100.10 192.168.110.10 ROOT/kubelet
        install_staged_files
        stage_node_ip_flag 192.168.100.10 192.168.110.10
        annotate_node "$(flannel_annotation node-public-ip)" 192.168.110.10
    """,
    "undo": """
        stage_servers old ROOT/kubelet.conf
        stage_kubelet_files 192.168.110.10 192.168.100.10 ROOT/kubelet
        install_staged_files
        annotate_node "$(flannel_annotation node-public-ip)" 192.168.100.10
    """,
}
# Prints each edit as `run` would journal it, and changes no file.
RECORD = """
    whole_cluster; api_address 192.168.100.5 192.168.110.5
    systemctl() { :; }; node_api() { :; }; needs_node_ip_flag() { :; }
    stage_output() { echo "RAN $(quote_words "${@:2}") >$(staged_path "$1")"; }
    run() { echo "RAN $(quote_words "$@")"; }
"""


@pytest.mark.parametrize("verb", EDITS)
def test_the_edits_of_the_library_match_the_patterns_in_one_direction_only(
    tmp_path: Path, change: Change, verb: str
) -> None:
    (tmp_path / "kubelet.conf").write_text(f"    server: https://{VIP.old if verb == 'apply' else VIP.new}:8443\n")
    result = lib_call.call(tmp_path, RECORD + EDITS[verb].replace("ROOT", str(tmp_path)), verb=verb)
    lines = [line.removeprefix("RAN ") for line in result.stdout.splitlines() if line.startswith("RAN ")]

    assert (result.returncode, len(lines)) == (0, 4 if verb == "apply" else 3), result.stderr
    assert [line for line in lines if not allows(change, "master1", verb, "switch", line)] == []
    opposite = "undo" if verb == "apply" else "apply"
    assert [line for line in lines if allows(change, "master1", opposite, "switch", line)] == []


def test_the_last_step_of_a_rollback_may_remove_what_switch_has_added(tmp_path: Path, change: Change) -> None:
    code = """
        remember added-node-ip yes; remember flannel-pinned -
        may_hold_vip() { false; }; has_address() { false; }; flannel_value() { echo 192.168.100.10; }
        remove_added_node_ip_flag 192.168.100.10
        flannel_finish 192.168.110.10
    """
    result = lib_call.call(tmp_path, RECORD + code, verb="undo")
    lines = [line.removeprefix("RAN ") for line in result.stdout.splitlines() if line.startswith("RAN ")]
    assert [allows(change, "master1", "undo", "preflight", line) for line in lines] == [True, True], result.stderr


PIN = """node_api PATCH /api/v1/nodes/{}/status '{{"metadata":{{"annotations":{{"{}":"192.168.110.51"}}}}}}'"""
FLANNEL = "flannel.alpha.coreos.com/node-public-ip"
COMMANDS = [
    ("worker1", "switch", PIN.format("worker1", FLANNEL), True),
    ("worker1", "switch", PIN.format("worker2", FLANNEL), False),
    ("worker1", "switch", PIN.format("worker1", "example.com/other"), False),
    ("worker1", "switch", "ip link set flannel.1 type vxlan local 192.168.110.51", True),
    ("worker1", "switch", "ip link set flannel.1 type vxlan local 192.168.110.52", False),
    ("worker1", "switch", "ip link set flannel.1 type vxlan local 192.168.110.51 dev eth1", True),
    ("worker1", "release", "ip route replace 10.0.0.2 via 10.1.0.2 dev eth0 onlink src 192.168.110.51 proto 147", True),
    ("worker1", "finish", "ip route del 10.0.0.2 via 10.1.0.2 dev eth0 src 192.168.110.51 onlink proto 147", True),
    ("worker1", "switch", "node_api DELETE /api/v1/namespaces/kube-system/pods/kube-proxy-x7k2p", False),
    ("worker1", "switch", "node_api DELETE /api/v1/nodes/worker1", False),
    ("worker1", "switch", "kill -TERM 479", True),
    ("master1", "switch", "kill -TERM 479", True),
    ("master1", "move", "install -D -m 0600 /etc/hosts STATE/config/etc/hosts.part", True),
    ("master1", "move", "install -D -m 0600 /etc/shadow STATE/config/etc/shadow.part", False),
    ("master1", "move", "install -D -m 0600 /etc/haproxy/haproxy.cfg STATE/config/etc/hosts.part", False),
    ("master1", "move", "renumbered_hosts_file /etc/hosts new >/etc/.hosts.etcd-renumber", True),
    ("worker1", "finish", "ss -Kt state established dst 192.168.100.5", True),
    ("worker1", "finish", "ss -Kt state established dst 192.168.110.5", False),
    ("worker1", "finish", "bash /root/workers/reconnect.sh off", False),
]


@pytest.mark.parametrize(("host", "phase", "line", "expected"), COMMANDS)
def test_a_command_is_allowed_only_with_the_values_of_its_host(
    change: Change, host: str, phase: str, line: str, expected: bool
) -> None:
    assert allows(change, host, "apply", phase, line) is expected


def test_every_pattern_has_its_values_on_every_host(change: Change) -> None:
    for host in audited_hosts(change):
        rules = rules_of(change, host)
        assert not any(
            rules.allows(verb, phase, "reboot", completed=True) for phase in rules.phases for verb in ("apply", "undo")
        )


@pytest.mark.parametrize("plan", ["everything", "only workers"])
def test_a_bundle_passes_review_and_an_edited_list_of_files_does_not(tmp_path: Path, plan: str) -> None:
    folder = write_scenario(PLANS[plan], tmp_path).folder
    write_bundle(folder, tmp_path / "change.tar.gz")
    with open_folder_or_bundle(tmp_path / "change.tar.gz") as source:
        assert [problem for problem in review(source.folder) if problem.severity != "note"] == []

    append_line(folder / "workers/config-files.txt", f"worker1 netplan {'0' * 64} /etc/shadow")
    assert {problem.code for problem in verify_checksums(folder)} == {"checksum-mismatch"}
    assert "differs-from-plan" in {problem.code for problem in review(folder)}
