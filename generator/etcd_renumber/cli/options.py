"""The arguments and options that several commands share, and how `--help` shows arguments."""

from __future__ import annotations

import re
from pathlib import Path
from typing import Annotated, Any

import typer
from typer.core import TyperCommand

MappingsArgument = Annotated[
    list[Path],
    typer.Argument(metavar="MAPPING", help="One or more mapping.yaml files, or the folders that contain them."),
]
FolderArgument = Annotated[Path, typer.Argument(metavar="FOLDER", help="A change folder, such as out/prod.")]
MethodOption = Annotated[
    str | None, typer.Option(metavar="NAME", help="Override the method in the mapping: rolling, bridge or restore.")
]
JsonOption = Annotated[bool, typer.Option("--json", help="Print one JSON document on stdout.")]
JobsOption = Annotated[
    int | None,
    typer.Option(
        "-j",
        "--jobs",
        metavar="N",
        min=1,
        help="The number of clusters to process in parallel. Default: one per CPU core.",
    ),
]


class PlainUsageCommand(TyperCommand):
    """A command whose help shows its arguments as plain names: DIR, not {DIR}."""

    def collect_usage_pieces(self, ctx: Any) -> list[str]:
        """Return the words that follow the command's name in the usage line, without braces."""
        return [re.sub("[{}]", "", piece) for piece in super().collect_usage_pieces(ctx)]

    def get_help(self, ctx: Any) -> str:
        """Return the help text, with "..." in place of the Python type of an argument that takes several paths."""
        return re.sub(r" <list\[Path\]>", lambda match: "...".ljust(len(match[0])), super().get_help(ctx))
