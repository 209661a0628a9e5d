"""The options --columns, --group and --cluster, which select the columns and the hosts of a table."""

from __future__ import annotations

from collections.abc import Mapping
from dataclasses import dataclass, field

from etcd_renumber.model.problem import Problem, Refused

ROLES = ("name", "old", "new")
COLUMNS_OPTION = "--columns"
GROUP_OPTION = "--group"
CLUSTER_OPTION = "--cluster"
COLUMNS_HINT = (
    "list the columns in order, such as `name,old,new`, with `-` for a column to ignore. Or select them by title: "
    "`name=TITLE,old=TITLE,new=TITLE`"
)


@dataclass(frozen=True)
class ImportOptions:
    """The parsed options.

    `order` has name, old, new or `-` for each column. `titles` maps name, old and new to the title of a column. At most
    one of the two is set.

    `group` is the group of an Ansible inventory whose hosts are the members. `cluster` selects the rows of a table with
    several clusters.
    """

    order: tuple[str, ...] = ()
    titles: Mapping[str, str] = field(default_factory=dict)
    group: str | None = None
    cluster: str | None = None


def parse_import_options(columns: str | None, group: str | None, cluster: str | None = None) -> ImportOptions:
    """Parse the options of `init`. Raises Refused if --columns is invalid."""
    if columns is None:
        return ImportOptions(group=group, cluster=cluster)
    parts = [part.strip() for part in columns.split(",")]
    if "=" in columns:
        pairs = [part.partition("=")[::2] for part in parts]
        titles = {role.strip(): title.strip() for role, title in pairs if title.strip() != "-"}
        _check_roles([role.strip() for role, _ in pairs], columns)
        if not all(titles.values()):
            fact = f"{COLUMNS_OPTION} {columns} contains an empty title"
            raise Refused(Problem(fact, hint=COLUMNS_HINT, code="columns-title-empty"))
        return ImportOptions(titles=titles, group=group, cluster=cluster)
    roles = [part for part in parts if part != "-"]
    _check_roles(roles, columns)
    if missing := [role for role in ("name", "old") if role not in roles]:
        fact = f"{COLUMNS_OPTION} {columns} has no column for {' and '.join(missing)}"
        raise Refused(Problem(fact, hint=COLUMNS_HINT, code="columns-role-missing"))
    return ImportOptions(order=tuple(parts), group=group, cluster=cluster)


def _check_roles(roles: list[str], columns: str | None) -> None:
    unknown = [role for role in roles if role not in ROLES]
    repeated = [role for role in ROLES if roles.count(role) > 1]
    problems = [
        Problem(
            f"{COLUMNS_OPTION} {columns} contains {role or 'an empty entry'}, which is not name, old or new",
            hint=COLUMNS_HINT,
            code="columns-role-unknown",
        )
        for role in unknown
    ]
    problems += [
        Problem(f"{COLUMNS_OPTION} {columns} contains {role} twice", hint=COLUMNS_HINT, code="columns-role-twice")
        for role in repeated
    ]
    if problems:
        raise Refused(*problems)
