"""Matches alerts to routes, and determines the people and channels in each route's escalation chain."""

import copy
from collections.abc import Callable, Hashable, Iterable, Mapping, Sequence
from dataclasses import dataclass
from datetime import datetime, timedelta

from ...domain.alert import URGENT, Severity
from ..channels.channel import Channel, channels_of
from ..matching import RouteCriteria as RouteCriteria
from ..on_call.roster import WEEK, OnCall
from .routing_file import Route, RoutingFile

NOBODY = Route(notify=())
"""The route that every alert takes if there is no routes file. It notifies nobody."""
LONGEST_WAIT_FOR_SHIFT = timedelta(days=7)
"""The longest time for which a warning waits for the next shift. A longer gap is handled like an unplanned one."""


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

    @property
    def is_reachable(self) -> bool:
        """Whether the recipient has a channel."""
        return bool(self.contacts[0].channels)

    @property
    def channels(self) -> tuple[str, ...]:
        return tuple(channel for contact in self.contacts for channel in contact.channels)


Step = tuple[Recipient, ...]


@dataclass(frozen=True, slots=True)
class Chain:
    """The escalation chain of a route at a given time.

    Attributes:
        steps: The recipients of each step. The first step is the route's `notify`, followed by a step for each name in
            its `then`. A step is empty if it adds no recipient at this time.
        wait: The delay between the delivery of one step's notification and the start of the next step.
        rounds: The number of passes through the steps, or None to repeat them until somebody acknowledges.
        waits_until: The start of the next shift, if the alert waits for it.
    """

    steps: tuple[Step, ...]
    wait: timedelta
    rounds: int | None
    waits_until: datetime | None = None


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

    Attributes:
        is_saved: Whether `file` holds the routes that are saved in the database, and not those of a configured file.

    Raises:
        BadChannel: Apprise does not support a URL in the file.
    """

    def __init__(
        self, always: Sequence[Channel], file: RoutingFile | None = None, on_call: OnCall | None = None
    ) -> None:
        self._always = {channel.name: channel for channel in always}
        self.always = tuple(self._always)
        self.on_call = on_call
        self.is_saved = False
        self.file: RoutingFile | None = None
        self.channels: Mapping[str, Channel] = self._always
        self.named: Mapping[str, Recipient] = {}
        """The people and shared channels in the routes file, by name."""
        self._revision = 0
        self._personal: Callable[[str], Sequence[Channel]] = lambda _: ()
        if file is not None:
            self._use(file)

    async def replace(self, file: RoutingFile) -> None:
        """Switch to another routes file, after reading any calendars that it adds.

        If BadChannel is raised, the previous file stays in use.
        """
        if self.on_call is not None:
            await self.on_call.prepare(file.schedules)
        self.switch_to(file)
        if self.on_call is not None:
            await self.on_call.refresh()

    def switch_to(self, file: RoutingFile | None) -> None:
        """Switch to other routes, or to none, without reading calendars. Raises BadChannel as `replace` does."""
        if file is None:
            self.file, self.channels, self.named = None, self._always, {}
            self._revision += 1
        else:
            self._use(file)
        if self.on_call is not None:
            self.on_call.configure(file.schedules if file else {}, file.people if file else {})

    def draft(self, file: RoutingFile | None) -> "Routing":
        """Return a copy that uses other routes, to show whom they would page. Raises BadChannel."""
        draft = copy.copy(self)
        draft.on_call = self.on_call and self.on_call.without_schedules()
        draft.switch_to(file)
        return draft

    def replace_always(self, always: Sequence[Channel]) -> None:
        """Replace the channels that receive every update."""
        of_file = {name: channel for name, channel in self.channels.items() if name not in self._always}
        self._always = {channel.name: channel for channel in always}
        self.always, self.channels = tuple(self._always), self._always | of_file
        self._revision += 1

    def replace_personal(self, channels_of_account: Callable[[str], Sequence[Channel]]) -> None:
        """Replace the channels that people have added to their accounts. The function must return new objects."""
        self._personal = channels_of_account
        if self.file is not None:
            self._use(self.file)

    def route_for(self, criteria: RouteCriteria, now: datetime) -> Route:
        """Return the first route that matches an alert at the given time."""
        routes = self.file.routes if self.file else ()
        return next((each for each in routes if each.covers(criteria, now)), NOBODY)

    def chain(self, route: Route, now: datetime, severity: Severity = "critical") -> Chain:
        """Return a route's escalation steps for an alert of the given severity at the given time.

        If nobody is on call for a schedule in the first step, the next step is notified instead. If there is no such
        step, everybody is notified. However, if the gap is planned and the alert is not urgent, it waits for the next
        shift. A person without a channel is replaced by the next step, else by the default route, else by everybody.
        """
        later = [self.recipients_of(name, now) for name in route.then]
        shifts = {} if severity in URGENT else {name: at for name in route.notify if (at := self._gap_end(name, now))}
        first: list[Recipient] = []
        for name in (each for each in route.notify if each not in shifts):
            found = self.recipients_of(name, now) or next((step for step in later if set(step) - set(first)), ())
            if not found and self.file and self._names_of(name, now):
                default = self.file.routes[-1]
                found = tuple(each for step in default.notify for each in self.recipients_of(step, now))
            first += found or (each for each in self.named.values() if each.is_person and each.is_reachable)
        waits_until = None if any(each.is_person for each in first) else min(shifts.values(), default=None)
        steps = (
            tuple(dict.fromkeys(first)),
            *(() if waits_until or set(step) <= set(first) else step for step in later),
        )
        return Chain(steps, route.take_within, self._rounds(route), waits_until)

    def handed_over(self, chain: Chain, to: str, by: str) -> Chain:
        """Return the chain for alerts that were handed over, which repeats until somebody acknowledges.

        The new holder is paged first. The route's steps follow, and the person who handed over is paged last.
        """
        holder, giver = ((person,) if (person := self.person(name)) else () for name in (to, by))

        def is_giver(step: Step) -> bool:
            return bool(giver) and tuple(each for each in step if each.is_person) == giver

        steps = sorted((step for step in chain.steps if step and step != holder), key=is_giver)
        return Chain((tuple(each for each in holder if each.is_reachable), *steps), chain.wait, None)

    def person(self, *names: str) -> Recipient | None:
        """Return the person in the routes file who has one of these names or accounts, or None. Case is ignored."""
        people, wanted = self.file.people if self.file else {}, {name.casefold() for name in names}
        exact = (name for name in names if name in people)
        linked = (name for name, each in people.items() if each.account and each.account.casefold() in wanted)
        alike = (name for name, each in people.items() if wanted & {alias.casefold() for alias in (name, *each.names)})
        return self.named.get(next(exact, None) or next(linked, None) or next(alike, ""))

    def channels_of(self, *names: str) -> tuple[str, ...]:
        """Return all channels of the person who has one of these names. The result is empty if there is none."""
        person = self.person(*names)
        return person.channels if person else ()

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

    def _gap_end(self, name: str, now: datetime) -> datetime | None:
        """Return the start of a schedule's next shift, if the schedule is in a gap that it has on purpose."""
        on_call = self.on_call
        if on_call is None or name not in on_call.schedules or on_call.schedules[name].warn_of_gaps:
            return None
        end = None if on_call.people_of(name, now) else on_call.next_change(name, now)
        return end if end is not None and end - now <= LONGEST_WAIT_FOR_SHIFT else None

    def _rounds(self, route: Route) -> int | None:
        repeat = route.repeat
        if repeat is None:
            # A single shared channel has nobody to escalate to, and may be a pager that escalates by itself.
            repeat = bool(route.then) or any(
                name not in self.named or self.named[name].is_person for name in route.notify
            )
        return None if repeat is True else 1 + repeat

    def recipients_of(self, name: str, now: datetime) -> Step:
        """Return the recipients for a name: a person, a shared channel, or the people on call for a schedule.

        A person without a channel is left out, so that somebody else is paged at once.
        """
        return tuple(self.named[each] for each in self._names_of(name, now) if self.named[each].is_reachable)

    def unreachable(self, now: datetime) -> tuple[str, ...]:
        """Return a warning for each person without a channel who is in a route, or is on call within a week."""
        names = [name for name, each in self.named.items() if not each.is_reachable]
        if not names or self.file is None:
            return ()
        needed = {name for route in self.file.routes for name in (*route.notify, *route.then)}
        if on_call := self.on_call:
            turns = (turn for name in on_call.schedules for turn in on_call.turns(name, now, now + WEEK))
            needed.update(person for turn in turns for person in turn.people)
        return tuple(
            f"{name} has no channel and cannot be paged. Add one for them." for name in names if name in needed
        )

    def _names_of(self, name: str, now: datetime) -> Sequence[str]:
        return (name,) if name in self.named else self.on_call.people_of(name, now) if self.on_call else ()

    def _use(self, file: RoutingFile) -> None:
        channels, named = dict(self._always), {}
        for name, person in file.people.items():
            contacts = [(person.notify, timedelta()), *((each.notify, each.after) for each in person.then)]
            named[name] = _recipient(name, contacts, channels, self._personal(person.account), is_person=True)
        for name, urls in file.channels.items():
            named[name] = _recipient(name, [(urls, timedelta())], channels, is_person=False)
        self.file, self.channels, self.named = file, channels, named
        self._revision += 1


def first_channels(recipients: Iterable[Recipient]) -> tuple[str, ...]:
    """Return the channels on which the recipients are notified first. These channels also receive updates."""
    return tuple(channel for each in recipients for channel in each.contacts[0].channels)


def _recipient(
    name: str,
    contacts: Sequence[tuple[Sequence[str], timedelta]],
    channels: dict[str, Channel],
    personal: Sequence[Channel] = (),
    *,
    is_person: bool,
) -> Recipient:
    """Create a recipient, and add its channels to `channels`. The `personal` channels join its first contact."""
    made = iter(channels_of([url for urls, _ in contacts for url in urls], f"correct {name!r} in IC_NOTIFY_FILE"))
    found: list[Contact] = []
    for urls, after in contacts:
        own = [*(next(made) for _ in urls), *(() if found else personal)]
        for channel in own:
            channel.name, channel.person = f"{name}: {channel.name}", name if is_person else ""
            channel.is_later_contact = bool(found)
            channels[channel.name] = channel
        found.append(Contact(tuple(channel.name for channel in own), after))
    return Recipient(name, tuple(found), is_person)
