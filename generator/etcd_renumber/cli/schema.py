"""`etcd-renumber schema`: prints the JSON Schema of mapping.yaml."""

from __future__ import annotations

from etcd_renumber.cli.terminal import print_text
from etcd_renumber.inputs.mapping_schema import schema_text


def schema_command() -> None:
    """Print the JSON Schema of mapping.yaml, for editors."""
    print_text(schema_text().rstrip("\n"))
