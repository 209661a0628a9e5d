"""Measures the search for references on a real kube-apiserver, beside one `kubectl get` of the same objects."""

from __future__ import annotations

import http.client
import json
import os
import ssl
import statistics
import subprocess
import tempfile
import time
from collections.abc import Iterator
from pathlib import Path
from typing import Any

from etcd_renumber.model.reference_rules import rules_text
from harness.api_server import TOKEN, ApiServer, api_server
from harness.paths import TEMPLATES

SIZES = (0, 5_000, 10_000, 20_000)
RUNS = int(os.environ.get("RUNS", "3"))
# One object in a hundred has a reference.
REFERENCE_INTERVAL = 100
SEARCH = f"""set -o errexit -o pipefail
source {TEMPLATES}/lib/core/spans.sh
for part in scanner search judgement; do source {TEMPLATES}/lib/references/$part.sh; done
search_objects "$(<rules)" 600 | judge_references "$(<rules)" scope
"""
PLAIN_LIST = "kubectl get pods,deployments,configmaps --all-namespaces --output=json >/dev/null"


def make_object(number: int) -> tuple[str, dict[str, Any]]:
    """Return the path and the body of a Pod, a Deployment or a ConfigMap. Each has ten settings and one address."""
    address = "192.168.100.51" if number % REFERENCE_INTERVAL == 0 else f"10.7.{number // 250}.{number % 250}"
    settings = {f"SETTING_{index}": f"value {index} of object {number}" for index in range(10)} | {"HOST": address}
    metadata = {"name": f"object-{number}", "labels": {"app": "bench"}}
    variables = [{"name": name, "value": value} for name, value in settings.items()]
    pod = {"metadata": metadata, "spec": {"containers": [{"name": "main", "image": "example:1.2", "env": variables}]}}
    if number % 3 == 0:
        return "/api/v1/namespaces/default/pods", pod
    if number % 3 == 1:
        spec = {"selector": {"matchLabels": metadata["labels"]}, "template": pod}
        return "/apis/apps/v1/namespaces/default/deployments", {"metadata": metadata, "spec": spec}
    return "/api/v1/namespaces/default/configmaps", {"metadata": metadata, "data": settings}


def create_objects(api: ApiServer, numbers: range) -> None:
    """Create the objects with these numbers."""
    context = ssl.create_default_context(cafile=api.folder / "certs/apiserver.crt")
    connection = http.client.HTTPSConnection("127.0.0.1", api.port, context=context)
    for path, body in map(make_object, numbers):
        connection.request("POST", path, json.dumps(body), {"Authorization": f"Bearer {TOKEN}"})
        response = connection.getresponse()
        text = response.read()
        if response.status != http.HTTPStatus.CREATED:
            raise RuntimeError(text)
    connection.close()


def measure(script: str, folder: Path, expected_lines: int) -> str:
    """Return two cells: the median time, and the memory of the largest process."""
    environment = {**os.environ, "PATH": f"{folder}:{os.environ['PATH']}", "LC_ALL": "C", "HOME": str(folder)}
    seconds, kibibytes = [], []
    for _ in range(RUNS):
        started = time.monotonic()
        with (folder / "output").open("w") as output:
            process = subprocess.Popen(["bash", "-c", script], cwd=folder, env=environment, stdout=output)
            _, process.returncode, usage = os.wait4(process.pid, 0)
        seconds.append(time.monotonic() - started)
        kibibytes.append(usage.ru_maxrss)
        lines = (folder / "output").read_text().splitlines()
        if process.returncode or len(lines) != expected_lines:
            raise RuntimeError(f"status {process.returncode}, and {len(lines)} of {expected_lines} lines: {lines[:3]}")
    return f"{statistics.median(seconds):.1f} s | {max(kibibytes) // 1024} MiB"


def table() -> Iterator[str]:
    """Yield a Markdown table with a row for each number of objects."""
    yield "| objects | search | its largest process | `kubectl get -o json` | its memory |"
    yield "|---|---|---|---|---|"
    with tempfile.TemporaryDirectory() as tmp, api_server(Path(tmp, "api"), "1.34.3", "192.168.100.10") as api:
        folder = Path(tmp)
        (folder / "rules").write_text(rules_text())
        (folder / "scope").write_text("move\t192.168.100.51\t192.168.110.51\tremoved\nsubnet\t192.168.100.0/24\n")
        (folder / "kubectl").write_text(f'#!/bin/sh\nexec {api.programs}/kubectl "$@" --kubeconfig={api.kubeconfig}\n')
        (folder / "kubectl").chmod(0o755)
        existing = 0
        for size in SIZES:
            create_objects(api, range(existing, size))
            existing = size
            search = measure(SEARCH, folder, size // REFERENCE_INTERVAL)
            yield f"| {size:,} | {search} | {measure(PLAIN_LIST, folder, 0)} |"
