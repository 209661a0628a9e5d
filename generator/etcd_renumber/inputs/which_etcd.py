"""Which file of a host's manifests runs its etcd; where none or more than one does, why, in a sentence of its own."""

from __future__ import annotations

import re
from collections.abc import Mapping
from pathlib import Path

from etcd_renumber.manifests.etcd import is_etcd, program_flags
from etcd_renumber.manifests.static_pod import main_command_of
from etcd_renumber.model.problem import Problem

RUNS_EVERY_FILE = (
    "kubelet runs every file in its manifests directory unless the name starts with a dot. On the host, move the "
    "copy out of that directory (not the file that the running etcd uses), then collect the facts again"
)
ANOTHER = "only one etcd per host is supported. Change a second etcd (for example, one for events) manually"
A_UNIT = (
    "if etcd is a systemd service, put its unit file and environment file (etcd.service, etcd.env) next to "
    "manifests/. If etcd runs on other hosts, list those hosts as the members. If this host is a worker, remove it "
    "from `members`. If an earlier change is unfinished on this host, continue it with its own change folder. K3s, "
    "RKE2 and k0s are not supported: follow the vendor's procedure for changed IP addresses"
)

# Programs that write the files of their etcd themselves, at every start, by what only their files have.
OWNED = re.compile(
    r"(?m)^ExecStart=\S*/(?P<unit>k3s|rke2|k0s)(?=\s|$)|/var/lib/(?:rancher/)?(?P<path>k3s|rke2|k0s)/"
    r"|\bsnap(?:/| run )(?P<snap>microk8s)\b"
)
SPELLED = {"k3s": "K3s", "rke2": "RKE2", "k0s": "k0s", "microk8s": "MicroK8s"}


def owned(texts: Mapping[str, str], folder: Path, name: str) -> list[Problem]:
    """One problem where the files are of a Kubernetes that keeps house itself: an edited file would be lost, or break it."""
    for file, text in texts.items():
        if any(word in text for word in SPELLED) and (found := OWNED.search(text)):
            owner = SPELLED[found[found.lastgroup or 0]]
            hint = f"do not edit its files. To change the addresses, follow the {owner} documentation"
            fact = f"{name} runs {owner}, which is not supported because it generates its own control plane files"
            return [Problem(fact, str(folder / file), name, hint, code="unsupported-distribution")]
    return []


def the_etcd(texts: Mapping[str, str], folder: Path, name: str) -> tuple[str | None, list[Problem]]:
    """The file that runs etcd, or None and why: one problem for one cause."""
    files = [f for f, text in texts.items() if is_etcd(text)]
    if len(files) == 1:
        return files[0], []
    if files:
        folders = {program_flags(texts[f]).get("data-dir", "") for f in files}
        fact = f"{len(files)} manifests of {name} run etcd: {', '.join(files)}"
        if len(folders) == 1:
            return None, [Problem(fact, str(folder), name, RUNS_EVERY_FILE, code="etcd-manifest-copy")]
        return None, [Problem(fact, str(folder), name, ANOTHER, code="second-etcd-on-host")]
    for file, text in texts.items():
        if re.search(r"\betcd\b", f"{file} {main_command_of(text).container.get('image', '')}"):
            by = main_command_of(text).started_by or "its image"
            hint = (
                "make etcd the container's command, with each flag as a separate argument. Starting etcd through "
                "another program is not supported"
            )
            return None, [
                Problem(
                    f"{file} starts {by[:100]} instead of etcd",
                    str(folder / file),
                    "command",
                    hint,
                    code="manifest-starts-other-program",
                )
            ]
    return None, [Problem(f"no manifest of {name} runs etcd", str(folder), name, A_UNIT, code="etcd-manifest-missing")]
