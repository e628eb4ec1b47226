"""Sends the messages in the outbox: urgent ones at once, others together, failed ones again with growing pauses."""

import asyncio
import contextlib
from collections.abc import Callable, Mapping
from datetime import UTC, datetime, timedelta

import structlog

from ...domain.base import IncidentId
from ...domain.notification import Delivery, Notification
from ...notify import Channel
from ...store import Database, Unit
from ...store.upkeep.outage import despite_outages
from .batch import (
    FIRST_RETRY,
    LONGEST_RETRY,
    after_attempt,
    failures_of,
    in_order,
    is_to_record,
    message_of,
    next_batch,
)
from .publishing import publish

TOGETHER = timedelta(seconds=15)
"""After a non-urgent message, further ones wait this long and are then sent as one."""
LOOK_AGAIN = timedelta(seconds=5)
"""How often the outbox is read when nothing announces a change: other workers add to it too."""
FINISH_SECONDS = 3.0
"""How long messages that are being sent may take at a stop. The next leader would send them again."""

log = structlog.get_logger(__name__)


class Courier:
    """Sends messages until it is cancelled. Each channel sends one message at a time, independently of the others.

    A message counts as sent once the channel accepted it and that is stored. If the process dies in between, the
    message is sent again.

    Args:
        channels: The channels by name.
        readdress: Returns the new channels for a message whose channels are no longer configured.
    """

    def __init__(
        self,
        database: Database,
        channels: Mapping[str, Channel],
        readdress: Callable[[Notification], tuple[str, ...]],
        together: timedelta = TOGETHER,
    ) -> None:
        self._database = database
        self._channels = channels
        self._readdress = readdress
        self._together = together
        self._changed = asyncio.Event()
        self._list_at: dict[str, datetime] = {}
        self._sending: dict[str, asyncio.Task[None]] = {}

    def wake(self) -> None:
        """Announce a new message in the outbox."""
        self._changed.set()

    async def run(self) -> None:
        """Send until cancelled."""
        try:
            await self._readdressed()
            while True:
                self._changed.clear()
                try:
                    next_at = await self._start_due()
                except Exception:
                    log.exception("the outbox could not be read, trying again")
                    next_at = datetime.now(UTC) + FIRST_RETRY
                # Not `wait_for`, which may swallow a cancellation in Python 3.11.
                with contextlib.suppress(TimeoutError):
                    async with asyncio.timeout(max(0.0, (next_at - datetime.now(UTC)).total_seconds())):
                        await self._changed.wait()
        finally:
            tasks = tuple(self._sending.values())
            if tasks:
                await asyncio.wait(tasks, timeout=FINISH_SECONDS)
            for task in tasks:
                task.cancel()
            await asyncio.gather(*tasks, return_exceptions=True)

    async def _start_due(self) -> datetime:
        """Start sending what is due on every idle channel. Returns when to look again."""
        busy = set(self._sending)  # before the read, which may still return what they are sending
        async with self._database.read() as unit:
            waiting = await unit.outbox.waiting()
        now = datetime.now(UTC)
        next_at = now + LOOK_AGAIN
        for name, channel in self._channels.items():
            own = {
                number: (each, delivery)
                for number, each in waiting.items()
                for delivery in each.deliveries
                if delivery.channel == name
            }
            if not own or name in busy:
                continue
            if channel.keeps_incidents:
                own = in_order(own)
            due = {number: each for number, each in own.items() if _is_due(each[1], now)}
            list_at = self._list_at[name] = min(self._list_at.get(name, now), now + self._together)
            batch = next_batch(due, apart=channel.keeps_incidents, may_list=list_at <= now)
            if batch:
                self._sending[name] = asyncio.create_task(self._send(channel, batch))
            else:
                next_at = min(next_at, *(max(list_at, delivery.next_at) for _, delivery in own.values()))
        return next_at

    async def _send(self, channel: Channel, batch: Mapping[int, Notification]) -> None:
        """Send messages as one, and store the result."""
        try:
            failure = await channel.send(message_of(tuple(batch.values())))
            now = datetime.now(UTC)
            if not all(each.urgent for each in batch.values()):
                self._list_at[channel.name] = now + self._together
            if failure:
                log.warning("channel=<%s>, reason=<%s> | a notification was not delivered", channel.name, failure)
            await despite_outages(lambda: self._record(channel, batch, failure, now))
        except Exception:
            log.exception("channel=<%s> | the result of a notification could not be stored, trying again", channel.name)
            await asyncio.sleep(FIRST_RETRY.total_seconds())
        finally:
            self._sending.pop(channel.name, None)
            self.wake()

    async def _record(self, channel: Channel, batch: Mapping[int, Notification], failure: str, now: datetime) -> None:
        async with self._database.write() as unit:
            for number in batch:
                notification = await unit.outbox.get(number)
                if notification is None:
                    continue
                left = after_attempt(notification, channel.name, failure, now)
                if is_to_record(left):
                    await publish(unit, left, failures_of(left))
                    left = left.model_copy(update={"taken": (), "recorded": left.recorded + 1})
                await unit.outbox.update(number, left)
                if notification.ending and channel.keeps_incidents and not failure:
                    await _drop_earlier(unit, notification.incident_id, number, channel.name)

    async def _readdressed(self) -> None:
        """Move messages whose channels are no longer configured to channels that are."""
        async with self._database.write() as unit:
            for number, notification in (await unit.outbox.waiting()).items():
                known = tuple(each for each in notification.deliveries if each.channel in self._channels)
                if len(known) == len(notification.deliveries):
                    continue
                now = datetime.now(UTC)
                others = () if known or notification.acknowledging else self._readdress(notification)
                deliveries = (*known, *(Delivery(channel=name, next_at=now) for name in others))
                await unit.outbox.update(number, notification.model_copy(update={"deliveries": deliveries}))


def _is_due(delivery: Delivery, now: datetime) -> bool:
    """Whether its time has come, or is so far ahead that the clock must have been set back."""
    return not now < delivery.next_at <= now + (LONGEST_RETRY if delivery.attempts else FIRST_RETRY)


async def _drop_earlier(unit: Unit, incident_id: IncidentId, resolve: int, channel: str) -> None:
    """Stop retrying the messages before a resolve: a late trigger would open the pager's incident again."""
    for number, each in (await unit.outbox.waiting(incident_id)).items():
        if number < resolve:
            others = tuple(delivery for delivery in each.deliveries if delivery.channel != channel)
            await unit.outbox.update(number, each.updated({"deliveries": others}))
