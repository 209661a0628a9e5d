"""Watches for an etcd manifest on a host with an empty data directory, which would bootstrap an empty cluster."""

from __future__ import annotations

import os
import threading

from etcd_renumber.rehearsal.lab.host import LabHost
from etcd_renumber.rehearsal.lab.host_spec import Flags

MANIFEST = "/etc/kubernetes/manifests/etcd.yaml"


class BootstrapWatcher:
    """Records the hosts that were in this state in `unsafe_hosts`.

    A test adds a host to `exempt_hosts` before it puts the host into this state on purpose.
    """

    def __init__(self, hosts: list[LabHost]) -> None:
        self.hosts, self.unsafe_hosts, self.exempt_hosts = hosts, list[str](), set[str]()
        self.rounds = 0
        self.ended = threading.Event()
        self.thread = threading.Thread(target=self._watch, daemon=True)
        self.thread.start()

    def stop(self) -> None:
        self.ended.set()
        self.thread.join()

    def _watch(self) -> None:
        while not self.ended.wait(0.02):
            for host in self.hosts:
                if host.name not in self.exempt_hosts and host.spec.etcd and self._is_dangerous(host, host.spec.etcd):
                    self.unsafe_hosts.append(host.name)
            self.rounds += 1

    def _is_dangerous(self, host: LabHost, flags: Flags) -> bool:
        """Return whether the host has an etcd manifest but no data.

        The manifest is checked last, because it must not have appeared during the search for the data. The code uses
        strings, because fifty checks per second with Path objects take a tenth of a small machine.
        """
        root, data = f"/proc/{host.namespaces.pid}/root", flags.data_dir
        wal = flags.get("wal-dir", f"{data}/member/wal")
        has_data = os.path.exists(f"{root}{data}/member/snap/db") and has_wal(f"{root}{wal}")
        return not has_data and os.path.exists(f"{root}{MANIFEST}")


def has_wal(folder: str) -> bool:
    try:
        return any(name.endswith(".wal") for name in os.listdir(folder))
    except OSError:
        return False
