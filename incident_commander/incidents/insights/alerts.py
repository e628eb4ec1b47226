"""Ranks alert rules by how often they paged somebody. An incident counts for its leading alert only."""

from collections.abc import Sequence

from incident_commander.core.texts.messages import format_shortened_list

from ..impact.facts import IncidentFacts
from .rule_changes import count_pages, suggest_rule_change
from .staff import Staff
from .tallies import (
    INCIDENTS,
    NIGHT_PAGES,
    PAGES,
    InsightColumn,
    InsightTable,
    TallyRow,
    count_incidents,
    group_incidents,
    sum_parts,
)

AT_NIGHT = InsightColumn("at-night", "Opened at night")
CLEARED = InsightColumn("cleared", "Cleared by itself")
UNPAGED = "unpaged"
"""The key of the total of urgent incidents for which no page was delivered."""
_MAX_NAMED_SERVICES = 3


def compute_alerts_table(incidents: Sequence[IncidentFacts], staff: Staff) -> InsightTable:
    """Return the alert rules that opened these real incidents, noisiest first.

    Pages are shown only if there were any. If some incidents paged nobody, pages understate the noise, so the table
    also counts the incidents that were opened at night.
    """
    unpaged = count_incidents(facts for facts in incidents if facts.response.was_urgent and not facts.response.pages)
    has_pages = any(facts.response.pages for facts in incidents)
    columns = [INCIDENTS]
    if unpaged.value or not has_pages:
        columns.append(AT_NIGHT)
    if has_pages:
        columns += PAGES, NIGHT_PAGES
    rows = [
        _build_row(name, own, staff, AT_NIGHT in columns)
        for name, own in group_incidents(incidents, _name_rule).items()
    ]
    rows.sort(key=_rank_by_noise)
    return InsightTable("Alert", [*columns, CLEARED], rows, "Services", "Suggested change", {UNPAGED: unpaged})


def _name_rule(facts: IncidentFacts) -> tuple[str, ...]:
    rule = facts.response.leading_rule
    return (rule.name,) if rule else ()


def _build_row(name: str, incidents: Sequence[IncidentFacts], staff: Staff, counts_nights: bool) -> TallyRow:
    services = dict.fromkeys(facts.services[0] for facts in incidents if facts.services)
    pages = sum_parts(incidents, map(count_pages, incidents))
    tallies = {
        INCIDENTS.key: count_incidents(incidents),
        PAGES.key: pages,
        NIGHT_PAGES.key: sum_parts(pages.incidents, (_count_night_pages(facts, staff) for facts in pages.incidents)),
        CLEARED.key: count_incidents(facts for facts in incidents if facts.has_cleared_by_itself),
    }
    if counts_nights:
        tallies[AT_NIGHT.key] = count_incidents(facts for facts in incidents if staff.is_night(facts.opened_at))
    remark, basis = suggest_rule_change(incidents, pages) or ("", None)
    return TallyRow(name, name, format_shortened_list(list(services), _MAX_NAMED_SERVICES), tallies, remark, basis)


def _count_night_pages(facts: IncidentFacts, staff: Staff) -> int:
    """Count the occurrences that paged a person at night. Shared channels count only if no person was paged."""
    pages = [(page, staff.find_person(page.recipient)) for page in facts.response.pages]
    personal = [(page, person) for page, person in pages if person] or pages
    return len({page.occurrence for page, person in personal if staff.is_night(page.at, person)})


def _rank_by_noise(row: TallyRow) -> tuple[float, float, str]:
    return -(row.tallies[PAGES.key].value or 0), -(row.tallies[INCIDENTS.key].value or 0), row.name
