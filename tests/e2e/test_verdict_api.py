"""The lists behind the verdict, from a real kube-apiserver. No controller runs, so the tests write each status."""

from __future__ import annotations

import json
import ssl
import subprocess
from contextlib import closing
from http.client import HTTPSConnection
from pathlib import Path

from etcd_renumber.recovery.cluster_check import script_text
from harness.api_server import TOKEN, ApiServer
from tests.support import tls_server
from tests.support.workload_cases import AFTER, BEFORE, BROKEN_IDS, CONTAINER, Object

# This server authenticates by a token instead of a certificate.
WITH_TOKEN = rf"""
eval "real_$(declare -f tls_exchange)"
header=$'Authorization: Bearer {TOKEN}\r\n'
tls_exchange() {{ real_tls_exchange "${{@:1:7}}" "${{8/Content-Type/${{header}}Content-Type}}"; }}
"""


def first_words(tmp_path: Path, server: ApiServer, code: str) -> list[str]:
    certificate = server.folder / "certs/apiserver.crt"
    key = certificate.with_suffix(".key")
    result = tls_server.call(tmp_path, server.port, certificate, key, certificate, WITH_TOKEN + code)
    assert result.returncode == 0, result.stderr
    return [line.split()[0] for line in result.stdout.splitlines()]


def create(server: ApiServer, objects: list[Object]) -> None:
    context = ssl.create_default_context(cafile=server.folder / "certs/apiserver.crt")
    context.verify_flags &= ~ssl.VERIFY_X509_STRICT
    with closing(HTTPSConnection("127.0.0.1", server.port, context=context)) as connection:

        def send(method: str, path: str, content_type: str, body: Object) -> None:
            headers = {"Authorization": f"Bearer {TOKEN}", "Content-Type": f"application/{content_type}"}
            connection.request(method, path, json.dumps(body), headers)
            response = connection.getresponse()
            text = response.read()
            assert response.status < 300, text

        for entry in objects:
            prefix = "api" if entry["apiVersion"] == "v1" else "apis"
            path = f"/{prefix}/{entry['apiVersion']}/namespaces/default/{entry['kind'].lower()}s"
            send("POST", path, "json", entry)
            if status := entry.get("status"):
                send("PATCH", f"{path}/{entry['metadata']['name']}/status", "merge-patch+json", {"status": status})


def test_exactly_the_broken_workloads_are_found(tmp_path: Path, server: ApiServer) -> None:
    create(server, BEFORE)
    assert first_words(tmp_path, server, "save_workloads; workload_faults") == []
    assert "apiservice:v1.apps 1 1" in (tmp_path / "state/workloads").read_text()
    server.kubectl("delete", "--wait=false", "-f", "-", stdin="\n".join(map(json.dumps, BEFORE)))
    create(server, AFTER)
    assert set(first_words(tmp_path, server, "workload_faults")) == BROKEN_IDS


def test_the_check_without_a_folder_reports_and_leaves_nothing(tmp_path: Path, server: ApiServer) -> None:
    certificate = server.folder / "certs/apiserver.crt"
    node = {"apiVersion": "v1", "kind": "Node", "metadata": {"name": "worker1"}}
    server.kubectl("create", "-f", "-", stdin=json.dumps(node))
    server.kubectl("create", "deployment", "report", "--image=report")
    start, call, _ = script_text(["master1", "127.0.0.1", str(server.port), str(certificate)]).rsplit("\n", 2)
    credential = f"admin_credential() {{ cat {certificate} {certificate.with_suffix('.key')}; }}"
    temporary = tmp_path / "temporary"
    temporary.mkdir()
    script = "\n".join([f"export TMPDIR={temporary}", start, WITH_TOKEN, credential, call])
    result = subprocess.run(["bash", "-s"], input=script, capture_output=True, text=True, check=False)
    assert result.returncode == 0, result.stderr
    lines = {" ".join(line.split()[:2]) for line in result.stdout.splitlines()}
    assert {"fault node:worker1", "fault kubelet:worker1", "unavailable deployment:default/report", "checked"} <= lines
    assert list(temporary.iterdir()) == []


def test_a_probe_on_the_last_page_is_found(tmp_path: Path, server: ApiServer) -> None:
    names = [f"pod-{number:04}" for number in range(1001)]
    pod = {"apiVersion": "v1", "kind": "Pod", "spec": {"containers": [CONTAINER]}, "status": {"phase": "Running"}}
    pods = [{**pod, "metadata": {"name": name}} for name in names]
    pods[-1]["spec"] = {"containers": [{**CONTAINER, "readinessProbe": {"tcpSocket": {"port": 80}}}]}
    create(server, pods)
    assert first_words(tmp_path, server, "api_table admin_api /api/v1/pods metadata.name") == names
    assert first_words(tmp_path, server, "read_probe_delay; echo $probe_delay") == ["36"]
