"""Rules over what the members' manifests say: flags by class, listeners, and what must be equal on all hosts."""

from __future__ import annotations

import re
from collections.abc import Iterator

from etcd_renumber.manifests.etcd import (
    container_of,
    flags_of_variables,
    in_the_environment,
    is_etcd,
    minor_of_image,
    names_in,
    on_the_command_line,
)
from etcd_renumber.manifests.pod import words_of
from etcd_renumber.methods import METHODS
from etcd_renumber.model.addresses import addresses_in
from etcd_renumber.model.change import Cluster, Facts
from etcd_renumber.model.etcd_on_host import Etcd
from etcd_renumber.model.problem import Problem
from etcd_renumber.validation.etcd_flags import classify, instead_of, out_of_place
from etcd_renumber.validation.etcd_urls import url_rules
from etcd_renumber.validation.unit import place_of, unit_rules

EQUAL = ("peer-client-cert-auth", "client-cert-auth", "peer-cert-allowed-cn")


def etcd_rules(cluster: Cluster) -> Iterator[Problem]:
    """All of them, host after host."""
    first: Etcd | None = None
    for member in cluster.mapping.members:
        facts = cluster.facts[member.name]
        etcd = facts.etcd
        if etcd is None:
            continue  # load() has said why
        place, in_words, in_variables = _where(facts, etcd)
        yield from _flags(cluster, etcd, place)
        yield from _minor(etcd, in_words, place)
        yield from _no_minor(cluster, etcd, place)
        yield from _forgets(cluster, etcd, place)
        yield from _allowed_names(cluster, etcd, place)
        yield from _twice(etcd, in_words & in_variables, place)
        yield from unit_rules(cluster, member, etcd, place)
        yield from url_rules(cluster, member, etcd, place)
        if etcd.name != member.name:
            hint = "use the value of --name in the mapping, or check whether these facts come from another host"
            yield Problem(
                f"the facts of {member.name} contain an etcd with a different name: --name={etcd.name}",
                place,
                "name",
                hint,
                code="member-name-mismatch",
            )
        first = first or etcd
        yield from _equal(first, etcd, place)
        if member.stays:
            yield from _stays(cluster, facts)


def _where(facts: Facts, etcd: Etcd) -> tuple[str, set[str], set[str]]:
    """The file that says how etcd is started; the flags of its command line, and those of its environment."""
    if etcd.unit:
        variables = flags_of_variables(etcd.unit.variables)
        return str(place_of(facts, next(iter(etcd.unit.paths)))), names_in(etcd.unit.arguments), set(variables)
    file, text = next((f, t) for f, t in facts.manifests.items() if is_etcd(t))
    return str(place_of(facts, file)), on_the_command_line(text), set(in_the_environment(container_of(text)))


def _forgets(cluster: Cluster, etcd: Etcd, place: str) -> Iterator[Problem]:
    """`member update` of 3.5.1 to 3.5.19 does not reach what 3.6 reads. A restore makes all members anew."""
    tag = re.search(r":v?(3\.5\.([1-9]|1[0-9]))\b", etcd.image.partition("@")[0])
    if tag and METHODS[cluster.mapping.method].same_cluster:
        fact = f"etcd {tag[1]} keeps the old addresses in the part of its data that etcd 3.6 reads"
        yield Problem(
            fact,
            place,
            "image",
            "before you upgrade to etcd 3.6, upgrade every member to 3.5.26 or later",
            "note",
            code="etcd-upgrade-needs-patch",
        )


def _flags(cluster: Cluster, etcd: Etcd, place: str) -> Iterator[Problem]:
    """By class; an unknown flag is let through only while nothing in it can be an address or a host of the plan."""
    known = {a for m in cluster.mapping.members for a in (m.old, m.new)}
    names = {m.name for m in cluster.mapping.members}
    for name, value in etcd.flags.items():
        flag = classify(name)
        if flag is None:
            holds = [str(a) for a, _ in addresses_in(value) if a in known] + [n for n in names if n in value]
            if holds:
                fact = f"the unknown flag --{name}={value} contains {holds[0]}"
                yield Problem(
                    fact,
                    place,
                    name,
                    "remove the flag during the change: its effect with an old address is unknown",
                    code="etcd-flag-unknown-with-host",
                )
            else:
                fact = f"the flag --{name} is not in this tool's list of flags for etcd 3.3 to 3.7"
                yield Problem(fact, place, name, "the flag is left unchanged", "warning", code="etcd-flag-unknown")
        elif flag.kind == "refused" and value != "false":
            yield Problem(
                f"--{name}={value} is not supported: {flag.why}",
                place,
                name,
                "remove the flag, then run plan again",
                code="etcd-flag-unsupported",
            )
        elif flag.kind == "noted" and value != "false":
            yield Problem(
                f"--{name} is set: {flag.why}",
                place,
                name,
                "the health check still tests the connections in both directions",
                "note",
                code="peer-san-check-skipped",
            )


def _minor(etcd: Etcd, in_words: set[str], place: str) -> Iterator[Problem]:
    """Flags that etcd of the image's minor does not know: it does not start with one, and ignores one of the environment."""
    minor = minor_of_image(etcd.image)
    for name in etcd.flags:
        why = out_of_place(name, minor)
        if why and name in in_words:
            other = instead_of(name, minor)
            hint = f"{f'use {other} instead' if other else 'remove the flag'}, or correct the tag of the image {etcd.image}"
            yield Problem(
                f"etcd {minor} (the image's version) does not start with --{name}: {why}",
                place,
                name,
                hint,
                code="etcd-flag-wrong-version",
            )
        elif why:
            fact = f"etcd {minor} (the image's version) does not use ETCD_{name.upper().replace('-', '_')}: {why}"
            yield Problem(
                fact,
                place,
                name,
                "this etcd version logs a warning and ignores the variable",
                "warning",
                code="etcd-variable-wrong-version",
            )


