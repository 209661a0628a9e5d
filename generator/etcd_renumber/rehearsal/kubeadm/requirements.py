"""What a lab cluster needs from this machine. Everything is checked before anything starts."""

from __future__ import annotations

import os
import shutil
import subprocess
from pathlib import Path

from etcd_renumber.model.problem import Problem, Refused
from etcd_renumber.rehearsal.kubeadm import lab
from etcd_renumber.rehearsal.lab.namespaces import PATH

# Each program with the Debian package that contains it. Everything else is in the node image.
PROGRAMS = {
    "debootstrap": "debootstrap",
    "flock": "util-linux",
    "ip": "iproute2",
    "mount": "mount",
    "nft": "nftables",
    "nsenter": "util-linux",
    "pivot_root": "util-linux",
    "ssh": "openssh-client",
    "ssh-keygen": "openssh-client",
    "tar": "tar",
    "unshare": "util-linux",
}

# Each kernel feature with its module and a command that succeeds in new namespaces if the feature is available.
KERNEL_FEATURES = {
    "veth devices": ("veth", "ip link add name one type veth peer name two"),
    "bridges": ("bridge", "ip link add name one type bridge"),
    "VXLAN": ("vxlan", "ip link add name one type vxlan id 1 dstport 8472"),
    "netfilter on bridges": ("br_netfilter", "test -e /proc/sys/net/bridge/bridge-nf-call-iptables"),
    "nftables with NAT": (
        "nft_masq",
        "nft 'add table ip t; add chain ip t c { type nat hook postrouting priority 100; masquerade; }'",
    ),
    "overlay file systems": (
        "overlay",
        "mount -t tmpfs t /tmp && cd /tmp && mkdir l u w m && mount -t overlay -o lowerdir=l,upperdir=u,workdir=w o m",
    ),
}
CGROUP_CONTROLLERS = ("cpu", "cpuset", "memory", "pids")
UNSHARE = ("unshare", "--net", "--mount", "--uts", "--ipc", "--pid", "--cgroup", "--fork")


def check() -> None:
    """Raise Refused with everything that this machine or this user lacks."""
    if os.geteuid():
        hint = "run it as root: the nodes mount file systems and create cgroups"
        raise Refused(
            Problem(f"a lab cluster needs root, but this is user {os.geteuid()}", hint=hint, code="root-required")
        )
    missing = [program for program in PROGRAMS if not shutil.which(program, path=PATH)]
    problems = _cgroup_problems()
    if missing:
        packages = " ".join(sorted({PROGRAMS[program] for program in missing}))
        problems.append(
            Problem(
                f"missing programs: {', '.join(missing)}",
                hint=f"apt-get install {packages}",
                code="lab-program-missing",
            )
        )
    if not {"unshare", "ip", "mount", "nft"} & set(missing):
        problems += _kernel_problems()
    if problems:
        raise Refused(*problems)


def _run_isolated(command: str) -> subprocess.CompletedProcess[str]:
    argv = [*UNSHARE, "sh", "-c", command]
    return subprocess.run(argv, env={"PATH": PATH, "LC_ALL": "C"}, capture_output=True, text=True, check=False)


def _kernel_problems() -> list[Problem]:
    namespaces = _run_isolated("true")
    if namespaces.returncode:
        hint = "run it on a virtual machine or in a privileged container"
        return [
            Problem(f"namespaces cannot be created: {namespaces.stderr.strip()}", hint=hint, code="machine-restricted")
        ]
    missing = {name: module for name, (module, command) in KERNEL_FEATURES.items() if _run_isolated(command).returncode}
    if not missing:
        return []
    hint = f"load the modules: modprobe --all {' '.join(missing.values())}"
    return [Problem(f"missing kernel features: {', '.join(missing)}", hint=hint, code="kernel-feature-missing")]


def _cgroup_problems() -> list[Problem]:
    parents = lab.cgroup_parents()
    if not parents or not all(os.access(parent, os.W_OK) for parent in parents):
        hint = "run it on a virtual machine or in a privileged container"
        return [Problem(f"{lab.CGROUP_ROOT} is not mounted or is read-only", hint=hint, code="cgroups-unavailable")]
    available = _controllers(lab.CGROUP_ROOT)
    if missing := [controller for controller in CGROUP_CONTROLLERS if controller not in available]:
        return [
            Problem(
                f"missing cgroup controllers: {', '.join(missing)}",
                hint="enable them; kubelet needs them",
                code="cgroup-controller-missing",
            )
        ]
    if _cannot_delegate(lab.CGROUP_ROOT):
        fact = f"{lab.CGROUP_ROOT} is a container's cgroup and contains processes, so it cannot delegate controllers"
        return [Problem(fact, hint="start the container with --cgroupns=host", code="cgroup-cannot-delegate")]
    return []


def _cannot_delegate(root: Path) -> bool:
    """Return whether a cgroup v2 root contains processes and so cannot delegate controllers.

    Only the machine's real root is exempt from that rule. It is the only cgroup without cgroup.type.
    """
    return (root / "cgroup.type").exists() and bool((root / "cgroup.procs").read_text())


def _controllers(root: Path) -> list[str]:
    version_2 = root / "cgroup.controllers"
    return version_2.read_text().split() if version_2.exists() else [path.name for path in root.iterdir()]
