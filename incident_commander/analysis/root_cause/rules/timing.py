"""Rules about timing. A cause should begin first, but not long before its effects."""

from collections.abc import Iterator

from ....domain.base import ServiceName
from ...clues import Clue
from ..candidates import Candidate
from ..resources import SIMULTANEOUS_SECONDS
from ..weighing import CauseContext, rule

_MUCH_LATER_SECONDS = 800.0
_FAINT = 0.4
"""Another service counts as failing earlier only if its anomaly has at least this share of the candidate's score."""


@rule
def older_problem(candidate: Candidate, context: CauseContext) -> Iterator[Clue]:
    if candidate.is_older:
        yield Clue("metrics", "This anomaly began minutes before the alerting service was affected.")


@rule
def usual_at_this_time(candidate: Candidate, context: CauseContext) -> Iterator[Clue]:
    if day := context.recurs(candidate):
        yield Clue("metrics", f"{candidate.service} was just as busy at this time {day}, and no alert fired then.")


@rule
def began_later(candidate: Candidate, context: CauseContext) -> Iterator[Clue]:
    first, felt_at = _first(candidate, context), context.reading.first_affected_at
    # What began by the time the alerting service was affected may still be its cause, whatever stirred before.
    if first and (lag := candidate.onset - first[0]) > SIMULTANEOUS_SECONDS and candidate.onset > (felt_at or 0.0):
        where = "the same service" if first[1] == candidate.service else first[1]
        what = f"These symptoms in {candidate.service} began {lag / 60:.1f} min after an earlier anomaly in {where}."
        yield Clue("metrics", what, min(1.0, lag / _MUCH_LATER_SECONDS))


def _first(candidate: Candidate, context: CauseContext) -> tuple[float, ServiceName] | None:
    """Return the onset and service of the earliest clear anomaly, or None if there is nothing to compare the candidate
    with.
    """
    if candidate not in context.observed or candidate.is_older or len({c.service for c in context.observed}) < 2:
        return None
    clear = _FAINT * max(
        c.deviation.score if c.deviation else 1.0 for c in context.observed if c.service == candidate.service
    )
    rivals = (c for c in context.observed if not c.is_older and (c.deviation is None or c.deviation.score >= clear))
    return min((c.onset, c.service) for c in (candidate, *rivals))
