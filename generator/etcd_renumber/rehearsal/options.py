"""The options of `rehearse`."""

from __future__ import annotations

from dataclasses import dataclass
from pathlib import Path

from etcd_renumber.model.change import Change
from etcd_renumber.model.problem import Problem


@dataclass(frozen=True)
class Options:
    """The command-line options of a rehearsal."""

    # A version, or a folder with etcd's programs.
    etcd: str | None = None
    # The data that the test cluster starts with.
    snapshot: Path | None = None
    writers: int = 4
    crash: bool = False
    # The failure drills, as they were typed.
    fail: tuple[str, ...] = ()
    control_plane: bool = False
    # Only with `control_plane`: NAME:PORT, "none", or None for the lab's default.
    endpoint: str | None = None


def format_options(options: Options) -> tuple[str, ...]:
    """Return the options that change what is rehearsed, as they were typed."""
    arguments = []
    if options.control_plane:
        arguments.append("--control-plane")
    if options.endpoint:
        arguments.append(f"--endpoint {options.endpoint}")
    arguments += [f"--fail {drill}" for drill in options.fail]
    if options.crash:
        arguments.append("--crash")
    if options.snapshot:
        arguments.append(f"--snapshot {options.snapshot.name}")
    return tuple(arguments)


def validate_crash_option(change: Change, options: Options) -> list[Problem]:
    """Return the reasons why the change's method cannot be rehearsed with --crash."""
    if not options.crash:
        return []
    mapping = change.cluster.mapping
    problems = []
    if change.method.needs_quorum:
        fact = f"--crash works only with bridge and restore: it removes the quorum that {mapping.method} needs"
        problems.append(Problem(fact, code="crash-removes-quorum"))
    if not change.method.same_cluster and not mapping.accept_loss:
        hint = "set accept_loss: true in the mapping, or rehearse without --crash; the method `bridge` loses no data"
        fact = "--crash removes the quorum, so the preflight of `restore` would fail"
        problems.append(Problem(fact, hint=hint, code="crash-needs-accept-loss"))
    return problems
