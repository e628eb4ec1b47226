"""Determines who is on call.

Calendars are read every few minutes. If a calendar cannot be read, its last valid copy is used.
"""

import asyncio
import copy
import logging
from bisect import bisect_right
from collections.abc import Collection, Iterable, Iterator, Mapping, Sequence
from datetime import UTC, datetime, timedelta
from pathlib import Path
from zoneinfo import ZoneInfo

from pydantic import SecretStr

from incident_commander.core.oncall import absence as domain
from incident_commander.core.oncall.override import Override
from incident_commander.core.utilities.grouping import group_by

from ..routes.routing_file import NotifiedPerson
from ..schedules.backup import CoveredPeriod, clip_backup_override, compute_backup_covers
from ..schedules.copies import hash_schedule_source, load_copy, store_copy
from ..schedules.matching import Matched, match_shifts_to_people
from ..schedules.mistakes import check_people_without_shifts
from ..schedules.model import MAX_TURN_DURATION, Schedule
from ..schedules.rotation import compute_rotation_covers
from ..schedules.shifts import AHEAD, BEHIND, PAGERDUTY_AHEAD, CalendarShifts, CalendarUnreadable
from ..schedules.stand_ins import StandIns, compute_stand_in_covers, find_backup_absences
from ..schedules.turns import OnCallCover, Turn, clip_turns, compute_turns, split_at_period_bounds
from ..schedules.wording import describe_schedule_gaps
from .calendars import read_ical, read_pagerduty

REFRESH_SECONDS = 300.0
WEEK = timedelta(days=7)
"""How far ahead to look for periods in which nobody is on call."""
MAX_PROBLEMS = 10
"""The maximum number of problems with events to list for one calendar. Further problems are only counted."""

_CACHED = timedelta(days=14)
"""How far ahead a schedule's turns are remembered. It is longer than WEEK, so that looking for gaps computes none."""
NEAR_FUTURE = timedelta(days=35)
"""How far ahead the next turn is looked for at first. It covers a monthly rotation."""
_OVERRIDE_RANK = 2
"""The rank of a manual override. Where shifts overlap, the highest rank takes precedence.

A schedule's layers have rank 0, and overrides from its calendar have rank 1.
"""

log = logging.getLogger(__name__)


