"""The phases that repair a cluster whose nodes already have their new addresses."""

from __future__ import annotations

from dataclasses import replace

from etcd_renumber.model.command_pattern import Command
from etcd_renumber.model.method import Phase
from etcd_renumber.phases import addons, cluster, prepare
from etcd_renumber.phases.endpoint import FLUSH_BALANCERS, INSTALL_AND_RELOAD
from etcd_renumber.phases.shared_commands import (
    ADD_ROUTES,
    DELETE_ENDPOINT_CHAIN,
    REISSUE_CERTIFICATES,
    REMOVE_ROUTE,
    STAGED,
    STOP_PROCESSES,
    UNMASK_MANIFEST,
    stage_and_install,
)
from etcd_renumber.plugins.registry import PLUGINS, commands_of_any_plugin

ORIGINAL = "{originals}DIR/FILE"
KEEP_ORIGINAL = (
    Command(f"install -D -m 0600 DIR/FILE {ORIGINAL}.part"),
    Command(f"sync {ORIGINAL}.part"),
    Command(f"mv {ORIGINAL}.part {ORIGINAL}"),
)
DELETE_NAT_RULES = (Command("nft delete table NFT_FAMILY NAT_NAME"), Command("IPTABLES -w -t nat -D NAT_RULE"))

REPAIR_FILES = (
    *KEEP_ORIGINAL,
    *stage_and_install(
        "sed -E FORMER_SCRIPT DIR/FILE",
        "renumbered_hosts_file /etc/hosts new",
        f"without_former_addresses {ORIGINAL}",
        f"repaired_config ENDPOINT_KIND VIP_PREFIX {ORIGINAL}",
    ),
    *INSTALL_AND_RELOAD,
    Command("systemctl reset-failed SERVICE"),
    Command("systemctl restart SERVICE"),
    Command("systemctl daemon-reload"),
    # These switch reconnect.sh off.
    Command("ip address del {former} dev lo"),
    *DELETE_NAT_RULES,
    Command("ip IP_VERSION route flush table all proto 148"),
)
RESTORE_FILES = (
    *stage_and_install(f"cat {ORIGINAL}"),
    *INSTALL_AND_RELOAD,
    Command("systemctl daemon-reload"),
    Command("mv {originals} {originals}.NUMBER"),
)
RESTART_CONTROL_PLANE = (
    Command("systemctl stop kubelet"),
    *STOP_PROCESSES,
    Command("systemctl start kubelet"),
    *(
        Command(f"systemctl {verb} {{unit}}", when=lambda topology: topology.etcd_service)
        for verb in ("stop", "reset-failed", "start --no-block")
    ),
)
COPY_ETCD_DATA = (
    Command("rm -rf {state}/etcd-data.part"),
    Command("cp -aH --sparse=always {data}/member {state}/etcd-data.part"),
    Command("cp -aH --sparse=always {wal} {state}/etcd-data.part/wal"),
    Command("sync FILES"),
    Command("mv {state}/etcd-data.part {state}/etcd-data"),
)
ADD_REDIRECTS = tuple(
    replace(command, servers_only=True)
    for command in (
        *ADD_ROUTES,
        Command(
            "IPTABLES -w -t nat -I OUTPUT -d ADDRESS -p tcp --dport {peer_port} -m comment --comment NAT_NAME "
            "-j DNAT --to-destination {member}"
        ),
        Command("nft add table NFT_FAMILY NAT_NAME"),
        Command("nft add chain NFT_FAMILY NAT_NAME output OUTPUT_HOOK"),
        Command(
            "nft insert rule NFT_FAMILY NAT_NAME output NFT_FAMILY daddr ADDRESS tcp dport {peer_port} dnat to {member}"
        ),
    )
)
REMOVE_REDIRECTS = (*DELETE_NAT_RULES, REMOVE_ROUTE, Command("ss -Kt state established dst BACKEND"))

PREFLIGHT = Phase(
    "preflight",
    template="recovery/preflight",
    hosts="all nodes",
    description="Checks that the node is as it was collected. Changes nothing.",
)

PREFLIGHT_FOR_OBJECTS = replace(
    PREFLIGHT,
    template="recovery_objects/preflight",
    description="Checks that the node still has its new address. Changes nothing.",
)

