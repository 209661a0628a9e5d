"""The phases that give the nodes, and then CoreDNS's pods, their new name servers."""

from __future__ import annotations

from dataclasses import replace

from etcd_renumber.model.command_pattern import Command
from etcd_renumber.model.method import Phase
from etcd_renumber.phases.host_network import REFRESH_FILES, RELOAD_MANAGER
from etcd_renumber.phases.shared_commands import stage_and_install, stage_config

POD = "/api/v1/namespaces/kube-system/pods/OBJECT"
HASH_LABEL = "pod-template-hash"
DETACHED_LABEL = "etcd-renumber/pod-template-hash"


def _mark(json_value: str, api: str = "node_api") -> Command:
    patch = '{"metadata":{"annotations":{"etcd-renumber/stale-resolv-conf":' + json_value + "}}}"
    return Command(f"{api} PATCH {POD}/status {patch}")


def _rename_label(before: str, after: str) -> Command:
    patch = '{"metadata":{"labels":{"' + before + '":null,"' + after + '":"TEMPLATE_HASH"}}}'
    return Command(f"admin_api PATCH {POD} {patch}")


MARK_PODS = (_mark('"true"'), _mark("null"))
ATTACH_POD = _rename_label(DETACHED_LABEL, HASH_LABEL)
REPLACE_PODS = (
    _rename_label(HASH_LABEL, DETACHED_LABEL),
    ATTACH_POD,
    Command(f"admin_api DELETE {POD}"),
    Command(f"admin_api PATCH {POD} " + '{"metadata":{"labels":{"k8s-app":null}}}'),
)
LOAD_COREFILE = (_mark('"true"', "admin_api"), *REPLACE_PODS)
WRITE_FILES = (*REFRESH_FILES, *stage_config("with_switched_name_servers resolver"))

CHANGE_HOST = (
    *WRITE_FILES,
    *RELOAD_MANAGER,
    *stage_and_install("with_name_servers resolver DIR/FILE NAME_SERVERS"),
    Command("resolvconf -u"),
    Command("resolvectl dns INTERFACE NAME_SERVERS"),
    Command("systemctl restart systemd-resolved"),
)

SWITCH = Phase(
    "name-servers",
    template="node/name_servers",
    hosts="nodes with a new name server",
    description="Switches to each new name server that answers, now and for the next boot.",
    rollback="`bash runbook.sh undo name-servers`",
    commands=(*CHANGE_HOST, *MARK_PODS),
    undo_commands=(*CHANGE_HOST, *MARK_PODS),
    when=lambda topology: topology.switches_name_servers,
)

RESTART_DNS = Phase(
    "restart-dns",
    template="node/restart_dns",
    hosts="first control plane node",
    description="Replaces the pods of CoreDNS that have other name servers than their node, one at a time.",
    rollback="`bash runbook.sh undo restart-dns`. Later, `undo test-paths` replaces the pods again",
    commands=REPLACE_PODS,
    undo_commands=(ATTACH_POD,),
    when=SWITCH.when,
)

# A rollback needs the same order as the change: the hosts, then the pods. So two other phases do a part of it.
IN_UNDO_SWITCH = tuple(replace(command, when=SWITCH.when) for command in CHANGE_HOST)
IN_UNDO_TEST_PATHS = tuple(replace(command, when=SWITCH.when, servers_only=True) for command in REPLACE_PODS)

CHECK_IN_RECOVERY = Phase(
    "name-servers",
    template="recovery/name_servers",
    hosts="Kubernetes nodes",
    description="Queries the node's name servers, and marks the pods of CoreDNS that have other ones.",
    commands=MARK_PODS,
    when=lambda topology: topology.has_name_servers,
)

RESTART_DNS_IN_RECOVERY = replace(
    RESTART_DNS, rollback="Nothing to undo.", undo_commands=(), when=CHECK_IN_RECOVERY.when
)
