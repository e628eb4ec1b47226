"""Loads the routes file, whose people, teams, channels, schedules and routes define who is notified."""

import json
from collections import Counter
from collections.abc import Iterator
from datetime import datetime, timedelta
from functools import cached_property
from graphlib import CycleError, TopologicalSorter
from pathlib import Path
from typing import Annotated, Any, Self

from pydantic import AfterValidator, BeforeValidator, Field, ValidationError, model_validator
from pydantic_core import PydanticCustomError

from incident_commander.core.alert import SEVERITIES, Severity
from incident_commander.core.base import Value
from incident_commander.core.files.toml import TomlFile, explain_validation_error
from incident_commander.core.files.toml_text import find_toml_line, suggest_similar_word
from incident_commander.core.oncall.matchers import Matchers
from incident_commander.core.utilities.hours import HoursList

from ..channels.addresses import normalise_notify_entry
from ..importable import Importable
from ..matching import (
    ENVIRONMENTS,
    SERVICES,
    Matcher,
    RouteCriteria,
    find_matcher_mistakes,
    is_about_services,
    parse_alert_matchers,
)
from ..schedules.mistakes import check_people, find_layer_line
from ..schedules.model import Schedule as Schedule
from .shadowing import check_shadowed_routes

MIN_WAIT_MINUTES = 1
DEFAULT_WAIT_MINUTES = 10
MAX_WAIT_MINUTES = 24 * 60
MAX_ROUTE_NAME_CHARACTERS = 200


class RoutingError(ValueError):
    """The routes file is invalid. The message gives the file, line and key, and says what to do."""


def _wrap_single_string(value: object) -> object:
    return (value,) if isinstance(value, str) else value


def _repeats(value: object) -> object:
    if not isinstance(value, int) or value < 0:
        raise ValueError("use true, false, or the number of times to repeat the escalation chain")
    return value


Destinations = Annotated[
    tuple[Annotated[str, AfterValidator(normalise_notify_entry)], ...], BeforeValidator(_wrap_single_string)
]
"""Apprise URLs, phone numbers and email addresses."""


def _waits(value: object) -> object:
    waits = tuple(value) if isinstance(value, list | tuple) else (value,)
    try:
        minutes = tuple(map(float, map(str, waits)))
    except ValueError:
        raise ValueError("write a number of minutes, or a list with one number for each step") from None
    if not all(MIN_WAIT_MINUTES <= each <= MAX_WAIT_MINUTES for each in minutes):
        raise ValueError(f"a wait must be between {MIN_WAIT_MINUTES} and {MAX_WAIT_MINUTES} minutes")
    return minutes if isinstance(value, list | tuple) else minutes[0]


Urls = Annotated[Destinations, Field(min_length=1)]
Names = Annotated[tuple[str, ...], BeforeValidator(_wrap_single_string)]


class LaterContact(Value):
    """A fallback contact method for a person, used if the previous notification is not acknowledged in time."""

    after_minutes: float = Field(ge=0, le=24 * 60)
    notify: Urls

    @property
    def after(self) -> timedelta:
        """The delay after the previous notification was delivered."""
        return timedelta(minutes=self.after_minutes)


class NotifiedPerson(Importable):
    """A person who is notified.

    Attributes:
        notify: The person's first channels. If there are none, even in their account, `then` is used at once.
        names: The names that schedules use for the person, such as full names, email addresses and PagerDuty IDs.
        then: Fallback contact methods for alerts of critical or high severity, such as an SMS and then a call.
        account: The name of the person's account. Its own devices and addresses are notified together with `notify`.
        link_by_name: Whether a person without `account` has the rights of an account that has one of their names.
    """

    notify: Destinations
    then: tuple[LaterContact, ...] = Field(default=(), max_length=10)
    names: Names = ()
    account: str = ""
    link_by_name: bool = Field(default=True, exclude_if=lambda links: links)

    @property
    def destinations(self) -> tuple[str, ...]:
        """The URLs and addresses of all contacts, in order."""
        return (*self.notify, *(each for contact in self.then for each in contact.notify))


class Team(Importable):
    """A name for recipients who are notified together. A list of names is short for a team with those `members`.

    Attributes:
        members: The names of people, schedules, channels and other teams.
    """

    members: Annotated[Names, Field(min_length=1)]

    @model_validator(mode="before")
    @classmethod
    def _from_list(cls, value: object) -> object:
        return {"members": value} if isinstance(value, str | list | tuple) else value


