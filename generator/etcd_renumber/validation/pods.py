"""Checks the static pods other than etcd: kube-apiserver's flags and certificates, and pods that list other hosts."""

from __future__ import annotations

import re
from collections.abc import Iterator

from etcd_renumber.manifests.etcd import program_flags
from etcd_renumber.manifests.kept_values import find_kept_values
from etcd_renumber.manifests.pod_schema import pod_manifests_of
from etcd_renumber.manifests.static_pod import PROGRAMS, containers_of, main_command_of
from etcd_renumber.methods import METHODS
from etcd_renumber.model.addresses import addresses_in, https_url_of, is_loopback, url_of
from etcd_renumber.model.change import Cluster, Facts
from etcd_renumber.model.fact_lines import address_or_none
from etcd_renumber.model.mapping import Member
from etcd_renumber.model.problem import Problem, Severity
from etcd_renumber.planning.roles import control_plane_of
from etcd_renumber.validation.entries import RECOVER
from etcd_renumber.validation.manifest_files import check_secrets

API = "kube-apiserver"
ETCD_PREFIX = "/registry"
SERVING_FLAGS = ("tls-cert-file", "tls-private-key-file", "client-ca-file")


def check_pods(cluster: Cluster) -> Iterator[Problem]:
    """Yield the problems of the pods on all servers. The pods of a host that keeps its address are not rewritten."""
    for member in cluster.mapping.servers:
        if not member.stays:
            yield from _check_serving_certificate(cluster.facts[member.name])
            yield from _check_peer_lists(cluster, member)
            yield from _check_apiserver_moved_first(cluster, member)
            yield from _check_kubernetes_service(cluster, member)
    yield from _check_missing_pods(cluster)
    yield from check_secrets(cluster)
    yield from _check_etcd_servers(cluster)
    yield from _check_sni_certificates(cluster)


def _check_missing_pods(cluster: Cluster) -> Iterator[Problem]:
    """Report pods that only some hosts have. The facts may be incomplete, or the hosts may really differ."""
    # A member without kube-apiserver is expected to have other pods than the control plane.
    compared = control_plane_of(cluster) or list(cluster.facts)
    pods = {name: _pods_of(cluster.facts[name]) for name in compared if cluster.facts[name].manifests}
    for host, own in pods.items():
        missing = sorted(set().union(*pods.values()) - own - {"etcd"})
        if missing:
            others = [name for name, kinds in pods.items() if kinds & set(missing)]
            fact = f"the facts of {host} do not contain {', '.join(missing)}, unlike the facts of {', '.join(others)}"
            hint = (
                "ignore this if the host does not run these pods. Otherwise, collect its manifests again: "
                "`preflight` fails if the host has a manifest that is not in the facts"
            )
            severity: Severity = "warning" if set(missing) & set(PROGRAMS) else "note"
            yield Problem(
                fact, str(cluster.facts[host].folder / "manifests"), host, hint, severity, code="pod-missing-on-host"
            )


def _pods_of(facts: Facts) -> set[str]:
    """Return the kinds of a host's pods. A file such as a README has no container, and gets its own warning."""
    return {_kind_of(file, text) for file, text in facts.manifests.items() if containers_of(text)}


def _kind_of(file: str, text: str) -> str:
    """Return the control plane program that a manifest is for, or else the file's name."""
    return next((name for name in (main_command_of(text).program, file.partition(".")[0]) if name in PROGRAMS), file)


def _check_apiserver_moved_first(cluster: Cluster, member: Member) -> Iterator[Problem]:
    """Warn if kube-apiserver.yaml has the new address and etcd.yaml the old one.

    This happens if kubeadm regenerates kube-apiserver.yaml on a host whose address has already changed.
    """
    facts = cluster.facts[member.name]
    peer_urls = facts.etcd.flags["initial-advertise-peer-urls"] if facts.etcd else ""
    if not METHODS[cluster.mapping.method].needs_quorum or member.old not in {
        address for address, _ in addresses_in(peer_urls)
    }:
        return
    for file, text in facts.manifests.items():
        if main_command_of(text).program == API and program_flags(text).get("advertise-address") == str(member.new):
            fact = f"kube-apiserver on {member.name} already uses {member.new}, but etcd still uses {member.old}"
            hint = f"if the host has only its new address, etcd cannot start there: use {RECOVER} or `method: bridge`"
            yield Problem(
                fact,
                str(facts.folder / "manifests" / file),
                "advertise-address",
                hint,
                "warning",
                code="apiserver-moved-before-etcd",
            )


