"""The routing file, which defines who is notified of which incidents: people, channels, schedules and routes."""

import tomllib
from datetime import datetime, timedelta
from fnmatch import fnmatchcase
from pathlib import Path
from typing import Annotated, Self

from pydantic import BeforeValidator, Field, ValidationError, model_validator

from ..domain.alert import Severity
from ..domain.base import Value
from ..domain.hours import HoursList
from ..domain.texts.toml_text import line_of, nearest
from .schedules.mistakes import check_people, layer_keys, layer_line
from .schedules.model import Schedule as Schedule


class RoutingError(ValueError):
    """The file is invalid; the message names the file, line and key, and says what to do."""


def _listed(value: object) -> object:
    return (value,) if isinstance(value, str) else value


Urls = Annotated[tuple[str, ...], BeforeValidator(_listed), Field(min_length=1)]
"""One or more apprise URLs."""
Names = Annotated[tuple[str, ...], BeforeValidator(_listed)]


class Person(Value):
    """A person who is notified.

    Attributes:
        names: Their names in schedules: names, e-mail addresses, PagerDuty ids.
    """

    notify: Urls
    names: Names = ()


class Route(Value):
    """Who is notified of certain incidents. A missing condition matches every incident.

    Attributes:
        services: Patterns in which `*` and `?` are wildcards, as in `environments`.
        notify: Names of people, channels and schedules; empty: nobody.
        then: Who is notified next while nobody takes the incident, one at a time.
    """

    services: Names | None = None
    environments: Names | None = None
    severities: Annotated[tuple[Severity, ...] | None, BeforeValidator(_listed)] = None
    hours: HoursList | None = None
    notify: Names
    then: Names = ()
    take_within_minutes: float = Field(default=10, ge=1, le=24 * 60)

    @property
    def take_within(self) -> timedelta:
        """How long to wait before the next person is notified."""
        return timedelta(minutes=self.take_within_minutes)

    @property
    def is_for_all(self) -> bool:
        """Whether it has no conditions."""
        return all(each is None for each in (self.services, self.environments, self.severities, self.hours))

    def covers(
        self, severity: Severity, services: tuple[str, ...], environments: tuple[str, ...], now: datetime
    ) -> bool:
        """Whether it matches an incident at this time."""
        return (
            (self.severities is None or severity in self.severities)
            and _any_matches(self.services, services)
            and _any_matches(self.environments, environments)
            and (self.hours is None or any(now in hours for hours in self.hours))
        )


class RoutingFile(Value):
    """The whole file. The first matching route is used."""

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
    """Read and validate the file.

    Raises:
        RoutingError: The file cannot be read, is not TOML, or has invalid content.
    """
    try:
        text = path.read_text("utf-8")
    except (OSError, UnicodeDecodeError) as error:
        raise RoutingError(f"{path} cannot be read: {error}; correct or unset IC_NOTIFY_FILE") from error
    try:
        return RoutingFile.model_validate(tomllib.loads(text))
    except tomllib.TOMLDecodeError as error:
        raise RoutingError(f"{path} is not TOML: {error}") from error
    except ValidationError as error:
        # A misspelt key also causes an error for the missing one; the misspelt one is reported.
        first = min(error.errors(), key=lambda found: found["type"] != "extra_forbidden")
        location = first["loc"]
        said = first["msg"].removeprefix("Value error, ")
        if first["type"] == "extra_forbidden":
            said = f"unknown key{nearest(str(location[-1]), _keys_beside(location))}"
        line = layer_line(text, location) or line_of(text, location) or _line_with(text, said)
        what = ".".join(str(part) for part in location)
        # Pydantic's own text may contain the value, and channel URLs contain secrets.
        raise RoutingError(f"{path}:{line}: {f'{what}: ' if what else ''}{said}") from None


def _any_matches(patterns: tuple[str, ...] | None, names: tuple[str, ...]) -> bool:
    return patterns is None or any(fnmatchcase(name, pattern) for name in names for pattern in patterns)


def _keys_beside(location: tuple[int | str, ...]) -> tuple[str, ...]:
    tables: dict[str, type[Value]] = {"people": Person, "schedules": Schedule, "routes": Route}
    table = tables.get(str(location[0])) if len(location) > 1 else None
    return layer_keys(location) or tuple((table or RoutingFile).model_fields)


def _line_with(text: str, said: str) -> int:
    """The line with the name quoted in a message about the whole file, or the last route's line if none is quoted."""
    lines = text.splitlines()
    quoted = said.split("'")[1] if said.startswith(("a route notifies '", "'")) else ""
    if quoted:
        return next((number for number, line in enumerate(lines, 1) if f'"{quoted}"' in line or quoted in line), 1)
    return max((number for number, line in enumerate(lines, 1) if line.lstrip().startswith("[[routes]]")), default=1)
