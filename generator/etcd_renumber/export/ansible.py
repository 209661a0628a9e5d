"""Export change folders for Ansible. The playbooks are copied unchanged; everything that differs is data."""

from __future__ import annotations

from collections import defaultdict
from collections.abc import Sequence
from pathlib import Path
from typing import Any

import yaml

from etcd_renumber.artifacts.bundle import pack_folder
from etcd_renumber.artifacts.files import CHANGE_JSON, SHA256SUMS, write_file
from etcd_renumber.artifacts.folder_writer import write_folder
from etcd_renumber.artifacts.integrity import RENDER_AGAIN, verify_checksums
from etcd_renumber.assets import template
from etcd_renumber.methods import METHODS
from etcd_renumber.methods.rolling import ROLLING
from etcd_renumber.methods.whole_cluster import CONFIRMING_PHASE, WHOLE_CLUSTER
from etcd_renumber.model.addresses import ssh_targets
from etcd_renumber.model.checksums import digest_of, sha256
from etcd_renumber.model.problem import Problem, Refused, refuse_os_errors
from etcd_renumber.planning.change_json import read_change, servers_in
from etcd_renumber.render.change_folder import format_checksums

INVENTORY = "inventory.yml"
TASKS = ("host", "phase", "timed", "address", "manual", "earlier_manual")
PLAYBOOKS = ("clusters.yml", "hosts.yml", *(f"tasks/{name}.yml" for name in TASKS))
# The inventory already uses these names for hosts and groups.
RESERVED_NAMES = ("all", "ungrouped", "localhost", "clusters", "nodes")
YAML_HEADER = "---\n# Written by `etcd-renumber export ansible`. Put your own settings in group_vars/ and host_vars/.\n"
# The number of clusters that one warning names.
MAX_NAMED_CLUSTERS = 10


class LiteralWords(list[str]):
    """Words from the user, which Ansible must neither evaluate as a template nor read as numbers or switches."""


class AnsibleDumper(yaml.SafeDumper):
    """A YAML dumper that indents lists, as ansible-lint requires."""

    def increase_indent(self, flow: bool = False, indentless: bool = False) -> None:
        """Indent a list even if it is the value of a key."""
        super().increase_indent(flow, False)


def _represent_words(dumper: yaml.SafeDumper, words: LiteralWords) -> yaml.Node:
    """Tag the list, not each word: ansible-core 2.19 reads `!unsafe "0110"` as a number despite its quotes."""
    items = [dumper.represent_scalar("tag:yaml.org,2002:str", word, style='"') for word in words]
    return yaml.SequenceNode("!unsafe" if words else "tag:yaml.org,2002:seq", items)


AnsibleDumper.add_representer(LiteralWords, _represent_words)


def export_fleet(folders: Sequence[Path], fleet: Path) -> list[Problem]:
    """Write the Ansible folder `fleet` with the clusters in this order, and return warnings.

    Raises Refused with every error before anything is written.
    """
    files = {name: template(f"ansible/{name}") for name in PLAYBOOKS}
    files[".ansible-lint"] = _to_yaml({"profile": "production", "exclude_paths": ["fetched/", "reports/"]})
    clusters: dict[str, Any] = {}
    nodes: dict[str, Any] = {}
    archives: dict[str, bytes] = {}
    problems: list[Problem] = []
    changes = []
    for folder in folders:
        try:
            change = _read_verified_change(folder, [*RESERVED_NAMES, *clusters])
            _refuse_cutover(change, folder)
            name = change["mapping"]["cluster"]
            with refuse_os_errors(folder):
                archives[name] = pack_folder(folder, name, without=("evidence",))
            with refuse_os_errors(folder, RENDER_AGAIN):
                nodes |= _node_inventory(change["mapping"], folder)
        except Refused as refused:
            problems += refused.problems
            continue
        digest = digest_of((folder / CHANGE_JSON).read_bytes())
        clusters[name] = {
            "digest": digest,
            "sha256": _folder_checksum(folder),
            "has_manual_steps": _has_manual_steps(change),
        }
        files[f"changes/{name}.yml"] = _to_yaml(_plan_variables(change, digest))
        problems += _check_no_other_plan_started(fleet, name, digest)
        changes.append(change)
    if problems:
        raise Refused(*problems)
    files[INVENTORY] = _to_yaml(_inventory(clusters, nodes))
    summary = write_folder(fleet, files | {SHA256SUMS: format_checksums(files)}, "")
    dropped = [Path(file).stem for file in summary.removed]
    for name, archive in archives.items():
        write_file(fleet / "changes" / f"{name}.tar.gz", archive)
    return _warnings(changes, dropped)


def _refuse_cutover(change: dict[str, Any], folder: Path) -> None:
    if change.get("nodes") and any(step["action"] == "replace" for step in change["order"]):
        fact = "this is a cut-over, and the playbooks cannot wait for a cluster that is shut down"
        raise Refused(Problem(fact, str(folder), hint="run it with its run.sh", code="cutover-not-exported"))


