"""Runs a real kube-apiserver and its etcd on free loopback ports, for tests of a runbook's kubectl commands."""

from __future__ import annotations

import json
import shutil
import socket
import subprocess
import time
from collections.abc import Iterator
from contextlib import contextmanager
from dataclasses import dataclass, field
from pathlib import Path
from typing import Any

import pytest

from etcd_renumber.model.problem import Refused
from etcd_renumber.rehearsal.kubeadm import releases
from etcd_renumber.rehearsal.kubeadm.spec import ETCD_VERSIONS
from harness.etcd import etcd_folder
from harness.versions import used_versions

TOKEN = "an-administrator-of-this-test"
KUBECONFIG = """apiVersion: v1
kind: Config
current-context: a
contexts: [{name: a, context: {cluster: c, user: u}}]
clusters: [{name: c, cluster: {server: 'https://127.0.0.1:%d', insecure-skip-tls-verify: true}}]
users: [{name: u, user: {token: %s}}]
"""


def kubernetes_folder(version: str) -> Path:
    """Return the folder with kube-apiserver and kubectl, and download them if needed.

    If they cannot be obtained, the test fails with the reason.
    """
    used_versions.append(f"Kubernetes {version}")
    try:
        return releases.kubernetes(version)
    except Refused as refused:
        pytest.fail("\n".join(f"{p.fact}\nhint: {p.hint}" for p in refused.problems), pytrace=False)


@dataclass
class ApiServer:
    """A kube-apiserver on `port`, with its etcd on `etcd_port`. It keeps a masterlease for `advertise_address`."""

    folder: Path
    programs: Path
    etcd: Path
    advertise_address: str
    port: int = 0
    etcd_port: int = 0
    flags: dict[str, object] = field(default_factory=dict)
    running: dict[str, subprocess.Popen[bytes]] = field(default_factory=dict)

    @property
    def etcd_url(self) -> str:
        return f"http://127.0.0.1:{self.etcd_port}"

    @property
    def kubeconfig(self) -> Path:
        return self.folder / "admin.conf"

    def start_etcd(self) -> None:
        self.etcd_port, peer = free_port(), free_port()
        urls = [f"--listen-client-urls={self.etcd_url}", f"--advertise-client-urls={self.etcd_url}"]
        peers = [f"--listen-peer-urls=http://127.0.0.1:{peer}"]
        self._start("etcd", [self.etcd / "etcd", f"--data-dir={self.folder / 'etcd'}", *urls, *peers])

    def start(self) -> None:
        """Start the API server, and wait until it is ready."""
        self.port = self.port or free_port()
        self.kubeconfig.write_text(KUBECONFIG % (self.port, TOKEN))
        (self.folder / "tokens.csv").write_text(f"{TOKEN},admin,1,system:masters\n")
        key = self.folder / "sa.key"
        if not key.exists():
            command = ["openssl", "genpkey", "-algorithm", "RSA", "-pkeyopt", "rsa_keygen_bits:2048", "-out", str(key)]
            subprocess.run(command, check=True, capture_output=True)
        flags = {
            "etcd-servers": self.etcd_url, "bind-address": "127.0.0.1", "secure-port": self.port,
            "advertise-address": self.advertise_address, "cert-dir": self.folder / "certs",
            "authorization-mode": "RBAC",
            "token-auth-file": self.folder / "tokens.csv", "service-cluster-ip-range": "10.96.0.0/12",
            "service-account-key-file": key, "service-account-signing-key-file": key,
            "service-account-issuer": "https://kubernetes.default.svc", "disable-admission-plugins": "ServiceAccount",
            **self.flags,
        }  # fmt: skip
        self._start("kube-apiserver", [self.programs / "kube-apiserver", *(f"--{k}={v}" for k, v in flags.items())])
        deadline = time.monotonic() + 120
        while self.kubectl("get", "--raw=/readyz", check=False).returncode:
            assert self.running["kube-apiserver"].poll() is None, (self.folder / "kube-apiserver.log").read_text()[
                -2000:
            ]
            assert time.monotonic() < deadline, "kube-apiserver is not ready within 120 s"
            time.sleep(0.5)

    def stop(self, name: str = "kube-apiserver", kill: bool = False) -> None:
        process = self.running.pop(name)
        if kill:
            process.kill()
        else:
            process.terminate()
        process.wait(60)

    def _start(self, name: str, command: list[object]) -> None:
        with open(self.folder / f"{name}.log", "ab") as log:
            self.running[name] = subprocess.Popen(
                list(map(str, command)), stdin=subprocess.DEVNULL, stdout=log, stderr=log
            )

    def kubectl(
        self, *arguments: str, stdin: str | None = None, check: bool = True
    ) -> subprocess.CompletedProcess[str]:
        options = [f"--kubeconfig={self.kubeconfig}", f"--cache-dir={self.folder / 'cache'}"]
        command = [str(self.programs / "kubectl"), *options, *arguments]
        result = subprocess.run(command, input=stdin, capture_output=True, text=True, check=False, timeout=60)
        assert result.returncode == 0 or not check, result.stderr
        return result

    def etcdctl(self, *arguments: str) -> str:
        command = [str(self.etcd / "etcdctl"), f"--endpoints={self.etcd_url}", *arguments]
        return subprocess.run(
            command, capture_output=True, text=True, check=True, timeout=30, env={"ETCDCTL_API": "3"}
        ).stdout

    def put_configmap(self, namespace: str, name: str, data: dict[str, str], **metadata: Any) -> None:
        """Write a ConfigMap that has exactly this data."""
        meta = {"name": name, "namespace": namespace, **metadata}
        self.delete(namespace, name)
        body = {"apiVersion": "v1", "kind": "ConfigMap", "metadata": meta, "data": data}
        self.kubectl("create", "-f", "-", stdin=json.dumps(body))

    def delete(self, namespace: str, name: str, kind: str = "configmap") -> None:
        self.kubectl("delete", kind, name, f"--namespace={namespace}", "--ignore-not-found")

    def get(self, namespace: str, name: str, kind: str = "configmap") -> dict[str, Any]:
        return json.loads(self.kubectl("get", kind, name, f"--namespace={namespace}", "--output=json").stdout)  # type: ignore[no-any-return]


def free_port() -> int:
    with socket.socket() as listener:
        listener.bind(("127.0.0.1", 0))
        return int(listener.getsockname()[1])


@contextmanager
def api_server(
    folder: Path, version: str, advertise_address: str, flags: dict[str, object] | None = None
) -> Iterator[ApiServer]:
    """Run kube-apiserver and etcd until the block ends. `version` is a Kubernetes version such as "1.34.3"."""
    folder.mkdir(parents=True, exist_ok=True)
    api = ApiServer(
        folder, kubernetes_folder(version), etcd_folder(ETCD_VERSIONS[version.rpartition(".")[0]]), advertise_address
    )
    api.flags = flags or {}
    try:
        api.start_etcd()
        api.start()
        yield api
    finally:
        for name in list(api.running)[::-1]:
            api.stop(name)
        shutil.rmtree(folder / "etcd", ignore_errors=True)