class Route(Importable):
    """A rule that says who is notified of certain alerts. A condition that is not set matches every alert.

    Attributes:
        name: What pages and warnings call the route. It has no effect on paging, and need not be unique.
        services: Patterns for service names, in which `*` and `?` are wildcards. `environments` uses the same syntax.
        labels: Patterns in the same syntax for any of the alert's labels, by the label's name.
        matchers: Conditions on labels in Alertmanager's syntax.
        notify: The names of the people, teams, channels and schedules to notify. If it is empty, nobody is notified.
        then: The recipients to notify next, one at a time, until somebody acknowledges the incident.
        take_within_minutes: The wait after each step, from 1 to 1440 minutes. A list gives one wait for each step, and
            its last number is the wait before the steps repeat.
        repeat: How many times the chain is repeated, or true to repeat it until somebody acknowledges. The default is
            true, unless the route notifies only shared channels and has no `then`.
        page_risks_outside: The working hours. A risk pages if its limit is expected before they next begin.
    """

    name: str = Field(default="", max_length=MAX_ROUTE_NAME_CHARACTERS, exclude_if=lambda name: not name)
    services: Names | None = None
    environments: Names | None = None
    severities: Annotated[tuple[Severity, ...] | None, BeforeValidator(_wrap_single_string)] = None
    labels: dict[str, Annotated[Names, Field(min_length=1)]] = {}
    matchers: Matchers = ()
    hours: HoursList | None = None
    notify: Names
    then: Names = ()
    take_within_minutes: Annotated[float | tuple[float, ...], BeforeValidator(_waits)] = DEFAULT_WAIT_MINUTES
    repeat: Annotated[bool | int | None, BeforeValidator(_repeats)] = None
    page_risks_outside: HoursList | None = None

    def __repr_args__(self) -> Iterator[tuple[str | None, Any]]:
        # Workers compare a digest of this text to find out whether they would page the same people.
        return (each for each in super().__repr_args__() if each[0] != "name")

    def numbered(self, number: int) -> str:
        """Return the route's number, followed by its name if it has one, such as `3 (Payments at night)`."""
        return f"{number} ({self.name})" if self.name else str(number)

    @cached_property
    def key(self) -> str:
        """The escalation chain's key, which is stable across reloads. Routes with the same recipients share a key."""
        return json.dumps([self.notify, self.then])

    @property
    def wait_minutes(self) -> tuple[float, ...]:
        """The wait after each step, before the next step is notified or the steps repeat."""
        minutes = self.take_within_minutes
        return minutes if isinstance(minutes, tuple) else (minutes,) * (1 + len(self.then))

    @property
    def mutes(self) -> bool:
        """Whether the route notifies nobody."""
        return not self.notify and not self.then

    @property
    def always_mutes(self) -> bool:
        """Whether the route notifies nobody, and does not only hold alerts back for certain hours."""
        return self.mutes and self.hours is None

    @cached_property
    def alert_matchers(self) -> tuple[Matcher, ...]:
        """The route's conditions on an alert's service, environment and labels."""
        keys = ((SERVICES, self.services), (ENVIRONMENTS, self.environments))
        return (
            *(
                Matcher(label, patterns, "strict wildcard" if self.mutes else "wildcard", mutes=self.mutes)
                for label, patterns in keys
                if patterns is not None
            ),
            *(Matcher(label, patterns, mutes=self.mutes) for label, patterns in self.labels.items()),
            *parse_alert_matchers(self.matchers, mutes=self.mutes),
        )

    @property
    def warnings(self) -> list[str]:
        """A message for each condition that probably does not do what its author meant."""
        found = [
            each
            for one in self.alert_matchers
            for each in find_matcher_mistakes(one, "replace it with matchers = '{}'")
        ]
        negated = next((each.label for each in self.alert_matchers if each.negated), None)
        if negated and self.mutes and all(each.matches(RouteCriteria("critical")) for each in self.alert_matchers):
            found.append(
                f'alerts without the label {negated} are muted too; to exclude them, add the matcher {negated}!=""'
            )
        return found

    @property
    def conditions(self) -> str:
        """The route's conditions as text, such as `services: checkout, pay-*; severities: critical`."""
        named = (
            ("services", self.services),
            ("environments", self.environments),
            ("severities", self.severities),
            *self.labels.items(),
            ("matchers", self.matchers),
            ("hours", self.hours and [each.written for each in self.hours]),
        )
        return "; ".join(f"{key}: {', '.join(values)}" for key, values in named if values)

    @property
    def is_for_all(self) -> bool:
        """Whether the route has no conditions and therefore matches every alert."""
        return not self.alert_matchers and self.severities is None and self.hours is None

    @property
    def names_services(self) -> bool:
        """Whether the route has a condition on the name of the alert's service."""
        return any(map(is_about_services, self.alert_matchers))

    def covers(self, alert: RouteCriteria, now: datetime) -> bool:
        """Return whether the route matches an alert at the given time."""
        return (
            self._covers_severity(alert)
            and all(each.matches(alert) for each in self.alert_matchers)
            and self.applies_at(now)
        )

    def _covers_severity(self, alert: RouteCriteria) -> bool:
        if self.severities is None or set(self.severities) == set(SEVERITIES):
            return True
        return alert.severity in self.severities and not (self.mutes and alert.assumes_severity)

    def applies_at(self, now: datetime) -> bool:
        """Return whether a time is within the route's hours."""
        return self.hours is None or any(now in hours for hours in self.hours)

    @model_validator(mode="after")
    def _one_wait_for_each_step(self) -> Self:
        if len(self.wait_minutes) != (steps := 1 + len(self.then)):
            raise ValueError(
                f"'take_within_minutes' needs one wait for each step, so its list must have a length of {steps}; "
                "the last wait is the time before the steps repeat"
            )
        return self


