"""Rules about an etcd that systemd runs: what is not supported there, and old addresses that nobody changes."""

from __future__ import annotations

from collections.abc import Iterator
from pathlib import Path

from etcd_renumber.methods import METHODS
from etcd_renumber.model.addresses import addresses_in, is_loopback, url_of
from etcd_renumber.model.change import Cluster, Facts, Member
from etcd_renumber.model.etcd_on_host import Etcd
from etcd_renumber.model.problem import Problem

API_UNITS = "kube-apiserver as a systemd service, kubeconfigs outside /etc/kubernetes"


def unit_rules(cluster: Cluster, member: Member, etcd: Etcd, place: str) -> Iterator[Problem]:
    """Nothing for a static pod."""
    mapping, unit = cluster.mapping, etcd.unit
    if unit is None:
        return
    if not METHODS[mapping.method].same_cluster:
        hint = "if a majority of the members still has its data, use `method: bridge`, which loses no data"
        yield Problem(
            f"etcd on {member.name} is a systemd service ({unit.name}), but `method: {mapping.method}` requires a "
            "static pod",
            place,
            "method",
            hint,
            code="restore-needs-static-pod",
        )
    if mapping.addresses == "replace":
        hint = "use `addresses: both`, and give each host its new address in addition to the old one"
        fact = (
            f"etcd on {member.name} is a systemd service ({unit.name}), but `addresses: replace` requires a static pod"
        )
        yield Problem(fact, place, "addresses", hint, code="replace-needs-static-pod")
    if not cluster.facts[member.name].manifests:
        fact = (
            f"the facts of {member.name} contain no static pod, so Kubernetes is neither changed nor checked on this "
            "host"
        )
        hint = (
            f"manually update everything that is not a static pod ({API_UNITS}). `finish` lists the files that still "
            "contain an old address"
        )
        yield Problem(fact, place, member.name, hint, "warning", code="no-static-pods")
        if mapping.objects == "kubeadm" and member is mapping.members[0] and not mapping.apiservers:
            fact = (
                f"`objects: kubeadm` requires kubeadm's files on the first member, but the facts of {member.name} "
                "contain no static pod"
            )
            yield Problem(
                fact,
                place,
                "objects",
                "list a member with static pods first, or set `objects: list`",
                code="objects-need-static-pods",
            )
    if member.stays:
        yield from _stays(cluster, member, place)


def _stays(cluster: Cluster, member: Member, place: str) -> Iterator[Problem]:
    """As for the manifests of a member that stays: old addresses of others in its files are left to the operator."""
    going = cluster.mapping.moves()
    for file, text in cluster.facts[member.name].unit_files.items():
        lines = text.splitlines()
        for address, number in addresses_in(text):
            line = lines[number - 1].strip()
            if (
                address in going
                and not line.startswith(("#", ";"))
                and "initial-cluster" not in line.lower().replace("_", "-")
            ):
                fact = f"{member.name} keeps its address, but its {file} contains the old address {address}"
                yield Problem(
                    fact,
                    f"{place}:{number}",
                    file,
                    "update it manually after this change",
                    "warning",
                    code="staying-member-has-old-address",
                )


def place_of(facts: Facts, file: str) -> Path:
    """Where one of these files lies among the facts."""
    return facts.folder / file if file in facts.unit_files else facts.folder / "manifests" / file


def is_local_listener(flag: str, url: str, urls: list[str]) -> bool:
    """A client listener on loopback without TLS, beside one with TLS: nobody else can reach it, and no question needs it."""
    if flag != "listen-client-urls" or not any(u.startswith("https://") for u in urls):
        return False
    return is_loopback(url_of(url).host)
