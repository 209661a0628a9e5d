"""`rehearse --control-plane`: the change on a real kubeadm cluster with the user's names, addresses and flags."""

from __future__ import annotations

import shutil
import subprocess
from collections.abc import Callable
from contextlib import ExitStack
from dataclasses import dataclass, replace
from datetime import datetime, timezone
from pathlib import Path

from etcd_renumber.artifacts.files import SHA256SUMS
from etcd_renumber.model.change import Change
from etcd_renumber.model.checksums import sha256
from etcd_renumber.model.problem import Problem, Refused
from etcd_renumber.model.run import FILE, Run, to_json
from etcd_renumber.rehearsal.binaries.etcd_choice import EtcdChoice
from etcd_renumber.rehearsal.binaries.etcd_download import TOOLS
from etcd_renumber.rehearsal.change_reader import open_for_rehearsal
from etcd_renumber.rehearsal.control_plane import cluster_move, lab_limitations, measurements
from etcd_renumber.rehearsal.control_plane.kubeadm_driver import KubeadmDriver
from etcd_renumber.rehearsal.control_plane.lab_plan import LabPlan, plan_lab, version_of
from etcd_renumber.rehearsal.control_plane.lab_rendering import (
    call_same_functions,
    refuse_other_templates,
    render_for_lab,
)
from etcd_renumber.rehearsal.control_plane.manifest_swap import install_user_manifests
from etcd_renumber.rehearsal.drills import Drills, parse_drills
from etcd_renumber.rehearsal.driver import ChangeDriver
from etcd_renumber.rehearsal.host_setup import install_openssl_wrapper
from etcd_renumber.rehearsal.kubeadm import bring_up, probes, requirements
from etcd_renumber.rehearsal.kubeadm.cluster import LabCluster
from etcd_renumber.rehearsal.kubeadm.load import ApiLoad, etcd_load_from_gateway
from etcd_renumber.rehearsal.kubeadm.probes import Probes
from etcd_renumber.rehearsal.kubeadm.releases import is_cached
from etcd_renumber.rehearsal.options import Options, validate_crash_option
from etcd_renumber.rehearsal.output_folder import scratch_folder, write_results
from etcd_renumber.rehearsal.progress import ProgressBar, ProgressCallback
from etcd_renumber.rehearsal.run_record import build_run
from etcd_renumber.rehearsal.runner import WRITES_PER_SECOND, run_plan
from etcd_renumber.reports.run_report import render_rehearsal_pages

ETCD_CA_PATH = "/etc/kubernetes/pki/etcd/ca.crt"
# After the last step, flannel's and kube-proxy's pods may still be starting.
RECOVERY_SECONDS = 180
# The duration of a rehearsal with three hosts. The first one must also download or build programs.
USUAL_SECONDS = 15 * 60
FIRST_RUN_SECONDS = 25 * 60


@dataclass(frozen=True)
class PreparedLab:
    """A lab that is ready for the plan. If it cannot run the folder's own files, `incompatibilities` explains why."""

    driver: ChangeDriver
    runs_user_files: bool
    incompatibilities: list[str]


def rehearse_on_kubeadm(
    folder: Path,
    options: Options,
    on_progress: ProgressCallback,
    before_removal: Callable[[ChangeDriver], None] | None = None,
) -> Run:
    """Run the plan on a kubeadm cluster, and write the reports. Raises Refused if it cannot be rehearsed."""
    change = open_for_rehearsal(folder)
    parse_drills(list(options.fail), change)
    _validate_options(change, options)
    requirements.check()
    with scratch_folder(folder) as scratch, ExitStack() as cleanup:
        version, _ = version_of(change)
        with ProgressBar(on_progress, USUAL_SECONDS if is_cached(version) else FIRST_RUN_SECONDS) as bar:
            lab_plan = plan_lab(change, options.endpoint, bar.set_activity)
            if lab_plan.incompatibilities:
                refuse_other_templates(change, folder)
            try:
                cluster = cleanup.enter_context(bring_up.running_cluster(lab_plan.spec, bar.set_activity, reuse=False))
                prepared = _prepare_lab(cluster, lab_plan, change, folder, scratch)
            except (RuntimeError, TimeoutError, subprocess.SubprocessError) as error:
                raise _start_failure(error, folder) from None
        # The lab's plan can have other step numbers.
        drills = parse_drills(list(options.fail), prepared.driver.change)
        run = _run_and_inspect(cluster, prepared, lab_plan, change, folder, options, drills, on_progress)
        write_results(scratch, {**render_rehearsal_pages(run), FILE: to_json(run)})
        if before_removal:
            before_removal(prepared.driver)
    return run


def _validate_options(change: Change, options: Options) -> None:
    unsupported = {"--etcd": options.etcd, "--snapshot": options.snapshot}
    hint = "remove the option; the lab is always a new cluster with the version in the facts"
    problems = [
        Problem(f"not supported yet: --control-plane with {name}", hint=hint, code="control-plane-option-unsupported")
        for name, value in unsupported.items()
        if value
    ]
    problems += validate_crash_option(change, options)
    if problems:
        raise Refused(*problems)


