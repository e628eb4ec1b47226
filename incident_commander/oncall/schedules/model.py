"""Defines the schedules of the routes file: layered rotations, their backups, calendars and PagerDuty schedules."""

import math
import re
from collections.abc import Iterator
from datetime import date, datetime, time, timedelta
from typing import Annotated, Any, Literal, Self
from zoneinfo import ZoneInfo, ZoneInfoNotFoundError

from pydantic import AfterValidator, AwareDatetime, BeforeValidator, Field, model_validator

from incident_commander.core.base import Value
from incident_commander.core.utilities.hours import HoursList

from ..importable import Importable

MAX_LAYERS = 100
MAX_TURN_DURATION = timedelta(days=366)
ROTATION_UNITS = {"weekly": timedelta(weeks=1), "daily": timedelta(days=1), "hourly": timedelta(hours=1)}
_HOURS_IN_WEEK = 7 * 24
_NEWER_LAYER_DEFAULTS = (("joins_previous", False), ("active_from", None), ("active_until", None))
_YEARS = range(1970, 2200)
_URL = re.compile(r"(webcals?|https)://\S+|http://([^\s/?#@]+@)?(127\.0\.0\.1|localhost)(:\d+)?([/?]\S*)?")


def _zone(name: str) -> str:
    try:
        ZoneInfo(name)
    except ZoneInfoNotFoundError, ValueError, OSError:
        raise ValueError(f"{name!r} is not a known time zone; use a name such as 'Europe/Berlin' or 'UTC'") from None
    return name


def _day(value: object) -> date:
    if isinstance(value, datetime):
        raise ValueError(f"write only the date, {value.date()}, and put the time of day into 'handover'")
    try:
        day = value if isinstance(value, date) else date.fromisoformat(str(value))
    except ValueError:
        raise ValueError(f"{value!r} is not a date; write it as 2026-01-05") from None
    if day.year not in _YEARS:
        raise ValueError(f"{day} is out of range; give a date from {_YEARS[0]} to {_YEARS[-1]}")
    return day


def _in_range(moment: datetime) -> datetime:
    _day(moment.date())
    return moment


def _time_of_day(value: object) -> time:
    if isinstance(value, time):
        return value
    written = re.fullmatch(r"([01]?\d|2[0-3]):([0-5]\d)", str(value).strip())
    if written is None:
        raise ValueError(f"{value!r} is not a time of day; write it as '09:00'. The weekday is taken from 'start'")
    return time(int(written[1]), int(written[2]))


def _rotation(value: object) -> str:
    word = str(value).lower()
    if word not in ROTATION_UNITS:
        remedy = "write 'hourly', 'daily' or 'weekly', and 'every = 2' for longer turns"
        raise ValueError(f"{value!r} is not a rotation; {remedy}")
    return word


def _groups(value: object) -> object:
    turns = [value] if isinstance(value, str) else value
    if not isinstance(turns, list | tuple) or not any(turns) or "" in turns:
        raise ValueError("list the people in the order of their turns, such as ['ana', 'ben']")
    return tuple((turn,) if isinstance(turn, str) else turn for turn in turns)


def _address(url: str) -> str:
    if url and not _URL.fullmatch(url):
        raise ValueError("the address must begin with https:// or webcal:// and contain no spaces")
    return url


Zone = Annotated[str, AfterValidator(_zone)]
Day = Annotated[date, BeforeValidator(_day)]
Moment = Annotated[AwareDatetime, AfterValidator(_in_range)]
Address = Annotated[str, AfterValidator(_address)]


