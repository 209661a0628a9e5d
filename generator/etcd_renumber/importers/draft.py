"""Turns a table into the draft of a mapping."""

from __future__ import annotations

from etcd_renumber.importers.results import Table
from etcd_renumber.inputs.mapping_text import Draft, DraftAddress, DraftHost

WORKERS_COMMENT = (
    "Workers with addresses make this a move of the whole cluster, which needs `method: rolling` and "
    "`addresses: both`. Without this list, only the members move."
)


def draft_of(cluster: str, table: Table) -> Draft:
    """Return the mapping that a table describes.

    `networks` would turn a change of members into a move of the whole cluster, so only such a move gets it. If the
    table has no new address for any worker or the VIP, they become comments: the mapping is complete without them.
    """
    api = table.api_address
    moves_cluster = any(row.new for row in table.workers) or bool(api and api.new)
    networks = table.networks if moves_cluster else ()
    return Draft(
        cluster,
        members=tuple(DraftHost(row.name, row.old, row.new) for row in table.rows),
        workers=tuple(DraftHost(row.name, row.old, row.new) for row in table.workers),
        api_address=DraftAddress(api.old, api.new) if api else None,
        networks=networks if table.has_prefixes else (),
        suggested_networks=() if table.has_prefixes else networks,
        settings=table.settings,
        comments={"workers": WORKERS_COMMENT},
        as_comments=() if moves_cluster else ("workers", "api_address"),
    )
