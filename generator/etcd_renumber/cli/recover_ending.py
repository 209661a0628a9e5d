"""The last lines of `etcd-renumber recover`, in the same layout as those of run.sh."""

from __future__ import annotations

import os
import shlex
import shutil
import sys
import textwrap
from collections.abc import Iterator, Sequence
from pathlib import Path

from etcd_renumber.cli.terminal import escape_unprintable
from etcd_renumber.recovery.folders import Recovery
from etcd_renumber.recovery.overrides import step_that_needs_consent
from etcd_renumber.render.run_sh_texts import rollback_impact

LABEL_WIDTH = 10
TEXT_WIDTH = 70


def format_failure(recovery: Recovery, state: str, repeats_cause: bool) -> str:
    """Return the state after a failed step, the cost of a rollback, and the command that continues."""
    lines = [""]
    if repeats_cause:
        lines += _field("Cause", _logged_errors(recovery)[-1:])
    lines += _field("State", _wrap(state))
    lines += _field("Rollback", _wrap(f"Not advised. {rollback_impact(recovery.mapping)}"))
    if recovery.log.exists():
        lines += _field("Log", [str(recovery.log)])
    if step := step_that_needs_consent(recovery):
        lines += _field("Consent", [f"If you agree to relax the webhook, add: --confirm {step}"])
    lines += _field("Continue", [own_command()])
    return "\n".join(lines)


def format_next_tasks(recoveries: Sequence[Recovery]) -> str:
    """Return what the user must do after a successful recovery."""
    tasks = []
    if any(recovery.api_moves for recovery in recoveries if not recovery.mapping.recovers_objects):
        tasks.append("Put the API's new address into other people's kubeconfigs.")
        tasks.append(
            "Delete the recovery's copies of etcd's data once you no longer need them. They contain every Secret."
        )
    tasks.append('Update your inventories, and see "After the change" in:')
    pages = [f"{recovery.folder}/RUNBOOK.md" for recovery in recoveries]
    return "\n".join(_field("Next", [*_wrap(*tasks), *pages]))


def own_command() -> str:
    """Return the command line of this process, for the user to paste."""
    program = Path(sys.argv[0])
    if shutil.which(program.name) == str(program) and "SUDO_USER" not in os.environ:
        return shlex.join([program.name, *sys.argv[1:]])
    # With `python -m`, the first argument is a file that cannot be run.
    words = sys.argv if os.access(program, os.X_OK) else sys.orig_argv
    return shlex.join(["sudo", *words] if "SUDO_USER" in os.environ and os.geteuid() == 0 else words)


def _logged_errors(recovery: Recovery) -> list[str]:
    try:
        lines = recovery.log.read_text(encoding="utf-8", errors="replace").splitlines()
    except OSError:
        return []
    # Each line begins with its time.
    texts = (line.partition(" ")[2] for line in lines)
    messages = (text.removeprefix("run.sh: ") for text in texts if text.startswith("run.sh: "))
    return [message for message in messages if not message.startswith("hint: ")]


def _wrap(*paragraphs: str) -> list[str]:
    return [line for paragraph in paragraphs for line in textwrap.wrap(paragraph, TEXT_WIDTH)]


def _field(label: str, lines: Sequence[str]) -> Iterator[str]:
    for index, line in enumerate(lines):
        yield ("" if index else label).ljust(LABEL_WIDTH) + escape_unprintable(line)