class RoutingFile(Value):
    """The contents of the routes file. `choosing.py` finds the routes that an alert takes."""

    people: dict[str, NotifiedPerson] = {}
    channels: dict[str, Urls] = {}
    schedules: dict[str, Schedule] = {}
    teams: dict[str, Team] = Field(default={}, exclude_if=lambda teams: not teams)
    routes: tuple[Route, ...] = Field(min_length=1)

    def members(self, *names: str) -> tuple[str, ...]:
        """Return the people, schedules and channels with these names, with each team replaced by its members."""
        seen: dict[str, None] = {}
        waiting = list(reversed(names))
        while waiting:
            if (name := waiting.pop()) not in seen:
                seen[name] = None
                waiting += reversed(self.teams[name].members) if name in self.teams else ()
        return tuple(name for name in seen if name not in self.teams)

    @cached_property
    def direct_groups(self) -> tuple[frozenset[str], ...]:
        """For each person or team in a step of a route, the people whom it pages without a schedule."""
        names = dict.fromkeys(name for route in self.routes for name in (*route.notify, *route.then))
        groups = (frozenset(member for member in self.members(name) if member in self.people) for name in names)
        return tuple(filter(None, groups))

    @cached_property
    def alert_matchers(self) -> frozenset[Matcher]:
        """The conditions of all routes on an alert's service, environment and labels."""
        return frozenset(each for route in self.routes for each in route.alert_matchers)

    @cached_property
    def warnings(self) -> tuple[str, ...]:
        """A sentence for each pattern or route that cannot match what its author meant, which says what to do."""
        routes = enumerate(self.routes, 1)
        patterns = (
            f"In route {route.numbered(number)}, {each}." for number, route in routes for each in route.warnings
        )
        return (*patterns, *check_shadowed_routes(self.routes))

    @model_validator(mode="after")
    def _complete(self) -> Self:
        known = Counter((*self.people, *self.channels, *self.schedules, *self.teams))
        if (twice := _find_repeated_name(known)) is not None:
            raise _bad_name(
                twice, f"{twice!r} is used twice; give each person, team, channel and schedule its own name"
            )
        if shared := _find_repeated_name(Counter(each.account for each in self.people.values() if each.account)):
            raise _bad_name(shared, f"{shared!r} is the account of two people; link each account to one person")
        check_people(self.schedules, self.people)
        _check_teams(self.teams, known)
        for route in self.routes:
            for name in (*route.notify, *route.then):
                if name not in known:
                    raise _bad_name(
                        name,
                        f"a route notifies {name!r}, "
                        f"which is not in this file{suggest_similar_word(name, tuple(known))}",
                    )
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
        location, said = explain_validation_error(error, RoutingFile, file.content)
        line = (
            find_layer_line(file.text, location) or find_toml_line(file.text, location) or _line_with(file.text, error)
        )
        raise file.mistake(location, said, line) from None


def _check_teams(teams: dict[str, Team], known: Counter[str]) -> None:
    for title, team in teams.items():
        if (name := next((each for each in team.members if each not in known), None)) is not None:
            hint = suggest_similar_word(name, [each for each in known if each != title])
            raise _bad_name(name, f"the team {title!r} has the member {name!r}, which is not in this file{hint}")
    try:
        TopologicalSorter({title: team.members for title, team in teams.items()}).prepare()
    except CycleError as error:
        title = error.args[1][0]
        raise _bad_name(title, f"the team {title!r} contains itself; remove it from its members' teams") from None


def _find_repeated_name(names: Counter[str]) -> str | None:
    return next((name for name, count in names.items() if count > 1), None)


def _bad_name(name: str, message: str) -> PydanticCustomError:
    return PydanticCustomError("name", "{text}", {"name": name, "text": message})


def _line_with(text: str, error: ValidationError) -> int:
    """Return the first line with the name that an error is about, or else the line on which the last route begins."""
    lines = text.splitlines()
    if name := error.errors()[0].get("ctx", {}).get("name"):
        return next((number for number, line in enumerate(lines, 1) if name in line), 1)
    return max((number for number, line in enumerate(lines, 1) if line.lstrip().startswith("[[routes]]")), default=1)
