"""Export change folders for Ansible. The playbooks are copied unchanged; everything that differs is data."""

from __future__ import annotations

from collections import defaultdict
from collections.abc import Sequence
from pathlib import Path
from typing import Any

import yaml

from etcd_renumber.artifacts.bundle import packed
from etcd_renumber.artifacts.review import CHANGE, listed, must_be_a_change_folder
from etcd_renumber.artifacts.write import SUMS, put, write
from etcd_renumber.assets import template
from etcd_renumber.methods import METHODS
from etcd_renumber.methods.whole_cluster import CONFIRMING_PHASE, WHOLE_CLUSTER
from etcd_renumber.model.addresses import ssh_targets
from etcd_renumber.model.checksums import digest_of, sha256
from etcd_renumber.model.problem import Problem, Refused, refusing
from etcd_renumber.planning.change_json import read_change
from etcd_renumber.render.change_folder import sums

INVENTORY = "inventory.yml"
TASKS = ("host", "phase", "timed", "address", "manual", "earlier_manual")
PLAYBOOKS = ("clusters.yml", "hosts.yml", *(f"tasks/{name}.yml" for name in TASKS))
RESERVED_NAMES = ("all", "ungrouped", "localhost", "clusters", "nodes")  # of hosts and groups in the inventory
HEAD = "---\n# Written by `etcd-renumber export ansible`. Put your own settings in group_vars/ and host_vars/.\n"


class Words(list[str]):
    """Words from the user, which Ansible must neither evaluate as a template nor read as numbers or switches."""


class Dumper(yaml.SafeDumper):
    """A YAML dumper that indents lists, as ansible-lint requires."""

    def increase_indent(self, flow: bool = False, indentless: bool = False) -> None:
        """Indent a list even if it is the value of a key."""
        super().increase_indent(flow, False)


def _represent_words(dumper: yaml.SafeDumper, words: Words) -> yaml.Node:
    """Tag the list, not each word: ansible-core 2.19 reads `!unsafe "0110"` as a number despite its quotes."""
    items = [dumper.represent_scalar("tag:yaml.org,2002:str", word, style='"') for word in words]
    return yaml.SequenceNode("!unsafe" if words else "tag:yaml.org,2002:seq", items)


Dumper.add_representer(Words, _represent_words)


def export(folders: Sequence[Path], fleet: Path) -> list[Problem]:
    """Write the fleet with the clusters in this order, and return warnings.

    Raise Refused with every error before anything is written.
    """
    files = {name: template(f"ansible/{name}") for name in PLAYBOOKS}
    files[".ansible-lint"] = _yaml({"profile": "production", "exclude_paths": ["fetched/", "reports/"]})
    clusters: dict[str, Any] = {}
    nodes: dict[str, Any] = {}
    archives: dict[str, bytes] = {}
    problems: list[Problem] = []
    changes = []
    for folder in folders:
        try:
            change = _read(folder, [*RESERVED_NAMES, *clusters])
            name = change["mapping"]["cluster"]
            with refusing(folder):
                archives[name] = packed(folder, name, without=("evidence",))
        except Refused as refused:
            problems += refused.problems
            continue
        clusters[name] = {
            "digest": digest_of((folder / CHANGE).read_bytes()),
            "sha256": _checksum(folder),
            "has_manual_steps": _has_manual_steps(change),
        }
        nodes |= _nodes(change["mapping"], folder)
        files[f"changes/{name}.yml"] = _yaml(_order(change, clusters[name]["digest"]))
        problems += _other_started_plans(fleet, name, clusters[name]["digest"])
        changes.append(change)
    if problems:
        raise Refused(*problems)
    files[INVENTORY] = _yaml(_inventory(clusters, nodes))
    dropped = [Path(file).stem for file in write(fleet, files | {SUMS: sums(files)}, "").removed]
    for name, archive in archives.items():
        put(fleet / "changes" / f"{name}.tar.gz", archive)
    return _warnings(changes, dropped)


def _other_started_plans(fleet: Path, name: str, digest: str) -> list[Problem]:
    """Refuse to replace the archive of a started change, which is needed to continue it or to roll it back."""
    hint = (
        f"continue or roll back with changes/{name}.tar.gz. "
        "If that plan changed nothing or was rolled back, move this folder away"
    )
    return [
        Problem(
            f"{name} was started with plan {path.name}, but this export has plan {digest}",
            str(path),
            hint=hint,
            code="other-plan-started",
        )
        for path in (fleet / "fetched" / name).glob("*")
        if path.is_dir() and path.name != digest
    ]


