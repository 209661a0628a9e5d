"""A table of members in whatever form people have it: each form is tried, the most certain one first."""

from __future__ import annotations

import re

from etcd_renumber.importers import (
    ansible,
    arrows,
    documents,
    etcdctl,
    hosts_file,
    initial_cluster,
    kubectl_nodes,
    large_document,
    plain_table,
)
from etcd_renumber.importers.cells import RULER, columns_apart, plain
from etcd_renumber.importers.choice import GROUP, OPTION, Choice
from etcd_renumber.importers.lost_hosts import refuse_lost_hosts
from etcd_renumber.importers.networks import networks_of
from etcd_renumber.importers.noise import is_noise
from etcd_renumber.importers.reading import Line, Reading, Row, Table
from etcd_renumber.importers.roles import by_name
from etcd_renumber.importers.shared_addresses import report_shared_addresses
from etcd_renumber.importers.source import ONLY_DOCUMENTS
from etcd_renumber.importers.titles import are_titles, spoken
from etcd_renumber.inputs import limits
from etcd_renumber.model import decoding
from etcd_renumber.model.addresses import may_hold_an_address
from etcd_renumber.model.problem import Problem, Refused


def read_bytes(content: bytes, place: str = "input", choice: Choice | None = None) -> Table:
    """Read a table as it was saved. Where that is no Unicode, each encoding in which its titles are words must say the same."""
    text = decoding.text_of(content, place)
    if text is not None:
        return read_table(text, place, choice)
    if len(content) > limits.TABLE_BYTES:
        return Table(problems=(decoding.unknown(content, place),))
    texts = {one: spoken(one) for one in decoding.guesses(content)}
    tables = [read_table(one, place, choice) for one, titles in texts.items() if titles == max(texts.values())]
    if len({(table.rows, table.workers, table.api_address, table.problems) for table in tables}) == 1:
        return tables[0]
    return Table(problems=(decoding.unknown(content, place),))


def read_table(text: str, place: str = "input", choice: Choice | None = None) -> Table:
    """Read a table of members. `place` is the file's name in the problems; `choice` is what the user says about it."""
    reading = Reading(place, choice or Choice())
    try:
        text = plain(text)
        if not large_document.read(text, reading):
            _read(_lines(text, place), reading)
    except Refused as refused:
        return Table(problems=(*reading.problems, *refused.problems))
    _refuse_unused(reading)
    if not reading.rows and not reading.problems:
        hint = "paste the output of `etcdctl member list`, or a CSV with the columns name, old and new"
        reading.refuse("no line contains a member name and an IP address", hint=hint, code="table-empty")
    # A control plane node that also runs workloads may be listed in both roles.
    members = {(row.name, row.old) for row in reading.rows}
    reading.workers = {row: at for row, at in reading.workers.items() if (row.name, row.old) not in members}
    api_address = _api_address(reading)
    _refuse_twice(reading)
    report_shared_addresses(reading)
    if called := [row.name for row in reading.rows if "worker" in row.name.casefold()]:
        reading.note(
            f"these names look like workers: {', '.join(called)}. If they are not etcd members, move them to "
            "`workers` in mapping.yaml"
        )
    everything = [*reading.rows, *reading.workers, *filter(None, [api_address])]
    networks, has_prefixes = networks_of(everything, text, reading.gateways) if not reading.problems else ((), False)
    return Table(
        rows=tuple(reading.rows),
        skipped=tuple(sorted(reading.skipped.items())),
        problems=tuple(reading.problems),
        warnings=tuple(reading.warnings),
        notes=tuple(reading.notes),
        workers=tuple(reading.workers),
        api_address=api_address,
        networks=networks,
        has_prefixes=has_prefixes,
        settings=reading.settings,
    )


def _api_address(reading: Reading) -> Row | None:
    """Return the VIP, if there is exactly one and it may move. A host's own address is not a VIP."""
    of_hosts = {row.old for row in (*reading.rows, *reading.workers)}
    vips = [row for row in reading.vips if row.old not in of_hosts]
    if len(vips) > 1:
        reading.note(
            f"the input has several VIPs, and none was used: {', '.join(str(row.old) for row in vips)}. If the API's "
            "VIP moves, add it to mapping.yaml as `api_address`"
        )
    elif vips and vips[0].old == vips[0].new:
        reading.note(f"the VIP {vips[0].old} stays the same, so the mapping needs no `api_address`")
    elif vips:
        return vips[0]
    return None


