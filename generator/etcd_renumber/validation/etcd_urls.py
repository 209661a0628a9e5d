"""Checks the URLs in etcd's flags: the listeners, the advertised URLs, and --initial-cluster."""

from __future__ import annotations

from collections.abc import Iterator

from etcd_renumber.model.addresses import Url, is_loopback, url_of
from etcd_renumber.model.change import Cluster
from etcd_renumber.model.etcd_config import Etcd
from etcd_renumber.model.mapping import Member
from etcd_renumber.model.problem import Problem

PEER_URL_FLAGS = ("listen-peer-urls", "initial-advertise-peer-urls")
OWN_URL_FLAGS = (*PEER_URL_FLAGS, "listen-client-urls", "advertise-client-urls")
PEER_HOST_NAME_HINT = (
    "host names in peer URLs are not supported. A DNS change is not enough, because etcd listens on IP addresses. On "
    "one host at a time, point the name to the new address, write that address into --listen-peer-urls, "
    "--listen-client-urls and the probes, and wait until the member is healthy"
)
LISTENER_HOST_NAME_HINT = (
    'use an IP address: etcd does not start if a listener has a host name other than localhost ("expected IP in URL '
    'for binding")'
)
READ_ONLY_AT_BOOTSTRAP = "etcd reads this flag only if its data directory is empty"


def check_etcd_urls(cluster: Cluster, member: Member, etcd: Etcd, place: str) -> Iterator[Problem]:
    """Yield the problems of one member's URLs."""
    if all(is_loopback(url.host) for flag in OWN_URL_FLAGS for url in _urls_of(etcd, flag)):
        yield _loopback_only_problem(member, place)
        return
    for flag in OWN_URL_FLAGS:
        yield from _check_own_urls(member, etcd, flag, place)
    yield from _check_metrics_urls(etcd, place)
    yield from _check_initial_cluster(cluster, member, etcd, place)


def _url_texts_of(etcd: Etcd, flag: str) -> list[str]:
    return [url.strip() for url in etcd.flags.get(flag, "").split(",") if url.strip()]


def _urls_of(etcd: Etcd, flag: str) -> list[Url]:
    return [url_of(url) for url in _url_texts_of(etcd, flag)]


def _loopback_only_problem(member: Member, place: str) -> Problem:
    """Return the problem for an etcd that uses only loopback, as kubeadm up to 1.13 configured a single node."""
    fact = f"etcd on {member.name} uses only loopback addresses, so it has no address to change"
    hint = (
        f"this setup is not supported. Add {member.old} to --listen-client-urls, and replace 127.0.0.1 with it in "
        "--listen-peer-urls and both advertised URLs. Reissue the etcd certificates with that address. Before etcd "
        f"restarts, register it with `etcdctl member update ID --peer-urls=https://{member.old}:2380`. Then collect "
        "the facts again"
    )
    return Problem(fact, place, "listen-peer-urls", hint, code="etcd-loopback-only")


def _check_own_urls(member: Member, etcd: Etcd, flag: str, place: str) -> Iterator[Problem]:
    texts = _url_texts_of(etcd, flag)
    if flag in PEER_URL_FLAGS and len(texts) > 1:
        hint = "keep only one: this tool cannot move a member that has several peer URLs"
        yield Problem(
            f"--{flag} has {len(texts)} peer URLs: {', '.join(texts)}", place, flag, hint, code="several-peer-urls"
        )
    is_accounted_for = False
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
            is_accounted_for = True
            continue
        if url.scheme != "https" and not _is_local_listener(flag, text, texts):
            hint = (
                "use https: a member cannot be identified without TLS. An http client listener is accepted only on "
                "loopback, in addition to an https listener"
            )
            yield Problem(f"--{flag}={text} does not use https", place, flag, hint, code="url-not-https")
        address = url.address
        if address is None and not (flag == "listen-client-urls" and url.host == "localhost"):
            yield _host_name_problem(flag, text, place)
            is_accounted_for = True
        is_accounted_for = is_accounted_for or (
            address is not None and (address in (member.old, member.new) or address.is_unspecified)
        )
    if not is_accounted_for:
        fact = f"--{flag}={etcd.flags[flag]} contains neither {member.old} nor {member.new}"
        yield Problem(
            fact,
            place,
            flag,
            "correct the mapping or collect the facts again: both must contain the same address",
            code="url-address-mismatch",
        )


def _host_name_problem(flag: str, text: str, place: str) -> Problem:
    """Return the problem for a host name in a URL. Only the advertised client URL may have one."""
    fact = f"--{flag}={text} contains a host name"
    if flag == "advertise-client-urls":
        hint = (
            "this URL is not changed. Make sure that the name resolves to the new address after this member has "
            "moved (DNS, /etc/hosts)"
        )
        return Problem(fact, place, flag, hint, "note", code="client-url-host-name")
    if flag.startswith("listen-"):
        return Problem(fact, place, flag, LISTENER_HOST_NAME_HINT, code="listener-not-ip")
    return Problem(fact, place, flag, PEER_HOST_NAME_HINT, code="peer-url-host-name")


def _check_metrics_urls(etcd: Etcd, place: str) -> Iterator[Problem]:
    flag = "listen-metrics-urls"
    for text in _url_texts_of(etcd, flag):
        url = url_of(text)
        if url.address is None and url.host != "localhost":
            hint = (
                'use an IP address: etcd does not start with a host name in this flag ("expected IP in URL for '
                'binding")'
            )
            yield Problem(
                f"--{flag}={text} contains a host name", place, flag, hint, "warning", code="metrics-url-host-name"
            )


def _check_initial_cluster(cluster: Cluster, member: Member, etcd: Etcd, place: str) -> Iterator[Problem]:
    """Check --initial-cluster.

    It may list members with old or new addresses. It may also list only this member, as kubeadm writes it, or a member
    that was removed long ago.
    """
    flag = "initial-cluster"
    known = {other.name: (other.old, other.new) for other in cluster.mapping.members}
    addresses = {address for pair in known.values() for address in pair}
    for part in filter(None, etcd.flags.get(flag, "").split(",")):
        name, _, text = part.strip().partition("=")
        address = url_of(text).address
        if address is None:
            yield Problem(
                f"--{flag} has an entry without an IP address: {part.strip()}",
                place,
                flag,
                f"the entry is not changed; {READ_ONLY_AT_BOOTSTRAP}",
                "note",
                code="initial-cluster-host-name",
            )
        elif name not in known and etcd.name != member.name and address in addresses:
            # The members have other names than in the mapping. The check of --name reports that once.
            continue
        elif name not in known:
            fact = f"--{flag} lists {name} at {address}, but the mapping has no such member"
            hint = (
                "compare with `etcdctl member list`. Every current member must be in the mapping (with `stays: true` "
                f"if it keeps its address). A removed member does not matter, because {READ_ONLY_AT_BOOTSTRAP}"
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
                f"correct the flag or the mapping; {READ_ONLY_AT_BOOTSTRAP}",
                "warning",
                code="initial-cluster-address-mismatch",
            )


def _is_local_listener(flag: str, url: str, urls: list[str]) -> bool:
    """Return whether this is a client listener on loopback, in addition to one with TLS.

    It needs no TLS, because no other host can reach it and the runbook does not use it.
    """
    if flag != "listen-client-urls" or not any(other.startswith("https://") for other in urls):
        return False
    return is_loopback(url_of(url).host)
