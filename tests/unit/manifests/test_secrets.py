"""Secrets in manifests: what is masked, that the change folder has none, and how a host gets them back."""

from __future__ import annotations

import json
import re
from collections.abc import Mapping
from dataclasses import dataclass
from pathlib import Path

import pytest
import yaml

from etcd_renumber.artifacts.folder_writer import write_folder
from etcd_renumber.artifacts.review import review
from etcd_renumber.cli.validated_change import load_validated_change
from etcd_renumber.manifests.secrets import PLACEHOLDER, mask_secrets
from etcd_renumber.model.change import Change
from etcd_renumber.model.checksums import sha256
from etcd_renumber.model.problem import Refused
from etcd_renumber.planning.command_values import rules_of
from etcd_renumber.render.change_folder import render
from harness.paths import EXAMPLE
from tests.support.cluster_facts import VIP, facts, write_cluster
from tests.support.lib_call import call

OLD, NEW = "192.168.100.10", "192.168.110.10"
CANARY = "canary7c1f"
# It has the characters that are special to bash, sed and awk.
PASSWORD = CANARY + r"*[a]&\1$(id)%s`ä"
SECRET = re.compile("«(.*?)»")

# « and » enclose what must be masked.
FORMS = [
    "- name: bgp_peerpass\n  value: «a b» # comment\n",
    "- value: '«it''s»'\n  name: KEEPALIVED_PASSWORD\n",
    '- {name: DB_PASSWORD_OLD, value: "«a\\"b»"}\n- {name: API_KEY_2, value: «/x+y=»}',
    '{"env": [{"name": "TOKEN", "value": "«a»"}, {"name": "B", "value": "b"}]}',
    "- name: SECRET\n  value: |\n    «a»\n\n      «b»\n- name: B\n",
    "- name: SECRET\n  value: «a»\n    «b»\n",
    "- {name: A, value: &shared !!str «1234»}\n- {name: PASSWORD, value: *shared}\n",
    "\ufeff# äö€\r\n- name: PASSWORD\r\n  value: «ä»\r\n- --token=«b»\r\n",
    "- name: bgp_peers\n  value: 192.0.2.1:65000:«a»:false,192.0.2.2:65000::false,[2001:db8::1]:65000:«b»\n",
    "- --bgppeers=192.0.2.1:65000:«a»:false\n- --peerPass\n- «-a b»\n- --auth-token=«a b»\n",
    "- http://u:«a@b»@192.0.2.1:3128/x@y,redis://:«a/b»@192.0.2.2\n",
    "- https://192.0.2.1/?access_token=«a»\n",
    "- sh -c 'PASSWORD=«a» run --token «b» --secret=\"«c d»\" 192.0.2.1'\n",
    '- "run --password=«\\"a b\\" c»"\n',
    "- |\n  run --password \\\n    «a» 192.0.2.1\n  auth_pass «b»\n  password: «c d»\n",
    "a: b\n# - name: PASSWORD\n#   value: «a»\n# - --token=«b»\nc: d # http://u:«c»@h\n",
    'annotations:\n  example.com/password: «a»\n  applied: \'{"name":"TOKEN","value":"«b»"}\'\n',
    "httpHeaders: [{name: Authorization, value: «Bearer a»}]\n",
    "a: 1\n---\npassword: «a»\n",
    "- --token-auth-file=/a\n- --tls-private-key-file=/b\n- --enable-bootstrap-token-auth=true\n- --password-file=/c\n",
    "- --initial-cluster-token=a\n- --auth-token=jwt,pub-key=/a\n- --auth-token-ttl=300\n- --use-token\n- --v=2\n",
    "- --feature-gates=BoundToken=true,B=false\n- --etcd-servers-overrides=/secrets#https://192.0.2.1:2379\n",
    "- {name: PASSWORD, value: ''}\n- {name: TOKEN, valueFrom: {secretKeyRef: {key: a}}}\n- --password=$(PASSWORD)\n",
    "automountServiceAccountToken: false\nsecretName: a\nb: https://192.0.2.1:443/a@b\nc: proxy_pass 192.0.2.1;\n",
]

POD = """apiVersion: v1
kind: Pod
metadata:
  name: {name}
spec:
  containers:
  - name: {name}
    image: example.com/{name}:v0.8.0
    env:
"""


def pod(name: str, **variables: str) -> str:
    return POD.format(name=name) + "".join(f"    - name: {k}\n      value: {v}\n" for k, v in variables.items())


def pods(password: str) -> dict[str, str]:
    """Return a manifest that `move` rewrites, one that stays as it is, and one of kube-vip."""
    peers = f"192.0.2.1:65000:{password}:false,{OLD}:65000:{password}2:false"
    return {
        "agent.yaml": pod("agent", bgp_peers=peers, HTTPS_PROXY=f"http://u:{password}@{OLD}:3128").rstrip("\n"),
        "backup.yaml": pod("backup", AWS_SECRET_ACCESS_KEY=password),
        "kube-vip.yaml": pod("kube-vip", address=VIP, bgp_peerpass=password),
    }


