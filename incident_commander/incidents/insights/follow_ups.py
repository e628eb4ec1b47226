"""Lists the action items of postmortems. Identical items share a row, unless each has its own issue."""

from collections.abc import Sequence
from datetime import datetime, timedelta

from ..impact.groups import FollowUpProfile, IncidentGroup, list_oldest_members
from ..impact.review import ReviewedFollowUp
from ..people.requests import MAX_INCIDENTS_PER_COMMAND
from .tallies import (
    INCIDENTS,
    IncidentTally,
    InsightColumn,
    InsightTable,
    TallyRow,
    count_incidents,
    split_groups,
    sum_sizes,
)

FollowUpGroup = IncidentGroup[FollowUpProfile]
RESTRICTED = "This follow-up quotes logs or the model. Open the incident's postmortem to read it."
AGE = InsightColumn("age", "Age", "days")
MAX_DONE_AGE = timedelta(days=30)
"""How long after the last edit of a postmortem its done follow-ups are listed, so that a mistake can be corrected."""
_MAX_NAMED_SUBJECTS = 2


def compute_follow_ups_table(groups: Sequence[FollowUpGroup], now: datetime, *, may_read_all: bool) -> InsightTable:
    """Return the open follow-ups. Those with an issue come first, and then those that the most incidents share.

    Args:
        may_read_all: Whether the reader may see all log lines and a model's own words.
    """
    by_item = split_groups(groups, lambda group: group.profile.open)
    rows = [_build_row(item, own, now, may_read_all) for item, own in by_item.items()]
    rows.sort(key=lambda row: (not row.url, -(row.tallies[INCIDENTS.key].value or 0)))
    return InsightTable("Follow-up", (INCIDENTS, AGE), rows, "From")


def compute_done_table(groups: Sequence[FollowUpGroup], now: datetime, *, may_read_all: bool) -> InsightTable:
    """Return the done follow-ups of the postmortems that were edited recently, with the last edited one first."""
    recent = [group for group in groups if _is_recent(group.profile.ticked_at, now)]
    by_item = split_groups(recent, lambda group: group.profile.done)
    items = sorted(
        by_item, key=lambda item: max(group.profile.ticked_at or now for group in by_item[item]), reverse=True
    )
    rows = [_build_row(item, by_item[item], now, may_read_all) for item in items]
    return InsightTable("Follow-up", (INCIDENTS, AGE), rows, "From")


def _is_recent(ticked_at: datetime | None, now: datetime) -> bool:
    return ticked_at is not None and now - ticked_at < MAX_DONE_AGE


def _build_row(item: ReviewedFollowUp, groups: Sequence[FollowUpGroup], now: datetime, may_read_all: bool) -> TallyRow:
    oldest = list_oldest_members(groups, MAX_INCIDENTS_PER_COMMAND)
    titles = list(dict.fromkeys(incident.title for incident in oldest))
    more = len(titles[_MAX_NAMED_SUBJECTS:]) + sum_sizes(groups) - len(oldest)
    age = now - min(group.since for group in groups)
    return TallyRow(
        key=item.key,
        name=RESTRICTED if item.is_restricted and not may_read_all else item.text,
        detail=", ".join(titles[:_MAX_NAMED_SUBJECTS]) + (f" and {more} more" if more else ""),
        tallies={INCIDENTS.key: count_incidents(groups), AGE.key: IncidentTally(max(0, age.days))},
        url=item.url,
        item=item.id,
        oldest=oldest,
    )
