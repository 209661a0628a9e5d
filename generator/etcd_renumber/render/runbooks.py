"""The folders that are copied to the hosts: hosts/NAME/, workers/ and apiservers/."""

from __future__ import annotations

from etcd_renumber.assets import template
from etcd_renumber.model.addresses import Address
from etcd_renumber.model.change import Change, Manifest
from etcd_renumber.model.checksums import sha256
from etcd_renumber.model.host_layout import MANIFESTS
from etcd_renumber.model.mapping import Member
from etcd_renumber.model.method import Phase
from etcd_renumber.model.roles import WORKER
from etcd_renumber.render.bash import Code, bash_environment
from etcd_renumber.render.diffs import diff
from etcd_renumber.render.library import library_files, release_checksum
from etcd_renumber.render.node_values import config_files_text, member_values, worker_values, workers_of
from etcd_renumber.render.references import reference_files
from etcd_renumber.render.step_text import SEVERAL_HOSTS, fill, snapshot_hosts

API_SERVER_MANIFEST = "kube-apiserver.yaml"
STOPPED = f"{MANIFESTS}.stopped"
STOPPED_PODS = ("kube-controller-manager.yaml", "kube-scheduler.yaml", "kube-apiserver.yaml", "etcd.yaml")
# RUNBOOK.md shows what is between these two lines.
PHASES_BEGIN = Code("# " + " phases".rjust(98, "-"))
PHASES_END = Code("# " + " end of phases".rjust(98, "-"))


def member_files(change: Change, member: Member) -> dict[str, str]:
    """Return the files of hosts/NAME/, without SHA256SUMS and reconnect.sh."""
    # etcd's manifest is installed last: if it is new after a power failure, all files are.
    manifests = list(reversed(change.manifests[member.name]))
    changed = [manifest for manifest in manifests if manifest.changes]
    node = change.cluster.nodes.get(member.name)
    return {
        **({"config-files.txt": config_files_text([node])} if node else {}),
        "runbook.sh": _member_runbook(change, member, changed),
        "check.sh": template("runbook/check.sh"),
        **library_files(),
        "reviewed.sha256": "".join(f"{sha256(manifest.old)}  {path_of(manifest)}\n" for manifest in manifests),
        **reference_files(change),
        **{f"manifests/{manifest.file}": manifest.new for manifest in changed},
        **{f"masked/{manifest.file}": manifest.old for manifest in change.server_plans[member.name].masked_manifests},
        "manifests.diff": "".join(diff(manifest.file, manifest.old, manifest.new) for manifest in reversed(changed)),
    }


def worker_files(change: Change) -> dict[str, str]:
    """Return the files of workers/, without SHA256SUMS."""
    mapping = change.cluster.mapping
    title = f"Runbook for the workers of cluster {mapping.cluster}, change {mapping.change}"
    if mapping.moves_cluster:
        return {
            "runbook.sh": _cluster_worker_runbook(change, title),
            "config-files.txt": config_files_text(workers_of(change)),
            **reference_files(change),
            **library_files(),
        }
    return {
        "runbook.sh": _shared_runbook(change, "worker", mapping.workers[0].name, title),
        **reference_files(change),
        **library_files(),
    }


def api_server_files(change: Change) -> dict[str, str]:
    """Return the files of apiservers/, without SHA256SUMS."""
    mapping = change.cluster.mapping
    rows = []
    for server in mapping.apiservers or ():
        rows.append([server.name, str(server.address), *change.api_server_plans[server.name].etcd_tls])
    title = f"Runbook for the API servers of cluster {mapping.cluster}, change {mapping.change}"
    files = {
        "runbook.sh": _shared_runbook(change, "api_server", rows[0][0], title, api_servers=rows),
        **reference_files(change),
        **library_files(),
    }
    for name, manifests in change.apiservers.items():
        files[f"{name}/kube-apiserver.reviewed.yaml"] = manifests.old
        files[f"{name}/kube-apiserver.widened.yaml"] = manifests.widened
        files[f"{name}/kube-apiserver.switched.yaml"] = manifests.switched
        widening = diff(API_SERVER_MANIFEST, manifests.old, manifests.widened, "old", "widened")
        switching = diff(API_SERVER_MANIFEST, manifests.widened, manifests.switched, "widened", "switched")
        files[f"{name}/manifests.diff"] = widening + switching
    return files


def path_of(manifest: Manifest) -> str:
    """Return where the host has this file."""
    return manifest.path or f"{MANIFESTS}/{manifest.file}"


