"""Render run.sh, which runs the steps of RUNBOOK.md over ssh. Only its block of values differs between changes."""

from __future__ import annotations

import shlex
from collections.abc import Iterable, Iterator
from functools import cache

from etcd_renumber.assets import template
from etcd_renumber.methods import ALL_ORDERS
from etcd_renumber.methods.whole_cluster import CONFIRMING_PHASE
from etcd_renumber.model.addresses import ssh_targets
from etcd_renumber.model.change import Change, PlanStep
from etcd_renumber.model.checksums import sha256
from etcd_renumber.model.host_layout import MANIFESTS
from etcd_renumber.model.method import Phase
from etcd_renumber.render.environment import environment
from etcd_renumber.render.run_sh_texts import hold_notes, next_tasks, rollback_impact, service_moves
from etcd_renumber.render.step_text import fill

# The files of templates/run_sh/, in the order in which they appear in the script.
PARTS = (
    *("main", "plan", "stages", "batches", "phases", "timers", "manual_steps", "addresses", "cutover"),
    *("restore", "undo", "folder", "hosts", "jobs", "connections", "password", "password_helpers", "remote"),
    *("timing", "progress", "ending", "output"),
)
ADDRESS_INSTRUCTIONS = {"add": "add {new}", "remove": "remove {old}", "replace": "replace {old} with {new}"}
REVERSE_INSTRUCTIONS = {
    "add": "remove {new}",
    "remove": "add {old}",
    # run.sh reverses this action only in a cut-over.
    "replace": "shut down, connect to the old network, and boot with {old}",
}


def render_run_sh(change: Change, files: dict[str, str]) -> str:
    """Return the script. `files` are the rendered files of the hosts, whose checksums it contains."""
    # The first paragraph of a library file is a comment about that file.
    _, _, progress = template("lib/core/progress.sh").partition("\n\n")
    parts = [*(template(f"run_sh/{name}.sh") for name in PARTS), progress]
    return (
        environment()
        .get_template("run_sh/run.sh.j2")
        .render(values="\n".join(_values(change, files)), parts=[part.rstrip() for part in parts])
    )


def manual_phase_names() -> list[str]:
    """Return the names of the manual steps of all methods."""
    steps = (step for method in ALL_ORDERS for step in method.all_steps())
    return sorted({step.name for step in steps if isinstance(step, Phase) and step.manual})


def _values(change: Change, files: dict[str, str]) -> Iterator[str]:
    mapping = change.cluster.mapping
    yield f"readonly CLUSTER={mapping.cluster} CHANGE={mapping.change} DIGEST={change.digest}"
    yield f"readonly MOVES_CLUSTER={'yes' if mapping.moves_cluster else 'no'}"
    yield f"readonly CUTS_OVER={'yes' if mapping.cuts_over else 'no'}"
    yield f"readonly HAS_BASELINE={'yes' if mapping.moves_cluster and not mapping.recovers else 'no'}"
    yield f"readonly ADDRESS_COMMAND={shlex.quote(mapping.address_command or '')}"
    yield "# The phase whose verify must pass before an old address is removed."
    yield f"readonly VERIFY_BEFORE_REMOVE={shlex.quote(change.method.last_change)}"
    yield "# NAME FOLDER FOLDER_CHECKSUM ETCD_MANIFEST MANIFEST_CHECKSUMS OLD NEW SSH_TARGET..."
    yield "# The manifest has one checksum from before the change, and one from after it."
    yield from _array("HOSTS", _host_rows(change, files))
    yield "# NUMBER BATCH HOST phase|manual|address NAME [INSTRUCTION]"
    yield "# Steps with the same BATCH run at the same time."
    yield from _array("STEPS", (_step_row(change, line) for line in change.order))
    yield "# ARMING CONFIRMING: the first step starts a rollback timer, and the second one stops it."
    yield from _array("TIMED_STEPS", _timed_rows(change))
    yield "# NUMBER INSTRUCTION"
    yield from _array("UNDO_STEPS", _undo_rows(change, files) if mapping.moves_cluster else ())
    yield "# NUMBER HOST...: a step that runs once per cluster, and the hosts that can run it."
    yield from _array("SINGLE_STEPS", _single_step_rows(change))
    yield from _array("MANUAL_PHASES", manual_phase_names())
    yield "# NAME|FIRST_STEP|LAST_STEP|TITLE|QUESTION|STATE"
    yield from _array("STAGES", _stage_rows(change))
    yield "# Texts for the operator."
    api = mapping.api_address
    yield f"readonly API_MOVE={shlex.quote(f'{api.old} -> {api.new}' if api else '')}"
    yield f"readonly ROLLBACK_IMPACT={shlex.quote(rollback_impact(mapping))}"
    yield from _array("SERVICE_MOVES", service_moves(change))
    yield from _array("HOLD_NOTES", hold_notes(change))
    yield from _array("NEXT_TASKS", next_tasks(change))