def _check_kubernetes_service(cluster: Cluster, member: Member) -> Iterator[Problem]:
    """Report flags with which the Service `kubernetes` would never lead to the member's new address alone."""
    facts = cluster.facts[member.name]
    for file, text in facts.manifests.items():
        if main_command_of(text).program != API:
            continue
        flags = program_flags(text)
        place = str(facts.folder / "manifests" / file)
        subject = f"kube-apiserver on {member.name} has"
        advertised = address_or_none(flags.get("advertise-address", ""))
        if advertised and not advertised.is_unspecified and advertised not in (member.old, member.new):
            fact = f"{subject} --advertise-address={advertised}, which is not the member's old or new address"
            hint = (
                "the Service `kubernetes` leads to that address, so the check after the restart could never pass. Set "
                "the flag to the member's current address for the change, and collect the facts again"
            )
            yield Problem(fact, place, "advertise-address", hint, code="advertise-address-not-member")
        if flags.get("endpoint-reconciler-type") == "none":
            fact = f"{subject} --endpoint-reconciler-type=none, so it does not update the Service `kubernetes`"
            hint = (
                "the check after the restart could never pass. Remove the flag for the change, and collect the facts "
                "again"
            )
            yield Problem(fact, place, "endpoint-reconciler-type", hint, code="endpoint-reconciler-off")
        prefix = flags.get("etcd-prefix", ETCD_PREFIX)
        if prefix.strip("/") != ETCD_PREFIX.strip("/") and not METHODS[cluster.mapping.method].same_cluster:
            fact = f"{subject} --etcd-prefix={prefix}, but a restore removes old API addresses only below {ETCD_PREFIX}"
            hint = f"restore manually, and delete the keys of the old addresses below {prefix.rstrip('/')}/masterleases"
            yield Problem(fact, place, "etcd-prefix", hint, code="etcd-prefix-unsupported")


def _check_serving_certificate(facts: Facts) -> Iterator[Problem]:
    """Warn if kube-apiserver's certificate cannot be found, because then no phase can reissue it.

    It must contain the new address before the API server listens on that address.
    """
    folder = facts.folder / "manifests"
    programs = {file: main_command_of(text).program for file, text in facts.manifests.items()}
    for file in (file for file, program in programs.items() if program == API):
        missing = [f"--{flag}" for flag in SERVING_FLAGS if not program_flags(facts.manifests[file]).get(flag)]
        if missing:
            fact = (
                f"kube-apiserver on {facts.member} has no {', '.join(missing)}, so its serving certificate cannot be "
                "found"
            )
            hint = (
                "no phase adds the new address to this certificate. Reissue it manually with both addresses before "
                "this host moves"
            )
            yield Problem(
                fact,
                str(folder / file),
                missing[0].lstrip("-"),
                hint,
                "warning",
                code="apiserver-certificate-not-found",
            )
    if API not in programs.values():
        # A file without containers, such as a README, starts nothing and gets its own warning.
        mentions = [
            file for file, text in facts.manifests.items() if containers_of(text) and re.search(rf"\b{API}\b", text)
        ]
        if mentions:
            fact = f"{mentions[0]} of {facts.member} mentions kube-apiserver, but no container that starts it was found"
            hint = (
                "make kube-apiserver the container's command, with its flags. Otherwise the new address is not added "
                "to its certificate, and its health is not checked"
            )
            yield Problem(fact, str(folder / mentions[0]), API, hint, "warning", code="apiserver-container-not-found")


def _check_peer_lists(cluster: Cluster, member: Member) -> Iterator[Problem]:
    """Report pods that list other members, such as a load balancer's backends or keepalived's peers.

    The whole list is rewritten when this host moves, although the other hosts move at other times.
    """
    facts = cluster.facts[member.name]
    others = {other.old for other in cluster.mapping.servers if not other.stays and other is not member}
    for file, text in pod_manifests_of(facts).items():
        if main_command_of(text).program in PROGRAMS:
            continue
        kept_addresses = {
            address
            for kept in find_kept_values(text, cluster.mapping.moves())
            for address, _ in addresses_in(kept.value)
        }
        stale = [address for address, _ in addresses_in(text) if address in others and address not in kept_addresses]
        if not stale:
            continue
        is_vrrp = re.search("keepalived|vrrp", text, re.IGNORECASE)
        # In a move of the whole cluster, every node has its new address before the first manifest changes.
        if cluster.mapping.moves_cluster and not is_vrrp:
            continue
        code = "vrrp-lists-old-address" if is_vrrp else "pod-lists-old-address"
        fact = f"{file} of {member.name} contains {stale[0]}, the old address of another member"
        hint = (
            "on every host, add the new address of each member to the list that has its old address, then collect "
            "the facts again. Such a list is left unchanged; remove the old addresses after the last step. "
        )
        hint += (
            "Otherwise each host would lose its peers for a while, and two hosts would claim the virtual IP"
            if is_vrrp
            else (
                "Otherwise the whole list is rewritten when this host moves, which works only if the other hosts are "
                "reachable on both addresses"
            )
        )
        yield Problem(
            fact, str(facts.folder / "manifests" / file), file, hint, "error" if is_vrrp else "warning", code=code
        )


