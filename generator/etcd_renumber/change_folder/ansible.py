"""Change folders as a fleet for Ansible: the playbooks of templates/ansible/ as they are, and all that differs as data."""

from __future__ import annotations

from collections import defaultdict
from collections.abc import Sequence
from pathlib import Path
from typing import Any

import yaml

from etcd_renumber.change_folder.bundle import packed
from etcd_renumber.change_folder.rendering.render import sums
from etcd_renumber.change_folder.review import CHANGE, listed, must_be_a_change_folder
from etcd_renumber.change_folder.write import SUMS, put, sha256, write
from etcd_renumber.methods import METHODS
from etcd_renumber.model.addresses import ssh_targets
from etcd_renumber.model.assets import template
from etcd_renumber.model.change import Problem
from etcd_renumber.model.errors import Refused, refusing
from etcd_renumber.planning.change_json import read_change

INVENTORY = "inventory.yml"
PLAYBOOKS = ("clusters.yml", "hosts.yml", "tasks/host.yml", "tasks/phase.yml", "tasks/address.yml")
TAKEN = ("all", "ungrouped", "localhost", "clusters", "nodes")  # Ansible means something else by these
HEAD = "---\n# Written by `etcd-renumber export ansible`. Settings of yours belong into group_vars/ and host_vars/.\n"


class Text(str):
    """A user's words, which Ansible must not take for a template."""


class Dumper(yaml.SafeDumper):
    """Lists are indented, as ansible-lint wants them."""

    def increase_indent(self, flow: bool = False, indentless: bool = False) -> None:
        """Also below a key."""
        super().increase_indent(flow, False)


Dumper.add_representer(Text, lambda dumper, text: dumper.represent_scalar("!unsafe", str(text)))


def export(folders: Sequence[Path], fleet: Path) -> list[Problem]:
    """Write the fleet, its clusters in this order; warnings. Raises Refused with all that is wrong, before anything is written."""
    files = {name: template(f"ansible/{name}") for name in PLAYBOOKS}
    files[".ansible-lint"] = _yaml({"profile": "production", "exclude_paths": ["fetched/", "reports/"]})
    clusters: dict[str, Any] = {}
    nodes: dict[str, Any] = {}
    archives: dict[str, bytes] = {}
    problems: list[Problem] = []
    changes = []
    for folder in folders:
        try:
            change = _read(folder, [*TAKEN, *clusters])
            name = change["mapping"]["cluster"]
            with refusing(folder):
                archives[name] = packed(folder, name, without=("evidence",))
        except Refused as refused:
            problems += refused.problems
            continue
        clusters[name] = {"digest": sha256((folder / CHANGE).read_bytes())[:12], "sha256": _sum(folder)}
        nodes |= _nodes(change["mapping"], folder)
        files[f"changes/{name}.yml"] = _yaml(_order(change, clusters[name]["digest"]))
        problems += _begun(fleet, name, clusters[name]["digest"])
        changes.append(change)
    if problems:
        raise Refused(*problems)
    files[INVENTORY] = _yaml(_inventory(clusters, nodes))
    dropped = [Path(file).stem for file in write(fleet, files | {SUMS: sums(files)}, "").removed]
    for name, archive in archives.items():
        put(fleet / "changes" / f"{name}.tar.gz", archive)
    return _warnings(changes, dropped)


def _begun(fleet: Path, name: str, digest: str) -> list[Problem]:
    """Its archive is what a cluster that has stopped half-way goes on with, or back."""
    hint = (
        f"go on, or go back, with changes/{name}.tar.gz. If it has changed nothing, or is undone: move this folder away"
    )
    others = [path for path in (fleet / "fetched" / name).glob("*") if path.is_dir() and path.name != digest]
    return [
        Problem(f"{name} was started with plan {p.name}, and this one is {digest}", str(p), hint=hint) for p in others
    ]


