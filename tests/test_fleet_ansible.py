"""The exported playbooks, carried out by ansible-core through a real sshd on real etcd."""

from __future__ import annotations

import re
from contextlib import ExitStack
from functools import partial
from pathlib import Path

import pytest

from tests.rig import Rig, ca_pem
from tests.scenario import hosts, scenario
from tests.ssh import ADMIN, AS_ROOT, HOOK, HOOK_TEXT, JUMP, at_desk, jump, serve, ssh_config

pytestmark = AS_ROOT
PLAY = ("ansible-playbook", "-i", "fleet/inventory.yml")
ADDRESS_TASKS = """---
- name: Change it
  ansible.builtin.command: ip address {{ 'add ' ~ new if line.what == 'add' else 'del ' ~ old }}/24 dev eth0
  delegate_to: "{{ node }}"
  become: true
"""


def is_on(rig: Rig, which: str) -> bool:
    return {name: m[1:] for name, m in rig.members("master1").items()} == rig.urls(which)


def is_untouched(rig: Rig) -> bool:
    return is_on(rig, "old") and not any(rig[m.name].path("/var/lib/etcd-renumber").exists() for m in rig.roster)


@pytest.mark.chaos
def test_the_waves_stop_at_the_cluster_that_fails_and_go_on_from_there(tmp_path: Path) -> None:
    keys, jumps, ways = tmp_path / "keys", {}, ""
    with ExitStack() as stack:
        for name, size in (("a", 1), ("b", 3), ("c", 1)):
            made = scenario(tmp_path / name, hosts(size), ca_pem(), cluster=name, address_command=HOOK)
            j = jumps[name] = stack.enter_context(jump(made, "3.5", keys, ADMIN, wide=True))
            j.serve("jump")
            j.host.write_text(HOOK, HOOK_TEXT.replace("/BITS", "/24"), 0o755)
            ways += f"Host jump-{name}\n  ProxyCommand {' '.join(j.host.place.enter('net'))} socat - TCP:127.0.0.1:22\n"
        a, b, c = (j.rig for j in jumps.values())
        run = partial(at_desk, a["jump"], ssh_config(keys, {"jump-*": "jump"}, ways))
        run("etcd-renumber", "export", "ansible", a.folder, b.folder, c.folder)
        (tmp_path / "fleet/group_vars").mkdir()
        (tmp_path / "fleet/group_vars/clusters.yml").write_text("jump_host: jump-{{ inventory_hostname }}\n")

        assert run(*PLAY, "fleet/clusters.yml", "--check").count("open  <- next") == 3
        c["jump"].write_text("/etc/etcd-renumber/allowed_signers", "")
        assert "0 of 1 signatures" in run(*PLAY, "fleet/clusters.yml", "--check", "--limit", "c", expect=2)
        c["jump"].path("/etc/etcd-renumber/allowed_signers").unlink()
        assert all(map(is_untouched, (a, b, c)))

        hook = b["jump"].read_text(HOOK)
        b["jump"].write_text(HOOK, hook.replace("case", '[[ "$1 $2" != "master2 remove" ]] || exit 7\ncase', 1), 0o755)
        with b.writer() as writer:
            said = run("env", "ANSIBLE_STRATEGY=free", *PLAY, "fleet/clusters.yml", "-e", '{"waves": [1]}', expect=2)
            assert "line 14, master2: exit 7" in said
            assert is_on(a, "new") and is_untouched(c)
            assert "1 stopped; 1 not started; 1 done" in run("etcd-renumber", "report", "fleet", expect=1)
            page = (tmp_path / "fleet/REPORT.html").read_text()
            assert "line 14, master2: exit 7" in page and "9 of 15" in page

            b["jump"].write_text(HOOK, hook, 0o755)
            said = run(*PLAY, "fleet/clusters.yml")
        assert re.search(r"(?m)^a +: ok=\d+ +changed=0 ", said), said
        assert is_on(b, "new") and is_on(c, "new") and writer.lost() == []
        assert "3 done" in run("etcd-renumber", "report", "fleet")
        run("etcd-renumber", "bundle", "fleet/reports/b")


def exported(rig: Rig, tmp: Path):
    """What runs a program where the fleet of this one cluster lies. Host keys are known by the old addresses alone."""
    (keys := tmp / "keys").mkdir()
    for member in rig.roster:
        serve(rig[member.name], keys)
    run = partial(at_desk, rig["jump"], ssh_config(keys, {str(m.old): m.name for m in rig.roster}, f"User {ADMIN}\n"))
    run("etcd-renumber", "export", "ansible", rig.folder)
    return run


@pytest.mark.chaos
def test_the_lines_of_one_cluster_stop_at_a_refusal_and_go_on_from_there(tmp_path: Path) -> None:
    with Rig(scenario(tmp_path, hosts(3), ca_pem()), "3.5", extra=[JUMP], wide=True) as rig:
        run = exported(rig, tmp_path)
        (tmp_path / "fleet/mine.yml").write_text(ADDRESS_TASKS)
        play = partial(run, *PLAY, "fleet/hosts.yml", "-e", "cluster=test address_tasks=mine.yml")
        assert "would run: systemctl stop kubelet" in play("--check", "-e", "from_line=10 to_line=11")
        assert is_untouched(rig)
        with rig.writer() as writer:
            play("-e", "to_line=12")
            stranger = rig["master2"].path("/etc/kubernetes/manifests/notes.txt")
            stranger.write_text("nobody has reviewed it")
            said = play("-e", "from_line=13", expect=2)
            assert "notes.txt" in said and "To go on: -e from_line=13" in said and "line 14" not in said
            stranger.unlink()
            play("-e", "from_line=13")
        assert is_on(rig, "new") and writer.lost() == []
        assert "1 done" in run("etcd-renumber", "report", "fleet")


@pytest.mark.chaos
@pytest.mark.parametrize("keys", [{"addresses": "replace"}, {"method": "bridge"}], ids=str)
def test_the_lines_where_no_host_has_both_addresses(keys: dict[str, str], tmp_path: Path) -> None:
    (tmp_path / "hook{{x}}").write_text(HOOK_TEXT.replace("/BITS", "/16").replace("/root", str(tmp_path)))
    made = scenario(tmp_path, hosts(3), ca_pem(), "3.5", address_command=f"bash {tmp_path}/hook{{{{x}}}}", **keys)
    with Rig(made, "3.5", extra=[JUMP], wide=True, bits=16) as rig:
        run = exported(rig, tmp_path)
        if made.change.method.begins_down:
            rig.everybody_crashes()
        else:
            line = next(n.line for n in made.change.order if n.action == "replace")
            run(*PLAY, "fleet/hosts.yml", "-e", f"cluster=test from_line={line}", expect=2)
            assert not (tmp_path / "hook.calls").exists(), "etcd still ran on that address"
        run(*PLAY, "fleet/hosts.yml", "-e", "cluster=test")
        assert is_on(rig, "new") and "1 done" in run("etcd-renumber", "report", "fleet")
