"""A rehearsal: the bytes of a change folder run against a replica of its cluster, and what came of it written down."""

from __future__ import annotations

import subprocess
from collections.abc import Callable
from contextlib import ExitStack
from dataclasses import replace
from datetime import datetime, timezone
from pathlib import Path

from etcd_renumber.manifests.etcd import is_etcd, names_in, on_the_command_line
from etcd_renumber.model.change import Change
from etcd_renumber.model.problem import Problem, Refused
from etcd_renumber.model.run import FILE, Run, to_json
from etcd_renumber.planning.plan import moved_before
from etcd_renumber.rehearsal import subnets
from etcd_renumber.rehearsal.binaries import etcd_choice
from etcd_renumber.rehearsal.binaries.etcd_choice import Chosen
from etcd_renumber.rehearsal.build_record import Options, Seen, record
from etcd_renumber.rehearsal.drills import Drills, drills
from etcd_renumber.rehearsal.etcd_steps import describe, etcd_steps, skipped_steps
from etcd_renumber.rehearsal.open_change import rehearsable
from etcd_renumber.rehearsal.output_folder import put, results
from etcd_renumber.rehearsal.progress import Progress, Tell
from etcd_renumber.rehearsal.replica import Replica
from etcd_renumber.rehearsal.replica_hosts import hosts, show_reviewed_ca
from etcd_renumber.rehearsal.requirements import probe
from etcd_renumber.rehearsal.runner import Pausing, Stage
from etcd_renumber.rehearsal.simulated.load_client import Writer
from etcd_renumber.rehearsal.simulated.testbed import Bed
from etcd_renumber.rehearsal.verdict import cluster, faults_at_the_end, faults_of_the_load, seats
from etcd_renumber.reports.run_report import reports
from etcd_renumber.validation.etcd_flags import out_of_place

RATE = 10.0  # writes a second, by each writer


def rehearse(folder: Path, options: Options, tell: Tell, keep: Callable[[Replica], None] | None = None) -> Run:
    """Carry out the change folder's whole order; its reports lie in its rehearsal/ afterwards.

    `tell` hears about every line, many times a second. `keep` is called with the replica before it goes. Raises Refused,
    before anything was built, for what cannot be rehearsed.
    """
    whole = rehearsable(folder)
    change = etcd_steps(whole)
    asked = drills(list(options.fail), change)
    chosen = etcd_choice.choose(options.etcd, _images(change), lambda line: tell(Progress(0, 0, "", line, 0, 0, 0)))
    _fits(change, options, chosen)
    probe(nat=change.method.begins_down)
    with results(folder) as scratch, ExitStack() as up:
        try:
            bed = up.enter_context(Bed(hosts(change), chosen.folder, snapshot=options.snapshot))
            replica = _furnished(change, folder, bed)
        except (RuntimeError, TimeoutError, subprocess.SubprocessError) as error:
            hint = "nothing was rehearsed; the test cluster was removed"
            said = " / ".join(line.strip() for line in str(error).splitlines() if line.strip())
            fact = f"the test cluster did not start: {said}"
            raise Refused(Problem(fact, str(folder), hint=hint, code="test-cluster-start-failed")) from None
        began = datetime.now(timezone.utc)
        with bed.writer(options.writers, RATE * options.writers) as writer:
            stage, seen, faults = carried_out(replica, writer, options, asked, tell)
        run = record(stage, seen, tuple(faults), options, chosen, began)
        if skipped := skipped_steps(whole, change):
            note = f"steps that need a real cluster and were not rehearsed: {describe(skipped)}"
            run = replace(run, skipped_steps=len(skipped), assumed=(note, *run.assumed))
        put(scratch, {**reports(run), FILE: to_json(run)})
        if keep:
            keep(replica)
    return run


def _furnished(change: Change, folder: Path, bed: Bed) -> Replica:
    """The bed as the change folder wants it, healthy."""
    there = [a.name for a in change.cluster.mapping.apiservers or ()]
    replica = Replica(
        change, folder, bed, subnets.bits, ways=lambda host: subnets.put_ways(host, change), workers=there
    )
    replica.copy_folders()
    for member in replica.roster:
        show_reviewed_ca(bed[member.name], change)
        subnets.may_keep_secondaries(bed[member.name])
        subnets.soon_know_who_is_absent(bed[member.name])
        subnets.put_ways(bed[member.name], change)
    for name in there:
        subnets.put_ways(bed[name], change)
    bed.wait_healthy(120)
    return replica


