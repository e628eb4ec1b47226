"""Lists the action items of postmortems. Identical items share a row, unless each has its own issue."""

from collections.abc import Sequence
from datetime import datetime, timedelta

from incident_commander.core.texts.messages import format_shortened_list

from ..impact.facts import IncidentFacts
from ..impact.review import ReviewedFollowUp
from .tallies import INCIDENTS, IncidentTally, InsightColumn, InsightTable, TallyRow, count_incidents, group_incidents

RESTRICTED = "This follow-up quotes logs or the model. Open the incident's postmortem to read it."
AGE = InsightColumn("age", "Age", "days")
MAX_DONE_AGE = timedelta(days=30)
"""How long after the last edit of a postmortem its done follow-ups are listed, so that a mistake can be corrected."""
_MAX_NAMED_SUBJECTS = 2


def compute_follow_ups_table(incidents: Sequence[IncidentFacts], now: datetime, *, may_read_all: bool) -> InsightTable:
    """Return the open follow-ups. Those with an issue come first, and then those that the most incidents share.

    Args:
        may_read_all: Whether the reader may see all log lines and a model's own words.
    """
    groups = group_incidents(incidents, lambda facts: facts.review.follow_ups if facts.review else ())
    rows = [_build_row(item, own, now, may_read_all) for item, own in groups.items()]
    rows.sort(key=lambda row: (not row.url, -len(row.tallies[INCIDENTS.key].incidents)))
    return InsightTable("Follow-up", (INCIDENTS, AGE), rows, "From")


def compute_done_table(incidents: Sequence[IncidentFacts], now: datetime, *, may_read_all: bool) -> InsightTable:
    """Return the done follow-ups of the postmortems that were edited recently, with the last edited one first."""
    edited = [facts for facts in incidents if facts.review and facts.review.done_follow_ups]
    recent = [facts for facts in edited if now - _get_edit_time(facts) < MAX_DONE_AGE]
    groups = group_incidents(recent, lambda facts: facts.review.done_follow_ups if facts.review else ())
    items = sorted(groups, key=lambda item: max(map(_get_edit_time, groups[item])), reverse=True)
    rows = [_build_row(item, groups[item], now, may_read_all) for item in items]
    return InsightTable("Follow-up", (INCIDENTS, AGE), rows, "From")


def _get_edit_time(facts: IncidentFacts) -> datetime:
    return (facts.review and facts.review.edited_at) or facts.opened_at


def _build_row(
    item: ReviewedFollowUp, incidents: Sequence[IncidentFacts], now: datetime, may_read_all: bool
) -> TallyRow:
    titles = list(dict.fromkeys(facts.title for facts in incidents))
    age = now - min(facts.ended_at or facts.opened_at for facts in incidents)
    return TallyRow(
        key=f"{item.id} {item.url} {item.is_restricted}",
        name=RESTRICTED if item.is_restricted and not may_read_all else item.text,
        detail=format_shortened_list(titles, _MAX_NAMED_SUBJECTS),
        tallies={INCIDENTS.key: count_incidents(incidents), AGE.key: IncidentTally(max(0, age.days))},
        url=item.url,
        item=item.id,
    )
