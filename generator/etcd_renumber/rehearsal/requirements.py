"""The check that this machine allows the namespaces, mounts and network devices of a simulated cluster."""

from __future__ import annotations

import os
import subprocess
from pathlib import Path

from etcd_renumber.model.problem import Problem, Refused
from etcd_renumber.rehearsal.lab.namespaces import PATH, require_programs

SCRIPT = Path(__file__).with_name("requirements.sh")
# A description and a hint for each feature that the script tries. Without namespaces, the script prints nothing.
FEATURES = {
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
        "only the method bridge needs this; install nftables or iptables, and run once as root: "
        "modprobe --all nf_nat nf_tables",
    ),
}


def check_machine(needs_nat: bool) -> None:
    """Try every feature that a rehearsal needs. Raises Refused with the first one that fails, and how to enable it."""
    require_programs()
    user_namespace = ["--user", "--map-root-user"] if os.geteuid() else []
    unshare = ["unshare", *user_namespace, "--net", "--mount", "--pid", "--uts", "--fork", "--kill-child"]
    env = {"PATH": PATH, "LC_ALL": "C"}
    result = subprocess.run(
        [*unshare, "bash", SCRIPT], capture_output=True, text=True, env=env, check=False, timeout=60
    )
    problem = find_restriction(result.stdout, result.stderr, needs_nat)
    if problem:
        raise Refused(problem)


def find_restriction(stdout: str, stderr: str, needs_nat: bool) -> Problem | None:
    """Return the problem that the output of requirements.sh shows, or None if every needed feature works."""
    tried = stdout.split()
    last_feature = tried[-1] if tried else ""
    if last_feature == "all" or (last_feature == "nat" and not needs_nat):
        return None
    description, hint = FEATURES[last_feature]
    reason = " ".join(stderr.split())[-300:] or "no reason was given"
    return Problem(f"this machine does not allow {description} ({reason})", hint=hint, code="machine-restricted")