REPAIR = Phase(
    "repair",
    template="recovery/repair",
    hosts="all servers",
    description=(
        "Writes the new addresses into the certificates, manifests, kubeconfigs and other files. "
        "If a manifest changes, it stops the control plane, copies etcd's data and starts it again."
    ),
    rollback="`bash runbook.sh undo repair`",
    commands=(
        *prepare.BACK_UP,
        *REISSUE_CERTIFICATES,
        *REPAIR_FILES,
        Command(f"cat FOLDER/manifests/FILE >{STAGED}"),
        UNMASK_MANIFEST,
        *RESTART_CONTROL_PLANE,
        *COPY_ETCD_DATA,
    ),
    undo_commands=(
        *RESTORE_FILES,
        Command(f"cat {{state}}/backup/FILE >{STAGED}"),
        *RESTART_CONTROL_PLANE,
        Command("mv {state}/backup {state}/backup.NUMBER"),
    ),
)

REDIRECT = Phase(
    "redirect",
    template="recovery/redirect",
    hosts="all members",
    description=(
        "Redirects etcd's connections to the other members' old addresses with NAT, so that it elects a leader."
    ),
    rollback="`bash runbook.sh undo redirect`",
    commands=(*REISSUE_CERTIFICATES, *ADD_REDIRECTS),
    undo_commands=REMOVE_REDIRECTS,
    when=lambda topology: topology.moves_api and not topology.single_member,
)

REGISTER = Phase(
    "register",
    template="recovery/register",
    hosts="first member",
    description="Registers the new address of each member in etcd.",
    rollback="`bash runbook.sh undo register`",
    commands=(
        Command("ETCDCTL snapshot save {state}/before.db"),
        Command("ETCDCTL member update HEX --peer-urls=https://{at_member}:{peer_port}"),
        Command("ETCDCTL del /registry/masterleases/ADDRESS"),
        *(
            Command(
                f"ETCDCTL del /registry/leases/kube-system/{name}", when=lambda topology: topology.single_api_server
            )
            for name in ("kube-controller-manager", "kube-scheduler")
        ),
    ),
    undo_commands=(Command("ETCDCTL member update HEX --peer-urls=https://BACKEND"),),
    when=lambda topology: topology.moves_api,
)

CLUSTER = Phase(
    "cluster",
    template="recovery/cluster",
    hosts="first control plane node",
    needs_kubectl=True,
    description="Waits for the API, and writes the new addresses into kubeadm's ConfigMaps and the network plugin.",
    rollback="`bash runbook.sh undo cluster`",
    commands=(*cluster.REPLACE_CONFIGMAPS, *commands_of_any_plugin("repair")),
    undo_commands=(
        *cluster.REPLACE_CONFIGMAPS,
        Command("rm -r {state}/configmaps"),
        *commands_of_any_plugin("undo_repair"),
    ),
    when=lambda topology: topology.moves_api,
)

RECOVER_PODS = (Command("systemctl stop kubelet"), *STOP_PROCESSES, Command("systemctl start kubelet"))

SWITCH = Phase(
    "switch",
    template="recovery/switch",
    hosts="all nodes",
    description=(
        "Repairs a worker's files. If the node was cut off, it restarts kubelet, kube-proxy and the network plugin. "
        "On a node with a new address, it also restarts MetalLB's speaker."
    ),
    rollback="`bash runbook.sh undo switch`",
    commands=(
        *REMOVE_REDIRECTS,
        *REPAIR_FILES,
        Command("systemctl restart kubelet"),
        *FLUSH_BALANCERS,
        Command("ss -Kt state established src {at_former}"),
        Command("ss -Kt state established dst {at_departing}"),
        *(command for plugin in PLUGINS for command in plugin.recovery_commands),
        DELETE_ENDPOINT_CHAIN,
        *RECOVER_PODS,
        Command("ss -Kt state syn-sent dst CLUSTER_IP", placeholders=(("CLUSTER_IP", r"[0-9.]+|\[[0-9a-f:]+\]"),)),
    ),
    undo_commands=(
        Command("systemctl start kubelet"),
        *(command for plugin in PLUGINS for command in plugin.undo_recovery_commands),
        Command("rm {state}/annotations"),
        *ADD_REDIRECTS,
        *RESTORE_FILES,
        Command("systemctl restart kubelet"),
    ),
)

APPROVE_CERTIFICATES = replace(
    addons.APPROVE_CERTIFICATES, template="recovery/approve_certificates", rollback="Nothing to undo."
)

FINISH = Phase(
    "finish",
    template="recovery/finish",
    hosts="all nodes",
    description=(
        "Checks that the node works, and that nothing on which it depends has an old address. Changes nothing."
    ),
)

VERIFY_CLUSTER = Phase(
    "verify-cluster",
    template="recovery/verify_cluster",
    hosts="first control plane node",
    description="Checks Nodes, kubelets and the pod network, and lists unavailable workloads. Changes nothing.",
)