def _check_no_other_plan_started(fleet: Path, name: str, digest: str) -> list[Problem]:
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
    """Return the warnings about these changes, and about the clusters that only the previous export had."""
    without_command = []
    with_manual_steps = []
    by_identity = defaultdict(list)
    for change in changes:
        name = change["mapping"]["cluster"]
        old_addresses = frozenset(member["old"] for member in change["members"])
        by_identity[change.get("ca_fingerprint"), old_addresses].append(name)
        has_address_steps = any(step["kind"] == "address" for step in change["order"])
        if has_address_steps and not change["mapping"].get("address_command"):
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
    if not clusters:
        return []
    names = ", ".join(clusters[:MAX_NAMED_CLUSTERS])
    if len(clusters) > MAX_NAMED_CLUSTERS:
        names += f" and {len(clusters) - MAX_NAMED_CLUSTERS} more"
    return [Problem(f"{fact}: {names}", hint=hint, severity="warning", code=code)]


def _has_manual_steps(change: dict[str, Any]) -> bool:
    """Return whether the plan has manual steps. Folders of older releases have none, and no --confirm."""
    return any(step.get("manual") for step in change["order"])


def _read_verified_change(folder: Path, taken_names: list[str]) -> dict[str, Any]:
    """Return the change.json of an unaltered change folder. Raises Refused if its cluster name is already taken."""
    if problems := verify_checksums(folder):
        raise Refused(*problems)
    with refuse_os_errors(folder):
        change, problems = read_change((folder / CHANGE_JSON).read_text(encoding="utf-8"), str(folder / CHANGE_JSON))
    if change is None:
        raise Refused(*problems)
    name = change["mapping"]["cluster"]
    if name in taken_names:
        fact = f"the inventory already has a host or a group named {name}"
        hint = "give the cluster another name in its mapping, and render it again"
        raise Refused(Problem(fact, str(folder), "cluster", hint, code="inventory-name-taken"))
    return change


def _inventory(clusters: dict[str, Any], nodes: dict[str, Any]) -> dict[str, Any]:
    cluster_variables = {
        "cluster_count": len(clusters),
        "jump_host": "localhost",
        "ansible_host": "{{ jump_host }}",
        "ansible_connection": "{{ 'local' if jump_host == 'localhost' else 'ssh' }}",
    }
    return {
        "clusters": {"vars": cluster_variables, "hosts": clusters},
        "nodes": {"vars": {"ansible_connection": "ssh", "ansible_host_key_checking": True}, "hosts": nodes},
    }


def _node_inventory(mapping: dict[str, Any], folder: Path) -> dict[str, Any]:
    """Return the hosts of one cluster for hosts.yml, by their inventory name."""
    hosts = [(server, f"hosts/{server['name']}") for server in servers_in(mapping)]
    for key in ("workers", "apiservers"):
        hosts += [(host, key) for host in mapping.get(key, ())]
    return {
        f"{host['name']}@{mapping['cluster']}": _host_variables(host, subfolder, _folder_checksum(folder / subfolder))
        for host, subfolder in hosts
    }


def _host_variables(host: dict[str, Any], subfolder: str, checksum: str) -> dict[str, Any]:
    """Return a host's SSH address before and after the change, and its part of the change folder."""
    old = host.get("old") or host.get("address") or host["name"]
    new = host.get("new", old)
    targets = ssh_targets(host["ssh"], old, new, host.get("old_stays", False))
    user, _, first_address = targets[0].rpartition("@")
    addresses = [target.rpartition("@")[2] for target in targets]
    other_address = next((address for address in addresses if address != old), first_address)
    later_address = new if new in addresses else other_address

    variables = {"ansible_host": first_address}
    if user:
        variables["ansible_user"] = user
    if later_address == new and new != first_address:
        variables["host_key_of"] = first_address
    variables["later_host"] = later_address
    for side in ("old", "new"):
        if side in host:
            variables[f"{side}_address"] = host[side]
    variables["part"] = subfolder
    variables["sha256"] = checksum
    return variables


def _plan_variables(change: dict[str, Any], digest: str) -> dict[str, Any]:
    """Return the content of changes/CLUSTER.yml."""
    mapping = change["mapping"]
    return {
        "state_folder": f"/var/lib/etcd-renumber/{mapping['cluster']}/{mapping['change']}-{digest}",
        "needs_snapshot": not METHODS[mapping["method"]].same_cluster,
        "address_command": LiteralWords((mapping.get("address_command") or "").split()),
        "verify_before_remove": WHOLE_CLUSTER.last_change if change.get("nodes") else ROLLING.last_change,
        "lines": _step_variables(change["order"]),
    }


def _step_variables(order: list[dict[str, Any]]) -> list[dict[str, Any]]:
    """Return the steps. A phase that stops a rollback timer `starts_at` the step that has armed that timer."""
    arming_steps = {
        (step["host"], CONFIRMING_PHASE[step["phase"]]): step["line"]
        for step in order
        if step["phase"] in CONFIRMING_PHASE
    }
    steps = []
    for step in order:
        arming_step = arming_steps.get((step["host"], step["phase"]))
        if arming_step or step["phase"] in CONFIRMING_PHASE:
            kind = "timed"
        elif step.get("manual"):
            kind = "manual"
        else:
            kind = step["kind"]
        steps.append(
            {
                "number": step["line"],
                "starts_at": arming_step or step["line"],
                "host": step["host"],
                "kind": kind,
                "what": step["phase"] or step["action"],
            }
        )
    return steps


def _folder_checksum(folder: Path) -> str:
    return sha256((folder / SHA256SUMS).read_bytes())


def _to_yaml(data: dict[str, Any]) -> str:
    return YAML_HEADER + yaml.dump(data, Dumper=AnsibleDumper, sort_keys=False, width=150)