class Layer(Value):
    """One layer of a rotation: a list of people who take turns being on call.

    Attributes:
        people: The people on call in each turn, in order. Several people can share a turn. During an empty turn, the
            layer does not apply.
        every: How many hours, days or weeks a turn lasts.
        start: The day on which the first turn begins, at `handover`.
        end: The day on which the layer ends, at `handover`.
        time_zone: The time zone of `handover`, if it differs from the schedule's time zone.
        hours: The hours during which the layer applies.
        count_days: Whether a daily rotation counts all days, or only those that `hours` covers. By default, it counts
            all days unless that would leave somebody without any shift in the schedule.
        joins_previous: Whether the layer is on call together with the previous layer, instead of replacing it.
        active_from, active_until: The period to which the layer is limited. They do not affect how turns are counted.
    """

    people: Annotated[tuple[tuple[str, ...], ...], BeforeValidator(_groups)]
    rotation: Annotated[Literal["hourly", "daily", "weekly"], BeforeValidator(_rotation)] = "weekly"
    every: int = Field(default=1, ge=1, strict=True)
    start: Day
    end: Day | None = None
    handover: Annotated[time, BeforeValidator(_time_of_day)] = time(9)
    time_zone: Zone | None = None
    hours: Annotated[HoursList, Field(min_length=1)] | None = None
    count_days: Literal["all", "covered"] | None = None
    joins_previous: bool = Field(default=False, exclude_if=lambda joins: not joins)
    active_from: Moment | None = Field(default=None, exclude_if=lambda moment: moment is None)
    active_until: Moment | None = Field(default=None, exclude_if=lambda moment: moment is None)

    @property
    def turn_length(self) -> timedelta:
        """The length of a turn on the local clock."""
        return self.every * ROTATION_UNITS[self.rotation]

    @property
    def turn_days(self) -> int:
        return self.turn_length.days

    @property
    def first_day(self) -> date:
        """The day on which the layer begins to apply."""
        return max(self.start, self.active_from.date()) if self.active_from else self.start

    @property
    def last_day(self) -> date | None:
        """The day on which the layer stops applying, or None if it goes on forever."""
        return min(filter(None, (self.end, self.active_until and self.active_until.date())), default=None)

    @property
    def everybody(self) -> tuple[str, ...]:
        """The people of all turns, each listed once."""
        return tuple(dict.fromkeys(person for turn in self.people for person in turn))

    @property
    def cycle(self) -> timedelta:
        """A time in which everybody has their turn on every possible weekday, with a week's margin for time zones."""
        units = len(self.people) * self.every
        weeks = math.lcm(units, _HOURS_IN_WEEK) // _HOURS_IN_WEEK if self.rotation == "hourly" else units
        return timedelta(weeks=weeks + 1)

    def __repr_args__(self) -> Iterator[tuple[str | None, Any]]:
        # As for `Schedule`, this text must not change for routes that an earlier version can read.
        return (each for each in super().__repr_args__() if each not in _NEWER_LAYER_DEFAULTS)

    @model_validator(mode="after")
    def _in_order(self) -> Self:
        if self.end is not None and self.end <= self.start:
            raise ValueError(f"'end' ({self.end}) is not after 'start' ({self.start}); correct it or leave it out")
        if self.active_from and self.active_until and self.active_until <= self.active_from:
            raise ValueError("'active_until' is not after 'active_from'; correct it or leave it out")
        if self.every > MAX_TURN_DURATION // ROTATION_UNITS[self.rotation]:
            days = self.every * (ROTATION_UNITS[self.rotation] // ROTATION_UNITS["hourly"]) // 24
            raise ValueError(f"a turn would last {days} days; lower 'every' to {MAX_TURN_DURATION.days} days")
        return self


class Schedule(Importable):
    """An on-call schedule.

    Attributes:
        layers: A rotation. Where layers overlap, the later layer takes precedence, unless it joins the other.
        ical: The URL of an iCalendar file whose events name people.
        ical_overrides: The URL of a second calendar, whose events replace those of `ical`.
        pagerduty: The id of a PagerDuty schedule.
        backup_of: The name of a rotation. This schedule then has its next person who is neither on call nor away.
        time_zone: The time zone for handovers, for calendar times without a zone, and for the times shown in notices.
        warn_of_gaps: Whether to warn of gaps. Set it to false if the schedule is meant to cover only some hours.
    """

    layers: tuple[Layer, ...] = Field(default=(), max_length=MAX_LAYERS)
    ical: Address = ""
    ical_overrides: Address = ""
    pagerduty: str = Field(default="", pattern=r"^[A-Z0-9]*$")
    backup_of: str = Field(default="", exclude_if=lambda name: not name)
    time_zone: Zone | None = None
    warn_of_gaps: bool = True

    @property
    def is_external(self) -> bool:
        """Whether the shifts are read from a calendar or from PagerDuty."""
        return bool(self.ical or self.pagerduty)

    def __repr_args__(self) -> Iterator[tuple[str | None, Any]]:
        # Workers compare their routes by a digest of this text, also with workers of a version without `backup_of`.
        return (each for each in super().__repr_args__() if each != ("backup_of", ""))

    @model_validator(mode="after")
    def _complete(self) -> Self:
        if sum(map(bool, (self.layers, self.ical, self.pagerduty, self.backup_of))) != 1:
            raise ValueError("set exactly one of 'layers', 'ical' and 'pagerduty', or else 'backup_of'")
        if self.ical_overrides and not self.ical:
            raise ValueError("'ical_overrides' needs 'ical'; add that, or use overrides on the On call page")
        if self.time_zone is None and any(layer.time_zone is None for layer in self.layers):
            raise ValueError("a rotation needs a time zone; add a line such as time_zone = 'Europe/Berlin'")
        return self
