"""Reads the output of `kubectl get nodes`. INTERNAL-IP is the old address, and EXTERNAL-IP is ignored."""

from __future__ import annotations

import re
from typing import Any

from etcd_renumber.importers.results import Line, Row, TableBuilder
from etcd_renumber.importers.tables.cells import addresses_of, is_name, is_node_name
from etcd_renumber.importers.tables.roles import refuse_only_workers
from etcd_renumber.importers.tables.values import mapping_of, mappings_of
from etcd_renumber.model.addresses import addresses_in

# The line, the name, the roles if they are known, and the INTERNAL-IP.
NodeRow = tuple[int, str, set[str] | None, str]
MEMBER_ROLES = {"control-plane", "controlplane", "master", "etcd"}
# A row of `kubectl get nodes -o wide --no-headers`.
WIDE_ROW = re.compile(r"\s*\S+\s+(Not)?Ready\S*\s+\S+\s+\S+\s+v\d+\.\d+\S*\s+\S")
WIDE_HINT = "use the output of `kubectl get nodes -o wide`, including the header line"


def read(lines: list[Line], builder: TableBuilder) -> bool:
    """Read the lines, and return true, if they are kubectl's table, with or without its header."""
    header_index = next((n for n, line in enumerate(lines) if _is_header(line.text.split())), None)
    if header_index is None and not (lines and all(WIDE_ROW.match(line.text) for line in lines)):
        return False
    titles = (
        lines[header_index].text.split()
        if header_index is not None
        else ["NAME", "STATUS", "ROLES", "AGE", "VERSION", "INTERNAL-IP"]
    )
    if "INTERNAL-IP" not in titles:
        builder.refuse(
            "this output of `kubectl get nodes` has no INTERNAL-IP column",
            lines[header_index or 0].number,
            WIDE_HINT,
            code="nodes-without-addresses",
        )
        return True
    nodes: list[NodeRow] = []
    external: list[str] = []
    for n, line in enumerate(lines):
        if header_index is not None and n <= header_index:
            if n < header_index:
                builder.skip(line)
            continue
        cells = dict(zip(titles, line.text.split(), strict=False))
        if not cells or (not addresses_of(line.text) and len(cells) < 3):
            if cells:
                builder.skip(line)
            continue
        roles = set(cells["ROLES"].split(",")) if "ROLES" in cells else None
        builder.table_lines.add(line.number)
        nodes.append((line.number, cells["NAME"], roles, cells.get("INTERNAL-IP", "")))
        external += [f"{address} of {cells['NAME']}" for address in addresses_of(cells.get("EXTERNAL-IP", ""))]
    if external:
        builder.note(f"EXTERNAL-IP was ignored because it is not a new address for etcd: {', '.join(external)}")
    _add_nodes(nodes, builder)
    return True


def read_nodes(nodes: list[dict[str, Any]], builder: TableBuilder) -> None:
    """Read the Nodes of `kubectl get nodes -o json` or `-o yaml`."""
    parsed: list[NodeRow] = []
    with_several_ips = []
    for node in nodes:
        meta = mapping_of(node.get("metadata"))
        status = mapping_of(node.get("status"))
        labels = mapping_of(meta.get("labels"))
        roles = {key.partition("/")[2] for key in map(str, labels) if key.startswith("node-role.kubernetes.io/")}
        internal_ips = [
            str(entry.get("address", ""))
            for entry in mappings_of(status.get("addresses"))
            if entry.get("type") == "InternalIP"
        ]
        parsed.append((0, str(meta.get("name", "")), roles, internal_ips[0] if internal_ips else ""))
        if len(internal_ips) > 1:
            with_several_ips.append(f"{meta.get('name')} ({', '.join(internal_ips)})")
    if with_several_ips:
        builder.note(
            f"these nodes have several internal addresses, and the first was used: {', '.join(with_several_ips)}"
        )
    _add_nodes(parsed, builder)


def _is_header(words: list[str]) -> bool:
    return words[:1] == ["NAME"] and ("INTERNAL-IP" in words or {"STATUS", "AGE", "VERSION"} <= set(words))


def _add_nodes(nodes: list[NodeRow], builder: TableBuilder) -> None:
    workers = {name for _, name, roles, _ in nodes if roles is not None and not roles & MEMBER_ROLES}
    for line, name, roles, internal_ip in nodes:
        address = [a for a, _ in addresses_in(internal_ip)]
        if name in workers and roles is not None:
            if address and is_node_name(name):
                builder.add_row(line, Row(name, address[0], None), "worker")
            else:
                builder.note(f"the worker {name} was skipped because it has no INTERNAL-IP or no valid name")
        elif not address:
            builder.refuse(
                f"{name} has no valid INTERNAL-IP: {internal_ip or 'the value is empty'}",
                line,
                "add its address, or " + WIDE_HINT,
                code="node-address-missing",
            )
        elif not is_name(name):
            builder.refuse(
                f"{name} is not a valid member name",
                line,
                "use the value of `etcd --name` on that host",
                code="invalid-name",
            )
        else:
            builder.add_row(line, Row(name, address[0], None))
    if nodes and all(name in workers for _, name, _, _ in nodes):
        refuse_only_workers(builder)
    if nodes and all(roles is None for _, _, roles, _ in nodes):
        builder.note(
            "there is no ROLES column, so all nodes were included. Remove nodes that are not control plane hosts "
            "from mapping.yaml"
        )
