"""Checks each member's etcd configuration: its flags, its version, and the settings that all hosts must share."""

from __future__ import annotations

import re
from collections.abc import Iterator

from etcd_renumber.manifests.etcd import (
    command_line_flag_names,
    environment_flags_of,
    flag_names_of,
    flags_of_variables,
    is_etcd,
    minor_of_image,
)
from etcd_renumber.manifests.pod_schema import pod_manifests_of
from etcd_renumber.manifests.static_pod import command_line_of, container_of
from etcd_renumber.methods import METHODS
from etcd_renumber.model.addresses import addresses_in
from etcd_renumber.model.change import Cluster, Facts
from etcd_renumber.model.etcd_config import Etcd
from etcd_renumber.model.mapping import Member
from etcd_renumber.model.problem import Problem
from etcd_renumber.validation.entries import path_in_facts
from etcd_renumber.validation.etcd_flags import explain_missing_flag, look_up_flag, replacement_of
from etcd_renumber.validation.etcd_urls import check_etcd_urls

SHARED_FLAGS = ("peer-client-cert-auth", "client-cert-auth", "peer-cert-allowed-cn")
NOT_STATIC_PODS = "kube-apiserver as a systemd service, kubeconfigs outside /etc/kubernetes"


def check_etcd(cluster: Cluster) -> Iterator[Problem]:
    """Yield the problems of each member's etcd, in the order of the mapping."""
    first: Etcd | None = None
    for member in cluster.mapping.members:
        facts = cluster.facts[member.name]
        etcd = facts.etcd
        if etcd is None:
            # Loading the facts has already reported the problem.
            continue
        place, in_arguments, in_variables = _sources_of(facts, etcd)
        yield from _check_flags(cluster, etcd, place)
        yield from _check_flag_versions(etcd, in_arguments, place)
        yield from _check_image_version(cluster, etcd, place)
        yield from _check_upgrade_to_3_6(cluster, etcd, place)
        yield from _check_allowed_names(cluster, etcd, place)
        yield from _check_flag_and_variable(etcd, in_arguments & in_variables, place)
        yield from _check_systemd_service(cluster, member, etcd, place)
        yield from check_etcd_urls(cluster, member, etcd, place)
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
        yield from _check_shared_settings(first, etcd, place)
        if member.stays:
            yield from _check_staying_manifests(cluster, facts)


def _sources_of(facts: Facts, etcd: Etcd) -> tuple[str, set[str], set[str]]:
    """Return the file that configures etcd, the flags on its command line, and the flags in its environment."""
    if etcd.unit:
        variables = flags_of_variables(etcd.unit.variables)
        return (
            str(path_in_facts(facts, next(iter(etcd.unit.paths)))),
            flag_names_of(etcd.unit.arguments),
            set(variables),
        )
    file, text = next((name, manifest) for name, manifest in facts.manifests.items() if is_etcd(manifest))
    return str(path_in_facts(facts, file)), command_line_flag_names(text), set(environment_flags_of(container_of(text)))


def _check_upgrade_to_3_6(cluster: Cluster, etcd: Etcd, place: str) -> Iterator[Problem]:
    """Report etcd 3.5.1 to 3.5.19, whose `member update` does not change the data that etcd 3.6 reads.

    A restore is not affected, because it creates all members again.
    """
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


def _check_flags(cluster: Cluster, etcd: Etcd, place: str) -> Iterator[Problem]:
    """Check each flag by its kind. An unknown flag is accepted only if it contains no member's address or name."""
    known = {address for member in cluster.mapping.members for address in (member.old, member.new)}
    names = {member.name for member in cluster.mapping.members}
    for name, value in etcd.flags.items():
        flag = look_up_flag(name)
        if flag is None:
            references = [str(address) for address, _ in addresses_in(value) if address in known] + [
                member_name for member_name in names if member_name in value
            ]
            if references:
                fact = f"the unknown flag --{name}={value} contains {references[0]}"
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


def _check_flag_versions(etcd: Etcd, in_arguments: set[str], place: str) -> Iterator[Problem]:
    """Report flags that the image's etcd version does not have.

    etcd does not start with such a flag on the command line, and ignores it in the environment.
    """
    minor = minor_of_image(etcd.image)
    for name in etcd.flags:
        reason = explain_missing_flag(name, minor)
        if reason and name in in_arguments:
            replacement = replacement_of(name, minor)
            remedy = f"use {replacement} instead" if replacement else "remove the flag"
            hint = f"{remedy}, or correct the tag of the image {etcd.image}"
            yield Problem(
                f"etcd {minor} (the image's version) does not start with --{name}: {reason}",
                place,
                name,
                hint,
                code="etcd-flag-wrong-version",
            )
        elif reason:
            fact = f"etcd {minor} (the image's version) does not use ETCD_{name.upper().replace('-', '_')}: {reason}"
            yield Problem(
                fact,
                place,
                name,
                "this etcd version logs a warning and ignores the variable",
                "warning",
                code="etcd-variable-wrong-version",
            )


def _check_image_version(cluster: Cluster, etcd: Etcd, place: str) -> Iterator[Problem]:
    """Warn if the image's tag has no version, which is needed to choose the tools while etcd is stopped.

    A method that keeps the quorum queries the running etcd instead.
    """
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


