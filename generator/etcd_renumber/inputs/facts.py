"""Reads the facts folder: the unchanged manifests of each host, and etcd's public CA. Private keys are rejected."""

from __future__ import annotations

import os
import re
from collections.abc import Collection
from dataclasses import replace
from pathlib import Path

import yaml

from etcd_renumber.inputs import limits, located_yaml
from etcd_renumber.inputs.etcd_detection import check_distribution, find_etcd_manifest
from etcd_renumber.manifests.apiserver import FILE as APISERVER_MANIFEST
from etcd_renumber.manifests.etcd import etcd_of, is_etcd
from etcd_renumber.manifests.pod_schema import check_pod_schema, is_pod
from etcd_renumber.manifests.static_pod import PROGRAMS, main_command_of
from etcd_renumber.manifests.systemd_service import etcd_of_unit, is_unit_file, select_etcd_files
from etcd_renumber.manifests.yaml_nodes import parse_documents
from etcd_renumber.model.change import Cluster, Facts
from etcd_renumber.model.etcd_config import Etcd
from etcd_renumber.model.host_facts import HostFacts, parse_host_facts
from etcd_renumber.model.mapping import Mapping
from etcd_renumber.model.problem import Problem, Refused

# What a private key looks like: as PEM, or as base64 inside a kubeconfig.
PRIVATE_KEY_PATTERNS = (
    rb"-----BEGIN [A-Z0-9 ]*PRIVATE KEY-----",
    rb"client-key-data:",
    rb"LS0tLS1CRUdJTi[A-Za-z0-9+/]*(UFJJVkFURS|QUklWQVRF|BSSVZBVE)",
)
HOST_FILE = "host.txt"
MANIFEST_SUFFIXES = (".yaml", ".yml", ".json", ".manifest")
REMOVE_KEY_HINT = "remove the file from the facts folder, because every reviewer of the change can read the facts"


def facts_of(
    folder: Path, members: list[str], other_hosts: Collection[str] = (), control_plane: Collection[str] = ()
) -> tuple[dict[str, Facts], list[Problem]]:
    """Return the facts of each server by name, and their problems. A folder with a private key is not read.

    `control_plane` are the servers without a member. `other_hosts` may also have a subfolder.
    """
    if not folder.is_dir():
        hint = (
            "run `etcd-renumber collect`, or copy /etc/kubernetes/manifests from each member to NAME/manifests/ in "
            "this folder"
        )
        return {}, [Problem("the facts folder does not exist", str(folder), "facts", hint, code="facts-folder-missing")]
    keys = find_private_keys(folder)
    if keys:
        return {}, keys
    facts: dict[str, Facts] = {}
    problems = []
    subfolders = {p.name for p in folder.iterdir() if p.is_dir()}
    for name in sorted(subfolders - {*members, *control_plane, *other_hosts}):
        # `collect` also finds nodes that the mapping does not need to list.
        if _is_node_without_etcd(folder / name):
            continue
        hint = "add the member to the mapping (with `stays: true` if it keeps its address), or remove this folder"
        problems.append(
            Problem(
                f"there are facts for {name}, but the mapping has no member with that name",
                str(folder / name),
                "members",
                hint,
                code="facts-of-unknown-host",
            )
        )
    for name in (*members, *control_plane):
        if name not in subfolders:
            hint = f"run `etcd-renumber collect {folder.parent}`. A VIP is not a member: move it with `api_address`"
            problems.append(
                Problem(
                    f"there are no facts for {name}", str(folder / name / "manifests"), name, hint, code="facts-missing"
                )
            )
            continue
        try:
            facts[name], host_problems = _read_host(folder / name, name, is_member=name in members)
            problems += host_problems
        except Refused as refused:
            problems += refused.problems
    return facts, problems


def read_worker_facts(mapping: Mapping) -> tuple[dict[str, HostFacts], list[Problem]]:
    """Return the host.txt of each worker that has one. Only a move of the whole cluster reads them."""
    workers: dict[str, HostFacts] = {}
    problems: list[Problem] = []
    for worker in mapping.workers if mapping.moves_cluster else ():
        path = mapping.facts / worker.name / HOST_FILE
        try:
            if path.is_file():
                workers[worker.name] = parse_host_facts(located_yaml.read_text(path))
        except Refused as refused:
            problems += refused.problems
    return workers, problems


def warn_about_stray_files(cluster: Cluster) -> list[Problem]:
    """Return a warning for each file among the manifests that kubelet cannot run, such as a README."""
    hint = (
        "if this file should be a pod, collect it again or correct it on the host. Otherwise, nothing is needed. "
        "`preflight` checks that the host has the same file"
    )
    return [
        replace(problems[-1], hint=hint, severity="warning")
        for facts in cluster.facts.values()
        for file, text in facts.manifests.items()
        if (problems := check_pod_schema(text, str(facts.folder / "manifests" / file)))
    ]


def _is_stray(file: str, text: str) -> bool:
    """Return whether the plan can go on although this file is not a pod.

    The control plane's own manifests must be pods. Every file must be YAML, or its addresses cannot be checked.
    """
    if Path(file).stem in PROGRAMS and Path(file).suffix in MANIFEST_SUFFIXES:
        return False
    try:
        parse_documents(text)
    except (yaml.YAMLError, ValueError, RecursionError):
        return False
    return main_command_of(text).program not in PROGRAMS


def _is_node_without_etcd(folder: Path) -> bool:
    try:
        lines = (folder / HOST_FILE).read_bytes().splitlines()
    except OSError:
        return False
    return b"role\tworker" in lines or (b"role\tcontrol-plane" in lines and not any(folder.rglob("etcd*.*")))


