"""The exported playbooks, run by ansible-core through a real sshd on real etcd."""

from __future__ import annotations

import re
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


def is_on(rig: SimulatedChange, which: str) -> bool:
    return {name: m[1:] for name, m in rig.members("master1").items()} == rig.urls(which)


def is_untouched(rig: SimulatedChange) -> bool:
    return is_on(rig, "old") and not any(
        rig[m.name].path("/var/lib/etcd-renumber").exists() for m in rig.planned_members
    )


@pytest.mark.slow
def test_the_waves_stop_at_the_cluster_that_fails_and_continue_from_there(tmp_path: Path) -> None:
    keys, jumps, ways = tmp_path / "keys", {}, ""
    with ExitStack() as stack:
        for name, size in (("a", 1), ("b", 3), ("c", 1)):
            made = make_scenario(tmp_path / name, hosts(size), ca_pem(), cluster=name, address_command=HOOK)
            j = jumps[name] = stack.enter_context(jump_host(made, "3.5", keys, ADMIN, wide_certificates=True))
            j.serve("jump")
            j.host.write_text(HOOK, HOOK_TEXT.replace("/BITS", "/24"), 0o755)
            ways += f"Host jump-{name}\n  ProxyCommand {' '.join(j.host.namespaces.enter('net'))} socat - TCP:127.0.0.1:22\n"
        a, b, c = (j.simulation for j in jumps.values())
        run = partial(run_on_workstation, a["jump"], ssh_config(keys, {"jump-*": "jump"}, ways))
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
            failure = (
                rf"step {step_number(b.scenario, 'master2', 'remove')}, master2: .* 7 .*\[address-command-failed\]"
            )
            assert re.search(failure, output)
            assert is_on(a, "new") and is_untouched(c)
            assert "1 stopped; 1 not started; 1 done" in run("etcd-renumber", "report", "fleet", expect=1)
            page = (tmp_path / "fleet/REPORT.html").read_text()
            phases = [step.line for step in b.scenario.change.order if step.kind == "phase"]
            done = sum(step < step_number(b.scenario, "master2", "remove") for step in phases)
            assert re.search(failure, page) and f"{done} of {len(phases)}" in page
            assert "apply move" in b["jump"].read_text(f"/root/etcd-renumber/{b.scenario.change.digest}/progress.log")

            b["jump"].write_text(HOOK, hook, 0o755)
            output = run(*PLAY, "fleet/clusters.yml")
        assert re.search(r"(?m)^a +: ok=\d+ +changed=0 ", output), output
        assert is_on(b, "new") and is_on(c, "new") and writer.lost() == []
        assert "3 done" in run("etcd-renumber", "report", "fleet")
        run("etcd-renumber", "bundle", "fleet/reports/b")


def exported(rig: SimulatedChange, tmp: Path):
    """Export this cluster, and return a function that runs a program beside the export."""
    (keys := tmp / "keys").mkdir()
    for member in rig.planned_members:
        start_sshd(rig[member.name], keys)
    run = partial(
        run_on_workstation,
        rig["jump"],
        ssh_config(keys, {str(m.old): m.name for m in rig.planned_members}, f"User {ADMIN}\n"),
    )
    run("etcd-renumber", "export", "ansible", rig.folder)
    return run


