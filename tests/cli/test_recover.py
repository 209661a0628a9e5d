"""`etcd-renumber recover` from its options to its exit status. Facts come from a model, and run.sh is not started."""

from __future__ import annotations

import base64
import os
import subprocess
from dataclasses import replace
from ipaddress import ip_address
from pathlib import Path

import pytest
from typer.testing import CliRunner

from etcd_renumber.cli import recover_messages, recover_questions
from etcd_renumber.cli.main import app
from etcd_renumber.model.problem import Refused
from etcd_renumber.recovery import survey
from etcd_renumber.recovery.hosts import MissingNode
from tests.support.cluster_facts import NODES, VIP, moved
from tests.support.fake_recovery import CA, MASTER, NEW, OLD, FakeEnvironment, fake_environment, workers_cut_off
from tests.support.moved_cluster import WITH_VIP, MovedCluster, recovered


@pytest.fixture
def environment(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> FakeEnvironment:
    return fake_environment(tmp_path, monkeypatch)


@pytest.fixture
def terminal(monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr(recover_questions, "has_terminal", lambda: True)


def test_a_healthy_cluster_is_not_changed(environment: FakeEnvironment) -> None:
    environment.states = [recovered()]
    assert (environment.recover(MASTER), environment.runs, environment.folders) == (0, [], [])


def test_the_workers_are_found_once_the_api_is_back(environment: FakeEnvironment) -> None:
    environment.states = [MovedCluster(), workers_cut_off("worker1", "worker2"), recovered()]
    all_nodes = ["master1", "worker1", "worker2"]
    assert environment.recover("--yes") == 0
    assert environment.runs == [
        (["master1"], "repair"),
        (all_nodes, "repair"),
        (["master1"], "check"),
        (all_nodes, "check"),
    ]
    # Only the last recovery can check whether a worker has an old address of the control plane.
    assert ["--allow-reference" in command for command in environment.commands] == [False, False, True] + [False] * 3


def test_the_other_members_are_found_in_etcds_data(environment: FakeEnvironment) -> None:
    environment.states = [WITH_VIP]
    assert environment.recover(MASTER, "--render-only") == 0
    assert (environment.folders[0] / "hosts/master3").is_dir() and environment.runs == []


def test_a_missing_ca_key_is_announced_before_anything_runs(environment: FakeEnvironment) -> None:
    environment.states = [MovedCluster(extra_facts={"master1": ("ca-key | elsewhere",)})]
    assert environment.recover(MASTER, "--render-only") == 0
    assert "[ca-key-not-on-host]" in environment.output


def test_recover_writes_a_regular_change_folder(environment: FakeEnvironment) -> None:
    environment.states = [WITH_VIP]
    assert environment.recover(*(f"--host=admin@{moved(old)}" for old in NODES.values()), "--render-only") == 0
    folder = environment.folders[0]
    fleet = str(environment.directory / "fleet")
    for arguments in (["review", folder], ["plan", folder.parents[1]], ["export", "ansible", folder, "-o", fleet]):
        assert CliRunner().invoke(app, list(map(str, arguments))).exit_code == 0, arguments
    refused = CliRunner().invoke(app, ["rehearse", str(folder)]).exception
    assert isinstance(refused, Refused) and refused.problems[0].code == "recovery-not-rehearsed"


def test_nothing_runs_without_consent(environment: FakeEnvironment) -> None:
    environment.states = [MovedCluster(("master1",))]
    assert (environment.recover(), environment.runs, len(environment.folders)) == (1, [], 1)


@pytest.mark.usefixtures("terminal")
def test_the_user_chooses_an_address_and_names_a_worker(environment: FakeEnvironment) -> None:
    other_network = {"worker1": "10.9.9.9"}
    down = MovedCluster(present=other_network, extra_facts={"master1": ("address | 10.0.0.5/24 | eth1 | stays",)})
    final = recovered(present=other_network)
    environment.states = [
        down,
        replace(workers_cut_off("worker1"), present=other_network),
        replace(final, configured=final.configured | other_network),
    ]
    assert environment.recover(MASTER, answers=f"10.0.0.6\n{NEW}\ny\n10.9.9.9\ny\n") == 0
    assert "new: 10.9.9.9" in (environment.folders[1].parents[1] / "mapping.yaml").read_text()


def test_several_addresses_need_the_option_without_a_terminal(environment: FakeEnvironment) -> None:
    environment.states = [
        MovedCluster(("master1",), extra_facts={"master1": ("address | 10.0.0.5/24 | eth1 | stays",)})
    ]
    assert environment.recover("--yes") == {"several-addresses"}
    assert environment.recover("--render-only", "--address=10.0.0.5") == 0
    assert "10.0.0.5" in (environment.folders[0] / "hosts/master1/manifests/etcd.yaml").read_text()


def test_a_worker_without_ssh_gets_commands_and_the_cluster_is_not_recovered(environment: FakeEnvironment) -> None:
    environment.states = [MovedCluster(), workers_cut_off("worker2")]
    environment.without_ssh = (moved(NODES["worker2"]),)
    assert environment.recover("--yes") == 1
    assert "[node-not-recovered]" in environment.output and [action for _, action in environment.runs] == ["repair"]

    file = environment.directory / "files"
    file.write_text(f"server: https://{OLD}:6443\n--node-ip={NODES['worker2']}\n{OLD}0 other\n")
    *commands, _ = (line for line in environment.output.splitlines() if line.startswith("    "))
    fakes = f'ip() {{ echo "$4 dev eth0 src 10.9.9.9 uid 0"; }}; sudo() {{ "${{@:1:3}}" {file}; }}'
    subprocess.run(["bash", "-ec", "\n".join([fakes, *commands])], check=True)
    assert file.read_text() == f"server: https://{NEW}:6443\n--node-ip=10.9.9.9\n{OLD}0 other\n"

    environment.states = [recovered()]
    assert environment.recover("--yes") == 0
    assert [action for _, action in environment.runs] == ["repair", "repair", "check"] and len(environment.folders) == 1


def test_a_failed_recovery_is_resumed_and_a_finished_one_is_not(environment: FakeEnvironment) -> None:
    environment.states, environment.statuses = [MovedCluster(("master1",)), recovered(("master1",))], [5]
    assert [environment.recover("--yes") for _ in range(3)] == [1, 0, 0]
    assert [action for _, action in environment.runs] == ["repair", "repair", "check"] and len(environment.folders) == 1


def test_an_unfinished_recovery_is_dropped_after_another_address_change(environment: FakeEnvironment) -> None:
    environment.states, environment.statuses = [MovedCluster(("master1",))], [5]
    assert environment.recover("--yes") == 1
    later_addresses = {"master1": "192.168.120.10"}
    environment.states = [
        MovedCluster(("master1",), later_addresses),
        MovedCluster(("master1",), later_addresses, later_addresses, is_up=True),
    ]
    assert environment.recover("--yes") == 0
    assert [action for _, action in environment.runs] == ["repair", "repair", "check"] and len(environment.folders) == 2


def test_a_failed_final_check_is_not_a_recovery(environment: FakeEnvironment) -> None:
    environment.states, environment.statuses = [MovedCluster(("master1",)), recovered(("master1",))], [0, 3]
    assert environment.recover("--yes") == 1


@pytest.mark.parametrize(
    ("node", "line", "code"),
    [
        ("master1", "expired | /etc/kubernetes/admin.conf | Jan  2 03:04:05 2020 GMT", "certificate-expired"),
        ("worker1", "expired | /etc/kubernetes/kubelet.conf | Jan  2 03:04:05 2020 GMT", "kubelet-certificate-expired"),
        ("master1", "expired | /etc/kubernetes/pki/ca.crt | Jan  2 03:04:05 2020 GMT", "ca-expired"),
        ("master1", "host-name | copy7", "host-name-changed"),
        ("worker1", "cluster-ca | B2", "host-of-other-cluster"),
        ("worker1", "node-name | master1", "node-on-two-hosts"),
        ("worker1", "role | etcd", "recovery-with-external-etcd"),
        ("master1", "cluster-ca | ", "not-a-node"),
        *(("master1", f"distribution | {name}", "unsupported-distribution") for name in survey.VENDOR_PROCEDURES),
    ],
)
def test_other_causes_are_named_and_nothing_is_written(
    environment: FakeEnvironment, node: str, line: str, code: str
) -> None:
    environment.states = [MovedCluster(extra_facts={node: (line,)})]
    assert environment.recover("--yes", MASTER, f"--host=admin@{moved(NODES['worker1'])}") == {code}
    assert list(environment.directory.iterdir()) == []


def test_a_host_name_override_keeps_the_nodes_name(environment: FakeEnvironment) -> None:
    environment.states = [recovered(extra_facts={"master1": ("host-name | copy7", "hostname-override | master1")})]
    assert environment.recover(MASTER) == 0


def test_only_this_clusters_entry_in_the_users_kubeconfig_changes(environment: FakeEnvironment) -> None:
    path = environment.directory / ".kube/config"
    path.parent.mkdir()
    entry = (
        "- name: {}\r\n  cluster:\r\n    certificate-authority-data: {}\r\n    server: 'https://{}:6443' # größer\r\n"
    )
    own_ca, other_ca = base64.b64encode(CA.encode()).decode(), base64.b64encode(b"another CA").decode()
    before = "clusters:\r\n" + entry.format("other", other_ca, OLD) + entry.format("ours", own_ca, OLD)
    path.write_bytes(before.encode())
    path.chmod(0o640)
    environment.states = [MovedCluster(("master1",)), recovered(("master1",))]

    assert environment.recover("--yes") == 0

    assert path.read_bytes().decode() == "clusters:\r\n" + entry.format("other", other_ca, OLD) + entry.format(
        "ours", own_ca, NEW
    )
    (backup,) = path.parent.glob("config.before-*")
    assert backup.read_bytes().decode() == before
    assert {file.stat().st_mode & 0o777 for file in path.parent.iterdir()} == {0o640}


THREE_MEMBERS = ("master1", "master2", "master3")


def mapping_text(environment: FakeEnvironment) -> str:
    return (environment.folders[-1].parents[1] / "mapping.yaml").read_text()


def test_a_clone_does_not_take_the_nodes_of_its_running_original(
    environment: FakeEnvironment, monkeypatch: pytest.MonkeyPatch
) -> None:
    environment.states = [MovedCluster(THREE_MEMBERS, present={name: NODES[name] for name in THREE_MEMBERS[1:]})]
    assert environment.recover(MASTER, "--render-only") == 0

    original = MovedCluster(THREE_MEMBERS, present=dict(NODES))
    monkeypatch.setattr(
        survey,
        "collect_at_new_address",
        lambda to, *_, **__: original.at(to) if to.endswith(OLD) else environment.collect(to),
    )
    assert environment.recover(MASTER, "--render-only") == {"node-on-two-hosts"}

    # A complete clone takes no node, but shares the original's volumes.
    environment.states = [MovedCluster(THREE_MEMBERS)]
    assert environment.recover(MASTER, "--render-only") == 0 and "[original-still-runs]" in environment.output


def test_a_wrong_host_does_not_select_this_machines_cluster(environment: FakeEnvironment) -> None:
    (environment.directory / "kubelet.conf").touch()
    environment.states = [recovered()]
    assert environment.recover("--yes", "--host=admin@192.0.2.99") == {"ssh-failed"}


def test_the_vip_follows_the_chosen_addresses_unless_an_option_overrides_it(environment: FakeEnvironment) -> None:
    second_addresses = {name: (f"address | 10.0.0.{5 + n}/24 | eth1 | stays",) for n, name in enumerate(THREE_MEMBERS)}
    environment.states, environment.statuses = [replace(WITH_VIP, extra_facts=second_addresses)], [3, 3]
    arguments = ["--yes", MASTER, *(f"--address={moved(NODES[name])}" for name in THREE_MEMBERS)]
    assert environment.recover(*arguments) == 1
    assert f"new: {moved(VIP)}" in mapping_text(environment)
    assert environment.recover(*arguments, "--api-address=192.168.110.77") == 1
    assert "new: 192.168.110.77" in mapping_text(environment) and len(environment.runs) == 2


def test_a_recovery_is_continued_without_a_worker_that_has_died(environment: FakeEnvironment) -> None:
    environment.states, environment.statuses = [MovedCluster()], [1, 1, 1]
    assert environment.recover("--yes", MASTER, f"--host=admin@{moved(NODES['worker1'])}") == 1
    assert environment.recover("--yes", MASTER) == 1
    environment.without_ssh = (moved(NODES["worker1"]),)
    assert environment.recover("--yes", MASTER) == 1
    assert ["--without worker1" in " ".join(command) for command in environment.commands] == [False, False, True]


def test_a_recovery_is_continued_under_sudo(environment: FakeEnvironment, monkeypatch: pytest.MonkeyPatch) -> None:
    environment.states, environment.statuses = [MovedCluster(("master1",)), recovered(("master1",))], [5]
    assert environment.recover("--yes") == 1
    owner = os.geteuid() or 1234
    os.chown(environment.folders[0].parents[1], owner, -1)
    monkeypatch.setattr(os, "geteuid", lambda: 0)
    monkeypatch.setenv("SUDO_UID", str(owner))
    assert (environment.recover("--yes"), len(environment.folders)) == (0, 1)


def test_a_routed_vip_that_works_stays(environment: FakeEnvironment) -> None:
    environment.states = [recovered(THREE_MEMBERS, vip="192.168.200.77")]
    assert (environment.recover(MASTER), environment.folders) == (0, [])


def test_a_public_endpoint_is_not_the_new_vip(environment: FakeEnvironment) -> None:
    public = {"master1": ("server | /etc/kubernetes/public.conf | https://203.0.113.7:6443",)}
    environment.states = [replace(WITH_VIP, extra_facts=public)]
    assert environment.recover(MASTER, "--render-only") == 0
    assert f"new: {moved(VIP)}" in mapping_text(environment)


def test_a_public_address_of_a_member_is_not_a_former_one(environment: FakeEnvironment) -> None:
    def edit(node: str, path: str, text: str) -> str:
        text = text.replace("IP Address:127.0.0.1", "IP Address:127.0.0.1, IP Address:203.0.113.7")
        return text.replace(f"{NEW} master1", "203.0.113.7 master1")

    environment.states = [recovered(edit=edit)]
    assert (environment.recover(MASTER), environment.folders) == (0, [])


def test_members_that_are_not_named_like_their_nodes_count_once(environment: FakeEnvironment) -> None:
    def edit(node: str, path: str, text: str) -> str:
        for name in THREE_MEMBERS:
            text = text.replace(f"member\t{name}", f"member\tetcd-{name}").replace(f"name={name}", f"name=etcd-{name}")
        return text

    environment.states = [recovered(THREE_MEMBERS, edit=edit)]
    assert [host.name for host in survey.survey_cluster([f"admin@{NEW}"])[0].hosts] == [
        f"etcd-{name}" for name in THREE_MEMBERS
    ]
    environment.without_ssh = tuple(moved(NODES[name]) for name in THREE_MEMBERS[1:])
    assert environment.recover(MASTER) == 0


def test_a_moved_worker_that_still_reaches_the_api_is_found(environment: FakeEnvironment) -> None:
    """Its kubelet follows a name in DNS, and renews its Lease although its Node has the old address."""
    stale_worker = replace(recovered(), configured={name: moved(NODES[name]) for name in NODES if name != "worker1"})
    environment.states = [MovedCluster(), stale_worker, recovered()]
    assert environment.recover(MASTER, "--yes") == 0
    assert "worker1" in environment.runs[1][0]


def test_a_kubelet_is_not_moved_into_etcds_network(environment: FakeEnvironment) -> None:
    lines = ("configured-node-ip | 10.0.0.5", "address | 10.0.0.9/24 | eth1 | stays")
    environment.states = [recovered(("master1",), extra_facts={"master1": lines})]
    assert environment.recover(MASTER) == {"kubelet-in-other-network"}


def test_an_expired_worker_does_not_block_the_other_one(environment: FakeEnvironment) -> None:
    expired = {"worker2": ("expired | /etc/kubernetes/kubelet.conf | Jan  2 03:04:05 2020 GMT",)}
    later = [workers_cut_off("worker1", "worker2"), workers_cut_off("worker2")]
    environment.states = [MovedCluster(), *(replace(state, extra_facts=expired) for state in later)]
    assert environment.recover("--yes") == 1
    assert environment.runs == [(["master1"], "repair"), (["master1", "worker1"], "repair")]
    assert "[kubelet-certificate-expired]" in environment.output and "[node-not-recovered]" not in environment.output


def test_a_connected_node_that_is_not_ready_is_not_healthy(environment: FakeEnvironment) -> None:
    address = moved(NODES["worker2"])
    environment.states = [
        recovered(edit=lambda node, path, text: text.replace(f"{address}\tTrue", f"{address}\tFalse"))
    ]
    environment.without_ssh = (address,)
    assert environment.recover(MASTER) == 1 and "[node-not-ready]" in environment.output


def test_the_console_commands_replace_each_address_once() -> None:
    """The control plane node has the worker's old address."""
    worker = ip_address(NODES["worker1"])
    *_, command, _ = recover_messages.worker_repair_commands(
        MissingNode("worker1", worker, False), {ip_address(OLD): worker}, worker
    )
    script = f'new=10.9.9.9; sudo() {{ sed "$3"; }}; {command}'
    result = subprocess.run(
        ["bash", "-c", script], input=f"{OLD}\n{worker}\n", text=True, capture_output=True, check=True
    )
    assert result.stdout == f"{worker}\n10.9.9.9\n"


def test_the_console_commands_edit_the_files_of_installers(tmp_path: Path) -> None:
    files = [tmp_path / "etc" / name for name in ("nginx/nginx.conf", "kubekey/haproxy/haproxy.cfg")]
    for file in files:
        file.parent.mkdir(parents=True)
        file.write_text(f"server {OLD}:6443\n")
    new = ip_address("10.9.9.9")
    *commands, _ = recover_messages.worker_repair_commands(MissingNode("w", None, False), {ip_address(OLD): new}, new)
    script = "\n".join(command.replace("sudo ", "").replace(" /", " ./") for command in commands)
    subprocess.run(["bash", "-c", script], cwd=tmp_path, check=True)
    assert {file.read_text() for file in files} == {f"server {new}:6443\n"}


@pytest.mark.parametrize("name", ["master3", "worker2"])
@pytest.mark.parametrize("is_down", [False, True])
def test_a_node_that_was_left_out_is_named(environment: FakeEnvironment, name: str, is_down: bool) -> None:
    final = recovered(tuple(NODES), edit=lambda node, path, text: text.replace(f"lease\t{name}\t", "no-lease\t"))
    environment.states = [MovedCluster(tuple(NODES)), final] if is_down else [final]
    environment.without_ssh = (moved(NODES[name]),)
    assert environment.recover("--yes", MASTER, f"--without={name}") == 0
    assert name in environment.output.split("[node-left-out]")[1]


def test_a_member_that_no_longer_exists_causes_no_warning(environment: FakeEnvironment) -> None:
    environment.states = [recovered()]
    assert environment.recover(MASTER, "--without=master3") == 0 and "[node-left-out]" not in environment.output
