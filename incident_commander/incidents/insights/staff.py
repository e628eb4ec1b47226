"""Looks up the people in the routes: their names, time zones, teams and shifts."""

from collections.abc import Mapping, Sequence
from datetime import datetime, tzinfo
from zoneinfo import ZoneInfo

from incident_commander.core.utilities.grouping import group_pairs
from incident_commander.oncall.duty.outlook import copy_routing
from incident_commander.oncall.routes.routing import Routing

from ..impact.selection import TeamScope

NIGHT_BEGINS, NIGHT_ENDS = 22, 7
"""The hours between which most people sleep."""
NIGHT = f"{NIGHT_BEGINS:02}:00 to {NIGHT_ENDS:02}:00"

Shifts = list[tuple[datetime, datetime]]
"""Periods that do not overlap, oldest first."""


class Staff:
    """The people of one version of the routes. Later changes do not affect it, so another thread can use it.

    Attributes:
        default_zone: The time zone of shared channels, and of people for whom the routes give none.
    """

    def __init__(self, routing: Routing, default_zone: tzinfo) -> None:
        self._routing = copy_routing(routing)
        self.default_zone = default_zone
        self._people: dict[str, str] = {}
        self._zones: dict[str, tzinfo] = {}

    def find_person(self, name: str) -> str:
        """Return the name that the routes use for a recipient or a responder. It is empty for a shared channel."""
        if name not in self._people:
            file, known = self._routing.file, self._routing.person(name)
            is_shared = file is not None and name in file.channels
            self._people[name] = "" if is_shared else (known and known.name) or name
        return self._people[name]

    def find_zone(self, person: str) -> tzinfo:
        """Return a person's own time zone, or else that of their rotation."""
        if person not in self._zones:
            name = self._find_zone_name(person)
            self._zones[person] = ZoneInfo(name) if name else self.default_zone
        return self._zones[person]

    def is_night(self, moment: datetime, person: str = "") -> bool:
        """Return whether it is night for a person at this moment."""
        return not NIGHT_ENDS <= moment.astimezone(self.find_zone(person)).hour < NIGHT_BEGINS

    def compute_shifts(self, start: datetime, end: datetime) -> dict[str, Shifts]:
        """Return when each person was on call in any schedule, according to the present schedules."""
        on_call = self._routing.on_call
        if on_call is None or start >= end:
            return {}
        turns = (turn for schedule in on_call.schedules for turn in on_call.turns(schedule, start, end))
        periods = group_pairs((person, (turn.start, turn.end)) for turn in turns for person in turn.people)
        return {person: _merge_periods(own) for person, own in periods.items()}

    def _find_zone_name(self, person: str) -> str | None:
        file = self._routing.file
        if file is None or person not in file.people:
            return None
        if own := file.people[person].time_zone:
            return own
        for schedule in file.schedules.values():
            for layer in schedule.layers:
                if person in layer.everybody:
                    return layer.time_zone or schedule.time_zone
        return None


def list_team_names(services: Mapping[str, Sequence[str]], routing: Routing | None) -> list[str]:
    """Return the teams that own services, and those of the routes. Without `routing`, the latter are left out."""
    return sorted({*services, *(routing.file.teams if routing and routing.file else ())}, key=str.lower)


def find_team(
    name: str, services: Mapping[str, Sequence[str]], routing: Routing | None, now: datetime
) -> TeamScope | None:
    """Return the services of a team that owns some, or else its people in the routes. None means no such team."""
    if name in services:
        return TeamScope(services=frozenset(map(str.lower, services[name])))
    if routing is None or routing.file is None or name not in routing.file.teams:
        return None
    file, names = routing.file, set[str]()
    for member in file.members(name):
        names |= routing.on_call.members(member, now) if routing.on_call and member in file.schedules else {member}
    for person in names & file.people.keys():
        names.update((file.people[person].account or person, *file.people[person].names))
    return TeamScope(people=frozenset(map(str.lower, names)))


def _merge_periods(periods: Shifts) -> Shifts:
    merged: Shifts = []
    for start, end in sorted(periods):
        if merged and start <= merged[-1][1]:
            merged[-1] = merged[-1][0], max(end, merged[-1][1])
        else:
            merged.append((start, end))
    return merged