class OnCall:
    """The on-call schedules of a routing file, with their overrides.

    Args:
        folder: Where the last valid copies are stored.
        pagerduty_api, pagerduty_token: The URL and the key of PagerDuty's API.

    Attributes:
        overrides: The overrides, oldest first. Where they overlap, the newest is used.
        away: The absences that people have entered. Their cover applies after all overrides.
        direct_groups: For each person or team in a step of a route, the people whom it pages without a schedule.
        troubles: The reason why the last read failed, for each schedule that could not be read.
        revision: A counter that is incremented whenever the result of a lookup may have changed.
    """

    def __init__(
        self,
        schedules: Mapping[str, Schedule],
        people: Mapping[str, NotifiedPerson],
        folder: Path,
        pagerduty_api: str = "",
        pagerduty_token: SecretStr | None = None,
    ) -> None:
        self.schedules = schedules
        self.people = people
        self.overrides: tuple[Override, ...] = ()
        self.away: tuple[domain.Absence, ...] = ()
        self.direct_groups: tuple[frozenset[str], ...] = ()
        self.troubles: dict[str, str] = {}
        self.revision = 0
        self._folder = folder
        self._pagerduty = (pagerduty_api, pagerduty_token)
        self._readings: dict[str, CalendarShifts | None] = {}
        self._tried: set[str] = set()
        self._matched: dict[str, Matched] = {}
        self._turns: dict[str, tuple[Turn, ...]] = {}
        self._places = {person: place for place, person in enumerate(people)}
        self._aliases = {person: known.names for person, known in people.items()}
        self._override_covers: dict[str, list[OnCallCover]] = {}
        self._stand_ins = StandIns({})
        self._away_by_person: dict[str, list[domain.Absence]] = {}
        self._prepared: OnCall | None = None

    async def prepare(
        self, schedules: Mapping[str, Schedule], people: Mapping[str, NotifiedPerson] | None = None
    ) -> None:
        """Download new calendars and compute new turns in a thread, so that `configure` can switch to them at once."""
        prepared = self.snapshot()
        await asyncio.to_thread(prepared.configure, schedules, self.people if people is None else people)
        new = {name: each for name, each in schedules.items() if each.is_external and self.schedules.get(name) != each}
        await asyncio.gather(*(prepared._refresh(name, each) for name, each in new.items()))
        now = datetime.now(UTC)
        await asyncio.to_thread(lambda: [prepared.problems(name, now) for name in schedules])
        self._prepared = prepared

    def configure(self, schedules: Mapping[str, Schedule], people: Mapping[str, NotifiedPerson]) -> None:
        """Replace the schedules and the people. Call `refresh` afterwards to read new calendars."""
        known = self._prepared if self._prepared and self._prepared.people is people else self.snapshot()
        before = {name: hash_schedule_source(each) for name, each in self.schedules.items() if each.is_external}
        same = {
            name
            for name, source in before.items()
            if name in schedules and hash_schedule_source(schedules[name]) == source
        }
        self._readings = {name: reading for name, reading in self._readings.items() if name in same}
        self.troubles = {name: why for name, why in self.troubles.items() if name in same}
        self._tried &= same
        self.schedules, self.people, self._prepared = schedules, people, None
        self._places = {person: place for place, person in enumerate(people)}
        self._aliases = {person: each.names for person, each in people.items()}
        self._keep_unchanged(known)

    def snapshot(self) -> OnCall:
        """Return a copy that later changes do not affect, so that it can be used in another thread."""
        other = copy.copy(self)
        other.troubles, other._tried, other._prepared = dict(self.troubles), set(self._tried), None
        other._readings, other._matched, other._turns = dict(self._readings), dict(self._matched), dict(self._turns)
        return other

    def without_schedules(self) -> OnCall:
        """Return a separate instance with the same overrides, absences and stored copies of calendars."""
        other = OnCall({}, {}, self._folder, *self._pagerduty)
        other.set_overrides(self.overrides)
        other.set_away(self.away)
        return other

    def set_overrides(self, overrides: Sequence[Override]) -> None:
        """Replace the overrides of all schedules."""
        if tuple(overrides) != self.overrides:
            known = self.snapshot()
            self.overrides = tuple(overrides)
            self._keep_unchanged(known)

    def set_away(self, absences: Sequence[domain.Absence]) -> None:
        """Replace the absences of all people."""
        self.away, self._away_by_person = tuple(absences), group_by(absences, lambda absence: absence.person)
        if (stand_ins := StandIns.of(absences, self.people)) != self._stand_ins:
            self._stand_ins, self._turns = stand_ins, {}
            self.revision += 1

    def away_of(self, person: str) -> Sequence[domain.Absence]:
        """Return the absences that were entered for a person."""
        return self._away_by_person.get(person, ())

    def find_direct_recipient(self, person: str, at: datetime) -> str:
        """Return who is paged where a route or a team names a person: whoever covers for them, or else the person."""
        return self._stand_ins.find_direct_recipient(person, at)

    def compute_direct_turns(self, person: str, start: datetime, end: datetime) -> list[Turn]:
        """Return the result of `find_direct_recipient` for each part of a time range."""
        parts = split_at_period_bounds(self._stand_ins.for_people([person], start, end), start, end)
        return [Turn(begin, until, (self.find_direct_recipient(person, begin),)) for begin, until, _ in parts]

    def find_direct_sources(self, person: str, start: datetime, end: datetime) -> set[str]:
        """Return the people whose direct pages a person may get in a time range. They can include the person."""
        people = self._stand_ins.find_covered_people(person, start, end) | {person}
        return {name for group in self.direct_groups for name in group & people}

    @property
    def covered_people(self) -> Collection[str]:
        """The people who have cover at any time."""
        return self._stand_ins.by_absent.keys()

    def members(self, schedule: str, at: datetime) -> set[str]:
        """Return the people in a schedule's calendar, or in the layers that have not ended at the given time."""
        known = self.schedules[schedule]
        if known.backup_of:
            return self.members(known.backup_of, at)
        if known.is_external:
            return {person for cover in self._match(schedule).covers for person in cover.people}
        layers = (each for each in known.layers if each.end is None or each.end >= (at - BEHIND).date())
        return {person for layer in layers for person in layer.everybody}

    def schedules_of(self, person: str, start: datetime, end: datetime) -> list[str]:
        """Return the schedules in which a person may have a shift in a time range, without computing any turns."""
        people = self._stand_ins.find_covered_people(person, start, end) | {person}
        overridden = {each.schedule for each in self.overrides if each.person in people}
        return [
            name for name in self.schedules if name in overridden or not people.isdisjoint(self.members(name, start))
        ]

    def differs_from(self, other: OnCall, schedule: str) -> bool:
        """Return whether a schedule can have different shifts in the other instance, or is missing from either."""
        own, theirs = self.schedules.get(schedule), other.schedules.get(schedule)
        if own is None or (own is not theirs and own != theirs):
            return True
        if self._override_covers.get(schedule) != other._override_covers.get(schedule):
            return True
        if self._stand_ins != other._stand_ins:
            return True
        if own.is_external:
            return self._aliases != other._aliases or self._reading(schedule) != other._reading(schedule)
        return bool(own.backup_of) and self.differs_from(other, own.backup_of)

    async def run(self) -> None:
        """Refresh the schedules regularly until cancelled."""
        while True:
            await asyncio.sleep(REFRESH_SECONDS)
            await self.refresh()

    async def refresh(self) -> None:
        """Read every calendar once. If a calendar cannot be read, its last valid copy stays in use."""
        await asyncio.gather(*(self._refresh(name, each) for name, each in self.schedules.items() if each.is_external))

    def people_of(self, schedule: str, now: datetime) -> tuple[str, ...]:
        """Return the people from the routes file who are on call for a schedule at `now`. The result may be empty."""
        return self._turn_at(schedule, now).people

    def next_change(self, schedule: str, now: datetime) -> datetime | None:
        """Return the time at which the people on call next change, or None if that is more than a year away."""
        turn = self._turn_at(schedule, now)
        for needed in (NEAR_FUTURE, MAX_TURN_DURATION):
            if turn is self._turns[schedule][-1] and turn.end < now + needed:
                self._turns[schedule] = self.turns(schedule, now - BEHIND, now + needed + NEAR_FUTURE)
                turn = self._turn_at(schedule, now)
        return None if turn is self._turns[schedule][-1] else turn.end

    def turns(self, schedule: str, start: datetime, end: datetime) -> tuple[Turn, ...]:
        """Return the on-call turns in a time range, including the gaps in which nobody is on call."""
        return compute_turns(self._covers(schedule, start, end), start, end, self._places)

    def absences(self, schedule: str, start: datetime, end: datetime) -> list[CoveredPeriod]:
        """Return who is away according to the overrides of a schedule that overlap a time range.

        The people whom an override replaces at any time are away for its whole period.
        """
        return [
            CoveredPeriod(each.start, each.end, each.replaces or self._displaced(schedule, each), each.override)
            for each in self._override_covers.get(schedule, ())
            if each.start < end and each.end > start and schedule in self.schedules
        ]

    def in_order(self, people: Iterable[str]) -> list[str]:
        """Return people in the order of the routes file."""
        return sorted(people, key=self._places.__getitem__)

    def event_starts(self, schedule: str, person: str) -> set[datetime]:
        """Return the times at which a person's events begin in a schedule's calendar. A rotation has no events."""
        return {cover.start for cover in self._match(schedule).covers if person in cover.people}

    def gaps(self, schedule: str, now: datetime) -> tuple[Turn, ...]:
        """Return the periods in the coming week in which nobody is on call. A backup is needed only during shifts."""
        gaps = tuple(turn for turn in self._week(schedule, now) if not turn.people)
        if gaps and (rotation := self.schedules[schedule].backup_of):
            shifts = [turn for turn in self._week(rotation, now) if turn.people]
            return tuple(gap for gap in gaps if clip_turns(shifts, gap.start, gap.end))
        return gaps

    def is_known(self, schedule: str) -> bool:
        """Return whether a schedule's shifts are available from a rotation, a calendar or a stored copy."""
        return not self.schedules[schedule].is_external or self._reading(schedule) is not None

    def get_read_period(self, schedule: str) -> timedelta | None:
        """Return how far ahead a schedule's calendar is read, or None if it has no calendar."""
        known = self.schedules[schedule]
        if not known.is_external:
            return None
        return PAGERDUTY_AHEAD if known.pagerduty else AHEAD

    def awaits_reading(self, schedule: str) -> bool:
        """Return whether a schedule's calendar is awaiting its first read attempt in this process.

        The schedule's data may be out of date until that attempt.
        """
        return self.schedules[schedule].is_external and schedule not in self._tried

    def zone(self, schedule: str) -> ZoneInfo:
        """Return the time zone in which a schedule's times are shown."""
        known = self.schedules[schedule]
        if known.backup_of and not known.time_zone:
            return self.zone(known.backup_of)
        return ZoneInfo(known.time_zone or (known.layers[0].time_zone if known.layers else None) or "UTC")

    def problems(self, schedule: str, now: datetime) -> tuple[str, ...]:
        """Return a message for each problem with a schedule. Gaps in coverage are listed last."""
        found = list(check_people_without_shifts(self.schedules[schedule], now.date()))
        if schedule in self.troubles:
            copy = "Its last copy is used" if self.is_known(schedule) else "There is no earlier copy to use"
            found.append(f"It could not be read: {self.troubles[schedule]}. {copy}.")
        if reading := self._reading(schedule):
            events = (*reading.problems, *self._match(schedule).problems(now))
            found += events[:MAX_PROBLEMS]
            if len(events) > MAX_PROBLEMS:
                found.append(f"{len(events) - MAX_PROBLEMS} more problems with its events are not listed.")
        found += (
            f"An override is ignored because {each.person!r} is no longer in the routes file; remove the override."
            for each in self.overrides
            if each.schedule == schedule and each.ends_at > now and each.person not in self.people
        )
        gaps = self.gaps(schedule, now)
        if gaps and self.schedules[schedule].warn_of_gaps:
            found.append(describe_schedule_gaps(gaps, self.zone(schedule), now, now + WEEK))
        return tuple(found)

    def _turn_at(self, schedule: str, now: datetime) -> Turn:
        turns = self._cached(schedule, now, now)
        return turns[bisect_right(turns, now, key=lambda turn: turn.start) - 1]

    def _week(self, schedule: str, now: datetime) -> tuple[Turn, ...]:
        return clip_turns(self._cached(schedule, now, now + WEEK), now, now + WEEK)

    def _cached(self, schedule: str, start: datetime, end: datetime) -> tuple[Turn, ...]:
        turns = self._turns.get(schedule)
        if turns is None or start < turns[0].start or turns[-1].end <= end:
            turns = self._turns[schedule] = self.turns(schedule, start - BEHIND, start + _CACHED)
        return turns

    def _covers(self, name: str, start: datetime, end: datetime) -> Iterator[OnCallCover]:
        schedule = self.schedules.get(name)
        if schedule is None:
            return
        shifts = list(self._scheduled(name, start, end))
        overrides = [each for each in self._override_covers.get(name, ()) if each.start < end and each.end > start]
        stand_ins = self._stand_ins.for_shifts((*shifts, *overrides), start, end)
        rotation: Sequence[Turn] = ()
        if schedule.backup_of and (overrides or stand_ins):
            rotation = self.turns(schedule.backup_of, start, end)
            overrides = [part for each in overrides for part in clip_backup_override(each, rotation)]
        yield from (*shifts, *overrides)
        yield from compute_stand_in_covers(name, stand_ins, overrides, rotation)

    def _scheduled(self, name: str, start: datetime, end: datetime) -> Iterable[OnCallCover]:
        """Return a schedule's shifts without its own overrides."""
        schedule = self.schedules[name]
        if rotation := schedule.backup_of:
            covers, turns = list(self._scheduled(rotation, start, end)), self.turns(rotation, start, end)
            stand_ins = self._stand_ins.for_people(self.members(rotation, start), start, end)
            away = [*self.absences(rotation, start, end), *find_backup_absences(name, rotation, stand_ins, turns)]
            return compute_backup_covers(self.schedules[rotation], covers, turns, away)
        return self._match(name).covers if schedule.is_external else compute_rotation_covers(schedule, start, end)

    def _displaced(self, name: str, override: OnCallCover) -> frozenset[str]:
        """Return who is scheduled during an override for everybody, and who was covering for them until then."""
        start, end = override.start, override.end
        turns = compute_turns(self._scheduled(name, start, end), start, end, self._places)
        people = {person for turn in turns for person in turn.people}
        for earlier in self._override_covers[name][: override.rank[1]]:
            if earlier.start < end and earlier.end > start and earlier.replaces <= people:
                people.update(earlier.people)
        return frozenset(people.difference(override.people))

    def _match(self, name: str) -> Matched:
        if name not in self._matched:
            reading = self._reading(name)
            self._matched[name] = (
                match_shifts_to_people(reading.shifts, self._aliases, name) if reading else Matched((), ())
            )
        return self._matched[name]

    def _reading(self, name: str) -> CalendarShifts | None:
        if name not in self._readings:
            schedule = self.schedules[name]
            self._readings[name] = load_copy(self._folder, name, schedule) if schedule.is_external else None
        return self._readings[name]

    def _keep_unchanged(self, known: OnCall) -> None:
        """Apply a change, and keep what `known` has computed for the schedules that the change does not affect."""
        self._override_covers, self._stand_ins = {}, StandIns.of(self.away, self.people)
        for each in (each for each in self.overrides if each.person in self.people):
            covers = self._override_covers.setdefault(each.schedule, [])
            rank, replaces = (_OVERRIDE_RANK, len(covers)), frozenset([each.replaces] if each.replaces else [])
            covers.append(OnCallCover(each.starts_at, each.ends_at, (each.person,), rank, each.id, replaces))
        places = [self._places[person] for person in known.people if person in self._places]
        candidates = known._turns if places == sorted(places) else ()  # turns list their people in the file's order
        same = {name for name in candidates if not self.differs_from(known, name)}
        self._turns = {name: turns for name, turns in known._turns.items() if name in same}
        self._matched = {name: each for name, each in known._matched.items() if name in same}
        self.revision += 1

    async def _refresh(self, name: str, schedule: Schedule) -> None:
        try:
            reading = await self._read(schedule, datetime.now(UTC))
        except Exception as error:  # no calendar may stop the notifications, which run in the same task group
            foreseen = isinstance(error, CalendarUnreadable)
            why = str(error) if foreseen else f"its content caused an unexpected {type(error).__name__}"
            log.warning("schedule=<%s>, reason=<%s> | schedule could not be read", name, why, exc_info=not foreseen)
            if self.schedules.get(name) == schedule:
                self.troubles[name] = why
                self._tried.add(name)
            return
        if self.schedules.get(name) != schedule:  # the file was reloaded in the meantime
            return
        self.troubles.pop(name, None)
        self._tried.add(name)
        if self._reading(name) != reading:
            self._readings[name] = reading
            self._matched.pop(name, None)
            self._turns.pop(name, None)
            self.revision += 1
            await asyncio.to_thread(store_copy, self._folder, name, schedule, reading)

    async def _read(self, schedule: Schedule, now: datetime) -> CalendarShifts:
        if schedule.pagerduty:
            return await read_pagerduty(*self._pagerduty, schedule.pagerduty, now)
        main = await read_ical(schedule.ical, now, schedule.time_zone)
        if not schedule.ical_overrides:
            return main
        try:
            second = await read_ical(schedule.ical_overrides, now, schedule.time_zone)
        except CalendarUnreadable as error:
            raise CalendarUnreadable(f"for 'ical_overrides', {error}") from error
        overrides = (shift.updated({"override": True}) for shift in second.shifts)
        return CalendarShifts(shifts=(*main.shifts, *overrides), problems=(*main.problems, *second.problems))