def _check_etcd_servers(cluster: Cluster) -> Iterator[Problem]:
    """Check --etcd-servers on the members.

    With several members in the list, only those that already listen on their new address can be used. No health check
    tests a URL that does not belong to a member.
    """
    members = cluster.mapping.members
    known = {address for member in members for address in (member.old, member.new)}
    several: list[str] = []
    for member in members:
        for file, text in cluster.facts[member.name].manifests.items():
            if main_command_of(text).program != API:
                continue
            place = str(cluster.facts[member.name].folder / "manifests" / file)
            urls = [server for server in program_flags(text).get("etcd-servers", "").split(",") if server.strip()]
            for server in urls:
                target = url_of(server)
                if target.address not in known and not is_loopback(target.host):
                    fact = f"kube-apiserver on {member.name} connects to {server}, which is not a member in the mapping"
                    hint = (
                        "this URL is not changed, and no health check tests it. Make sure that it reaches a member "
                        "both before and after that member moves"
                    )
                    yield Problem(fact, place, "etcd-servers", hint, "warning", code="etcd-server-not-member")
            if not member.stays and _uses_only_remote_etcd(urls, cluster, member):
                yield _remote_etcd_problem(urls, cluster, member, place)
            elif not member.stays and len([server for server in urls if url_of(server).address in known]) > 1:
                several.append(member.name)
    if several:
        fact = f"kube-apiserver on {', '.join(several)} has several members in --etcd-servers"
        hint = (
            "this is expected. The whole list is rewritten when the host moves. Until the other members have moved, "
            "kube-apiserver uses those that already listen on their new address, at first only the local one"
        )
        if not cluster.mapping.moves_cluster:
            hint += ". If a host without a member also runs kube-apiserver, this change does not update it"
        yield Problem(
            fact, str(cluster.mapping.facts), "etcd-servers", hint, "note", code="etcd-servers-several-members"
        )


def _uses_only_remote_etcd(urls: list[str], cluster: Cluster, member: Member) -> bool:
    """Return whether every URL belongs to another member that also moves."""
    others = {
        address
        for other in cluster.mapping.members
        if other is not member and not other.stays
        for address in (other.old, other.new)
    }
    return bool(urls) and all(url_of(server).address in others for server in urls)


def _remote_etcd_problem(urls: list[str], cluster: Cluster, member: Member, place: str) -> Problem:
    etcd = cluster.facts[member.name].etcd
    local_url = https_url_of(member.old, etcd.client_port if etcd else 2379)
    fact = f"kube-apiserver on {member.name} connects only to etcd on other hosts: {','.join(urls)}"
    hint = (
        f"add the local member, {local_url}, to the list and collect the facts again. The list is rewritten when "
        "this host moves, but each member listens on its new address only after its own move. In between, this "
        "kube-apiserver may have no etcd, and `move` may exit with status 5"
    )
    return Problem(fact, place, "etcd-servers", hint, "warning", code="etcd-servers-only-remote")


def _check_sni_certificates(cluster: Cluster) -> Iterator[Problem]:
    """Report certificates in --tls-sni-cert-key. The API server chooses one by the name that a client requests."""
    names = [
        member.name
        for member in cluster.mapping.servers
        if any(
            main_command_of(text).program == API and "tls-sni-cert-key" in program_flags(text)
            for text in cluster.facts[member.name].manifests.values()
        )
    ]
    if names:
        fact = f"kube-apiserver on {', '.join(names)} has --tls-sni-cert-key, and no phase checks those certificates"
        hint = (
            "an old address among the flag's names is rewritten, but the certificate is not changed. If clients use "
            "such a certificate to connect to the API by a host's address, reissue it with the old and the new "
            "address before that host moves"
        )
        yield Problem(
            fact, str(cluster.mapping.facts), "tls-sni-cert-key", hint, "note", code="sni-certificates-not-checked"
        )
