"""The command line: this room alone prints or exits.

Exit codes: 0 fine; 1 review, verify or report found something, or a rehearsal did not pass; 2 wrong usage, or input that cannot
be used; 130 a rehearsal was interrupted.
"""

from __future__ import annotations

import re
import sys
from pathlib import Path
from typing import Annotated, Any

import typer
from typer.core import TyperCommand

from etcd_renumber import __version__
from etcd_renumber.change_folder.lint import lint
from etcd_renumber.change_folder.rendering.reconnect import PORTS, reconnect_script
from etcd_renumber.change_folder.rendering.render import render as render_of
from etcd_renumber.change_folder.write import put, write
from etcd_renumber.cli import folder_commands, many, messages
from etcd_renumber.cli.checked import linted, planned
from etcd_renumber.cli.collect import collect
from etcd_renumber.cli.export import ansible
from etcd_renumber.cli.init import init
from etcd_renumber.cli.output import AsJson, complain, refused_as_json, say
from etcd_renumber.inputs.mapping import load_mapping
from etcd_renumber.model.change import Problem
from etcd_renumber.model.errors import Refused

app = typer.Typer(
    help="Give every member of a Kubernetes control plane's etcd a new address, without losing a write.",
    no_args_is_help=True,
    context_settings={"help_option_names": ["-h", "--help"]},
    pretty_exceptions_enable=False,
    rich_markup_mode=None,
)

MappingFile = Annotated[Path, typer.Argument(metavar="MAPPING", help="The mapping.yaml of the change, or its folder.")]
Mappings = Annotated[
    list[Path], typer.Argument(metavar="MAPPING", help="The mapping.yaml of each change, or its folder.")
]
Method = Annotated[str | None, typer.Option(metavar="NAME", help="Use this method instead of the mapping's.")]


class Command(TyperCommand):
    """A command whose usage has its arguments as plain names: DIR, not {DIR}."""

    def collect_usage_pieces(self, ctx: Any) -> list[str]:
        """What stands behind the command's name."""
        return [re.sub("[{}]", "", piece) for piece in super().collect_usage_pieces(ctx)]

    def get_help(self, ctx: Any) -> str:
        """Without Python's name for several paths."""
        return re.sub(r" <list\[Path\]>", lambda found: "...".ljust(len(found[0])), super().get_help(ctx))


def main() -> None:
    """Run the command line; a user's mistake becomes its problems on stderr and exit 2, here and nowhere else."""
    try:
        app()
    except Refused as refused:
        complain(refused.problems)
        sys.exit(2)


@app.callback(invoke_without_command=True)
def options(version: Annotated[bool, typer.Option("--version", help="Print the version and exit.")] = False) -> None:
    """What stands before a command."""
    if version:
        say(f"etcd-renumber {__version__}")
        raise typer.Exit


def plan(mappings: Mappings, method: Method = None, as_json: AsJson = False, jobs: many.Jobs = None) -> None:
    """Show the order of the change, and every problem found. Writes nothing."""
    if len(mappings) > 1:
        many.plan(mappings, method, jobs, as_json)
        return
    with refused_as_json(as_json):
        change, problems = planned(mappings[0], method)
    cluster = change.cluster
    if as_json:
        say(messages.document(problems, change))
        return
    complain(problems)
    size = len(cluster.mapping.members)
    say(f"{cluster.mapping.cluster}, {cluster.mapping.change}, method {cluster.mapping.method}: plan {change.digest}\n")
    say(f"{messages.order(change)}\n\n{messages.tolerance_table(size)}\n{messages.meaning(change)}\n")
    if units := messages.units(change):
        say(f"{units}\n")
    say(f"digest {change.digest}\n{messages.hashes(render_of(change))}")


def render(
    mappings: Mappings,
    out: Annotated[
        Path,
        typer.Option(
            "-o", "--out", metavar="DIR", help="The folder in which the change folder is made, named after the cluster."
        ),
    ] = Path("out"),
    method: Method = None,
    jobs: many.Jobs = None,
) -> None:
    """Write the change folder: runbooks, new manifests, the order.

    Every script is linted before it is written. Of several clusters all are written, or none.
    """
    if len(mappings) > 1:
        many.render(mappings, out, method, jobs)
        return
    change, warnings = planned(mappings[0], method)
    complain(warnings)
    folder = out / change.cluster.mapping.cluster
    done = write(folder, linted(change), change.digest)
    say(f"{folder}: {messages.written(done)}; plan {change.digest}")
    say(f"next: etcd-renumber review {folder}, then read {folder}/RUNBOOK.md")


def reconnect(
    mapping: MappingFile,
    out: Annotated[Path, typer.Option("-o", "--out", metavar="FILE", help="Where the script is written.")] = Path(
        "reconnect.sh"
    ),
    client_port: Annotated[
        int, typer.Option(metavar="PORT", min=1, max=65535, help="etcd's port for clients.")
    ] = PORTS[0],
    peer_port: Annotated[
        int, typer.Option(metavar="PORT", min=1, max=65535, help="etcd's port for other members.")
    ] = PORTS[1],
) -> None:
    """Down, since addresses have changed? Make the old ones work.

    Writes one script, for every host of the cluster. It needs the names and addresses of the mapping alone, no facts.
    """
    found = load_mapping(mapping)
    text = reconnect_script(found, client_port, peer_port)
    if problems := lint({out.name: text}):
        raise Refused(*problems)
    if out.is_file() and "# reconnect.sh -- " not in out.read_text(encoding="utf-8", errors="replace"):
        raise Refused(Problem("this file is there, and is no reconnect.sh", str(out), hint="name another one with -o"))
    put(out, text.encode())
    names = ", ".join(m.name for m in found.members)
    say(f"{out}: for etcd on {names}. Are these all of its members? See --initial-cluster where the last one joined")
    say("read it, copy it to every host of the cluster, workers too, and carry it out on each of them:")
    say(f"  sudo bash {out.name} on")


for command in (
    init,
    collect,
    plan,
    render,
    reconnect,
    folder_commands.review,
    folder_commands.rehearse,
    folder_commands.sign,
    folder_commands.verify,
    folder_commands.report,
    folder_commands.bundle,
):
    app.command(cls=Command)(command)
exports = typer.Typer(
    help="Hand change folders to the tool that runs a fleet.", no_args_is_help=True, rich_markup_mode=None
)
exports.command(cls=Command)(ansible)
app.add_typer(exports, name="export")
