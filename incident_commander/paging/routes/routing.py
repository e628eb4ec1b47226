"""Matches alerts to routes, and determines the people and channels in each route's escalation chain."""

from collections.abc import Hashable, Iterable, Mapping, Sequence
from dataclasses import dataclass
from datetime import datetime, timedelta

from ...domain.alert import Severity
from ..channels.channel import Channel, channels_of
from ..on_call.roster import OnCall
from .routing_file import Route, RoutingFile

NOBODY = Route(notify=())
"""The route that every alert takes if there is no routes file. It notifies nobody."""


@dataclass(frozen=True, slots=True)
class RouteCriteria:
    """The properties of an alert that are used to select its route.

    Attributes:
        environments: Every name for the alert's environment.
    """

    severity: Severity
    services: tuple[str, ...] = ()
    environments: tuple[str, ...] = ()


@dataclass(frozen=True, slots=True)
class Contact:
    """The channels on which one recipient is notified at the same time.

    `after` is the delay between the recipient's previous notification and this notification.
    """

    channels: tuple[str, ...]
    after: timedelta = timedelta()


@dataclass(frozen=True, slots=True)
class Recipient:
    """A person or a shared channel that can be notified.

    Only a person can have several contacts, such as a push notification, then an SMS, and then a call.
    """

    name: str
    contacts: tuple[Contact, ...]
    is_person: bool


Step = tuple[Recipient, ...]


@dataclass(frozen=True, slots=True)
class Chain:
    """The escalation chain of a route at a given time.

    Attributes:
        steps: The recipients of each step. The first step is the route's `notify`, followed by a step for each name in
            its `then`. A step is empty if it adds no recipient at this time.
        wait: The delay between the delivery of one step's notification and the start of the next step.
        rounds: The number of passes through the steps, or None to repeat them until somebody acknowledges.
    """

    steps: tuple[Step, ...]
    wait: timedelta
    rounds: int | None


@dataclass(frozen=True, slots=True)
class Recipients:
    """The channels that are notified at each step of an escalation chain, by name.

    Only each recipient's first channels are included.

    Attributes:
        then: The groups to notify in turn, at intervals of `every`, until somebody acknowledges.
    """

    first: tuple[str, ...]
    then: tuple[tuple[str, ...], ...] = ()
    every: timedelta = timedelta(minutes=10)


class Routing:
    """The current configuration of channels, people and routes.

    Args:
        always: Channels that get every update.
        file: The routes file, or None if there is none.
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
        """The people and shared channels in the routes file, by name."""
        self._revision = 0
        if file is not None:
            self._use(file)

    async def replace(self, file: RoutingFile) -> None:
        """Switch to another routes file, after reading any calendars that it adds.

        If BadChannel is raised, the previous file stays in use.
        """
        if self.on_call is not None:
            await self.on_call.prepare(file.schedules)
        self._use(file)
        if self.on_call is not None:
            self.on_call.configure(file.schedules, file.people)
            await self.on_call.refresh()

    def replace_always(self, always: Sequence[Channel]) -> None:
        """Replace the channels that receive every update."""
        of_file = {name: channel for name, channel in self.channels.items() if name not in self._always}
        self._always = {channel.name: channel for channel in always}
        self.always, self.channels = tuple(self._always), self._always | of_file
        self._revision += 1

    def route_for(self, criteria: RouteCriteria, now: datetime) -> Route:
        """Return the first route that matches an alert at the given time."""
        routes = self.file.routes if self.file else ()
        matching = (
            each for each in routes if each.covers(criteria.severity, criteria.services, criteria.environments, now)
        )
        return next(matching, NOBODY)

    def chain(self, route: Route, now: datetime) -> Chain:
        """Return a route's escalation steps at the given time.

        If nobody is on call for a schedule in the first step, the next step is notified instead. If there is no such
        step, everybody is notified.
        """
        later = [self.recipients_of(name, now) for name in route.then]
        first: list[Recipient] = []
        for name in route.notify:
            found = self.recipients_of(name, now) or next((step for step in later if set(step) - set(first)), ())
            first += found or (each for each in self.named.values() if each.is_person)
        steps = (tuple(dict.fromkeys(first)), *(() if set(step) <= set(first) else step for step in later))
        return Chain(steps, route.take_within, self._rounds(route))

    def recipients(self, criteria: RouteCriteria, now: datetime) -> Recipients:
        """Return the initial channels and the escalation channels for an alert at the given time."""
        chain = self.chain(self.route_for(criteria, now), now)
        first, *then = (first_channels(step) for step in chain.steps)
        return Recipients((*first, *self.always), tuple(step for step in then if step), chain.wait)

    def state_at(self, now: datetime) -> Hashable:
        """Return a value that changes whenever the routes file, the active routes or the people on call change."""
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
        """Return the recipients for a name: a person, a shared channel, or the people on call for a schedule."""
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
    """Return the channels on which the recipients are notified first. These channels also receive updates."""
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
