"""Chooses whose turn it is in the steps that take turns, and stores who had the last turn."""

import json
from collections.abc import Mapping, Sequence
from dataclasses import dataclass, field, replace
from datetime import datetime

from incident_commander.core.alert import Severity
from incident_commander.core.base import Value
from incident_commander.core.oncall.notification import Escalation, QueuedPage
from incident_commander.core.store import Unit
from incident_commander.core.store.keys import ValueKey

from ..routes.directory import list_channels
from ..routes.route import Route
from ..routes.routing import Chain, Routing

LastTurns = Mapping[str, str]
"""The member who had the last turn, by the names in a step. Steps with the same names share their turns."""
Turns = dict[int, tuple[str, ...]]
"""For each step, by its index, the members that have had its turn in one round. The last of them has it now."""


class _StoredTurns(Value):
    last: dict[str, str] = {}


_LAST_TURNS = ValueKey("step-turns", _StoredTurns)


async def load_last_turns(unit: Unit, routing: Routing) -> dict[str, str]:
    """Return who had the last turn in each step."""
    stored = await unit.values.get(_LAST_TURNS) if routing.file and routing.file.takes_turns else None
    return dict(stored.last) if stored else {}


async def store_last_turns(unit: Unit, taken: LastTurns) -> None:
    """Store the turns that were taken, in the transaction that queues their pages."""
    if taken:
        stored = await unit.values.get(_LAST_TURNS) or _StoredTurns()
        await unit.values.put(_LAST_TURNS, _StoredTurns(last={**stored.last, **taken}))


@dataclass(slots=True)
class TurnTaking:
    """Builds the chain of a route for one escalation, with one member in each step that takes turns."""

    routing: Routing
    route: Route
    severity: Severity
    last: LastTurns
    now: datetime
    _round: int = 0
    _current: Turns = field(default_factory=dict)
    _next: Turns = field(default_factory=dict)

    def build_chain(self, running: Escalation | None) -> Chain:
        """Return the chain. A member keeps the turn for one round, unless they go away or all their channels fail."""
        if not self.route.takes_turns:
            return self.routing.chain(self.route, self.now, self.severity)
        pages, size = running.pages if running else (), len(self.route.step_names)
        self._round = max((page.step for page in pages), default=0) // size
        self._current = self._choose(running.turns if running else {}, self.last, pages)
        self._next = self._choose({}, {**self.last, **self._name_last(self._current)}, ())
        return replace(self._build(self._current), next_steps=self._build(self._next).steps)

    def record(self, escalation: Escalation, before: Escalation | None) -> tuple[Escalation, LastTurns]:
        """Return the escalation with the turns of the members that it has paged, and those turns that are new."""
        if not self.route.takes_turns:
            return escalation, {}
        is_next_round = any(page.step // len(self.route.step_names) > self._round for page in escalation.pages)
        paged = {self.routing.channels[page.channel].person for page in escalation.pages if self._exists(page)}
        turns = {
            index: members
            for index, members in (self._next if is_next_round else self._current).items()
            if members and not paged.isdisjoint(self.routing.names_of(members[-1], self.now))
        }
        known = before.turns if before and not is_next_round else {}
        new = {index: members for index, members in turns.items() if members != known.get(index)}
        return escalation.updated({"turns": turns}), self._name_last(new)

    def _exists(self, page: QueuedPage) -> bool:
        return page.channel in self.routing.channels

    def _choose(self, had: Turns, last: LastTurns, pages: Sequence[QueuedPage]) -> Turns:
        turns: Turns = {}
        earlier: set[str] = set()
        for index, options in enumerate(self.route.step_options):
            members = self._split_members(index)[0]
            if options.take_turns and members:
                tried = had.get(index, ())
                previous = tried[-1] if tried else (self._name_last(turns).get(self._key(index)))
                waiting = self._list_available(members, previous or last.get(self._key(index), ""))
                if not self.route.exact_times:
                    # A later step drops the people whom the first one pages, so it prefers somebody else.
                    waiting.sort(key=lambda member: earlier.issuperset(self.routing.names_of(member, self.now)))
                turns[index] = self._pass_on(index, tried, waiting, pages)
                members = list(turns[index][-1:])
            for member in members:
                earlier.update(self.routing.names_of(member, self.now))
        return turns

    def _pass_on(
        self, index: int, tried: tuple[str, ...], waiting: Sequence[str], pages: Sequence[QueuedPage]
    ) -> tuple[str, ...]:
        """Return the members that have had a step's turn. The result is empty if everybody is skipped."""
        untried = next((member for member in waiting if member not in tried), None)
        if tried and tried[-1] in waiting and (untried is None or not self._has_failed(index, tried[-1], pages)):
            return tried
        return () if untried is None else (*tried, untried)

    def _has_failed(self, index: int, member: str, pages: Sequence[QueuedPage]) -> bool:
        people = self.routing.names_of(member, self.now)
        step = self._build({index: (member,)}).steps[index]
        channels = set(list_channels(recipient for recipient in step if recipient.name in people))
        return bool(channels) and channels <= {page.channel for page in pages if page.has_failed}

    def _list_available(self, members: Sequence[str], previous: str) -> list[str]:
        """Return the members that are neither away nor without a channel, beginning after the previous one."""
        start = members.index(previous) + 1 if previous in members else 0
        routing, now = self.routing, self.now
        return [
            member
            for member in (*members[start:], *members[:start])
            if not routing.is_away(member, now)
            and any(not routing.is_away(person.name, now) for person in routing.recipients_of(member, now))
        ]

    def _split_members(self, index: int) -> tuple[list[str], list[str]]:
        """Return a step's people and schedules, which take turns, and its shared channels, which do not."""
        members, known = self.routing.members(*self.route.step_names[index]), self.routing.by_name
        shared = [name for name in members if name in known and not known[name].is_person]
        return [name for name in members if name not in shared], shared

    def _build(self, turns: Turns) -> Chain:
        """Return the chain with these turns. If that would leave nobody to page, nobody is skipped."""
        names = {index: (*members[-1:], *self._split_members(index)[1]) for index, members in turns.items()}
        chain = self.routing.chain(self.route, self.now, self.severity, names)
        if any(recipient.is_person for recipient in chain.recipients):
            return chain
        return self.routing.chain(self.route, self.now, self.severity)

    def _key(self, index: int) -> str:
        return json.dumps(self.route.step_names[index])

    def _name_last(self, turns: Turns) -> dict[str, str]:
        return {self._key(index): members[-1] for index, members in turns.items() if members}
