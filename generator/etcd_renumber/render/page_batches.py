"""The numbered table of RUNBOOK.md for a move of the whole cluster. It has one row for each batch of nodes."""

from __future__ import annotations

from collections.abc import Iterator, Sequence
from itertools import chain, groupby

from etcd_renumber.methods.whole_cluster import CONFIRMING_PHASE
from etcd_renumber.model.change import Change, PlanStep
from etcd_renumber.model.method import Action, InBatches, Step
from etcd_renumber.phases.prepare import PREPARE
from etcd_renumber.render.markdown import BREAK, code
from etcd_renumber.render.page_steps import SNAPSHOT_NOTE, describe_manual_step, step_range, takes_snapshot
from etcd_renumber.render.step_text import fill_for_nodes

# A larger batch is shown as its first and its last node.
MAX_NAMES = 10
# If more batches of workers have the same steps, all but the first share one row.
MAX_BATCHES = 12

# One step on the nodes that may run it at the same time.
Batch = list[PlanStep]
# The steps that one group of nodes completes before the next group begins.
Round = list[Batch]


def batches_of(steps: Sequence[PlanStep]) -> list[Batch]:
    """Return the steps, grouped by batch."""
    return [list(lines) for _, lines in groupby(steps, lambda line: line.batch or line.line)]


def batch_rows(change: Change, stage: Sequence[PlanStep]) -> Iterator[list[str]]:
    """Yield the cells of each row: steps, hosts, description, command and rollback."""
    servers = change.server_plans.keys()
    steps = {step.name: step for step in change.method.steps(change.topology)}
    described: dict[str, int] = {}
    for rounds in _rounds_by_entry(change, stage):
        for has_server, group in groupby(rounds, lambda round_: any(host in servers for host in _hosts_in(round_))):
            similar = list(group)
            shown = similar if has_server or len(similar) <= MAX_BATCHES else similar[:1]
            for batch in chain.from_iterable(shown):
                step = steps[_name(batch)]
                yield _row(change, step, batch, _describe_once(change, step, batch, described))
            if others := similar[len(shown) :]:
                yield _summary_row(change, steps, others)


def _rounds_by_entry(change: Change, stage: Sequence[PlanStep]) -> Iterator[list[Round]]:
    """Yield the rounds of each entry in the method's order."""
    places = {
        step.name: (index, position)
        for index, entry in enumerate(change.method.order)
        if isinstance(entry, InBatches)
        for position, step in enumerate(entry.steps)
    }
    for _, batches in groupby(batches_of(stage), lambda batch: places.get(_name(batch), (-1, 0))[0]):
        rounds: list[Round] = []
        previous = -1
        for batch in batches:
            position = places.get(_name(batch), (-1, 0))[1]
            if not rounds or position <= previous:
                rounds.append([])
            rounds[-1].append(batch)
            previous = position
        yield rounds


def _describe_once(change: Change, step: Step, batch: Batch, described: dict[str, int]) -> str:
    """Return the description, or refer to an earlier step that differs only in the host's own addresses.

    `described` has the first step number for each description so far. This function adds to it.
    """
    hosts = [line.host for line in batch]
    text = step.description
    if step.name == PREPARE.name and takes_snapshot(change, hosts[0]):
        text += SNAPSHOT_NOTE
    first = described.setdefault(fill_for_nodes(text, change, hosts, by_name=False), batch[0].line)
    if first == batch[0].line or isinstance(step, Action) or step.manual:
        return fill_for_nodes(text, change, hosts, by_name=len(hosts) == 1)
    reference = f"Like step {first}, for {'this host' if len(hosts) == 1 else 'these hosts'}."
    stops_timer = change.topology.automates_network and step.name in CONFIRMING_PHASE.values()
    return f"{reference} Use a new ssh session." if stops_timer else reference


def _row(change: Change, step: Step, batch: Batch, description: str) -> list[str]:
    hosts = [line.host for line in batch]
    names = ", ".join(hosts) if len(hosts) <= MAX_NAMES else f"{len(hosts):,} nodes: {hosts[0]} to {hosts[-1]}"
    return [
        step_range(batch),
        names,
        _with_link(step, description),
        _command(change, step, batch),
        _for_each_host(step.rollback, change, hosts),
    ]


def _summary_row(change: Change, steps: dict[str, Step], rounds: Sequence[Round]) -> list[str]:
    """Return one row for many batches of workers."""
    lines = [line for round_ in rounds for batch in round_ for line in batch]
    hosts = list(dict.fromkeys(line.host for line in lines))
    by_step = {name: own for name in steps if (own := [line for line in lines if _name([line]) == name])}
    size = max(len(_hosts_in(round_)) for round_ in rounds)
    description = (
        f"The same for {len(rounds):,} more batches, each of up to {size:,} in the order of workers/runbook.sh. "
        "Complete one batch before you begin the next."
    )
    rollbacks = (fill_for_nodes(steps[name].rollback, change, hosts, by_name=False) for name in reversed(by_step))
    return [
        step_range(lines),
        f"{len(hosts):,} workers: {hosts[0]} to {hosts[-1]}",
        description,
        BREAK.join(_command(change, steps[name], own) for name, own in by_step.items()),
        BREAK.join(dict.fromkeys(rollbacks)),
    ]


def _with_link(step: Step, description: str) -> str:
    if isinstance(step, Action):
        return f"{description} [How](#address-changes)"
    return describe_manual_step(step, description) if step.manual else description


def _command(change: Change, step: Step, lines: Sequence[PlanStep]) -> str:
    if not isinstance(step, Action):
        return f"Then: {code(lines[0].command)}" if step.manual else code(lines[0].command)
    hosts = [line.host for line in lines]
    by_hand = _for_each_host(code(step.command), change, hosts)
    if program := change.cluster.mapping.address_command:
        automatic = code(" ".join((*program.split(), "HOST", step.name, "OLD", "NEW")))
        return f"By hand: {by_hand}{BREAK}run.sh runs this on its own machine instead: {automatic}"
    return by_hand


def _for_each_host(text: str, change: Change, hosts: Sequence[str]) -> str:
    """Return the text once if it is the same for all hosts, and otherwise once for each."""
    if len(hosts) > MAX_NAMES:
        return fill_for_nodes(text, change, hosts, by_name=False)
    texts = {host: fill_for_nodes(text, change, [host], by_name=True) for host in hosts}
    if len(set(texts.values())) == 1:
        return texts[hosts[0]]
    return BREAK.join(f"{host}: {own}" for host, own in texts.items())


def _name(batch: Batch) -> str:
    return batch[0].phase or batch[0].action


def _hosts_in(round_: Round) -> set[str]:
    return {line.host for batch in round_ for line in batch}
