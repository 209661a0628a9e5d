"""The facts of a cluster with hosts of every role, and a fake of ssh that sends them."""

from __future__ import annotations

import io
import re
import subprocess
import tarfile
from collections.abc import Callable, Collection
from dataclasses import dataclass, field
from pathlib import Path

import pytest

from etcd_renumber.inputs import collect
from etcd_renumber.model.roles import ETCD_ONLY, WORKER, Roles
from harness.scenario import EXAMPLE_MANIFESTS, Host, manifests
from tests.support.cluster_facts import NODES, facts, host_text, moved
from tests.support.collect_command import output_of

ADDRESSES = NODES | {"etcd1": "192.168.100.30", "etcd2": "192.168.100.31"}
CONTROL_PLANE_ONLY = Roles(member=False, control_plane=True, node=True)
WORKER_WITH_MEMBER = Roles(member=True, control_plane=False, node=True)
ROLES = {
    "master1": CONTROL_PLANE_ONLY,
    "master2": CONTROL_PLANE_ONLY,
    "master3": CONTROL_PLANE_ONLY,
    "etcd1": ETCD_ONLY,
    "etcd2": ETCD_ONLY,
    "worker1": WORKER_WITH_MEMBER,
    "worker2": WORKER,
}
TO = ("--to=192.168.110.0/24", "--gateway=192.168.110.1", "--change=CHG-1042")


@dataclass
class SeparateCluster:
    """`renumbered` are the hosts that have booted with their new address. The API is then down."""

    roles: dict[str, Roles] = field(default_factory=lambda: dict(ROLES))
    renumbered: Collection[str] = ()
    # From a host's name and the text of any of its files to the text that is sent.
    edit: Callable[[str, str], str] = lambda name, text: text

    def answer_ssh(self, monkeypatch: pytest.MonkeyPatch) -> None:
        monkeypatch.setattr(collect, "_run_script", self._run_script)

    def collect(self, folder: Path, host: str = "master1", options: tuple[str, ...] = ()) -> Path:
        output_of(0, "collect", folder, f"--host=admin@{ADDRESSES[host]}", *TO, *options)
        return folder

    def address_of(self, name: str) -> str:
        return moved(ADDRESSES[name]) if name in self.renumbered else ADDRESSES[name]

    def _run_script(self, _name: str, target: str, *_arguments: object) -> subprocess.CompletedProcess[bytes]:
        name = next((name for name in self.roles if target == f"admin@{self.address_of(name)}"), None)
        if name is None:
            return subprocess.CompletedProcess([], 255, b"", b"ssh: No route to host")
        archive = io.BytesIO()
        with tarfile.open(fileobj=archive, mode="w") as tar:
            for path, text in self._files_of(name).items():
                content = self.edit(name, text).encode()
                entry = tarfile.TarInfo(path)
                entry.size = len(content)
                tar.addfile(entry, io.BytesIO(content))
        return subprocess.CompletedProcess([], 0, archive.getvalue(), b"")

    def _members(self) -> list[Host]:
        return [_host(name) for name, roles in self.roles.items() if roles.member]

    def _files_of(self, name: str) -> dict[str, str]:
        roles = self.roles[name]
        files = {"host.txt": self._host_text(name)}
        if roles.server:
            files[collect.CA] = (EXAMPLE_MANIFESTS.parent / collect.CA).read_text()
        urls = ",".join(f"https://{member.old}:2379" for member in self._members())
        for file, text in manifests(
            _host(name), self._members() if roles.member else [_host(name)], version="3.6"
        ).items():
            if roles.member if file == "etcd.yaml" else roles.control_plane:
                files[f"manifests/{file}"] = re.sub(r"(?<=--etcd-servers=)\S+", urls, text)
        return files

    def _host_text(self, name: str) -> str:
        roles = self.roles[name]
        text = host_text(name, self.address_of(name)) + facts("cluster-ca | AAAA", "etcd-ca | EEEE")
        text = text.replace(f"https://{self.address_of(name)}:", f"https://{ADDRESSES[name]}:")
        left_out = ["member"]
        if not roles.node:
            left_out += ["server", "cni", "kube-proxy-runs", "cluster-ca"]
        if self.renumbered:
            left_out += ["node", "checked"]
        text = re.sub(rf"(?m)^({'|'.join(left_out)})\t.*\n", "", text)
        if roles.member:
            kind = "stored-member" if self.renumbered else "member"
            text = text.replace("role\tworker", "role\tetcd")
            text += facts(*(f"{kind} | {member.name} | https://{member.old}:2380" for member in self._members()))
        return text


def _host(name: str) -> Host:
    return Host(name, ADDRESSES[name], moved(ADDRESSES[name]))
