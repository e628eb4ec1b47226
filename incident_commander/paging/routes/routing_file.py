"""Loads the routes file, whose people, channels, schedules and routes define who is notified of each incident."""

import json
from datetime import datetime, timedelta
from fnmatch import fnmatchcase
from functools import cached_property
from pathlib import Path
from typing import Annotated, Self

from pydantic import BeforeValidator, Field, ValidationError, model_validator

from ...domain.alert import Severity
from ...domain.base import Value
from ...domain.files.toml import TomlFile, explained
from ...domain.hours import HoursList
from ...domain.texts.toml_text import line_of, nearest
from ..schedules.mistakes import check_people, layer_line
from ..schedules.model import Schedule as Schedule


class RoutingError(ValueError):
    """The routes file is invalid. The message gives the file, line and key, and says what to do."""


def _listed(value: object) -> object:
    return (value,) if isinstance(value, str) else value


def _repeats(value: object) -> object:
    if not isinstance(value, int) or value < 0:
        raise ValueError("use true, false, or the number of times to repeat the escalation chain")
    return value


Urls = Annotated[tuple[str, ...], BeforeValidator(_listed), Field(min_length=1)]
"""One or more apprise URLs."""
Names = Annotated[tuple[str, ...], BeforeValidator(_listed)]


class LaterContact(Value):
    """A fallback contact method for a person, used if the previous notification is not acknowledged in time."""

    after_minutes: float = Field(ge=0, le=24 * 60)
    notify: Urls

    @property
    def after(self) -> timedelta:
        """The delay after the previous notification was delivered."""
        return timedelta(minutes=self.after_minutes)


class Person(Value):
    """A person who is notified.

    Attributes:
        names: The names that schedules use for the person, such as full names, email addresses and PagerDuty IDs.
        then: Fallback contact methods for alerts of critical or high severity, such as an SMS and then a call.
    """

    notify: Urls
    then: tuple[LaterContact, ...] = Field(default=(), max_length=10)
    names: Names = ()


class Route(Value):
    """A rule that says who is notified of certain alerts. A condition that is not set matches every alert.

    Attributes:
        services: Patterns for service names, in which `*` and `?` are wildcards. `environments` uses the same syntax.
        notify: The names of the people, channels and schedules to notify. If it is empty, nobody is notified.
        then: The recipients to notify next, one at a time, until somebody acknowledges the incident.
        repeat: How many times the chain is repeated, or true to repeat it until somebody acknowledges. The default is
            true, unless the route notifies only shared channels and has no `then`.
    """

    services: Names | None = None
    environments: Names | None = None
    severities: Annotated[tuple[Severity, ...] | None, BeforeValidator(_listed)] = None
    hours: HoursList | None = None
    notify: Names
    then: Names = ()
    take_within_minutes: float = Field(default=10, ge=1, le=24 * 60)
    repeat: Annotated[bool | int | None, BeforeValidator(_repeats)] = None

    @cached_property
    def key(self) -> str:
        """The escalation chain's key, which is stable across reloads. Routes with the same recipients share a key."""
        return json.dumps([self.notify, self.then])

    @property
    def take_within(self) -> timedelta:
        """How long to wait before the next person is notified."""
        return timedelta(minutes=self.take_within_minutes)

    @property
    def conditions(self) -> str:
        """The route's conditions as text, such as `services: checkout, pay-*; severities: critical`."""
        hours = self.hours and [each.written for each in self.hours]
        named = {"services": self.services, "environments": self.environments, "severities": self.severities}
        return "; ".join(f"{key}: {', '.join(values)}" for key, values in (*named.items(), ("hours", hours)) if values)

    @property
    def is_for_all(self) -> bool:
        """Whether the route has no conditions and therefore matches every alert."""
        return all(each is None for each in (self.services, self.environments, self.severities, self.hours))

    def covers(
        self, severity: Severity, services: tuple[str, ...], environments: tuple[str, ...], now: datetime
    ) -> bool:
        """Return whether the route matches an alert at the given time."""
        return (
            (self.severities is None or severity in self.severities)
            and _any_matches(self.services, services)
            and _any_matches(self.environments, environments)
            and self.applies_at(now)
        )

    def applies_at(self, now: datetime) -> bool:
        """Return whether a time is within the route's hours."""
        return self.hours is None or any(now in hours for hours in self.hours)


class RoutingFile(Value):
    """The contents of the routes file. An alert takes the first route that matches it."""

    people: dict[str, Person] = {}
    channels: dict[str, Urls] = {}
    schedules: dict[str, Schedule] = {}
    routes: tuple[Route, ...] = Field(min_length=1)

    @model_validator(mode="after")
    def _complete(self) -> Self:
        known = (*self.people, *self.channels, *self.schedules)
        twice = next((name for name in known if known.count(name) > 1), None)
        if twice is not None:
            raise ValueError(f"{twice!r} is used twice; give each person, channel and schedule its own name")
        check_people(self.schedules, self.people)
        for route in self.routes:
            for name in (*route.notify, *route.then):
                if name not in known:
                    raise ValueError(f"a route notifies {name!r}, which is not in this file{nearest(name, known)}")
        if not self.routes[-1].is_for_all:
            raise ValueError(
                "the last route has conditions, so nobody would be notified of other incidents; "
                "end with a route that has 'notify' only"
            )
        return self


def load_routing(path: Path) -> RoutingFile:
    """Read and validate the routes file.

    Raises:
        RoutingError: The file cannot be read, is not TOML, or has invalid content.
    """
    file = TomlFile.read(path, RoutingError, setting="IC_NOTIFY_FILE")
    try:
        return RoutingFile.model_validate(file.content)
    except ValidationError as error:
        location, said = explained(error, RoutingFile, file.content)
        line = layer_line(file.text, location) or line_of(file.text, location) or _line_with(file.text, said)
        raise file.mistake(location, said, line) from None


def _any_matches(patterns: tuple[str, ...] | None, names: tuple[str, ...]) -> bool:
    return patterns is None or any(fnmatchcase(name, pattern) for name in names for pattern in patterns)


def _line_with(text: str, said: str) -> int:
    """Return the number of the first line that contains the name quoted in an error message.

    If the message quotes no name, return the line on which the last route begins.
    """
    lines = text.splitlines()
    quoted = said.split("'")[1] if said.startswith(("a route notifies '", "'")) else ""
    if quoted:
        return next((number for number, line in enumerate(lines, 1) if f'"{quoted}"' in line or quoted in line), 1)
    return max((number for number, line in enumerate(lines, 1) if line.lstrip().startswith("[[routes]]")), default=1)
