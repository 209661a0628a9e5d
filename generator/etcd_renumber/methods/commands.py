"""What runbook.sh runs on a host, phase by phase: RUNBOOK.md shows these lines, `report` compares the journals with them.

{old}, {new}, {at_old}, {at_new} (in brackets where a URL wants them), {peer_port}, {pki}, {ca}, {cert}, {key}, {tools}, {unit}
and {state} are values of the host, {asked} the keys by which the mapping asks for more. What only the host knows stands in
capitals, explained in CAPITALS; the same capitals twice in a line are the same words.
"""

from __future__ import annotations

from dataclasses import replace

from etcd_renumber.methods import more, restore_commands
from etcd_renumber.methods.command import Command, Values, is_like

EDIT = ("cp -a DIR/FILE DIR/.FILE.etcd-renumber", "sync DIR/.FILE.etcd-renumber", "mv DIR/.FILE.etcd-renumber DIR/FILE")

COMMANDS: dict[str, tuple[Command, ...]] = {
    "reconnect": (
        Command(
            "bash HERE/reconnect.sh on >{state}/reconnect.txt",
            "Old addresses work again, over the new ones: reconnect.sh prints each command",
        ),
    ),
    "preflight": (),
    "prepare": (
        Command("cp /proc/PID/root/PATH/etcdctl {state}/.etcdctl", "Keep etcdctl, manifests and certificates"),
        Command("cp {tools}/etcdctl {state}/.etcdctl", "Where etcd does not run", key="tools"),
        Command("sync {state}/.etcdctl"),
        Command("mv {state}/.etcdctl {state}/etcdctl"),
        Command("install TOOLS/etcdutl {state}/etcdutl", key="restore"),
        Command("rm -rf {state}/backup.part"),
        Command("install -d -m 0700 {state}/backup.part/manifests"),
        Command("cp -aL FILES {state}/backup.part/manifests/"),
        Command("cp -aL FILES {state}/backup.part/"),
        Command("sync FILES"),
        Command("mv {state}/backup.part {state}/backup", always=True),
        Command("ETCDCTL snapshot save {state}/before.db", "Take a snapshot, on the host whose line says so"),
        Command(
            "openssl x509 -x509toreq -in DIR/FILE -signkey KEY -out {state}/reissue/FILE/csr",
            "Issue the certificates again, with {new} as one more address: same keys, same end",
        ),
        Command(
            "openssl ca -batch -notext -preserveDN -config {state}/reissue/FILE/cnf -cert CA -keyfile KEY "
            "-in {state}/reissue/FILE/csr -startdate START -enddate END -out {state}/reissue/FILE/crt"
        ),
        Command(EDIT[0], "Put them in place"),
        Command("cat {state}/reissue/FILE/crt >DIR/.FILE.etcd-renumber"),
        Command(EDIT[1]),
        Command(EDIT[2]),
        Command("rm DIR/.FILE.etcd-renumber", "Only after a run that was killed"),
    ),
    "move": (
        Command(
            "ip route replace ADDRESS via GATEWAY dev INTERFACE onlink src {new} proto 147",
            "Let calls to each other member, and to what the kubeconfigs name, leave from {new}",
        ),
        Command("ip route replace ADDRESS dev INTERFACE src {new} proto 147"),
        Command("ip route prepend local {new} dev INTERFACE table local scope host src {new} proto 147"),
        Command(
            "sysctl -qw net.ipv4.conf.all.promote_secondaries=1",
            "Where both addresses are in one subnet: else the kernel deletes {new} together with {old}",
        ),
        Command(EDIT[0], "Write kubeconfigs, kubelet's files and manifests beside those that are in use", always=True),
        Command("sed -E SCRIPT DIR/FILE >DIR/.FILE.etcd-renumber"),
        Command("cat HERE/manifests/FILE >DIR/.FILE.etcd-renumber", always=True),
        Command(EDIT[1], always=True),
        Command("systemctl daemon-reload", "Where kubelet's unit was edited since systemd read it", key="!no_kubelet"),
        Command("systemctl restart kubelet", "See that kubelet can start, while etcd still runs", key="!no_kubelet"),
        Command(
            "ETCDCTL member update ID --peer-urls=https://{at_new}:{peer_port}", "Record the new address", always=True
        ),
        Command(
            "systemctl stop kubelet",
            "Stop kubelet, then the API, then etcd: KILL where one does not end",
            True,
            "!no_kubelet",
        ),
        Command("kill -TERM PID", "", True, "!no_kubelet"),
        Command("kill -KILL PID", key="!no_kubelet"),
        Command("systemctl stop {unit}", "", True, "unit"),
        Command(EDIT[2], "Put the files in place", always=True),
        Command(
            "bash HERE/reconnect.sh again", "Where reconnect.sh is on: what comes for {new} goes to where etcd listens"
        ),
        Command("systemctl daemon-reload", "Start everything on {new}", always=True),
        Command("systemctl reset-failed {unit}", key="unit"),
        Command("systemctl start --no-block {unit}", "", True, "unit"),
        Command("systemctl start kubelet", "", True, "!no_kubelet"),
        Command("rm DIR/.FILE.etcd-renumber", "Only where another member fails meanwhile: take all of it back"),
        Command("ETCDCTL member update ID --peer-urls=https://{at_old}:{peer_port}"),
        Command("ip route del ROUTE proto 147"),
    ),
    "release": (
        Command("ip address del {old} dev lo", "Where reconnect.sh is on"),
        Command("ss -Kt state established src {at_old}", "Close what still calls from {old}"),
        Command("systemctl restart kubelet", "Let pods of the host report {new}"),
    ),
    "finish": (
        Command(
            "ip route replace ADDRESS dev INTERFACE src {new} proto 147", "Only after a reboot: see which one is needed"
        ),
        Command("ip route replace ADDRESS via GATEWAY dev INTERFACE onlink src {new} proto 147"),
        Command("ip route del ROUTE proto 147", "Remove the routes of this change, but for one that is still needed"),
        Command("ip route replace ROUTE proto 147"),
        Command("bash HERE/reconnect.sh off", "Where it is on"),
    ),
    **{
        phase: tuple(Command(*line) for line in lines)
        for phase, lines in (more.COMMANDS | restore_commands.COMMANDS).items()
    },
}
# `undo move` is `move` with the two addresses exchanged. What else an undo runs:
UNDO: dict[str, tuple[Command, ...]] = {
    "prepare": (
        Command(EDIT[0]),
        Command("cat {state}/backup/FILE >DIR/.FILE.etcd-renumber"),
        Command(EDIT[1]),
        Command(EDIT[2]),
        Command("rm DIR/.FILE.etcd-renumber"),
        Command("ip route del ROUTE proto 147"),
        Command("mv {state}/backup {state}/backup.NUMBER"),
    ),
    "move": COMMANDS["move"],
    **{phase: tuple(Command(*line) for line in lines) for phase, lines in (more.UNDO | restore_commands.UNDO).items()},
}