def carried_out(
    replica: Replica, writer: Writer, options: Options, asked: Drills, tell: Tell, api: Pausing | None = None
) -> tuple[Stage, Seen, list[str]]:
    """The story: a healthy cluster under load, the order, then what is there. Also every fault, those of the stage first."""
    before, (id_before, term_before) = seats(replica), cluster(replica)
    stage = Stage(replica, writer, asked, tell, api)
    try:
        replica.add_addresses_that_hosts_had()
        writer.wait_for(options.writers * 5)
        if options.crash or replica.change.method.begins_down:
            stage.everybody_stops(options.crash)
        if options.crash and not replica.change.method.keeps_quorum:
            replica.let_etcd_run()
        stage.carry_out()
        if not stage.faults:
            writer.wait_for(options.writers * 5)
    except (RuntimeError, TimeoutError) as error:
        stage.faults.append(f"after {stage.last}: {error}")
    writer.stop()
    finished = not stage.faults
    faults, lost = faults_of_the_load(writer)
    after, (id_after, term_after) = seats(replica), cluster(replica)
    if finished:
        faults += faults_at_the_end(replica, before, after, (id_before, id_after))
    seen = Seen(before, after, (id_before, id_after), (term_before, term_after), tuple(lost))
    return stage, seen, [*stage.faults, *faults]


def _images(change: Change) -> list[str]:
    return [f.etcd.image for f in change.cluster.facts.values() if f.etcd]


def _fits(change: Change, options: Options, chosen: Chosen) -> None:
    """What cannot end well is refused before anything is built."""
    problems: list[Problem] = []
    problems += _strange(change, chosen)
    problems += crashes_in_vain(change, options) + cannot_be_founded(change)
    if options.snapshot and not options.snapshot.is_file():
        problems.append(Problem("the snapshot file does not exist", str(options.snapshot), code="snapshot-not-found"))
    if problems:
        raise Refused(*problems)


def cannot_be_founded(change: Change) -> list[Problem]:
    """A replica begins on the old addresses, with the manifests of the facts: these must have them."""
    there = moved_before(change)
    if not there:
        return []
    names = ", ".join(there)
    fact = f"the manifests of {names} already use the new addresses, so a test cluster cannot start on the old ones"
    hint = (
        "copy the mapping and the facts, put the old addresses back into the copied manifests (start with etcd.yaml of "
        "these members), and rehearse the copy; this runs the method from its first step, with a different digest"
    )
    return [Problem(fact, hint=hint, code="rehearsal-of-moved-members")]


def crashes_in_vain(change: Change, options: Options) -> list[Problem]:
    """Why --crash does not fit the method."""
    mapping, problems = change.cluster.mapping, []
    if options.crash and change.method.needs_quorum:
        fact = f"--crash works only with bridge and restore: it removes the quorum that {mapping.method} needs"
        problems.append(Problem(fact, code="crash-removes-quorum"))
    if options.crash and not change.method.same_cluster and not mapping.accept_loss:
        hint = "set accept_loss: true in the mapping, or rehearse without --crash; the method `bridge` loses no data"
        fact = "--crash removes the quorum, so the preflight of `restore` would fail"
        problems.append(Problem(fact, hint=hint, code="crash-needs-accept-loss"))
    return problems


def _strange(change: Change, chosen: Chosen) -> list[Problem]:
    """Flags of the manifests that the chosen etcd does not start with, each once."""
    hint = f"rehearse with an etcd version that supports this flag; {etcd_choice.ASK}"
    found: dict[str, Problem] = {}
    for name, facts in change.cluster.facts.items():
        texts = [text for text in facts.manifests.values() if is_etcd(text)]
        in_words = {flag for text in texts for flag in on_the_command_line(text)}
        in_words |= names_in(facts.etcd.unit.arguments) if facts.etcd and facts.etcd.unit else set()
        for flag in sorted(in_words):
            if why := out_of_place(flag, chosen.minor):
                fact = f"--{flag} on {name}: {why}, but the rehearsal uses etcd {chosen.version} ({chosen.why})"
                found.setdefault(flag, Problem(fact, hint=hint, code="flag-unsupported-in-rehearsal"))
    return list(found.values())
