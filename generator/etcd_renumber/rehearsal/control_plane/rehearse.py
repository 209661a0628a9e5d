"""`rehearse --control-plane`: the change on a real kubeadm cluster with the user's names, addresses and flags."""

from __future__ import annotations

import shutil
import subprocess
from collections.abc import Callable
from contextlib import ExitStack
from dataclasses import dataclass, replace
from datetime import datetime, timezone
from pathlib import Path

from etcd_renumber.artifacts.write import SUMS
from etcd_renumber.model.change import Change
from etcd_renumber.model.checksums import sha256
from etcd_renumber.model.problem import Problem, Refused
from etcd_renumber.model.run import FILE, Run, to_json
from etcd_renumber.rehearsal.binaries.etcd_choice import Chosen
from etcd_renumber.rehearsal.binaries.etcd_download import TOOLS
from etcd_renumber.rehearsal.build_record import Options, record
from etcd_renumber.rehearsal.control_plane import cluster_move, said, seen
from etcd_renumber.rehearsal.control_plane.again import refuse_other_templates, rendered_again, same_but_for_values
from etcd_renumber.rehearsal.control_plane.clock import Clock, expected
from etcd_renumber.rehearsal.control_plane.cluster_replica import ClusterReplica
from etcd_renumber.rehearsal.control_plane.loads import etcd_writer
from etcd_renumber.rehearsal.control_plane.own_bytes import put_in_place
from etcd_renumber.rehearsal.control_plane.wanted import Wanted, version_of, wanted
from etcd_renumber.rehearsal.drills import Drills, drills
from etcd_renumber.rehearsal.kubeadm import bring_up, probes, requirements
from etcd_renumber.rehearsal.kubeadm.cluster import Cluster
from etcd_renumber.rehearsal.kubeadm.load import Load
from etcd_renumber.rehearsal.kubeadm.probes import Probes
from etcd_renumber.rehearsal.open_change import rehearsable
from etcd_renumber.rehearsal.output_folder import put, results
from etcd_renumber.rehearsal.progress import Tell
from etcd_renumber.rehearsal.rehearse import RATE, carried_out, crashes_in_vain
from etcd_renumber.rehearsal.replica import Replica
from etcd_renumber.rehearsal.replica_hosts import show_reviewed_ca
from etcd_renumber.reports.run_report import reports

CA = "/etc/kubernetes/pki/etcd/ca.crt"
# After the last line, flannel's and kube-proxy's pods may still be starting.
RECOVERY_SECONDS = 180


@dataclass(frozen=True)
class Furnished:
    """The replica, and whether it runs the folder's own bytes; `why_not` where it does not."""

    replica: Replica
    own: bool
    why_not: list[str]


def rehearse(folder: Path, options: Options, tell: Tell, keep: Callable[[Replica], None] | None = None) -> Run:
    """As `rehearse` of the replica with stand-ins. Raises Refused, before anything was built, for what cannot be."""
    change = rehearsable(folder)
    drills(list(options.fail), change)
    _fits(change, options)
    requirements.check()
    with results(folder) as scratch, ExitStack() as up:
        with Clock(tell, expected(version_of(change)[0])) as clock:
            want = wanted(change, options.endpoint, clock.say)
            if want.against:
                refuse_other_templates(change, folder)
            try:
                cluster = up.enter_context(bring_up.running(want.spec, clock.say, reuse=False))
                made = _furnished(cluster, want, change, folder, scratch)
            except (RuntimeError, TimeoutError, subprocess.SubprocessError) as error:
                raise _does_not_come_up(error, folder) from None
        # The lab's plan can have other step numbers.
        asked = drills(list(options.fail), made.replica.change)
        run = _carried_out(cluster, made, want, (change, folder), options, asked, tell)
        put(scratch, {**reports(run), FILE: to_json(run)})
        if keep:
            keep(made.replica)
    return run


def _fits(change: Change, options: Options) -> None:
    given = {"--etcd": options.etcd, "--snapshot": options.snapshot}
    hint = "remove the option; the lab is always a new cluster with the version in the facts"
    problems = [
        Problem(f"not supported yet: --control-plane with {name}", hint=hint, code="control-plane-option-unsupported")
        for name, value in given.items()
        if value
    ]
    problems += crashes_in_vain(change, options)
    if problems:
        raise Refused(*problems)