def _array(name: str, values: Iterable[str]) -> Iterator[str]:
    yield f"readonly -a {name}=("
    yield from (f"  {shlex.quote(value)}" for value in values)
    yield ")"


def _host_rows(change: Change, files: dict[str, str]) -> Iterator[str]:
    def row(name: str, folder: str, *columns: object) -> str:
        return " ".join([name, folder, sha256(files[f"{folder}/SHA256SUMS"]), *map(str, columns)])

    mapping = change.cluster.mapping
    for member in mapping.members:
        etcd = change.manifests[member.name][0]
        manifest = etcd.path or f"{MANIFESTS}/{etcd.file}"
        checksums = "|".join(dict.fromkeys(sha256(text)[:12] for text in (etcd.old, etcd.new)))
        targets = ssh_targets(member.ssh, str(member.old), str(member.new), member.old_stays)
        yield row(member.name, f"hosts/{member.name}", manifest, checksums, member.old, member.new, *targets)
    # A host without etcd has no manifest to identify it. A worker has addresses only if the whole cluster moves.
    for node in mapping.control_plane:
        targets = ssh_targets(node.ssh, str(node.old), str(node.new), node.old_stays)
        yield row(node.name, f"hosts/{node.name}", "- -", node.old, node.new, *targets)
    for worker in mapping.workers:
        if worker.old:
            targets = ssh_targets(worker.ssh, str(worker.old), str(worker.new), worker.old_stays)
            yield row(worker.name, "workers", "- -", worker.old, worker.new, *targets)
        else:
            yield row(worker.name, "workers", "- - - -", *(worker.ssh or [worker.name]))
    for server in mapping.apiservers or ():
        yield row(server.name, "apiservers", "- - - -", *(server.ssh or [server.address]))


def _step_row(change: Change, line: PlanStep) -> str:
    start = f"{line.line} {line.batch or line.line} {line.host}"
    if line.kind == "address":
        instruction = line.text if change.topology.cuts_over else ADDRESS_INSTRUCTIONS[line.action]
        return f"{start} address {line.action} {fill(instruction, change, line.host)}"
    if line.manual:
        return f"{start} manual {line.phase} {fill(change.step(line).description, change, line.host)}"
    return f"{start} phase {line.phase}"


def _stage_rows(change: Change) -> Iterator[str]:
    for stage, lines in change.stages.items():
        yield f"{stage.name}|{lines[0].line}|{lines[-1].line}|{stage.title}|{stage.question}|{stage.state}"


def _single_step_rows(change: Change) -> Iterator[str]:
    for line in change.order:
        if line.host in change.server_plans and (hosts := change.candidates_for(change.step(line))):
            yield f"{line.line} {' '.join(hosts)}"


def _timed_rows(change: Change) -> Iterator[str]:
    numbers = {(line.host, line.phase): line.line for line in change.order}
    for line in change.order:
        if line.phase in CONFIRMING_PHASE:
            yield f"{line.line} {numbers[line.host, CONFIRMING_PHASE[line.phase]]}"


def _undo_rows(change: Change, files: dict[str, str]) -> Iterator[str]:
    """Yield a row for each step that has something to undo."""

    @cache
    def has_undo(folder: str, phase: str) -> bool:
        return f"\nundo_{phase.replace('-', '_')}() {{" in files[f"{folder}/runbook.sh"]

    for line in change.order:
        if line.kind == "address":
            yield f"{line.line} {fill(REVERSE_INSTRUCTIONS[line.action], change, line.host)}"
        elif line.manual:
            yield f"{line.line} {fill(change.step(line).rollback, change, line.host)}"
        elif has_undo(change.folder_of(line.host), line.phase):
            yield f"{line.line} bash runbook.sh undo {line.phase}"