def _member_runbook(change: Change, member: Member, changed: list[Manifest]) -> str:
    mapping = change.cluster.mapping
    server_plan = change.server_plans[member.name]
    etcd = change.cluster.facts[member.name].etcd
    restores = not change.method.same_cluster
    lines = [line for line in change.order if line.host == member.name]
    own = {line.phase for line in lines}
    planned = {line.phase for line in change.order}
    once = {phase.name for phase in change.phases_of(member.name) if member.name in change.candidates_for(phase)}
    phases = [phase for phase in change.phases_of(member.name) if phase.name in own | (once & planned)]
    endpoint = next((other for other in mapping.members if other.name == mapping.endpoint and other != member), None)
    move = f"keeps {member.old}" if member.stays else f"{member.old} -> {member.new}"
    addresses: dict[str, object] = {
        "old": member.old,
        "new": member.new,
        "loses_address": not member.stays and not member.old_stays,
    }
    return _render(
        "member",
        change,
        **(member_values(change, member.name) if mapping.moves_cluster else addresses),
        title=f"Runbook for {member.name} ({move}), cluster {mapping.cluster}, change {mapping.change}",
        steps=[f"{line.line}:{line.phase or line.action}" for line in lines],
        phases=[(phase, _comment(change, member.name, phase)) for phase in phases],
        standby=[phase.name for phase in phases if phase.name not in own],
        host=member,
        had_new_address=change.cluster.network(member.name).has_new_address,
        topology=server_plan.topology,
        roles=server_plan.topology.roles,
        layout=server_plan.layout,
        service=etcd.unit.name if etcd and etcd.unit else "",
        listens_on_loopback=server_plan.layout.listens_on_loopback,
        ca_fingerprint=change.ca_fingerprint,
        endpoint=[endpoint.old, endpoint.new] if endpoint and not mapping.moves_cluster else [],
        needs_kubectl=any(phase.needs_kubectl for phase in phases if phase.name in own),
        snapshot_hosts=snapshot_hosts(change, member),
        restores=restores,
        stopped=STOPPED,
        changed_files=[
            (
                manifest.file,
                f"{STOPPED}/{manifest.file}" if restores and manifest.file in STOPPED_PODS else path_of(manifest),
            )
            for manifest in changed
        ],
    )


def _cluster_worker_runbook(change: Change, title: str) -> str:
    """Render the workers' runbook in a move of the whole cluster. It has every step that any worker has."""
    mapping = change.cluster.mapping
    steps_of: dict[str, set[str]] = {worker.name: set() for worker in mapping.workers}
    for line in change.order:
        steps_of.get(line.host, set()).add(line.phase or line.action)
    used = set().union(*steps_of.values())
    steps = [step for step in change.method.steps(change.topology) if step.name in used]
    skipped = {name: [step.name for step in steps if step.name not in own] for name, own in steps_of.items()}
    return _render(
        "cluster_worker",
        change,
        title=title,
        steps=[f":{step.name}" for step in steps],
        skipped_steps=[(name, names) for name, names in skipped.items() if names],
        phases=[(step, _description(change, SEVERAL_HOSTS, step)) for step in steps if isinstance(step, Phase)],
        topology=change.topology,
        roles=WORKER,
        changed_files=[],
        api_port=change.server_plans[mapping.members[0].name].layout.api_port,
        **worker_values(change),
    )


def _shared_runbook(change: Change, kind: str, first_host: str, title: str, **values: object) -> str:
    """Render the runbook that all workers, or all API servers, share. Their step numbers differ, so it has none."""
    layout = change.server_plans[change.cluster.mapping.members[0].name].layout
    ports = [server.port for server in change.api_server_plans.values()]
    phases = [change.step(line) for line in change.order if line.host == first_host]
    return _render(
        kind,
        change,
        title=title,
        steps=[f":{phase.name}" for phase in phases],
        phases=[(phase, _description(change, first_host, phase)) for phase in phases if isinstance(phase, Phase)],
        topology=change.topology,
        layout=layout,
        api_port=ports[0] if ports else layout.api_port,
        **values,
    )


def _render(kind: str, change: Change, **values: object) -> str:
    return (
        bash_environment()
        .get_template(f"runbook/{kind}.sh.j2")
        .render(
            mapping=change.cluster.mapping,
            digest=change.digest,
            old_addresses=_old_addresses_in_certificates(change),
            library_sha256=release_checksum(),
            phases_begin=PHASES_BEGIN,
            phases_end=PHASES_END,
            **values,
        )
    )


def _old_addresses_in_certificates(change: Change) -> list[Address]:
    mapping = change.cluster.mapping
    return [*mapping.moves(), *([mapping.api_address.old] if mapping.api_address else [])]


def _comment(change: Change, host: str, phase: Phase) -> str:
    numbers = [str(line.line) for line in change.order if (line.host, line.phase) == (host, phase.name)]
    place = f"Step{'s' * (len(numbers) > 1)} {' and '.join(numbers)}."
    if not numbers:
        place = "Runs here only if --without leaves out all earlier hosts."
    return f"{place} {_description(change, host, phase)}"


def _description(change: Change, host: str, phase: Phase) -> str:
    text = fill(phase.description, change, host)
    return f"Checks this manual step: {text}" if phase.manual else text
