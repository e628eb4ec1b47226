"""Sends the messages in the outbox. It sends urgent ones immediately, batches the others, and retries failures."""

import asyncio
import logging
import re
import time
from collections.abc import Awaitable, Callable, Iterable, Mapping, Sequence
from dataclasses import dataclass
from datetime import datetime, timedelta
from functools import partial
from itertools import islice
from weakref import WeakKeyDictionary

from incident_commander.core.base import IncidentId
from incident_commander.core.event import INSTALLATION
from incident_commander.core.incident import SELF_TEST_PREFIX
from incident_commander.core.oncall.notification import Delivery, Notification
from incident_commander.core.store import Database
from incident_commander.core.store.merges import find_successors
from incident_commander.core.store.repositories.trial_mode import load_active_trial_mode
from incident_commander.core.store.upkeep.outage import retry_during_outage
from incident_commander.core.utilities.activity import wait_for_event

from ..channels import Channel, Message
from ..channels.answers import MessageRefusal
from ..channels.twilio_errors import has_known_cause
from ..links import Links
from ..phone_health import PhoneHealth
from ..replies.sent_pages import SentPages
from ..routes.routing import RouteCriteria, Routing
from ..template_failures import note_result
from ..trial_mode.queued import is_held, withdraw_held_messages
from .answered import MIN_NOTICED_WAIT, select_postponed_all_clears, update_delayed_messages, withdraw_needless_messages
from .attempts import FIRST_RETRY, note_pages, note_repeating, record_attempt
from .backlog import OutboxBacklog
from .batch import (
    MAX_MESSAGES_PER_BATCH,
    Waiting,
    combine_notifications,
    list_batch,
    select_fitting_messages,
    select_pager_batches,
    select_storm_batch,
    select_urgent_batch,
    split_batch_by_incident,
)
from .earlier_messages import conceal_batch
from .pacing import ChannelPace
from .publishing import record_published_update