def find_private_keys(folder: Path) -> list[Problem]:
    """Return a problem for each file whose name or content suggests a private key. The content is never shown."""
    paths = (os.path.join(parent, name) for parent, _, names in os.walk(folder) for name in names)
    keys = sorted(
        path for path in paths if os.path.isfile(path) and (path.endswith(".key") or _file_has_private_key(path))
    )
    return [
        Problem(
            "this file looks like a private key, so no facts were read",
            path,
            hint=REMOVE_KEY_HINT,
            code="private-key-in-facts",
        )
        for path in keys
    ]


def has_private_key(content: bytes) -> bool:
    """Return whether the content contains a private key."""
    return any(re.search(key, content) for key in PRIVATE_KEY_PATTERNS)


def _file_has_private_key(path: str) -> bool:
    try:
        with open(path, "rb") as file:
            return has_private_key(file.read(min(os.path.getsize(path), limits.FILE_BYTES)))
    except OSError:
        # The error is reported later, when the file is read.
        return False


def _read_host(folder: Path, name: str, is_member: bool) -> tuple[Facts, list[Problem]]:
    """Read the facts of one host. Every manifest that kubelet would run is kept as text, byte for byte."""
    manifests = folder / "manifests"
    service_files = {
        p.name: located_yaml.read_text(p) for p in sorted(folder.iterdir()) if is_unit_file(p.name) and p.is_file()
    }
    texts: dict[str, str] = {}
    problems = []
    for path in sorted(manifests.iterdir()) if manifests.is_dir() else ():
        if path.is_dir():
            problems.append(
                Problem(
                    f"the manifests folder contains a subfolder, {path.name}",
                    str(path),
                    name,
                    "remove it: kubelet ignores subfolders",
                    code="folder-in-manifests",
                )
            )
        elif not path.name.startswith("."):
            texts[path.name] = located_yaml.read_text(path)
    pods = {file: text for file, text in texts.items() if is_pod(text)}
    if unsupported := check_distribution(service_files, folder, name) or check_distribution(pods, manifests, name):
        raise Refused(*unsupported)
    unit_files = select_etcd_files(service_files)
    if not manifests.is_dir() and not unit_files:
        hint = f"run `etcd-renumber collect {folder.parents[1]}`"
        raise Refused(
            Problem(f"the facts of {name} contain no manifests", str(manifests), name, hint, code="manifests-missing")
        )
    ca = folder / "pki" / "etcd" / "ca.crt"
    ca_pem = located_yaml.read_text(ca) if ca.is_file() else None
    damaged: list[Problem] = []
    for file, text in texts.items():
        if file not in pods and not _is_stray(file, text):
            damaged += check_pod_schema(text, str(manifests / file))
    problems += damaged
    if unit_files:
        etcd = _etcd_of_unit(unit_files, pods, folder, problems)
    elif is_member or any(map(is_etcd, pods.values())):
        etcd = _etcd_of_pods(pods, manifests, name, problems, all_are_readable=not damaged)
    else:
        etcd = None
    host_file = folder / HOST_FILE
    about = parse_host_facts(located_yaml.read_text(host_file)) if host_file.is_file() else None
    return Facts(name, folder, texts, ca_pem, etcd, unit_files, about), problems


def _etcd_of_unit(
    unit_files: dict[str, str], texts: dict[str, str], folder: Path, problems: list[Problem]
) -> Etcd | None:
    pods = [file for file, text in texts.items() if is_etcd(text)]
    if pods:
        fact = f"both {pods[0]} and {next(iter(unit_files))} run etcd"
        problems.append(
            Problem(
                fact,
                str(folder),
                hint="check which of the two runs on the host, and remove the other from the facts",
                code="etcd-pod-and-service",
            )
        )
    for file in sorted(unit_files.keys() & texts.keys()):
        hint = "rename the file in the manifests directory on the host, then collect the facts again"
        problems.append(
            Problem(
                f"{file} exists both in manifests/ and next to it", str(folder), hint=hint, code="unit-file-name-clash"
            )
        )
    etcd, unit_problems = etcd_of_unit(unit_files, str(folder))
    problems += unit_problems
    return etcd


def _etcd_of_pods(
    texts: dict[str, str], folder: Path, name: str, problems: list[Problem], all_are_readable: bool
) -> Etcd | None:
    """Return the etcd that a static pod runs.

    `all_are_readable` is false if a damaged manifest, which may be etcd's, is missing from `texts`.
    """
    file, search_problems = find_etcd_manifest(texts, folder, name)
    problems += search_problems if all_are_readable else []
    if file is None:
        return None
    etcd, flag_problems = etcd_of(texts[file], str(folder / file))
    problems += flag_problems
    return etcd


def read_apiserver_manifests(mapping: Mapping) -> tuple[dict[str, str], list[Problem]]:
    """Return the kube-apiserver.yaml of each host under `apiservers` by name, and their problems."""
    manifests: dict[str, str] = {}
    problems: list[Problem] = []
    for host in mapping.apiservers or ():
        path = mapping.facts / host.name / "manifests" / APISERVER_MANIFEST
        if path.is_file():
            manifests[host.name] = located_yaml.read_text(path)
            problems += check_pod_schema(manifests[host.name], str(path))
        else:
            hint = f"run `etcd-renumber collect {mapping.facts.parent}`"
            problems.append(
                Problem(
                    f"the facts of {host.name} contain no {APISERVER_MANIFEST}",
                    str(path),
                    host.name,
                    hint,
                    code="apiserver-manifest-missing",
                )
            )
    return manifests, problems
