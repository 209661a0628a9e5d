"""Failure drills: the values of `--fail`. They are checked against the plan before a test cluster starts."""

from __future__ import annotations

from dataclasses import dataclass

from etcd_renumber.model.change import Change, PlanStep
from etcd_renumber.model.problem import Problem, Refused


@dataclass(frozen=True)
class KillDrill:
    """The runbook of `host` is killed after `after` commands of `phase`, and then run again."""

    host: str
    phase: str
    after: int


@dataclass(frozen=True)
class DownDrill:
    """`host` is down when another host begins its first phase with a health check. That check must fail."""

    host: str
    # The number of the step that runs this phase.
    step: int


@dataclass(frozen=True)
class Drills:
    """All drills of one rehearsal."""

    kills: tuple[KillDrill, ...] = ()
    downs: tuple[DownDrill, ...] = ()

    def kill_for(self, step: PlanStep) -> KillDrill | None:
        """Return the drill that kills this step, if there is one."""
        return next((kill for kill in self.kills if (kill.host, kill.phase) == (step.host, step.phase)), None)

    def down_for(self, step: PlanStep) -> DownDrill | None:
        """Return the drill that stops a member before this step, if there is one."""
        return next((down for down in self.downs if down.step == step.line), None)


class InvalidDrill(ValueError):
    """A value of `--fail` that does not fit the plan. `code` is the code of the problem."""

    def __init__(self, reason: str, code: str) -> None:
        super().__init__(reason)
        self.code = code


def parse_drills(values: list[str], change: Change) -> Drills:
    """Parse values of the forms HOST:PHASE:N and HOST:down. Raises Refused with all that do not fit the plan."""
    kills = []
    downs = []
    problems = []
    for value in values:
        try:
            drill = _parse_drill(value, change)
        except InvalidDrill as error:
            hint = "use HOST:PHASE:N to kill the runbook after N commands of that phase, or HOST:down to stop a member"
            problems.append(Problem(f"--fail {value}: {error}", hint=hint, code=error.code))
            continue
        if isinstance(drill, KillDrill):
            kills.append(drill)
        else:
            downs.append(drill)
    if problems:
        raise Refused(*problems)
    return Drills(tuple(kills), tuple(downs))


def _parse_drill(value: str, change: Change) -> KillDrill | DownDrill:
    host, _, rest = value.partition(":")
    names = [member.name for member in change.cluster.mapping.members]
    if host not in names:
        raise InvalidDrill(f"there is no member {host!r}; the members are {', '.join(names)}", "drill-unknown-member")
    if rest == "down":
        return _down_drill(host, change)

    phase, _, count = rest.partition(":")
    steps = [step for step in change.order if step.kind == "phase" and step.host in (host, "-")]
    phases = list(dict.fromkeys(step.phase for step in steps))
    if phase not in phases:
        raise InvalidDrill(f"{host} has no phase {phase!r}; its phases are {', '.join(phases)}", "drill-unknown-phase")
    if not count.isdecimal():
        raise InvalidDrill(f"{count!r} is not a number of commands", "drill-invalid-count")
    return KillDrill(host, phase, int(count))


def _down_drill(host: str, change: Change) -> DownDrill:
    for step in change.member_steps_with():
        if step.phase in change.method.health_checked_phases and step.host not in (host, "-"):
            return DownDrill(host, step.line)
    raise InvalidDrill("no other member runs a health check that could detect this failure", "drill-not-detectable")
