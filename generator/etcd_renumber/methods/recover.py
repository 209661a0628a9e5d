"""The method `recover`: the nodes already have their new addresses, and their files are repaired directly."""

from __future__ import annotations

from dataclasses import replace

from etcd_renumber.model.method import InBatches, Method, Phase, Stage
from etcd_renumber.phases import name_servers, objects, recovery, vip_daemon_set, webhooks


def describe_availability(size: int) -> str:
    """Describe what is available during the change."""
    return "The control plane restarts on all members whose manifests change, at the same time."


def repair_stage(repair: Phase, *before_switch: Phase) -> tuple[Stage | InBatches | Phase, ...]:
    """Return the steps that start Kubernetes on the new addresses. The first phase repairs the servers' files."""
    return (
        Stage(
            "repair",
            "Start Kubernetes on the new addresses",
            state="Kubernetes may be down until this stage is complete.",
        ),
        # The control plane comes first, so that kube-proxy on the workers starts with the new ConfigMap.
        InBatches((repair,)),
        InBatches((recovery.REDIRECT,)),
        recovery.REGISTER,
        vip_daemon_set.LEND,
        webhooks.RELAX,
        recovery.CLUSTER,
        *before_switch,
        InBatches((recovery.SWITCH,)),
        vip_daemon_set.START,
        recovery.APPROVE_CERTIFICATES,
    )


RECOVER = Method(
    name="recover",
    order=(
        Stage("prepare", "Check the nodes", state="This run has repaired nothing yet."),
        InBatches((recovery.PREFLIGHT,)),
        *repair_stage(recovery.REPAIR),
        Stage("verify", "Clean up and check the cluster", state="Kubernetes has started on the new addresses."),
        # A webhook may run on a worker that only a later recovery repairs, so this runs with the final checks.
        webhooks.RESTORE,
        # This only checks. It fails while a Node outside the mapping is cut off.
        InBatches((recovery.FINISH,)),
        # A new pod can start on any node, so all of them must work first.
        InBatches((name_servers.CHECK_IN_RECOVERY,)),
        name_servers.RESTART_DNS_IN_RECOVERY,
        recovery.VERIFY_CLUSTER,
    ),
    describe_availability=describe_availability,
    health_checked_phases=(),
    begins_down=True,
    recovers=True,
    page="recover",
)

# With `objects: all`. The objects can be read only once the API is back, so this is a change of its own.
RECOVER_OBJECTS = replace(
    RECOVER,
    order=(
        Stage(
            "rewrite", "Put the new addresses into the API objects", state="Some objects may still have old addresses."
        ),
        InBatches((recovery.PREFLIGHT_FOR_OBJECTS,)),
        objects.WIDEN,
        objects.NARROW,
        # This stops if a server does not listen on its new address, which must not delay the other edits.
        objects.SWITCH,
    ),
    describe_availability=lambda size: "Only API objects change. The control plane does not restart.",
    page="recover_objects",
)
