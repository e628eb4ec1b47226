"""Turns ledger events into timeline rows: one line each, with details on demand."""

from collections.abc import Sequence

from ..agents.event_text import Tone, event_text
from ..domain.base import Value
from ..domain.event import Event, EventKind
from ..domain.plan import Plan
from ..domain.texts import wording as text


class TimelineRow(Value):
    """One event. `title` says in words what `tone` shows as a colour."""

    sequence: int
    at: str
    moment: str
    kind: EventKind
    actor: str
    title: str
    detail: str = ""
    tone: Tone = "plain"


def timeline_row(event: Event, plans: Sequence[Plan] = ()) -> TimelineRow:
    """Convert an event to a row, with its time on the incident's clock.

    Args:
        plans: The candidate plans, so that a ballot shows its plan's name instead of the digest.
    """
    title, detail, tone = event_text(event, plans)
    return TimelineRow(
        sequence=event.sequence,
        at=text.clock_time(event.occurred_at),
        moment=event.occurred_at.isoformat(),
        kind=event.kind,
        actor=event.actor,
        title=title,
        detail=detail,
        tone=tone,
    )
