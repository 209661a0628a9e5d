"""Reads run.log, in which clusters.yml saves the output and the exit status of run.sh."""

from __future__ import annotations

import re
from dataclasses import dataclass
from pathlib import Path

from etcd_renumber.reports.evidence.journal import read_untrusted_text

# The last line, once run.sh has ended: exit_status=3
EXIT_STATUS = re.compile(r"exit_status=(-?[0-9]{1,9})")
# clusters.yml appends a line with this code before it starts run.sh. It stays if the jump host is lost.
RESULT_UNKNOWN = "[result-unknown]"
# A message for the report: "run.sh: master2 is not reachable [host-unreachable]" or "flock: failed to get lock"
ERROR_MESSAGE = re.compile(r"^(?:run\.sh: |(?=flock: failed))(.*)", re.MULTILINE)


@dataclass(frozen=True)
class PlaybookLog:
    """The result of the latest start of run.sh. An unknown result counts as a failure."""

    has_failed: bool
    errors: tuple[str, ...] = ()


def read_playbook_log(path: Path) -> PlaybookLog:
    """Return whether run.sh has failed, and its error messages. Without the file, it has not been started."""
    text = read_untrusted_text(path)
    last_line = text.rstrip().rpartition("\n")[2]
    errors = tuple(ERROR_MESSAGE.findall(text))
    if last_line.endswith(RESULT_UNKNOWN):
        return PlaybookLog(True, errors)
    if match := EXIT_STATUS.fullmatch(last_line):
        if int(match[1]) == 0:
            return PlaybookLog(False)
        return PlaybookLog(True, errors or (f"run.sh exited with status {match[1]}; read {path} [run-sh-failed]",))
    # The playbook of release 0.3.0 saves no exit status, and its messages have no codes.
    return PlaybookLog(bool(errors), errors)
