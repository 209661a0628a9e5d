"""Checks the kube-apiserver hosts of a cluster with external etcd. Each must connect to members, and not be one."""

from __future__ import annotations

import re
from collections.abc import Iterator

from etcd_renumber.manifests.apiserver import (
    FILE,
    OVERRIDES_FLAG,
    address_of,
    find_addresses_outside_servers,
    rewrite_etcd_servers,
    servers_of,
    verify_etcd_servers,
)
from etcd_renumber.manifests.etcd import program_flags
from etcd_renumber.manifests.pod_schema import pod_manifests_of
from etcd_renumber.manifests.static_pod import main_command_of, process_of_pod
from etcd_renumber.methods import METHODS
from etcd_renumber.model.addresses import url_of
from etcd_renumber.model.change import Cluster
from etcd_renumber.model.mapping import Apiserver
from etcd_renumber.model.problem import Problem

API = "kube-apiserver"
ANNOTATION = "kubeadm.kubernetes.io/etcd.advertise-client-urls"
MANUAL_UPDATE_HINT = "manually set --etcd-servers on the kube-apiserver hosts to the new addresses once etcd uses them"
# A value of --apiserver-count. Example: 3
COUNT = re.compile(r"[0-9]{1,3}")


def check_apiservers(cluster: Cluster) -> Iterator[Problem]:
    """Yield the problems of `apiservers`, in the order of the mapping."""
    mapping = cluster.mapping
    if mapping.apiservers is None:
        # A move of the whole cluster compares the mapping with the Nodes instead.
        if not mapping.moves_cluster:
            yield from _check_undeclared_apiservers(cluster)
        return
    place = mapping.places.get("apiservers", "")
    if mapping.apiservers and not METHODS[mapping.method].needs_quorum:
        fact = f"`apiservers` is not supported with `method: {mapping.method}`"
        yield Problem(
            fact, place, "apiservers", f"remove the key, and {MANUAL_UPDATE_HINT}", code="apiservers-unsupported-method"
        )
    stacked = [member.name for member in mapping.members if _has_apiserver(cluster, member.name)]
    if stacked:
        fact = f"the mapping has `apiservers`, but kube-apiserver also runs on these members: {', '.join(stacked)}"
        hint = (
            f"this combination is not supported. Remove `apiservers`, or remove {FILE} from the member's facts if "
            "kube-apiserver no longer runs there"
        )
        yield Problem(fact, place, "apiservers", hint, code="apiservers-with-stacked-etcd")
    for key in ("workers", "endpoint"):
        if getattr(mapping, key):
            fact = f"`{key}` has no effect together with `apiservers`, because no member runs a kube-apiserver"
            yield Problem(fact, mapping.places.get(key, ""), key, f"remove `{key}`", code="key-unused-with-apiservers")
    if mapping.objects != "list" and not mapping.apiservers:
        fact = (
            f"`objects: {mapping.objects}` has no effect, because `apiservers: []` means that no Kubernetes cluster "
            "uses this etcd"
        )
        yield Problem(
            fact,
            mapping.places.get("objects", ""),
            "objects",
            "remove `objects`, or list the kube-apiserver hosts under `apiservers`",
            code="objects-without-kubernetes",
        )
    for number, apiserver in enumerate(mapping.apiservers):
        yield from _check_entry(cluster, apiserver, number)
        if apiserver.name in cluster.apiservers:
            yield from _check_manifest(cluster, apiserver)


def _has_apiserver(cluster: Cluster, name: str) -> bool:
    return any(process_of_pod(text).name == API for text in cluster.facts[name].manifests.values())


def _check_undeclared_apiservers(cluster: Cluster) -> Iterator[Problem]:
    """Report API servers that may connect to the old addresses, but are not in the mapping."""
    mapping = cluster.mapping
    names = [member.name for member in mapping.members]
    place = mapping.places.get("members", "")
    stacked = [name for name in names if _has_apiserver(cluster, name)]
    if stacked:
        yield from _check_apiserver_count(cluster, stacked, place)
        return
    is_rolling = METHODS[mapping.method].needs_quorum
    is_kubeadm_etcd = any(
        ANNOTATION in text for name in names for text in pod_manifests_of(cluster.facts[name]).values()
    )
    fact = (
        "no member runs a kube-apiserver, and the mapping has no `apiservers`. Any kube-apiserver that uses this "
        "etcd connects to the old addresses, which will be removed"
    )
    declare_hint = (
        "list the kube-apiserver hosts as `apiservers: [{name: NODE, address: ADDRESS}]` and provide "
        "facts/NODE/manifests/"
    ) + FILE
    hint = declare_hint if is_rolling else MANUAL_UPDATE_HINT
    hint += ". If no Kubernetes cluster uses this etcd, write `apiservers: []`"
    if is_rolling and not is_kubeadm_etcd:
        hint += (
            ". If kube-apiserver is a systemd service, update its --etcd-servers manually before the old addresses "
            "are removed"
        )
    yield Problem(
        fact,
        place,
        "apiservers",
        hint,
        "error" if is_rolling and is_kubeadm_etcd else "warning",
        code="apiservers-not-declared",
    )


