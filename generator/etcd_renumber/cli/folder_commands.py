"""What is done with a change folder once it is rendered: looked through, rehearsed, signed, reported on, packed."""

from __future__ import annotations

import os
import signal
from dataclasses import replace
from pathlib import Path
from typing import Annotated

import typer

from etcd_renumber.artifacts.bundle import open_folder_or_bundle
from etcd_renumber.artifacts.bundle import write_bundle as bundle_of
from etcd_renumber.artifacts.files import write_file
from etcd_renumber.artifacts.integrity import require_change_folder, verify_checksums
from etcd_renumber.artifacts.signatures import Signature
from etcd_renumber.artifacts.signatures import sign_folder as sign_of
from etcd_renumber.artifacts.signatures import verify_folder as verify_of
from etcd_renumber.cli import many, messages
from etcd_renumber.cli.checked import reviewed
from etcd_renumber.cli.output import AsJson, complain, refused_as_json, say, stay, watch
from etcd_renumber.export.ansible import INVENTORY
from etcd_renumber.model.problem import Problem, Refused
from etcd_renumber.model.run import last_rehearsal
from etcd_renumber.rehearsal.control_plane.kubeadm_rehearsal import rehearse_on_kubeadm as rehearse_on_control_plane
from etcd_renumber.rehearsal.options import Options
from etcd_renumber.rehearsal.simulated_rehearsal import rehearse_on_fakes as rehearse_of
from etcd_renumber.reports.change_report import change_verdict, render_change_report
from etcd_renumber.reports.fleet_report import write_fleet_report

Folder = Annotated[Path, typer.Argument(metavar="FOLDER", help="A change folder, such as out/prod.")]
FolderOrBundle = Annotated[
    Path, typer.Argument(metavar="FOLDER", help="A change folder, such as out/prod, or its .tar.gz from `bundle`.")
]
Folders = Annotated[
    list[Path],
    typer.Argument(metavar="FOLDER", help="Change folders, such as out/prod, or their .tar.gz from `bundle`."),
]


def review(folders: Folders, as_json: AsJson = False, jobs: many.Jobs = None) -> None:
    """Check that a change folder is consistent and unmodified.

    Compares the checksums, scripts and manifests with the plan. Exits with status 1 if it finds an error or a warning.
    """
    if len(folders) > 1:
        many.review(folders, jobs, as_json)
        return
    folder = folders[0]
    with refused_as_json(as_json):
        problems = reviewed(folder)
    is_fine = all(p.severity == "note" for p in problems)
    if as_json:
        say(messages.document(problems))
    else:
        complain(problems)
        if is_fine:
            say(f"{folder}: {messages.review_result(problems)}")
    if not is_fine:
        raise typer.Exit(1)


