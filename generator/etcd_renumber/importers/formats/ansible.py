"""Reads Ansible inventories: INI, YAML, and the output of `ansible-inventory --list`."""

from __future__ import annotations

import re
import shlex
from collections.abc import Callable
from dataclasses import dataclass, field
from typing import Any

from etcd_renumber.importers.options import GROUP_OPTION
from etcd_renumber.importers.results import Line, TableBuilder
from etcd_renumber.importers.tables.cells import addresses_of, has_address, is_address
from etcd_renumber.importers.tables.clusters import is_cluster_title, select_cluster_rows
from etcd_renumber.importers.tables.columns import Grid
from etcd_renumber.importers.tables.rows import read_grid, read_rows
from etcd_renumber.importers.tables.titles import meaning_of
from etcd_renumber.importers.tables.typos import is_placeholder
from etcd_renumber.importers.tables.values import mapping_of, texts_of
from etcd_renumber.inputs import limits

SECTION = re.compile(r"\s*\[([A-Za-z0-9_.-]+)(?::(children|vars|hosts))?\]\s*(?:[#;].*)?")
VARIABLE = re.compile(r"\s*\S+\s+(?:\S+=\S*\s+)*ansible_(?:ssh_)?host=\S")
# Ansible's variable for the name of a host in the inventory.
HOST_VARIABLE = "inventory_hostname"
NODE_VARIABLE = "k8s_nodename"
CONTROL_PLANE_GROUPS = (
    "kube_control_plane",
    "kube-control-plane",
    "kube_master",
    "kube-master",
    "control_plane",
    "control-plane",
    "controlplane",
    "masters",
    "master",
    "kube_masters",
    "k8s_masters",
    "server",
)
WORKER_GROUPS = ("kube_node", "kube-node", "workers", "worker", "nodes", "node", "kube_workers", "k8s_workers", "agent")


def read(lines: list[Line], builder: TableBuilder) -> bool:
    """Read the lines, and return true, if they are an INI inventory.

    As in Ansible, lines are split like shell words.
    """
    if not any(SECTION.fullmatch(line.text) or VARIABLE.match(line.text) for line in lines):
        return False
    inventory = Inventory(builder.place)
    group = "ungrouped"
    kind = "hosts"
    for line in lines:
        if match := SECTION.fullmatch(line.text):
            group, kind = match[1], match[2] or "hosts"
            continue
        if line.text.lstrip().startswith(";"):
            continue
        try:
            host, *pairs = shlex.split(line.text, comments=True) or [""]
        except ValueError as error:
            builder.refuse(
                f"cannot parse {line.text.strip()[:100]}: {error}",
                line.number,
                "close the quote",
                code="inventory-line-unparsable",
            )
            continue
        if host and kind == "children":
            inventory.children.setdefault(group, []).append(host)
        elif host and kind == "hosts":
            inventory.add(group, host, line.number, dict(p.partition("=")[::2] for p in pairs if "=" in p))
    if inventory.hosts:
        _read_inventory(inventory, builder)
    elif not builder.problems:
        builder.refuse(
            "this Ansible inventory has no hosts",
            hint="use the inventory file that lists the hosts",
            code="inventory-empty",
        )
    return True


def read_document(data: Any, line_of: Callable[[str], int], builder: TableBuilder) -> bool:
    """Read a document, and return true, if it is an inventory: YAML with `hosts`, or JSON with `_meta`."""
    if not isinstance(data, dict):
        return False
    inventory = Inventory(builder.place)
    if hostvars := mapping_of(mapping_of(data.get("_meta")).get("hostvars")):
        for host, variables in hostvars.items():
            inventory.add("all", str(host), 0, _scalar_variables(variables))
        for group, content in data.items():
            if isinstance(content, dict) and group != "_meta":
                for host in texts_of(content.get("hosts")):
                    inventory.add(group, host, 0, {})
                inventory.children[group] = list(texts_of(content.get("children")))
    else:
        for group, content in data.items():
            _add_group(str(group), content, str(group), inventory, line_of)
    if not inventory.hosts:
        return False
    _read_inventory(inventory, builder)
    return True


def _add_group(name: str, content: Any, key: str, inventory: Inventory, line_of: Callable[[str], int]) -> None:
    """Add a group of a YAML inventory, and the groups in it."""
    if not isinstance(content, dict):
        return
    for host, variables in mapping_of(content.get("hosts")).items():
        inventory.add(name, str(host), line_of(f"{key}.hosts.{host}:key"), _scalar_variables(variables))
    for child, below in mapping_of(content.get("children")).items():
        inventory.children.setdefault(name, []).append(str(child))
        _add_group(str(child), below, f"{key}.children.{child}", inventory, line_of)