@pytest.mark.slow
def test_the_steps_of_one_cluster_stop_at_a_refusal_and_continue_from_there(tmp_path: Path) -> None:
    with SimulatedChange(
        make_scenario(tmp_path, hosts(3), ca_pem()), "3.5", extra_hosts=[JUMP], wide_certificates=True
    ) as rig:
        run = exported(rig, tmp_path)
        (tmp_path / "fleet/mine.yml").write_text(ADDRESS_TASKS)
        play = partial(run, *PLAY, "fleet/hosts.yml", "-e", "cluster=test address_tasks=mine.yml")
        first, second = (step_number(rig.scenario, name, "move") for name in ("master1", "master2"))
        plan = play("--check", "-e", f"from_line={first} to_line={step_number(rig.scenario, 'master1', 'remove')}")
        assert "would run: systemctl stop kubelet" in plan
        assert is_untouched(rig)
        with rig.writer() as writer:
            play("-e", f"to_line={second - 1}")
            stranger = rig["master2"].path("/etc/kubernetes/manifests/notes.txt")
            stranger.write_text("nobody has reviewed it")
            output = play("-e", f"from_line={second}", expect=2)
            assert "notes.txt" in output and f"-e from_line={second}" in output and f"step {second + 1}," not in output
            stranger.unlink()
            play("-e", f"from_line={second}")
        assert is_on(rig, "new") and writer.lost() == []
        assert "1 done" in run("etcd-renumber", "report", "fleet")


@pytest.mark.slow
@pytest.mark.parametrize("keys", [{"addresses": "replace"}, {"method": "bridge"}], ids=str)
def test_the_steps_run_if_addresses_are_replaced(keys: dict[str, str], tmp_path: Path) -> None:
    (tmp_path / "hook{{x}}").write_text(HOOK_TEXT.replace("/BITS", "/16").replace("/root", str(tmp_path)))
    made = make_scenario(tmp_path, hosts(3), ca_pem(), "3.5", address_command=f"bash {tmp_path}/hook{{{{x}}}}", **keys)
    with SimulatedChange(made, "3.5", extra_hosts=[JUMP], wide_certificates=True, bits=16) as rig:
        run = exported(rig, tmp_path)
        if made.change.method.begins_down:
            rig.crash_all()
        else:
            line = next(n.line for n in made.change.order if n.action == "replace")
            run(*PLAY, "fleet/hosts.yml", "-e", f"cluster=test from_line={line} confirm=check-balancers", expect=2)
            assert not (tmp_path / "hook.calls").exists(), "etcd still ran on that address"
        run(*PLAY, "fleet/hosts.yml", "-e", "cluster=test")
        assert is_on(rig, "new") and "1 done" in run("etcd-renumber", "report", "fleet")


@pytest.mark.slow
def test_hosts_yml_waits_at_a_manual_step_and_needs_a_confirmation(tmp_path: Path) -> None:
    with fake_runbooks(make_scenario(tmp_path, hosts(1)), [JUMP]) as s:
        (keys := tmp_path / "keys").mkdir()
        start_sshd(s.lab["master1"], keys)
        run = partial(run_on_workstation, s.lab["jump"], ssh_config(keys, {"192.168.100.10": "master1"}))
        run("etcd-renumber", "export", "ansible", s.scenario.folder)
        manual, move = s.step("master1", "check-balancers"), s.step("master1", "move")
        play = partial(run, *PLAY, "fleet/hosts.yml", "-e", f"cluster=test to_line={move}", "-e")
        s.state("master1").mkdir(parents=True)

        assert "[manual-step-skipped]" in play(f"from_line={move}", expect=2) and s.calls("master1") == []

        s.set_phase("master1", "check-balancers", CANNOT_CHECK)
        assert f"-e confirm={manual} " in play(f"from_line={manual} confirm=check-network", expect=2)
        assert {*s.calls("master1")} == {"apply check-balancers"}
        play(f"from_line={manual} confirm=check-network,{manual}")
        assert s.calls("master1")[-2:] == ["apply check-balancers --confirm", "apply move"]

        s.set_phase("master1", "check-balancers", NOT_DONE)
        before = len(s.calls("master1"))
        with ThreadPoolExecutor() as pool:
            playing = pool.submit(play, f"from_line={manual} confirm=check-balancers")
            try:
                wait_for(lambda: len(s.calls("master1")) >= before + 3, "it checks again", 120)
                assert {*s.calls("master1")[before:]} == {"apply check-balancers"}
            finally:
                s.lab["master1"].write_text("/run/done", "")
            assert "restart flannel" in playing.result().partition("NOW: ")[2]
        assert s.calls("master1")[-1] == "apply move"
