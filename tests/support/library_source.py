"""The runbook's library as one text, for tests that call its functions directly."""

from __future__ import annotations

from harness.paths import TEMPLATES

SETTINGS = "set -o errexit -o nounset -o pipefail\n"


def library_source() -> str:
    """Return every file of lib/ except all.sh, which would replace PATH and so hide a test's fake programs."""
    files = sorted(path for path in (TEMPLATES / "lib").rglob("*.sh") if path.name != "all.sh")
    return "".join(path.read_text() for path in files)