TOGETHER = timedelta(seconds=15)
"""The minimum interval between non-urgent messages. Messages queued during the interval are combined into one."""
LOOK_AGAIN = timedelta(seconds=4)
"""How often the outbox is polled. Polling is needed because other workers also add messages."""
MAX_CONCURRENT_PAGER_REQUESTS = 8
"""The maximum number of incidents that are sent concurrently to one paging service."""
FINISH_SECONDS = 3.0
"""How long messages in flight may take to finish at shutdown. The next leader resends any that do not finish."""
_PERSONAL = re.compile(r": (push \(.+\)|.+ \(personal\))$")
"""Matches the name of a personal channel. The name is all that is left of a channel after it is removed."""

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
        sent_pages: SentPages,
        paged: Callable[[Iterable[IncidentId]], None],
        together: timedelta = TOGETHER,
    ) -> None:
        self._database = database
        self._routing = routing
        self._ops = ops
        self._links = links
        self._sent_pages = sent_pages
        self._phone_health = PhoneHealth(database, routing)
        self._paged = paged
        self._together = together
        self._changed = asyncio.Event()
        self._list_at: dict[str, datetime] = {}
        self._paces: WeakKeyDictionary[Channel, ChannelPace] = WeakKeyDictionary()
        self._sending: dict[asyncio.Task[None], _Sending] = {}
        self._backlog = OutboxBacklog()
        self._touched: set[IncidentId] = set()
        self.looked_at: float | None = None

    def wake(self) -> None:
        """Notify the courier that the outbox has a new message."""
        self._changed.set()

    async def run(self) -> None:
        """Send messages until cancelled."""
        self._backlog = OutboxBacklog()  # another worker may have been the leader
        try:
            while True:
                self._changed.clear()
                try:
                    wait = await self._start_due()
                except Exception:
                    log.exception("the outbox could not be read, trying again")
                    wait = FIRST_RETRY
                await wait_for_event(self._changed, wait.total_seconds())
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
            # A drill withdraws its own pages, which are messages about the installation.
            by_channel = await self._backlog.read(unit, self._touched | {INSTALLATION})
            in_trial_mode = bool(by_channel) and await load_active_trial_mode(unit, self._database.now()) is not None
        self._touched = {message.incident_id for each in sending for message in each.batch.values()}
        now, self.looked_at = self._database.now(), time.monotonic()
        if in_trial_mode and self._has_held(by_channel):
            await self._withdraw_held(now)
            return await self._start_due()
        if by_channel.keys() - self._routing.channels.keys():
            self._backlog = OutboxBacklog()
            await self._readdress(now)
            return await self._start_due()
        times = [now + LOOK_AGAIN]
        for name, waiting in by_channel.items():
            channel, in_flight = self._routing.channels[name], [each for each in sending if each.channel == name]
            pace = self._paces.setdefault(channel, ChannelPace())
            self._list_at[name] = min(self._list_at.get(name, now), now + self._together)
            if pace.failure and in_flight:
                continue
            if held := dict(islice(pace.select_held_messages(waiting, now).items(), MAX_MESSAGES_PER_BATCH)):
                self._start(channel, held, partial(self._record, channel, held, pace.failure, None))
                continue
            for batch in self._batches(channel, waiting, in_flight, now)[: 1 if pace.failure else None]:
                self._start(channel, batch, partial(self._send, channel, batch, waiting))
            times += (self._list_at[name], pace.pages_at, pace.updates_at, pace.refused_at, *pace.storm.deadlines)
            times += (delivery.next_at for _, delivery in waiting.values())
        return min(at for at in times if at > now) - now

    def _has_held(self, by_channel: Mapping[str, Waiting]) -> bool:
        channels = self._routing.channels
        return any(is_held(each, channels.get(name)) for name, own in by_channel.items() for each, _ in own.values())

    async def _withdraw_held(self, now: datetime) -> None:
        self._backlog = OutboxBacklog()
        async with self._database.write_pages() as unit:
            changed = await withdraw_held_messages(unit, self._routing.channels, now)
        self._paged(changed)

    def _start(self, channel: Channel, batch: Mapping[int, Notification], work: Callable[[], Awaitable[None]]) -> None:
        task = asyncio.create_task(_run_and_log_errors(channel, work))
        self._sending[task] = _Sending(channel.name, batch)
        self._touched.update(each.incident_id for each in batch.values())
        task.add_done_callback(self._sent)

    def _batches(
        self, channel: Channel, waiting: Waiting, sending: Sequence[_Sending], now: datetime
    ) -> list[dict[int, Notification]]:
        """Return the batches that can be sent on a channel.

        Two messages about one incident are never in flight together.
        """
        due = self._paces[channel].due(waiting, now, combines=not channel.keeps_incidents)
        if not due:
            return []
        for each in sending:
            due = _apart_from(each.batch, due, waiting)
        if channel.keeps_incidents:
            return select_pager_batches(waiting, due)[: MAX_CONCURRENT_PAGER_REQUESTS - len(sending)]
        storm = self._paces[channel].storm
        if channel.is_call and (sending or storm.may_be_ringing(now)) and not any(waiting[n][0].urgent for n in due):
            return []  # A second call would find the line busy. Only an urgent page is worth that risk.
        if channel.twilio and (in_storm := storm.select_messages(waiting, due, now)):
            if not any(request.is_urgent for request in sending) and not storm.should_wait(waiting, in_storm, now):
                return [select_storm_batch(waiting, in_storm)]
            due -= in_storm
        batches = self._select_ordinary_batches(channel, waiting, due, sending, now)
        return batches[:1] if channel.is_call else batches

    def _select_ordinary_batches(
        self, channel: Channel, waiting: Waiting, due: set[int], sending: Sequence[_Sending], now: datetime
    ) -> list[dict[int, Notification]]:
        urgent = {} if any(each.is_urgent for each in sending) else select_urgent_batch(waiting, due)
        may_list = self._list_at[channel.name] <= now and all(each.is_urgent for each in sending)
        listed = list_batch(waiting, _apart_from(urgent, due, waiting)) if may_list else {}
        return [batch for batch in (urgent, listed) if batch]

    async def _send(self, channel: Channel, batch: Mapping[int, Notification], waiting: Waiting) -> None:
        """Send as much of a batch as fits into a single message, and store the result. The rest stays due."""
        if not (batch := await self._revise(channel, batch, waiting)):
            return
        batch = await conceal_batch(self._database, batch, self._routing.directory.find_log_access(channel.person))
        merged = await self._find_merged(batch)
        pace, began_at = self._paces[channel], self._database.now()
        acknowledge = partial(self._links.link, person=channel.person, now=began_at) if channel.person else None
        write = partial(combine_notifications, ops=self._ops, acknowledge=acknowledge, fits=channel.fits, merged=merged)
        batch = select_fitting_messages(
            split_batch_by_incident(batch)[: pace.max_incidents], lambda some: channel.fits(write(some))
        )
        incidents, was_refused = len(split_batch_by_incident(batch)), waiting[max(batch)][1].refused
        # A service may have objected to the text or to its size, so the retry has only the subject and the links.
        message = write([_brief(each) if was_refused else each for each in batch.values()])
        # Unless Twilio gave another reason, it may have objected to the callback URL.
        if not was_refused or has_known_cause(waiting[max(batch)][1].failure):
            message = await self._sent_pages.make_answerable(channel, message, tuple(batch.values()))
        failure = await channel.send(message)
        now = self._database.now()
        pace.note(failure, incidents, began_at, now, was_refused=was_refused)
        if failure:
            log.warning("channel=<%s>, reason=<%s> | a notification was not delivered", channel.name, failure)
        elif channel.twilio:
            pace.storm.note_sent(batch, waiting.keys() - batch.keys(), began_at)
        if isinstance(failure, MessageRefusal) and incidents > 1:
            if not pace.failure:
                return  # the messages are sent again at once, in smaller lists
            failure = pace.failure
        if not any(each.urgent for each in batch.values()):
            self._list_at[channel.name] = now + self._together
        await self._record(channel, batch, failure, began_at, message)

    async def _find_merged(self, batch: Mapping[int, Notification]) -> set[IncidentId]:
        """Return the incidents whose end a batch announces only because they were merged."""
        ended = {message.incident_id for message in batch.values() if message.ending}
        if not ended:
            return set()
        async with self._database.read(urgent=True) as unit:
            return set(await find_successors(unit, ended))

    async def _revise(
        self, channel: Channel, batch: Mapping[int, Notification], waiting: Waiting
    ) -> Mapping[int, Notification]:
        """Return a batch with its delayed messages up to date, or nothing if some are withdrawn or postponed."""
        now = self._database.now()
        delayed = {
            number: waiting[number]
            for number, message in batch.items()
            if message.ending or waiting[number][1].attempts or message.created_at + MIN_NOTICED_WAIT <= now
        }
        if not delayed or channel.keeps_incidents:  # A paging service gets a message of its own for each answer.
            return batch
        async with self._database.read(urgent=True) as unit:
            revised = await update_delayed_messages(unit, delayed, channel)
        if needless := {number: entry for number, entry in delayed.items() if number not in revised}:
            async with self._database.write_pages() as unit:
                postponed = await select_postponed_all_clears(unit, needless, batch)
                dropped = {number: entry for number, entry in needless.items() if number not in postponed}
                await withdraw_needless_messages(unit, dropped, channel.name, now)
            self._paces[channel].postpone(postponed, now)
            self._paged({batch[number].incident_id for number in needless})
        return {} if needless else {**batch, **revised}

    async def _record(
        self,
        channel: Channel,
        batch: Mapping[int, Notification],
        failure: str,
        began_at: datetime | None,
        message: Message | None = None,
    ) -> None:
        now = self._database.now()

        async def record() -> set[IncidentId]:
            async with self._database.write_pages(urgent=any(each.urgent for each in batch.values())) as unit:
                sent = await unit.outbox.renumber(batch, channel.name)
                newest = max(sent)
                paged = await record_attempt(unit, channel, sent, failure, began_at, now)
                if began_at is None or message is None:  # the channel is paused, so no request was made
                    return paged
                if not unit.outbox.held:
                    await note_result(unit, channel, failure, now)
                    await self._phone_health.note_attempt(unit, channel, message, failure, began_at)
                if not failure and channel.repeats(message):
                    await note_repeating(unit, channel, sent[newest].incident_id, newest)
                    paged.add(sent[newest].incident_id)
                return paged

        self._paged(await retry_during_outage(record))

    def _sent(self, task: asyncio.Task[None]) -> None:
        del self._sending[task]
        self.wake()

    async def _readdress(self, now: datetime) -> None:
        """Readdress the messages for channels that have been removed from the configuration.

        A page to a removed channel counts as failed, so that the escalation moves on to its next recipient. Any other
        message is sent to the current recipients, unless it still has another channel. A message that is not urgent is
        dropped if it waited only for personal channels or revoked people, because it was meant for them. So is any
        message about a self-test.
        """
        channels, paged = self._routing.channels, set[IncidentId]()
        async with self._database.write_pages() as unit:
            for number, notification in (await unit.outbox.waiting()).items():
                gone = [each for each in notification.deliveries if each.channel not in channels]
                if not gone:
                    continue
                left = [each for each in notification.deliveries if each.channel in channels]
                for delivery in (each for each in gone if each.pages):
                    await note_pages(unit, notification.incident_id, delivery, now, delivered=False)
                    paged.add(notification.incident_id)
                is_dropped = not notification.urgent and all(map(self._was_private, gone))
                is_dropped |= notification.incident_id.startswith(SELF_TEST_PREFIX)
                if not (left or is_dropped or notification.acknowledging or any(each.pages for each in gone)):
                    names = self._routing.recipients(RouteCriteria(notification.severity), now).first
                    left = [Delivery(channel=name, next_at=now) for name in names]
                if not left and (notification.taken or not notification.recorded):
                    record_published_update(
                        unit, notification, now, tuple(f"{each.channel}: it was removed" for each in gone)
                    )
                await unit.outbox.update(number, notification.updated({"deliveries": tuple(left)}))
        self._paged(paged)

    def _was_private(self, delivery: Delivery) -> bool:
        return bool(_PERSONAL.search(delivery.channel)) or self._routing.directory.was_revoked_channel(delivery.channel)


async def _run_and_log_errors(channel: Channel, work: Callable[[], Awaitable[None]]) -> None:
    try:
        await work()
    except Exception:
        log.exception("channel=<%s> | a notification could not be sent or recorded, trying again", channel.name)
        await asyncio.sleep(FIRST_RETRY.total_seconds())


def _brief(notification: Notification) -> Notification:
    brief = {"body": f"Incident: {notification.link}", "note": ""}
    return notification.updated(brief) if notification.link else notification


def _apart_from(batch: Mapping[int, Notification], due: set[int], waiting: Waiting) -> set[int]:
    """Return the due messages that are not in the batch and are not about any of its incidents."""
    incidents = {each.incident_id for each in batch.values()} - {INSTALLATION}
    return {number for number in due if number not in batch and waiting[number][0].incident_id not in incidents}
