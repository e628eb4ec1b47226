"""Describes what actually happened in an episode, as entered by a person or inferred from later changes."""

import re
from collections.abc import Iterable, Sequence
from datetime import timedelta
from heapq import nsmallest
from typing import Literal

from incident_commander.core.base import UtcDatetime, Value
from incident_commander.core.diagnosis.findings import FaultKind
from incident_commander.core.fixes.plan import ActionName
from incident_commander.core.telemetry import PRODUCTION, Change

from .episodes import Episode

NOBODY = "none"
"""The value of `cause_service` for a false alarm."""
BEFORE_PAGE = timedelta(minutes=15)
"""The maximum time by which a manually entered time can precede the page. People often enter when the fault began."""
BEFORE_END = timedelta(minutes=15)
"""A change counts as the fix only if the alerts ended within this time after the change."""

Fix = ActionName | Literal["none", "other"]
Rating = Literal["right", "harmless", "harmful"]
_CANDIDATES = 10
_SAYS: tuple[tuple[ActionName, re.Pattern[str]], ...] = (
    ("rollback", re.compile(r"\broll(ed|ing)?[ -]?back\b|\brevert", re.IGNORECASE)),
    ("restart", re.compile(r"\brestart|\breboot", re.IGNORECASE)),
    ("failover", re.compile(r"\bfail(ed)?[ -]?over", re.IGNORECASE)),
)


class EpisodeOutcome(Value):
    """The known facts about one episode. An empty value or None means that the fact is unknown.

    Attributes:
        episode: The episode's name. If no episode has this name, the episode is matched by `paged_at`.
        cause_service: The service at fault, or NOBODY for a false alarm.
        cause_kinds: The kinds of fault that count as a correct diagnosis.
        fix: The fix that people applied: an action from the catalogue, `none` or `other`.
        rating: The rating of the action that the agents would have taken.
        rated: The description of that action.
    """

    source: Literal["person", "changes", "simulation"]
    episode: str = ""
    paged_at: UtcDatetime | None = None
    cause_service: str = ""
    cause_kinds: tuple[FaultKind, ...] = ()
    fix: Fix | None = None
    fix_service: str = ""
    fixed_at: UtcDatetime | None = None
    rating: Rating | None = None
    rated: str = ""
    note: str = ""


class Outcomes(Value):
    """The outcomes that people have entered for a backtest."""

    outcomes: tuple[EpisodeOutcome, ...] = ()


def match_outcomes(
    episodes: Sequence[Episode], outcomes: Sequence[EpisodeOutcome]
) -> tuple[dict[str, EpisodeOutcome], list[EpisodeOutcome]]:
    """Match outcomes to episodes, first by name and then by the closest time.

    Returns:
        The matched outcomes by episode name, and the unmatched outcomes.
    """
    names = {episode.name for episode in episodes}
    pairs: list[tuple[timedelta, int, str]] = []
    for place, outcome in enumerate(outcomes):
        if outcome.episode in names:
            pairs.append((timedelta.min, place, outcome.episode))
        elif (at := outcome.paged_at) is not None:
            during = (each for each in episodes if at - each.paged_at >= -BEFORE_PAGE and at <= (each.ended_at or at))
            pairs += nsmallest(_CANDIDATES, ((abs(each.paged_at - at), place, each.name) for each in during))
    found: dict[str, EpisodeOutcome] = {}
    left = dict(enumerate(outcomes))
    for _, place, name in sorted(pairs):
        if name not in found and place in left:
            found[name] = left.pop(place)
    return found, list(left.values())


def infer_outcome_from_changes(episode: Episode, changes: Iterable[Change]) -> EpisodeOutcome | None:
    """Infer an episode's fix from the last change made to its services shortly before the alerts ended."""
    if episode.ended_at is None:
        return None
    involved = {*episode.services, episode.cause and episode.cause.service, episode.action and episode.action.target}
    since = max(episode.paged_at, episode.ended_at - BEFORE_END)
    late = (
        each for each in changes if each.service and each.service in involved and since < each.at <= episode.ended_at
    )
    # An episode does not know its stage, and a deployment to staging fixes nothing in production.
    change = max((each for each in late if each.is_in(PRODUCTION)), key=lambda each: each.at, default=None)
    if change is None:
        return None
    said = next((action for action, words in _SAYS if words.search(change.summary)), None)
    return EpisodeOutcome(
        source="changes",
        episode=episode.name,
        fix=said,
        fix_service=change.service or "",
        fixed_at=change.at,
        note=f"{change.kind} of {change.service}: {change.summary[:200]}",
    )