def _no_minor(cluster: Cluster, etcd: Etcd, place: str) -> Iterator[Problem]:
    """With etcd down the tag alone says which tools are right; a method that keeps the quorum asks the etcd that runs."""
    if etcd.unit or minor_of_image(etcd.image) or METHODS[cluster.mapping.method].keeps_quorum:
        return
    fact = (
        f"the tag of the image {etcd.image} contains no version, so while etcd is stopped only the image itself can "
        "provide matching tools"
    )
    hint = (
        "keep the image on the host, or put the version in its tag (a digest may follow). Otherwise `preflight` fails"
    )
    yield Problem(fact, place, "image", hint, "warning", code="image-version-unknown")


def _allowed_names(cluster: Cluster, etcd: Etcd, place: str) -> Iterator[Problem]:
    """Lists of names and addresses: etcd takes no certificate that has none of them, not its own either."""
    going = cluster.mapping.moves()
    for flag in ("peer-cert-allowed-hostname", "client-cert-allowed-hostname"):
        value = etcd.flags.get(flag, "")
        listed = [a for a, _ in addresses_in(value)]
        held = [a for a in listed if a in going and going[a] not in listed]
        if held and cluster.mapping.certificates == "narrow":
            fact = (
                f"`certificates: narrow` removes {held[0]} from the certificates, and etcd would then reject them "
                f"because of --{flag}={value}"
            )
            hint = (
                f"add {going[held[0]]} to the flag on every host and collect the facts again, or remove "
                "`certificates: narrow`"
            )
            yield Problem(fact, place, flag, hint, code="narrow-removes-allowed-name")
        if value and flag.startswith("client"):
            name = value.split(",")[0].strip()
            fact = (
                f"--{flag}={value} makes etcd reject clients with other names, and the runbook connects with etcd's "
                "own certificates"
            )
            hint = (
                "check on the host that these certificates contain the name, or `preflight` exits with status 3. Run "
                f"`openssl x509 -noout -check{'ip' if addresses_in(name) else 'host'} {name} -in "
                f"{etcd.peer_cert_file}`, then the same for {etcd.cert_file}"
            )
            yield Problem(fact, place, flag, hint, "warning", code="client-name-restricted")


def _twice(etcd: Etcd, names: set[str], place: str) -> Iterator[Problem]:
    """Flags that are in the environment too: 3.3 takes the flag and warns, later ones end ("conflicting environment variable")."""
    minor = minor_of_image(etcd.image)
    for name in sorted(names):
        variable = f"ETCD_{name.upper().replace('-', '_')}"
        starts = minor in ("", "3.3")
        fact = (
            f"--{name} and {variable} are both set, which prevents etcd {'3.4 and later ' if starts else ''}from "
            "starting"
        )
        yield Problem(
            fact, place, name, f"remove {variable}", "warning" if starts else "error", code="etcd-flag-and-variable"
        )


def _setting(etcd: Etcd, flag: str) -> str:
    """Return the value of a flag. etcd accepts several spellings of true, and Kubespray writes `True`."""
    value = etcd.flags.get(flag, "")
    return "true" if flag.endswith("-auth") and value in ("1", "t", "T", "TRUE", "True") else value


def _equal(first: Etcd, etcd: Etcd, place: str) -> Iterator[Problem]:
    hint = "use the same value on all hosts of the cluster"
    for what, one, other in (
        ("peer port", first.peer_port, etcd.peer_port),
        ("client port", first.client_port, etcd.client_port),
        *((f"--{f}", _setting(first, f), _setting(etcd, f)) for f in EQUAL),
    ):
        if one != other:
            yield Problem(
                f"{_has(etcd, what, other)}, but {_has(first, what, one)}",
                place,
                what.lstrip("-"),
                hint,
                code="etcd-setting-differs",
            )
    what = "--initial-cluster-token"
    mine, theirs = etcd.flags.get("initial-cluster-token", ""), first.flags.get("initial-cluster-token", "")
    if mine != theirs:
        hint = (
            "etcd ignores this flag once it has data. Make it the same on all hosts the next time you edit the "
            "manifests"
        )
        yield Problem(
            f"{_has(etcd, what, mine)}, but {_has(first, what, theirs)}",
            place,
            what.lstrip("-"),
            hint,
            "note",
            code="cluster-token-differs",
        )


def _has(etcd: Etcd, what: str, value: object) -> str:
    return f"{etcd.name} has no {what}" if value == "" else f"{etcd.name} has {what} {value}"


def _stays(cluster: Cluster, facts: Facts) -> Iterator[Problem]:
    """No phase touches the manifests of a member that stays; old addresses of other members in them are left to the operator."""
    going = cluster.mapping.moves()
    for file, text in facts.manifests.items():
        for word in words_of(container_of(text)):
            held = [str(a) for a, _ in addresses_in(word) if a in going]
            if held and not word.startswith("--initial-cluster="):
                fact = (
                    f"{facts.member} keeps its address, but its {file} contains the old address {held[0]} in "
                    f"{word.split('=')[0]}"
                )
                yield Problem(
                    fact,
                    str(facts.folder / "manifests" / file),
                    file,
                    "update it manually after this change",
                    "warning",
                    code="staying-member-has-old-address",
                )
