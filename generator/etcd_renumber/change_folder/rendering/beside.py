"""workers/ and apiservers/: one short runbook.sh for all hosts of a kind, which finds out there which one it is on."""

from __future__ import annotations

from etcd_renumber.change_folder.rendering.diffs import diff
from etcd_renumber.change_folder.rendering.environment import environment, inlined
from etcd_renumber.change_folder.rendering.reached import reached
from etcd_renumber.change_folder.rendering.scripts import Value, block
from etcd_renumber.manifests.apiserver import FILE, flags_of
from etcd_renumber.methods.beside import APISERVERS, WORKERS
from etcd_renumber.methods.method import Script
from etcd_renumber.model.change import Change
from etcd_renumber.planning.shape import port_of, shape_of

STEM = FILE.removesuffix(".yaml")
SHARED = ("beside", "main", "host", "ask", "places")


def worker_files(change: Change) -> dict[str, str]:
    """Of the folder workers/, its list apart."""
    members = {m.name: m for m in change.cluster.mapping.members}
    rows = [f"{w.name} {w.calls} {members[w.calls].old} {members[w.calls].new}" for w in change.cluster.mapping.workers]
    return {"runbook.sh": _script(change, WORKERS, "workers", "worker", {"WORKERS": rows})}


def apiserver_files(change: Change) -> dict[str, str]:
    """Of the folder apiservers/, its list apart: the script, and three manifests of each host."""
    rows = []
    for one in change.cluster.mapping.apiservers or ():
        flags = flags_of(change.apiservers[one.name].old)
        etcd = (flags.get(name, "") for name in ("etcd-certfile", "etcd-keyfile", "etcd-cafile"))
        rows.append(" ".join((one.name, str(one.address), *etcd)))
    files = {"runbook.sh": _script(change, APISERVERS, "apiservers", "apiserver", {"APISERVERS": rows})}
    for name, m in change.apiservers.items():
        files[f"{name}/{STEM}.reviewed.yaml"] = m.old
        files[f"{name}/{STEM}.widened.yaml"] = m.widened
        files[f"{name}/{STEM}.switched.yaml"] = m.switched
        files[f"{name}/manifests.diff"] = diff(FILE, m.old, m.widened, "old", "widened") + diff(
            FILE, m.widened, m.switched, "widened", "switched"
        )
    return files


def _script(change: Change, script: Script, about: str, part: str, rows: dict[str, list[str]]) -> str:
    mapping = change.cluster.mapping
    phases = list(dict.fromkeys(line.phase for line in change.order if change.script(line.host) is script))
    shape = shape_of(change.cluster.facts[mapping.members[0].name])
    apis = [flags_of(m.old) for m in change.apiservers.values()]
    ports = {str(port_of(flags)) for flags in apis}
    values: dict[str, Value] = {
        "CLUSTER": mapping.cluster,
        "CHANGE": mapping.change,
        "DIGEST": change.digest,
        "ORDER": " ".join(phases),
        "MEMBERS": [f"{m.name} {m.old} {m.new}" for m in mapping.members],
        **rows,
        "PKI": "/etc/kubernetes/pki",
        "CLIENT_PORT": str(shape.client_port),
        "API_PORT": ports.pop() if ports else str(shape.api_port),
        "FAMILY": str(mapping.members[0].old.version),
    }
    names = (part, *SHARED, *(["objects"] if "cluster" in phases else []))
    texts = inlined(tuple(f"plain/{n}.sh" for n in names), change.method.asked | {"beside"})
    return (
        environment()
        .get_template("plain/beside.sh.j2")
        .render(
            about=about,
            cluster=mapping.cluster,
            change=mapping.change,
            digest=change.digest,
            values=block(values),
            parts=reached(tuple(texts), tuple(phases)),
        )
    )
