"""The entry point of `etcd-renumber`, and the list of its commands.

Exit statuses:
    0    Success.
    1    A check found a problem, or a rehearsal failed.
    2    Wrong usage or invalid input.
    130  A rehearsal was interrupted.
"""

from __future__ import annotations

import sys
from collections.abc import Callable
from typing import Annotated

import typer

from etcd_renumber import __version__
from etcd_renumber.cli.bundle import bundle_command
from etcd_renumber.cli.collect import collect_command
from etcd_renumber.cli.export import export_commands
from etcd_renumber.cli.init import init_command
from etcd_renumber.cli.options import PlainUsageCommand
from etcd_renumber.cli.plan import plan_command
from etcd_renumber.cli.reconnect import reconnect_command
from etcd_renumber.cli.recover import recover_command
from etcd_renumber.cli.rehearse import rehearse_command
from etcd_renumber.cli.render import render_command
from etcd_renumber.cli.report import report_command
from etcd_renumber.cli.review import review_command
from etcd_renumber.cli.schema import schema_command
from etcd_renumber.cli.sign import sign_command
from etcd_renumber.cli.terminal import limit_problems, print_problems, print_text
from etcd_renumber.cli.verify import verify_command
from etcd_renumber.model.problem import Refused

# `--help` lists the commands in this order, and then the group `export`.
COMMANDS: dict[str, Callable[..., None]] = {
    "recover": recover_command,
    "init": init_command,
    "collect": collect_command,
    "plan": plan_command,
    "render": render_command,
    "reconnect": reconnect_command,
    "review": review_command,
    "rehearse": rehearse_command,
    "sign": sign_command,
    "verify": verify_command,
    "report": report_command,
    "bundle": bundle_command,
    "schema": schema_command,
}

app = typer.Typer(
    help="Change the IP addresses of a Kubernetes cluster, or repair one whose addresses have already changed.",
    no_args_is_help=True,
    context_settings={"help_option_names": ["-h", "--help"]},
    pretty_exceptions_enable=False,
    rich_markup_mode=None,
)
for name, function in COMMANDS.items():
    app.command(name, cls=PlainUsageCommand)(function)
app.add_typer(export_commands, name="export")


@app.callback(invoke_without_command=True)
def handle_global_options(
    version: Annotated[bool, typer.Option("--version", help="Print the version and exit.")] = False,
) -> None:
    """Handle the options that come before a command."""
    if version:
        print_text(f"etcd-renumber {__version__}")
        raise typer.Exit


def main() -> None:
    """Run the command line. If a command raises Refused, print its problems on stderr and exit with status 2."""
    try:
        app()
    except Refused as refused:
        print_problems(limit_problems(refused.problems))
        sys.exit(2)
