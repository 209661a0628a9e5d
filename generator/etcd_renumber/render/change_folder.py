"""Renders every file of a change folder."""

from __future__ import annotations

from etcd_renumber.model.change import Change
from etcd_renumber.model.checksums import sha256
from etcd_renumber.render.diffs import diff
from etcd_renumber.render.markdown import to_html
from etcd_renumber.render.page import render_page
from etcd_renumber.render.reconnect import render_reconnect_sh
from etcd_renumber.render.run_sh import render_run_sh
from etcd_renumber.render.runbooks import api_server_files, member_files, worker_files


def render(change: Change) -> dict[str, str]:
    """Return the text of each file by its path in the folder. The same change gives the same bytes."""
    mapping = change.cluster.mapping
    reconnect = {"reconnect.sh": render_reconnect_sh(change.reconnect)} if change.reconnect else {}
    files = {"change.json": change.json, **reconnect}
    for server in mapping.servers:
        scripts = reconnect if change.roles_of(server.name).member else {}
        files |= _folder(f"hosts/{server.name}", member_files(change, server) | scripts)
    files["hosts/diff.txt"] = _differences(change, files)
    if mapping.workers:
        files |= _folder("workers", worker_files(change))
    if change.apiservers:
        files |= _folder("apiservers", api_server_files(change))
    files["run.sh"] = render_run_sh(change, files)
    files["RUNBOOK.md"] = render_page(change, files)
    files["RUNBOOK.html"] = to_html(files["RUNBOOK.md"])
    files["SHA256SUMS"] = format_checksums(files)
    return files


def format_checksums(files: dict[str, str]) -> str:
    """Return what `sha256sum` prints for these files, sorted by name."""
    return "".join(f"{sha256(files[name])}  {name}\n" for name in sorted(files))


def _folder(name: str, files: dict[str, str]) -> dict[str, str]:
    return {f"{name}/{file}": text for file, text in {**files, "SHA256SUMS": format_checksums(files)}.items()}


def _differences(change: Change, files: dict[str, str]) -> str:
    """Return how each server's runbook differs from that of the first member."""
    first, *others = (f"hosts/{server.name}" for server in change.cluster.mapping.servers)
    text = f"# How each runbook.sh differs from {first}/runbook.sh\n"
    for other in others:
        text += diff("runbook.sh", files[f"{first}/runbook.sh"], files[f"{other}/runbook.sh"], first, other, context=0)
    return text
