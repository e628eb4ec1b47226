"""The alerts that wait to be stored, and the order in which they are taken: the most severe first."""

import asyncio
from collections import deque
from collections.abc import Mapping, Sequence
from dataclasses import dataclass, field
from itertools import count

from ..domain.alert import SEVERITIES, Alert, Severity
from ..domain.base import Fingerprint, RunId
from .events import Context
from .placement import Outcome


@dataclass(slots=True, eq=False)
class Request:
    """The alerts of one request, and the outcomes of those that are durable, by their position in it."""

    alerts: Sequence[Alert]
    contexts: Mapping[RunId | None, Context]
    done: asyncio.Future[None]
    outcomes: dict[int, Outcome] = field(default_factory=dict)


@dataclass(slots=True, eq=False)
class Delivery:
    """One alert of a request. `arrival` counts the alerts of all requests."""

    alert: Alert
    request: Request
    position: int
    arrival: int
    taken: bool = False

    def settle(self, outcome: Outcome) -> None:
        """Record what became of the alert. The last one of a request ends its wait."""
        request = self.request
        request.outcomes[self.position] = outcome
        if len(request.outcomes) == len(request.alerts) and not request.done.done():
            request.done.set_result(None)


class Backlog:
    """Waiting alerts by severity. Within a severity, requests take turns.

    Deliveries with the same fingerprint never overtake each other: a severe one takes the earlier ones along.
    """

    def __init__(self) -> None:
        self._lanes: dict[Severity, deque[deque[Delivery]]] = {severity: deque() for severity in SEVERITIES}
        self._by_fingerprint: dict[Fingerprint, deque[Delivery]] = {}
        self._arrivals = count()
        self._waiting = 0

    def __len__(self) -> int:
        return self._waiting

    def add(self, request: Request) -> None:
        """Queue the alerts of a request."""
        by_severity: dict[Severity, deque[Delivery]] = {}
        for position, alert in enumerate(request.alerts):
            delivery = Delivery(alert, request, position, next(self._arrivals))
            by_severity.setdefault(alert.severity, deque()).append(delivery)
            self._by_fingerprint.setdefault(alert.fingerprint, deque()).append(delivery)
        for severity, deliveries in by_severity.items():
            self._lanes[severity].append(deliveries)
        self._waiting += len(request.alerts)

    def take(self, most: int) -> list[Delivery]:
        """Remove the next deliveries, and return them in the order of their arrival.

        Those of a request that has failed, or whose sender has disconnected, are dropped.
        """
        taken: list[Delivery] = []
        for lane in self._lanes.values():
            while lane and len(taken) < most:
                deliveries = lane.popleft()
                while deliveries and len(taken) < most:
                    if not deliveries[0].taken:
                        oldest = self._take_oldest(deliveries[0].alert.fingerprint)
                        if not oldest.request.done.done():
                            taken.append(oldest)
                    if deliveries[0].taken:
                        deliveries.popleft()
                if deliveries:
                    lane.append(deliveries)
        return sorted(taken, key=lambda delivery: delivery.arrival)

    def _take_oldest(self, fingerprint: Fingerprint) -> Delivery:
        same = self._by_fingerprint[fingerprint]
        oldest = same.popleft()
        if not same:
            del self._by_fingerprint[fingerprint]
        oldest.taken = True
        self._waiting -= 1
        return oldest
