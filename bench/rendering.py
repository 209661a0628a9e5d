"""Measures one `etcd-renumber render` of a thousand clusters with three members each.

It is compared with release 0.3.0, and with ansible-core rendering two templates for each host.
"""

from __future__ import annotations

import contextlib
import os
import re
import subprocess
import sys
import tempfile
import time
from collections.abc import Iterator
from pathlib import Path

from bench.earlier_commit import unpack_commit
from harness.fleet import copy_example
from harness.paths import EXAMPLE

# Ansible would need half an hour for a thousand clusters.
CLUSTERS, ANSIBLE_CLUSTERS = 1000, 10
BIN = Path(sys.executable).parent
LAST_RELEASE = "23b425e"
PLAYBOOK = """- hosts: all
  gather_facts: false
  connection: local
  tasks:
    - ansible.builtin.template: {src: "{{ item }}.j2", dest: "{{ playbook_dir }}/{{ inventory_hostname }}-{{ item }}"}
      loop: [etcd.yaml, kube-apiserver.yaml]
"""


def table() -> Iterator[str]:
    """Yield a Markdown table. Each time runs from the start of the process until everything is written."""
    yield "| | clusters | seconds | milliseconds per cluster | peak memory |"
    yield "|---|---|---|---|---|"
    with tempfile.TemporaryDirectory() as name:
        tmp = Path(name)
        render = [
            BIN / "etcd-renumber",
            "render",
            *(copy_example(tmp / f"c{n}", n).relative_to(tmp) for n in range(CLUSTERS)),
        ]
        yield measure_row("`render`, the first time on a machine", CLUSTERS, tmp, *render, "-o", "first")
        yield measure_row("`render`, with ShellCheck's results cached", CLUSTERS, tmp, *render, "-o", "second")
        yield measure_row("the same with `-j 1`", CLUSTERS, tmp, *render, "-o", "third", "-j", "1")
        if release_checkout := unpack_commit(LAST_RELEASE, tmp):
            # Remove the key that the earlier release does not support.
            for mapping in tmp.glob("c*/mapping.yaml"):
                mapping.write_text(re.sub(r"(?ms)^notes:.*?(?=^contacts:)", "", mapping.read_text()))
            release_render = [
                "env",
                f"PYTHONPATH={release_checkout}/generator",
                sys.executable,
                "-m",
                "etcd_renumber",
                *render[1:],
            ]
            yield measure_row("0.3.0, the first time on a machine", CLUSTERS, tmp, *release_render, "-o", "fourth")
            yield measure_row("0.3.0, with ShellCheck's results cached", CLUSTERS, tmp, *release_render, "-o", "fifth")
        for file in ("etcd.yaml", "kube-apiserver.yaml"):
            text = (EXAMPLE / "facts/master1/manifests" / file).read_text(encoding="utf-8")
            (tmp / f"{file}.j2").write_text(text.replace("192.168.100.10", "{{ new }}"), encoding="utf-8")
        (tmp / "hosts").write_text("".join(f"h{n} new=192.0.2.{n}\n" for n in range(3 * ANSIBLE_CLUSTERS)))
        (tmp / "play.yml").write_text(PLAYBOOK)
        yield measure_row(
            "ansible-core, two templates per host",
            ANSIBLE_CLUSTERS,
            tmp,
            BIN / "ansible-playbook",
            "-i",
            "hosts",
            "play.yml",
        )


def measure_row(title: str, clusters: int, tmp: Path, *command: str | Path) -> str:
    """Run one command in `tmp`, and return its row of the table."""
    env = {
        "XDG_CACHE_HOME": str(tmp / "cache"),
        "ANSIBLE_PIPELINING": "true",
        "ANSIBLE_PYTHON_INTERPRETER": sys.executable,
    }
    os.sync()
    began, peak = time.monotonic(), 0
    with subprocess.Popen(
        command, cwd=tmp, env=os.environ | env, stdin=subprocess.DEVNULL, stdout=subprocess.DEVNULL
    ) as process:
        while process.poll() is None:
            peak = max(peak, memory_of(str(process.pid)))
            time.sleep(0.1)
    assert process.returncode == 0, title
    seconds = time.monotonic() - began
    return f"| {title} | {clusters} | {seconds:.1f} | {seconds / clusters * 1000:.0f} | {peak // 1024} MiB |"


def memory_of(pid: str) -> int:
    """Return the memory of a process and its descendants in KiB. Shared pages count once."""
    # The process may have just exited.
    with contextlib.suppress(OSError, IndexError):
        own_memory = int(re.findall(r"Pss: +(\d+)", Path(f"/proc/{pid}/smaps_rollup").read_text())[0])
        return own_memory + sum(
            memory_of(child) for p in Path(f"/proc/{pid}/task").glob("*/children") for child in p.read_text().split()
        )
    return 0
