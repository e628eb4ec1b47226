"""Group commit: alerts of many requests share one transaction; each request is answered once its alerts are durable."""

import asyncio
import time
from collections import deque
from collections.abc import Mapping, Sequence
from dataclasses import dataclass, field

import structlog

from ..domain.alert import Alert
from ..domain.base import RunId
from ..store import Database, Unit, is_unavailable
from .events import Context
from .placement import Outcome, Placement
from .relations import Subject

ALERTS_PER_TRANSACTION = 200
"""More would delay a single alert that arrives meanwhile; fewer would cost more commits."""

GATHERING_SECONDS = 0.016
"""While several senders wait, transactions begin at least so far apart; otherwise the server would only commit."""

ALERTS_AT_A_STRETCH = 50
"""How many alerts are placed before other tasks may use the event loop."""

TRANSACTIONS_IN_A_ROW = 50
"""How many consecutive transactions share what they have read, which bounds its memory."""

STORM_ALERTS, STORM_SECONDS = 200, 5.0
"""So many alerts within this time are an alert storm."""

RUSH_ALERTS, RUSH_SECONDS = 25, 0.25
"""While so many alerts are written within this time, investigations take turns with their senders."""

_log = structlog.get_logger(__name__)


@dataclass(slots=True, eq=False)
class _Request:
    """The alerts of one request, and the outcomes of those that are durable."""

    alerts: Sequence[Alert]
    contexts: Mapping[RunId | None, Context]
    done: asyncio.Future[None]
    taken: int = 0
    outcomes: list[Outcome] = field(default_factory=list)


@dataclass(frozen=True, slots=True)
class _Part:
    """Consecutive alerts of one request that share a transaction."""

    request: _Request
    alerts: Sequence[Alert]


