"""Tracks who is responsible for an incident's alerts: who has acknowledged them, and to whom they were handed over."""

from dataclasses import dataclass, field, replace
from datetime import datetime

from incident_commander.core.base import Value
from incident_commander.core.fixes.manual import Silence

from .conditions import Condition


class Scope(Value):
    """The part of an incident that one team is responsible for.

    Attributes:
        routes: The keys of the routes whose alerts all belong to this part.
        services: The services whose alerts all belong to this part. They still do if the routes file is changed.
    """

    routes: tuple[str, ...] = ()
    services: tuple[str, ...] = ()

    def includes(self, route: str, service: str) -> bool:
        """Return whether the alerts of a service that follow the route with this key belong to this part."""
        return route in self.routes or service in self.services

    def without(self, other: Scope) -> Scope | None:
        """Return what is left of this part without the other one, or None if nothing is left."""
        routes = tuple(route for route in self.routes if route not in other.routes)
        services = tuple(service for service in self.services if service not in other.services)
        return Scope(routes=routes, services=services) if routes or services else None


@dataclass(frozen=True, slots=True)
class Acknowledgement:
    """A person's acknowledgement.

    Attributes:
        seen: The sequence number of the last event that the person could see.
        silences: The silences that were active at the time.
        scope: The part of the incident that was acknowledged, or None for all of it.
        handed_over: The parts that have since been handed over, to which the acknowledgement no longer applies.
        unseen: The conditions that began before `seen` but were not acknowledged, because the acknowledgement was only
            renewed by a change of severity, or was carried.
        is_carried: Whether it was given in another incident, whose alerts were then merged into this one.
    """

    by: str
    seen: int
    at: datetime
    silences: tuple[Silence, ...] = ()
    scope: Scope | None = None
    handed_over: tuple[Scope, ...] = ()
    unseen: frozenset[Condition] = frozenset()
    is_carried: bool = False

    def saw(self, began: int, condition: Condition) -> bool:
        """Return whether the person knew of alerts that began to fire at the event with this sequence number."""
        return began <= self.seen and condition not in self.unseen


@dataclass(frozen=True, slots=True)
class Assignment:
    """One person has made another responsible for an incident, or for the part of it in `scope`.

    Attributes:
        sequence: The sequence number of the event.
        is_handover: Whether the new holder still has to acknowledge. If not, it was acknowledged in their name.
        is_whole: Whether the whole incident was handed over. `scope` then has the teams that it had at that time.
    """

    to: str
    by: str
    sequence: int
    is_handover: bool
    scope: Scope | None = None
    is_whole: bool = False

    @property
    def given_up(self) -> Scope | None:
        """The part for which earlier acknowledgements and handovers end, or None if they all do."""
        return None if self.is_whole else self.scope

    def without(self, acknowledged: Scope) -> Assignment | None:
        """Return the handover of what has not been acknowledged, or None if nothing is left."""
        if self.scope is None:
            return self
        left = self.scope.without(acknowledged)
        return replace(self, scope=left) if left else None


@dataclass(slots=True)
class Responsibility:
    """The acknowledgements and handovers of one incident.

    Attributes:
        acknowledgements: Those that have not been replaced or withdrawn, oldest first.
        handovers: Those that nobody has acknowledged yet, oldest first.
        assignment: The newest assignment, about which the new holder is notified.
        attended: The sequence number of the last event that someone handled by acknowledging or closing the incident.
            It is keyed by route, and the key None is for the whole incident.
        expired: The sequence number of the event that says that a route's acknowledgement expired, until the next one.
    """

    acknowledgements: list[Acknowledgement] = field(default_factory=list)
    handovers: list[Assignment] = field(default_factory=list)
    assignment: Assignment | None = None
    attended: dict[str | None, int] = field(default_factory=dict)
    expired: dict[str, int] = field(default_factory=dict)

    def find_last_attended(self, route: str) -> int:
        """Return the sequence number of the last event that someone has handled for the route with this key."""
        return max(self.attended.get(None, 0), self.attended.get(route, 0))

    def acknowledge(self, new: Acknowledgement) -> None:
        """Add an acknowledgement. It replaces the earlier ones for the same part of the incident."""
        scope = new.scope
        replaced = [given for given in self.acknowledgements if scope in (None, given.scope)]
        new = replace(new, seen=max([new.seen, *(given.seen for given in replaced if given.scope == scope)]))
        self.acknowledgements = [*(given for given in self.acknowledgements if given not in replaced), new]
        self.handovers = [left for handover in self.handovers if scope and (left := handover.without(scope))]
        self.attended |= dict.fromkeys(scope.routes if scope else (None,), new.seen)
        # The page about an expiry is written before its event, but an answer to that page attends to the event too.
        for route in self.expired.keys() & set(scope.routes if scope else self.expired):
            self.attended[route] = max(new.seen, self.expired.pop(route))

    def carry(self, carried: Acknowledgement) -> None:
        """Add an acknowledgement from a merged incident. It comes first, so that this incident keeps its holder."""
        others = (given for given in self.acknowledgements if not (given.is_carried and given.by == carried.by))
        self.acknowledgements = [carried, *others]

    def hand_over(self, handover: Assignment) -> None:
        """Add a handover, which cancels the acknowledgements for its part of the incident."""
        scope = handover.given_up
        self.acknowledgements = [
            replace(given, handed_over=(*given.handed_over, scope))
            for given in self.acknowledgements
            if scope and given.scope != scope
        ]
        self.handovers = [*(earlier for earlier in self.handovers if scope not in (None, earlier.scope)), handover]
        self.assignment = handover

    def release(self, person: str) -> None:
        """Withdraw what a person has acknowledged or handed over for their team. If there is none, withdraw all."""
        own = [given.scope for given in self.acknowledgements if given.by == person]
        own += (handover.given_up for handover in self.handovers if handover.by == person)
        if not own or None in own:
            self.end()
            self.attended.clear()
            return
        self.acknowledgements = [given for given in self.acknowledgements if given.scope not in own]
        self.handovers = [handover for handover in self.handovers if handover.scope not in own]
        released: set[str] = set()
        for scope in filter(None, own):
            released.update(scope.routes)
        self.attended = {route: until for route, until in self.attended.items() if route not in released}
        self.assignment = None

    def end(self) -> None:
        """Forget all acknowledgements and handovers, because none applies if the incident recurs."""
        self.acknowledgements, self.handovers, self.assignment = [], [], None
