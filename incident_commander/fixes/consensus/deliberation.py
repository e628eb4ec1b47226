"""Opens voting rounds, and decides after each round whether to run the plan, vote again or ask a person."""

from collections.abc import Iterable
from datetime import datetime, timedelta
from typing import Literal

from incident_commander.core.base import IncidentId
from incident_commander.core.fixes.ballot import Round, Tally
from incident_commander.core.fixes.plan import Plan

from .poll import Poll

ROUND_LASTS = timedelta(seconds=30)
"""How long a round of voting accepts ballots."""
BALLOT_LIFE = timedelta(minutes=10)
"""How long a ballot is valid, measured on the incident's clock. After this time, its evidence may be out of date."""

Following = Literal["certified", "again", "person"]


def open_poll(incident_id: IncidentId, round: int, plans: Iterable[Plan], now: datetime) -> Poll:
    """Open a voting round on the given plans. `now` is the time on the incident's clock."""
    return Poll(
        incident_id=incident_id,
        round=round,
        candidates=frozenset(plan.digest for plan in plans),
        opened_at=now,
        deadline=now + ROUND_LASTS,
        expires_at=now + BALLOT_LIFE,
    )


def decide_step_after_round(outcome: Tally, opened: Round) -> Following:
    """Return the step that follows a voting round.

    If there is no quorum, the voters share their evidence and vote once more. If that round also fails, a person
    decides. The number of rounds is therefore limited, regardless of how the voters behave.
    """
    if outcome.certificate is not None:
        return "certified"
    return "again" if opened.why in ("first", "stale", "renewed") else "person"
