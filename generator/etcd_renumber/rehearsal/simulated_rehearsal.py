"""The default rehearsal: the change folder's own files run on hosts with a real etcd and fakes of Kubernetes."""

from __future__ import annotations

import subprocess
from collections.abc import Callable
from contextlib import ExitStack
from dataclasses import replace
from datetime import datetime, timezone
from pathlib import Path

from etcd_renumber.manifests.etcd import command_line_flag_names, flag_names_of, is_etcd
from etcd_renumber.model.change import Change, Facts
from etcd_renumber.model.problem import Problem, Refused
from etcd_renumber.model.run import FILE, Run, to_json
from etcd_renumber.planning.plan import already_moved_members_of
from etcd_renumber.rehearsal import subnets
from etcd_renumber.rehearsal.binaries.etcd_choice import ETCD_OPTION_HINT, EtcdChoice, choose_etcd
from etcd_renumber.rehearsal.change_reader import open_for_rehearsal
from etcd_renumber.rehearsal.drills import parse_drills
from etcd_renumber.rehearsal.driver import ChangeDriver
from etcd_renumber.rehearsal.etcd_steps import describe_steps, reduce_to_etcd_steps, skipped_steps
from etcd_renumber.rehearsal.host_setup import host_specs_of, install_openssl_wrapper
from etcd_renumber.rehearsal.options import Options, validate_crash_option
from etcd_renumber.rehearsal.output_folder import scratch_folder, write_results
from etcd_renumber.rehearsal.progress import ProgressCallback, setup_progress
from etcd_renumber.rehearsal.requirements import check_machine
from etcd_renumber.rehearsal.run_record import build_run
from etcd_renumber.rehearsal.runner import WRITES_PER_SECOND, run_plan
from etcd_renumber.rehearsal.simulated.cluster import SimulatedCluster
from etcd_renumber.reports.run_report import render_rehearsal_pages
from etcd_renumber.validation.etcd_flags import explain_missing_flag


def rehearse_on_fakes(
    folder: Path,
    options: Options,
    on_progress: ProgressCallback,
    before_removal: Callable[[ChangeDriver], None] | None = None,
) -> Run:
    """Run the plan of a change folder on a test cluster, and write the reports to the folder's rehearsal/.

    `before_removal` is called before the test cluster is removed.
    Raises Refused if the change cannot be rehearsed, or if the test cluster does not start.
    """
    whole_change = open_for_rehearsal(folder)
    change = reduce_to_etcd_steps(whole_change)
    drills = parse_drills(list(options.fail), change)
    images = [facts.etcd.image for facts in change.cluster.facts.values() if facts.etcd]
    etcd = choose_etcd(options.etcd, images, lambda message: on_progress(setup_progress(message)))
    _validate(change, options, etcd)
    check_machine(needs_nat=change.method.begins_down)

    with scratch_folder(folder) as scratch, ExitStack() as cleanup:
        try:
            lab = cleanup.enter_context(SimulatedCluster(host_specs_of(change), etcd.folder, snapshot=options.snapshot))
            driver = _prepare_hosts(change, folder, lab)
        except (RuntimeError, TimeoutError, subprocess.SubprocessError) as error:
            hint = "nothing was rehearsed; the test cluster was removed"
            reason = " / ".join(line.strip() for line in str(error).splitlines() if line.strip())
            fact = f"the test cluster did not start: {reason}"
            raise Refused(Problem(fact, str(folder), hint=hint, code="test-cluster-start-failed")) from None

        began = datetime.now(timezone.utc)
        with lab.writer(options.writers, WRITES_PER_SECOND * options.writers) as writer:
            outcome = run_plan(driver, writer, options, drills, on_progress)

        run = build_run(outcome, options, etcd, began)
        if skipped := skipped_steps(whole_change, change):
            note = f"steps that need a real cluster and were not rehearsed: {describe_steps(skipped)}"
            run = replace(run, skipped_steps=len(skipped), assumed=(note, *run.assumed))
        write_results(scratch, {**render_rehearsal_pages(run), FILE: to_json(run)})
        if before_removal:
            before_removal(driver)
    return run


def _prepare_hosts(change: Change, folder: Path, lab: SimulatedCluster) -> ChangeDriver:
    """Copy the runbooks to the hosts, configure their network, and wait until etcd is healthy."""
    apiservers = [apiserver.name for apiserver in change.cluster.mapping.apiservers or ()]
    driver = ChangeDriver(
        change,
        folder,
        lab,
        subnets.prefix_length_of,
        restore_routes=lambda host: subnets.add_routes(host, change),
        non_members=apiservers,
    )
    driver.copy_folders()
    for member in driver.planned_members:
        host = lab[member.name]
        install_openssl_wrapper(host, change)
        subnets.enable_promote_secondaries(host)
        subnets.shorten_arp_timeout(host)
        subnets.add_routes(host, change)
    for name in apiservers:
        subnets.add_routes(lab[name], change)
    lab.wait_healthy(120)
    return driver


def _validate(change: Change, options: Options, etcd: EtcdChoice) -> None:
    """Raise Refused with every reason why this rehearsal cannot succeed."""
    problems = [
        *_validate_etcd_flags(change, etcd),
        *validate_crash_option(change, options),
        *validate_old_manifests(change),
    ]
    if options.snapshot and not options.snapshot.is_file():
        problems.append(Problem("the snapshot file does not exist", str(options.snapshot), code="snapshot-not-found"))
    if problems:
        raise Refused(*problems)


def validate_old_manifests(change: Change) -> list[Problem]:
    """Check that the manifests in the facts use the old addresses, on which the test cluster starts."""
    moved = already_moved_members_of(change)
    if not moved:
        return []
    names = ", ".join(moved)
    fact = f"the manifests of {names} already use the new addresses, so a test cluster cannot start on the old ones"
    hint = (
        "copy the mapping and the facts, put the old addresses back into the copied manifests (start with etcd.yaml of "
        "these members), and rehearse the copy; this runs the method from its first step, with a different digest"
    )
    return [Problem(fact, hint=hint, code="rehearsal-of-moved-members")]


def _validate_etcd_flags(change: Change, etcd: EtcdChoice) -> list[Problem]:
    """Return one problem for each flag that would keep the chosen etcd from starting."""
    hint = f"rehearse with an etcd version that supports this flag; {ETCD_OPTION_HINT}"
    problems: dict[str, Problem] = {}
    for host, facts in change.cluster.facts.items():
        for flag in sorted(_command_line_flags(facts)):
            if reason := explain_missing_flag(flag, etcd.minor):
                fact = f"--{flag} on {host}: {reason}, but the rehearsal uses etcd {etcd.version} ({etcd.reason})"
                problems.setdefault(flag, Problem(fact, hint=hint, code="flag-unsupported-in-rehearsal"))
    return list(problems.values())


def _command_line_flags(facts: Facts) -> set[str]:
    """Return the names of the flags on etcd's command line, in a manifest or in a systemd service."""
    names: set[str] = set()
    for manifest in facts.manifests.values():
        if is_etcd(manifest):
            names.update(command_line_flag_names(manifest))
    if facts.etcd and facts.etcd.unit:
        names.update(flag_names_of(facts.etcd.unit.arguments))
    return names
