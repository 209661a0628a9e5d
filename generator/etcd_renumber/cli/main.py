"""The command line. Only this package prints or exits.

Exit statuses: 0 success; 1 a check found a problem, or a rehearsal failed; 2 wrong usage or invalid input; 130 a
rehearsal was interrupted.
"""

from __future__ import annotations

import re
import sys
from pathlib import Path
from typing import Annotated, Any

import typer
from typer.core import TyperCommand

from etcd_renumber import __version__
from etcd_renumber.artifacts.files import SHA256SUMS, write_file
from etcd_renumber.artifacts.folder_writer import check_voided_signatures, write_folder
from etcd_renumber.artifacts.lint import lint
from etcd_renumber.cli import folder_commands, many, messages
from etcd_renumber.cli.checked import linted, planned
from etcd_renumber.cli.collect import collect
from etcd_renumber.cli.export import ansible
from etcd_renumber.cli.init import init
from etcd_renumber.cli.output import LINTING, AsJson, complain, refused_as_json, say, status
from etcd_renumber.cli.recover import recover
from etcd_renumber.inputs.mapping import load_mapping
from etcd_renumber.inputs.mapping_schema import schema_text
from etcd_renumber.model.problem import Problem, Refused
from etcd_renumber.render.reconnect import PORTS, reconnect_script

app = typer.Typer(
    help="Change the IP addresses of a Kubernetes cluster, or repair one whose addresses have already changed.",
    no_args_is_help=True,
    context_settings={"help_option_names": ["-h", "--help"]},
    pretty_exceptions_enable=False,
    rich_markup_mode=None,
)

MappingFile = Annotated[
    Path, typer.Argument(metavar="MAPPING", help="The mapping.yaml file, or the folder that contains it.")
]
Mappings = Annotated[
    list[Path],
    typer.Argument(metavar="MAPPING", help="One or more mapping.yaml files, or the folders that contain them."),
]
Method = Annotated[
    str | None, typer.Option(metavar="NAME", help="Override the method in the mapping: rolling, bridge or restore.")
]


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
        complain(messages.shortened(refused.problems))
        sys.exit(2)


@app.callback(invoke_without_command=True)
def options(version: Annotated[bool, typer.Option("--version", help="Print the version and exit.")] = False) -> None:
    """Handle the options that come before a command."""
    if version:
        say(f"etcd-renumber {__version__}")
        raise typer.Exit


def plan(mappings: Mappings, method: Method = None, as_json: AsJson = False, jobs: many.Jobs = None) -> None:
    """Check the input and show the steps of the change. Writes nothing."""
    if len(mappings) > 1:
        many.plan(mappings, method, jobs, as_json)
        return
    with refused_as_json(as_json):
        change, problems = planned(mappings[0], method)
    if as_json:
        say(messages.document(problems, change))
        return
    complain(problems)
    say(messages.plan(change))
    say(messages.problem_count(problems))
    say(messages.next_render(mappings, method))


def render(
    mappings: Mappings,
    out: Annotated[
        Path,
        typer.Option("-o", "--out", metavar="DIR", help="The output folder. The change folder is DIR/CLUSTER."),
    ] = Path("out"),
    method: Method = None,
    jobs: many.Jobs = None,
) -> None:
    """Write the change folder: plan, runbooks and new manifests.

    Checks every script with ShellCheck first. With several clusters, writes either all of them or none.
    """
    if len(mappings) > 1:
        many.render(mappings, out, method, jobs)
        return
    change, warnings = planned(mappings[0], method)
    complain(warnings)
    folder = out / change.cluster.mapping.cluster
    with status(LINTING):
        files = linted(change)
    voided = check_voided_signatures(folder, files[SHA256SUMS].encode())
    done = write_folder(folder, files, change.digest)
    complain(voided)
    say(f"{folder}: {messages.written(done)}; plan {change.digest}")
    say(f"next: etcd-renumber review {folder}, then read {folder}/RUNBOOK.md")


def reconnect(
    mapping: MappingFile,
    out: Annotated[Path, typer.Option("-o", "--out", metavar="FILE", help="The script to write.")] = Path(
        "reconnect.sh"
    ),
    client_port: Annotated[int, typer.Option(metavar="PORT", min=1, max=65535, help="The etcd client port.")] = PORTS[
        0
    ],
    peer_port: Annotated[int, typer.Option(metavar="PORT", min=1, max=65535, help="The etcd peer port.")] = PORTS[1],
) -> None:
    """Make the old addresses work again, until the next reboot.

    Writes one script that changes no file. Run it on every host of the cluster. It needs only the names and addresses
    in the mapping, and no facts. For a permanent repair, use `recover`.
    """
    found = load_mapping(mapping)
    text = reconnect_script(found, client_port, peer_port)
    if problems := lint({out.name: text}):
        raise Refused(*problems)
    if out.is_file() and "# reconnect.sh -- " not in out.read_text(encoding="utf-8", errors="replace"):
        fact = "the file already exists and is not a reconnect script"
        raise Refused(Problem(fact, str(out), hint="choose another file with -o", code="output-file-exists"))
    write_file(out, text.encode())
    names = ", ".join(m.name for m in found.members)
    say(f"{out}: written for the etcd members {names}")
    say("check that no member is missing: compare the list with --initial-cluster in etcd.yaml of the newest member")
    say("next: read the script, copy it to every host of the cluster, including workers, and run on each host:")
    say(f"  sudo bash {out.name} on")


def schema() -> None:
    """Print the JSON Schema of mapping.yaml, for editors."""
    say(schema_text().rstrip("\n"))


for command in (
    recover,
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
    schema,
):
    app.command(cls=Command)(command)
exports = typer.Typer(
    help="Export change folders for a tool that manages many clusters.", no_args_is_help=True, rich_markup_mode=None
)
exports.command(cls=Command)(ansible)
app.add_typer(exports, name="export")