def exchanged(values: Values) -> Values:
    """The same host on its way back."""
    return {
        **values,
        "old": values["new"],
        "new": values["old"],
        "at_old": values["at_new"],
        "at_new": values["at_old"],
    }


def matches(phase: str, values: Values, carried_out: str, verb: str = "apply") -> bool:
    """Whether a line of the journal of this host is one of the page's."""
    return any(is_like(command, values, carried_out) for command in of(phase, values, verb))


def is_on_the_page(phase: str, values: Values, carried_out: str, verb: str, *, done: bool) -> bool:
    """The same with the values of the way there. An undo that was not `done` may have set the routes of its `move` again."""
    if verb != "undo" or phase not in ("move", "leave", "quiesce"):
        return matches(phase, values, carried_out, verb)
    again = not done and carried_out.startswith("ip route ") and matches(phase, values, carried_out, verb)
    return again or matches(phase, exchanged(values), carried_out, verb)


def of(phase: str, values: Values, verb: str = "apply") -> tuple[Command, ...]:
    """What a phase, or its undo, may run in this change."""
    asked = values["asked"].split()
    found = (UNDO if verb == "undo" else COMMANDS).get("move" if phase == "leave" else phase, ())
    if "replace" in asked and phase in ("leave", "move") and verb == "apply":  # the first ends where etcd has stopped
        half = next(n for n, command in enumerate(found) if command.line == EDIT[2])
        found = found[:half] if phase == "leave" else _no_longer_needed(found[:half]) + found[half:]
    return tuple(c for c in found if not c.key or (c.key[1:] not in asked if c.key[0] == "!" else c.key in asked))


def _no_longer_needed(commands: tuple[Command, ...]) -> tuple[Command, ...]:
    return tuple(replace(command, always=False) for command in commands)
