"""Backups and certificates."""

from __future__ import annotations

from etcd_renumber.model.command_pattern import Command
from etcd_renumber.model.method import Phase
from etcd_renumber.phases.shared_commands import REISSUE_CERTIFICATES, REMOVE_ROUTE, stage_and_install

BACK_UP = (
    Command("rm -rf {state}/backup.part"),
    Command("install -d -m 0700 {state}/backup.part/manifests"),
    Command("cp -aL FILES {state}/backup.part/manifests/"),
    Command("cp -aL FILES {state}/backup.part/"),
    Command("sync FILES"),
    Command("mv {state}/backup.part {state}/backup", required=True),
)

PREPARE = Phase(
    "prepare",
    template="member/prepare",
    hosts="moving members",
    description="Backs up the manifests and certificates, and adds {new} to the certificates. Nothing restarts.",
    rollback="`bash runbook.sh undo prepare`",
    commands=(
        Command("install -d -m 0700 {tool_copies}"),
        Command("install FOLDER/TOOL {tool_copies}/.TOOL"),
        Command("mv {tool_copies}/.TOOL {tool_copies}/TOOL"),
        Command("cp FOLDER/etcdctl {state}/.etcdctl"),  # in folders of earlier releases
        Command("install FOLDER/etcdutl {state}/etcdutl"),  # in folders of release 0.3.0
        *BACK_UP,
        Command("ETCDCTL snapshot save {state}/before.db"),
        *REISSUE_CERTIFICATES,
    ),
    undo_commands=(
        *stage_and_install("cat {state}/backup/FILE"),
        REMOVE_ROUTE,
        Command("mv {state}/backup {state}/backup.NUMBER"),
    ),
)
