"""Commands that several phases run, named after the functions in templates/lib/ that run them."""

from __future__ import annotations

from etcd_renumber.model.command_pattern import Command

STAGED = "DIR/.FILE.etcd-renumber"


def stage_and_install(*sources: str, required: bool = False) -> tuple[Command, ...]:
    """Return the commands that stage the output of one of these commands as a file, and install it."""
    return (
        Command(f"cp -a DIR/FILE {STAGED}", required),
        *(Command(f"{source} >{STAGED}") for source in sources),
        Command(f"sync {STAGED}", required),
        Command(f"mv {STAGED} DIR/FILE", required),
        Command(f"rm {STAGED}"),
    )


# The reviewed version of one of this node's configuration files, which `save_original` keeps.
ORIGINAL = "{state}/config{config}"

SAVE_ORIGINAL = (
    Command(f"install -D -m 0600 {{config}} {ORIGINAL}.part"),
    Command(f"sync {ORIGINAL}.part"),
    Command(f"mv {ORIGINAL}.part {ORIGINAL}"),
)


def stage_config(*editors: str) -> tuple[Command, ...]:
    """Return the commands of `stage_config FILE EDITOR...` for each of these editors, and of the installation."""
    return (*SAVE_ORIGINAL, *stage_and_install(*(f"{editor} {ORIGINAL}" for editor in editors)))


def _edit_hosts_file(direction: str) -> tuple[Command, ...]:
    editor = f"renumbered_hosts_file /etc/hosts {direction}"
    return stage_and_install(editor, editor + " {host}")


STAGE_HOST_ENTRIES = (
    *(Command(command.pattern.replace("{config}", "/etc/hosts")) for command in SAVE_ORIGINAL),
    *_edit_hosts_file("new"),
)
UNSTAGE_HOST_ENTRIES = (*_edit_hosts_file("old"), *stage_and_install("cat {state}/config/etc/hosts"))

DELETE_KUBE_PROXY_POD = Command("admin_api DELETE /api/v1/namespaces/kube-system/pods/OBJECT")
DELETE_ENDPOINT_CHAIN = Command("nsenter --target NUMBER --mount nft delete chain NFT_FAMILY kube-proxy ENDPOINT_CHAIN")
STOP_PROCESSES = (Command("kill -TERM PIDS"), Command("kill -KILL PIDS"))

REWRITE_ADDRESS = ("sed -E SCRIPT DIR/FILE", "cat FOLDER/manifests/FILE")
UNMASK_MANIFEST = Command(
    f"with_secrets FOLDER/manifests/FILE FOLDER/masked/FILE {{state}}/backup/manifests/FILE >{STAGED}",
    when=lambda topology: topology.moves_cluster,
)

REISSUE_CERTIFICATES = (
    Command("openssl x509 -x509toreq -in DIR/FILE -signkey KEY -out {state}/reissue/FILE/csr"),
    Command(
        "openssl ca -batch -notext -preserveDN -config {state}/reissue/FILE/cnf -cert CA -keyfile KEY "
        "-in {state}/reissue/FILE/csr -startdate START -enddate END -out {state}/reissue/FILE/SIGNED"
    ),
    *stage_and_install("cat {state}/reissue/FILE/SIGNED"),
)

ADD_ROUTES = (
    Command("ip route ADD ADDRESS NEXT_HOP src {new} proto 147"),
    Command("ip route prepend local {new} dev INTERFACE table local scope host src {new} proto 147"),
)
REMOVE_ROUTE = Command("ip route del ROUTE proto 147")
