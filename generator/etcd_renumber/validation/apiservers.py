"""Rules over the hosts of kube-apiserver where etcd has hosts of its own: each calls members, and none is one."""

from __future__ import annotations

import re
from collections.abc import Iterator

from etcd_renumber.manifests.apiserver import FILE, OVERRIDES, address_of, elsewhere, manifests, prove, servers_of
from etcd_renumber.manifests.container import process
from etcd_renumber.manifests.etcd import program_flags
from etcd_renumber.manifests.pod import main_of
from etcd_renumber.methods import METHODS
from etcd_renumber.model.addresses import url_of
from etcd_renumber.model.change import Apiserver, Cluster
from etcd_renumber.model.problem import Problem

API = "kube-apiserver"
ANNOTATION = "kubeadm.kubernetes.io/etcd.advertise-client-urls"
BY_HAND = "manually set --etcd-servers on the kube-apiserver hosts to the new addresses once etcd uses them"
COUNT = re.compile(r"[0-9]{1,3}")


def apiserver_rules(cluster: Cluster) -> Iterator[Problem]:
    """All of them, in the order of the mapping."""
    mapping = cluster.mapping
    if mapping.apiservers is None:
        yield from _whose_etcd(cluster)
        return
    place = mapping.places.get("apiservers", "")
    if mapping.apiservers and not METHODS[mapping.method].needs_quorum:
        fact = f"`apiservers` is not supported with `method: {mapping.method}`"
        yield Problem(fact, place, "apiservers", f"remove the key, and {BY_HAND}", code="apiservers-unsupported-method")
    with_api = [m.name for m in mapping.members if _has_apiserver(cluster, m.name)]
    if with_api:
        fact = f"the mapping has `apiservers`, but kube-apiserver also runs on these members: {', '.join(with_api)}"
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
    for number, one in enumerate(mapping.apiservers):
        yield from _host(cluster, one, number)
        if one.name in cluster.apiservers:
            yield from _manifest(cluster, one)


def _has_apiserver(cluster: Cluster, name: str) -> bool:
    return any(process(text).name == API for text in cluster.facts[name].manifests.values())


def _whose_etcd(cluster: Cluster) -> Iterator[Problem]:
    """Apiservers that call the old addresses and are in no file here: all of them, or those of further hosts."""
    mapping = cluster.mapping
    names = [m.name for m in mapping.members]
    place = mapping.places.get("members", "")
    with_api = [n for n in names if _has_apiserver(cluster, n)]
    if with_api:
        yield from _further_ones(cluster, with_api, place)
        return
    is_rolling = METHODS[mapping.method].needs_quorum
    is_kubeadms = any(ANNOTATION in text for name in names for text in cluster.facts[name].manifests.values())
    fact = (
        "no member runs a kube-apiserver, and the mapping has no `apiservers`. Any kube-apiserver that uses this "
        "etcd connects to the old addresses, which will be removed"
    )
    named = (
        "list the kube-apiserver hosts as `apiservers: [{name: NODE, address: ADDRESS}]` and provide "
        "facts/NODE/manifests/"
    ) + FILE
    hint = f"{named if is_rolling else BY_HAND}. If no Kubernetes cluster uses this etcd, write `apiservers: []`"
    if is_rolling and not is_kubeadms:
        hint += (
            ". If kube-apiserver is a systemd service, update its --etcd-servers manually before the old addresses "
            "are removed"
        )
    yield Problem(
        fact,
        place,
        "apiservers",
        hint,
        "error" if is_rolling and is_kubeadms else "warning",
        code="apiservers-not-declared",
    )


def _further_ones(cluster: Cluster, with_api: list[str], place: str) -> Iterator[Problem]:
    """Kubespray writes how many there are: etcd on three of five hosts of the control plane is two that nobody changes."""
    counts = [
        count
        for name in with_api
        for text in cluster.facts[name].manifests.values()
        if main_of(text).program == API and COUNT.fullmatch(count := program_flags(text).get("apiserver-count", ""))
    ]
    most = max(map(int, counts), default=0)
    if most > len(with_api):
        fact = (
            f"--apiserver-count={most}, but the facts contain only {len(with_api)} kube-apiservers. The others "
            "connect to the old addresses, which will be removed"
        )
        hint = (
            (
                "this tool cannot update them if members also run kube-apiserver. On those hosts, manually add the new "
                "addresses to --etcd-servers before the first member moves, and remove the old addresses after the last "
                "member has moved"
            )
            if METHODS[cluster.mapping.method].needs_quorum
            else BY_HAND
        )
        hint += ". If there are no others, correct the flag"
        yield Problem(fact, place, "apiserver-count", hint, "warning", code="apiservers-outside-mapping")


