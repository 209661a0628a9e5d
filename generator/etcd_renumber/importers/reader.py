"""The entry point of the importers: reads the input of `init --from` and detects its format.

The formats are tried in turn, starting with those that can be recognized most reliably.
"""

from __future__ import annotations

import re
import sys
from typing import BinaryIO

from etcd_renumber.importers.duplicates import report_duplicate_names, report_shared_addresses
from etcd_renumber.importers.formats import (
    ansible,
    arrows,
    documents,
    etcdctl,
    hosts_file,
    initial_cluster,
    kubectl_nodes,
    plain_table,
)
from etcd_renumber.importers.networks import networks_of
from etcd_renumber.importers.options import COLUMNS_OPTION, GROUP_OPTION, ImportOptions
from etcd_renumber.importers.results import Line, Row, Table, TableBuilder
from etcd_renumber.importers.tables.cells import RULER, normalize_text, split_at_gaps
from etcd_renumber.importers.tables.incomplete_hosts import refuse_hosts_without_address
from etcd_renumber.importers.tables.noise import is_noise
from etcd_renumber.importers.tables.roles import assign_roles_by_name
from etcd_renumber.importers.tables.titles import count_non_ascii_titles, is_header
from etcd_renumber.inputs import decoding, limits
from etcd_renumber.model.addresses import may_contain_address
from etcd_renumber.model.problem import Problem, Refused

# A line with which JSON or YAML can start: `{`, `[`, `apiVersion: v1` or `all:`.
DOCUMENT_START = re.compile(r"^(\{|\[\s*\{|[\w-]+:\s)", re.MULTILINE)
SIZE_HINT = (
    f"{limits.RIGHT_FILE}. Only one complete JSON or YAML document may be larger, such as the output of "
    "`kubectl get nodes -o json`"
)


def read_bytes(content: bytes, place: str = "input", options: ImportOptions | None = None) -> Table:
    """Decode a saved table and read it.

    If it is not Unicode, the encodings in which the most titles are known words are tried. They must all give the same
    result.
    """
    text = decoding.decode_text(content, place)
    if text is not None:
        return read_table(text, place, options)
    if len(content) > limits.TABLE_BYTES:
        return Table(problems=(decoding.unknown_encoding_problem(content, place),))
    scores = {guess: count_non_ascii_titles(guess) for guess in decoding.decode_legacy(content)}
    tables = [read_table(guess, place, options) for guess, score in scores.items() if score == max(scores.values())]
    if len({(table.rows, table.workers, table.api_address, table.problems) for table in tables}) == 1:
        return tables[0]
    return Table(problems=(decoding.unknown_encoding_problem(content, place),))


def read_table(text: str, place: str = "input", options: ImportOptions | None = None) -> Table:
    """Read a table of hosts in any supported format. `place` is the file name to use in problems."""
    builder = TableBuilder(place, options or ImportOptions())
    try:
        text = normalize_text(text)
        if not documents.read_large(text, builder):
            _read_lines(_split_lines(text, place), builder)
    except Refused as refused:
        return Table(problems=(*builder.problems, *refused.problems))
    _refuse_unused_options(builder)
    if not builder.rows and not builder.problems:
        hint = "paste the output of `etcdctl member list`, or a CSV with the columns name, old and new"
        builder.refuse("no line contains a member name and an IP address", hint=hint, code="table-empty")
    # A control plane node that also runs workloads may be listed in both roles.
    members = {(row.name, row.old) for row in builder.rows}
    builder.workers = {
        row: row_place for row, row_place in builder.workers.items() if (row.name, row.old) not in members
    }
    api_address = _select_api_address(builder)
    report_duplicate_names(builder)
    report_shared_addresses(builder)
    if worker_like := [row.name for row in builder.rows if "worker" in row.name.casefold()]:
        builder.note(
            f"these names look like workers: {', '.join(worker_like)}. If they are not etcd members, move them to "
            "`workers` in mapping.yaml"
        )
    all_rows = [*builder.rows, *builder.workers, *filter(None, [api_address])]
    networks, has_prefixes = networks_of(all_rows, text, builder.gateways) if not builder.problems else ((), False)
    return Table(
        rows=tuple(builder.rows),
        skipped=tuple(sorted(builder.skipped.items())),
        problems=tuple(builder.problems),
        warnings=tuple(builder.warnings),
        notes=tuple(builder.notes),
        workers=tuple(builder.workers),
        api_address=api_address,
        networks=networks,
        has_prefixes=has_prefixes,
        settings=builder.settings,
    )


def _select_api_address(builder: TableBuilder) -> Row | None:
    """Return the VIP, if there is exactly one and it may move. A host's own address is not a VIP."""
    of_hosts = {row.old for row in (*builder.rows, *builder.workers)}
    vips = [row for row in builder.vips if row.old not in of_hosts]
    if len(vips) > 1:
        builder.note(
            f"the input has several VIPs, and none was used: {', '.join(str(row.old) for row in vips)}. If the API's "
            "VIP moves, add it to mapping.yaml as `api_address`"
        )
    elif vips and vips[0].old == vips[0].new:
        builder.note(f"the VIP {vips[0].old} stays the same, so the mapping needs no `api_address`")
    elif vips:
        return vips[0]
    return None


