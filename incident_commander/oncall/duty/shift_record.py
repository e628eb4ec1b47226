"""Records who was on call, so that no later change of the routes, the overrides or a calendar can rewrite the past.

The leader stores the coming shifts as a plan. When they change, it keeps the part of the plan that has passed, and
replaces the rest. The plan therefore also covers the time in which no server runs. Any time that no plan covered is
estimated once, from the schedules of the first moment at which that is possible.
"""

import asyncio
from collections.abc import Iterable, Iterator, Mapping, Sequence
from dataclasses import dataclass
from datetime import UTC, datetime, timedelta
from operator import attrgetter
from typing import NamedTuple

from pydantic import BaseModel

from incident_commander.core.store import Database, Unit
from incident_commander.core.store.keys import KeyFamily, ValueKey
from incident_commander.core.utilities.grouping import group_by

from ..routes.routing import Routing
from .roster import OnCall

PLANNED_AHEAD = timedelta(days=35)
"""How far a plan reaches. The rest of a longer downtime is estimated."""
MAX_PLAN_AGE = timedelta(days=1)
MAX_ESTIMATED_AGE = timedelta(days=400)
"""How far back shifts are estimated. It allows comparing a month with the same month of the year before."""
_MAX_MONTHS = 1200


class RecordedShift(NamedTuple):
    """A period in which a schedule had a person on call. The names are those of that time."""

    person: str
    schedule: str
    start: datetime
    end: datetime
    is_estimated: bool = False


class KnownRecipients(BaseModel):
    """The last known time zone of each person, and the shared channels. Those that were removed stay."""

    zones: dict[str, str] = {}
    channels: set[str] = set()


class _Shifts(BaseModel):
    shifts: list[RecordedShift] = []


class _Plan(_Shifts):
    """The shifts that had not ended at `since`, as far as `until`. The first plan was stored at `first_at`."""

    first_at: datetime
    since: datetime
    until: datetime


_PLAN = ValueKey("on-call shift plan", _Plan)
_ENDED = KeyFamily("on-call shifts/{}", _Shifts)
"""The shifts that ended in a month in UTC."""
_RECIPIENTS = ValueKey("on-call recipients", KnownRecipients)


@dataclass(frozen=True, slots=True)
class ShiftRecord:
    """The stored documents with the shifts of a period. They are large, so use `list_shifts` in a thread."""

    plan: str | None = None
    months: tuple[str, ...] = ()

    def find_start(self) -> datetime | None:
        """Return when the first plan was stored, or None if there is none."""
        return _PLAN.parse(self.plan).first_at if self.plan else None

    def list_shifts(self, on_call: OnCall | None, start: datetime, end: datetime) -> Iterator[RecordedShift]:
        """Yield the parts of shifts in a past time range. `on_call` estimates those that are not stored yet."""
        plan = _PLAN.parse(self.plan) if self.plan else None
        for month in self.months:
            yield from _clip(_ENDED.parse(month).shifts, start, end)
        yield from _clip(plan.shifts if plan else (), start, end)
        if on_call is not None:
            yield from _compute_shifts(on_call, max(start, plan.until) if plan else start, end, is_estimated=True)


async def load_shift_record(unit: Unit, start: datetime | None) -> ShiftRecord:
    """Return the record of the shifts from a time on, or of all shifts."""
    before_first = _ENDED.of(f"{start.replace(day=1) - timedelta(days=1):%Y-%m}").name if start else ""
    months = await unit.values.documents(_ENDED.prefix, before_first, _MAX_MONTHS)
    return ShiftRecord(await unit.values.document(_PLAN), tuple(months.values()))


async def load_known_recipients(unit: Unit) -> KnownRecipients:
    """Return what has been recorded about the people and the shared channels."""
    return await unit.values.get(_RECIPIENTS) or KnownRecipients()


def add_present_recipients(known: KnownRecipients, routing: Routing) -> KnownRecipients:
    """Return the recipients with those of the routes. A person's time zone is their own, or else their rotation's."""
    if (file := routing.file) is None:
        return known
    zones: dict[str, str] = {}
    for schedule in file.schedules.values():
        for layer in schedule.layers:
            if zone := layer.time_zone or schedule.time_zone:
                zones.update({person: zone for person in layer.everybody if person not in zones})
    zones.update({name: person.time_zone for name, person in file.people.items() if person.time_zone})
    return KnownRecipients(zones=known.zones | zones, channels={*known.channels, *file.channels} - file.people.keys())


