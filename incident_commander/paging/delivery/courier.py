"""Sends the messages in the outbox. It sends urgent ones immediately, batches the others, and retries failures."""

import asyncio
import contextlib
import logging
import time
from collections import defaultdict
from collections.abc import Callable, Iterable, Mapping, Sequence
from dataclasses import dataclass
from datetime import datetime, timedelta

from ...domain.base import IncidentId
from ...domain.event import INSTALLATION
from ...domain.notification import Delivery, Notification
from ...store import Database, Unit
from ...store.upkeep.outage import despite_outages
from ..channels import Channel
from ..links import Links
from ..routes.routing import RouteCriteria, Routing
from .attempts import FIRST_RETRY, is_due, note_pages, record_attempt, withdraw
from .batch import Waiting, list_batch, message_of, pager_batches, urgent_batch
from .publishing import publish

TOGETHER = timedelta(seconds=15)
"""The minimum interval between non-urgent messages. Messages queued during the interval are combined into one."""
LOOK_AGAIN = timedelta(seconds=4)
"""How often the outbox is polled. Polling is needed because other workers also add messages."""
PAGER_REQUESTS = 8
"""The maximum number of incidents that are sent concurrently to one paging service."""
FINISH_SECONDS = 3.0
"""How long messages in flight may take to finish at shutdown. The next leader resends any that do not finish."""

log = logging.getLogger(__name__)


@dataclass(frozen=True, slots=True)
class _Sending:
    channel: str
    batch: Mapping[int, Notification]

    @property
    def is_urgent(self) -> bool:
        return any(each.urgent for each in self.batch.values())


