"""Computes the load on each person, and the time to acknowledge by person, by service and by hour."""

from bisect import bisect_left
from collections.abc import Sequence
from datetime import datetime, tzinfo
from operator import attrgetter

from incident_commander.core.times import TO_ACKNOWLEDGE, measure_seconds_between

from ..impact.facts import IncidentFacts
from ..impact.selection import TeamScope, Within
from .staff import Shifts, Staff
from .tallies import (
    INCIDENTS,
    NIGHT_PAGES,
    PAGES,
    IncidentTally,
    InsightColumn,
    InsightTable,
    TallyRow,
    count_incidents,
    group_incidents,
    measure_median,
    sum_parts,
)

ON_CALL = InsightColumn("on-call", "Hours on call", "hours")
ACKNOWLEDGED = InsightColumn("acknowledged", "Acknowledged")
TIME_TO_ACKNOWLEDGE = InsightColumn("time-to-acknowledge", TO_ACKNOWLEDGE, "seconds")
_RESPONSE_COLUMNS = INCIDENTS, ACKNOWLEDGED, TIME_TO_ACKNOWLEDGE
_OPENED_AT = attrgetter("opened_at")


def compute_people_table(
    incidents: Sequence[IncidentFacts], staff: Staff, start: datetime, end: datetime, team: TeamScope | None
) -> InsightTable:
    """Return the people who were on call, were paged or responded, with the most disturbed person first.

    Args:
        start, end: The part of the period that has passed.
        team: With a team of people, only they are listed. With a team of services, only those who were involved are.
    """

    def list_involved(facts: IncidentFacts) -> set[str]:
        names = {facts.response.responder, *(page.recipient for page in facts.response.pages)}
        return set(map(staff.find_person, names)) - {""}

    involved, shifts = group_incidents(incidents, list_involved), staff.compute_shifts(start, end)
    people = involved.keys() | shifts.keys()
    if team is not None:
        people = {name for name in people if name.lower() in team.people} if team.people else set(involved)
    by_time = sorted(incidents, key=_OPENED_AT)
    rows = [
        _build_person_row(name, involved.get(name, []), staff, _measure_shifts(shifts.get(name), by_time))
        for name in people
    ]
    rows.sort(key=_rank_by_load)
    return InsightTable("Person", (ON_CALL, PAGES, NIGHT_PAGES, ACKNOWLEDGED, TIME_TO_ACKNOWLEDGE), rows, "Time zone")


def compute_services_table(incidents: Sequence[IncidentFacts], within: Within) -> InsightTable:
    """Return the time to acknowledge for each service that the reader's role covers, slowest first."""
    groups = group_incidents(incidents, lambda facts: facts.services or ("",))
    rows = [
        _build_response_row(service or "No service", own)
        for service, own in groups.items()
        if within is None or service in within
    ]
    rows.sort(key=lambda row: (-(row.tallies[TIME_TO_ACKNOWLEDGE.key].value or 0), row.name))
    return InsightTable("Service", _RESPONSE_COLUMNS, rows)


def compute_hours_table(incidents: Sequence[IncidentFacts], zone: tzinfo) -> InsightTable:
    """Return the time to acknowledge for each hour of the day in which an incident was opened."""
    groups = group_incidents(incidents, lambda facts: (facts.opened_at.astimezone(zone).hour,))
    rows = [_build_response_row(f"{hour:02}:00 to {hour:02}:59", groups[hour]) for hour in sorted(groups)]
    return InsightTable(f"Hour ({zone})", _RESPONSE_COLUMNS, rows)


def _build_response_row(name: str, incidents: Sequence[IncidentFacts]) -> TallyRow:
    waited = measure_median(incidents, (facts.acknowledge_seconds for facts in incidents))
    tallies = {
        INCIDENTS.key: count_incidents(incidents),
        ACKNOWLEDGED.key: count_incidents(facts for facts in incidents if facts.acknowledged_at),
        TIME_TO_ACKNOWLEDGE.key: waited,
    }
    return TallyRow(name, name, "", tallies)


def _build_person_row(
    person: str, incidents: Sequence[IncidentFacts], staff: Staff, on_call: IncidentTally
) -> TallyRow:
    paged_at = [list_page_times(facts, person, staff) for facts in incidents]
    nights = (sum(staff.is_night(moment, person) for moment in moments) for moments in paged_at)
    answered = [
        (facts, moments)
        for facts, moments in zip(incidents, paged_at, strict=True)
        if staff.find_person(facts.response.responder) == person
    ]
    acknowledged = count_incidents(facts for facts, _ in answered)
    waits = (_measure_wait(facts, moments) for facts, moments in answered)
    tallies = {
        ON_CALL.key: on_call,
        PAGES.key: sum_parts(incidents, map(len, paged_at)),
        NIGHT_PAGES.key: sum_parts(incidents, nights),
        ACKNOWLEDGED.key: acknowledged,
        TIME_TO_ACKNOWLEDGE.key: measure_median(acknowledged.incidents, waits),
    }
    return TallyRow(person, person, str(staff.find_zone(person)), tallies)


def list_page_times(facts: IncidentFacts, person: str, staff: Staff) -> list[datetime]:
    """Return when an incident paged a person."""
    return [page.at for page in facts.response.pages if staff.find_person(page.recipient) == person]


def _measure_wait(facts: IncidentFacts, paged_at: Sequence[datetime]) -> float | None:
    """Measure from the person's own page, so that nobody is blamed for the time before an escalation reached them."""
    seconds, acknowledged_at = facts.acknowledge_seconds, facts.acknowledged_at
    if seconds is None or acknowledged_at is None:
        return None
    earlier = [moment for moment in paged_at if moment <= acknowledged_at]
    return measure_seconds_between(earlier[-1], acknowledged_at) if earlier else seconds


def _measure_shifts(shifts: Shifts | None, by_time: Sequence[IncidentFacts]) -> IncidentTally:
    """Return the hours of a person's shifts, with the incidents that were opened during them."""
    if shifts is None:
        return IncidentTally(None)
    during: list[IncidentFacts] = []
    for start, end in shifts:
        during += by_time[bisect_left(by_time, start, key=_OPENED_AT) : bisect_left(by_time, end, key=_OPENED_AT)]
    return IncidentTally(round(sum((end - start).total_seconds() for start, end in shifts) / 3600, 1), during)


def _rank_by_load(row: TallyRow) -> tuple[float, float, float, str]:
    nights, pages, hours = (row.tallies[column.key].value or 0 for column in (NIGHT_PAGES, PAGES, ON_CALL))
    return -nights, -pages, -hours, row.name
