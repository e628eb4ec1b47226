"""Raises the alarms that are already firing when a queue is first read. AWS sends no event until their state changes.

Each queue's alarms are read once. That can safely be repeated after a crash, because known alarms are skipped.
"""

from __future__ import annotations

import asyncio
import logging
from collections.abc import Awaitable, Callable, Collection, Mapping, Sequence
from dataclasses import dataclass
from datetime import datetime, timedelta
from itertools import batched
from typing import TYPE_CHECKING

from incident_commander.core.alert import Alert
from incident_commander.core.base import Value
from incident_commander.core.health import HealthRow
from incident_commander.core.store import Database, Unit
from incident_commander.core.store.keys import ValueKey

from ..intake import Intake
from ..queue_messages import SqsQueue
from .identity import MIN_TIME_BETWEEN_FIRINGS, get_report_time

if TYPE_CHECKING:
    from incident_commander.core.aws.sdk import Aws

LOOK_SECONDS = 5.0

RETRY_INTERVAL = timedelta(minutes=1)
"""How often alarms are read again that were muted or could not be read."""

MAX_ONSET_AGE = timedelta(hours=1)
"""An older alarm's alert starts when it is found. Otherwise, its incident would count as an outage of weeks, and would
not be grouped with those of related alarms.
"""

MAX_BATCH_ALARMS = 100
"""How many alarms are stored at once, so that they cannot crowd out new alerts."""

_log = logging.getLogger(__name__)


@dataclass(frozen=True, slots=True)
class ForwardedAlarms:
    """The firing alarms whose events a queue would have received.

    Attributes:
        alerts: By an alarm's name, the alerts of its events: its own, and those of its contributors.
        postponed: The names of the alarms to read again later, or None for all alarms.
        problem: Why some could not be read and what to do, in whole sentences. Empty if there was no error.
    """

    alerts: Mapping[str, Sequence[Alert]]
    postponed: tuple[str, ...] | None = ()
    problem: str = ""


type ReadAlarms = Callable[[SqsQueue, Aws, Collection[str], Collection[str] | None], Awaitable[ForwardedAlarms]]
"""Takes a queue, its client, the accepted SNS topics, and the names of the alarms to read, or None for all."""


class _FirstReading(Value):
    """How far a queue's alarms have been read. The fields are those of `ForwardedAlarms`."""

    queue_title: str
    postponed: tuple[str, ...] | None
    problem: str


_READINGS = ValueKey("first readings of queues", dict[str, _FirstReading])


async def check_first_readings(unit: Unit) -> tuple[HealthRow, ...]:
    """Return a health row for each queue whose firing alarms could not be read."""
    return tuple(
        HealthRow(
            name=f"firing alarms of {reading.queue_title}",
            state="degraded",
            detail=f"Alarms that were firing before this queue was first read may page nobody. {reading.problem}",
        )
        for reading in (await unit.values.get(_READINGS) or {}).values()
        if reading.problem
    )


class FiringAlarmFinder:
    """Reads the firing alarms of each new queue. Only the leader uses this."""

    def __init__(self, database: Database, intake: Intake, read: ReadAlarms, topics: Collection[str] = ()) -> None:
        self._database, self._intake, self._read, self._topics = database, intake, read, topics
        self._urls: set[str] | None = None
        self._retry_at: datetime | None = None

    async def look(self, clients: Mapping[SqsQueue, Aws]) -> None:
        """Read what is due for the configured queues. Forget the others, so that connecting one again counts as new."""
        urls, now = {queue.url for queue in clients}, self._database.now()
        if urls == self._urls and (self._retry_at is None or now < self._retry_at):
            return
        self._urls, self._retry_at = urls, now + RETRY_INTERVAL
        readings = await self._prune_readings(urls)
        due = [queue for queue in clients if queue.url not in readings or readings[queue.url].postponed != ()]
        async with asyncio.TaskGroup() as group:
            for queue in due:
                group.create_task(self._raise_alarms(queue, clients[queue], readings.get(queue.url)))
        if not due:
            self._retry_at = None

    async def _prune_readings(self, urls: set[str]) -> dict[str, _FirstReading]:
        async with self._database.read() as unit:
            stored = await unit.values.get(_READINGS) or {}
        current = {url: reading for url, reading in stored.items() if url in urls}
        if current != stored:
            async with self._database.write() as unit:
                await unit.values.put(_READINGS, current)
        return current

    async def _raise_alarms(self, queue: SqsQueue, aws: Aws, earlier: _FirstReading | None) -> None:
        found = await self._read(queue, aws, self._topics, earlier.postponed if earlier else None)
        postponed, problem = found.postponed, found.problem
        for batch in batched(found.alerts, MAX_BATCH_ALARMS, strict=False):
            async with self._database.read() as unit:
                await unit.alerts.prefetch(alert.fingerprint for name in batch for alert in found.alerts[name])
                new = [alert for name in batch for alert in await _select_unknown(unit, found.alerts[name])]
            now = self._database.now()
            if failed := (await self._intake.accept([_mark_as_found(alert, now) for alert in new])).failed:
                postponed = (*(postponed or ()), *batch)
                problem = "An alarm could not be stored, and is tried again every minute. The server's log says why."
                _log.error("queue=<%s>, error=<%s> | a firing alarm was not stored", queue.url, failed[0].reason)
        reading = _FirstReading(queue_title=queue.title, postponed=postponed, problem=problem)
        if reading != earlier:
            async with self._database.write() as unit:
                await unit.values.put(_READINGS, (await unit.values.get(_READINGS) or {}) | {queue.url: reading})


async def _select_unknown(unit: Unit, alerts: Sequence[Alert]) -> Sequence[Alert]:
    """Return those alerts of an alarm that have not arrived in another way. A person may have closed the others."""
    unknown = [alert for alert in alerts if not await _is_known(unit, alert)]
    if len(unknown) == len(alerts):
        return alerts
    # The alarm itself has arrived too. It is not stored if it has stood back for its contributors.
    return [alert for alert in unknown if alert.contributor_of]


async def _is_known(unit: Unit, alert: Alert) -> bool:
    changed_at = get_report_time(alert) - MIN_TIME_BETWEEN_FIRINGS
    copies = await unit.alerts.list_latest_copies(alert.fingerprint)
    return any(get_report_time(stored.alert) >= changed_at and not stored.alert.is_unverified for stored in copies)


def _mark_as_found(alert: Alert, now: datetime) -> Alert:
    """Return the alert to store. It keeps the time of its change of state, by which it is ordered among events."""
    found = alert.updated({"was_already_firing": True, "was_queued": True})
    if now - alert.starts_at <= MAX_ONSET_AGE:
        return found
    since = {"firing_since": f"{alert.starts_at:%Y-%m-%d %H:%M} UTC"}
    return found.updated({"starts_at": now, "annotations": alert.annotations | since})
