"""Failure drills: what `--fail` asks for, checked against the plan before anything is built."""

from __future__ import annotations

from dataclasses import dataclass

from etcd_renumber.model.change import Change, Line
from etcd_renumber.model.problem import Problem, Refused


@dataclass(frozen=True)
class Kill:
    """The runbook of `host` is killed after its `after`th command in `phase`, then run again."""

    host: str
    phase: str
    after: int


@dataclass(frozen=True)
class Down:
    """`host` is down when the first gated phase begins on another host (at `line`): the gate must hold."""

    host: str
    line: int


@dataclass(frozen=True)
class Drills:
    """All that was asked for."""

    kills: tuple[Kill, ...] = ()
    downs: tuple[Down, ...] = ()

    def kill(self, line: Line) -> Kill | None:
        """The kill that belongs to this line."""
        return next((k for k in self.kills if (k.host, k.phase) == (line.host, line.phase)), None)


class InvalidDrill(ValueError):
    """A value of `--fail` that does not fit the plan. `code` is the code of the problem."""

    def __init__(self, reason: str, code: str) -> None:
        super().__init__(reason)
        self.code = code


def drills(asked: list[str], change: Change) -> Drills:
    """`asked` are HOST:PHASE:N and HOST:down. Raises Refused with everything that the plan does not have."""
    kills, downs, problems = [], [], []
    for text in asked:
        try:
            drill = _drill(text, change)
        except InvalidDrill as error:
            hint = "use HOST:PHASE:N to kill the runbook after N commands of that phase, or HOST:down to stop a member"
            problems.append(Problem(f"--fail {text}: {error}", hint=hint, code=error.code))
            continue
        if isinstance(drill, Kill):
            kills.append(drill)
        else:
            downs.append(drill)
    if problems:
        raise Refused(*problems)
    return Drills(tuple(kills), tuple(downs))


def _drill(text: str, change: Change) -> Kill | Down:
    host, _, rest = text.partition(":")
    phase, _, number = rest.partition(":")
    names = [m.name for m in change.cluster.mapping.members]
    if host not in names:
        raise InvalidDrill(f"there is no member {host!r}; the members are {', '.join(names)}", "drill-unknown-member")
    if rest == "down":
        line = next(
            (n.line for n in change.order_with() if n.phase in change.method.gated and n.host not in (host, "-")), 0
        )
        if not line:
            raise InvalidDrill(
                "no other member runs a health check that could detect this failure", "drill-not-detectable"
            )
        return Down(host, line)
    phases = list(dict.fromkeys(n.phase for n in change.order if n.kind == "phase" and n.host in (host, "-")))
    if phase not in phases:
        raise InvalidDrill(f"{host} has no phase {phase!r}; its phases are {', '.join(phases)}", "drill-unknown-phase")
    if not number.isdecimal():
        raise InvalidDrill(f"{number!r} is not a number of commands", "drill-invalid-count")
    return Kill(host, phase, int(number))
