"""The method `rolling` for a whole cluster. Every node has both addresses until nothing uses an old one."""

from __future__ import annotations

from dataclasses import replace

from etcd_renumber.methods.rolling import ROLLING
from etcd_renumber.model.method import InBatches, Phase, Stage
from etcd_renumber.phases import addons, endpoint, host_network, name_servers, nodes, objects, pod_paths, vip_daemon_set
from etcd_renumber.phases.narrow import NARROW

WHOLE_CLUSTER = replace(
    ROLLING,
    order=(
        Stage(
            "prepare", "Check the cluster and add the new addresses", state="Kubernetes still uses the old addresses."
        ),
        InBatches((nodes.PREFLIGHT,)),
        nodes.PREPARE,
        addons.WIDEN,
        InBatches((host_network.ADD_ADDRESS, host_network.ADD_BY_HAND)),
        objects.WIDEN,
        addons.OPEN_NODE_PORTS,
        InBatches((endpoint.OPEN,), disruptive=True),
        vip_daemon_set.OPEN,
        endpoint.CHECK_BALANCERS,
        InBatches((nodes.TEST_PATHS,)),
        # The pods that `move` and `switch` restart copy the host's name servers, so those come first.
        InBatches((name_servers.SWITCH,)),
        Stage("move", "Switch the nodes to the new addresses", state="No old address has been removed."),
        # A single API server already answers on its new address, so its clients go first.
        InBatches((endpoint.SWITCH_VRRP,), disruptive=True),
        nodes.CLUSTER,
        nodes.CHECK_CONFIGMAPS,
        InBatches((pod_paths.KEEP,)),
        InBatches(
            (nodes.MOVE, nodes.SWITCH), disruptive=True, workers_first=lambda topology: topology.single_api_server
        ),
        addons.APPROVE_CERTIFICATES,
        InBatches((pod_paths.RELEASE,)),
        objects.SWITCH,
        InBatches((host_network.GATEWAY, host_network.CONFIRM_GATEWAY), disruptive=True),
        name_servers.RESTART_DNS,
        Stage(
            "hold",
            "Check what still uses the old addresses",
            state="Kubernetes has moved. No old address has been removed.",
        ),
        InBatches((nodes.CHECK_REFERENCES,)),
        Stage(
            "remove",
            "Remove the old addresses",
            state="Kubernetes has moved. Some old addresses may be gone.",
            question="Remove the old addresses, and cut their clients off?",
        ),
        objects.NARROW,
        vip_daemon_set.CLOSE,
        InBatches((endpoint.CLOSE,)),
        InBatches((host_network.REMOVE_ADDRESS, host_network.REMOVE_BY_HAND, nodes.RELEASE), disruptive=True),
        addons.RESTORE,
        Stage(
            "verify", "Clean up and check the cluster", state="Kubernetes has moved, and the old addresses are gone."
        ),
        InBatches((nodes.FINISH,)),
        NARROW,
        nodes.VERIFY_CLUSTER,
    ),
    last_change="check-references",
    page="whole_cluster",
)

# Each of these phases arms a rollback timer on its host. The other phase stops it, over a new connection.
CONFIRMING_PHASE = {
    step.name: step.confirmed_by for step in WHOLE_CLUSTER.all_steps() if isinstance(step, Phase) and step.confirmed_by
}
