"""The control plane nodes of the example, as hosts of a simulated cluster."""

from __future__ import annotations

from etcd_renumber.rehearsal.lab.host_spec import HostSpec
from harness.paths import EXAMPLE

FACTS = EXAMPLE / "facts"


def three_masters() -> list[HostSpec]:
    """Return master1 to master3 with the manifests that kubeadm wrote for them, on 192.168.100.10 to .12."""
    return [
        HostSpec(
            f"master{n + 1}",
            {p.name: p.read_text() for p in sorted((FACTS / f"master{n + 1}" / "manifests").glob("*.yaml"))},
            (f"192.168.100.{10 + n}/24",),
        )
        for n in range(3)
    ]
