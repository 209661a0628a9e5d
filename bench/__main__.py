"""Prints all tables or the named ones, and the load of the machine. Results from a busy machine are unreliable."""

from __future__ import annotations

import os
import sys

from bench import (
    change,
    control_plane,
    crash,
    phases,
    pod_network,
    recover,
    references,
    rehearsal,
    rendering,
    rolling,
    whole_cluster,
)

TABLES = {
    "whole-cluster": whole_cluster.kubeadm_table,
    "workers": whole_cluster.workers_table,
    "recover": recover.table,
    "cutover": recover.cutover_table,
    "references": references.table,
    "change": change.table,
    "pod-network": pod_network.table,
    "rendering": rendering.table,
    "rolling": rolling.table,
    "crash": crash.table,
    "phases": phases.table,
    "rehearsal": rehearsal.table,
    "control-plane": control_plane.table,
}


def main(names: list[str]) -> None:
    """Run `python -m bench [TABLE...]`."""
    for name in names or TABLES:
        print(f"{name}; load average before: {os.getloadavg()[0]:.1f} on {os.cpu_count()} cores.\n")
        for row in TABLES[name]():
            print(row, flush=True)
        print()


if __name__ == "__main__":
    main(sys.argv[1:])
