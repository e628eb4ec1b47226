"""Matches alerts to routes, and determines the people and channels in each route's escalation chain."""

import asyncio
import copy
from collections.abc import Hashable, Iterable, Mapping, Sequence
from dataclasses import dataclass, replace
from datetime import datetime, timedelta

from incident_commander.core.alert import URGENT, Severity
from incident_commander.core.incident import Incident

from ..channels.channel import Channel
from ..duty.roster import WEEK, OnCall
from ..matching import RouteCriteria as RouteCriteria
from .choosing import choose_routes
from .directory import NO_SENDERS, Directory, PagingAccount, Senders, select_step_rules
from .directory import Contact as Contact
from .directory import Recipient as Recipient
from .directory import list_first_channels as list_first_channels
from .route import Route
from .routing_file import RoutingFile
from .step_options import StepOptions
from .unconnected import MAX_NAMED, summarise_people

NOBODY = Route(notify=())
"""The route that every alert takes if there is no routes file. It notifies nobody."""
MAX_WAIT_FOR_SHIFT = timedelta(days=7)
"""The longest time for which a warning waits for the next shift. A longer gap is handled like an unplanned one."""


Step = tuple[Recipient, ...]


@dataclass(frozen=True, slots=True)
class Chain:
    """The escalation chain of a route at a given time.

    Attributes:
        steps: The recipients of each step. The first step is the route's `notify`, followed by a step for each name in
            its `then`. A step is empty if it adds no recipient at this time.
        waits: For each step, the delay between the delivery of its notification and the start of the next step.
        rounds: The number of passes through the steps, or None to repeat them until somebody acknowledges.
        waits_until: The start of the next shift, if the alert waits for it.
        is_unstaffed: Whether the route is meant for people of whom none has a channel, so that others stand in.
        next_steps: The steps of the next round, if they differ because people take turns.
        options: The options of each step, or nothing if no step may hold the alerts back.
        alert_times: When the alerts were received, in order, if a step may hold them back.
        began_at: When the first of those alerts began, from which the first step's wait is counted.
        has_exact_times: Whether the wait before a repetition counts from the last step, not from the last page.
        vacant_steps: The indexes of the later steps in which nobody is on call or can be reached.
    """

    steps: tuple[Step, ...]
    waits: tuple[timedelta, ...]
    rounds: int | None
    waits_until: datetime | None = None
    is_unstaffed: bool = False
    next_steps: tuple[Step, ...] = ()
    options: tuple[StepOptions, ...] = ()
    alert_times: tuple[datetime, ...] = ()
    began_at: datetime | None = None
    has_exact_times: bool = False
    vacant_steps: tuple[int, ...] = ()

    def __post_init__(self) -> None:
        # A step pages by one set of rules. Where none was chosen, as in a handover or the fallback, it is urgent.
        object.__setattr__(self, "steps", tuple(map(select_step_rules, self.steps)))

    @property
    def wait(self) -> timedelta:
        """The wait after the first step, which also applies after a handover and in the fallback."""
        return self.waits[0]

    @property
    def first_index(self) -> int:
        """The index of the first step that has recipients, or 0 if none has."""
        return next((index for index, step in enumerate(self.steps) if step), 0)

    @property
    def recipients(self) -> list[Recipient]:
        """The recipients of all steps, in order."""
        return [recipient for step in self.steps for recipient in step]


