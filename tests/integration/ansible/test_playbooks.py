"""The exported playbooks, run by ansible-core through a real sshd on real etcd."""

from __future__ import annotations

import re
from collections.abc import Callable
from concurrent.futures import ThreadPoolExecutor
from contextlib import ExitStack
from functools import partial
from pathlib import Path

import pytest

from harness.scenario import hosts, make_scenario
from harness.simulated_change import SimulatedChange, ca_pem
from tests.support.fake_runbooks import fake_runbooks, step_number
from tests.support.playbooks import ADDRESS_TASKS, PLAY
from tests.support.run_sh_fakes import CANNOT_CHECK, NOT_DONE
from tests.support.ssh import (
    ADMIN,
    AS_ROOT,
    HOOK,
    HOOK_TEXT,
    JUMP,
    jump_host,
    run_on_workstation,
    ssh_config,
    start_sshd,
)
from tests.support.waiting import wait_for

pytestmark = AS_ROOT


def members_are_on(simulation: SimulatedChange, side: str) -> bool:
    return {name: member[1:] for name, member in simulation.members("master1").items()} == simulation.urls(side)


def is_untouched(simulation: SimulatedChange) -> bool:
    return members_are_on(simulation, "old") and not any(
        simulation[member.name].path("/var/lib/etcd-renumber").exists() for member in simulation.planned_members
    )


@pytest.mark.slow
def test_the_waves_stop_at_the_cluster_that_fails_and_continue_from_there(tmp_path: Path) -> None:
    keys, jumps, proxy_config = tmp_path / "keys", {}, ""
    with ExitStack() as stack:
        for name, size in (("a", 1), ("b", 3), ("c", 1)):
            scenario = make_scenario(tmp_path / name, hosts(size), ca_pem(), cluster=name, address_command=HOOK)
            jump = jumps[name] = stack.enter_context(jump_host(scenario, "3.5", keys, ADMIN, wide_certificates=True))
            jump.serve("jump")
            jump.host.write_text(HOOK, HOOK_TEXT.replace("/BITS", "/24"), 0o755)
            enter = " ".join(jump.host.namespaces.enter("net"))
            proxy_config += f"Host jump-{name}\n  ProxyCommand {enter} socat - TCP:127.0.0.1:22\n"
        a, b, c = (jump.simulation for jump in jumps.values())
        run = partial(run_on_workstation, a["jump"], ssh_config(keys, {"jump-*": "jump"}, proxy_config))
        run("etcd-renumber", "export", "ansible", a.folder, b.folder, c.folder)
        (tmp_path / "fleet/group_vars").mkdir()
        (tmp_path / "fleet/group_vars/clusters.yml").write_text("jump_host: jump-{{ inventory_hostname }}\n")

        assert run(*PLAY, "fleet/clusters.yml", "--check").count("open  <- next") == 3
        c["jump"].write_text("/etc/etcd-renumber/allowed_signers", "")
        assert "[too-few-signatures]" in run(*PLAY, "fleet/clusters.yml", "--check", "--limit", "c", expect=2)
        c["jump"].path("/etc/etcd-renumber/allowed_signers").unlink()
        assert all(map(is_untouched, (a, b, c)))

        hook = b["jump"].read_text(HOOK)
        b["jump"].write_text(HOOK, hook.replace("case", '[[ "$1 $2" != "master2 remove" ]] || exit 7\ncase', 1), 0o755)
        with b.writer() as writer:
            output = run("env", "ANSIBLE_STRATEGY=free", *PLAY, "fleet/clusters.yml", "-e", '{"waves": [1]}', expect=2)
            failure_pattern = (
                rf"step {step_number(b.scenario, 'master2', 'remove')}, master2: .* 7 .*\[address-command-failed\]"
            )
            assert re.search(failure_pattern, output)
            assert members_are_on(a, "new") and is_untouched(c)
            assert "1 stopped; 1 not started; 1 done" in run("etcd-renumber", "report", "fleet", expect=1)
            page = (tmp_path / "fleet/REPORT.html").read_text()
            phases = [step.line for step in b.scenario.change.order if step.kind == "phase"]
            done = sum(step < step_number(b.scenario, "master2", "remove") for step in phases)
            assert re.search(failure_pattern, page) and f"{done} of {len(phases)}" in page
            assert "apply move" in b["jump"].read_text(f"/root/etcd-renumber/{b.scenario.change.digest}/progress.log")

            b["jump"].write_text(HOOK, hook, 0o755)
            output = run(*PLAY, "fleet/clusters.yml")
        assert re.search(r"(?m)^a +: ok=\d+ +changed=0 ", output), output
        assert members_are_on(b, "new") and members_are_on(c, "new") and writer.lost() == []
        assert "3 done" in run("etcd-renumber", "report", "fleet")
        run("etcd-renumber", "bundle", "fleet/reports/b")


