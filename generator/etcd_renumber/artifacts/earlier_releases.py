"""Runs code of the release that rendered a change folder. The code comes from releases/, never from the folder."""

from __future__ import annotations

import json
import subprocess
import sys
import tarfile
import tempfile
from collections.abc import Mapping
from dataclasses import dataclass
from pathlib import Path
from typing import Any

from etcd_renumber.model.problem import Problem, Refused, refuse_os_errors

ARCHIVES = Path(__file__).parent / "releases"

# Code that compares the commands in journals with a plan. It runs in a release, so it uses that release's names.
COMPARE_0_3 = """
from etcd_renumber.reports.compared import compared
from etcd_renumber.reports.evidence.commands import Ran
exactly, problems = compared(request["change"], request["digest"], [Ran(**one) for one in request["commands"]])
if not exactly and not problems:
    # `compared` hides why it cannot load the plan. This raises that error.
    from etcd_renumber.planning.plan import from_json
    from_json(request["change"])
result = exactly, [vars(problem) for problem in problems]
"""
COMPARE_SINCE_0_4 = """
from etcd_renumber.reports.command_audit import audit_commands
from etcd_renumber.reports.evidence.commands import JournalCommand
commands = [JournalCommand(**fields) for fields in request["commands"]]
is_exact, problems = audit_commands(request["change"], request["digest"], commands)
result = is_exact, [vars(problem) for problem in problems]
"""


@dataclass(frozen=True)
class Release:
    """An earlier release. The first two fields are those of `tool` in its change.json."""

    version: str
    templates_sha256: str
    render_module: str
    compare: str


RELEASES = (
    Release(
        "0.2.0",
        "6ae196a67021f961b8ba807c2714a19c45b4659cf66d36ee374b21c434299b1a",
        render_module="etcd_renumber.rendering.render",
        # Its journals contain no commands.
        compare="result = False, []",
    ),
    Release(
        "0.3.0",
        "a4c9ed63280ffa9170f30709f2d3fef807333a0529ec3a007c88c0122f5218d1",
        render_module="etcd_renumber.change_folder.rendering.render",
        compare=COMPARE_0_3,
    ),
    Release(
        "0.4.0",
        "f7438a341e88881f7c8777bad09ea2ef0e276a4a027afbd404c9d0b8a376f47a",
        render_module="etcd_renumber.render.change_folder",
        compare=COMPARE_SINCE_0_4,
    ),
)

# The release's package has the same name as this one, so it needs its own process.
PROGRAM = """
import json, sys
sys.path.insert(0, "generator")
request = json.load(sys.stdin)
{code}
json.dump(result, sys.stdout)
"""
RENDER = """
from {render_module} import render
from etcd_renumber.planning.plan import from_json
result = render(from_json(request))
"""


def release_of(change: Mapping[str, Any]) -> Release | None:
    """Return the earlier release that wrote this change.json, or None if it is not one of RELEASES."""
    tool = change["tool"].get("version"), change["tool"].get("templates_sha256")
    return next((release for release in RELEASES if (release.version, release.templates_sha256) == tool), None)


def render_with(release: Release, change_json: str) -> dict[str, str]:
    """Return the text of each file that the release renders from this change.json. Raises Refused if that fails."""
    files: dict[str, str] = run_in_release(release, RENDER.format(render_module=release.render_module), change_json)
    return files


def run_in_release(release: Release, code: str, request: object) -> Any:
    """Run Python code that imports the release, reads `request` and sets `result`. Both values are passed as JSON.

    Return the result. Raises Refused if the code fails.
    """
    archive = ARCHIVES / f"{release.version}.tar.gz"
    with refuse_os_errors(archive), tempfile.TemporaryDirectory(prefix="etcd-renumber-") as checkout:
        _unpack(archive, Path(checkout))
        process = subprocess.run(
            [sys.executable, "-B", "-c", PROGRAM.format(code=code)],
            cwd=checkout,
            input=json.dumps(request).encode(),
            capture_output=True,
            check=False,
        )
    if process.returncode:
        reason = (
            process.stderr.decode(errors="replace").strip().rpartition("\n")[2] or f"exit status {process.returncode}"
        )
        fact = f"release {release.version} cannot read this change.json: {reason}"
        hint = "do not use this folder; render it again"
        raise Refused(Problem(fact, "change.json", hint=hint, code="change-json-unusable"))
    return json.loads(process.stdout)


def _unpack(archive: Path, checkout: Path) -> None:
    with tarfile.open(archive) as tar:
        for entry in tar:
            if content := tar.extractfile(entry):
                path = checkout / entry.name
                path.parent.mkdir(parents=True, exist_ok=True)
                path.write_bytes(content.read())
