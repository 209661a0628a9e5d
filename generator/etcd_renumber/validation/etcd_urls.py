"""Rules over the URLs in etcd's flags: what it listens on, what it tells others, and whom it was started with."""

from __future__ import annotations

from collections.abc import Iterator

from etcd_renumber.model.addresses import Url, is_loopback, url_of
from etcd_renumber.model.change import Cluster, Member
from etcd_renumber.model.etcd_on_host import Etcd
from etcd_renumber.model.problem import Problem
from etcd_renumber.validation.unit import is_local_listener

PEER_URLS = ("listen-peer-urls", "initial-advertise-peer-urls")
OWN_URLS = (*PEER_URLS, "listen-client-urls", "advertise-client-urls")
BY_NAME = (
    "host names in peer URLs are not supported. A DNS change is not enough, because etcd listens on IP addresses. On "
    "one host at a time, point the name to the new address, write that address into --listen-peer-urls, "
    "--listen-client-urls and the probes, and wait until the member is healthy"
)
NO_LISTENER = (
    'use an IP address: etcd does not start if a listener has a host name other than localhost ("expected IP in URL '
    'for binding")'
)
WITH_DATA = "etcd reads this flag only if its data directory is empty"


def url_rules(cluster: Cluster, member: Member, etcd: Etcd, place: str) -> Iterator[Problem]:
    """All of them, for one member."""
    if all(is_loopback(u.host) for flag in OWN_URLS for u in _urls(etcd, flag)):
        yield _on_loopback_alone(member, place)
        return
    for flag in OWN_URLS:
        yield from _own(member, etcd, flag, place)
    yield from _metrics(etcd, place)
    yield from _initial_cluster(cluster, member, etcd, place)


def _texts(etcd: Etcd, flag: str) -> list[str]:
    return [u.strip() for u in etcd.flags.get(flag, "").split(",") if u.strip()]


def _urls(etcd: Etcd, flag: str) -> list[Url]:
    return [url_of(u) for u in _texts(etcd, flag)]


def _on_loopback_alone(member: Member, place: str) -> Problem:
    """kubeadm up to 1.13 wrote a single master so: nothing of its etcd has the host's address."""
    fact = f"etcd on {member.name} uses only loopback addresses, so it has no address to change"
    hint = (
        f"this setup is not supported. Add {member.old} to --listen-client-urls, and replace 127.0.0.1 with it in "
        "--listen-peer-urls and both advertised URLs. Reissue the etcd certificates with that address. Before etcd "
        f"restarts, register it with `etcdctl member update ID --peer-urls=https://{member.old}:2380`. Then collect "
        "the facts again"
    )
    return Problem(fact, place, "listen-peer-urls", hint, code="etcd-loopback-only")


def _own(member: Member, etcd: Etcd, flag: str, place: str) -> Iterator[Problem]:
    texts = _texts(etcd, flag)
    if flag in PEER_URLS and len(texts) > 1:
        hint = "keep only one: this tool cannot move a member that has several peer URLs"
        yield Problem(
            f"--{flag} has {len(texts)} peer URLs: {', '.join(texts)}", place, flag, hint, code="several-peer-urls"
        )
    known = False
    for text in texts:
        url = url_of(text)
        if not url.host:
            yield Problem(
                f"--{flag}={text} is not a valid URL",
                place,
                flag,
                "correct it on the host, then collect the facts again",
                code="invalid-url",
            )
            known = True
            continue
        if url.scheme != "https" and not is_local_listener(flag, text, texts):
            hint = (
                "use https: a member cannot be identified without TLS. An http client listener is accepted only on "
                "loopback, in addition to an https listener"
            )
            yield Problem(f"--{flag}={text} does not use https", place, flag, hint, code="url-not-https")
        address = url.address
        if address is None and not (flag == "listen-client-urls" and url.host == "localhost"):
            yield _name(flag, text, place)
            known = True
        known = known or (address is not None and (address in (member.old, member.new) or address.is_unspecified))
    if not known:
        fact = f"--{flag}={etcd.flags[flag]} contains neither {member.old} nor {member.new}"
        yield Problem(
            fact,
            place,
            flag,
            "correct the mapping or collect the facts again: both must contain the same address",
            code="url-address-mismatch",
        )


def _name(flag: str, text: str, place: str) -> Problem:
    """In a listener etcd takes none; what clients are told may be one."""
    fact = f"--{flag}={text} contains a host name"
    if flag == "advertise-client-urls":
        hint = (
            "this URL is not changed. Make sure that the name resolves to the new address after this member has "
            "moved (DNS, /etc/hosts)"
        )
        return Problem(fact, place, flag, hint, "note", code="client-url-host-name")
    if flag.startswith("listen-"):
        return Problem(fact, place, flag, NO_LISTENER, code="listener-not-ip")
    return Problem(fact, place, flag, BY_NAME, code="peer-url-host-name")


def _metrics(etcd: Etcd, place: str) -> Iterator[Problem]:
    flag = "listen-metrics-urls"
    for text in _texts(etcd, flag):
        url = url_of(text)
        if url.address is None and url.host != "localhost":
            hint = (
                'use an IP address: etcd does not start with a host name in this flag ("expected IP in URL for '
                'binding")'
            )
            yield Problem(
                f"--{flag}={text} contains a host name", place, flag, hint, "warning", code="metrics-url-host-name"
            )


def _initial_cluster(cluster: Cluster, member: Member, etcd: Etcd, place: str) -> Iterator[Problem]:
    """It may name members on old or new addresses, or only itself, as kubeadm writes it, or one that was removed long ago."""
    flag = "initial-cluster"
    known = {m.name: (m.old, m.new) for m in cluster.mapping.members}
    addresses = {address for pair in known.values() for address in pair}
    for part in filter(None, etcd.flags.get(flag, "").split(",")):
        name, _, text = part.strip().partition("=")
        address = url_of(text).address
        if address is None:
            yield Problem(
                f"--{flag} has an entry without an IP address: {part.strip()}",
                place,
                flag,
                f"the entry is not changed; {WITH_DATA}",
                "note",
                code="initial-cluster-host-name",
            )
        elif name not in known and etcd.name != member.name and address in addresses:
            continue  # this cluster's etcds have other names than the mapping: said once, where --name is compared
        elif name not in known:
            fact = f"--{flag} lists {name} at {address}, but the mapping has no such member"
            hint = (
                "compare with `etcdctl member list`. Every current member must be in the mapping (with `stays: true` "
                f"if it keeps its address). A removed member does not matter, because {WITH_DATA}"
            )
            yield Problem(fact, place, flag, hint, "warning", code="initial-cluster-unknown-member")
        elif name == member.name and address.is_loopback:
            fact = f"--{flag} lists {name} at {address}. kubeadm 1.13 and earlier also registered that address in etcd"
            hint = (
                "check `etcdctl member list`. If it shows this peer URL, `preflight` fails. Register the host's "
                f"address first with `etcdctl member update ID --peer-urls=https://{member.old}:{etcd.peer_port}`"
            )
            yield Problem(fact, place, flag, hint, "warning", code="initial-cluster-loopback")
        elif address not in known[name]:
            yield Problem(
                f"--{flag} lists {name} at {address}, which is neither its old nor its new address",
                place,
                flag,
                f"correct the flag or the mapping; {WITH_DATA}",
                "warning",
                code="initial-cluster-address-mismatch",
            )
