"""Computes the load on each person, and the time to acknowledge by person, by service and by hour."""

from bisect import bisect_left
from collections.abc import Iterable, Iterator, Mapping, Sequence
from datetime import datetime, tzinfo
from operator import attrgetter

from incident_commander.core.times import TO_ACKNOWLEDGE, measure_seconds_between
from incident_commander.core.utilities.grouping import group_by
from incident_commander.oncall.duty.shift_record import RecordedShift, merge_shifts

from ..impact.groups import GroupMember, ResponseProfile
from ..impact.selection import TeamScope, Within
from .staff import Staff
from .tallies import (
    INCIDENTS,
    NIGHT_PAGES,
    PAGES,
    IncidentTally,
    InsightColumn,
    InsightTable,
    ResponseGroup,
    TallyRow,
    count_incidents,
    measure_median,
    split_groups,
    sum_group_parts,
    sum_parts,
)

ON_CALL = InsightColumn("on-call", "Hours on call", "hours")
ACKNOWLEDGED = InsightColumn("acknowledged", "Acknowledged")
TIME_TO_ACKNOWLEDGE = InsightColumn("time-to-acknowledge", TO_ACKNOWLEDGE, "seconds")
_RESPONSE_COLUMNS = INCIDENTS, ACKNOWLEDGED, TIME_TO_ACKNOWLEDGE
_OPENED_AT = attrgetter("at")


def compute_people_table(
    groups: Sequence[ResponseGroup], staff: Staff, shifts: Mapping[str, Sequence[RecordedShift]], team: TeamScope | None
) -> InsightTable:
    """Return the people who were on call, were paged or responded, with the most disturbed person first.

    Args:
        shifts: Each person's shifts in the part of the period that has passed.
        team: With a team of people, only they are listed. With a team of services, only those who were involved are.
    """

    def list_involved(group: ResponseGroup) -> set[str]:
        names = {group.profile.responder, *(recipient for _, recipient in group.profile.pages)}
        return set(map(staff.find_person, names)) - {""}

    involved = split_groups(groups, list_involved)
    people = involved.keys() | shifts.keys()
    if team is not None:
        people = {name for name in people if name.lower() in team.people} if team.people else set(involved)
    by_time = sorted(_list_members(groups), key=_OPENED_AT) if shifts else []
    rows = [
        _build_person_row(name, involved.get(name, []), staff, _measure_shifts(shifts.get(name), by_time))
        for name in people
    ]
    rows.sort(key=_rank_by_load)
    return InsightTable("Person", (ON_CALL, PAGES, NIGHT_PAGES, ACKNOWLEDGED, TIME_TO_ACKNOWLEDGE), rows, "Time zone")


def compute_services_table(groups: Sequence[ResponseGroup], within: Within) -> InsightTable:
    """Return the time to acknowledge for each service that the reader's role covers, slowest first."""
    by_service = split_groups(groups, lambda group: group.audience.services or ("",))
    rows = [
        _build_response_row(service or "No service", _list_members(own))
        for service, own in by_service.items()
        if within is None or service in within
    ]
    rows.sort(key=lambda row: (-(row.tallies[TIME_TO_ACKNOWLEDGE.key].value or 0), row.name))
    return InsightTable("Service", _RESPONSE_COLUMNS, rows)


def compute_hours_table(groups: Sequence[ResponseGroup], zone: tzinfo) -> InsightTable:
    """Return the time to acknowledge for each hour of the day in which an incident was opened."""
    by_hour = group_by(_list_members(groups), lambda incident: incident.at.astimezone(zone).hour)
    rows = [_build_response_row(f"{hour:02}:00 to {hour:02}:59", by_hour[hour]) for hour in sorted(by_hour)]
    return InsightTable(f"Hour ({zone})", _RESPONSE_COLUMNS, rows)


def _list_members(groups: Iterable[ResponseGroup]) -> list[GroupMember]:
    return [incident for group in groups for incident in group.members]


def _build_response_row(name: str, incidents: Sequence[GroupMember]) -> TallyRow:
    acknowledged = [incident for incident in incidents if incident.acknowledged_at]
    tallies = {
        INCIDENTS.key: IncidentTally(len(incidents), incidents),
        ACKNOWLEDGED.key: IncidentTally(len(acknowledged), acknowledged),
        TIME_TO_ACKNOWLEDGE.key: measure_median((incident, incident.acknowledge_seconds) for incident in acknowledged),
    }
    return TallyRow(name, name, "", tallies)


def _build_person_row(person: str, groups: Sequence[ResponseGroup], staff: Staff, on_call: IncidentTally) -> TallyRow:
    def find_own_pages(profile: ResponseProfile) -> list[int]:
        return [place for place, (_, name) in enumerate(profile.pages) if staff.find_person(name) == person]

    def list_page_times(own: Sequence[ResponseGroup]) -> Iterator[tuple[GroupMember, list[datetime]]]:
        for group in own:
            places = find_own_pages(group.profile)
            for incident in group.members:
                yield incident, [incident.paged_at[place] for place in places]

    answered = [group for group in groups if staff.find_person(group.profile.responder) == person]
    nights = (
        (incident, sum(staff.is_night(moment, person) for moment in moments))
        for incident, moments in list_page_times(groups)
    )
    waits = ((incident, _measure_wait(incident, moments)) for incident, moments in list_page_times(answered))
    tallies = {
        ON_CALL.key: on_call,
        PAGES.key: sum_group_parts(groups, lambda profile: len(find_own_pages(profile))),
        NIGHT_PAGES.key: sum_parts(nights),
        ACKNOWLEDGED.key: count_incidents(answered),
        TIME_TO_ACKNOWLEDGE.key: measure_median(waits),
    }
    return TallyRow(person, person, str(staff.find_zone(person)), tallies)


def _measure_wait(incident: GroupMember, paged_at: Sequence[datetime]) -> float | None:
    """Measure from the person's own page, so that nobody is blamed for the time before an escalation reached them."""
    seconds, acknowledged_at = incident.acknowledge_seconds, incident.acknowledged_at
    if seconds is None or acknowledged_at is None:
        return None
    earlier = [moment for moment in paged_at if moment <= acknowledged_at]
    return measure_seconds_between(earlier[-1], acknowledged_at) if earlier else seconds


def _measure_shifts(shifts: Sequence[RecordedShift] | None, by_time: Sequence[GroupMember]) -> IncidentTally:
    """Return the hours of a person's shifts, with the incidents that were opened during them."""
    if shifts is None:
        return IncidentTally(None)
    merged, during = merge_shifts(shifts), list[GroupMember]()
    for shift in merged:
        first = bisect_left(by_time, shift.start, key=_OPENED_AT)
        during += by_time[first : bisect_left(by_time, shift.end, key=_OPENED_AT)]
    estimated = merge_shifts(shift for shift in shifts if shift.is_estimated)
    return IncidentTally(_sum_hours(merged), during, estimated=_sum_hours(estimated))


def _sum_hours(shifts: Iterable[RecordedShift]) -> float:
    return round(sum((shift.end - shift.start).total_seconds() for shift in shifts) / 3600, 1)


def _rank_by_load(row: TallyRow) -> tuple[float, float, float, str]:
    nights, pages, hours = (row.tallies[column.key].value or 0 for column in (NIGHT_PAGES, PAGES, ON_CALL))
    return -nights, -pages, -hours, row.name
