"""Lists the action items of postmortems. Identical items share a row, unless each has its own issue."""

from collections import Counter
from collections.abc import Sequence
from datetime import datetime, timedelta
from operator import attrgetter

from ..impact.facts import IncidentFacts
from ..impact.review import ReviewedFollowUp
from ..impact.totals import FollowUpTotal, IncidentTotals, TimeTotals
from ..people.requests import MAX_INCIDENTS_PER_COMMAND
from .tallies import INCIDENTS, IncidentTally, InsightColumn, InsightTable, TallyRow, group_incidents

RESTRICTED = "This follow-up quotes logs or the model. Open the incident's postmortem to read it."
AGE = InsightColumn("age", "Age", "days")
MAX_DONE_AGE = timedelta(days=30)
"""How long after the last edit of a postmortem its done follow-ups are listed, so that a mistake can be corrected."""
_MAX_NAMED_SUBJECTS = 2


def choose_days_to_skip(days: Sequence[TimeTotals], now: datetime, *, lists_all: bool) -> list[TimeTotals]:
    """Return the days whose totals are enough for the tables of follow-ups.

    A row needs only as many of its oldest incidents as one click can tick, unless it `lists_all` of them.
    """
    skipped, listed = [], Counter[str]()
    for day in sorted(days, key=attrgetter("start")):
        follow_ups = day.real.follow_ups
        is_needed = any(lists_all or listed[key] < MAX_INCIDENTS_PER_COMMAND for key in follow_ups)
        if is_needed or _is_recent(day.real.ticked_at, now):
            listed.update({key: total.incidents for key, total in follow_ups.items()})
        else:
            skipped.append(day)
    return skipped


def compute_follow_ups_table(
    incidents: Sequence[IncidentFacts], skipped: IncidentTotals, now: datetime, *, may_read_all: bool
) -> InsightTable:
    """Return the open follow-ups. Those with an issue come first, and then those that the most incidents share.

    Args:
        skipped: The totals of further incidents, which are counted but not listed.
        may_read_all: Whether the reader may see all log lines and a model's own words.
    """
    groups = group_incidents(incidents, lambda facts: facts.review.follow_ups if facts.review else ())
    rows = [_build_row(item, own, now, may_read_all, skipped.follow_ups.get(item.key)) for item, own in groups.items()]
    rows.sort(key=lambda row: (not row.url, -(row.tallies[INCIDENTS.key].value or 0)))
    return InsightTable("Follow-up", (INCIDENTS, AGE), rows, "From")


def compute_done_table(incidents: Sequence[IncidentFacts], now: datetime, *, may_read_all: bool) -> InsightTable:
    """Return the done follow-ups of the postmortems that were edited recently, with the last edited one first."""
    recent = [facts for facts in incidents if _is_recent(facts.ticked_at, now)]
    groups = group_incidents(recent, lambda facts: facts.review.done_follow_ups if facts.review else ())
    items = sorted(groups, key=lambda item: max(facts.ticked_at or now for facts in groups[item]), reverse=True)
    rows = [_build_row(item, groups[item], now, may_read_all) for item in items]
    return InsightTable("Follow-up", (INCIDENTS, AGE), rows, "From")


def _is_recent(ticked_at: datetime | None, now: datetime) -> bool:
    return ticked_at is not None and now - ticked_at < MAX_DONE_AGE


def _build_row(
    item: ReviewedFollowUp,
    incidents: Sequence[IncidentFacts],
    now: datetime,
    may_read_all: bool,
    skipped: FollowUpTotal | None = None,
) -> TallyRow:
    unlisted, since = skipped or (0, now)
    titles = list(dict.fromkeys(facts.title for facts in incidents))
    more = len(titles[_MAX_NAMED_SUBJECTS:]) + unlisted
    age = now - min(since, *(facts.ended_at or facts.opened_at for facts in incidents))
    return TallyRow(
        key=item.key,
        name=RESTRICTED if item.is_restricted and not may_read_all else item.text,
        detail=", ".join(titles[:_MAX_NAMED_SUBJECTS]) + (f" and {more} more" if more else ""),
        tallies={
            INCIDENTS.key: IncidentTally(len(incidents) + unlisted, incidents),
            AGE.key: IncidentTally(max(0, age.days)),
        },
        url=item.url,
        item=item.id,
    )