def _warnings(changes: list[dict[str, Any]], dropped: list[str]) -> list[Problem]:
    without_command, with_manual_steps, by_identity = [], [], defaultdict(list)
    for change in changes:
        name = change["mapping"]["cluster"]
        by_identity[change.get("ca_fingerprint"), frozenset(m["old"] for m in change["members"])].append(name)
        if not change["mapping"].get("address_command") and any(n["kind"] == "address" for n in change["order"]):
            without_command.append(name)
        if _has_manual_steps(change):
            with_manual_steps.append(name)
    duplicates = [name for names in by_identity.values() if len(names) > 1 for name in names]
    return [
        *_warning(
            without_command,
            "the mapping has no address_command for these clusters",
            hint="add that key; otherwise clusters.yml waits silently until you change each address by hand",
            code="no-address-command",
        ),
        *_warning(
            with_manual_steps,
            "clusters.yml waits silently at the manual steps of these clusters",
            hint="watch for `NOW:` on the jump host: tail -F ~/etcd-renumber/*/progress.log",
            code="manual-steps-in-fleet",
        ),
        *_warning(
            duplicates,
            "these clusters have the same CA and the same old addresses",
            hint="if a cluster was renamed, remove its former folder and export again",
            code="same-cluster-twice",
        ),
        *_warning(
            dropped,
            "these clusters are no longer in the inventory or the report",
            hint="name all clusters in every export, and select among them with --limit",
            code="cluster-dropped",
        ),
    ]


def _warning(clusters: list[str], fact: str, hint: str, code: str) -> list[Problem]:
    """Return one warning that names these clusters, or none if there are no clusters."""
    names = ", ".join(clusters[:10]) + (f" and {len(clusters) - 10} more" if len(clusters) > 10 else "")
    return [Problem(f"{fact}: {names}", hint=hint, severity="warning", code=code)] if clusters else []


def _has_manual_steps(change: dict[str, Any]) -> bool:
    """Return whether the plan has manual steps. Folders of older releases have none, and no --confirm."""
    return any(step.get("manual") for step in change["order"])


def _read(folder: Path, taken: list[str]) -> dict[str, Any]:
    must_be_a_change_folder(folder)
    if problems := listed(folder):
        raise Refused(*problems)
    with refusing(folder):
        change, problems = read_change((folder / CHANGE).read_text(encoding="utf-8"), str(folder / CHANGE))
    if change is None:
        raise Refused(*problems)
    if (name := change["mapping"]["cluster"]) in taken:
        fact = f"the inventory already has a host or a group named {name}"
        hint = "give the cluster another name in its mapping, and render it again"
        raise Refused(Problem(fact, str(folder), "cluster", hint, code="inventory-name-taken"))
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
    """Return the inventory for hosts.yml: each host's ssh address before and after the change, and its folder."""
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
            **({"host_key_of": first} if later == new != first else {}),
            "later_host": later,
            **{f"{side}_address": host[side] for side in ("old", "new") if side in host},
            "part": part,
            "sha256": _checksum(folder / part),
        }
    return found


def _order(change: dict[str, Any], digest: str) -> dict[str, Any]:
    mapping = change["mapping"]
    return {
        "state_folder": f"/var/lib/etcd-renumber/{mapping['cluster']}/{mapping['change']}-{digest}",
        "needs_snapshot": not METHODS[mapping["method"]].same_cluster,
        "address_command": Words((mapping.get("address_command") or "").split()),
        "verify_before_remove": WHOLE_CLUSTER.last_change if change.get("nodes") else "move",
        "lines": _lines(change["order"]),
    }


def _lines(order: list[dict[str, Any]]) -> list[dict[str, Any]]:
    """Return the steps. A phase that stops a rollback timer `starts_at` the step that has armed that timer."""
    arming_steps = {
        (step["host"], CONFIRMING_PHASE[step["phase"]]): step["line"]
        for step in order
        if step["phase"] in CONFIRMING_PHASE
    }
    lines = []
    for step in order:
        arming_step = arming_steps.get((step["host"], step["phase"]))
        kind = "manual" if step.get("manual") else step["kind"]
        lines.append(
            {
                "number": step["line"],
                "starts_at": arming_step or step["line"],
                "host": step["host"],
                "kind": "timed" if arming_step or step["phase"] in CONFIRMING_PHASE else kind,
                "what": step["phase"] or step["action"],
            }
        )
    return lines


def _checksum(folder: Path) -> str:
    return sha256((folder / SUMS).read_bytes())


def _yaml(data: dict[str, Any]) -> str:
    return HEAD + yaml.dump(data, Dumper=Dumper, sort_keys=False, width=150)
