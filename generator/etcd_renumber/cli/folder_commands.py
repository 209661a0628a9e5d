"""What is done with a change folder once it is rendered: looked through, rehearsed, signed, reported on, packed."""

from __future__ import annotations

import os
import signal
from dataclasses import replace
from pathlib import Path
from typing import Annotated

import typer

from etcd_renumber.change_folder.ansible import INVENTORY
from etcd_renumber.change_folder.bundle import bundle as bundle_of
from etcd_renumber.change_folder.review import must_be_a_change_folder
from etcd_renumber.change_folder.sign import sign as sign_of
from etcd_renumber.change_folder.verify import verify as verify_of
from etcd_renumber.change_folder.write import put
from etcd_renumber.cli import many, messages
from etcd_renumber.cli.checked import reviewed
from etcd_renumber.cli.output import AsJson, complain, refused_as_json, say, stay, watch
from etcd_renumber.model.change import Problem
from etcd_renumber.model.errors import Refused
from etcd_renumber.model.run import last_rehearsal
from etcd_renumber.reports.change_report import change_report, verdict
from etcd_renumber.reports.fleet_report import fleet_report
from etcd_renumber_rehearsal.build_record import Options
from etcd_renumber_rehearsal.control_plane.rehearse import rehearse as rehearse_on_control_plane
from etcd_renumber_rehearsal.rehearse import rehearse as rehearse_of

Folder = Annotated[Path, typer.Argument(metavar="FOLDER", help="A change folder, such as out/prod.")]
Folders = Annotated[list[Path], typer.Argument(metavar="FOLDER", help="Change folders, such as out/prod.")]


def review(folders: Folders, as_json: AsJson = False, jobs: many.Jobs = None) -> None:
    """Check a change folder against itself and its inputs.

    Exit 0, or 1 with a list.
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
            say(f"{folder}: hashes, scripts, manifests and plan agree")
    if not is_fine:
        raise typer.Exit(1)


def rehearse(
    folder: Folder,
    etcd: Annotated[
        str | None,
        typer.Option(
            metavar="DIR|VERSION",
            help="A folder with etcd and etcdctl, or a version; default: the version that the facts name.",
        ),
    ] = None,
    snapshot: Annotated[
        Path | None, typer.Option(metavar="FILE", help="Start with the data of this snapshot file.")
    ] = None,
    writers: Annotated[
        int, typer.Option(metavar="N", min=1, max=64, help="How many clients write at the same time.")
    ] = 4,
    crash: Annotated[bool, typer.Option("--crash", help="bridge, restore: all members are killed under load.")] = False,
    fail: Annotated[
        list[str] | None,
        typer.Option(
            metavar="DRILL",
            help="HOST:PHASE:N kills that runbook after N commands, HOST:down stops a host. May be given again.",
        ),
    ] = None,
    control_plane: Annotated[
        bool,
        typer.Option(
            "--control-plane",
            help="Use a complete cluster with a pod network. Needs root; about 15 minutes, 25 the first time.",
        ),
    ] = False,
    endpoint: Annotated[
        str | None,
        typer.Option(
            metavar="NAME:PORT",
            help="With --control-plane: NAME:PORT of the control plane's endpoint, or none; default: a balancer of the replica.",
        ),
    ] = None,
    keep: Annotated[
        bool, typer.Option("--keep", help="Keep the replica running at the end, until Enter or Ctrl-C.")
    ] = False,
) -> None:
    """Run the folder on a replica of its cluster, under load.

    The replica has a real etcd, in namespaces of this machine. Exit 0 when it passed.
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
        complain([Problem("interrupted; nothing is left of the replica, and no report was written", severity="note")])
        raise typer.Exit(130) from None
    say(f"{messages.outcome(run)}\n{folder}/rehearsal/REPORT.md for the ticket, REPORT.html and COMMANDS.md beside it")
    if not run.passed:
        raise typer.Exit(1)


def sign(
    folder: Folder,
    key: Annotated[Path, typer.Option(metavar="FILE", help="An ssh key, or the public key of one in the agent.")],
    signer: Annotated[
        str | None, typer.Option(metavar="NAME", help="Your name in allowed_signers; default: the key's comment.")
    ] = None,
    is_despite: Annotated[
        bool, typer.Option("--despite-failed-rehearsal", help="Sign though the last rehearsal of these files failed.")
    ] = False,
) -> None:
    """Sign the folder with an ssh key. Reviews it first.

    The signature is over SHA256SUMS, and is written to signatures/.
    """
    must_be_a_change_folder(folder)
    rehearsed = messages.rehearsed(last_rehearsal(folder), folder)
    if rehearsed.severity != "note" and not is_despite:
        hint = "read the report, mend the cause and rehearse again; or sign with --despite-failed-rehearsal"
        raise Refused(replace(rehearsed, severity="error", hint=hint))
    say(f"signed: {sign_of(folder, key, signer)}")


def verify(
    folder: Folder,
    allowed_signers: Annotated[
        Path | None,
        typer.Option(
            metavar="FILE", help="Who may sign, in ssh-keygen's format; default: /etc/etcd-renumber/allowed_signers."
        ),
    ] = None,
    needed: Annotated[
        int | None,
        typer.Option(
            metavar="N", min=1, max=99, help="How many people must have signed; default: as for run.sh, else 1."
        ),
    ] = None,
) -> None:
    """Check the folder's hashes and signatures. Exit 0, or 1 with a list.

    With this installed tool, not with scripts of the folder.
    """
    valid, problems = verify_of(folder, allowed_signers, needed)
    complain(problems)
    for one in valid:
        say(f"signed by {one.signer}: {one.key}")
    if problems:
        raise typer.Exit(1)
    say(f"{folder}: every file is the one that was signed")


def report(folder: Folder) -> None:
    """Write the report of the change as it was carried out.

    Into evidence/, as REPORT.md and REPORT.html, compared with the rehearsal. Exit 0, or 1 where evidence is missing or
    contradictory. Of a folder that `export` wrote: one page for all its clusters; exit 1 until all are done.
    """
    if (folder / INVENTORY).is_file() and (folder / "changes").is_dir():
        counts = fleet_report(folder)
        say(f"{folder / 'REPORT.html'}: {'; '.join(f'{count} {state}' for state, count in counts.items())}")
        raise typer.Exit(0 if set(counts) == {"done"} else 1)
    must_be_a_change_folder(folder)
    files, problems = change_report(folder)
    for name, text in files.items():
        put(folder / "evidence" / name, text.encode())
    complain(problems)
    say(f"{folder}/evidence/REPORT.md: {verdict(problems)}")
    if any(p.severity != "note" for p in problems):
        raise typer.Exit(1)


def bundle(
    folder: Folder,
    out: Annotated[
        Path | None, typer.Option("-o", "--out", metavar="FILE", help="The archive; default: FOLDER.tar.gz.")
    ] = None,
) -> None:
    """Pack the folder and its evidence into one .tar.gz.

    The same files give the same bytes.
    """
    target = out or Path(os.path.normpath(folder / ".." / f"{folder.resolve().name}.tar.gz"))
    say(f"{bundle_of(folder, target)}  {target}")
