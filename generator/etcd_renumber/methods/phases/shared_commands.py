"""Commands that several phases run, named after the functions in templates/lib/ that run them."""

from __future__ import annotations

from etcd_renumber.methods.command import Command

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


REWRITE_ADDRESS = ("sed -E SCRIPT DIR/FILE", "cat FOLDER/manifests/FILE")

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