def rehearse(
    folder: Folder,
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
            help="Use a complete Kubernetes cluster with a pod network. Needs root. Takes about 15 minutes, or 25 the first time.",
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
    signal.signal(signal.SIGTERM, signal.default_int_handler)
    if endpoint and not control_plane:
        raise typer.BadParameter("--endpoint needs --control-plane")
    options = Options(etcd, snapshot, writers, crash, tuple(fail or ()), control_plane, endpoint)
    try:
        run = (rehearse_on_control_plane if control_plane else rehearse_of)(
            folder, options, watch(), stay if keep else None
        )
    except KeyboardInterrupt:
        fact = "interrupted; the test cluster was removed and no report was written"
        complain([Problem(fact, severity="note", code="rehearsal-interrupted")])
        raise typer.Exit(130) from None
    say(f"{messages.outcome(run)}\nreport for the ticket: {folder}/rehearsal/REPORT.md (also REPORT.html, COMMANDS.md)")
    if not run.passed:
        raise typer.Exit(1)


def sign(
    folder: Folder,
    key: Annotated[
        Path, typer.Option(metavar="FILE", help="A private ssh key, or the public key of a key in ssh-agent.")
    ],
    signer: Annotated[
        str | None, typer.Option(metavar="NAME", help="Your name in allowed_signers. Default: the comment of the key.")
    ] = None,
    is_despite: Annotated[
        bool, typer.Option("--despite-failed-rehearsal", help="Sign even if the last rehearsal of these files failed.")
    ] = False,
) -> None:
    """Review a change folder and sign it with an ssh key.

    The signature covers SHA256SUMS and is written to signatures/.
    """
    require_change_folder(folder)
    rehearsed = messages.rehearsed(last_rehearsal(folder), folder)
    if rehearsed.code == messages.REHEARSAL_FAILED and not is_despite:
        hint = "read the report, fix the cause and rehearse again, or sign with --despite-failed-rehearsal"
        raise Refused(replace(rehearsed, severity="error", hint=hint))
    say(f"signed: {sign_of(folder, key, signer, on_unchecked=complain)}")


def verify(
    folder: FolderOrBundle,
    allowed_signers: Annotated[
        Path | None,
        typer.Option(
            metavar="FILE",
            help="The allowed signers, in ssh-keygen's format. Default: /etc/etcd-renumber/allowed_signers.",
        ),
    ] = None,
    needed: Annotated[
        int | None,
        typer.Option(
            metavar="N",
            min=1,
            max=99,
            help="The number of people who must have signed. Default: /etc/etcd-renumber/signatures_needed, or 1.",
        ),
    ] = None,
    checksums_only: Annotated[
        bool,
        typer.Option("--checksums-only", help="Check only the checksums. This does not show who signed the files."),
    ] = False,
) -> None:
    """Check the checksums and signatures of a change folder.

    Uses only this installed tool and runs no script from the folder. Exits with status 1 if a check fails.
    """
    if checksums_only and (allowed_signers or needed):
        raise typer.BadParameter("--checksums-only cannot be combined with --allowed-signers or --needed")
    valid: list[Signature] = []
    with open_folder_or_bundle(folder) as source:
        if checksums_only:
            problems = verify_checksums(source.folder)
        else:
            valid, problems = verify_of(source.folder, allowed_signers, needed)
        problems = source.report(problems)
    complain(problems)
    for one in valid:
        say(f"signed by {one.signer}: {one.key}")
    if problems:
        raise typer.Exit(1)
    if checksums_only:
        say(f"{folder}: all files match SHA256SUMS; signatures were NOT checked")
    else:
        say(f"{folder}: all files match the signed checksums")


def report(folder: Folder) -> None:
    """Write the report of a change that has been run.

    Writes evidence/REPORT.md and REPORT.html, which compare the change with its rehearsal. Exits with status 1 if
    evidence is missing or contradictory.

    For a folder from `export`, writes one page for all clusters, and exits with status 1 until all of them are done.
    """
    if (folder / INVENTORY).is_file() and (folder / "changes").is_dir():
        counts = write_fleet_report(folder)
        say(f"{folder / 'REPORT.html'}: {'; '.join(f'{count} {state}' for state, count in counts.items())}")
        raise typer.Exit(0 if set(counts) == {"done"} else 1)
    require_change_folder(folder)
    files, problems = render_change_report(folder)
    for name, text in files.items():
        write_file(folder / "evidence" / name, text.encode())
    complain(problems)
    say(f"{folder}/evidence/REPORT.md: {change_verdict(problems)}")
    if any(p.severity != "note" for p in problems):
        raise typer.Exit(1)


def bundle(
    folder: Folder,
    out: Annotated[
        Path | None, typer.Option("-o", "--out", metavar="FILE", help="The archive to write. Default: FOLDER.tar.gz.")
    ] = None,
) -> None:
    """Pack a change folder and its evidence into one .tar.gz.

    The archive is reproducible: the same files always give the same checksum.
    """
    target = out or Path(os.path.normpath(folder / ".." / f"{folder.resolve().name}.tar.gz"))
    say(f"{bundle_of(folder, target)}  {target}")
