"""Matches alerts to routes, and resolves a route to the people and channels that it escalates through."""

from collections.abc import Hashable, Iterable, Mapping, Sequence
from dataclasses import dataclass
from datetime import datetime, timedelta

from ..domain.alert import Severity
from .channel import Channel, channels_of
from .on_call import OnCall
from .routing_file import Route, RoutingFile

NOBODY = Route(notify=())
"""The route of every alert if there is no routes file."""


@dataclass(frozen=True, slots=True)
class RouteCriteria:
    """The properties of an alert that routes are matched with.

    Attributes:
        environments: Every name for the alert's environment.
    """

    severity: Severity
    services: tuple[str, ...] = ()
    environments: tuple[str, ...] = ()


@dataclass(frozen=True, slots=True)
class Contact:
    """Channels of one recipient that are used together, `after` the delivery of the recipient's previous contact."""

    channels: tuple[str, ...]
    after: timedelta = timedelta()


@dataclass(frozen=True, slots=True)
class Recipient:
    """A person or a shared channel. Only a person can have several contacts: push, then SMS, then a call."""

    name: str
    contacts: tuple[Contact, ...]
    is_person: bool


Step = tuple[Recipient, ...]


@dataclass(frozen=True, slots=True)
class Chain:
    """Who a route escalates through at some time.

    Attributes:
        steps: One for `notify` and one for each name in `then`. A step is empty if it adds nobody at this time.
        wait: The time from a step's delivery to the next step.
        rounds: How often the steps are gone through; None: until somebody acknowledges.
    """

    steps: tuple[Step, ...]
    wait: timedelta
    rounds: int | None


@dataclass(frozen=True, slots=True)
class Recipients:
    """The first channels of a chain's steps, by name.

    Attributes:
        then: Who is notified next while nobody acknowledges, one group after each `every`.
    """

    first: tuple[str, ...]
    then: tuple[tuple[str, ...], ...] = ()
    every: timedelta = timedelta(minutes=10)


class Routing:
    """The channels, people and routes that apply now.

    Args:
        always: Channels that get every update.
        file: The routes file; None: there is none.
        on_call: The file's schedules.

    Raises:
        BadChannel: Apprise does not support a URL in the file.
    """

    def __init__(
        self, always: Sequence[Channel], file: RoutingFile | None = None, on_call: OnCall | None = None
    ) -> None:
        self._always = {channel.name: channel for channel in always}
        self.always = tuple(self._always)
        self.on_call = on_call
        self.file: RoutingFile | None = None
        self.channels: Mapping[str, Channel] = self._always
        self.named: Mapping[str, Recipient] = {}
        """The people and the channels of the file."""
        self._revision = 0
        if file is not None:
            self._use(file)

    async def replace(self, file: RoutingFile) -> None:
        """Use another routes file, once its new calendars have been read. Raises BadChannel before any change."""
        if self.on_call is not None:
            await self.on_call.prepare(file.schedules)
        self._use(file)
        if self.on_call is not None:
            self.on_call.configure(file.schedules, file.people)
            await self.on_call.refresh()

    def replace_always(self, always: Sequence[Channel]) -> None:
        """Use other channels for every update."""
        of_file = {name: channel for name, channel in self.channels.items() if name not in self._always}
        self._always = {channel.name: channel for channel in always}
        self.always, self.channels = tuple(self._always), self._always | of_file
        self._revision += 1

    def route_for(self, criteria: RouteCriteria, now: datetime) -> Route:
        """The first route that matches an alert at this time."""
        routes = self.file.routes if self.file else ()
        matching = (
            each for each in routes if each.covers(criteria.severity, criteria.services, criteria.environments, now)
        )
        return next(matching, NOBODY)

    def chain(self, route: Route, now: datetime) -> Chain:
        """A route's steps at this time. The next step stands in for an empty schedule, or else everybody does."""
        later = [self.recipients_of(name, now) for name in route.then]
        first: list[Recipient] = []
        for name in route.notify:
            found = self.recipients_of(name, now) or next((step for step in later if set(step) - set(first)), ())
            first += found or (each for each in self.named.values() if each.is_person)
        steps = (tuple(dict.fromkeys(first)), *(() if set(step) <= set(first) else step for step in later))
        return Chain(steps, route.take_within, self._rounds(route))

    def recipients(self, criteria: RouteCriteria, now: datetime) -> Recipients:
        """Who is notified of an alert at this time, and who after them."""
        chain = self.chain(self.route_for(criteria, now), now)
        first, *then = (first_channels(step) for step in chain.steps)
        return Recipients((*first, *self.always), tuple(step for step in then if step), chain.wait)

    def state_at(self, now: datetime) -> Hashable:
        """A value that changes whenever routes or chains do: with the file, the routes' hours and the shifts."""
        if self.file is None:
            return self._revision or None
        on_call = tuple(self.recipients_of(name, now) for name in self.file.schedules)
        return self._revision, tuple(route.applies_at(now) for route in self.file.routes), on_call

    def _rounds(self, route: Route) -> int | None:
        repeat = route.repeat
        if repeat is None:
            # A single shared channel has nobody to escalate to, and may be a pager that escalates by itself.
            repeat = bool(route.then) or any(
                name not in self.named or self.named[name].is_person for name in route.notify
            )
        return None if repeat is True else 1 + repeat

    def recipients_of(self, name: str, now: datetime) -> Step:
        """A person, a shared channel, or whoever a schedule says is on call."""
        if name in self.named:
            return (self.named[name],)
        people = self.on_call.people_of(name, now) if self.on_call is not None else ()
        return tuple(self.named[person] for person in people)

    def _use(self, file: RoutingFile) -> None:
        channels, named = dict(self._always), {}
        for name, person in file.people.items():
            contacts = [(person.notify, timedelta()), *((each.notify, each.after) for each in person.then)]
            named[name] = _recipient(name, contacts, channels, is_person=True)
        for name, urls in file.channels.items():
            named[name] = _recipient(name, [(urls, timedelta())], channels, is_person=False)
        self.file, self.channels, self.named = file, channels, named
        self._revision += 1


def first_channels(recipients: Iterable[Recipient]) -> tuple[str, ...]:
    """The channels on which recipients are notified first, and which get the updates."""
    return tuple(channel for each in recipients for channel in each.contacts[0].channels)


def _recipient(
    name: str, contacts: Sequence[tuple[Sequence[str], timedelta]], channels: dict[str, Channel], *, is_person: bool
) -> Recipient:
    """Create a recipient, and add its channels to `channels`."""
    made = iter(channels_of([url for urls, _ in contacts for url in urls], f"correct {name!r} in IC_NOTIFY_FILE"))
    found: list[Contact] = []
    for urls, after in contacts:
        own = [next(made) for _ in urls]
        for channel in own:
            channel.name, channel.person = f"{name}: {channel.name}", name if is_person else ""
            channel.is_later_contact = bool(found)
            channels[channel.name] = channel
        found.append(Contact(tuple(channel.name for channel in own), after))
    return Recipient(name, tuple(found), is_person)