def _scalar_variables(variables: Any) -> dict[str, str]:
    """Return the variables with a scalar value. Lists and mappings do not contain the host's own address."""
    return {str(key): str(value) for key, value in mapping_of(variables).items() if isinstance(value, str | int)}


@dataclass(frozen=True)
class Inventory:
    """A parsed inventory.

    `hosts` has the line and the own variables of each host. `groups` has the hosts of each group, and `children` has
    its subgroups.
    """

    place: str
    hosts: dict[str, tuple[int, dict[str, str]]] = field(default_factory=dict)
    groups: dict[str, list[str]] = field(default_factory=dict)
    children: dict[str, list[str]] = field(default_factory=dict)

    def add(self, group: str, host: str, line: int, variables: dict[str, str]) -> None:
        """Add a host to a group. It keeps the variables that it has elsewhere."""
        first, known = self.hosts.get(host, (line, {}))
        self.hosts[host] = (first if known or not variables else line, known)
        known.update(variables)
        self.groups.setdefault(group, []).append(host)

    def hosts_in(self, group: str) -> list[str]:
        """Return the hosts of a group and of all groups in it, each once. Raises Refused for too deep a nesting."""
        hosts: list[str] = []
        seen: set[str] = set()
        todo = [(group, 1)]
        while todo:
            name, depth = todo.pop()
            if name in seen:
                continue
            if depth > limits.DEPTH:
                raise limits.too_deep(self.place)
            seen.add(name)
            hosts += self.groups.get(name, [])
            todo += [(child, depth + 1) for child in reversed(self.children.get(name, []))]
        return list(dict.fromkeys(hosts))


def _read_inventory(inventory: Inventory, builder: TableBuilder) -> None:
    """Read the members and the workers. If it is unclear which variable has their address, report that."""
    limits.check_count(len(inventory.hosts), limits.ENTRIES, "hosts", builder.place)
    members = _select_members(inventory, builder)
    if not members:
        return
    workers = _select_workers(inventory, members)
    if len(selected := _select_cluster_hosts(inventory, members, builder)) < len(members):
        selected = _select_cluster_hosts(inventory, members + workers, builder)
        members = [host for host in members if host in selected]
        workers = [host for host in workers if host in selected]
    ranges = [host for host in members if "[" in host]
    for host in ranges:
        fact = f"{host} is a host range, and ranges are not expanded"
        builder.refuse(
            fact,
            inventory.hosts[host][0],
            "write one line per host, or use the output of `ansible-inventory --list`",
            code="inventory-host-range",
        )
    if ranges:
        return
    variables_by_host = {host: inventory.hosts[host][1] for host in members}
    name_variables = {
        key for variables in variables_by_host.values() for key in variables if meaning_of(key, False) == "name"
    } - {NODE_VARIABLE}
    if (
        "kube_master" in inventory.groups
        and all(map(is_address, members))
        and not (name_variables or builder.options.titles)
    ):
        builder.note(
            f"the input was read as a kubeasz inventory, whose members are named etcd-ADDRESS. "
            f"{NODE_VARIABLE} is the Node name, not the member name"
        )
        for host in members:
            variables_by_host[host] = {"etcd_name": f"etcd-{host}", **variables_by_host[host]}
            variables_by_host[host].pop(NODE_VARIABLE, None)
    values: dict[str, list[str]] = {}
    for variables in variables_by_host.values():
        for key, value in variables.items():
            values.setdefault(key, []).append(value)
    chosen = set(builder.options.titles.values())
    kept = [key for key in values if key in chosen or _is_relevant(key, values[key])]
    limits.check_count(len(kept), limits.TABLE_COLUMNS, "variables with names or addresses", builder.place)
    rows = tuple(
        (inventory.hosts[host][0], (host, *(variables_by_host[host].get(key, "") for key in kept))) for host in members
    )
    if not any(has_address(cell) for _, cells in rows for cell in cells):
        builder.refuse(
            f"no host in this inventory has its own IP address: {', '.join(members[:5])}",
            rows[0][0],
            "add ansible_host or ip to each host. Group variables and group_vars/ are not read",
            code="inventory-without-addresses",
        )
        return
    columns = read_grid(Grid((HOST_VARIABLE, *kept), rows, "variable"), builder)
    if columns is None:
        return
    variables = {side: (HOST_VARIABLE, *kept)[columns[side]] for side in ("old", "new") if side in columns}
    for host in workers:
        line, own = inventory.hosts[host]
        own = {HOST_VARIABLE: host, **own}
        cells = (own.get(NODE_VARIABLE) or host, own.get(variables["old"], ""), own.get(variables.get("new", ""), ""))
        read_rows(((line, cells),), {"name": 0, "old": 1, "new": 2}, builder, "worker")


