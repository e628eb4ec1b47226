"""Queues the alerts that are waiting to be stored, so that the most severe ones are stored first."""

import asyncio
from collections import deque
from collections.abc import Mapping, Sequence
from dataclasses import dataclass, field
from itertools import count

from incident_commander.core.alert import SEVERITIES, Alert, Severity
from incident_commander.core.base import Fingerprint, RunId

from .grouping.events import GroupingContext
from .grouping.outcome import AlertOutcome


@dataclass(slots=True, eq=False)
class BacklogRequest:
    """The alerts of one request.

    `outcomes` maps the position of each stored alert to its result.
    """

    alerts: Sequence[Alert]
    contexts: Mapping[RunId | None, GroupingContext]
    done: asyncio.Future[None]
    outcomes: dict[int, AlertOutcome] = field(default_factory=dict)


@dataclass(slots=True, eq=False)
class QueuedAlert:
    """One alert of a request. `arrival` is its sequence number across all requests."""

    alert: Alert
    request: BacklogRequest
    position: int
    arrival: int
    taken: bool = False

    def settle(self, outcome: AlertOutcome) -> None:
        """Record the outcome for this alert. The request completes when all of its alerts have an outcome."""
        request = self.request
        request.outcomes[self.position] = outcome
        if len(request.outcomes) == len(request.alerts) and not request.done.done():
            request.done.set_result(None)


class Backlog:
    """A priority queue of alerts, ordered by severity. Within one severity, requests are served in turn.

    Alerts with the same fingerprint always stay in order. When a severe alert is dequeued, all earlier alerts with the
    same fingerprint are dequeued first.
    """

    def __init__(self) -> None:
        self._lanes: dict[Severity, deque[deque[QueuedAlert]]] = {severity: deque() for severity in SEVERITIES}
        self._by_fingerprint: dict[Fingerprint, deque[QueuedAlert]] = {}
        self._arrivals = count()
        self._waiting = 0

    def __len__(self) -> int:
        return self._waiting

    def add(self, request: BacklogRequest) -> None:
        by_severity: dict[Severity, deque[QueuedAlert]] = {}
        for position, alert in enumerate(request.alerts):
            delivery = QueuedAlert(alert, request, position, next(self._arrivals))
            by_severity.setdefault(alert.severity, deque()).append(delivery)
            self._by_fingerprint.setdefault(alert.fingerprint, deque()).append(delivery)
        for severity, deliveries in by_severity.items():
            self._lanes[severity].append(deliveries)
        self._waiting += len(request.alerts)

    def take(self, limit: int) -> list[QueuedAlert]:
        """Remove up to `limit` alerts from the queue, and return them in order of arrival.

        Alerts are dropped if their request has failed or their sender has disconnected.
        """
        taken: list[QueuedAlert] = []
        for lane in self._lanes.values():
            while lane and len(taken) < limit:
                deliveries = lane.popleft()
                while deliveries and len(taken) < limit:
                    if not deliveries[0].taken:
                        oldest = self._take_oldest(deliveries[0].alert.fingerprint)
                        if not oldest.request.done.done():
                            taken.append(oldest)
                    if deliveries[0].taken:
                        deliveries.popleft()
                if deliveries:
                    lane.append(deliveries)
        return sorted(taken, key=lambda delivery: delivery.arrival)

    def _take_oldest(self, fingerprint: Fingerprint) -> QueuedAlert:
        same = self._by_fingerprint[fingerprint]
        oldest = same.popleft()
        if not same:
            del self._by_fingerprint[fingerprint]
        oldest.taken = True
        self._waiting -= 1
        return oldest
