"""Before anything: does this machine let us have what a rehearsal is made of? The first thing that it refuses is named."""

from __future__ import annotations

import os
import subprocess
from pathlib import Path

from etcd_renumber.model.problem import Problem, Refused
from etcd_renumber.rehearsal.lab.namespaces import PATH, needed

# What failed: what it is, and its switch.
SWITCHES = {
    "": (
        "creating namespaces",
        "as a non-root user, set the sysctls kernel.unprivileged_userns_clone=1 (Debian), "
        "kernel.apparmor_restrict_unprivileged_userns=0 (Ubuntu 23.10 and later) and user.max_user_namespaces above 0; "
        "in a container, use --privileged or run the rehearsal outside it",
    ),
    "proc": (
        "mounting /proc in a namespace",
        "the container masks /proc; use docker run --security-opt systempaths=unconfined, or procMount: Unmasked "
        "in Kubernetes",
    ),
    "tmpfs": (
        "mounting a tmpfs in a namespace",
        "a security module blocks mounts; run the rehearsal outside the container",
    ),
    "veth": ("creating a veth pair and a bridge", "run once as root: modprobe --all veth bridge"),
    "nat": (
        "adding a NAT rule",
        "only the method bridge needs this; install nftables or iptables, and run once as root: modprobe --all nf_nat nf_tables",
    ),
}


def probe(nat: bool) -> None:
    """Tries it all in one go; `nat` says whether a nat rule will be needed. Raises Refused with the switch to turn."""
    needed()
    user = ["--user", "--map-root-user"] if os.geteuid() else []
    words = ["unshare", *user, "--net", "--mount", "--pid", "--uts", "--fork", "--kill-child"]
    script = str(Path(__file__).with_name("requirements.sh"))
    env = {"PATH": PATH, "LC_ALL": "C"}
    ran = subprocess.run([*words, "bash", script], capture_output=True, text=True, env=env, check=False, timeout=60)
    problem = verdict(ran.stdout, ran.stderr, nat)
    if problem:
        raise Refused(problem)


def verdict(said: str, complained: str, nat: bool) -> Problem | None:
    """What the probe's words mean: None when all that is needed works."""
    reached = said.split()[-1] if said.split() else ""
    if reached == "all" or (reached == "nat" and not nat):
        return None
    what, switch = SWITCHES[reached]
    why = " ".join(complained.split())[-300:] or "no reason was given"
    return Problem(f"this machine does not allow {what} ({why})", hint=switch, code="machine-restricted")
