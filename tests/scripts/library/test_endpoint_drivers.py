"""The records and the bash modules of the load balancers and VIP managers agree."""

from __future__ import annotations

from pathlib import Path

import pytest

from etcd_renumber.model.endpoint_drivers import BALANCER_KINDS, ENDPOINT_DRIVERS, VIP_KINDS
from tests.support.lib_call import call


def test_the_library_lists_the_same_drivers(tmp_path: Path) -> None:
    code = 'echo "${BALANCER_KINDS[*]}"; echo "${VIP_KINDS[*]}"; echo "${RELOADING_KINDS[*]}"'
    listed = [tuple(line.split()) for line in call(tmp_path, code, verb="plan").stdout.splitlines()]
    reloading = tuple(driver.kind for driver in ENDPOINT_DRIVERS if not driver.is_manifest)
    assert listed == [BALANCER_KINDS, VIP_KINDS, reloading]


def test_every_driver_has_its_hooks(tmp_path: Path) -> None:
    defined = set(call(tmp_path, "declare -F", verb="plan").stdout.split())
    for driver in ENDPOINT_DRIVERS:
        hooks = ["process_names", "obstacles", "repair", *driver.hooks]
        if not driver.is_manifest:
            hooks += [
                "main_files",
                "includes",
                "names",
                "can_check",
                "check_options",
                "runs_despite",
                "require_reloadable",
                "reload",
            ]
        if driver.role == "balancer":
            hooks.append("open_rules")
        assert set(map(driver.function, hooks)) - defined == set()


@pytest.mark.parametrize(
    ("kind", "command_line", "options"),
    [
        ("haproxy", "haproxy -W -C /etc -f a.cfg -f b.cfg -p pid", "-c -C /etc -f a.cfg -f b.cfg"),
        ("nginx", "nginx: master process nginx -g daemon", "-t -c /etc/nginx/nginx.conf"),
        ("nginx", "nginx: master process nginx -c /a.conf -p /b", "-t -c /a.conf -p /b"),
        ("keepalived", "keepalived -n -i one", "-t -f /etc/keepalived/keepalived.conf -i one"),
        ("keepalived", "keepalived --use-file=/a.conf", "-t -f /a.conf"),
        ("keepalived", "keepalived --use-file /a.conf -n", "-t -f /a.conf"),
    ],
)
def test_the_check_in_a_container_names_the_file(tmp_path: Path, kind: str, command_line: str, options: str) -> None:
    code = f"is_in_container() {{ :; }}; endpoint_hook {kind} check_options 1 {command_line}"
    assert call(tmp_path, code, verb="plan").stdout.splitlines() == options.split()


def test_a_keepalived_without_a_checker_accepts_nothing(tmp_path: Path) -> None:
    # This shell plays the process. Like keepalived 1.3.5, the check exits with status 0.
    fakes = "main_processes_of() { echo $$; }; check_configuration() { :; }"
    result = call(tmp_path, f"{fakes}; require_valid_staged_files keepalived")
    assert result.returncode == 3 and "[not-checked]" in result.stderr
