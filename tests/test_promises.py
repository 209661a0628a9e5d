"""What worked with releases 0.2.0 (commit d082cde) and 0.3.0 (commit 23b425e) works with every later release."""

from __future__ import annotations

import json
import subprocess
from pathlib import Path

import pytest
import typer.main
import yaml

from etcd_renumber import __version__
from etcd_renumber.cli.main import app
from etcd_renumber.inputs.mapping import load_mapping
from tests.scenario import hosts, scenario

COMMANDS = {
    "init": "folder --cluster --from --columns --group --example",
    "collect": "--host --script",
    "plan": "mappings --method --json -j --jobs",
    "render": "mappings -o --out --method -j --jobs",
    "reconnect": "-o --out --client-port --peer-port",
    "review": "folders --json -j --jobs",
    "report": "folder",
    "bundle": "folder -o --out",
    "sign": "folder --key --signer --despite-failed-rehearsal",
    "verify": "folder --allowed-signers --needed",
    "rehearse": "folder --etcd --snapshot --writers --crash --fail --control-plane --endpoint --keep",
}
# Keys of the mapping with their values; those that only a restore has.
KEYS: dict[str, tuple[object, ...]] = {
    "method": ("rolling", "bridge", "restore"),
    "addresses": ("both", "replace"),
    "snapshots": ("one", "each", "none"),
    "objects": ("list", "kubeadm"),
    "certificates": ("wide", "narrow"),
    "tools": ("/opt/etcd", None),
    "endpoint": ("api.example",),
    "hosts_file": (True, False),
    "address_command": ("/root/hook", None),
    "facts": ("elsewhere",),
    "workers": ([{"name": "w1"}], [{"name": "w1", "calls": "m", "ssh": "root@10.0.0.9"}]),
    "apiservers": ([{"name": "a1", "address": "10.0.0.8", "calls_from": ["10.0.0.7"], "ssh": "a1"}],),
}
OF_RESTORE: dict[str, tuple[object, ...]] = {"accept_loss": (True, False), "bump_revision": (0, 1000000000)}
MEMBER: dict[str, tuple[object, ...]] = {"old_stays": (True, False), "ssh": ("root@m", ["m", "10.0.0.1"])}
DEFAULTS = {
    "method": "rolling", "addresses": "both", "snapshots": "one", "objects": "list", "certificates": "wide", "tools": None,
    "accept_loss": False, "bump_revision": 1000000000, "address_command": None, "hosts_file": False,
}  # fmt: skip
VERBS = ("status", "plan", "apply", "verify", "undo", "phases", "--without", "--accept-outage")
OVER_SSH = (
    "apply", "status", "collect", "--from", "--to", "--only", "--yes", "--wait", "--without", "--accept-outage",
    "ETCD_RENUMBER_SSH",
)  # fmt: skip
PHASES = ["preflight", "prepare", "move", "release", "finish"]


@pytest.mark.parametrize("name", COMMANDS)
def test_a_command_has_its_arguments_and_options(name: str) -> None:
    command = typer.main.get_group(app).commands[name]
    assert set(COMMANDS[name].split()) <= {word for given in command.params for word in given.opts}


def mapping(tmp_path: Path, member: dict[str, object], **keys: object) -> Path:
    given = {"name": "m", "old": "10.0.0.1", "new": "10.0.1.1"} | member
    members = [{key: value for key, value in given.items() if value is not None}]
    path = tmp_path / "mapping.yaml"
    path.write_text(yaml.safe_dump({"cluster": "a", "change": "b", "members": members, **keys}))
    return path


@pytest.mark.parametrize("key", [*KEYS, *OF_RESTORE])
def test_a_key_of_the_mapping_has_its_values(key: str, tmp_path: Path) -> None:
    method = {"method": "restore"} if key in OF_RESTORE else {}
    for value in (KEYS | OF_RESTORE)[key]:
        found = load_mapping(mapping(tmp_path, {}, **(method | {key: value})))
        assert key in ("facts", "workers", "apiservers") or getattr(found, key) == value


def test_a_member_has_its_keys_and_the_mapping_its_defaults(tmp_path: Path) -> None:
    for key, values in MEMBER.items():
        for value in values:
            load_mapping(mapping(tmp_path, {key: value}))
    assert load_mapping(mapping(tmp_path, {"new": None, "stays": True})).members[0].stays
    found = load_mapping(mapping(tmp_path, {}))
    assert {key: getattr(found, key) for key in DEFAULTS} == DEFAULTS


def test_a_change_folder_has_its_files_scripts_and_words(tmp_path: Path) -> None:
    made = scenario(tmp_path, hosts(1))
    said = json.loads((made.folder / "change.json").read_text())
    assert said["format"] == 1
    assert {"tool", "mapping", "ca_fingerprint", "members", "order"} <= said.keys()
    assert {"RUNBOOK.md", "change.json", "run.sh", "SHA256SUMS", "hosts"} <= {p.name for p in made.folder.iterdir()}
    host = made.host_folder("master1")
    assert {"runbook.sh", "manifests", "manifests.diff", "SHA256SUMS"} <= {p.name for p in host.iterdir()}
    for script, words in ((host / "runbook.sh", VERBS), (made.folder / "run.sh", OVER_SSH)):
        ran = subprocess.run(["bash", script, "--help"], capture_output=True, text=True, check=True)
        assert [word for word in words if word not in ran.stdout] == []
    ran = subprocess.run(["bash", host / "runbook.sh", "phases"], capture_output=True, text=True, check=True)
    # Phases may be added; programs read them from change.json.
    assert ran.stdout.split() == [line["phase"] for line in said["order"] if line["phase"]]
    assert [phase for phase in ran.stdout.split() if phase in PHASES] == PHASES
    assert subprocess.run(["bash", host / "runbook.sh", "sing"], capture_output=True, check=False).returncode == 2
    words = ["bash", "-c", """trap 'echo "$STATE"' EXIT; source runbook.sh phases"""]
    state = subprocess.run(words, cwd=host, capture_output=True, text=True, check=True).stdout.splitlines()[-1]
    assert state == f"/var/lib/etcd-renumber/test/CHG-1-{made.change.digest}"


def test_the_version_is_later_than_the_released_one() -> None:
    assert tuple(map(int, __version__.split(".")[:2])) > (0, 2)
