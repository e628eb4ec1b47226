"""Defines the schedules of the routes file: layered rotations, their backups, calendars and PagerDuty schedules."""

import re
from collections.abc import Iterator
from datetime import date, datetime, time, timedelta
from typing import Annotated, Any, Literal, Self
from zoneinfo import ZoneInfo, ZoneInfoNotFoundError

from pydantic import AfterValidator, BeforeValidator, Field, model_validator

from ...domain.base import Value
from ...domain.hours import HoursList

MOST_LAYERS = 20
LONGEST_TURN = timedelta(days=366)
_YEARS = range(1970, 2200)
_URL = re.compile(r"(webcals?|https)://\S+|http://([^\s/?#@]+@)?(127\.0\.0\.1|localhost)(:\d+)?([/?]\S*)?")


def _zone(name: str) -> str:
    try:
        ZoneInfo(name)
    except (ZoneInfoNotFoundError, ValueError, OSError):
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


def _time_of_day(value: object) -> time:
    if isinstance(value, time):
        return value
    written = re.fullmatch(r"([01]?\d|2[0-3]):([0-5]\d)", str(value).strip())
    if written is None:
        raise ValueError(f"{value!r} is not a time of day; write it as '09:00'. The weekday is taken from 'start'")
    return time(int(written[1]), int(written[2]))


def _rotation(value: object) -> str:
    word = str(value).lower()
    if word not in ("daily", "weekly"):
        raise ValueError(f"{value!r} is not a rotation; write 'daily' or 'weekly', and 'every = 2' for longer turns")
    return word


def _groups(value: object) -> object:
    turns = [value] if isinstance(value, str) else value
    if not isinstance(turns, list | tuple) or not turns or not all(turns):
        raise ValueError("list the people in the order of their turns, such as ['ana', 'ben']")
    return tuple((turn,) if isinstance(turn, str) else turn for turn in turns)


def _address(url: str) -> str:
    if url and not _URL.fullmatch(url):
        raise ValueError("the address must begin with https:// or webcal:// and contain no spaces")
    return url


Zone = Annotated[str, AfterValidator(_zone)]
Day = Annotated[date, BeforeValidator(_day)]
Address = Annotated[str, AfterValidator(_address)]


class Layer(Value):
    """One layer of a rotation: a list of people who take turns being on call.

    Attributes:
        people: The people on call in each turn, in order. Several people can share a turn.
        every: How many days or weeks a turn lasts.
        start: The day on which the first turn begins, at `handover`.
        end: The day on which the layer ends, at `handover`.
        time_zone: The time zone of `handover`, if it differs from the schedule's time zone.
        hours: The hours during which the layer applies.
        count_days: Whether a daily rotation counts all days, or only those that `hours` covers. By default, it counts
            all days unless that would leave somebody without any shift in the schedule.
    """

    people: Annotated[tuple[tuple[str, ...], ...], BeforeValidator(_groups)]
    rotation: Annotated[Literal["daily", "weekly"], BeforeValidator(_rotation)] = "weekly"
    every: int = Field(default=1, ge=1, strict=True)
    start: Day
    end: Day | None = None
    handover: Annotated[time, BeforeValidator(_time_of_day)] = time(9)
    time_zone: Zone | None = None
    hours: Annotated[HoursList, Field(min_length=1)] | None = None
    count_days: Literal["all", "covered"] | None = None

    @property
    def turn_days(self) -> int:
        return self.every * (7 if self.rotation == "weekly" else 1)

    @property
    def everybody(self) -> tuple[str, ...]:
        """The people of all turns, each listed once."""
        return tuple(dict.fromkeys(person for turn in self.people for person in turn))

    @property
    def cycle(self) -> timedelta:
        """A time in which everybody has their turn on every possible weekday, with a week's margin for time zones."""
        return timedelta(weeks=len(self.people) * self.every + 1)

    @model_validator(mode="after")
    def _in_order(self) -> Self:
        if self.end is not None and self.end <= self.start:
            raise ValueError(f"'end' ({self.end}) is not after 'start' ({self.start}); correct it or leave it out")
        if self.turn_days > LONGEST_TURN.days:
            raise ValueError(f"a turn would last {self.turn_days} days; lower 'every' to {LONGEST_TURN.days} days")
        return self


class Schedule(Value):
    """An on-call schedule.

    Attributes:
        layers: A rotation. Where layers overlap, the later layer takes precedence.
        ical: The URL of an iCalendar file whose events name people.
        ical_overrides: The URL of a second calendar, whose events replace those of `ical`.
        pagerduty: The id of a PagerDuty schedule.
        backup_of: The name of a rotation. This schedule then has its next person who is neither on call nor away.
        time_zone: The time zone for handovers, for calendar times without a zone, and for the times shown in notices.
        warn_of_gaps: Whether to warn of gaps. Set it to false if the schedule is meant to cover only some hours.
    """

    layers: tuple[Layer, ...] = Field(default=(), max_length=MOST_LAYERS)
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
