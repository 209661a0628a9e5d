"""The write loads on a lab cluster. They run in the network of the gateway.

with ApiLoad(cluster) as load:
    cluster["master1"].run([...])
assert load.lost() == [] and load.largest_gap() < 0.3
print(load.summary())
"""

from __future__ import annotations

import time
from base64 import b64decode
from collections.abc import Iterator
from contextlib import contextmanager
from itertools import pairwise

import yaml

from etcd_renumber.rehearsal.kubeadm.cluster import ADMIN_CONF, LabCluster
from etcd_renumber.rehearsal.lab.addresses import strip_prefix, url_host
from etcd_renumber.rehearsal.lab.certificates import ETCD_PKI, KeyPair
from etcd_renumber.rehearsal.lab.load import WRITER_MODULE, WriteLoad, etcd_load

WATCHER_MODULE = f"{__package__}.watcher"
ETCD_CLIENT_PORT = 2379


class ApiLoad(WriteLoad):
    """Writers that create ConfigMaps through the API, and a watcher of the control plane: see watcher.py."""

    def __init__(self, cluster: LabCluster, writers: int = 4, pause: float = 0.02) -> None:
        super().__init__(self._list_configmaps, wait_timeout=30, stop_timeout=12)
        self.cluster = cluster
        self.writers = writers
        self.pause = pause

    def __enter__(self) -> ApiLoad:
        spec = self.cluster.spec
        gateway = self.cluster.gateway.namespaces
        client = self._admin_certificate()
        addresses, port = spec.api_targets
        hosts = {
            node.name: {
                "addresses": [str(node.old), str(node.new)] if node in spec.nodes else [],
                "pid_file": str(self.cluster[node.name].pid_file) if node in spec.members else "",
            }
            for node in spec.control_plane
        }
        self.start(WATCHER_MODULE, gateway, client, {"addresses": addresses, "port": port, "hosts": hosts})
        options = {
            "target": "api",
            "urls": [f"https://{url_host(address)}:{port}" for address in addresses],
            "writers": self.writers,
            "pause": self.pause,
            "vip_moves": bool(spec.new_vip),
        }
        self.start(WRITER_MODULE, gateway, client, options)
        self.began = time.monotonic()
        try:
            self.wait_for(self.writers)
        except BaseException:
            self.stop()
            raise
        return self

    def __exit__(self, *exception: object) -> None:
        self.stop()

    def _admin_certificate(self) -> KeyPair:
        first_node = self.cluster[self.cluster.spec.nodes[0].name]
        user = yaml.safe_load(first_node.read_text(ADMIN_CONF))["users"][0]["user"]
        return KeyPair(b64decode(user["client-certificate-data"]).decode(), b64decode(user["client-key-data"]).decode())

    def _list_configmaps(self) -> set[str]:
        arguments = ("get", "configmaps", "--namespace=default", "--chunk-size=2000", "-o", "name")
        result = self.cluster.kubectl(*arguments, timeout=120)
        if result.exit:
            raise RuntimeError(f"could not list the written objects: {result.text}")
        return {line.rpartition("/")[2] for line in result.out.splitlines()}

    # -- statistics

    @property
    def timeouts(self) -> list[tuple[float, str]]:
        """The failed writes that timed out in the writer, or in etcd. The latter get status 500 after 7 s."""
        return [
            failure
            for failure in self.failed
            if failure in self.unanswered or "etcdserver: request timed out" in failure[1]
        ]

    def downtimes(self, kind: str, host: str, since: float = 0, until: float | None = None) -> list[float]:
        """Return the length of each outage of a host's API server ("ready") or etcd process ("etcd").

        Only outages that began between `since` and `until` count.
        """
        periods = []
        down_since = 0.0
        for event_kind, at, subject, state in list(self.changes):
            if (event_kind, subject) != (kind, host):
                continue
            if state in ("no", "0"):
                down_since = down_since or at
            elif down_since:
                periods.append((down_since, at - down_since))
                down_since = 0.0
        if down_since:
            periods.append((down_since, (self.stopped or time.monotonic()) - down_since))
        return [seconds for at, seconds in periods if at >= since and (until is None or at <= until)]

    def renewals(self, lease: str, since: float = 0) -> list[float]:
        """Return the times at which the watcher saw a renewal of a Lease."""
        return [
            at for kind, at, subject, _ in list(self.changes) if (kind, subject) == ("lease", lease) and at >= since
        ]

    def summary(self) -> str:
        """Return the statistics as text."""
        lines = [
            f"{len(self.acked)} acknowledged, longest write gap {self.largest_gap():.2f} s, {len(self.failed)} failed, "
            f"{len(self.timeouts)} of them timed out, {len(self.refused)} refused connections"
        ]
        for node in self.cluster.spec.control_plane:
            api, etcd = (", ".join(f"{s:.1f}" for s in self.downtimes(k, node.name)) or "0" for k in ("ready", "etcd"))
            lines.append(f"{node.name}: API down {api} s, etcd down {etcd} s")
        now = self.stopped or time.monotonic()
        for lease in dict.fromkeys(subject for kind, _, subject, _ in self.changes if kind == "lease"):
            times = [*self.renewals(lease), now]
            longest = max(after - before for before, after in pairwise(times))
            lines.append(f"Lease {lease}: {len(times) - 1} renewals, longest time without a renewal {longest:.1f} s")
        return "\n".join(lines)


@contextmanager
def etcd_load_from_gateway(cluster: LabCluster, writers: int, rate: float) -> Iterator[WriteLoad]:
    """Write `rate` keys a second directly to etcd until the block ends. The load follows the members' addresses."""
    members = [cluster[node.name] for node in cluster.spec.members]
    path = f"{ETCD_PKI}/healthcheck-client"
    client = KeyPair(members[0].read_text(f"{path}.crt"), members[0].read_text(f"{path}.key"))
    urls = [_etcd_url(str(node.old)) for node in cluster.spec.members]
    with etcd_load(cluster.gateway.namespaces, members, urls, client, writers, rate) as load:
        for member in members:
            member.on_address_added = lambda _, interface: load.send(f"+{_etcd_url(strip_prefix(interface))}")
            member.on_address_removed = lambda interface: load.send(f"-{_etcd_url(strip_prefix(interface))}")
        yield load


def _etcd_url(address: str) -> str:
    return f"https://{url_host(address)}:{ETCD_CLIENT_PORT}"