def cluster_with(tmp: Path, manifests: Mapping[str, str], **keys: object) -> Path:
    """Write a cluster in which master1 has these further manifests. Return the mapping's path."""
    path = f"{tmp}/host/kube-vip.yaml"
    checksum = sha256(manifests.get("kube-vip.yaml", ""))
    kube_vip = facts(f"file | kube-vip | {path} | {checksum}", f"line | {path} | value: {VIP}")
    kube_vip += facts(f"kube-vip | {VIP} | {path}")
    mapping = write_cluster(tmp, lambda name, text: text + kube_vip * (name == "master1"), **keys)
    for file, text in manifests.items():
        (tmp / "facts/master1/manifests" / file).write_bytes(text.encode())
    return mapping


@pytest.mark.parametrize("form", FORMS)
def test_exactly_the_secrets_are_masked(form: str) -> None:
    text = mask_secrets(SECRET.sub(r"\1", form))
    assert text == SECRET.sub(PLACEHOLDER, form)
    assert list(yaml.safe_load_all(text))


def test_a_host_restores_the_secrets_of_every_form(tmp_path: Path) -> None:
    original = SECRET.sub(r"\1", "".join(FORMS)).encode()
    (tmp_path / "original").write_bytes(original)
    (tmp_path / "masked").write_bytes(SECRET.sub(PLACEHOLDER, "".join(FORMS)).encode())
    assert call(tmp_path, f"cd {tmp_path}; with_secrets masked masked original >restored").returncode == 0
    assert (tmp_path / "restored").read_bytes() == original


def test_the_manifests_of_kubeadm_have_no_secret() -> None:
    texts = [path.read_text() for path in EXAMPLE.glob("facts/*/manifests/*")]
    assert texts and list(map(mask_secrets, texts)) == texts


def test_the_change_folder_does_not_depend_on_a_password(tmp_path: Path) -> None:
    change, problems = load_validated_change(cluster_with(tmp_path, pods(PASSWORD)), None)
    files = render(change)
    assert [name for name, text in files.items() if CANARY in text] == []
    assert CANARY not in repr(problems)
    assert [problem.key for problem in problems if problem.code == "password-masked"] == list(pods(PASSWORD))
    assert PLACEHOLDER in files["RUNBOOK.md"].partition("## Before you begin")[0]
    # So no checksum in it can confirm a guess.
    assert render(load_validated_change(cluster_with(tmp_path, pods("other")), None)[0]) == files

    write_folder(tmp_path / "out", files, change.digest)
    assert [problem for problem in review(tmp_path / "out") if problem.severity != "note"] == []


def test_a_move_of_only_the_members_keeps_complete_manifests(tmp_path: Path) -> None:
    only_members = dict.fromkeys(("host_network", "networks", "api_address", "workers"))
    change, problems = load_validated_change(cluster_with(tmp_path, pods(PASSWORD), **only_members), None)
    files = render(change)
    assert files["hosts/master1/manifests/agent.yaml"] == pods(PASSWORD)["agent.yaml"].replace(OLD, NEW)
    assert [name for name in files if "/masked/" in name] == []
    assert [problem.severity for problem in problems if problem.code == "password-in-manifest"] == ["warning"] * 3


def test_a_placeholder_in_the_facts_masks_a_secret_with_any_name(tmp_path: Path) -> None:
    text = pod("agent", LOGIN=PLACEHOLDER)
    change, _ = load_validated_change(cluster_with(tmp_path, {"agent.yaml": text}), None)
    assert render(change)["hosts/master1/masked/agent.yaml"] == text


def test_secrets_that_cannot_be_masked_are_refused(tmp_path: Path) -> None:
    mapping = cluster_with(tmp_path, {"agent.yaml": pod("agent", DB_SECRET=f"{CANARY}@{OLD}")})
    etcd = tmp_path / "facts/master2/manifests/etcd.yaml"
    etcd.write_text(etcd.read_text().replace("    image:", f"    env: [{{name: TOKEN, value: {CANARY}}}]\n    image:"))
    with pytest.raises(Refused) as refused:
        load_validated_change(mapping, None)
    errors = [problem.code for problem in refused.value.problems if problem.severity == "error"]
    assert errors == ["address-in-masked-value", "password-in-etcd-configuration"]
    assert CANARY not in repr(refused.value.problems)


