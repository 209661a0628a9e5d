"""A mapping.yaml from what hosts have sent: every member that their etcd has, its new address open."""

from __future__ import annotations

from collections.abc import Mapping

from etcd_renumber.inputs.collect import Files, flags_of_etcd
from etcd_renumber.inputs.facts import ABOUT
from etcd_renumber.inputs.mapping_text import Draft, DraftHost, mapping_text
from etcd_renumber.inputs.tables.reading import NAME, Row
from etcd_renumber.model.about_host import about_host
from etcd_renumber.model.addresses import url_of
from etcd_renumber.model.change import Problem


def collected_mapping(cluster: str, found: Mapping[str, Files]) -> tuple[str, dict[str, Files], list[Problem]]:
    """Of the files of each [USER@]HOST: the text, the files by the name of their member, and what is wrong."""
    rows: dict[str, Row] = {}
    listed: dict[str, Row] = {}
    ssh: dict[str, str] = {}
    has, problems = {}, []
    for host, files in found.items():
        flags, about = flags_of_etcd(files), about_host(files.get(ABOUT, b"").decode(errors="replace"))
        row = _row(flags.get("name", ""), flags.get("initial-advertise-peer-urls", ""))
        if row is None:
            hint = "use --host only for etcd members. Add other hosts to the mapping under `workers` or `apiservers`"
            problems.append(
                Problem(
                    f"{host} has no etcd member with a name and an IP address in its peer URL",
                    host,
                    hint=hint,
                    code="host-not-a-member",
                )
            )
            continue
        if row.name in rows:
            problems.append(
                Problem(
                    f"{host} and {ssh[row.name]} both have an etcd member named {row.name}",
                    host,
                    hint="give --host only once for each member",
                    code="member-on-two-hosts",
                )
            )
            continue
        rows[row.name], ssh[row.name] = row, host
        further = [i for i, _ in about.addresses if i.ip != row.old and i.version == row.old.version]
        has[row.name] = ", ".join(str(i.ip) for i in sorted(further, key=lambda i: i.network.num_addresses == 1)[:5])
        listed |= {member.name: member for pair in about.members if (member := _row(*pair))}
    named = {name: found[host] for name, host in ssh.items()}
    for name in sorted(listed.keys() - rows.keys()):  # no ssh goes to an address that only a host has named
        ssh[name] = "".join(next(iter(found)).rpartition("@")[:2]) + str(listed[name].old)
        hint = "the member was added to the mapping. Check its `ssh:` there, then run collect again without --host"
        problems.append(
            Problem(
                f"no facts were collected for the member {name} at {listed[name].old}",
                key=name,
                hint=hint,
                code="member-not-collected",
            )
        )
    members = tuple(
        DraftHost(name, row.old, None, ssh[name], f"the host also has {has[name]}" if has.get(name) else "")
        for name, row in (rows | listed).items()
    )
    return mapping_text(Draft(cluster, members=members)), named, problems


def _row(name: str, urls: str) -> Row | None:
    address = url_of(urls.partition(",")[0]).address
    return Row(name, address, None) if address and NAME.fullmatch(name) else None
