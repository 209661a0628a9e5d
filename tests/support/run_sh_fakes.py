"""Bodies for the fake runbooks in tests of run.sh and Ansible, and a reader for the log of run.sh."""

from __future__ import annotations

import json

from harness.scenario import Scenario

NAMES = ("master1", "master2", "master3")
REFUSED = 'echo "runbook.sh: no disk [no-space]" >&2; echo "runbook.sh: hint: buy one" >&2; exit {}'


def events(scenario: Scenario) -> list[dict[str, object]]:
    path = scenario.folder / "evidence" / scenario.change.digest / "run.jsonl"
    return [json.loads(line) for line in path.read_text().splitlines()]


NOT_DONE = """[[ ! -e /run/done ]] || { echo 'all is well'; exit 0; }
echo 'runbook.sh: flannel has the old address [plugin-not-restarted]' >&2
echo 'runbook.sh: hint: restart flannel' >&2
exit 3"""
CANNOT_CHECK = """[[ $3 != --confirm ]] || exit 0
echo 'runbook.sh: the balancer is elsewhere [external-balancer] [confirmation-required]' >&2
echo 'runbook.sh: hint: add the backends' >&2
exit 3"""
ROLLED_BACK = "echo 'runbook.sh: the timer has restored the old gateway [rolled-back]' >&2; exit 5"