class Courier:
    """Sends messages until it is cancelled. Channels do not block each other, and lists do not delay urgent messages.

    A message counts as sent once the channel has accepted it and that result is stored. If the process dies in between,
    the message is sent again.

    Args:
        ops: The URL of /ops.
        paged: Called with the incidents for which a page was delivered or has failed.

    Attributes:
        looked_at: When the outbox was last read, on the monotonic clock, or None before the first read.
    """

    def __init__(
        self,
        database: Database,
        routing: Routing,
        ops: str,
        links: Links,
        paged: Callable[[Iterable[IncidentId]], None],
        together: timedelta = TOGETHER,
    ) -> None:
        self._database = database
        self._routing = routing
        self._ops = ops
        self._links = links
        self._paged = paged
        self._together = together
        self._changed = asyncio.Event()
        self._list_at: dict[str, datetime] = {}
        self._sending: dict[asyncio.Task[None], _Sending] = {}
        self.looked_at: float | None = None

    def wake(self) -> None:
        """Notify the courier that the outbox has a new message."""
        self._changed.set()

    async def run(self) -> None:
        """Send messages until cancelled."""
        try:
            while True:
                self._changed.clear()
                try:
                    wait = await self._start_due()
                except Exception:
                    log.exception("the outbox could not be read, trying again")
                    wait = FIRST_RETRY
                # Not `wait_for`, which may swallow a cancellation in Python 3.11.
                with contextlib.suppress(TimeoutError):
                    async with asyncio.timeout(wait.total_seconds()):
                        await self._changed.wait()
        finally:
            tasks = tuple(self._sending)
            if tasks:
                await asyncio.wait(tasks, timeout=FINISH_SECONDS)
            for task in tasks:
                task.cancel()
            await asyncio.gather(*tasks, return_exceptions=True)

    async def deliver(self) -> bool:
        """Send everything that is due now, and return whether anything was due."""
        await self._start_due()
        sent = bool(self._sending)
        while self._sending:
            await asyncio.wait(tuple(self._sending))
            await self._start_due()
        return sent

    async def _start_due(self) -> timedelta:
        """Start sending the messages that are due, and return the longest time to wait before checking again."""
        sending = tuple(self._sending.values())  # before the read, which may still return what is being sent
        async with self._database.read(urgent=True) as unit:
            outbox = await unit.outbox.waiting()
            stale = await self._stale(unit, outbox)
        now, self.looked_at = self._database.now(), time.monotonic()
        if stale:
            async with self._database.write(urgent=True) as unit:
                await withdraw(unit, stale, now)
            return await self._start_due()
        by_channel: defaultdict[str, dict[int, tuple[Notification, Delivery]]] = defaultdict(dict)
        for number, notification in outbox.items():
            for delivery in notification.deliveries:
                by_channel[delivery.channel][number] = notification, delivery
        if by_channel.keys() - self._routing.channels.keys():
            await self._readdress(now)
            return await self._start_due()
        times = [now + LOOK_AGAIN]
        for name, waiting in by_channel.items():
            channel = self._routing.channels[name]
            for batch in self._batches(channel, waiting, [each for each in sending if each.channel == name], now):
                task = asyncio.create_task(self._send(channel, batch))
                self._sending[task] = _Sending(name, batch)
                task.add_done_callback(self._sent)
            times += (self._list_at[name], *(delivery.next_at for _, delivery in waiting.values()))
        return min(at for at in times if at > now) - now

    async def _stale(self, unit: Unit, outbox: Mapping[int, Notification]) -> list[tuple[int, str]]:
        """Return the failed urgent pages on personal channels for incidents that are now acknowledged or ended."""
        own = {
            name for name, channel in self._routing.channels.items() if channel.person and not channel.keeps_incidents
        }
        failed = [
            (number, delivery.channel)
            for number, each in outbox.items()
            for delivery in each.deliveries
            if each.urgent and delivery.pages and delivery.attempts and delivery.channel in own
        ]
        incidents = await unit.paging.states({outbox[number].incident_id for number, _ in failed}) if failed else []
        dealt_with = {incident.id for incident, _ in incidents if incident.taken_by or incident.ended_at}
        return [(number, channel) for number, channel in failed if outbox[number].incident_id in dealt_with]

    def _batches(
        self, channel: Channel, waiting: Waiting, sending: Sequence[_Sending], now: datetime
    ) -> list[dict[int, Notification]]:
        """Return the batches that can be sent on a channel.

        Two messages about one incident are never in flight together.
        """
        list_at = self._list_at[channel.name] = min(self._list_at.get(channel.name, now), now + self._together)
        due = {number for number, (_, delivery) in waiting.items() if is_due(delivery, now)}
        for each in sending:
            due = _apart_from(each.batch, due, waiting)
        if channel.keeps_incidents:
            return pager_batches(waiting, due)[: PAGER_REQUESTS - len(sending)]
        urgent = {} if any(each.is_urgent for each in sending) else urgent_batch(waiting, due)
        may_list = list_at <= now and all(each.is_urgent for each in sending)
        listed = list_batch(waiting, _apart_from(urgent, due, waiting)) if may_list else {}
        return [batch for batch in (urgent, listed) if batch]

    async def _send(self, channel: Channel, batch: Mapping[int, Notification]) -> None:
        """Send a batch as a single message, and store the result."""
        began_at, urgent = self._database.now(), any(each.urgent for each in batch.values())

        async def record() -> set[IncidentId]:
            async with self._database.write(urgent=urgent) as unit:
                return await record_attempt(unit, channel, batch, failure, began_at, now)

        def acknowledge(incident_id: IncidentId) -> str:
            return self._links.link(incident_id, channel.person, began_at)

        try:
            message = message_of(tuple(batch.values()), self._ops, acknowledge if channel.person else None)
            failure = await channel.send(message)
            now = self._database.now()
            if not urgent:
                self._list_at[channel.name] = now + self._together
            if failure:
                log.warning("channel=<%s>, reason=<%s> | a notification was not delivered", channel.name, failure)
            self._paged(await despite_outages(record))
        except Exception:
            log.exception("channel=<%s> | the result of a notification could not be stored, trying again", channel.name)
            await asyncio.sleep(FIRST_RETRY.total_seconds())

    def _sent(self, task: asyncio.Task[None]) -> None:
        del self._sending[task]
        self.wake()

    async def _readdress(self, now: datetime) -> None:
        """Readdress the messages for channels that have been removed from the configuration.

        A page to a removed channel counts as failed, so that the escalation moves on to its next recipient. Any other
        message is sent to the current recipients, unless it still has another channel.
        """
        channels, paged = self._routing.channels, set[IncidentId]()
        async with self._database.write(urgent=True) as unit:
            for number, notification in (await unit.outbox.waiting()).items():
                gone = [each for each in notification.deliveries if each.channel not in channels]
                if not gone:
                    continue
                left = [each for each in notification.deliveries if each.channel in channels]
                for delivery in (each for each in gone if each.pages):
                    await note_pages(unit, notification.incident_id, delivery, now, delivered=False)
                    paged.add(notification.incident_id)
                if not left and not notification.acknowledging and not any(each.pages for each in gone):
                    names = self._routing.recipients(RouteCriteria(notification.severity), now).first
                    left = [Delivery(channel=name, next_at=now) for name in names]
                if not left and (notification.taken or not notification.recorded):
                    publish(unit, notification, now, tuple(f"{each.channel}: it was removed" for each in gone))
                await unit.outbox.update(number, notification.updated({"deliveries": tuple(left)}))
        self._paged(paged)


def _apart_from(batch: Mapping[int, Notification], due: set[int], waiting: Waiting) -> set[int]:
    """Return the due messages that are not in the batch and are not about any of its incidents."""
    incidents = {each.incident_id for each in batch.values()} - {INSTALLATION}
    return {number for number in due if number not in batch and waiting[number][0].incident_id not in incidents}