def _does_not_come_up(error: Exception, folder: Path) -> Refused:
    lines = [line.strip() for line in str(error).splitlines() if line.strip()]
    hint = "nothing was rehearsed; the test cluster was removed"
    fact = f"the control plane did not start: {' / '.join(lines[:12])}"
    return Refused(Problem(fact, str(folder), hint=hint, code="test-cluster-start-failed"))


def _furnished(cluster: Cluster, want: Wanted, change: Change, folder: Path, scratch: Path) -> Furnished:
    """The folder's own bytes on the hosts where they can run, else the same mapping from the replica's facts."""
    why_not = list(want.against)
    if not why_not:
        cluster.tell("replacing kubeadm's manifests with yours")
        failed = put_in_place(cluster, change)
        why_not += [failed] if failed else []
        if failed:
            refuse_other_templates(change, folder)
    ours, there = change, folder
    if change.topology.moves_cluster:
        ours, there = cluster_move.collect_and_render(cluster, change, scratch.resolve() / "again")
    elif why_not:
        cluster.facts(scratch / "facts")
        ours, there = rendered_again(change, scratch / "facts", scratch / "again")
        _refuse_other_bodies(change, folder, there)
    beside = [*(w.name for w in want.spec.workers), *(a.name for a in change.cluster.mapping.apiservers or ())]
    replica = ClusterReplica(ours, there, cluster, beside)
    replica.copy_folders()
    for member in replica.roster:
        machine = cluster[member.name]
        if not why_not:
            show_reviewed_ca(machine, change, machine.read_text(CA))
        if tools := change.cluster.mapping.tools:
            machine.path(tools).mkdir(parents=True, exist_ok=True)
            for tool in (p for p in map(cluster.programs.etcd.joinpath, TOOLS) if p.exists()):
                shutil.copy(tool, machine.path(tools))
    return Furnished(replica, not why_not, why_not)


def _refuse_other_bodies(change: Change, folder: Path, there: Path) -> None:
    for host in dict.fromkeys(line.host for line in change.order):
        one, other = (top / change.folder_of(host) / "runbook.sh" for top in (folder, there))
        if not same_but_for_values(one, other):
            fact = f"the runbook of {host} calls other functions than the one that is rendered for the lab"
            raise Refused(Problem(fact, str(one), hint="render the folder again", code="runbook-not-reproducible"))


def _carried_out(
    cluster: Cluster,
    made: Furnished,
    want: Wanted,
    asked_for: tuple[Change, Path],
    options: Options,
    asked: Drills,
    tell: Tell,
) -> Run:
    """Run the plan under the probes and both kinds of writers, then inspect the cluster."""
    (change, folder), began = asked_for, datetime.now(timezone.utc)
    with (
        Probes(cluster) as running_probes,
        Load(cluster, options.writers, pause=1 / RATE) as load,
        etcd_writer(cluster, options.writers, RATE * options.writers) as writer,
    ):
        stage, of_etcd, faults = carried_out(made.replica, writer, options, asked, tell, load)
        leases = seen.wait_for_leases(cluster, load)
        broken = {} if stage.faults else running_probes.wait_until_working(RECOVERY_SECONDS)
    stage.done = seen.with_api(stage.done, stage.zero, load)
    hosts, lost = seen.hosts(cluster, load), load.lost()
    if not stage.faults:
        faults += seen.faults(cluster, load, change.method, hosts, leases, lost)
    if broken:
        faults.append(
            f"{len(broken)} paths are still down {RECOVERY_SECONDS} s after the last step: {probes.describe(broken)}"
        )
    unlike = said.unlike(want, made.own, made.why_not, change, made.replica.change)
    plane = seen.control_plane(cluster, load, made.own, (hosts, leases, lost), unlike, stage.zero)
    why = "your minor version" if made.own else f"the version for Kubernetes {want.spec.version}"
    chosen = Chosen(cluster.programs.etcd, cluster.programs.etcd_tag.rpartition("-")[0], why)
    run = record(stage, of_etcd, tuple(faults), options, chosen, began)
    return replace(
        run,
        control_plane=replace(plane, traffic=running_probes.traffic(stage.zero)),
        digest=change.digest,
        folder_sha256=sha256((folder / SUMS).read_bytes()),
        versions={**run.versions, "Kubernetes": f"{want.spec.version}: {want.why}"},
        assumed=said.assumed(want.spec, cluster.programs.has_dns),
    )