def export_cluster(simulation: SimulatedChange, tmp: Path) -> Callable[..., str]:
    """Export this cluster, and return a function that runs a program beside the export."""
    (keys := tmp / "keys").mkdir()
    for member in simulation.planned_members:
        start_sshd(simulation[member.name], keys)
    run = partial(
        run_on_workstation,
        simulation["jump"],
        ssh_config(keys, {str(member.old): member.name for member in simulation.planned_members}, f"User {ADMIN}\n"),
    )
    run("etcd-renumber", "export", "ansible", simulation.folder)
    return run


@pytest.mark.slow
def test_the_steps_of_one_cluster_stop_at_a_refusal_and_continue_from_there(tmp_path: Path) -> None:
    with SimulatedChange(
        make_scenario(tmp_path, hosts(3), ca_pem()), "3.5", extra_hosts=[JUMP], wide_certificates=True
    ) as simulation:
        run = export_cluster(simulation, tmp_path)
        (tmp_path / "fleet/site_tasks.yml").write_text(ADDRESS_TASKS)
        play = partial(run, *PLAY, "fleet/hosts.yml", "-e", "cluster=test address_tasks=site_tasks.yml")
        first_move, second_move = (step_number(simulation.scenario, name, "move") for name in ("master1", "master2"))
        plan = play(
            "--check", "-e", f"from_line={first_move} to_line={step_number(simulation.scenario, 'master1', 'remove')}"
        )
        assert "would run: systemctl stop kubelet" in plan
        assert is_untouched(simulation)
        with simulation.writer() as writer:
            play("-e", f"to_line={second_move - 1}")
            unreviewed_file = simulation["master2"].path("/etc/kubernetes/manifests/notes.txt")
            unreviewed_file.write_text("not reviewed")
            output = play("-e", f"from_line={second_move}", expect=2)
            assert (
                "notes.txt" in output
                and f"-e from_line={second_move}" in output
                and f"step {second_move + 1}," not in output
            )
            unreviewed_file.unlink()
            play("-e", f"from_line={second_move}")
        assert members_are_on(simulation, "new") and writer.lost() == []
        assert "1 done" in run("etcd-renumber", "report", "fleet")


@pytest.mark.slow
def test_hosts_yml_waits_at_a_manual_step_and_needs_a_confirmation(tmp_path: Path) -> None:
    with fake_runbooks(make_scenario(tmp_path, hosts(1)), [JUMP]) as runbooks:
        (keys := tmp_path / "keys").mkdir()
        start_sshd(runbooks.lab["master1"], keys)
        run = partial(run_on_workstation, runbooks.lab["jump"], ssh_config(keys, {"192.168.100.10": "master1"}))
        run("etcd-renumber", "export", "ansible", runbooks.scenario.folder)
        manual_step, move_step = runbooks.step("master1", "check-balancers"), runbooks.step("master1", "move")
        play = partial(run, *PLAY, "fleet/hosts.yml", "-e", f"cluster=test to_line={move_step}", "-e")
        runbooks.state("master1").mkdir(parents=True)

        assert "[manual-step-skipped]" in play(f"from_line={move_step}", expect=2) and runbooks.calls("master1") == []

        runbooks.set_phase("master1", "check-balancers", CANNOT_CHECK)
        assert f"-e confirm={manual_step} " in play(f"from_line={manual_step} confirm=check-network", expect=2)
        assert {*runbooks.calls("master1")} == {"apply check-balancers"}
        play(f"from_line={manual_step} confirm=check-network,{manual_step}")
        assert runbooks.calls("master1")[-2:] == ["apply check-balancers --confirm", "apply move"]

        runbooks.set_phase("master1", "check-balancers", NOT_DONE)
        calls_before = len(runbooks.calls("master1"))
        with ThreadPoolExecutor() as pool:
            playing = pool.submit(play, f"from_line={manual_step} confirm=check-balancers")
            try:
                wait_for(lambda: len(runbooks.calls("master1")) >= calls_before + 3, "the check is repeated", 120)
                assert {*runbooks.calls("master1")[calls_before:]} == {"apply check-balancers"}
            finally:
                runbooks.lab["master1"].write_text("/run/done", "")
            assert "restart flannel" in playing.result().partition("NOW: ")[2]
        assert runbooks.calls("master1")[-1] == "apply move"
