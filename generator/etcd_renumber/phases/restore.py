"""The three phases of the method `restore` during which the API is down."""

from __future__ import annotations

from etcd_renumber.model.command_pattern import Command
from etcd_renumber.model.method import Phase
from etcd_renumber.phases.shared_commands import (
    REWRITE_ADDRESS,
    STAGE_HOST_ENTRIES,
    UNSTAGE_HOST_ENTRIES,
    stage_and_install,
)

MANIFESTS = "/etc/kubernetes/manifests"
STOP_STATIC_PODS = (
    Command("systemctl stop kubelet"),
    Command("kill -TERM PIDS"),
    Command("kill -KILL PIDS"),
    Command(f"install -d {MANIFESTS}.stopped"),
    Command(f"mv {MANIFESTS}/POD.yaml {MANIFESTS}.stopped/"),
    Command(f"sync {MANIFESTS}"),
    Command("systemctl start kubelet"),
)
START_STATIC_PODS = (
    Command("sync {data}"),
    Command("systemctl stop kubelet"),
    Command(f"mv {MANIFESTS}.stopped/POD.yaml {MANIFESTS}/", required=True),
    Command("systemctl daemon-reload"),
    Command("systemctl start kubelet"),
)
# With --wal-dir, data that is set aside gets a copy of its write-ahead log.
SWAP_WAL = (
    Command("rm -r {data}/member/wal-copy"),
    Command("install -d -m 0700 {data}/member/wal-copy"),
    Command("cp -p {wal}/FILE.wal {data}/member/wal-copy/"),
    Command("sync {data}/member/wal-copy/FILE.wal"),
    Command("sync {data}/member/wal-copy"),
    Command("install -d -m 0700 {wal}"),
    Command("chown --reference={data} {wal}"),
    Command("rm {wal}/FILE.wal"),
    Command("cp -p {aside}/new-HEX/wal-copy/FILE.wal {wal}/"),
    Command("cp -p {aside}/old-HEX/wal-copy/FILE.wal {wal}/"),
    Command("sync {wal}/FILE.wal"),
    Command("sync {wal}"),
)

QUIESCE = Phase(
    "quiesce",
    template="member/quiesce",
    hosts="all members",
    description=(
        "Stops the control plane on this host, including etcd. It stays stopped after a reboot. "
        'Save the line of output that begins with "snapshot {host}".'
    ),
    rollback="`bash runbook.sh undo quiesce`",
    commands=STOP_STATIC_PODS,
    undo_commands=(*stage_and_install(*REWRITE_ADDRESS), *UNSTAGE_HOST_ENTRIES, *START_STATIC_PODS),
    undo_swaps_addresses=True,
)

RESTORE = Phase(
    "restore",
    template="member/restore",
    hosts="all members",
    description=(
        "Restores the snapshot that you have copied to every host, writes {new} into the configuration files, "
        "and starts etcd. The old data is kept."
    ),
    rollback="`bash runbook.sh undo restore`",
    arguments=" SHA256",
    commands=(
        Command("rm -rf {aside}/part"),
        Command("install -d -m 0700 {aside}"),
        Command("{tool_copies}/TOOL snapshot restore SNAPSHOT --name={host} --data-dir={aside}/part FLAGS"),
        Command("{tools}/TOOL snapshot restore SNAPSHOT --name={host} --data-dir={aside}/part FLAGS"),
        Command("chown -R --reference={data} {aside}/part/member"),
        Command("mv -T {aside}/part/member {aside}/new-HEX"),
        *stage_and_install(*REWRITE_ADDRESS),
        *STAGE_HOST_ENTRIES,
        Command("install -d -m 0700 {aside}/old-HEX"),
        Command("mv -T {data}/member {aside}/old-HEX"),
        Command("mv -T {aside}/new-HEX {data}/member", required=True),
        Command("sync {data}"),
        *SWAP_WAL,
        *START_STATIC_PODS,
    ),
    undo_commands=(
        *STOP_STATIC_PODS,
        Command("mv -T {data}/member {aside}/new-HEX"),
        Command("mv -T {aside}/old-HEX {data}/member"),
        Command("sync {data}"),
        *SWAP_WAL,
    ),
)

REOPEN = Phase(
    "reopen",
    template="member/reopen",
    hosts="all members",
    description=(
        "Checks the restored cluster and starts the rest of the control plane. "
        "After the first reopen, there is no rollback."
    ),
    rollback="None: it would lose what clients have written.",
    commands=(
        Command("ETCDCTL del /registry/masterleases/ADDRESS"),
        *START_STATIC_PODS,
        Command("systemctl restart kubelet"),
    ),
)
