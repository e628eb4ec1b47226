"""What really happened in an episode: as a person wrote it down, or as far as later changes show it."""

import re
from collections.abc import Iterable, Sequence
from datetime import timedelta
from heapq import nsmallest
from typing import Literal

from ..domain.base import UtcDatetime, Value
from ..domain.findings import FaultKind
from ..domain.plan import ActionName
from ..domain.telemetry import PRODUCTION, Change
from .episodes import Episode

NOBODY = "none"
"""The service at fault in a false alarm."""
BEFORE_PAGE = timedelta(minutes=15)
"""How long before a page a time that a person gives for it may lie: they often note when the fault began."""
BEFORE_END = timedelta(minutes=15)
"""How long before the end of the alerts a change may lie to count as the fix."""

Fix = ActionName | Literal["none", "other"]
Rating = Literal["right", "harmless", "harmful"]
_CANDIDATES = 10
_SAYS: tuple[tuple[ActionName, re.Pattern[str]], ...] = (
    ("rollback", re.compile(r"\broll(ed|ing)?[ -]?back\b|\brevert", re.IGNORECASE)),
    ("restart", re.compile(r"\brestart|\breboot", re.IGNORECASE)),
    ("failover", re.compile(r"\bfail(ed)?[ -]?over", re.IGNORECASE)),
)


class Outcome(Value):
    """What is known of one episode. Empty and None mean: not known.

    Attributes:
        episode: Its name; if no episode has it, `paged_at` finds the episode.
        cause_service: NOBODY for a false alarm.
        cause_kinds: Any of these is the right word for the fault.
        fix: What people did: an action of the catalogue, nothing, or something else.
        rating: Of the action that the agents would have taken, which was `rated`.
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
    """What people have filled in."""

    outcomes: tuple[Outcome, ...] = ()


def matched(episodes: Sequence[Episode], outcomes: Sequence[Outcome]) -> tuple[dict[str, Outcome], list[Outcome]]:
    """The outcome of each episode by its name, and the outcomes that belong to none. The nearest in time come first."""
    names = {episode.name for episode in episodes}
    pairs: list[tuple[timedelta, int, str]] = []
    for place, outcome in enumerate(outcomes):
        if outcome.episode in names:
            pairs.append((timedelta.min, place, outcome.episode))
        elif (at := outcome.paged_at) is not None:
            during = (each for each in episodes if at - each.paged_at >= -BEFORE_PAGE and at <= (each.ended_at or at))
            pairs += nsmallest(_CANDIDATES, ((abs(each.paged_at - at), place, each.name) for each in during))
    found: dict[str, Outcome] = {}
    left = dict(enumerate(outcomes))
    for _, place, name in sorted(pairs):
        if name not in found and place in left:
            found[name] = left.pop(place)
    return found, list(left.values())


def from_changes(episode: Episode, changes: Iterable[Change]) -> Outcome | None:
    """The fix, if a service of the episode was changed after the page and its alerts ended soon after that."""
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
    return Outcome(
        source="changes",
        episode=episode.name,
        fix=said,
        fix_service=change.service or "",
        fixed_at=change.at,
        note=f"{change.kind} of {change.service}: {change.summary[:200]}",
    )
