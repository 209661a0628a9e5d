"""`etcd-renumber recover` from its options to its exit status. Facts come from a model, and run.sh is not started."""

from __future__ import annotations

import base64
import json
import subprocess
from dataclasses import dataclass, field, replace
from pathlib import Path

import pytest
from typer.testing import CliRunner

from etcd_renumber.cli import recover, recover_questions
from etcd_renumber.cli.main import app
from etcd_renumber.inputs.collect import THIS_MACHINE, Files
from etcd_renumber.model.errors import Refused
from etcd_renumber.model.hashes import fingerprint
from etcd_renumber.recovery import survey
from etcd_renumber.recovery.folders import Recovery
from tests import moved_cluster
from tests.checked_example import EXAMPLE
from tests.cluster_facts import NODES, moved
from tests.moved_cluster import WITH_VIP, MovedCluster, recovered

OLD, NEW = NODES["master1"], moved(NODES["master1"])
MASTER = f"--host=admin@{NEW}"
CA = (EXAMPLE / "facts/master1/pki/etcd/ca.crt").read_text()


@dataclass
class World:
    """The cluster passes to its next state whenever run.sh repairs something."""

    directory: Path
    states: list[MovedCluster] = field(default_factory=list)
    without_ssh: tuple[str, ...] = ()
    statuses: list[int] = field(default_factory=list)
    runs: list[tuple[list[str], str]] = field(default_factory=list)
    output: str = ""

    def collect(self, target: str) -> Files:
        if target == THIS_MACHINE:
            return self.states[0].files("master1")
        if target.endswith(self.without_ssh):
            raise Refused(moved_cluster.unreachable(target))
        return self.states[0].at(target)

    def apply(self, recovery: Recovery, found: object, first: int, last: int) -> int:
        hosts = [host.name for host in (*recovery.mapping.members, *recovery.mapping.workers)]
        self.runs.append((hosts, "repair" if first == 1 else "check"))
        status = self.statuses.pop(0) if self.statuses else 0
        log = recovery.folder / "evidence" / recovery.digest / "run.jsonl"
        log.parent.mkdir(parents=True, exist_ok=True)
        with log.open("a") as file:
            print(json.dumps({"event": "end", "line": last, "exit": status}), file=file)
        if first == 1 and not status and len(self.states) > 1:
            del self.states[0]
        return status

    def recover(self, *words: str, answers: str = "") -> int | set[str]:
        """Return the exit status, or the codes of a refusal."""
        result = CliRunner().invoke(app, ["recover", "-o", str(self.directory), *words], input=answers)
        self.output = result.output
        if isinstance(result.exception, Refused):
            return {problem.code for problem in result.exception.problems}
        assert result.exception is None or isinstance(result.exception, SystemExit), result.exception
        return result.exit_code

    @property
    def folders(self) -> list[Path]:
        return sorted(self.directory.glob("recovery-*/out/*"))


