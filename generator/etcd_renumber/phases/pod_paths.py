"""The phases that keep the paths between pods open while the network plugin replaces its routes.

A node's switch changes the routes on all other nodes. So these phases run everywhere, before the first switch and after
the last one. Each is the undo of the other.
"""

from __future__ import annotations

from etcd_renumber.model.method import Phase
from etcd_renumber.plugins.registry import hook_commands

KEEP = Phase(
    "keep-pod-paths",
    template="node/keep_pod_paths",
    hosts="Kubernetes nodes",
    description="Adds temporary routes to the other nodes' pods, for the moments in which the network plugin has none.",
    rollback="`bash runbook.sh undo keep-pod-paths`",
    commands=hook_commands("keep_paths"),
    undo_commands=hook_commands("release_paths"),
    undo_swaps_addresses=True,
    when=lambda topology: "keep_paths" in topology.plugin_hooks,
)

RELEASE = Phase(
    "release-pod-paths",
    template="node/release_pod_paths",
    hosts="Kubernetes nodes",
    description="Checks that the network plugin sends to the new addresses, and removes the temporary routes.",
    rollback="`bash runbook.sh undo release-pod-paths`",
    commands=hook_commands("release_paths"),
    undo_commands=hook_commands("keep_paths"),
    undo_swaps_addresses=True,
    when=KEEP.when,
)
