"""Receives alerts and changes from SQS queues. A message is deleted only after its content has been committed.

A message may be delivered more than once, and duplicates are recognised by their fingerprint or key. Unreadable
messages are left for the dead-letter queue.
"""

import asyncio
import contextlib
import logging
import time
from collections.abc import AsyncIterator, Callable, Collection
from dataclasses import dataclass
from datetime import UTC, datetime, timedelta
from typing import Literal

from pydantic import Field

from incident_commander.core.aws.sdk import Aws, AwsCallLimits, AwsError, Denied, Pascal

from .intake import Intake
from .parsing.bad_alert import BadAlert
from .queue_messages import SqsQueue, parse_queued

LIMITS = AwsCallLimits(connect_seconds=5.0, read_seconds=20.0, reads=3, threads=12)
"""The limits of the AWS client. The read timeout must be longer than the wait time of a receive call.
"""
WAIT_SECONDS = 5
"""How long a receive call waits for a message. A receive call can delay a shutdown by up to this long."""
VISIBILITY_SECONDS = 60
"""How long a received message is hidden from other consumers. The time is extended while the message is being
processed.
"""
EXTEND_SECONDS = 20.0
"""The interval at which the visibility timeout of a message is extended."""
WORK_SECONDS = 900.0
"""How long processing is retried before a message is returned to the queue. The time is long because a database outage
can last a while, and each return brings the message closer to the dead-letter queue.
"""
MAX_CONCURRENT_MESSAGES = 10
"""The maximum number of messages that are processed at once. Further messages stay in the queue."""
DROPPED_AFTER = 5
"""The number of delivery attempts after which an unreadable message is dropped, if there is no dead-letter queue."""

MAX_USUAL_WAIT = timedelta(seconds=5)
"""A queue that is being read delivers a message at once. The margin allows for a clock that differs from AWS's."""

UNREADABLE_SECONDS = 120.0
"""How long a queue may be unreadable before people are notified."""

ReportRefusal = Callable[[str, str | None, str, str], None]
"""A function that takes the queue, the sender, the problem and the remedy, like `LostAlerts.report`."""

_UNREADABLE_REMEDY = "check that the queue exists and may be read. If a stack created it, deploy the stack again"
_FIRST_PAUSE, _MAX_PAUSE_SECONDS = 1.0, 30.0
_AGAIN_SECONDS, _MAX_REDELIVERY_SECONDS = 10, 300
_log = logging.getLogger(__name__)


@dataclass(frozen=True, slots=True)
class QueueState:
    """The health of an SQS queue. `detail` gives the latest result, or explains the problem and how to fix it."""

    name: str
    state: Literal["ok", "degraded", "down"]
    detail: str


class _Told(Pascal):
    approximate_receive_count: int = Field(default=1, ge=1)
    sent_timestamp: int = Field(default=0, ge=0, le=253_402_300_799_000)


class SqsMessage(Pascal):
    message_id: str
    receipt_handle: str
    body: str = ""
    attributes: _Told = _Told()

    @property
    def receives(self) -> int:
        """The number of times that the message has been received, including this time."""
        return self.attributes.approximate_receive_count

    @property
    def sent_at(self) -> datetime:
        """The time at which the message was sent to the queue."""
        return datetime.fromtimestamp(self.attributes.sent_timestamp / 1000, UTC)


async def check_queue_health(queue: SqsQueue, aws: Aws) -> tuple[QueueState, bool]:
    """Return the health of a queue, and whether it has a dead-letter queue.

    Raises:
        AwsError: The queue's attributes cannot be read.
    """
    asked = {"QueueUrl": queue.url, "AttributeNames": ["ApproximateNumberOfMessages", "RedrivePolicy"]}
    found = (await aws.read(_Attributes, "sqs", "GetQueueAttributes", asked)).attributes
    waiting = f"{found.get('ApproximateNumberOfMessages', '0')} waiting"
    if "RedrivePolicy" in found:
        return QueueState(queue.title, "ok", waiting), True
    without = f"it has no dead-letter queue, so unreadable messages are dropped after {DROPPED_AFTER} receives"
    return QueueState(queue.title, "degraded", f"{waiting}; {without}: give it a redrive policy"), False


class NotStored(Exception):
    """Raised when an alert in a message could not be stored. The message stays in the queue."""


