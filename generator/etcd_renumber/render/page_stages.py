"""The stages in RUNBOOK.md: a row on the first sheet, and a table of steps, for each."""

from __future__ import annotations

from dataclasses import dataclass

from etcd_renumber.model.change import Change
from etcd_renumber.render.markdown import escape_cells
from etcd_renumber.render.page_batches import batch_rows
from etcd_renumber.render.page_steps import step_range, step_rows


@dataclass(frozen=True)
class ShownStage:
    """A stage that has steps in this change."""

    name: str
    title: str
    question: str
    steps: str  # such as "1 to 22"
    rows: list[list[str]]


def shown_stages(change: Change) -> list[ShownStage]:
    """Return the stages in order."""
    rows_of = batch_rows if change.cluster.mapping.moves_cluster else step_rows
    return [
        ShownStage(stage.name, stage.title, stage.question, step_range(lines), escape_cells(rows_of(change, lines)))
        for stage, lines in change.stages.items()
    ]
