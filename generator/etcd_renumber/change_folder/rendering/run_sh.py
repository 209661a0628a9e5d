"""run.sh: the order of RUNBOOK.md over ssh. Its values are the only thing in it that two changes differ in."""

from __future__ import annotations

import shlex
from collections.abc import Iterator

from etcd_renumber.change_folder.rendering.environment import environment
from etcd_renumber.model.addresses import ssh_targets
from etcd_renumber.model.assets import template
from etcd_renumber.model.change import Change, Line, Member
from etcd_renumber.model.hashes import sha256
from etcd_renumber.planning.shape import MANIFESTS

# In the order in which a reviewer meets it: the verbs and the order, a line, the way to a host, what is sent there.
PARTS = tuple(f"run_sh/{name}.sh" for name in ("order", "line", "folder", "ssh", "there"))


def run_script(change: Change, files: dict[str, str]) -> str:
    """The bash of run.sh. `files` are the rendered files of the hosts: it knows each folder by the sha256 of its list."""
    mapping = change.cluster.mapping
    # What only some changes need: hosts without an etcd; phases with words that are known when the change runs.
    only_here = {
        "workers": mapping.workers or mapping.apiservers,
        "restore": not change.method.same_cluster,
    }
    parts = (*PARTS, *(f"run_sh/{name}.sh" for name, is_needed in only_here.items() if is_needed))
    return (
        environment()
        .get_template("run_sh/run.sh.j2")
        .render(
            cluster=mapping.cluster,
            change=mapping.change,
            method=mapping.method,
            digest=change.digest,
            values="\n".join(_values(change, files)),
            parts=[template(part).rstrip() for part in parts],
        )
    )


def _values(change: Change, files: dict[str, str]) -> Iterator[str]:
    mapping = change.cluster.mapping
    yield f"readonly CLUSTER={mapping.cluster} CHANGE={mapping.change} DIGEST={change.digest}"
    last, command = (shlex.quote(word or "") for word in (change.method.last_change, mapping.address_command))
    yield f"readonly LAST_CHANGE={last} ADDRESS_COMMAND={command}"
    yield "# name, folder, sha256 of its SHA256SUMS, manifest of etcd, how the sha256 of that begins, before and after, old and new"
    yield "# address, and where ssh finds the host"
    yield from _list("HOSTS", (_row(files, *host) for host in _hosts(change)))
    yield from _list("ORDER", (f"{line.line} {line.host} {_what(line, change)}" for line in change.order))


def _list(name: str, values: Iterator[str]) -> Iterator[str]:
    yield f"readonly -a {name}=("
    yield from (f"  {shlex.quote(value)}" for value in values)
    yield ")"


def _row(files: dict[str, str], name: str, folder: str, rest: str) -> str:
    return f"{name} {folder} {sha256(files[f'{folder}/SHA256SUMS'])} {rest}"


def _hosts(change: Change) -> Iterator[tuple[str, str, str]]:
    mapping = change.cluster.mapping
    for m in mapping.members:
        etcd = change.manifests[m.name][0]
        sums = "|".join(dict.fromkeys(sha256(text)[:12] for text in (etcd.old, etcd.new)))
        ssh = " ".join(ssh_targets(m.ssh, str(m.old), str(m.new), m.old_stays))
        manifest = etcd.path or f"{MANIFESTS}/{etcd.file}"
        yield m.name, f"hosts/{m.name}", f"{manifest} {sums} {m.old} {m.new} {ssh}"
    # Without an etcd a host is known by the name of its Node, and keeps its address.
    for w in mapping.workers:
        yield w.name, "workers", f"- - - - {' '.join(w.ssh) or w.name}"
    for a in mapping.apiservers or ():
        yield a.name, "apiservers", f"- - - - {' '.join(a.ssh) or a.address}"


def _what(line: Line, change: Change) -> str:
    """The command without what only restore.sh can know, or what happens to an address."""
    if line.kind == "phase":
        return f"bash runbook.sh apply {line.phase}"
    member: Member = next(m for m in change.cluster.mapping.members if m.name == line.host)
    return {
        "add": f"add {member.new}",
        "remove": f"remove {member.old}",
        "replace": f"replace {member.old} by {member.new}",
    }[line.action]
