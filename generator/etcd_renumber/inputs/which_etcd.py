"""Which file of a host's manifests runs its etcd; where none or more than one does, why, in a sentence of its own."""

from __future__ import annotations

import re
from collections.abc import Mapping
from pathlib import Path

from etcd_renumber.manifests.etcd import is_etcd, program_flags
from etcd_renumber.manifests.pod import main_of
from etcd_renumber.model.change import Problem

RUNS_EVERY_FILE = (
    "kubelet runs every file of its folder whose name does not begin with a dot. A copy: move it out of the folder on the "
    "host (not the one that etcd runs from while it is up), then fetch the facts again"
)
ANOTHER = "not supported: one etcd for each host is renumbered. A second one (for events) is changed by hand"
A_UNIT = (
    "where systemd runs etcd: put its unit file and its environment file beside manifests/ (etcd.service, etcd.env); where it "
    "runs on other hosts: the members of the mapping are those hosts. A worker is no member: remove it from members; where an "
    "earlier change has not ended here: go on with its folder; K3s, RKE2 and k0s are not supported: `etcd-renumber reconnect` "
    "helps where their addresses have changed"
)

# Programs that write the files of their etcd themselves, at every start, by what only their files have.
OWNED = re.compile(
    r"(?m)^ExecStart=\S*/(?P<unit>k3s|rke2|k0s)(?=\s|$)|/var/lib/(?:rancher/)?(?P<path>k3s|rke2|k0s)/"
    r"|\bsnap(?:/| run )(?P<snap>microk8s)\b"
)
SPELLED = {"k3s": "K3s", "rke2": "RKE2", "k0s": "k0s", "microk8s": "MicroK8s"}
RECONNECT = (
    "where the addresses have changed already, `etcd-renumber reconnect MAPPING` lets the old ones work again, with no file "
    "changed"
)


def owned(texts: Mapping[str, str], folder: Path, name: str) -> list[Problem]:
    """One problem where the files are of a Kubernetes that keeps house itself: an edited file would be lost, or break it."""
    for file, text in texts.items():
        if any(word in text for word in SPELLED) and (found := OWNED.search(text)):
            owner = SPELLED[found[found.lastgroup or 0]]
            hint = f"leave its files as they are. For new addresses go by the documentation of {owner}"
            hint += "" if owner == "MicroK8s" else f"; {RECONNECT}"
            fact = f"not supported: {name} is a host of {owner}, which writes the files of its control plane itself"
            return [Problem(fact, str(folder / file), name, hint)]
    return []


def the_etcd(texts: Mapping[str, str], folder: Path, name: str) -> tuple[str | None, list[Problem]]:
    """The file that runs etcd, or None and why: one problem for one cause."""
    files = [f for f, text in texts.items() if is_etcd(text)]
    if len(files) == 1:
        return files[0], []
    if files:
        folders = {program_flags(texts[f]).get("data-dir", "") for f in files}
        hint = RUNS_EVERY_FILE if len(folders) == 1 else ANOTHER
        return None, [
            Problem(f"{len(files)} manifests of {name} run etcd: {', '.join(files)}", str(folder), name, hint)
        ]
    for file, text in texts.items():
        if re.search(r"\betcd\b", f"{file} {main_of(text).container.get('image', '')}"):
            by = main_of(text).by or "its image"
            hint = "make etcd itself the command, each flag a word of its own; another program that starts etcd is not supported"
            return None, [Problem(f"{file} starts {by[:100]}, not etcd", str(folder / file), "command", hint)]
    return None, [Problem(f"no manifest of {name} runs etcd", str(folder), name, A_UNIT)]
