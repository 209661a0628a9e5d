"""Finds the manifest that runs etcd on a host, and detects distributions that are not supported."""

from __future__ import annotations

import re
from collections.abc import Mapping
from pathlib import Path

from etcd_renumber.manifests.etcd import is_etcd, program_flags
from etcd_renumber.manifests.static_pod import main_command_of
from etcd_renumber.model.problem import Problem

COPY_HINT = (
    "kubelet runs every file in its manifests directory unless the name starts with a dot. On the host, move the "
    "copy out of that directory (not the file that the running etcd uses), then collect the facts again"
)
SECOND_ETCD_HINT = "only one etcd per host is supported. Change a second etcd (for example, one for events) manually"
NO_ETCD_HINT = (
    "if etcd is a systemd service, put its unit file and environment file (etcd.service, etcd.env) next to "
    "manifests/. If etcd runs on other hosts, list those hosts as the members. If this host is a worker, remove it "
    "from `members`. If an earlier change is unfinished on this host, continue it with its own change folder. K3s, "
    "RKE2 and k0s are not supported: follow the vendor's procedure for changed IP addresses"
)

# Matches the files of distributions that generate etcd's files at every start, such as `ExecStart=/usr/bin/k3s`.
DISTRIBUTION_MARKER = re.compile(
    r"(?m)^ExecStart=\S*/(?P<unit>k3s|rke2|k0s)(?=\s|$)|/var/lib/(?:rancher/)?(?P<path>k3s|rke2|k0s)/"
    r"|\bsnap(?:/| run )(?P<snap>microk8s)\b"
)
DISTRIBUTION_NAMES = {"k3s": "K3s", "rke2": "RKE2", "k0s": "k0s", "microk8s": "MicroK8s"}


def check_distribution(texts: Mapping[str, str], folder: Path, name: str) -> list[Problem]:
    """Return a problem if the files belong to a distribution that manages them itself.

    An edit to such a file would be lost, or would break the cluster.
    """
    for file, text in texts.items():
        if any(word in text for word in DISTRIBUTION_NAMES) and (match := DISTRIBUTION_MARKER.search(text)):
            distribution = DISTRIBUTION_NAMES[match[match.lastgroup or 0]]
            hint = f"do not edit its files. To change the addresses, follow the {distribution} documentation"
            fact = (
                f"{name} runs {distribution}, which is not supported because it generates its own control plane files"
            )
            return [Problem(fact, str(folder / file), name, hint, code="unsupported-distribution")]
    return []


def find_etcd_manifest(texts: Mapping[str, str], folder: Path, name: str) -> tuple[str | None, list[Problem]]:
    """Return the name of the manifest that runs etcd. If there is not exactly one, return None and one problem."""
    files = [file for file, text in texts.items() if is_etcd(text)]
    if len(files) == 1:
        return files[0], []
    if files:
        data_dirs = {program_flags(texts[file]).get("data-dir", "") for file in files}
        fact = f"{len(files)} manifests of {name} run etcd: {', '.join(files)}"
        if len(data_dirs) == 1:
            return None, [Problem(fact, str(folder), name, COPY_HINT, code="etcd-manifest-copy")]
        return None, [Problem(fact, str(folder), name, SECOND_ETCD_HINT, code="second-etcd-on-host")]
    for file, text in texts.items():
        if re.search(r"\betcd\b", f"{file} {main_command_of(text).container.get('image', '')}"):
            program = main_command_of(text).started_by or "its image"
            hint = (
                "make etcd the container's command, with each flag as a separate argument. Starting etcd through "
                "another program is not supported"
            )
            return None, [
                Problem(
                    f"{file} starts {program[:100]} instead of etcd",
                    str(folder / file),
                    "command",
                    hint,
                    code="manifest-starts-other-program",
                )
            ]
    return None, [
        Problem(f"no manifest of {name} runs etcd", str(folder), name, NO_ETCD_HINT, code="etcd-manifest-missing")
    ]