def _check_apiserver_count(cluster: Cluster, stacked: list[str], place: str) -> Iterator[Problem]:
    """Warn if --apiserver-count, which Kubespray sets, is higher than the number of members with an API server.

    For example, if etcd runs on three of five control plane nodes, no step updates the other two.
    """
    expected = 0
    for name in stacked:
        for text in cluster.facts[name].manifests.values():
            count = program_flags(text).get("apiserver-count", "")
            if main_command_of(text).program == API and COUNT.fullmatch(count):
                expected = max(expected, int(count))
    if expected <= len(stacked):
        return
    fact = (
        f"--apiserver-count={expected}, but the facts contain only {len(stacked)} kube-apiservers. The others "
        "connect to the old addresses, which will be removed"
    )
    hint = MANUAL_UPDATE_HINT
    if METHODS[cluster.mapping.method].needs_quorum:
        hint = (
            "this tool cannot update them if members also run kube-apiserver. On those hosts, manually add the new "
            "addresses to --etcd-servers before the first member moves, and remove the old addresses after the last "
            "member has moved"
        )
    hint += ". If there are no others, correct the flag"
    yield Problem(fact, place, "apiserver-count", hint, "warning", code="apiservers-outside-mapping")


def _check_entry(cluster: Cluster, apiserver: Apiserver, number: int) -> Iterator[Problem]:
    mapping = cluster.mapping
    key = f"apiservers.{number}"
    earlier = (mapping.apiservers or ())[:number]
    place = mapping.places.get(f"{key}.name", "")
    if apiserver.name != apiserver.name.lower():
        hint = "use the Node name that `kubectl get nodes` shows"
        yield Problem(
            f"{apiserver.name} is not a valid Node name: it contains uppercase letters",
            place,
            f"{key}.name",
            hint,
            code="node-name-uppercase",
        )
    if apiserver.name.lower() in {member.name.lower() for member in mapping.members}:
        hint = (
            "remove it from `apiservers`, which must not list the host of a member, or give the member the name that "
            "its etcd uses"
        )
        yield Problem(
            f"the apiserver {apiserver.name} has the same name as a member",
            place,
            f"{key}.name",
            hint,
            code="apiserver-is-member",
        )
    if apiserver.name.lower() in {worker.name.lower() for worker in mapping.workers}:
        yield Problem(
            f"the apiserver {apiserver.name} is also listed as a worker",
            place,
            f"{key}.name",
            "remove one of the entries",
            code="apiserver-is-worker",
        )
    if apiserver.name.lower() in {other.name.lower() for other in earlier}:
        yield Problem(
            f"the apiserver {apiserver.name} is listed twice",
            place,
            f"{key}.name",
            "remove one of the entries",
            code="apiserver-listed-twice",
        )
    place = mapping.places.get(f"{key}.address", "")
    member = next((member for member in mapping.members if apiserver.address in (member.old, member.new)), None)
    if member:
        fact = f"the address {apiserver.address} of the apiserver {apiserver.name} belongs to the member {member.name}"
        yield Problem(
            fact,
            place,
            f"{key}.address",
            "write the host's own address. Hosts under `apiservers` keep their addresses in this change",
            code="apiserver-has-member-address",
        )
    other = next((other for other in earlier if other.address == apiserver.address), None)
    if other:
        fact = f"{apiserver.name} and {other.name} have the same address {apiserver.address}"
        yield Problem(
            fact, place, f"{key}.address", "give each host its own address", code="apiserver-duplicate-address"
        )