class GroupCommit:
    """Writes the alerts of all requests, one transaction after another; each takes what arrived during the last."""

    def __init__(self, database: Database) -> None:
        self._database = database
        self._requests: deque[_Request] = deque()
        self._writer: asyncio.Task[None] | None = None
        self._previous: Unit | None = None
        self._transactions = 0
        self._written: deque[float] = deque(maxlen=STORM_ALERTS)

    @property
    def in_storm(self) -> bool:
        """Whether alerts arrive so fast that their senders compete with other work."""
        return self._has_written(STORM_ALERTS, STORM_SECONDS)

    def _has_written(self, alerts: int, seconds: float) -> bool:
        return len(self._written) >= alerts and time.monotonic() - self._written[-alerts] < seconds

    async def take(self, alerts: Sequence[Alert], contexts: Mapping[RunId | None, Context]) -> tuple[Outcome, ...]:
        """Place alerts, each in the context of its practice run, and return their outcomes once they are durable.

        An alert that cannot be stored has the outcome `failed`; the others are not affected.

        Raises:
            Exception: The database cannot be written to; some alerts of a large request may be durable.
        """
        if not alerts:
            return ()
        request = _Request(alerts, contexts, asyncio.get_running_loop().create_future())
        self._requests.append(request)
        if self._writer is None:
            self._writer = asyncio.create_task(self._write_all(), name="group commit")
        await request.done
        return tuple(request.outcomes)

    async def _write_all(self) -> None:
        try:
            while self._requests:
                parts = self._next()
                begun = time.monotonic()
                await self._write(parts)
                self._written.extend(begun for part in parts for _ in part.alerts)
                if self._has_written(RUSH_ALERTS, RUSH_SECONDS):
                    self._database.right_of_way.claim()
                took = time.monotonic() - begun
                waiting = sum(len(request.alerts) - request.taken for request in self._requests)
                if (len(parts) > 1 or waiting) and waiting < ALERTS_PER_TRANSACTION:
                    await asyncio.sleep(max(0.0, GATHERING_SECONDS - took))
        finally:
            self._writer = self._previous = None
            for request in self._requests:  # none, unless this task was cancelled
                request.done.cancel()
            self._requests.clear()

    def _next(self) -> list[_Part]:
        """The parts for the next transaction, oldest request first; the rest of a large request queues again."""
        parts, room = [], ALERTS_PER_TRANSACTION
        for _ in range(len(self._requests)):
            request = self._requests.popleft()
            if request.done.done():  # its sender disconnected, or a part of it failed
                continue
            alerts = request.alerts[request.taken : request.taken + room]
            request.taken += len(alerts)
            parts.append(_Part(request, alerts))
            room -= len(alerts)
            if request.taken < len(request.alerts):
                self._requests.append(request)
            if room == 0:
                break
        return parts

    async def _write(self, parts: Sequence[_Part]) -> None:
        """Write parts in one transaction; if an alert makes it fail, retry with halves until that alert is alone."""
        if not parts:
            return
        try:
            outcomes = await self._place(parts)
        except Exception as error:  # noqa: BLE001 - it is raised in the waiting request, or reported in an outcome
            if is_unavailable(error):
                for part in parts:
                    if not part.request.done.done():
                        part.request.done.set_exception(error)
            elif sum(len(part.alerts) for part in parts) > 1:
                for half in _halves(parts):
                    await self._write(half)
            else:
                self._settle(parts, [[_failed(parts[0].alerts[0], error)]])
        else:
            self._settle(parts, outcomes)

    async def _place(self, parts: Sequence[_Part]) -> list[list[Outcome]]:
        self._transactions += 1
        after = self._previous if self._transactions % TRANSACTIONS_IN_A_ROW else None
        async with self._database.write(after) as unit:
            self._previous = unit
            placements: dict[RunId | None, Placement] = {}
            read: list[tuple[int, Placement, Subject]] = []
            for number, part in enumerate(parts):
                for alert in part.alerts:
                    run = alert.practice_run
                    if run not in placements:
                        # By an earlier request's time, the end of a resolved alert might still be in the future.
                        contexts = (each.request.contexts[run] for each in parts if run in each.request.contexts)
                        placements[run] = Placement(unit, max(contexts, key=lambda context: context.now))
                    read.append((number, placements[run], placements[run].read(alert)))
                    await _yield_to_others(len(read))
            for placement in placements.values():
                await placement.prefetch([new for _, of, new in read if of is placement])
            outcomes: list[list[Outcome]] = [[] for _ in parts]
            for placed, (number, placement, new) in enumerate(read, 1):
                outcomes[number].append(await placement.take(new))
                await _yield_to_others(placed)
        return outcomes

    def _settle(self, parts: Sequence[_Part], outcomes: Sequence[Sequence[Outcome]]) -> None:
        for part, became in zip(parts, outcomes, strict=True):
            request = part.request
            request.outcomes += became
            if len(request.outcomes) == len(request.alerts) and not request.done.done():
                request.done.set_result(None)


async def _yield_to_others(done: int) -> None:
    """Let other tasks use the event loop after every few alerts."""
    if done % ALERTS_AT_A_STRETCH == 0:
        await asyncio.sleep(0)


def _halves(parts: Sequence[_Part]) -> tuple[Sequence[_Part], Sequence[_Part]]:
    """Split parts into two halves, by requests or, for a single request, by its alerts."""
    if len(parts) > 1:
        middle = len(parts) // 2
        return parts[:middle], parts[middle:]
    (part,) = parts
    middle = len(part.alerts) // 2
    return [_Part(part.request, part.alerts[:middle])], [_Part(part.request, part.alerts[middle:])]


def _failed(alert: Alert, error: Exception) -> Outcome:
    _log.error("alert=<%s> | it could not be stored", alert.fingerprint, exc_info=error)
    reason = f"it could not be stored ({type(error).__name__}); the server's log has the details"
    return Outcome(fingerprint=alert.fingerprint, incident_id=None, became="failed", reason=reason)
