"""`etcd-renumber rehearse`: runs a change on a local test cluster."""

from __future__ import annotations

import signal
import sys
from collections.abc import Callable
from pathlib import Path
from typing import Annotated

import typer

from etcd_renumber.cli.options import FolderArgument
from etcd_renumber.cli.terminal import ERASE_LINE, print_problems, print_text
from etcd_renumber.model.problem import Problem
from etcd_renumber.model.run import Run
from etcd_renumber.rehearsal.control_plane.kubeadm_rehearsal import rehearse_on_kubeadm as rehearse_with_control_plane
from etcd_renumber.rehearsal.driver import ChangeDriver
from etcd_renumber.rehearsal.options import Options
from etcd_renumber.rehearsal.progress import Progress
from etcd_renumber.rehearsal.simulated_rehearsal import rehearse_on_fakes as rehearse_with_etcd_only
from etcd_renumber.reports.run_report import rehearsal_verdict


def rehearse_command(
    folder: FolderArgument,
    etcd: Annotated[
        str | None,
        typer.Option(
            metavar="DIR|VERSION",
            help="An etcd version, or a folder with etcd and etcdctl. Default: the version in the facts.",
        ),
    ] = None,
    snapshot: Annotated[
        Path | None, typer.Option(metavar="FILE", help="Load this etcd snapshot into the test cluster.")
    ] = None,
    writers: Annotated[
        int, typer.Option(metavar="N", min=1, max=64, help="The number of clients that write at the same time.")
    ] = 4,
    crash: Annotated[
        bool, typer.Option("--crash", help="Kill all members under load first. For bridge and restore only.")
    ] = False,
    fail: Annotated[
        list[str] | None,
        typer.Option(
            metavar="DRILL",
            help="Inject a failure. HOST:PHASE:N kills the runbook after N commands of that phase. HOST:down stops "
            "a host. Can be repeated.",
        ),
    ] = None,
    control_plane: Annotated[
        bool,
        typer.Option(
            "--control-plane",
            help="Use a complete Kubernetes cluster with a pod network. Needs root. "
            "Takes about 15 minutes, or 25 the first time.",
        ),
    ] = False,
    endpoint: Annotated[
        str | None,
        typer.Option(
            metavar="NAME:PORT",
            help="With --control-plane: the control plane endpoint, or `none`. Default: a load balancer in the lab.",
        ),
    ] = None,
    keep: Annotated[
        bool, typer.Option("--keep", help="Keep the test cluster running until you press Enter or Ctrl-C.")
    ] = False,
) -> None:
    """Run the change on a local test cluster, under load.

    The test cluster runs real etcd in Linux namespaces on this machine. Exits with status 1 if the rehearsal fails.
    """
    # SIGTERM raises KeyboardInterrupt, like Ctrl-C, so that the test cluster is removed.
    signal.signal(signal.SIGTERM, signal.default_int_handler)
    if endpoint and not control_plane:
        raise typer.BadParameter("--endpoint needs --control-plane")
    options = Options(etcd, snapshot, writers, crash, tuple(fail or ()), control_plane, endpoint)
    run_rehearsal = rehearse_with_control_plane if control_plane else rehearse_with_etcd_only
    try:
        run = run_rehearsal(folder, options, _create_progress_printer(), _wait_for_user if keep else None)
    except KeyboardInterrupt:
        message = "interrupted; the test cluster was removed and no report was written"
        print_problems([Problem(message, severity="note", code="rehearsal-interrupted")])
        raise typer.Exit(130) from None
    print_text(_format_outcome(run))
    print_text(f"report for the ticket: {folder}/rehearsal/REPORT.md (also REPORT.html, COMMANDS.md)")
    if not run.passed:
        raise typer.Exit(1)


def _create_progress_printer() -> Callable[[Progress], None]:
    """Return a function that prints the progress of a rehearsal. It prints nothing unless stdout is a terminal.

    The line of a step is overwritten while the step runs. It stays on the screen when the step has ended.
    """
    previous_text = ""

    def print_progress(progress: Progress) -> None:
        nonlocal previous_text
        text = _format_progress(progress)
        if text != previous_text:
            typer.echo(f"{ERASE_LINE}{text}", nl=progress.exit is not None)
        previous_text = text

    return print_progress if sys.stdout.isatty() else lambda progress: None


def _format_progress(progress: Progress) -> str:
    """Return the line for a step that is running or has ended. Before the first step, return only the activity."""
    if not progress.total:
        return progress.activity
    position = f"{progress.number:>3}/{progress.total}"
    if not progress.number:
        position = " " * len(position)
    text = f"{position}  {progress.host:<12} {progress.activity:<10} {progress.seconds:>6.1f} s"
    text += f"  {progress.acked:>7,} writes"
    if progress.exit not in (None, 0):
        text += f"  exit status {progress.exit}"
    return text


def _wait_for_user(test_cluster: ChangeDriver) -> None:
    """Print the command that opens a shell on each host, and wait until the user ends the test cluster.

    The reports have already been written.
    """
    for member in test_cluster.planned_members:
        enter_command = test_cluster[member.name].namespaces.enter("net", "mount", "pid", "uts")
        print_text(f"{member.name}: {' '.join(enter_command)} bash")
    print_text("the test cluster is still running; press Enter or Ctrl-C to remove it")
    try:
        if sys.stdin.isatty():
            sys.stdin.readline()
        else:
            signal.pause()
    except KeyboardInterrupt:
        return


def _format_outcome(run: Run) -> str:
    """Return one line if the rehearsal passed, and otherwise a list of its faults."""
    if run.passed:
        return rehearsal_verdict(run)
    return "\n".join(["the rehearsal FAILED:", *(f"  {fault}" for fault in run.faults)])