def _warnings(changes: list[dict[str, Any]], dropped: list[str]) -> list[Problem]:
    by_hand, by_hosts = [], defaultdict(list)
    for change in changes:
        name = change["mapping"]["cluster"]
        by_hosts[change.get("ca_fingerprint"), frozenset(m["old"] for m in change["members"])].append(name)
        if not change["mapping"].get("address_command") and any(n["kind"] == "address" for n in change["order"]):
            by_hand.append(name)
    twins = [name for names in by_hosts.values() if len(names) > 1 for name in names]
    found = (
        (
            by_hand,
            f"no address_command in {len(by_hand)} of the mappings",
            "clusters.yml waits unseen for a person: add that key",
        ),
        (
            twins,
            "the same CA and old addresses in several clusters",
            "if one was renamed, remove its former folder; export again",
        ),
        (
            dropped,
            "no longer in the inventory and the report",
            "an export names all clusters; choose among them with --limit",
        ),
    )
    return [
        Problem(f"{fact}: {', '.join(names[:10])}{', ...' * (len(names) > 10)}", hint=hint, severity="warning")
        for names, fact, hint in found
        if names
    ]


def _read(folder: Path, taken: list[str]) -> dict[str, Any]:
    must_be_a_change_folder(folder)
    if problems := listed(folder):
        raise Refused(*problems)
    with refusing(folder):
        change, problems = read_change((folder / CHANGE).read_text(encoding="utf-8"), str(folder / CHANGE))
    if change is None:
        raise Refused(*problems)
    if (name := change["mapping"]["cluster"]) in taken:
        hint = "give the cluster another name in its mapping, and render it again"
        raise Refused(
            Problem(f"the inventory has a host or a group called {name} already", str(folder), "cluster", hint)
        )
    return change


def _inventory(clusters: dict[str, Any], nodes: dict[str, Any]) -> dict[str, Any]:
    of_clusters = {
        "cluster_count": len(clusters),
        "jump_host": "localhost",
        "ansible_host": "{{ jump_host }}",
        "ansible_connection": "{{ 'local' if jump_host == 'localhost' else 'ssh' }}",
    }
    return {
        "clusters": {"vars": of_clusters, "hosts": clusters},
        "nodes": {"vars": {"ansible_connection": "ssh", "ansible_host_key_checking": True}, "hosts": nodes},
    }


def _nodes(mapping: dict[str, Any], folder: Path) -> dict[str, Any]:
    """For hosts.yml: where ssh finds each host before and after, and its part of the folder."""
    hosts = [(m, f"hosts/{m['name']}") for m in mapping["members"]]
    hosts += [(host, key) for key in ("workers", "apiservers") for host in mapping.get(key, ())]
    found = {}
    for host, part in hosts:
        old = host.get("old") or host.get("address") or host["name"]
        new = host.get("new", old)
        targets = ssh_targets(host["ssh"], old, new, host.get("old_stays", False))
        user, _, first = targets[0].rpartition("@")
        others = [target.rpartition("@")[2] for target in targets]
        later = new if new in others else next((other for other in others if other != old), first)
        found[f"{host['name']}@{mapping['cluster']}"] = {
            "ansible_host": first,
            **({"ansible_user": user} if user else {}),
            "ansible_ssh_common_args": "-o ServerAliveInterval=5"
            + f" -o HostKeyAlias={first}" * (later == new != first),
            "later_host": later,
            **{f"{side}_address": host[side] for side in ("old", "new") if side in host},
            "part": part,
            "sha256": _sum(folder / part),
        }
    return found


def _order(change: dict[str, Any], digest: str) -> dict[str, Any]:
    mapping = change["mapping"]
    return {
        "state_folder": f"/var/lib/etcd-renumber/{mapping['cluster']}/{mapping['change']}-{digest}",
        "needs_snapshot": not METHODS[mapping["method"]].same_cluster,
        "address_command": [Text(word) for word in (mapping.get("address_command") or "").split()],
        "lines": [
            {"number": n["line"], "host": n["host"], "kind": n["kind"], "what": n["phase"] or n["action"]}
            for n in change["order"]
        ],
    }


def _sum(folder: Path) -> str:
    return sha256((folder / SUMS).read_bytes())


def _yaml(data: dict[str, Any]) -> str:
    return HEAD + yaml.dump(data, Dumper=Dumper, sort_keys=False, width=150)
