"""Selects the configuration files of a node that a move of the whole cluster edits, and their lines that change."""

from __future__ import annotations

import re
from collections.abc import Collection, Iterator
from functools import lru_cache
from typing import cast

from etcd_renumber.model.addresses import Address, addresses_in
from etcd_renumber.model.endpoint_drivers import BALANCER_KINDS, VIP_KINDS, VRRP_KINDS, drivers_of
from etcd_renumber.model.host_facts import HostFacts, HostFile
from etcd_renumber.model.mapping import Mapping
from etcd_renumber.model.name_servers import new_name_servers_of
from etcd_renumber.model.nodes import NETWORK_KINDS, ConfigFile, FileKind, Node

# The lines that identify a VRRP instance. Example: virtual_router_id 51
VRRP_SETTING = re.compile(r"\b(?:virtual_router_id|unicast_peer|unicast_src_ip|mcast_src_ip)\b")


class FileSelector:
    """Selects files for one mapping. Many nodes have equal files, so each text is searched only once."""

    def __init__(self, mapping: Mapping) -> None:
        self._mapping = mapping
        self._moving = mapping.all_moves().keys()
        # A load balancer may have resolved a name before somebody gave it the new address.
        self._old_and_new = {*self._moving, *mapping.all_moves().values()}
        self._moving_lines: dict[tuple[str, ...], tuple[str, ...]] = {}

    def files_of(self, node: Node, about: HostFacts) -> Iterator[ConfigFile]:
        """Return the files of this node, in the order of its facts."""
        for file in about.files:
            if lines := self._lines_of(file, node, about):
                yield ConfigFile(cast(FileKind, file.kind), file.path, file.sha256, lines)

    def _lines_of(self, file: HostFile, node: Node, about: HostFacts) -> tuple[str, ...]:
        mapping = self._mapping
        api = mapping.api_address
        if file.kind in NETWORK_KINDS:
            if mapping.host_network != "auto" or not node.moves or file.kind != about.manager_of(node.old):
                return ()
            return _lines_with(file.lines, (node.old, node.new, node.old_gateway, *new_name_servers_of(node, mapping)))
        if file.kind == "resolver" and mapping.host_network == "auto":
            return _lines_with(file.lines, new_name_servers_of(node, mapping))
        if file.kind in VRRP_KINDS:
            changing = self._with_moving_address(file.lines)
            if not (changing or node.moves or api):
                return ()
            return tuple(line for line in file.lines if line in changing or VRRP_SETTING.search(line))
        if file.kind in VIP_KINDS:
            has_vip = api and (api.old, file.path) in about.vips
            return self._with_moving_address(file.lines) if has_vip else ()
        if file.kind in BALANCER_KINDS:
            return (*self._with_moving_address(file.lines), *self._moving_names(file, about))
        if file.kind == "etcd-backup" or (file.kind == "hosts" and mapping.hosts_file):
            return self._with_moving_address(file.lines)
        return ()

    def _moving_names(self, file: HostFile, about: HostFacts) -> Iterator[str]:
        """Yield a line for each name that requires a reload, although the text of the file stays."""
        for entry in about.endpoint.names:
            if entry.path == file.path:
                for address in sorted(entry.addresses & self._old_and_new, key=int):
                    yield f"(the {entry.role} {entry.name} resolves to {address})"

    def _with_moving_address(self, lines: tuple[str, ...]) -> tuple[str, ...]:
        if lines not in self._moving_lines:
            self._moving_lines[lines] = _lines_with(lines, self._moving)
        return self._moving_lines[lines]


def virtual_addresses_of(about: HostFacts) -> Iterator[Address]:
    """Yield the address and the backends of each load balancer that answers on an address without an interface."""
    for file in about.files:
        if any(driver.has_virtual_address for driver in drivers_of([file.kind])):
            for line in file.lines:
                yield from addresses_of_line(line)


def _lines_with(lines: tuple[str, ...], wanted: Collection[Address | None]) -> tuple[str, ...]:
    return tuple(line for line in lines if any(address in wanted for address in addresses_of_line(line)))


@lru_cache(maxsize=16384)
def addresses_of_line(line: str) -> tuple[Address, ...]:
    """Return the addresses in one line of a file."""
    return tuple(address for address, _ in addresses_in(line))