def _check_manifest(cluster: Cluster, apiserver: Apiserver) -> Iterator[Problem]:
    """Check that each URL in --etcd-servers has a member's old address, or its new one if it is already updated."""
    mapping = cluster.mapping
    text = cluster.apiservers[apiserver.name]
    place = str(mapping.facts / apiserver.name / "manifests" / FILE)
    moves = mapping.moves()
    known = {address for member in mapping.members for address in (member.old, member.new)}
    if main_command_of(text).program != API or main_command_of(text).mode != "direct":
        fact = f"{FILE} of {apiserver.name} does not run kube-apiserver as the command of its first container"
        yield Problem(
            fact, place, "command", "copy the file from the host again", code="apiserver-not-started-directly"
        )
        return
    if not process_of_pod(text).argv:
        fact = (
            f"kube-apiserver on {apiserver.name} takes an argument from $( ), which kubelet resolves only at run time"
        )
        yield Problem(
            fact,
            place,
            "command",
            "write the literal value into the manifest on the host, then collect the facts again",
            code="value-set-by-kubelet",
        )
        return
    servers = servers_of(text)
    if not servers:
        hint = (
            "write the flag as --etcd-servers=URL,URL. If this kube-apiserver has no such flag, remove it from the "
            "mapping"
        )
        yield Problem(
            f"kube-apiserver on {apiserver.name} has no --etcd-servers",
            place,
            "etcd-servers",
            hint,
            code="etcd-servers-missing",
        )
        return
    for server in servers:
        address = address_of(server)
        if not url_of(server).host:
            fact = f"kube-apiserver on {apiserver.name} has an invalid URL in --etcd-servers: {server}"
            hint = "correct it on the host"
            yield Problem(fact, place, "etcd-servers", hint, code="etcd-server-invalid-url")
        elif address is None:
            fact = f"kube-apiserver on {apiserver.name} connects to etcd by host name: {server}"
            hint = "this URL is not changed. Make the name also resolve to the new address before the members move"
            yield Problem(fact, place, "etcd-servers", hint, "warning", code="etcd-server-host-name")
        elif address not in known:
            hint = (
                "add all members of its etcd cluster to the mapping, or check whether this kube-apiserver belongs to "
                "another cluster"
            )
            yield Problem(
                f"kube-apiserver on {apiserver.name} connects to {server}, which is not the address of a member",
                place,
                "etcd-servers",
                hint,
                code="etcd-server-not-member",
            )
        elif not server.startswith("https://"):
            hint = "use https: this tool supports only etcd with TLS"
            yield Problem(
                f"kube-apiserver on {apiserver.name} connects to {server} without TLS",
                place,
                "etcd-servers",
                hint,
                code="etcd-server-not-https",
            )
    targets = {address_of(server) for server in servers}
    if not targets & (set(moves) | set(moves.values())) and not any(address_of(server) is None for server in servers):
        hint = "remove the host from the mapping, or check that these facts come from this host"
        fact = f"kube-apiserver on {apiserver.name} does not connect to any member whose address changes"
        yield Problem(fact, place, "etcd-servers", hint, code="apiserver-unaffected")
    yield from _check_rewrite(text, apiserver, place, cluster)


def _check_rewrite(text: str, apiserver: Apiserver, place: str, cluster: Cluster) -> Iterator[Problem]:
    moves = cluster.mapping.moves()
    rewritten = rewrite_etcd_servers(text, moves)
    yield from dict.fromkeys(
        [*verify_etcd_servers(text, rewritten.widened, place), *verify_etcd_servers(text, rewritten.switched, place)]
    )
    overrides = [argument for argument in process_of_pod(text).argv if argument.startswith(OVERRIDES_FLAG)]
    if any(str(old) in override for override in overrides for old in moves):
        hint = (
            "this tool cannot rewrite that flag. Update it manually: first list the old and the new addresses, and "
            "at the end only the new ones"
        )
        yield Problem(
            f"{OVERRIDES_FLAG.rstrip('=')} on {apiserver.name} contains an old address",
            place,
            "etcd-servers",
            hint,
            code="etcd-servers-overrides",
        )
        return
    for address, line in find_addresses_outside_servers(text, set(moves)):
        fact = f"{FILE} of {apiserver.name} contains {address} outside --etcd-servers, where it is left unchanged"
        yield Problem(
            fact,
            f"{place}:{line}",
            "",
            "change it manually if something uses it",
            "note",
            code="old-address-outside-etcd-servers",
        )
