"""Reports names and addresses that appear in the rows of two hosts."""

from __future__ import annotations

from etcd_renumber.importers.results import Row, TableBuilder
from etcd_renumber.model.addresses import Address
from etcd_renumber.model.problem import Problem

TWO_CHANGES = "for a planned move, make two changes: first to addresses that no host uses, then to the final addresses"
BETWEEN_MEMBERS = (
    f"{TWO_CHANGES}. If the addresses have already changed, give this host an address that no member has had, "
    "and run `etcd-renumber recover`"
)
WITH_A_WORKER = f"{TWO_CHANGES}. If the addresses have already changed, run `etcd-renumber recover`"


def report_shared_addresses(builder: TableBuilder) -> None:
    """Report two hosts with the same address at the same time, and a new address that was another host's."""
    places = {**builder.rows, **builder.workers}
    olds: dict[Address, Row] = {}
    news: dict[Address, Row] = {}
    for row, place in places.items():
        shared_with: dict[str, Address] = {}
        for address, owners in ((row.old, olds), (row.new, news)):
            if address and (owner := owners.setdefault(address, row)).name != row.name:
                shared_with.setdefault(owner.name, address)
        for name, address in shared_with.items():
            fact = f"{row.name} and {name} have the same address {address}"
            builder.problems.append(Problem(fact, place, hint="correct one of them", code="duplicate-address"))

    for row, place in places.items():
        former = olds.get(row.new) if row.new and row.new != row.old else None
        # If the former owner keeps the address, it was reported as a duplicate above.
        if former is None or former.name == row.name or former.new == former.old:
            continue
        fact = f"the new address {row.new} of {row.name} is the old address of {former.name}"
        code = "address-swap" if former.new == row.old else "address-chain"
        if row in builder.rows and former in builder.rows:
            builder.problems.append(Problem(fact, place, hint=BETWEEN_MEMBERS, code=code))
        else:
            # The members can still be reconnected, or moved without the workers.
            builder.warnings.append(Problem(fact, place, hint=WITH_A_WORKER, severity="warning", code=code))


def report_duplicate_names(builder: TableBuilder) -> None:
    """Report a name that two hosts have, and a name that seems to be the rest of a broken line."""
    names: set[str] = set()
    # A line break inside a name such as master1 leaves a skipped line, followed by a member that is named 1.
    may_be_broken = bool(builder.skipped) and any(not row.name.isdigit() for row in builder.rows)
    for row, place in (*builder.rows.items(), *builder.workers.items()):
        if may_be_broken and row.name.isdigit() and row in builder.rows:
            fact = f"the member name in this line is a number, {row.name}, unlike the other names"
            hint = "join this line with the previous line, or add the member name"
            builder.problems.append(Problem(fact, place, hint=hint, code="table-name-numeric"))
        if row.name in names:
            fact = f"{row.name} is listed twice, with different addresses"
            builder.problems.append(Problem(fact, place, hint="remove one of the entries", code="member-listed-twice"))
        names.add(row.name)
