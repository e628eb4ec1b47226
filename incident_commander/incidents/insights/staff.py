"""Looks up the people who are or were in the routes: their names, time zones, teams and shifts."""

import asyncio
from collections.abc import Mapping, Sequence
from datetime import UTC, datetime, tzinfo
from zoneinfo import ZoneInfo

from incident_commander.core.store import Database
from incident_commander.core.utilities.grouping import group_by
from incident_commander.oncall.duty.outlook import copy_routing
from incident_commander.oncall.duty.shift_record import (
    KnownRecipients,
    RecordedShift,
    ShiftRecord,
    add_present_recipients,
    load_shift_record,
)
from incident_commander.oncall.routes.routing import Routing

from ..impact.periods import Period
from ..impact.selection import TeamScope

NIGHT_BEGINS, NIGHT_ENDS = 22, 7
"""The hours between which most people sleep."""
NIGHT = f"{NIGHT_BEGINS:02}:00 to {NIGHT_ENDS:02}:00"
_EVER = datetime(2000, 1, 1, tzinfo=UTC)


class Staff:
    """The present and the former people. Later changes do not affect it, so another thread can use it.

    Attributes:
        default_zone: The time zone of shared channels, and of people for whom the routes give none.
    """

    def __init__(self, routing: Routing, recorded: KnownRecipients, default_zone: tzinfo) -> None:
        self._routing = copy_routing(routing)
        self._known = add_present_recipients(recorded, routing)
        self.default_zone = default_zone
        self._people: dict[str, str] = {}
        self._zones: dict[str, tzinfo] = {}

    def find_person(self, name: str) -> str:
        """Return the name that the routes use for a recipient or a responder. It is empty for a shared channel."""
        if name not in self._people:
            known = self._routing.person(name)
            self._people[name] = "" if name in self._known.channels else (known and known.name) or name
        return self._people[name]

    def find_zone(self, person: str) -> tzinfo:
        """Return a person's own time zone, or else that of their rotation."""
        if person not in self._zones:
            name = self._known.zones.get(person)
            self._zones[person] = ZoneInfo(name) if name else self.default_zone
        return self._zones[person]

    def is_night(self, moment: datetime, person: str = "") -> bool:
        """Return whether it is night for a person at this moment."""
        return not NIGHT_ENDS <= moment.astimezone(self.find_zone(person)).hour < NIGHT_BEGINS

    def list_shifts(self, record: ShiftRecord, start: datetime, end: datetime) -> dict[str, list[RecordedShift]]:
        """Return when each person was on call in any schedule."""
        shifts = record.list_shifts(self._routing.on_call, start, end)
        return group_by(shifts, lambda shift: self.find_person(shift.person) or shift.person)


def list_team_names(services: Mapping[str, Sequence[str]], routing: Routing | None) -> list[str]:
    """Return the teams that own services, and those of the routes. Without `routing`, the latter are left out."""
    return sorted({*services, *(routing.file.teams if routing and routing.file else ())}, key=str.lower)


async def load_team(
    database: Database,
    name: str,
    services: Mapping[str, Sequence[str]],
    routing: Routing | None,
    period: Period,
    now: datetime,
) -> TeamScope | None:
    """Return the services of a team that owns some, or else its people in the routes. None means no such team.

    The people include those who were on call for one of its schedules in the period, and have left it since.
    """
    if name in services:
        return TeamScope(services=frozenset(map(str.lower, services[name])))
    if routing is None or routing.file is None or name not in routing.file.teams:
        return None
    file, members = routing.file, set(routing.file.members(name))
    async with database.read() as unit:
        record = await load_shift_record(unit, period.start)
    shifts = record.list_shifts(None, period.start or _EVER, min(period.end, now))
    names = await asyncio.to_thread(lambda: {shift.person for shift in shifts if shift.schedule in members})
    for member in members:
        names |= routing.on_call.members(member, now) if routing.on_call and member in file.schedules else {member}
    for person in names & file.people.keys():
        names.update((file.people[person].account or person, *file.people[person].names))
    return TeamScope(people=frozenset(map(str.lower, names)))