@dataclass(frozen=True, slots=True)
class Recipients:
    """The channels that are notified at each step of an escalation chain, by name.

    Only each recipient's first channels are included.

    Attributes:
        then: The groups to notify in turn, until somebody acknowledges.
        waits: The wait before each of those groups. `every` is the wait after the first step.
    """

    first: tuple[str, ...]
    then: tuple[tuple[str, ...], ...] = ()
    every: timedelta = timedelta(minutes=10)
    waits: tuple[timedelta, ...] = ()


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
        self.is_saved = self._is_for_self_test = False
        self.file: RoutingFile | None = None
        self.channels: Mapping[str, Channel] = self._always
        self.directory = Directory()
        self._accounts: tuple[PagingAccount, ...] = ()
        self._senders = NO_SENDERS
        self._prepared = Directory()
        self._revision = 0
        if file is not None:
            self._use(file)

    @property
    def by_name(self) -> Mapping[str, Recipient]:
        """The people and shared channels in the routes file, by name."""
        return self.directory.by_name

    async def prepare(self, file: RoutingFile) -> None:
        """Do the slow work for a file in another thread, so that switching to it is quick. Raises BadChannel."""
        self._prepared = await asyncio.to_thread(self._directory_of, file)
        await asyncio.to_thread(lambda: file.warnings)  # the result is cached

    async def replace(self, file: RoutingFile) -> None:
        """Switch to another routes file, after reading any calendars that it adds.

        If BadChannel is raised, the previous file stays in use.
        """
        await self.prepare(file)
        if self.on_call is not None:
            await self.on_call.prepare(file.schedules, file.people)
        self.switch_to(file)
        if self.on_call is not None:
            await self.on_call.refresh()

    def switch_to(self, file: RoutingFile | None) -> None:
        """Switch to other routes, or to none, without reading calendars. Raises BadChannel as `replace` does."""
        self._use(file)
        if self.on_call is not None:
            self.on_call.configure(file.schedules if file else {}, file.people if file else {})

    def draft(self, file: RoutingFile | None) -> Routing:
        """Return a copy that uses other routes, to show whom they would page. Raises BadChannel."""
        draft = copy.copy(self)
        draft.on_call = self.on_call and self.on_call.without_schedules()
        draft.switch_to(file)
        return draft

    def for_incident(self, incident: Incident) -> Routing:
        """Return the routing of an incident. That of a self-test knows only the channels of whoever started it."""
        if incident.self_test is None or self._is_for_self_test:
            return self
        person = self.directory.anybody(incident.self_test.by)
        names = list_first_channels([person.select_rules(urgent=True)]) if person else ()
        own = Routing([self.channels[name] for name in names])
        own._is_for_self_test = True
        return own

    def replace_always(self, always: Sequence[Channel]) -> None:
        """Replace the channels that receive every update."""
        self._always = {channel.name: channel for channel in always}
        self.always, self.channels = tuple(self._always), self._always | self.directory.channels
        self._revision += 1

    async def replace_accounts(self, accounts: Sequence[PagingAccount], senders: Senders = NO_SENDERS) -> None:
        """Replace the accounts, with their rights and their own channels, and the services that page addresses."""
        if tuple(accounts) == self._accounts and senders == self._senders:
            return
        self._accounts, self._senders = tuple(accounts), senders
        if self.file is not None:
            await self.prepare(self.file)
        self._use(self.file)

    def routes_for(self, criteria: RouteCriteria, now: datetime) -> tuple[Route, ...]:
        """Return the routes that an alert takes at the given time. There is at least one, and usually no other."""
        return choose_routes(self.file.routes, criteria, now) if self.file else (NOBODY,)

    def route_for(self, criteria: RouteCriteria, now: datetime) -> Route:
        """Return the first route that an alert takes at the given time."""
        return self.routes_for(criteria, now)[0]

    def chain(
        self,
        route: Route,
        now: datetime,
        severity: Severity = "critical",
        turns: Mapping[int, Sequence[str]] | None = None,
    ) -> Chain:
        """Return a route's escalation steps for an alert of the given severity at the given time.

        If nobody is on call for a schedule in the first step, the next step is notified instead. If there is no such
        step, everybody is notified. However, if the gap is planned and the alert is not urgent, it waits for the next
        shift. A person without a channel is replaced by the next step, else by the default route, else by everybody.

        Args:
            turns: The names that replace those of the steps that take turns, by index. Without them, such a step has
                everybody whose turn it could be.
        """
        turns = turns or {}
        notify, *then = (turns.get(index, names) for index, names in enumerate(route.step_names))
        later = [
            _apply_rules(step, route, index, severity)
            for index, step in enumerate(self._list_later_steps(then, now), 1)
        ]
        names = [member for name in notify for member in self._first_members(name, now)]
        shifts = (
            {} if route.is_urgent_at(severity) else {name: at for name in names if (at := self._gap_end(name, now))}
        )
        first: list[Recipient] = []
        for name in (each for each in names if each not in shifts):
            found = self.recipients_of(name, now) or self._stand_ins(name, first, later, now)
            first += found or (each for each in self.by_name.values() if each.is_person and each.is_reachable)
        if 0 in turns and not _has_person(first):
            first += next((step for step in later if _has_person(step)), ())
        waits_until = None if _has_person(first) else min(shifts.values(), default=None)
        first_step = _apply_rules(tuple(dict.fromkeys(first)), route, 0, severity)
        vacant = tuple(index for index, step in enumerate(later, 1) if not step)
        if not route.exact_times:
            later = [() if _adds_nothing(step, first_step) else step for step in later]
        steps = (first_step, *(() if waits_until else step for step in later))
        waits = tuple(timedelta(minutes=each) for each in route.wait_minutes)
        is_unstaffed = self._is_unstaffed(route, now)
        return Chain(
            steps,
            waits,
            self._rounds(route),
            waits_until,
            is_unstaffed,
            has_exact_times=route.exact_times,
            vacant_steps=vacant,
        )

    def apply_fastest_pace(self, chain: Chain, routes: Sequence[Route]) -> Chain:
        """Return a chain with the shortest waits and the most repetitions of the routes that share its steps."""
        minutes_by_step = zip(*(route.wait_minutes for route in routes), strict=True)
        waits = tuple(timedelta(minutes=min(minutes)) for minutes in minutes_by_step)
        rounds = [self._rounds(route) for route in routes]
        return replace(chain, waits=waits, rounds=None if None in rounds else max(filter(None, rounds)))

    def members(self, *names: str) -> tuple[str, ...]:
        """Return the people, schedules and channels with these names, with each team replaced by its members."""
        return self.file.members(*names) if self.file else names

    def is_away(self, name: str, now: datetime) -> bool:
        """Return whether a person is absent, with or without cover."""
        absences = self.on_call.away_of(name) if self.on_call else ()
        return any(absence.starts_at <= now < absence.ends_at for absence in absences)

    def _list_recipients(self, names: Sequence[str], now: datetime) -> Step:
        return tuple(dict.fromkeys(recipient for name in names for recipient in self.recipients_of(name, now)))

    def _list_later_steps(self, then: Sequence[Sequence[str]], now: datetime) -> list[Step]:
        """Return the recipients of the later steps. A chat must not make the people after a revoked person wait."""
        steps = [self._list_recipients(names, now) for names in then]
        for index, step in enumerate(steps):
            named = (person for name in then[index] for person in self.names_of(name, now))
            if step and not _has_person(step) and not self.directory.revoked.isdisjoint(named):
                steps[index] = tuple(dict.fromkeys((*step, *next(filter(_has_person, steps[index + 1 :]), ()))))
        return steps

    def _first_members(self, name: str, now: datetime) -> Sequence[str]:
        """Expand a name in a first step. If a team reaches a person, no member needs a stand-in."""
        members = {member: self.recipients_of(member, now) for member in self.members(name)}
        is_staffed = any(map(_has_person, members.values()))
        return [member for member, recipients in members.items() if recipients or not is_staffed]

    def _stand_ins(self, name: str, first: Sequence[Recipient], later: Sequence[Step], now: datetime) -> Step:
        """Return who is notified in place of a name in a route's first step that has no recipient."""
        next_step = next((step for step in later if set(step) - set(first)), ())
        if next_step or self.file is None or not self.names_of(name, now):
            return next_step
        return tuple(each for step in self.file.routes[-1].notify for each in self.recipients_of(step, now))

    def _is_unstaffed(self, route: Route, now: datetime) -> bool:
        named = (self.by_name[each] for name in route.names for each in self.names_of(name, now))
        people = [each for each in named if each.is_person]
        return bool(people) and not any(each.is_reachable for each in people)

    def build_handover_chain(self, chain: Chain, to: str, by: str) -> Chain:
        """Return the chain for alerts that were handed over, which repeats until somebody acknowledges.

        The new holder is paged first. The route's steps follow, and the person who handed over is paged last.
        """
        holder, giver = ((person,) if (person := self.directory.anybody(name)) else () for name in (to, by))

        def is_giver(step: Step) -> bool:
            return bool(giver) and tuple(each for each in step if each.is_person) == giver

        others = [(step, wait) for step, wait in zip(chain.steps, chain.waits, strict=True) if step and step != holder]
        others.sort(key=lambda each: is_giver(each[0]))
        reachable = tuple(each for each in holder if each.is_reachable)
        steps, waits = zip((reachable, chain.wait), *others, strict=True)
        return Chain(steps, waits, None, is_unstaffed=chain.is_unstaffed and not reachable)

    def person(self, *names: str) -> Recipient | None:
        """Return the person in the routes file who has one of these names or accounts, or None. Case is ignored."""
        return self.directory.person(*names)

    def channels_of(self, *names: str) -> tuple[str, ...]:
        """Return all channels of the person who has one of these names. The result is empty if there is none."""
        person = self.directory.anybody(*names)
        return person.channels if person else ()

    def recipients(self, criteria: RouteCriteria, now: datetime) -> Recipients:
        """Return the initial channels and the escalation channels for an alert at the given time."""
        chain = self.chain(self.route_for(criteria, now), now)
        list_first = list_first_channels if criteria.severity in URGENT else self.list_ordinary_channels
        first, *then = (list_first(step) for step in chain.steps)
        waits = (chain.wait, *(wait for step, wait in zip(then, chain.waits[1:], strict=True) if step))
        return Recipients((*first, *self.always), tuple(step for step in then if step), chain.wait, waits[:-1])

    def list_ordinary_channels(self, recipients: Iterable[Recipient]) -> tuple[str, ...]:
        """Return the first channels of these recipients' ordinary rules, for a message that is not a page."""
        return list_first_channels(self.by_name.get(recipient.name, recipient) for recipient in recipients)

    def select_quiet_channels(self, names: Iterable[str]) -> list[str]:
        """Return the channels on which a message neither opens an incident in a paging service nor rings a phone."""
        channels = (self.channels[name] for name in names if name in self.channels)
        return [channel.name for channel in channels if not (channel.keeps_incidents or channel.is_call)]

    def may_read(self, recipient: Recipient | None, incident: Incident) -> bool:
        """Return whether a recipient may read an incident. Like pages, this trusts those who have no account."""
        account = self.directory.account_of(recipient.name) if recipient and recipient.is_person else None
        return account is None or account.rights.has("read", incident.established_services)

    def state_at(self, now: datetime) -> Hashable:
        """Return a value that changes whenever the routes file, the active routes or the people on call change."""
        if self.file is None:
            return self._revision or None
        covered = self.on_call.covered_people if self.on_call else ()
        on_call = tuple(self.recipients_of(name, now) for name in (*self.file.schedules, *covered))
        return self._revision, tuple(route.applies_at(now) for route in self.file.routes), on_call

    def _gap_end(self, name: str, now: datetime) -> datetime | None:
        """Return the start of a schedule's next shift, if the schedule is in a gap that it has on purpose."""
        on_call = self.on_call
        if on_call is None or name not in on_call.schedules or on_call.schedules[name].warn_of_gaps:
            return None
        end = None if on_call.people_of(name, now) else on_call.next_change(name, now)
        return end if end is not None and end - now <= MAX_WAIT_FOR_SHIFT else None

    def _rounds(self, route: Route) -> int | None:
        repeat = route.repeat
        if repeat is None:
            # A single shared channel has nobody to escalate to, and may be a pager that escalates by itself.
            repeat = bool(route.then) or any(
                name not in self.by_name or self.by_name[name].is_person for name in self.members(*route.notify)
            )
        return None if repeat is True else 1 + repeat

    def recipients_of(self, name: str, now: datetime) -> Step:
        """Return the recipients for a name: a person, a shared channel, a team, or the people on call for a schedule.

        A person without a channel is left out, so that somebody else is paged at once.
        """
        return tuple(self.by_name[each] for each in self.names_of(name, now) if self.by_name[each].is_reachable)

    def describe_unreachable_people(self, now: datetime) -> tuple[str, ...]:
        """Return a warning for each person without a channel who is in a route, or is on call within a week.

        A revoked person is reported however far away their next shift is. Many people share one warning.
        `check_unconnected_addresses` covers those whose addresses are skipped.
        """
        return (*self.describe_revoked_people(now), *self._describe_people_without_channel(now))

    def describe_revoked_people(self, now: datetime) -> tuple[str, ...]:
        """Return one warning about the revoked people who are in a route or a schedule, or cover a shift."""
        if not self.directory.revoked or self.file is None:
            return ()
        needed = set(self.members(*(name for route in self.file.routes for name in route.names)))
        if on_call := self.on_call:
            needed.update(person for name in on_call.schedules for person in on_call.members(name, now))
            needed.update(override.person for override in on_call.overrides if override.ends_at > now)
            for absence in on_call.away:
                needed.update(cover.person for cover in absence.covers if absence.ends_at > now)
        if not (names := sorted(needed & self.directory.revoked)):
            return ()
        return (
            f"The access of {summarise_people(names)} was revoked, so pages skip them. "
            "Replace them in the schedules and routes, or invite them again.",
        )

    def _describe_people_without_channel(self, now: datetime) -> tuple[str, ...]:
        active = (recipient for recipient in self.by_name.values() if not recipient.is_revoked)
        names = [recipient.name for recipient in active if not recipient.is_reachable and not recipient.unconnected]
        if not names or self.file is None:
            return ()
        needed = set(self.members(*(name for route in self.file.routes for name in route.names)))
        if on_call := self.on_call:
            turns = (turn for name in on_call.schedules for turn in on_call.turns(name, now, now + WEEK))
            needed.update(person for turn in turns for person in turn.people)
            for name in needed.intersection(on_call.covered_people):
                needed.update(turn.people[0] for turn in on_call.compute_direct_turns(name, now, now + WEEK))
        names = [name for name in names if name in needed]
        if len(names) > MAX_NAMED:
            return (f"{summarise_people(names)} have no channel and cannot be paged. Add one for each of them.",)
        return tuple(f"{name} has no channel and cannot be paged. Add one for them." for name in names)

    def names_of(self, name: str, now: datetime) -> Sequence[str]:
        """Return the people on call for a schedule, a team's recipients, or else the name. They may have no channel.

        An absent person is replaced by whoever covers for them.
        """
        if self.file and name in self.file.teams:
            return tuple(dict.fromkeys(each for member in self.members(name) for each in self.names_of(member, now)))
        if name in self.by_name:
            return (self.on_call.find_direct_recipient(name, now) if self.on_call else name,)
        return self.on_call.people_of(name, now) if self.on_call else ()

    def resolve_chosen_name(self, name: str, now: datetime) -> Sequence[str]:
        """Return `names_of` for a name that somebody has chosen by hand. A chosen person is paged even while away."""
        return (name,) if name in self.by_name else self.names_of(name, now)

    def _directory_of(self, file: RoutingFile | None) -> Directory:
        return Directory(file, self._accounts, (self.directory, self._prepared), self._senders)

    def _use(self, file: RoutingFile | None) -> None:
        self.directory = self._prepared = self._directory_of(file)
        self.file, self.channels = file, self._always | self.directory.channels
        if self.on_call is not None:
            self.on_call.direct_groups = file.direct_groups if file else ()
        self._revision += 1


def _apply_rules(step: Step, route: Route, place: int, severity: Severity) -> Step:
    """Return a step's recipients with the rules that it uses. `place` is the step's index in the route."""
    if rules := route.step_options[place].rules:
        return select_step_rules(step, urgent=rules == "urgent")
    return select_step_rules(step, urgent=route.is_urgent_at(severity))


def _adds_nothing(step: Step, first: Step) -> bool:
    """Return whether the first step already pages all recipients of a later one, on the same contacts."""
    return {(paged, paged.contacts) for paged in step} <= {(paged, paged.contacts) for paged in first}


def _has_person(recipients: Sequence[Recipient]) -> bool:
    return any(each.is_person for each in recipients)