@pytest.fixture
def world(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> World:
    made = World(tmp_path)
    monkeypatch.setattr(survey, "collect_at_new_address", made.collect)
    monkeypatch.setattr(recover, "_apply", made.apply)
    monkeypatch.setattr(recover, "authenticate_sudo", lambda: None)
    monkeypatch.setattr(recover, "KUBELET_CONF", str(tmp_path / "kubelet.conf"))
    monkeypatch.setattr(moved_cluster, "CLUSTER_CA", fingerprint(CA))
    monkeypatch.setenv("HOME", str(tmp_path))
    monkeypatch.delenv("SUDO_USER", raising=False)
    return made


@pytest.fixture
def terminal(monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr(recover_questions, "has_terminal", lambda: True)


def workers_cut_off(*names: str) -> MovedCluster:
    """Return the cluster after the recovery of its control plane."""

    def edit(node: str, path: str, text: str) -> str:
        for name in names:
            text = text.replace(f"lease\t{name}\t", "no-lease\t")
        return text.replace(f"https://{NEW}", f"https://{OLD}") if node in names else text

    return replace(recovered(edit=edit), configured={n: moved(NODES[n]) for n in NODES if n not in names})


def test_a_healthy_cluster_is_left_alone(world: World) -> None:
    world.states = [recovered()]
    assert (world.recover(MASTER), world.runs, world.folders) == (0, [], [])


def test_the_workers_are_found_once_the_api_is_back(world: World) -> None:
    world.states = [MovedCluster(), workers_cut_off("worker1", "worker2"), recovered()]
    everybody = ["master1", "worker1", "worker2"]
    assert world.recover("--yes") == 0
    assert world.runs == [(["master1"], "repair"), (everybody, "repair"), (["master1"], "check"), (everybody, "check")]


def test_the_other_members_are_found_in_etcds_data(world: World) -> None:
    world.states = [WITH_VIP]
    assert world.recover(MASTER, "--render-only") == 0
    assert (world.folders[0] / "hosts/master3").is_dir() and world.runs == []


def test_the_folder_is_an_ordinary_one(world: World) -> None:
    world.states = [WITH_VIP]
    assert world.recover(*(f"--host=admin@{moved(old)}" for old in NODES.values()), "--render-only") == 0
    folder = world.folders[0]
    fleet = str(world.directory / "fleet")
    for words in (["review", folder], ["plan", folder.parents[1]], ["export", "ansible", folder, "-o", fleet]):
        assert CliRunner().invoke(app, list(map(str, words))).exit_code == 0, words
    refused = CliRunner().invoke(app, ["rehearse", str(folder)]).exception
    assert isinstance(refused, Refused) and refused.problems[0].code == "recovery-not-rehearsed"


def test_nothing_runs_without_consent(world: World) -> None:
    world.states = [MovedCluster(("master1",))]
    assert (world.recover(), world.runs, len(world.folders)) == (1, [], 1)


@pytest.mark.usefixtures("terminal")
def test_the_user_chooses_an_address_and_names_a_worker(world: World) -> None:
    far = {"worker1": "10.9.9.9"}
    down = MovedCluster(present=far, more={"master1": ("address | 10.0.0.5/24 | eth1 | stays",)})
    final = recovered(present=far)
    world.states = [
        down,
        replace(workers_cut_off("worker1"), present=far),
        replace(final, configured=final.configured | far),
    ]
    assert world.recover(MASTER, answers=f"10.0.0.6\n{NEW}\ny\n10.9.9.9\ny\n") == 0
    assert "new: 10.9.9.9" in (world.folders[1].parents[1] / "mapping.yaml").read_text()


def test_several_addresses_need_the_option_without_a_terminal(world: World) -> None:
    world.states = [MovedCluster(("master1",), more={"master1": ("address | 10.0.0.5/24 | eth1 | stays",)})]
    assert world.recover("--yes") == {"several-addresses"}
    assert world.recover("--render-only", "--address=10.0.0.5") == 0
    assert "10.0.0.5" in (world.folders[0] / "hosts/master1/manifests/etcd.yaml").read_text()


def test_a_worker_without_ssh_gets_commands_and_the_cluster_is_not_recovered(world: World) -> None:
    world.states = [MovedCluster(), workers_cut_off("worker2")]
    world.without_ssh = (moved(NODES["worker2"]),)
    assert world.recover("--yes") == 1
    assert "[node-not-recovered]" in world.output and [what for _, what in world.runs] == ["repair"]

    file = world.directory / "files"
    file.write_text(f"server: https://{OLD}:6443\n--node-ip={NODES['worker2']}\n{OLD}0 other\n")
    *commands, _ = (line for line in world.output.splitlines() if line.startswith("    "))
    fakes = f'ip() {{ echo "$4 dev eth0 src 10.9.9.9 uid 0"; }}; sudo() {{ "${{@:1:3}}" {file}; }}'
    subprocess.run(["bash", "-ec", "\n".join([fakes, *commands])], check=True)
    assert file.read_text() == f"server: https://{NEW}:6443\n--node-ip=10.9.9.9\n{OLD}0 other\n"

    world.states = [recovered()]
    assert world.recover("--yes") == 0
    assert [what for _, what in world.runs] == ["repair", "repair", "check"] and len(world.folders) == 1


def test_a_recovery_that_failed_is_continued_and_one_that_ended_is_not(world: World) -> None:
    world.states, world.statuses = [MovedCluster(("master1",)), recovered(("master1",))], [5]
    assert [world.recover("--yes") for _ in range(3)] == [1, 0, 0]
    assert [what for _, what in world.runs] == ["repair", "repair", "check"] and len(world.folders) == 1


def test_an_unfinished_recovery_is_dropped_after_another_address_change(world: World) -> None:
    world.states, world.statuses = [MovedCluster(("master1",))], [5]
    assert world.recover("--yes") == 1
    again = {"master1": "192.168.120.10"}
    world.states = [MovedCluster(("master1",), again), MovedCluster(("master1",), again, again, is_up=True)]
    assert world.recover("--yes") == 0
    assert [what for _, what in world.runs] == ["repair", "repair", "check"] and len(world.folders) == 2


def test_a_failed_final_check_is_not_a_recovery(world: World) -> None:
    world.states, world.statuses = [MovedCluster(("master1",)), recovered(("master1",))], [0, 3]
    assert world.recover("--yes") == 1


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
def test_other_causes_are_named_and_nothing_is_written(world: World, node: str, line: str, code: str) -> None:
    world.states = [MovedCluster(more={node: (line,)})]
    assert world.recover("--yes", MASTER, f"--host=admin@{moved(NODES['worker1'])}") == {code}
    assert list(world.directory.iterdir()) == []


def test_a_host_name_override_keeps_the_nodes_name(world: World) -> None:
    world.states = [recovered(more={"master1": ("host-name | copy7", "hostname-override | master1")})]
    assert world.recover(MASTER) == 0


def test_only_this_clusters_entry_in_the_users_kubeconfig_changes(world: World) -> None:
    path = world.directory / ".kube/config"
    path.parent.mkdir()
    entry = (
        "- name: {}\r\n  cluster:\r\n    certificate-authority-data: {}\r\n    server: 'https://{}:6443' # größer\r\n"
    )
    ours, other = base64.b64encode(CA.encode()).decode(), base64.b64encode(b"another CA").decode()
    before = "clusters:\r\n" + entry.format("other", other, OLD) + entry.format("ours", ours, OLD)
    path.write_bytes(before.encode())
    path.chmod(0o640)
    world.states = [MovedCluster(("master1",)), recovered(("master1",))]

    assert world.recover("--yes") == 0

    assert path.read_bytes().decode() == "clusters:\r\n" + entry.format("other", other, OLD) + entry.format(
        "ours", ours, NEW
    )
    (backup,) = path.parent.glob("config.before-*")
    assert backup.read_bytes().decode() == before
    assert {file.stat().st_mode & 0o777 for file in path.parent.iterdir()} == {0o640}