def _lines(text: str, place: str) -> list[Line]:
    """Return the lines that are neither empty nor rulers. Raises Refused if the text is too large."""
    if len(text) > limits.TABLE_BYTES:
        raise limits.too_large(limits.TABLE_BYTES, place, ONLY_DOCUMENTS)
    lines = text.splitlines()
    limits.check_count(len(lines), limits.TABLE_LINES, "lines", place)
    return [Line(n, line) for n, line in enumerate(lines, 1) if not RULER.fullmatch(line) or line.rstrip() == "---"]


def _read(lines: list[Line], reading: Reading) -> None:
    """Read the lines in the first format that recognizes them."""
    if initial_cluster.read(lines, reading):
        return
    kept = []
    for line in lines:
        if is_noise(line.text):
            reading.skip(line)
        else:
            kept.append(line)
    if documents.read(kept, reading):
        return
    rows = [line for line in kept if not RULER.fullmatch(line.text)]
    _check_limits(rows, reading)
    if etcdctl.read(rows, reading):
        return
    if not (kubectl_nodes.read(rows, reading) or arrows.read(rows, reading)):
        if ansible.read(rows, reading):
            return
        if reading.choice.order or reading.choice.titles or not hosts_file.read(rows, reading):
            plain_table.read(_with_titles(lines, rows, reading), reading)
        by_name(reading)
    refuse_lost_hosts(rows, reading)


def _check_limits(lines: list[Line], reading: Reading) -> None:
    for line in lines:
        if len(line.text) > limits.LINE_CHARACTERS:
            raise limits.too_many("characters in this line", limits.LINE_CHARACTERS, reading.at(line.number))
    hosts = sum(may_hold_an_address(line.text) for line in lines)
    limits.check_count(hosts, limits.ENTRIES, "lines with IP addresses", reading.place)


def _with_titles(lines: list[Line], kept: list[Line], reading: Reading) -> list[Line]:
    """The lines, and a comment right above them that has their titles (`# new old name`); # can also be the title of a number."""
    above = [line for line in lines if kept and line.number < kept[0].number]
    if not above or not are_titles(above[-1].text.lstrip("# \t")):
        return kept
    text = above[-1].text.strip()
    reading.skipped.pop(above[-1].number, None)
    is_number = re.match(r"#\s*[,;|\t]", text) or len(kept[0].text.split()) in (
        len(text.split()),
        len(columns_apart(text)),
    )
    return [Line(above[-1].number, text if is_number else text.lstrip("# \t")), *kept]


def _refuse_unused(reading: Reading) -> None:
    """An option of the user that had no meaning for what was pasted, if nothing else is wrong with it."""
    said = reading.choice
    if reading.problems:
        return
    if (said.order or said.titles) and OPTION not in reading.used:
        hint = (
            "omit the option for a fixed format such as `etcdctl member list`. Select variables, keys and titled "
            "columns by name, as in old=ip. List columns without titles in order"
        )
        reading.refuse(f"this form of {OPTION} does not apply to this input", hint=hint, code="columns-not-applicable")
    if said.group is not None and GROUP not in reading.used:
        reading.refuse(
            f"{GROUP} is for an Ansible inventory, but this input is not one",
            hint="omit the option",
            code="group-not-applicable",
        )


def _refuse_twice(reading: Reading) -> None:
    """Report a name that two hosts have, and the rest of a broken line."""
    names: set[str] = set()
    # A line break inside a name such as master1 leaves a skipped line, followed by a member that is named 1.
    may_be_broken = bool(reading.skipped) and any(not row.name.isdigit() for row in reading.rows)
    for row, place in (*reading.rows.items(), *reading.workers.items()):
        if may_be_broken and row.name.isdigit() and row in reading.rows:
            fact = f"the member name in this line is a number, {row.name}, unlike the other names"
            reading.problems.append(
                Problem(
                    fact,
                    place,
                    hint="join this line with the previous line, or add the member name",
                    code="table-name-numeric",
                )
            )
        if row.name in names:
            fact, hint = f"{row.name} is listed twice, with different addresses", "remove one of the entries"
            reading.problems.append(Problem(fact, place, hint=hint, code="member-listed-twice"))
        names.add(row.name)