class ShiftRecorder:
    """Keeps the record up to date. Only the leader runs it."""

    def __init__(self, database: Database, routing: Routing) -> None:
        self._database, self._routing = database, routing
        self._recorded: tuple[int, datetime] | None = None

    async def record(self) -> None:
        """Store a new plan if the shifts may have changed, or the plan is older than MAX_PLAN_AGE."""
        on_call, now = self._routing.on_call, self._database.now()
        if on_call is None:
            return
        revision = on_call.revision
        if self._recorded and self._recorded[0] == revision and now - self._recorded[1] < MAX_PLAN_AGE:
            return
        on_call = on_call.snapshot()
        async with self._database.read() as unit:
            stored = await unit.values.document(_PLAN)
            recipients = add_present_recipients(await load_known_recipients(unit), self._routing)
        plan, ended = await asyncio.to_thread(_renew_plan, stored, on_call, now)
        async with self._database.write() as unit:
            if await unit.values.document(_PLAN) != stored:
                return  # Another leader has just stored its own.
            for month, shifts in ended.items():
                earlier = await unit.values.get(_ENDED.of(month)) or _Shifts()
                await unit.values.put(_ENDED.of(month), _Shifts.model_construct(shifts=[*earlier.shifts, *shifts]))
            await unit.values.put_document(_PLAN, plan)
            await unit.values.put(_RECIPIENTS, recipients)
        self._recorded = revision, now


def merge_shifts(shifts: Iterable[RecordedShift]) -> list[RecordedShift]:
    """Join the shifts that touch or overlap, and return the result, oldest first."""
    merged: list[RecordedShift] = []
    for shift in sorted(shifts, key=attrgetter("start")):
        if merged and shift.start <= merged[-1].end:
            merged[-1] = merged[-1]._replace(end=max(shift.end, merged[-1].end))
        else:
            merged.append(shift)
    return merged


def _renew_plan(
    stored: str | None, on_call: OnCall, now: datetime
) -> tuple[str, Mapping[str, Sequence[RecordedShift]]]:
    """Return the document of the new plan, and the shifts that have ended since the stored one, by month."""
    oldest = now - MAX_ESTIMATED_AGE
    old = _PLAN.parse(stored) if stored else _Plan(first_at=now, since=now, until=oldest)
    now = max(now, old.since)  # A clock that was set back must not rewrite the past.
    shifts = [
        *(shift._replace(end=min(shift.end, now)) for shift in old.shifts if shift.start < now),
        *_compute_shifts(on_call, max(old.until, oldest), now, is_estimated=True),
        *_compute_shifts(on_call, now, now + PLANNED_AHEAD),
    ]
    # A shift that goes on stays in one piece, so the record does not grow with the number of changes.
    alike = group_by(shifts, attrgetter("person", "schedule", "is_estimated"))
    shifts = [shift for own in alike.values() for shift in merge_shifts(own)]
    coming = [shift for shift in shifts if shift.end > now]
    plan = _Plan(first_at=old.first_at, since=now, until=now + PLANNED_AHEAD, shifts=coming)
    ended = (shift for shift in shifts if shift.end <= now)
    return _PLAN.dump(plan), group_by(ended, lambda shift: f"{shift.end.astimezone(UTC):%Y-%m}")


def _compute_shifts(
    on_call: OnCall, start: datetime, end: datetime, *, is_estimated: bool = False
) -> Iterator[RecordedShift]:
    for schedule in on_call.schedules if start < end else ():
        for turn in on_call.turns(schedule, start, end):
            yield from (RecordedShift(person, schedule, turn.start, turn.end, is_estimated) for person in turn.people)


def _clip(shifts: Iterable[RecordedShift], start: datetime, end: datetime) -> Iterator[RecordedShift]:
    for shift in shifts:
        if max(shift.start, start) < min(shift.end, end):
            yield shift._replace(start=max(shift.start, start), end=min(shift.end, end))
