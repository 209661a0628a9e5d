"""The references in the lab's applications: those that the user changes, and those that a runbook rewrites."""

from __future__ import annotations

import re
from pathlib import Path
from typing import Any

from etcd_renumber.rehearsal.kubeadm.cluster import ADMIN_CONF, LabCluster

MANUAL_IDS = {"object:persistentvolumes/uploads", "object:deployments.apps/apps/reports"}
ALLOW_MANUAL = [word for reference in sorted(MANUAL_IDS) for word in ("--allow-reference", reference)]


def ids_in(text: str) -> set[str]:
    return set(re.findall(r"object:[\w./-]*\w", text))


def follow_procedures(cluster: LabCluster, folder: Path, backwards: bool = False) -> None:
    """Run the commands that RUNBOOK.md gives for the user's references. sed takes the place of the editor."""
    section = (folder / "RUNBOOK.md").read_text().partition("#### References that you must change")[2]
    editor = "sed -i s/192.168.100.51/192.168.110.51/"
    if backwards:
        section, editor = _with_subnets_swapped(section), _with_subnets_swapped(editor)
        # In the rollback of a cut-over, the old addresses answer only later.
        section = re.sub(r".* rollout status .*\n", "", section)
    for commands in re.findall(r"(?m)(?:^    .*\n)+", section.partition("\n#")[0]):
        environment = ["env", "--chdir=/tmp", f"KUBECONFIG={ADMIN_CONF}", f"KUBE_EDITOR={editor}"]
        print(cluster["master1"].run_or_fail([*environment, "bash", "-ec", commands], timeout=180))


def _with_subnets_swapped(text: str) -> str:
    # Matches the third number in 192.168.100.51, and in 192[.]168[.]100[.]51.
    return re.sub(r"(?<=[.\]])1[01]0(?=[.\[])", lambda number: "110" if number[0] == "100" else "100", text)


def rewritable_objects(cluster: LabCluster) -> list[dict[str, Any]]:
    """Return the objects without the fields that every write changes."""
    items = [
        *cluster.get("services,networkpolicies,ipaddresspools", "--all-namespaces")["items"],
        cluster.get("endpoints", "database", "--namespace=apps"),
        cluster.get("configmap", "coredns", "--namespace=kube-system"),
    ]
    for item in items:
        for field in ("resourceVersion", "generation"):
            item["metadata"].pop(field, None)
    return items
