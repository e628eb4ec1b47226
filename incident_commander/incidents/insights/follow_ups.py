"""Lists the open action items of postmortems. Identical items share a row, unless each has its own issue."""

from collections.abc import Sequence

from incident_commander.core.texts.messages import format_shortened_list

from ..impact.facts import IncidentFacts
from ..impact.review import OpenFollowUp
from .tallies import INCIDENTS, InsightTable, TallyRow, count_incidents, group_incidents

RESTRICTED = "This follow-up quotes logs or the model. Open the incident's postmortem to read it."
_MAX_NAMED_SUBJECTS = 2


def compute_follow_ups_table(incidents: Sequence[IncidentFacts], *, may_read_all: bool) -> InsightTable:
    """Return the open follow-ups. Those with an issue come first, and then those that the most incidents share.

    Args:
        may_read_all: Whether the reader may see all log lines and a model's own words.
    """
    groups = group_incidents(incidents, lambda facts: facts.review.follow_ups if facts.review else ())
    rows = [_build_row(item, own, may_read_all) for item, own in groups.items()]
    rows.sort(key=lambda row: (not row.url, -len(row.tallies[INCIDENTS.key].incidents)))
    return InsightTable("Follow-up", (INCIDENTS,), rows, "From")


def _build_row(item: OpenFollowUp, incidents: Sequence[IncidentFacts], may_read_all: bool) -> TallyRow:
    titles = list(dict.fromkeys(facts.title for facts in incidents))
    return TallyRow(
        key=f"{item.id} {item.url} {item.is_restricted}",
        name=RESTRICTED if item.is_restricted and not may_read_all else item.text,
        detail=format_shortened_list(titles, _MAX_NAMED_SUBJECTS),
        tallies={INCIDENTS.key: count_incidents(incidents)},
        url=item.url,
        item=item.id,
    )