def _host(cluster: Cluster, one: Apiserver, number: int) -> Iterator[Problem]:
    mapping, key = cluster.mapping, f"apiservers.{number}"
    before = [a for a in (mapping.apiservers or ())[:number]]
    place = mapping.places.get(f"{key}.name", "")
    if one.name != one.name.lower():
        hint = "use the Node name that `kubectl get nodes` shows"
        yield Problem(
            f"{one.name} is not a valid Node name: it contains uppercase letters",
            place,
            f"{key}.name",
            hint,
            code="node-name-uppercase",
        )
    if one.name.lower() in {m.name.lower() for m in mapping.members}:
        hint = (
            "remove it from `apiservers`, which must not list the host of a member, or give the member the name that "
            "its etcd uses"
        )
        yield Problem(
            f"the apiserver {one.name} has the same name as a member",
            place,
            f"{key}.name",
            hint,
            code="apiserver-is-member",
        )
    if one.name.lower() in {w.name.lower() for w in mapping.workers}:
        yield Problem(
            f"the apiserver {one.name} is also listed as a worker",
            place,
            f"{key}.name",
            "remove one of the entries",
            code="apiserver-is-worker",
        )
    if one.name.lower() in {a.name.lower() for a in before}:
        yield Problem(
            f"the apiserver {one.name} is listed twice",
            place,
            f"{key}.name",
            "remove one of the entries",
            code="apiserver-listed-twice",
        )
    place = mapping.places.get(f"{key}.address", "")
    member = next((m for m in mapping.members if one.address in (m.old, m.new)), None)
    if member:
        fact = f"the address {one.address} of the apiserver {one.name} belongs to the member {member.name}"
        yield Problem(
            fact,
            place,
            f"{key}.address",
            "write the host's own address. Hosts under `apiservers` keep their addresses in this change",
            code="apiserver-has-member-address",
        )
    other = next((a for a in before if a.address == one.address), None)
    if other:
        fact = f"{one.name} and {other.name} have the same address {one.address}"
        yield Problem(
            fact, place, f"{key}.address", "give each host its own address", code="apiserver-duplicate-address"
        )


def _manifest(cluster: Cluster, one: Apiserver) -> Iterator[Problem]:
    """Whom it calls: each URL is a member's, by its old address, or by its new one where that is done already."""
    mapping, text = cluster.mapping, cluster.apiservers[one.name]
    place, moves = str(mapping.facts / one.name / "manifests" / FILE), mapping.moves()
    known = {a for m in mapping.members for a in (m.old, m.new)}
    if main_of(text).program != API or main_of(text).how != "plain":
        fact = f"{FILE} of {one.name} does not run kube-apiserver as the command of its first container"
        yield Problem(
            fact, place, "command", "copy the file from the host again", code="apiserver-not-started-directly"
        )
        return
    if not process(text).argv:
        fact = f"kube-apiserver on {one.name} takes an argument from $( ), which kubelet resolves only at run time"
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
            f"kube-apiserver on {one.name} has no --etcd-servers",
            place,
            "etcd-servers",
            hint,
            code="etcd-servers-missing",
        )
        return
    for server in servers:
        address = address_of(server)
        if not url_of(server).host:
            fact, hint = (
                f"kube-apiserver on {one.name} has an invalid URL in --etcd-servers: {server}",
                "correct it on the host",
            )
            yield Problem(fact, place, "etcd-servers", hint, code="etcd-server-invalid-url")
        elif address is None:
            fact = f"kube-apiserver on {one.name} connects to etcd by host name: {server}"
            hint = "this URL is not changed. Make the name also resolve to the new address before the members move"
            yield Problem(fact, place, "etcd-servers", hint, "warning", code="etcd-server-host-name")
        elif address not in known:
            hint = (
                "add all members of its etcd cluster to the mapping, or check whether this kube-apiserver belongs to "
                "another cluster"
            )
            yield Problem(
                f"kube-apiserver on {one.name} connects to {server}, which is not the address of a member",
                place,
                "etcd-servers",
                hint,
                code="etcd-server-not-member",
            )
        elif not server.startswith("https://"):
            hint = "use https: this tool supports only etcd with TLS"
            yield Problem(
                f"kube-apiserver on {one.name} connects to {server} without TLS",
                place,
                "etcd-servers",
                hint,
                code="etcd-server-not-https",
            )
    named = {address_of(server) for server in servers}
    if not named & (set(moves) | set(moves.values())) and not any(address_of(s) is None for s in servers):
        hint = "remove the host from the mapping, or check that these facts come from this host"
        fact = f"kube-apiserver on {one.name} does not connect to any member whose address changes"
        yield Problem(fact, place, "etcd-servers", hint, code="apiserver-unaffected")
    yield from _proof(text, one, place, cluster)


def _proof(text: str, one: Apiserver, place: str, cluster: Cluster) -> Iterator[Problem]:
    moves = cluster.mapping.moves()
    made = manifests(text, moves)
    yield from dict.fromkeys([*prove(text, made.widened, place), *prove(text, made.switched, place)])
    overrides = [w for w in process(text).argv if w.startswith(OVERRIDES)]
    if any(str(old) in word for word in overrides for old in moves):
        hint = (
            "this tool cannot rewrite that flag. Update it manually: first list the old and the new addresses, and "
            "at the end only the new ones"
        )
        yield Problem(
            f"{OVERRIDES.rstrip('=')} on {one.name} contains an old address",
            place,
            "etcd-servers",
            hint,
            code="etcd-servers-overrides",
        )
        return
    for address, line in elsewhere(text, set(moves)):
        fact = f"{FILE} of {one.name} contains {address} outside --etcd-servers, where it is left unchanged"
        yield Problem(
            fact,
            f"{place}:{line}",
            "",
            "change it manually if something uses it",
            "note",
            code="old-address-outside-etcd-servers",
        )