def _start_failure(error: Exception, folder: Path) -> Refused:
    lines = [line.strip() for line in str(error).splitlines() if line.strip()]
    hint = "nothing was rehearsed; the test cluster was removed"
    fact = f"the control plane did not start: {' / '.join(lines[:12])}"
    return Refused(Problem(fact, str(folder), hint=hint, code="test-cluster-start-failed"))


def _prepare_lab(cluster: LabCluster, lab_plan: LabPlan, change: Change, folder: Path, scratch: Path) -> PreparedLab:
    """Copy the folder's own files to the hosts. If they cannot run there, render the mapping with the lab's facts."""
    incompatibilities = list(lab_plan.incompatibilities)
    if not incompatibilities:
        cluster.report("replacing kubeadm's manifests with yours")
        failure = install_user_manifests(cluster, change)
        if failure:
            incompatibilities.append(failure)
            refuse_other_templates(change, folder)
    lab_change = change
    lab_folder = folder
    if change.topology.moves_cluster:
        lab_change, lab_folder = cluster_move.collect_and_render(cluster, change, scratch.resolve() / "again")
    elif incompatibilities:
        cluster.facts(scratch / "facts")
        lab_change, lab_folder = render_for_lab(change, scratch / "facts", scratch / "again")
        _refuse_different_runbooks(change, folder, lab_folder)
    non_members = [*(w.name for w in lab_plan.spec.workers), *(a.name for a in change.cluster.mapping.apiservers or ())]
    driver = KubeadmDriver(lab_change, lab_folder, cluster, non_members)
    driver.copy_folders()
    for member in driver.planned_members:
        machine = cluster[member.name]
        if not incompatibilities:
            install_openssl_wrapper(machine, change, machine.read_text(ETCD_CA_PATH))
        if tools := change.cluster.mapping.tools:
            machine.path(tools).mkdir(parents=True, exist_ok=True)
            for tool in (p for p in map(cluster.programs.etcd.joinpath, TOOLS) if p.exists()):
                shutil.copy(tool, machine.path(tools))
    return PreparedLab(driver, not incompatibilities, incompatibilities)


def _refuse_different_runbooks(change: Change, folder: Path, lab_folder: Path) -> None:
    """Raise Refused if a runbook calls other functions than the one that was rendered for the lab."""
    for host in dict.fromkeys(line.host for line in change.order):
        user_runbook, lab_runbook = (root / change.folder_of(host) / "runbook.sh" for root in (folder, lab_folder))
        if not call_same_functions(user_runbook, lab_runbook):
            fact = f"the runbook of {host} calls other functions than the one that is rendered for the lab"
            raise Refused(
                Problem(fact, str(user_runbook), hint="render the folder again", code="runbook-not-reproducible")
            )


def _run_and_inspect(
    cluster: LabCluster,
    prepared: PreparedLab,
    lab_plan: LabPlan,
    change: Change,
    folder: Path,
    options: Options,
    drills: Drills,
    on_progress: ProgressCallback,
) -> Run:
    """Run the plan under the probes and both kinds of writers, then inspect the cluster."""
    start_time = datetime.now(timezone.utc)
    with (
        Probes(cluster) as running_probes,
        ApiLoad(cluster, options.writers, pause=1 / WRITES_PER_SECOND) as load,
        etcd_load_from_gateway(cluster, options.writers, WRITES_PER_SECOND * options.writers) as writer,
    ):
        outcome = run_plan(prepared.driver, writer, options, drills, on_progress, load)
        runner = outcome.runner
        leases = measurements.wait_for_leases(cluster, load)
        broken = {} if runner.faults else running_probes.wait_until_working(RECOVERY_SECONDS)
    runner.results = measurements.with_api(runner.results, runner.start_time, load)
    hosts = measurements.hosts(cluster, load)
    lost = load.lost()
    faults = list(outcome.faults)
    if not runner.faults:
        faults += measurements.faults(cluster, load, change.method, hosts, leases, lost)
    if broken:
        faults.append(
            f"{len(broken)} paths are still down {RECOVERY_SECONDS} s after the last step: {probes.describe(broken)}"
        )
    differences = lab_limitations.describe_differences(
        lab_plan, prepared.runs_user_files, prepared.incompatibilities, change, prepared.driver.change
    )
    control_plane = measurements.control_plane(
        cluster, load, prepared.runs_user_files, (hosts, leases, lost), differences, runner.start_time
    )
    etcd_reason = (
        "your minor version" if prepared.runs_user_files else f"the version for Kubernetes {lab_plan.spec.version}"
    )
    etcd_choice = EtcdChoice(cluster.programs.etcd, cluster.programs.etcd_tag.rpartition("-")[0], etcd_reason)
    run = build_run(replace(outcome, faults=tuple(faults)), options, etcd_choice, start_time)
    return replace(
        run,
        control_plane=replace(control_plane, traffic=running_probes.traffic(runner.start_time)),
        digest=change.digest,
        folder_sha256=sha256((folder / SHA256SUMS).read_bytes()),
        versions={**run.versions, "Kubernetes": f"{lab_plan.spec.version}: {lab_plan.version_reason}"},
        assumed=lab_limitations.describe_environment(lab_plan.spec, cluster.programs.has_dns),
    )
