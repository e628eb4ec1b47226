"""Loads the routes file, whose people, teams, channels, schedules and routes define who is notified."""

from collections import Counter
from datetime import timedelta
from functools import cached_property
from graphlib import CycleError, TopologicalSorter
from typing import Annotated, Self

from pydantic import AfterValidator, BeforeValidator, Field, ValidationError, model_validator
from pydantic_core import PydanticCustomError

from incident_commander.core.base import Value
from incident_commander.core.configuration.doubtful_values import list_doubtful_values
from incident_commander.core.files.file_copy import FileSource
from incident_commander.core.files.toml import TomlFile, explain_validation_error
from incident_commander.core.files.toml_text import suggest_similar_word
from incident_commander.core.utilities.hours import wrap_single_string

from ..channels.addresses import normalise_notify_entry, parse_contact_address
from ..importable import Importable
from ..matching import (
    Matcher,
)
from ..schedules.mistakes import check_people
from ..schedules.model import Schedule as Schedule
from ..schedules.model import Zone
from .route import Names, Route
from .shadowing import check_shadowed_routes

_RECIPIENT = "a person, schedule, team or channel"


class RoutingError(ValueError):
    """The routes file is invalid. The message gives the file, line and key, and says what to do."""


Destinations = Annotated[
    tuple[Annotated[str, AfterValidator(normalise_notify_entry)], ...], BeforeValidator(wrap_single_string)
]
"""Apprise URLs, phone numbers and email addresses. `call:` or `sms:` alone stands for the person's own number."""


Urls = Annotated[Destinations, Field(min_length=1)]


def _require_number(entries: tuple[str, ...]) -> tuple[str, ...]:
    if any(address and address.needs_number for address in map(parse_contact_address, entries)):
        raise ValueError("a shared channel's call or text needs a phone number, as in sms:+14155550123")
    return entries


class LaterContact(Value):
    """A fallback contact method for a person, used if the previous notification is not acknowledged in time."""

    after_minutes: float = Field(ge=0, le=24 * 60)
    notify: Urls

    @property
    def after(self) -> timedelta:
        """The delay after the previous notification was delivered."""
        return timedelta(minutes=self.after_minutes)


class UrgentRules(Value):
    """How a person is paged by a step that uses urgent rules. The keys mean the same as the person's own."""

    notify: Destinations
    then: tuple[LaterContact, ...] = Field(default=(), max_length=10)


class NotifiedPerson(Importable):
    """A person who is notified.

    Attributes:
        notify: The person's first channels. If there are none, even in their account, `then` is used at once.
        names: The names that schedules use for the person, such as full names, email addresses and PagerDuty IDs.
        then: Fallback contact methods for alerts of critical or high severity, such as an SMS and then a call.
        urgent: What replaces `notify` and `then` in a step that uses urgent rules. Without it, they apply there too.
        account: The name of the person's account. Its own devices and addresses are notified together with `notify`.
        link_by_name: Whether a person without `account` has the rights of an account that has one of their names.
        time_zone: Where the person lives, so that their pages at night can be counted. It has no effect on paging.
    """

    notify: Destinations
    then: tuple[LaterContact, ...] = Field(default=(), max_length=10)
    urgent: UrgentRules | None = Field(default=None, exclude_if=lambda rules: rules is None)
    names: Names = ()
    account: str = ""
    link_by_name: bool = Field(default=True, exclude_if=lambda links: links)
    time_zone: Zone | None = Field(default=None, exclude_if=lambda zone: zone is None, repr=False)

    def __repr_name__(self) -> str:
        # Workers compare their routes by a digest of the text that begins with this name, also with older workers.
        return "Person"

    def list_account_names(self, own_name: str) -> tuple[str, ...]:
        """Return the names that the person's account can have, case-folded."""
        if self.account:
            return (self.account.casefold(),)
        return tuple(name.casefold() for name in (own_name, *self.names)) if self.link_by_name else ()

    @property
    def destinations(self) -> tuple[str, ...]:
        """The URLs and addresses of all contacts, in order, with those of the urgent rules last."""
        entries: list[str] = []
        for rules in (self, self.urgent) if self.urgent else (self,):
            entries += rules.notify
            entries += (entry for contact in rules.then for entry in contact.notify)
        return tuple(entries)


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


class RoutingFile(Value):
    """The contents of the routes file. `choosing.py` finds the routes that an alert takes."""

    people: dict[str, NotifiedPerson] = {}
    channels: dict[str, Annotated[Urls, AfterValidator(_require_number)]] = {}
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
        names = dict.fromkeys(name for route in self.routes for name in route.names)
        groups = (frozenset(member for member in self.members(name) if member in self.people) for name in names)
        return tuple(filter(None, groups))

    @cached_property
    def alert_matchers(self) -> frozenset[Matcher]:
        """The conditions of all routes on an alert's service, environment and labels."""
        return frozenset(each for route in self.routes for each in route.alert_matchers)

    @cached_property
    def takes_turns(self) -> bool:
        """Whether a step of any route takes turns."""
        return any(route.takes_turns for route in self.routes)

    @cached_property
    def warnings(self) -> tuple[str, ...]:
        """A sentence for each pattern, route or value that is not what its author meant, which says what to do."""
        routes = enumerate(self.routes, 1)
        patterns = (
            f"In route {route.format_label(number)}, {each}." for number, route in routes for each in route.warnings
        )
        return (*patterns, *check_shadowed_routes(self.routes), *list_doubtful_values(self, "routes"))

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
            for name in route.names:
                if name not in known:
                    raise _bad_name(
                        name,
                        f"a route notifies {name!r}, "
                        f"which is not {_RECIPIENT}{suggest_similar_word(name, tuple(known))}",
                    )
        if not self.routes[-1].is_for_all:
            raise ValueError(
                "the last route has conditions, so nobody would be notified of other incidents; "
                "end with a route that has 'notify' only"
            )
        return self


def load_routing(path: FileSource) -> RoutingFile:
    """Read and validate the routes file.

    Raises:
        RoutingError: The file cannot be read, is not TOML, or has invalid content.
    """
    file = TomlFile.read(path, RoutingError, setting="IC_NOTIFY_FILE")
    try:
        return RoutingFile.model_validate(file.content)
    except ValidationError as error:
        location, said = explain_validation_error(error, RoutingFile, file.content)
        raise file.mistake(location, said, None if location else _line_with(file.text, error)) from None


def _check_teams(teams: dict[str, Team], known: Counter[str]) -> None:
    for title, team in teams.items():
        if (name := next((each for each in team.members if each not in known), None)) is not None:
            hint = suggest_similar_word(name, [each for each in known if each != title])
            raise _bad_name(name, f"the team {title!r} has the member {name!r}, which is not {_RECIPIENT}{hint}")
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
