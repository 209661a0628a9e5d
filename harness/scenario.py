"""Renders change folders for tests from kubeadm-like facts, with the tool's own functions."""

from __future__ import annotations

from dataclasses import dataclass, field
from ipaddress import ip_address
from pathlib import Path

import yaml

from etcd_renumber.artifacts.folder_writer import write_folder
from etcd_renumber.inputs.mapping import load
from etcd_renumber.model.change import Change
from etcd_renumber.planning.plan import plan
from etcd_renumber.render.change_folder import render
from etcd_renumber.validation.validator import validate_cluster
from harness.paths import EXAMPLE

EXAMPLE_MANIFESTS = EXAMPLE / "facts" / "master1" / "manifests"


@dataclass(frozen=True)
class Host:
    """One member of the mapping, with its addresses as text. If `new` equals `old`, the member does not move."""

    name: str
    old: str
    new: str

    @property
    def stays(self) -> bool:
        return self.old == self.new


def hosts(count: int, old: str = "192.168.100.{}", new: str = "192.168.110.{}", first: int = 10) -> list[Host]:
    """Return this many hosts, with names and addresses like those of the example."""
    return [Host(f"master{i + 1}", old.format(first + i), new.format(first + i)) for i in range(count)]


def bracketed(address: str) -> str:
    return f"[{address}]" if ip_address(address).version == 6 else address


def manifests(host: Host, members: list[Host], flags: tuple[str, ...] = (), version: str = "") -> dict[str, str]:
    """Return the manifests that kubeadm would write for this host: the example's, with other names and addresses.

    `--initial-cluster` names all members, so that a simulated cluster can bootstrap from these files. `version` is the
    minor version in the image's tag, which a runbook uses while no etcd runs. Without it, the tag has no version.
    """
    texts = {}
    loopback = "127.0.0.1" if ip_address(host.old).version == 4 else "[::1]"
    cluster = ",".join(f"{h.name}=https://{bracketed(h.old)}:2380" for h in members)
    for path in sorted(EXAMPLE_MANIFESTS.glob("*.yaml")):
        text = path.read_text(encoding="utf-8")
        text = text.replace("--initial-cluster=master1=https://192.168.100.10:2380", "--initial-cluster=ALL_MEMBERS")
        text = text.replace("--name=master1", f"--name={host.name}")
        text = text.replace("https://192.168.100.10", f"https://{bracketed(host.old)}")
        endpoint = f"{bracketed(host.old)}:6443"
        quoted = f"'{endpoint}'" if endpoint.startswith("[") else endpoint  # as kubeadm's YAML writer does
        text = text.replace("endpoint: 192.168.100.10:6443", f"endpoint: {quoted}")
        text = text.replace("192.168.100.10", host.old)
        text = text.replace("https://127.0.0.1:2379,", f"https://{loopback}:2379,")
        text = text.replace("ALL_MEMBERS", cluster)
        text = text.replace("/etcd:3.4.13-0", f"/etcd:{version}.9-0" if version else "/etcd:mirrored")
        if path.name == "etcd.yaml" and flags:
            anchor = f"    - --name={host.name}\n"
            text = text.replace(anchor, anchor + "".join(f"    - {f}\n" for f in flags))
        texts[path.name] = text
    return texts


@dataclass
class Scenario:
    """The description of a cluster, and its rendered change folder."""

    members: list[Host]
    folder: Path
    change: Change
    facts: dict[str, dict[str, str]] = field(default_factory=dict)

    @property
    def state(self) -> str:
        """Return the state directory of this change, which is STATE in the runbooks."""
        return self.change.state_directory

    def host_folder(self, name: str) -> Path:
        return self.folder / "hosts" / name


def make_scenario(tmp: Path, members: list[Host], ca_pem: str = "", version: str = "", **mapping: object) -> Scenario:
    """Write facts and a mapping in `tmp`, validate them and render the change. `mapping` adds keys to mapping.yaml."""
    facts = {h.name: manifests(h, members, version=version) for h in members}
    return render_scenario(tmp, members, facts, ca_pem, **mapping)


def render_scenario(
    tmp: Path, members: list[Host], facts: dict[str, dict[str, str]], ca_pem: str = "", **mapping: object
) -> Scenario:
    """Render a change like `make_scenario`, from facts that the test supplies."""
    for name, files in facts.items():
        folder = tmp / "facts" / name / "manifests"
        folder.mkdir(parents=True, exist_ok=True)
        for file, text in files.items():
            # These files belong to etcd's systemd service.
            is_service_file = file.endswith((".env", ".service"))
            ((folder.parent if is_service_file else folder) / file).write_text(text, encoding="utf-8")
        if ca_pem:
            (tmp / "facts" / name / "pki" / "etcd").mkdir(parents=True, exist_ok=True)
            (tmp / "facts" / name / "pki" / "etcd" / "ca.crt").write_text(ca_pem, encoding="utf-8")
    ssh: dict[str, object] = mapping.pop("ssh", {})  # type: ignore[assignment]
    entries = [{"name": h.name, "old": h.old, **({"stays": True} if h.stays else {"new": h.new})} for h in members]
    entries = [entry | ({"ssh": ssh[str(entry["name"])]} if entry["name"] in ssh else {}) for entry in entries]
    old_stays: object = mapping.pop("old_stays", ())
    entries = [entry | ({"old_stays": True} if entry["name"] in old_stays else {}) for entry in entries]  # type: ignore[operator]
    data = {"cluster": "test", "change": "CHG-1", "facts": "facts", "members": entries, **mapping}
    path = tmp / "mapping.yaml"
    path.write_text(yaml.safe_dump(data, sort_keys=False), encoding="utf-8")
    cluster = load(path)
    errors = [p for p in validate_cluster(cluster) if p.severity == "error"]
    assert not errors, errors
    change = plan(cluster)
    folder = tmp / "out" / "test"
    write_folder(folder, render(change), change.digest)
    return Scenario(members, folder, change, facts)
