"""The check of the manual step for an external load balancer, a DNS name or a public address."""

from __future__ import annotations

from dataclasses import dataclass
from pathlib import Path

import pytest

from tests.support.lib_call import call

OLD_VIP, NEW_VIP = "192.168.100.5", "192.168.110.5"
NAME = "api.example.test"
NAMES = "require_names_switched new"
ADDRESS = f"require_new_api_address {NEW_VIP}"
BACKENDS = "require_new_backends_confirmed"


@dataclass(frozen=True)
class Case:
    check: str
    server: str  # in the kubeconfigs
    code: str = ""  # empty if the check passes by itself
    records: str = ""  # of NAME
    answering: str = ""

    def script(self) -> str:
        return f"""whole_cluster; API_PORT=6443; api_address {OLD_VIP} {NEW_VIP}
            kubeconfig_servers() {{ echo https://{self.server}:6443; }}
            resolve() {{ if [[ $1 == {NAME} ]]; then printf '%s\\n' {self.records}; else echo "$1"; fi; }}
            api_answers_at() {{ contains_word "$2" {self.answering} || ! problem api-not-ready "$2"; }}
            balancer_files() {{ :; }}
            sleep() {{ :; }}
            uptime_seconds() {{ date +%s%N; }}
            {self.check}"""


CASES = {
    "a name with the new address": Case(NAMES, NAME, records=NEW_VIP, answering=NAME),
    "a name with both addresses": Case(NAMES, NAME, "endpoint-not-updated", f"{NEW_VIP} {OLD_VIP}", NAME),
    "a name with a member's old address": Case(NAMES, NAME, "endpoint-not-updated", "192.168.100.11", NAME),
    "a name that is not rolled back": Case("require_names_switched old", NAME, "endpoint-not-updated", NEW_VIP, NAME),
    "a name that leads nowhere": Case(NAMES, NAME, "api-not-ready", "192.168.110.99"),
    "a new address that answers": Case(ADDRESS, OLD_VIP, answering=NEW_VIP),
    "a new address that is silent": Case(ADDRESS, OLD_VIP, "api-not-ready", answering=OLD_VIP),
    "a public address that answers": Case(ADDRESS, "192.168.100.10", answering=NEW_VIP),
    "a public address out of reach": Case(ADDRESS, "192.168.100.10", "confirmation-required"),
    "a name that leads to members": Case(BACKENDS, NAME, records="192.168.110.10 192.168.110.11"),
    "an external load balancer": Case(BACKENDS, OLD_VIP, "confirmation-required"),
    "a load balancer that only others use": Case(BACKENDS, "192.168.100.10", "confirmation-required"),
}


@pytest.mark.parametrize("case", CASES.values(), ids=CASES)
def test_only_what_cannot_be_checked_can_be_confirmed(tmp_path: Path, case: Case) -> None:
    result = call(tmp_path, case.script())
    assert result.returncode == (3 if case.code else 0), result.stderr
    if case.code:
        assert f"[{case.code}]" in result.stderr
        confirmed = call(tmp_path, "confirmed=yes; " + case.script())
        assert confirmed.returncode == (0 if case.code == "confirmation-required" else 3)