def _split_lines(text: str, place: str) -> list[Line]:
    """Return the lines that are neither empty nor rulers. Raises Refused if the text is too large."""
    if len(text) > limits.TABLE_BYTES:
        raise limits.too_large(limits.TABLE_BYTES, place, SIZE_HINT)
    lines = text.splitlines()
    limits.check_count(len(lines), limits.TABLE_LINES, "lines", place)
    return [Line(n, line) for n, line in enumerate(lines, 1) if not RULER.fullmatch(line) or line.rstrip() == "---"]


def _read_lines(lines: list[Line], builder: TableBuilder) -> None:
    """Read the lines in the first format that recognizes them."""
    if initial_cluster.read(lines, builder):
        return
    kept = []
    for line in lines:
        if is_noise(line.text):
            builder.skip(line)
        else:
            kept.append(line)
    if documents.read(kept, builder):
        return
    rows = [line for line in kept if not RULER.fullmatch(line.text)]
    _check_limits(rows, builder)
    if etcdctl.read(rows, builder):
        return
    if not (kubectl_nodes.read(rows, builder) or arrows.read(rows, builder)):
        if ansible.read(rows, builder):
            return
        if builder.options.order or builder.options.titles or not hosts_file.read(rows, builder):
            plain_table.read(_with_commented_header(lines, rows, builder), builder)
        assign_roles_by_name(builder)
    refuse_hosts_without_address(rows, builder)


def _check_limits(lines: list[Line], builder: TableBuilder) -> None:
    for line in lines:
        if len(line.text) > limits.LINE_CHARACTERS:
            raise limits.too_many("characters in this line", limits.LINE_CHARACTERS, builder.place_of(line.number))
    hosts = sum(may_contain_address(line.text) for line in lines)
    limits.check_count(hosts, limits.ENTRIES, "lines with IP addresses", builder.place)


def _with_commented_header(lines: list[Line], rows: list[Line], builder: TableBuilder) -> list[Line]:
    """Return the rows, preceded by the comment directly above them if that is a header such as `# new old name`."""
    above = [line for line in lines if rows and line.number < rows[0].number]
    if not above or not is_header(above[-1].text.lstrip("# \t")):
        return rows
    header = above[-1].text.strip()
    builder.skipped.pop(above[-1].number, None)
    # The # can also be the title of a column of row numbers.
    header_widths = (len(header.split()), len(split_at_gaps(header)))
    hash_is_title = re.match(r"#\s*[,;|\t]", header) or len(rows[0].text.split()) in header_widths
    if not hash_is_title:
        header = header.lstrip("# \t")
    return [Line(above[-1].number, header), *rows]


def _refuse_unused_options(builder: TableBuilder) -> None:
    """Report an option that does not apply to this input, unless the input has other errors."""
    options = builder.options
    if builder.problems:
        return
    if (options.order or options.titles) and COLUMNS_OPTION not in builder.used_options:
        hint = (
            "omit the option for a fixed format such as `etcdctl member list`. Select variables, keys and titled "
            "columns by name, as in old=ip. List columns without titles in order"
        )
        builder.refuse(
            f"this form of {COLUMNS_OPTION} does not apply to this input", hint=hint, code="columns-not-applicable"
        )
    if options.group is not None and GROUP_OPTION not in builder.used_options:
        builder.refuse(
            f"{GROUP_OPTION} is for an Ansible inventory, but this input is not one",
            hint="omit the option",
            code="group-not-applicable",
        )


def read_source(source: str) -> bytes:
    """Return the bytes of a file, or of standard input for `-`. Raises Refused if it is unreadable or too large."""
    try:
        if source == "-":
            return _read_within_limits(sys.stdin.buffer, source)
        with open(source, "rb") as file:
            return _read_within_limits(file, source)
    except OSError as error:
        fact = f"cannot read {source}: {error.strerror}"
        hint = "give the path of a file, or - for standard input"
        raise Refused(Problem(fact, hint=hint, code="file-unreadable")) from None


def _read_within_limits(file: BinaryIO, place: str) -> bytes:
    """Return the content of a file. Raises Refused as soon as it exceeds the limit for its kind of input."""
    content = file.read(limits.TABLE_BYTES + 1)
    if len(content) <= limits.TABLE_BYTES:
        return content
    # This also removes the byte order mark and the zeros of UTF-16.
    start = content[:10_000].decode("ascii", "ignore").replace("\0", "")
    if not DOCUMENT_START.search(start):
        raise limits.too_large(limits.TABLE_BYTES, place, SIZE_HINT)
    rest = file.read(limits.DOCUMENT_BYTES + 1 - len(content))
    if len(content) + len(rest) > limits.DOCUMENT_BYTES:
        hint = f"{limits.RIGHT_FILE}. The output of `kubectl get nodes -o wide` is much smaller than JSON or YAML"
        raise limits.too_large(limits.DOCUMENT_BYTES, place, hint)
    return content + rest
