"""The facts folder: the manifests of each host as they are, etcd's public CA, and never a key."""

from __future__ import annotations

import os
import re
from collections.abc import Collection
from dataclasses import replace
from pathlib import Path

import yaml

from etcd_renumber.inputs import located_yaml
from etcd_renumber.inputs.which_etcd import owned, the_etcd
from etcd_renumber.manifests.etcd import etcd_of, is_etcd
from etcd_renumber.manifests.pod_schema import check_pod_schema
from etcd_renumber.manifests.static_pod import PROGRAMS, main_command_of
from etcd_renumber.manifests.systemd_service import etcd_of_unit, is_unit_file, select_etcd_files
from etcd_renumber.manifests.yaml_nodes import parse_documents
from etcd_renumber.model.about_host import AboutHost, about_host
from etcd_renumber.model.change import Cluster, Facts, Mapping
from etcd_renumber.model.etcd_on_host import Etcd
from etcd_renumber.model.problem import Problem, Refused

# What a private key looks like: as PEM, or as base64 inside a kubeconfig.
KEYS = (
    rb"-----BEGIN [A-Z0-9 ]*PRIVATE KEY-----",
    rb"client-key-data:",
    rb"LS0tLS1CRUdJTi[A-Za-z0-9+/]*(UFJJVkFURS|QUklWQVRF|BSSVZBVE)",
)
ABOUT = "host.txt"
MANIFEST_SUFFIXES = (".yaml", ".yml", ".json", ".manifest")
TAKE_IT_AWAY = "remove the file from the facts folder, because every reviewer of the change can read the facts"


def facts_of(folder: Path, members: list[str], beside: Collection[str] = ()) -> tuple[dict[str, Facts], list[Problem]]:
    """Member name to its facts, and what is wrong. A folder with a key in it is not read on.

    `beside` are hosts without a member whose folders are there too.
    """
    if not folder.is_dir():
        hint = (
            "run `etcd-renumber collect`, or copy /etc/kubernetes/manifests from each member to NAME/manifests/ in "
            "this folder"
        )
        return {}, [Problem("the facts folder does not exist", str(folder), "facts", hint, code="facts-folder-missing")]
    keys = keys_in(folder)
    if keys:
        return {}, keys
    facts: dict[str, Facts] = {}
    problems = []
    there = {p.name for p in folder.iterdir() if p.is_dir()}
    for name in sorted(there - {*members, *beside}):
        # `collect` also finds workers that the mapping does not need to list.
        if _is_of_worker(folder / name):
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
    for name in members:
        if name not in there:
            hint = f"run `etcd-renumber collect {folder.parent}`. A VIP is not a member: move it with `api_address`"
            problems.append(
                Problem(
                    f"there are no facts for {name}", str(folder / name / "manifests"), name, hint, code="facts-missing"
                )
            )
            continue
        try:
            facts[name], found = _of_host(folder / name, name)
            problems += found
        except Refused as refused:
            problems += refused.problems
    return facts, problems


def worker_facts(mapping: Mapping) -> tuple[dict[str, AboutHost], list[Problem]]:
    """Return the host.txt of each worker that has one. Only a move of the whole cluster reads them."""
    found: dict[str, AboutHost] = {}
    problems: list[Problem] = []
    for worker in mapping.workers if mapping.moves_cluster else ():
        path = mapping.facts / worker.name / ABOUT
        try:
            if path.is_file():
                found[worker.name] = about_host(located_yaml.read_text(path))
        except Refused as refused:
            problems += refused.problems
    return found, problems


def stray_files(cluster: Cluster) -> list[Problem]:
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


def _is_of_worker(folder: Path) -> bool:
    try:
        return b"role\tworker" in (folder / ABOUT).read_bytes().splitlines()
    except OSError:
        return False


def keys_in(folder: Path) -> list[Problem]:
    """Files that look like a private key, by name or content; the content is never shown."""
    paths = (os.path.join(below, name) for below, _, names in os.walk(folder) for name in names)
    keys = sorted(path for path in paths if os.path.isfile(path) and (path.endswith(".key") or _holds_key(path)))
    return [
        Problem(
            "this file looks like a private key, so no facts were read",
            path,
            hint=TAKE_IT_AWAY,
            code="private-key-in-facts",
        )
        for path in keys
    ]


def has_key(content: bytes) -> bool:
    """Whether a private key is in it."""
    return any(re.search(key, content) for key in KEYS)


def _holds_key(path: str) -> bool:
    try:
        with open(path, "rb") as file:
            return has_key(file.read(min(os.path.getsize(path), located_yaml.LARGEST)))
    except OSError:
        return False  # reading it for real says why


def _of_host(folder: Path, name: str) -> tuple[Facts, list[Problem]]:
    """One host. Every file of its manifests folder that kubelet would run is kept as text, byte for byte."""
    manifests = folder / "manifests"
    beside = {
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
    if problem := owned(beside, folder, name) or owned(texts, manifests, name):
        raise Refused(*problem)
    unit_files = select_etcd_files(beside)
    if not manifests.is_dir() and not unit_files:
        hint = f"run `etcd-renumber collect {folder.parents[1]}`"
        raise Refused(
            Problem(f"the facts of {name} contain no manifests", str(manifests), name, hint, code="manifests-missing")
        )
    ca = folder / "pki" / "etcd" / "ca.crt"
    ca_pem = located_yaml.read_text(ca) if ca.is_file() else None
    no_pods = {file: wrong for file, text in texts.items() if (wrong := check_pod_schema(text, str(manifests / file)))}
    damaged = [p for file, wrong in no_pods.items() if not _is_stray(file, texts[file]) for p in wrong]
    problems += damaged
    pods = {file: text for file, text in texts.items() if file not in no_pods}
    if unit_files:
        etcd = _etcd_of_unit(unit_files, pods, folder, problems)
    else:
        etcd = _etcd(pods, manifests, name, problems, is_whole=not damaged)
    said = folder / ABOUT
    about = about_host(located_yaml.read_text(said)) if said.is_file() else None
    return Facts(name, folder, texts, ca_pem, etcd, unit_files, about), problems


def _etcd_of_unit(
    unit_files: dict[str, str], texts: dict[str, str], folder: Path, problems: list[Problem]
) -> Etcd | None:
    pods = [f for f, text in texts.items() if is_etcd(text)]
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
    etcd, found = etcd_of_unit(unit_files, str(folder))
    problems += found
    return etcd


def _etcd(texts: dict[str, str], folder: Path, name: str, problems: list[Problem], is_whole: bool) -> Etcd | None:
    """`is_whole`: no file is missing among the texts, as one that is no pod and may be etcd's."""
    file, problem = the_etcd(texts, folder, name)
    problems += problem if is_whole else []
    if file is None:
        return None
    etcd, found = etcd_of(texts[file], str(folder / file))
    problems += found
    return etcd
