"""An Ansible inventory, however it was written: which of its hosts are members, which variable is their address."""

from __future__ import annotations

from dataclasses import dataclass, field

from etcd_renumber.importers.cells import addresses, holds_address, is_address
from etcd_renumber.importers.choice import GROUP
from etcd_renumber.importers.clusters import is_cluster_title, of_one_cluster
from etcd_renumber.importers.columns import Grid
from etcd_renumber.importers.reading import Reading
from etcd_renumber.importers.slips import is_placeholder
from etcd_renumber.importers.titled import read_grid, read_roles
from etcd_renumber.importers.titles import meaning
from etcd_renumber.inputs import limits

HOST = "inventory_hostname"  # Ansible's own word for what a host is called in the inventory
NODE = "k8s_nodename"
MEMBERS = ("etcd",)
MASTERS = ("kube_control_plane", "kube-control-plane", "kube_master", "kube-master", "control_plane", "control-plane",
           "controlplane", "masters", "master", "kube_masters", "k8s_masters", "server")  # fmt: skip
WORKERS = ("kube_node", "kube-node", "workers", "worker", "nodes", "node", "kube_workers", "k8s_workers", "agent")


@dataclass(frozen=True)
class Inventory:
    """Hosts with their line and own variables; groups with their hosts, and with the groups in them."""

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

    def of(self, group: str) -> list[str]:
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


def take(inventory: Inventory, reading: Reading) -> None:
    """The members, by the variables that hold addresses; where they differ the user is asked."""
    limits.check_count(len(inventory.hosts), limits.ENTRIES, "hosts", reading.place)
    members = _members(inventory, reading)
    if not members:
        return
    workers = _workers(inventory, members)
    if len(selected := _of_one_cluster(inventory, members, reading)) < len(members):
        selected = _of_one_cluster(inventory, members + workers, reading)
        members, workers = ([host for host in hosts if host in selected] for hosts in (members, workers))
    ranges = [host for host in members if "[" in host]
    for host in ranges:
        fact = f"{host} is a host range, and ranges are not expanded"
        reading.refuse(
            fact,
            inventory.hosts[host][0],
            "write one line per host, or use the output of `ansible-inventory --list`",
            code="inventory-host-range",
        )
    if ranges:
        return
    said = {host: inventory.hosts[host][1] for host in members}
    named = {key for variables in said.values() for key in variables if meaning(key, False) == "name"} - {NODE}
    if "kube_master" in inventory.groups and all(map(is_address, members)) and not (named or reading.choice.titles):
        reading.note(
            f"the input was read as a kubeasz inventory, whose members are named etcd-ADDRESS. {NODE} is the Node "
            "name, not the member name"
        )
        said = {h: {"etcd_name": f"etcd-{h}", **{k: v for k, v in said[h].items() if k != NODE}} for h in members}
    values: dict[str, list[str]] = {}
    for variables in said.values():
        for key, value in variables.items():
            values.setdefault(key, []).append(value)
    chosen = set(reading.choice.titles.values())
    kept = [key for key in values if key in chosen or _is_told(key, values[key])]
    limits.check_count(len(kept), limits.TABLE_COLUMNS, "variables with names or addresses", reading.place)
    rows = tuple((inventory.hosts[host][0], (host, *(said[host].get(key, "") for key in kept))) for host in members)
    if not any(holds_address(cell) for _, cells in rows for cell in cells):
        reading.refuse(
            f"no host in this inventory has its own IP address: {', '.join(members[:5])}",
            rows[0][0],
            "add ansible_host or ip to each host. Group variables and group_vars/ are not read",
            code="inventory-without-addresses",
        )
        return
    columns = read_grid(Grid((HOST, *kept), rows, "variable"), reading)
    if columns is None:
        return
    variables = {side: (HOST, *kept)[columns[side]] for side in ("old", "new") if side in columns}
    for host in workers:
        line, own = inventory.hosts[host]
        own = {HOST: host, **own}
        cells = (own.get(NODE) or host, own.get(variables["old"], ""), own.get(variables.get("new", ""), ""))
        read_roles(((line, cells),), {"name": 0, "old": 1, "new": 2}, reading, "worker")


def _of_one_cluster(inventory: Inventory, hosts: list[str], reading: Reading) -> set[str]:
    """Return these hosts, or only those of the selected cluster if a variable such as `cluster` names several."""
    keys = dict.fromkeys(key for host in hosts for key in inventory.hosts[host][1])
    titles = [key for key in keys if is_cluster_title(key)]
    entries = ((host, *inventory.hosts[host]) for host in hosts)
    rows = tuple((line, (host, *(own.get(title, "") for title in titles))) for host, line, own in entries)
    return {cells[0] for _, cells in of_one_cluster((HOST, *titles), rows, reading)}


def _workers(inventory: Inventory, members: list[str]) -> list[str]:
    """Return the hosts of the workers' group. A mapping for external etcd has no workers."""
    known = set(members)
    if any(host not in known for group in MASTERS for host in inventory.of(group)):
        return []
    hosts = dict.fromkeys(host for group in WORKERS for host in inventory.of(group))
    return [host for host in hosts if host not in known and "[" not in host]


def _is_told(key: str, values: list[str]) -> bool:
    """A variable that can matter: each value an address, or the name of the member or the node."""
    values = [value for value in values if value]
    if any(addresses(value) and is_address(value) for value in values):
        # A damaged value is kept and reported. It must not hide the addresses of the other hosts.
        is_of_host = key == "ansible_host" or meaning(key, True) in ("old", "new", "address")
        return all(is_address(value) or (is_of_host and is_placeholder(value)) for value in values)
    return meaning(key, False) == "name" and not any(map(addresses, values))


def _members(inventory: Inventory, reading: Reading) -> list[str]:
    """The hosts of the group that the user names, else of `etcd`, else of the control plane, else of the only group."""
    every, asked = list(inventory.hosts), reading.choice.group
    reading.used.add(GROUP)
    full = [
        g for g in dict.fromkeys((*inventory.groups, *inventory.children)) if g in inventory.groups or inventory.of(g)
    ]
    if asked is not None:
        found = every if asked == "all" else inventory.of(asked)
        if not found:
            reading.refuse(
                f"{GROUP} {asked}: this group does not exist or has no hosts",
                hint=f"the groups are: {', '.join(full)}",
                code="inventory-group-unknown",
            )
        return found
    etcd = next((found for g in MEMBERS if (found := inventory.of(g))), [])
    masters = next((found for g in MASTERS if (found := inventory.of(g))), [])
    found = etcd or masters
    if etcd and masters and set(etcd) != set(masters):
        fact = f"the group etcd contains {', '.join(etcd)}, but the control plane group contains {', '.join(masters)}"
        reading.refuse(
            fact,
            hint="select the group of the etcd members with --group. With stacked etcd, both groups would contain the "
            "same hosts",
            code="inventory-groups-differ",
        )
        return []
    if not found and len({frozenset(inventory.of(g)) for g in full} - {frozenset(every)}) > 1:
        fact = f"none of these groups is named like an etcd or control plane group: {', '.join(full)}"
        reading.refuse(fact, hint="select the group of the etcd members with --group", code="inventory-group-ambiguous")
        return []
    taken = {*found, *_workers(inventory, found)}
    if not found and every:
        reading.note(
            "all hosts in the inventory were included. Remove hosts that are not etcd members from mapping.yaml"
        )
    elif left := [host for host in every if host not in taken]:
        reading.note(
            f"skipped because they are not in the members' group: {', '.join(left)}. Use --group to select "
            "another group"
        )
    return found or every
