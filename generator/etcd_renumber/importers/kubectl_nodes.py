"""`kubectl get nodes`: INTERNAL-IP is a node's address, EXTERNAL-IP never its new one, and workers are no members."""

from __future__ import annotations

import re
from typing import Any

from etcd_renumber.importers.cells import addresses, is_name, is_node_name
from etcd_renumber.importers.reading import Line, Reading, Row
from etcd_renumber.importers.roles import refuse_only_workers
from etcd_renumber.importers.shapes import mapping_of, mappings_of
from etcd_renumber.model.addresses import addresses_in

Node = tuple[int, str, set[str] | None, str]  # line, name, roles where they are known, INTERNAL-IP
ROLES = {"control-plane", "controlplane", "master", "etcd"}
BARE = re.compile(r"\s*\S+\s+(Not)?Ready\S*\s+\S+\s+\S+\s+v\d+\.\d+\S*\s+\S")
WIDE = "use the output of `kubectl get nodes -o wide`, including the header line"


def read(lines: list[Line], reading: Reading) -> bool:
    """Whether this is its table, with its titles or (--no-headers) without."""
    head = next((n for n, line in enumerate(lines) if _is_head(line.text.split())), None)
    if head is None and not (lines and all(BARE.match(line.text) for line in lines)):
        return False
    titles = (
        lines[head].text.split() if head is not None else ["NAME", "STATUS", "ROLES", "AGE", "VERSION", "INTERNAL-IP"]
    )
    if "INTERNAL-IP" not in titles:
        reading.refuse(
            "this output of `kubectl get nodes` has no INTERNAL-IP column",
            lines[head or 0].number,
            WIDE,
            code="nodes-without-addresses",
        )
        return True
    nodes: list[Node] = []
    external: list[str] = []
    for n, line in enumerate(lines):
        if head is not None and n <= head:
            if n < head:
                reading.skip(line)
            continue
        cells = dict(zip(titles, line.text.split(), strict=False))
        if not cells or (not addresses(line.text) and len(cells) < 3):
            if cells:
                reading.skip(line)
            continue
        roles = set(cells["ROLES"].split(",")) if "ROLES" in cells else None
        reading.table_lines.add(line.number)
        nodes.append((line.number, cells["NAME"], roles, cells.get("INTERNAL-IP", "")))
        external += [f"{address} of {cells['NAME']}" for address in addresses(cells.get("EXTERNAL-IP", ""))]
    if external:
        reading.note(f"EXTERNAL-IP was ignored because it is not a new address for etcd: {', '.join(external)}")
    _take(nodes, reading)
    return True


def of_documents(nodes: list[dict[str, Any]], reading: Reading) -> None:
    """`kubectl get nodes -o json` or `-o yaml`."""
    found: list[Node] = []
    several = []
    for node in nodes:
        meta, status = mapping_of(node.get("metadata")), mapping_of(node.get("status"))
        labels = mapping_of(meta.get("labels"))
        roles = {key.partition("/")[2] for key in map(str, labels) if key.startswith("node-role.kubernetes.io/")}
        inner = [
            str(a.get("address", "")) for a in mappings_of(status.get("addresses")) if a.get("type") == "InternalIP"
        ]
        found.append((0, str(meta.get("name", "")), roles, inner[0] if inner else ""))
        if len(inner) > 1:
            several.append(f"{meta.get('name')} ({', '.join(inner)})")
    if several:
        reading.note(f"these nodes have several internal addresses, and the first was used: {', '.join(several)}")
    _take(found, reading)


def _is_head(words: list[str]) -> bool:
    return words[:1] == ["NAME"] and ("INTERNAL-IP" in words or {"STATUS", "AGE", "VERSION"} <= set(words))


def _take(nodes: list[Node], reading: Reading) -> None:
    workers = {name for _, name, roles, _ in nodes if roles is not None and not roles & ROLES}
    for line, name, roles, inner in nodes:
        address = [a for a, _ in addresses_in(inner)]
        if name in workers and roles is not None:
            if address and is_node_name(name):
                reading.take(line, Row(name, address[0], None), "worker")
            else:
                reading.note(f"the worker {name} was skipped because it has no INTERNAL-IP or no valid name")
        elif not address:
            reading.refuse(
                f"{name} has no valid INTERNAL-IP: {inner or 'the value is empty'}",
                line,
                "add its address, or " + WIDE,
                code="node-address-missing",
            )
        elif not is_name(name):
            reading.refuse(
                f"{name} is not a valid member name",
                line,
                "use the value of `etcd --name` on that host",
                code="invalid-name",
            )
        else:
            reading.take(line, Row(name, address[0], None))
    if nodes and all(name in workers for _, name, _, _ in nodes):
        refuse_only_workers(reading)
    if nodes and all(roles is None for _, _, roles, _ in nodes):
        reading.note(
            "there is no ROLES column, so all nodes were included. Remove nodes that are not control plane hosts "
            "from mapping.yaml"
        )
