"""A matcher for problems, so that tests depend on codes and values instead of on sentences."""

from __future__ import annotations

from etcd_renumber.model.problem import Problem


class Expected:
    """Equal to each problem that has this code and severity and whose message contains all `values`.

    `key`, the end of `place` and a value in `hint` are compared only if they are given.
    """

    def __init__(
        self, code: str, *values: str, severity: str = "error", key: str | None = None, place: str = "", hint: str = ""
    ) -> None:
        self.code = code
        self.values = values
        self.severity = severity
        self.key = key
        self.place = place
        self.hint = hint

    def __eq__(self, other: object) -> bool:
        if not isinstance(other, Problem):
            return NotImplemented
        return (
            (other.code, other.severity) == (self.code, self.severity)
            and all(value in other.fact for value in self.values)
            and self.key in (None, other.key)
            and other.place.endswith(self.place)
            and self.hint in other.hint
        )

    def __repr__(self) -> str:
        return f"Expected({ {name: value for name, value in vars(self).items() if value} })"