@dataclass(frozen=True)
class Host:
    """master1's folder of the change, and its further manifests as plain files in `root/host`."""

    root: Path
    change: Change

    def run(self, code: str, status: int = 0) -> str:
        """Return the output of this code. Neither the output nor the journal may contain the password."""
        result = call(self.root, f"cd {self.root}/host\n{code}", folder=self.root / "out/hosts/master1")
        assert result.returncode == status, result.stderr
        assert CANARY not in result.stdout + result.stderr + (self.root / "state/journal.jsonl").read_text()
        return result.stdout

    def version(self, file: str) -> str:
        checksum = f'"$(grep /{file} "$HERE/reviewed.sha256" | cut -c -64)"'
        return self.run(f'version_of "$PWD/{file}" {checksum}').strip()

    def back_up(self) -> None:
        self.run('mkdir -p "$BACKUP/manifests"; cp ./*.yaml "$BACKUP/manifests"')

    def read(self, file: str) -> str:
        return (self.root / "host" / file).read_bytes().decode()

    def put(self, file: str, text: str) -> None:
        (self.root / "host" / file).write_bytes(text.encode())


@pytest.fixture
def host(tmp_path: Path) -> Host:
    change, _ = load_validated_change(cluster_with(tmp_path, pods(PASSWORD)), None)
    write_folder(tmp_path / "out", render(change), change.digest)
    (tmp_path / "host").mkdir()
    fake = Host(tmp_path, change)
    for file, text in pods(PASSWORD).items():
        fake.put(file, text)
    return fake


def test_move_installs_the_password_with_the_new_address_and_undo_restores_the_bytes(host: Host) -> None:
    original = host.read("agent.yaml")
    move = 'stage_copy manifests/agent.yaml "$PWD/agent.yaml"; install_staged_files'
    assert [host.version(file) for file in pods(PASSWORD)] == ["old"] * 3
    host.back_up()

    host.run(move)
    assert host.read("agent.yaml") == original.replace(OLD, NEW)
    assert host.version("agent.yaml") == "new"
    host.run(move + "; ((commands_run == 0))")

    journal = (host.root / "state/journal.jsonl").read_text().replace(f"{host.root}/state", host.change.state_directory)
    commands = {entry["step"] for entry in map(json.loads, journal.splitlines()) if entry["event"] == "run"}
    rules = rules_of(host.change, host.change.cluster.mapping.members[0])
    assert commands and all(rules.allows("apply", "move", command, completed=True) for command in commands)

    host.run('stage_backup "$PWD/agent.yaml"; install_staged_files')
    assert host.read("agent.yaml") == original
    assert host.version("agent.yaml") == "old"


def test_a_rehearsal_moves_the_masked_text_itself(host: Host) -> None:
    manifest = next(entry for entry in host.change.manifests["master1"] if entry.file == "agent.yaml")
    host.put("agent.yaml", manifest.old)
    host.back_up()
    assert host.version("agent.yaml") == "old"
    host.run('stage_copy manifests/agent.yaml "$PWD/agent.yaml"; install_staged_files')
    assert (host.read("agent.yaml"), host.version("agent.yaml")) == (manifest.new, "new")


def test_an_edit_on_the_host_is_noticed(host: Host) -> None:
    original = host.read("agent.yaml")
    edits = [original.replace(*edit) for edit in (("v0.8.0", "v1"), ("3128", "80"), ("//u:", "//v:"), (OLD, "a"))]
    for text in (*edits, original + "\n", original + "\n# more", ""):
        host.put("agent.yaml", text)
        assert host.version("agent.yaml") == "unknown"

    host.put("agent.yaml", original)
    host.back_up()
    installed_by_hand = (host.root / "out/hosts/master1/manifests/agent.yaml").read_text()
    for text in (installed_by_hand, original.replace(CANARY, "rotated")):
        host.put("agent.yaml", text)
        assert host.version("agent.yaml") == "unknown"


def test_both_pods_of_kube_vip_have_the_password(host: Host) -> None:
    original = host.read("kube-vip.yaml")
    listed = host.root / "out/hosts/master1/config-files.txt"
    listed.write_text("".join(line for line in listed.read_text().splitlines(True) if " kube-vip " in line))

    def set_stage(stage: str, status: int = 0) -> None:
        code = f"""whole_cluster; api_address {VIP} 192.168.110.5
            require_known_configs
            kube_vip_install {stage} "$PWD/kube-vip.yaml" 137 - eth0 eth0"""
        host.run(code, status)

    set_stage("opened")
    assert PASSWORD in host.read("kube-vip-137.yaml") and "192.168.110.5" in host.read("kube-vip-137.yaml")
    host.put("kube-vip.yaml", original.replace(CANARY, "rotated"))
    set_stage("closed", status=4)

    host.put("kube-vip.yaml", original)
    set_stage("closed")
    assert host.version("kube-vip.yaml") == "new"
    set_stage("reviewed")
    assert host.read("kube-vip.yaml") == original
