"""Report addresses that appear in the rows of two hosts."""

from __future__ import annotations

from etcd_renumber.importers.reading import Reading, Row
from etcd_renumber.model.change import Address
from etcd_renumber.model.problem import Problem

TWO_CHANGES = "for a planned move, make two changes: first to addresses that no host uses, then to the final addresses"
BETWEEN_MEMBERS = (
    f"{TWO_CHANGES}. If the addresses have already changed, give this host an address that no member has had, "
    "and run `etcd-renumber recover`"
)
WITH_A_WORKER = f"{TWO_CHANGES}. If the addresses have already changed, run `etcd-renumber recover`"


def report_shared_addresses(reading: Reading) -> None:
    """Report two hosts with the same address at the same time, and a new address that was another host's."""
    places = {**reading.rows, **reading.workers}
    olds: dict[Address, Row] = {}
    news: dict[Address, Row] = {}
    for row, place in places.items():
        twins: dict[str, Address] = {}
        for address, owners in ((row.old, olds), (row.new, news)):
            if address and (owner := owners.setdefault(address, row)).name != row.name:
                twins.setdefault(owner.name, address)
        for name, address in twins.items():
            fact = f"{row.name} and {name} have the same address {address}"
            reading.problems.append(Problem(fact, place, hint="correct one of them", code="duplicate-address"))

    for row, place in places.items():
        former = olds.get(row.new) if row.new and row.new != row.old else None
        # If the former owner keeps the address, it was reported as a duplicate above.
        if former is None or former.name == row.name or former.new == former.old:
            continue
        fact = f"the new address {row.new} of {row.name} is the old address of {former.name}"
        code = "address-swap" if former.new == row.old else "address-chain"
        if row in reading.rows and former in reading.rows:
            reading.problems.append(Problem(fact, place, hint=BETWEEN_MEMBERS, code=code))
        else:
            # The members can still be reconnected, or moved without the workers.
            reading.warnings.append(Problem(fact, place, hint=WITH_A_WORKER, severity="warning", code=code))