def _select_cluster_hosts(inventory: Inventory, hosts: list[str], builder: TableBuilder) -> set[str]:
    """Return these hosts, or only those of the selected cluster if a variable such as `cluster` names several."""
    keys = dict.fromkeys(key for host in hosts for key in inventory.hosts[host][1])
    titles = [key for key in keys if is_cluster_title(key)]
    entries = ((host, *inventory.hosts[host]) for host in hosts)
    rows = tuple((line, (host, *(own.get(title, "") for title in titles))) for host, line, own in entries)
    return {cells[0] for _, cells in select_cluster_rows((HOST_VARIABLE, *titles), rows, builder)}


def _select_workers(inventory: Inventory, members: list[str]) -> list[str]:
    """Return the hosts of the workers' group. A mapping for external etcd has no workers."""
    known = set(members)
    if any(host not in known for group in CONTROL_PLANE_GROUPS for host in inventory.hosts_in(group)):
        return []
    hosts = dict.fromkeys(host for group in WORKER_GROUPS for host in inventory.hosts_in(group))
    return [host for host in hosts if host not in known and "[" not in host]


def _is_relevant(key: str, values: list[str]) -> bool:
    """Return whether a variable contains addresses, or the name of the member or the node."""
    values = [value for value in values if value]
    if any(addresses_of(value) and is_address(value) for value in values):
        # A damaged value is kept and reported. It must not hide the addresses of the other hosts.
        is_of_host = key == "ansible_host" or meaning_of(key, True) in ("old", "new", "address")
        return all(is_address(value) or (is_of_host and is_placeholder(value)) for value in values)
    return meaning_of(key, False) == "name" and not any(map(addresses_of, values))


def _select_members(inventory: Inventory, builder: TableBuilder) -> list[str]:
    """Return the hosts of the group that --group selects.

    The default is `etcd`, then the control plane group, and then the only group.
    """
    all_hosts = list(inventory.hosts)
    selected_group = builder.options.group
    builder.used_options.add(GROUP_OPTION)
    groups = [
        group
        for group in dict.fromkeys((*inventory.groups, *inventory.children))
        if group in inventory.groups or inventory.hosts_in(group)
    ]
    if selected_group is not None:
        members = all_hosts if selected_group == "all" else inventory.hosts_in(selected_group)
        if not members:
            builder.refuse(
                f"{GROUP_OPTION} {selected_group}: this group does not exist or has no hosts",
                hint=f"the groups are: {', '.join(groups)}",
                code="inventory-group-unknown",
            )
        return members
    etcd = inventory.hosts_in("etcd")
    masters: list[str] = next(filter(None, map(inventory.hosts_in, CONTROL_PLANE_GROUPS)), [])
    members = etcd or masters
    if etcd and masters and set(etcd) != set(masters):
        fact = f"the group etcd contains {', '.join(etcd)}, but the control plane group contains {', '.join(masters)}"
        builder.refuse(
            fact,
            hint="select the group of the etcd members with --group. With stacked etcd, both groups would contain the "
            "same hosts",
            code="inventory-groups-differ",
        )
        return []
    if not members and len({frozenset(inventory.hosts_in(group)) for group in groups} - {frozenset(all_hosts)}) > 1:
        fact = f"none of these groups is named like an etcd or control plane group: {', '.join(groups)}"
        builder.refuse(fact, hint="select the group of the etcd members with --group", code="inventory-group-ambiguous")
        return []
    included = {*members, *_select_workers(inventory, members)}
    if not members and all_hosts:
        builder.note(
            "all hosts in the inventory were included. Remove hosts that are not etcd members from mapping.yaml"
        )
    elif skipped := [host for host in all_hosts if host not in included]:
        builder.note(
            f"skipped because they are not in the members' group: {', '.join(skipped)}. Use --group to select "
            "another group"
        )
    return members or all_hosts
