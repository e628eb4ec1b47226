"""Reports the progress of a demo run to a waiting viewer: its stages as they start and end, and their findings."""

from collections.abc import Sequence
from typing import Literal

from pydantic import Field

from incident_commander.core.base import Value
from incident_commander.core.event import Event, EventKind
from incident_commander.core.fixes.plan import Plan
from incident_commander.core.incident import STAGES, Stage
from incident_commander.incidents.event_text import describe_ledger_event

from .vote.model import VoteView

Step = Literal["queue", "start", "company", Stage, "record"]
"""The steps of a run.

A run waits in the queue, starts, simulates until the first alert, goes through each response stage, and writes the
recording.
"""

STEPS: tuple[Step, ...] = ("queue", "start", "company", *STAGES, "record")

_NOT_REPORTED: frozenset[EventKind] = frozenset(("agent.ran", "alert.resent"))
"""The event kinds that are too frequent and too minor to report individually."""
VOTING: frozenset[EventKind] = frozenset(
    ("ballot.cast", "ballot.rejected", "agent.quarantined", "quorum.reached", "quorum.failed")
)
"""The events that change the votes of a round."""


class ProgressReport(Value):
    """One progress report.

    Attributes:
        stage: The current step.
        text: What happened, in a few words.
        share: The fraction of steps that are complete, in [0, 1]. It is None while the run's start time is unknown.
        queued_behind: How many runs must end before this one can start.
        vote: The round of voting, if it has just changed.
    """

    stage: Step
    text: str
    share: float | None = Field(default=None, ge=0, le=1)
    queued_behind: int = Field(default=0, ge=0)
    vote: VoteView | None = None


def build_step_start_progress(step: Step, text: str) -> ProgressReport:
    """Return the progress at the start of a step."""
    return ProgressReport(stage=step, text=text, share=round(STEPS.index(step) / len(STEPS), 3))


def convert_event_to_progress(
    event: Event, step: Step, plans: Sequence[Plan] = (), vote: VoteView | None = None
) -> ProgressReport | None:
    """Return the progress that an event reports, or None if the event reports no progress.

    Args:
        step: The current step before this event.
        plans: The candidate plans, so that a ballot is shown with its plan's name.
        vote: The round of voting after this event.
    """
    if event.kind in _NOT_REPORTED:
        return None
    if event.kind in ("stage.started", "stage.finished"):
        step = next(stage for stage in STAGES if stage == event.payload["stage"])
    done = STEPS.index(step) + (event.kind == "stage.finished")
    return ProgressReport(
        stage=step, text=describe_ledger_event(event, plans).title, share=round(done / len(STEPS), 3), vote=vote
    )