def _check_allowed_names(cluster: Cluster, etcd: Etcd, place: str) -> Iterator[Problem]:
    """Check the flags that list allowed names and addresses.

    etcd rejects every certificate that has none of them, including its own.
    """
    moves = cluster.mapping.moves()
    for flag in ("peer-cert-allowed-hostname", "client-cert-allowed-hostname"):
        value = etcd.flags.get(flag, "")
        allowed = [address for address, _ in addresses_in(value)]
        removed = [address for address in allowed if address in moves and moves[address] not in allowed]
        if removed and cluster.mapping.certificates == "narrow":
            fact = (
                f"`certificates: narrow` removes {removed[0]} from the certificates, and etcd would then reject them "
                f"because of --{flag}={value}"
            )
            hint = (
                f"add {moves[removed[0]]} to the flag on every host and collect the facts again, or remove "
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


def _check_flag_and_variable(etcd: Etcd, names: set[str], place: str) -> Iterator[Problem]:
    """Report flags that are also set in the environment.

    etcd 3.3 uses the flag and logs a warning. Later versions exit with "conflicting environment variable".
    """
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


def _normalized_value(etcd: Etcd, flag: str) -> str:
    """Return the value of a flag. etcd accepts several spellings of true, and Kubespray writes `True`."""
    value = etcd.flags.get(flag, "")
    return "true" if flag.endswith("-auth") and value in ("1", "t", "T", "TRUE", "True") else value


def _check_shared_settings(first: Etcd, etcd: Etcd, place: str) -> Iterator[Problem]:
    hint = "use the same value on all hosts of the cluster"
    for setting, expected, actual in (
        ("peer port", first.peer_port, etcd.peer_port),
        ("client port", first.client_port, etcd.client_port),
        *((f"--{flag}", _normalized_value(first, flag), _normalized_value(etcd, flag)) for flag in SHARED_FLAGS),
    ):
        if expected != actual:
            yield Problem(
                f"{_describe_setting(etcd, setting, actual)}, but {_describe_setting(first, setting, expected)}",
                place,
                setting.lstrip("-"),
                hint,
                code="etcd-setting-differs",
            )
    setting = "--initial-cluster-token"
    token = etcd.flags.get("initial-cluster-token", "")
    first_token = first.flags.get("initial-cluster-token", "")
    if token != first_token:
        hint = (
            "etcd ignores this flag once it has data. Make it the same on all hosts the next time you edit the "
            "manifests"
        )
        yield Problem(
            f"{_describe_setting(etcd, setting, token)}, but {_describe_setting(first, setting, first_token)}",
            place,
            setting.lstrip("-"),
            hint,
            "note",
            code="cluster-token-differs",
        )


def _describe_setting(etcd: Etcd, setting: str, value: object) -> str:
    return f"{etcd.name} has no {setting}" if value == "" else f"{etcd.name} has {setting} {value}"


def _check_staying_manifests(cluster: Cluster, facts: Facts) -> Iterator[Problem]:
    """Warn about old addresses in the manifests of a member that keeps its address. No phase rewrites those."""
    moves = cluster.mapping.moves()
    for file, text in pod_manifests_of(facts).items():
        for argument in command_line_of(container_of(text)):
            stale = [str(address) for address, _ in addresses_in(argument) if address in moves]
            if stale and not argument.startswith("--initial-cluster="):
                fact = (
                    f"{facts.member} keeps its address, but its {file} contains the old address {stale[0]} in "
                    f"{argument.split('=')[0]}"
                )
                yield Problem(
                    fact,
                    str(facts.folder / "manifests" / file),
                    file,
                    "update it manually after this change",
                    "warning",
                    code="staying-member-has-old-address",
                )


def _check_systemd_service(cluster: Cluster, member: Member, etcd: Etcd, place: str) -> Iterator[Problem]:
    """Report what is not supported if etcd is a systemd service, and what must then be updated manually."""
    mapping = cluster.mapping
    unit = etcd.unit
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
    if mapping.addresses == "replace" and not mapping.cuts_over:
        hint = "use `addresses: both`, and give each host its new address in addition to the old one"
        fact = (
            f"etcd on {member.name} is a systemd service ({unit.name}), but `addresses: replace` requires a static pod"
        )
        yield Problem(fact, place, "addresses", hint, code="replace-needs-static-pod")
    if not cluster.facts[member.name].manifests and not mapping.moves_cluster:
        fact = (
            f"the facts of {member.name} contain no static pod, so Kubernetes is neither changed nor checked on this "
            "host"
        )
        hint = (
            f"manually update everything that is not a static pod ({NOT_STATIC_PODS}). `finish` lists the files "
            "that still contain an old address"
        )
        yield Problem(fact, place, member.name, hint, "warning", code="no-static-pods")
        if mapping.objects != "list" and member is mapping.members[0] and not mapping.apiservers:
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
        yield from _check_staying_service(cluster, member, place)


def _check_staying_service(cluster: Cluster, member: Member, place: str) -> Iterator[Problem]:
    """Warn about old addresses in the service files of a member that keeps its address. No phase rewrites those."""
    moves = cluster.mapping.moves()
    for file, text in cluster.facts[member.name].unit_files.items():
        lines = text.splitlines()
        for address, number in addresses_in(text):
            line = lines[number - 1].strip()
            if (
                address in moves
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
