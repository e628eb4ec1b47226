"""Converts Grafana OnCall's recurring shifts to rotations, as its `CustomOnCallShift.convert_to_ical` defines them.

A shift is an event that recurs every `interval` hours, days or weeks, each time for the next group of people. The event
can be shorter or longer than that period. All times here are local and have no zone, as they are stored there.
"""

from collections.abc import Iterable, Sequence
from dataclasses import dataclass, replace
from datetime import UTC, datetime, timedelta
from zoneinfo import ZoneInfo

from incident_commander.oncall.importing import model

from ..times import WEEKDAYS
from . import shapes

DAY, WEEK = timedelta(days=1), timedelta(weeks=1)
MAX_INTERVAL = 1000
_MINUTE = timedelta(minutes=1)
_UNITS = {"hourly": timedelta(hours=1), "daily": DAY, "weekly": WEEK}

Groups = tuple[tuple[str, ...], ...]


@dataclass(frozen=True, slots=True)
class Recurrence:
    """A shift, with the values that depend on its type and on its schedule.

    Attributes:
        is_web: Whether it was made in the browser. Then `rotation_start` and `until` can cut events short.
        delay: How long after the shift's own events this part of them begins.
    """

    shift: shapes.GrafanaShift
    zone: ZoneInfo
    is_web: bool
    groups: Groups
    start: datetime
    duration: timedelta
    now: datetime
    delay: timedelta = timedelta()

    @classmethod
    def of(cls, shift: shapes.GrafanaShift, schedule: shapes.GrafanaSchedule, now: datetime) -> Recurrence:
        """Raises ValueError or ZoneInfoNotFoundError if the shift cannot be used."""
        if shift.duration <= 0 or (shift.interval or 1) > MAX_INTERVAL:
            raise ValueError("the duration or the interval is out of range")
        is_web = schedule.type == "web"
        # A schedule that was made in the browser uses its time zone only for display.
        zone = ZoneInfo(shift.time_zone or (None if is_web else schedule.time_zone) or "UTC")
        first = shift.start_rotation_from_user_index or 0
        groups = (*shift.rolling_users[first:], *shift.rolling_users[:first]) or (shift.users,)
        return cls(shift, zone, is_web, groups, shift.start, timedelta(seconds=shift.duration), now)

    @property
    def interval(self) -> int:
        return self.shift.interval or 1

    @property
    def unit(self) -> timedelta:
        return _UNITS[self.shift.frequency or ""]

    @property
    def period(self) -> timedelta:
        return self.interval * self.unit

    @property
    def is_rolling(self) -> bool:
        return self.shift.type == "rolling_users"

    @property
    def week_start(self) -> int:
        return WEEKDAYS.index(self.shift.week_start or ("MO" if self.is_web else "SU"))

    @property
    def until(self) -> datetime | None:
        """The time after which no event begins. Unlike the other times, it is in UTC."""
        return self.shift.until and self.shift.until.replace(tzinfo=UTC)

    @property
    def has_ended(self) -> bool:
        if self.shift.frequency is None:
            return self.moment(self.start + self.duration) <= self.now
        return self.until is not None and self.until + self.duration <= self.now

    def moment(self, local: datetime) -> datetime:
        return local.replace(tzinfo=self.zone).astimezone(UTC)

    def part(self, delay: timedelta, duration: timedelta) -> Recurrence:
        """Return the recurrence of a part of each event."""
        return replace(self, start=self.start + delay, duration=duration, delay=self.delay + delay)

    def single(self, start: datetime, people: tuple[str, ...]) -> model.ImportedRotation:
        """Return one event as a rotation."""
        begins, ends = self.moment(start), self.moment(start + self.duration)
        if self.is_web:
            begins = max(begins, self.moment(self.shift.rotation_start or start))
            ends = min(ends, self.until or ends)
        return self.rotation((people,), WEEK, start).updated({"starts_at": begins, "ends_at": ends})

    def rotation(
        self, turns: Groups, turn_length: timedelta, first: datetime, events: Iterable[datetime] = ()
    ) -> model.ImportedRotation:
        """Return a rotation. If there are `events`, it applies only during them, in every week."""
        return model.ImportedRotation(
            name=self.shift.title,
            level=self.shift.level or 0,
            turns=turns,
            turn_length=turn_length,
            first_turn_at=self.moment(first),
            time_zone=self.zone.key,
            windows=tuple(map(self._window, events)),
        )

    def _window(self, start: datetime) -> model.WeeklyWindow:
        minute = (start.weekday() * 24 + start.hour) * 60 + start.minute
        return model.WeeklyWindow(
            start_minute=minute, end_minute=minute - (-self.duration // _MINUTE), time_zone=self.zone.key
        )


def convert_recurring_shift(event: Recurrence) -> list[model.ImportedRotation] | None:
    """Return rotations that together have exactly the shift's events, or None if there are no such rotations."""
    shift = event.shift
    if shift.frequency is None:
        return [event.single(event.start, event.groups[0])]
    if shift.frequency not in _UNITS or shift.by_month or shift.by_monthday or set(shift.by_day) - set(WEEKDAYS):
        return None
    if not shift.by_day:
        return _on_any_day(event)
    days = sorted({WEEKDAYS.index(each) for each in shift.by_day}, key=lambda day: (day - event.week_start) % 7)
    if event.is_rolling and event.start.weekday() not in days:
        event = replace(event, start=_first_on(event, days))
    rotation = _weekly_on(event, days) if event.unit == WEEK else _within_a_week_on(event, days)
    return [_apply_shift_period(event, rotation, min(event.period, DAY))] if rotation else None


def _first_on(event: Recurrence, days: Sequence[int]) -> datetime:
    """Return the first event of a rotation whose start is on none of its days. `days` is in the order of the week."""
    rotation_start = event.shift.rotation_start or event.start
    if event.unit == WEEK and event.start + event.duration <= rotation_start:
        days_left = 7 - (event.start.weekday() - event.week_start) % 7
        for start in _one_week(event.start, DAY)[:days_left]:
            if start.weekday() in days and start + event.duration > rotation_start:
                return start
    return event.start + (days[0] - event.start.weekday()) % 7 * DAY


def _on_any_day(event: Recurrence) -> list[model.ImportedRotation]:
    period, unit, duration = event.period, event.unit, event.duration
    if duration > period and len(event.groups) > 1:  # the next group begins before this one has finished
        delays = (number * period for number in range(min(len(event.groups), -(-duration // period))))
        return [each for delay in delays for each in _on_any_day(event.part(delay, min(period, duration - delay)))]
    if duration >= period:
        rotation = event.rotation(event.groups, period, event.start)
    elif not WEEK % period:
        rotation = event.rotation(event.groups, period, event.start, _one_week(event.start, period))
    elif not duration % unit:
        rotation = event.rotation(_pad_turns(event, duration // unit), unit, event.start)
    elif duration < unit:
        rotation = event.rotation(_pad_turns(event, 1), unit, event.start, _one_week(event.start, unit))
    else:
        whole = duration // unit * unit
        return [*_on_any_day(event.part(timedelta(), whole)), *_on_any_day(event.part(whole, duration - whole))]
    return [_apply_shift_period(event, rotation, period)]


def _weekly_on(event: Recurrence, days: Sequence[int]) -> model.ImportedRotation | None:
    """Return a rotation in which a group has the chosen days of one week. `days` is in the order of the week."""
    week = event.start - (event.start.weekday() - event.week_start) % 7 * DAY
    events = [week + (day - event.week_start) % 7 * DAY for day in days]
    turns = _pad_turns(event, 1)
    if len(turns) > 1 and events[-1] + event.duration > events[0] + WEEK:
        return None
    return event.rotation(turns, WEEK, events[0], events)


def _within_a_week_on(event: Recurrence, days: Sequence[int]) -> model.ImportedRotation | None:
    """Return a rotation for an hourly or daily shift that is limited to some days of the week."""
    step = DAY if event.unit == DAY else event.period
    events = [each for each in _one_week(event.start, step) if each.weekday() in days]
    is_constant = len(event.groups) == 1 and (event.is_rolling or event.interval == 1)
    if WEEK % step or not events or (event.duration > step and not is_constant):
        return None
    if event.unit != DAY:
        return event.rotation(event.groups, step, event.start, events)
    if not event.is_rolling:
        return event.rotation(_pad_turns(event, 1), DAY, event.start, events)
    return event.rotation(event.groups, event.period, event.start, events).updated({"skips_uncovered_days": True})


def _apply_shift_period(event: Recurrence, rotation: model.ImportedRotation, step: timedelta) -> model.ImportedRotation:
    """Return a rotation with the shift's start and end. `step` is the time from one possible event to the next."""
    rotation_start = event.shift.rotation_start or event.start
    if event.is_web:
        start = max(event.start, rotation_start)
    else:
        skipped = max(0, -((event.start - event.delay - rotation_start) // step)) if event.is_rolling else 0
        start = event.start + skipped * step
    ends = _possible_ends(event, event.until, step) if event.until else [None]
    likely, *others = (rotation.updated({"starts_at": event.moment(start), "ends_at": end}) for end in ends)
    return likely.updated({"alternatives": tuple(others)})


def _possible_ends(event: Recurrence, until: datetime, step: timedelta) -> list[datetime]:
    """Return when a shift may end: at `until` if that cuts the last event short, and otherwise with that event."""
    origin = event.start - event.delay
    last = origin + (until.astimezone(event.zone).replace(tzinfo=None) - origin) // step * step
    completed = event.moment(last + event.delay + event.duration)
    if event.is_web:  # the code means to cut the event, but with its current calendar library it does not
        return sorted({min(until, completed), completed})
    is_first_of_group = not event.shift.by_day and last < origin + len(event.groups) * event.period
    return [min(until, completed) if is_first_of_group else completed]


def _pad_turns(event: Recurrence, units: int) -> Groups:
    """Return a turn for each unit of the interval. A group has the first `units` of them, and the rest are empty."""
    return tuple(group if unit < units else () for group in event.groups for unit in range(event.interval))


def _one_week(start: datetime, step: timedelta) -> list[datetime]:
    return [start + number * step for number in range(WEEK // step)]