class SqsConsumer:
    """Processes the messages of one SQS queue.

    Args:
        aws: The AWS client. The caller is responsible for closing it.
        topics: The SNS topics or accounts whose messages are accepted. If empty, every message that the queue's policy
            allows is accepted.
        visibility_seconds: How long a received message is hidden from other consumers. This timeout is extended every
            `extend_seconds`.
        work_seconds: How long processing is retried before a message is returned to the queue.
        pause_seconds: The delay before a failed call is retried. It doubles each time, up to 30 seconds.
    """

    def __init__(
        self,
        queue: SqsQueue,
        intake: Intake,
        aws: Aws,
        topics: Collection[str] = (),
        *,
        visibility_seconds: int = VISIBILITY_SECONDS,
        extend_seconds: float = EXTEND_SECONDS,
        work_seconds: float = WORK_SECONDS,
        pause_seconds: float = _FIRST_PAUSE,
    ) -> None:
        self._queue = queue
        self._intake = intake
        self._aws = aws
        self._topics = topics
        self._visibility_seconds = visibility_seconds
        self._extend_seconds = extend_seconds
        self._work_seconds = work_seconds
        self._pause_seconds = pause_seconds
        self.report_refusal: ReportRefusal | None = None
        self._has_dead_letters = self._is_checked = False
        self._reading_since = datetime.now(UTC)
        self._places = asyncio.Semaphore(MAX_CONCURRENT_MESSAGES)
        self.state = QueueState(self._queue.title, "ok", "not asked yet")

    def use_client(self, aws: Aws) -> None:
        """Make the next calls with another client."""
        self._aws = aws

    async def run(self) -> None:
        """Receive and process messages until the task is cancelled. Failures are logged and retried."""
        pause, read_at = self._pause_seconds, time.monotonic()
        async with asyncio.TaskGroup() as working:
            while True:
                taken = await self._take_places()
                try:
                    if not self._is_checked:
                        self._reading_since = datetime.now(UTC)
                        self._has_dead_letters, self._is_checked = await self._look(), True
                    messages = await self._receive(taken)
                except AwsError as error:
                    self._free(taken)
                    self._note("down", str(error))
                    self._is_checked = False  # so that the state is corrected as soon as the queue answers again
                    _log.warning("queue=<%s>, error=<%s> | the queue cannot be read", self._queue.url, error)
                    if self.report_refusal is not None and time.monotonic() - read_at >= UNREADABLE_SECONDS:
                        self.report_refusal(self._queue.title, None, str(error), _UNREADABLE_REMEDY)
                    await asyncio.sleep(pause)
                    pause = min(2 * pause, _MAX_PAUSE_SECONDS)
                    continue
                pause, read_at = self._pause_seconds, time.monotonic()
                self._free(taken - len(messages))
                for message in messages:
                    working.create_task(self._work(message))

    async def _look(self) -> bool:
        """Check the queue's health, and return whether it has a dead-letter queue.

        The consumer may be able to receive messages even if it lacks the permission for this check.
        """
        try:
            state, has_dead_letters = await check_queue_health(self._queue, self._aws)
        except Denied as error:
            self._note("degraded", str(error))
            return True  # so that no message is dropped by mistake
        self._note(state.state, state.detail)
        return has_dead_letters

    async def _take_places(self) -> int:
        """Wait until at least one processing slot is free, then claim all free slots and return their number."""
        taken = 0
        while taken == 0 or not self._places.locked():
            await self._places.acquire()
            taken += 1
        return taken

    def _free(self, places: int) -> None:
        for _ in range(places):
            self._places.release()

    async def _receive(self, limit: int) -> tuple[SqsMessage, ...]:
        asked = {
            "QueueUrl": self._queue.url,
            "MaxNumberOfMessages": limit,
            "WaitTimeSeconds": WAIT_SECONDS,
            "VisibilityTimeout": self._visibility_seconds,
            "MessageSystemAttributeNames": ["ApproximateReceiveCount", "SentTimestamp"],
        }
        return (await self._aws.read(_Received, "sqs", "ReceiveMessage", asked)).messages[:limit]

    async def _work(self, message: SqsMessage) -> None:
        """Process a message while it is hidden from other consumers, then delete it or return it to the queue."""
        try:
            async with self._hidden(message):
                done = await self._taken(message)
            try:
                if done:
                    await self._call("DeleteMessage", message)
                else:
                    again_in = min(_AGAIN_SECONDS * 2 ** min(message.receives - 1, 5), _MAX_REDELIVERY_SECONDS)
                    await self._call("ChangeMessageVisibility", message, VisibilityTimeout=again_in)
            except AwsError as error:  # it is received again, and recognised
                _log.warning("queue=<%s>, error=<%s> | a message stays in the queue", self._queue.url, error)
        finally:
            self._free(1)

    async def _taken(self, message: SqsMessage) -> bool:
        """Process a message and return whether it can be deleted.

        Internal failures are retried for up to `work_seconds`.
        """
        pause, deadline = self._pause_seconds, time.monotonic() + self._work_seconds
        while True:
            try:
                parsed = parse_queued(message.body, self._queue, message.sent_at, datetime.now(UTC), self._topics)
                was_queued = self._is_backlog(message)
                alerts = [alert.updated({"was_queued": was_queued}) for alert in parsed.alerts]
                acceptance = await self._intake.accept(alerts)
                if acceptance.failed:
                    raise NotStored(acceptance.failed[0].reason)
                await self._intake.unmute_alarms(parsed.deleted_mute_rules)
                if parsed.changes:
                    await self._intake.record_changes(parsed.changes)
            except BadAlert as error:
                return self._unreadable(message, error)
            except Exception as error:  # noqa: BLE001 - it is logged, and the message is retried
                _log.exception("message=<%s> | it could not be processed", message.message_id)
                self._note("degraded", f"a message could not be processed, and is tried again: {type(error).__name__}")
                if time.monotonic() + pause >= deadline:
                    return False
            else:
                for bad in parsed.bad:
                    _log.warning("queue=<%s>, error=<%s> | a part of a message was refused", self._queue.url, bad)
                    self._report(bad)
                self._note("ok", "the last message was processed")
                return True
            await asyncio.sleep(pause)
            pause = min(2 * pause, _MAX_PAUSE_SECONDS)

    def _is_backlog(self, message: SqsMessage) -> bool:
        """Return whether a message has waited in the queue, so that later news of its alerts may be waiting too."""
        return message.sent_at < max(self._reading_since, datetime.now(UTC) - MAX_USUAL_WAIT)

    def _unreadable(self, message: SqsMessage, error: BadAlert) -> bool:
        """Return whether to drop an unreadable message.

        It is dropped after `DROPPED_AFTER` attempts if there is no dead-letter queue.
        """
        dropped = not self._has_dead_letters and message.receives >= DROPPED_AFTER
        what = "dropped" if dropped else "left for the dead-letter queue" if self._has_dead_letters else "tried again"
        _log.warning("queue=<%s>, error=<%s> | a message cannot be read and is %s", self._queue.url, error, what)
        self._note("degraded", f"a message cannot be read and is {what}: {error}")
        if message.receives == 1:
            self._report(error)
        return dropped

    def _report(self, bad: BadAlert) -> None:
        # A topic that is not allowed is like a wrong secret.
        if self.report_refusal is not None and bad.field != "TopicArn":
            self.report_refusal(self._queue.title, "the queue", f"{bad.field}: {bad.problem}", bad.remedy)

    @contextlib.asynccontextmanager
    async def _hidden(self, message: SqsMessage) -> AsyncIterator[None]:
        """Hide a message from other consumers until the `with` block exits."""

        async def extend() -> None:
            while True:
                await asyncio.sleep(self._extend_seconds)
                with contextlib.suppress(AwsError):  # another consumer may receive it too, and it is recognised
                    await self._call("ChangeMessageVisibility", message, VisibilityTimeout=self._visibility_seconds)

        extending = asyncio.create_task(extend())
        try:
            yield
        finally:
            extending.cancel()
            await asyncio.gather(extending, return_exceptions=True)

    async def _call(self, operation: str, message: SqsMessage, **more: object) -> None:
        asked = {"QueueUrl": self._queue.url, "ReceiptHandle": message.receipt_handle, **more}
        await self._aws.read(_Nothing, "sqs", operation, asked)

    def _note(self, state: Literal["ok", "degraded", "down"], detail: str) -> None:
        self.state = QueueState(self._queue.title, state, f"{detail} (at {datetime.now(UTC):%H:%M:%S})")


class _Received(Pascal):
    messages: tuple[SqsMessage, ...] = Field(default=())


class _Attributes(Pascal):
    attributes: dict[str, str] = {}


class _Nothing(Pascal):
    """An empty response."""
