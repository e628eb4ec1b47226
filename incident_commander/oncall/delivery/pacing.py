"""Decides when a channel may be sent its next request, from the results of its earlier requests."""

from dataclasses import dataclass, field
from datetime import UTC, datetime, timedelta

from incident_commander.core.base import IncidentId
from incident_commander.core.oncall.notification import Notification

from ..channels.answers import InternalError, MessageRefusal, RateLimit
from .attempts import GIVEN_UP_AFTER, is_due
from .batch import MAX_MESSAGES_PER_BATCH, Waiting
from .storm import PhoneStorm

PAUSE = timedelta(seconds=5)
"""The minimum interval between requests to a failing channel, and between retries of refused messages."""
MAX_URGENT_PAUSE = timedelta(seconds=18)
"""How far Retry-After is followed for pages, which must be retried every 20 seconds."""
MAX_PAUSE = timedelta(hours=1)
MAX_REFUSALS = 10
"""A channel that refuses this many new requests in a row is failing. Some services answer 400 to a wrong token."""
_NEVER = datetime.min.replace(tzinfo=UTC)


@dataclass(slots=True)
class ChannelPace:
    """What is known about one channel. It is not stored, so a new leader begins by trying every channel.

    Attributes:
        failure: Why the channel as a whole is failing, or empty if it is not.
        works: Whether the channel has accepted a request, and has not failed since.
        max_incidents: The maximum number of incidents in one request. It is halved whenever a list is refused, which
            isolates the message that is to blame.
        pages_at, updates_at: When the pause ends for urgent and for other messages.
        refused_at: When a refused message may next be retried.
        storm: What the channel has recently accepted, if it is a phone.
    """

    failure: str = ""
    works: bool = False
    max_incidents: int = MAX_MESSAGES_PER_BATCH
    pages_at: datetime = _NEVER
    updates_at: datetime = _NEVER
    refused_at: datetime = _NEVER
    storm: PhoneStorm = field(default_factory=PhoneStorm)
    _failed_at: datetime = _NEVER
    _refusals: int = 0
    _tries_one: bool = False
    """Whether the next request is about a single incident, because another one may be what makes the service fail."""
    _tried_alone: set[IncidentId] = field(default_factory=set)
    _postponed_at: dict[int, datetime] = field(default_factory=dict)

    def note(self, failure: str, incidents: int, began_at: datetime, now: datetime, *, was_refused: bool) -> None:
        """Take the result of a request about some incidents into account.

        Args:
            was_refused: Whether the request was the retry of a refused message.
        """
        self._tries_one = isinstance(failure, InternalError) and incidents > 1
        if not failure:
            if not began_at < self._failed_at <= now:  # a request that was already in flight does not end a pause
                self.failure, self.works, self._refusals, self.refused_at = "", True, 0, _NEVER
                self.max_incidents = min(2 * self.max_incidents, MAX_MESSAGES_PER_BATCH)
            return
        if isinstance(failure, MessageRefusal):
            self.max_incidents = incidents // 2 or self.max_incidents
            self.refused_at = now + PAUSE
            self._refusals += not was_refused
            if self._refusals < MAX_REFUSALS:
                self.failure = ""
                return
        asked = min(failure.seconds, MAX_PAUSE.total_seconds()) if isinstance(failure, RateLimit) else 0
        self.failure, self.works, self._failed_at = str(failure), False, now
        self.updates_at = now + max(PAUSE, timedelta(seconds=asked))
        self.pages_at = max(now + PAUSE, min(self.updates_at, began_at + MAX_URGENT_PAUSE))

    def postpone(self, all_clears: set[int], now: datetime) -> None:
        """Leave the all-clears with these numbers out of the due messages for the length of a pause."""
        self._postponed_at |= dict.fromkeys(all_clears, now)

    def select_held_messages(self, waiting: Waiting, now: datetime) -> dict[int, Notification]:
        """Return the paused messages that must be recorded as failed, so that escalations do not wait for them."""
        paused, expired_at = self._paused(now), now - GIVEN_UP_AFTER
        return {
            number: each
            for number, (each, delivery) in waiting.items()
            if each.urgent in paused and (not delivery.attempts or each.created_at <= expired_at)
        }

    def due(self, waiting: Waiting, now: datetime, *, combines: bool) -> set[int]:
        """Return the messages that may be sent now. At most one of them has been refused before.

        Args:
            combines: Whether the channel takes several messages in one request.
        """
        paused = self._paused(now)
        self._postponed_at = {number: at for number, at in self._postponed_at.items() if at <= now < at + PAUSE}
        ready = {
            number: delivery
            for number, (message, delivery) in waiting.items()
            if message.urgent not in paused and not (message.ending and number in self._postponed_at)
        }
        if self._tries_one and ready:
            return {self._next_alone({number: waiting[number][0] for number in ready})}
        due = {n for n, each in ready.items() if not each.refused and (self.works or is_due(each, now))}
        if combines and any(waiting[number][0].urgent for number in due):
            due.update(number for number, each in ready.items() if not each.refused and waiting[number][0].urgent)
        refused = [number for number, each in ready.items() if each.refused and is_due(each, now)]
        if refused and not now < self.refused_at <= now + PAUSE:
            due.add(min(refused, key=lambda number: ready[number].next_at))
        return due

    def _next_alone(self, ready: dict[int, Notification]) -> int:
        """Return the newest page, or else the newest update, of the incidents whose turn it is to be tried alone."""
        if self._tried_alone >= {each.incident_id for each in ready.values()}:
            self._tried_alone.clear()
        untried = (number for number, each in ready.items() if each.incident_id not in self._tried_alone)
        number = max(untried, key=lambda number: (ready[number].urgent, number))
        self._tried_alone.add(ready[number].incident_id)
        return number

    def _paused(self, now: datetime) -> set[bool]:
        """Return the values of `Notification.urgent` for which the channel is paused."""
        ends = {True: self.pages_at, False: self.updates_at} if self.failure else {}
        return {urgent for urgent, end in ends.items() if self._failed_at <= now < end}
