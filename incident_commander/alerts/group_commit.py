"""Stores the alerts of many requests in one transaction (a group commit).

Each request is answered once its alerts are committed.
"""

import asyncio
import logging
import time
from collections import defaultdict, deque
from collections.abc import Mapping, Sequence

from incident_commander.core.alert import Alert
from incident_commander.core.base import RunId
from incident_commander.core.store import Database, Unit, is_unavailable

from .backlog import Backlog, BacklogRequest, QueuedAlert
from .grouping.events import GroupingContext
from .grouping.matching import RuleMatches
from .grouping.outcome import AlertOutcome
from .grouping.placement import AlertPlacement
from .grouping.regrouping import split_left_over
from .grouping.relations import GroupingSubject

MAX_ALERTS_PER_TRANSACTION = 200
"""The maximum batch size.

Larger batches would delay critical alerts and notifications, and smaller batches would need more commits.
"""

GATHERING_SECONDS = 0.016
"""The minimum interval between transactions while several senders are waiting. Without it, the server would spend all
its time committing.
"""

STRETCH_SECONDS = 0.01
"""How long alert processing runs before it yields to other tasks on the event loop."""

TRANSACTIONS_IN_A_ROW, MAX_IDLE_SECONDS = 100, 1.0
"""The limits on the read cache that consecutive transactions share.

To limit its size, the cache is dropped after `TRANSACTIONS_IN_A_ROW` transactions. It is also dropped after it has been
idle for `MAX_IDLE_SECONDS`.
"""

STORM_ALERTS, STORM_SECONDS = 200, 5.0
"""An alert storm is at least `STORM_ALERTS` alerts within `STORM_SECONDS`."""

RUSH_ALERTS, RUSH_SECONDS = 30, 0.5
"""A burst of `RUSH_ALERTS` alerts within `RUSH_SECONDS` is treated as a storm, because it may be the start of one.
"""

_log = logging.getLogger(__name__)


class GroupCommit:
    """Stores the alerts of all requests in consecutive transactions.

    Each transaction takes the most severe alerts that are waiting. These transactions have priority over ordinary
    database writes, so senders do not wait for investigations. They run one at a time, so a notification is delayed by
    at most one transaction.
    """

    def __init__(self, database: Database) -> None:
        self._database = database
        self._backlog = Backlog()
        self._writer: asyncio.Task[None] | None = None
        self._previous: Unit | None = None
        self._matches: dict[RunId | None, RuleMatches] = defaultdict(dict)
        self._forgetting: asyncio.TimerHandle | None = None
        self._transactions = 0
        self._written: deque[float] = deque(maxlen=STORM_ALERTS)

    @property
    def in_storm(self) -> bool:
        """Whether alerts are arriving so fast that receiving them competes with the server's other work."""
        return self._has_written(STORM_ALERTS, STORM_SECONDS) or self._has_written(RUSH_ALERTS, RUSH_SECONDS)

    def _has_written(self, alerts: int, seconds: float) -> bool:
        return len(self._written) >= alerts and time.monotonic() - self._written[-alerts] < seconds

    async def take(
        self, alerts: Sequence[Alert], contexts: Mapping[RunId | None, GroupingContext]
    ) -> tuple[AlertOutcome, ...]:
        """Store alerts and group them into incidents, and return their outcomes once they are committed.

        An alert that cannot be stored has the outcome `failed`, which does not affect the other alerts.

        Raises:
            Exception: The database is not writable. Some alerts of a large request may already be committed.
        """
        if not alerts:
            return ()
        request = BacklogRequest(alerts, contexts, asyncio.get_running_loop().create_future())
        self._backlog.add(request)
        if self._writer is None:
            self._writer = asyncio.create_task(self._write_all(), name="group commit")
        await request.done
        return tuple(request.outcomes[position] for position in range(len(alerts)))

    async def _write_all(self) -> None:
        if self._forgetting is not None:
            self._forgetting.cancel()
        batch: list[QueuedAlert] = []
        try:
            while self._backlog:
                begun, batch = time.monotonic(), []
                await self._write(batch)
                self._written.extend([time.monotonic()] * len(batch))
                has_several_senders = self._backlog or len({delivery.request for delivery in batch}) > 1
                if has_several_senders and len(self._backlog) < MAX_ALERTS_PER_TRANSACTION:
                    await asyncio.sleep(begun + GATHERING_SECONDS - time.monotonic())
        except BaseException:
            for delivery in (*batch, *self._backlog.take(len(self._backlog))):
                delivery.request.done.cancel()
            raise
        finally:
            self._writer = None
            self._forgetting = asyncio.get_running_loop().call_later(MAX_IDLE_SECONDS, self._forget)

    def _forget(self) -> None:
        self._previous = None
        self._matches.clear()

    async def _write(self, batch: list[QueuedAlert]) -> None:
        """Write a batch in one transaction.

        If an alert makes the transaction fail, bisect the batch to isolate that alert.

        An empty batch is filled from the backlog once the transaction has begun, so it includes the latest arrivals.
        """
        self._transactions += 1
        after = self._previous if self._transactions % TRANSACTIONS_IN_A_ROW else None
        try:
            async with self._database.write(after, urgent=True) as unit:
                if unit is not self._previous:
                    self._matches.clear()
                self._previous = unit
                self._fill(batch)
                outcomes = await _place(unit, batch, self._matches)
                if await _split_left_over(unit, batch, outcomes):
                    self._previous = None  # what it has read about the grouping is out of date
        except Exception as error:  # noqa: BLE001 - it is raised in the waiting request, or reported in an outcome
            self._fill(batch)
            await self._recover(batch, error)
        else:
            for delivery, outcome in zip(batch, outcomes, strict=True):
                delivery.settle(outcome)

    def _fill(self, batch: list[QueuedAlert]) -> None:
        if not batch:
            batch += self._backlog.take(MAX_ALERTS_PER_TRANSACTION)

    async def _recover(self, batch: list[QueuedAlert], error: Exception) -> None:
        if is_unavailable(error):
            for delivery in batch:
                if not delivery.request.done.done():
                    delivery.request.done.set_exception(error)
        elif len(batch) > 1:
            await self._write(batch[: len(batch) // 2])
            await self._write(batch[len(batch) // 2 :])
        elif batch:
            batch[0].settle(_build_failed_outcome(batch[0].alert, error))


async def _place(
    unit: Unit, batch: Sequence[QueuedAlert], matches: Mapping[RunId | None, RuleMatches]
) -> list[AlertOutcome]:
    stretch = _Stretch()
    placements: dict[RunId | None, AlertPlacement] = {}
    read: list[tuple[AlertPlacement, GroupingSubject]] = []
    for delivery in batch:
        run = delivery.alert.practice_run
        if run not in placements:
            # By an earlier request's time, the end of a resolved alert might still be in the future.
            contexts = (each.request.contexts[run] for each in batch if run in each.request.contexts)
            placements[run] = AlertPlacement(unit, max(contexts, key=lambda context: context.now), matches[run])
        read.append((placements[run], placements[run].read(delivery.alert)))
        await stretch.pause_if_long()
    for placement in placements.values():
        await placement.prefetch([new for of, new in read if of is placement])
    outcomes = []
    for placement, new in read:
        outcomes.append(await placement.take(new))
        await stretch.pause_if_long()
    return outcomes


async def _split_left_over(unit: Unit, batch: Sequence[QueuedAlert], outcomes: Sequence[AlertOutcome]) -> bool:
    """Move old alerts out of a manually merged incident into a separate one, if no other alerts are still firing.

    This runs in the transaction that resolves the other alerts, so that nobody is notified of the intermediate state.
    """
    resolved = {each.incident_id for each in outcomes if each.became == "resolved" and each.incident_id}
    live = [each.request.contexts[None] for each in batch if None in each.request.contexts] if resolved else []
    return bool(live) and await split_left_over(unit, max(live, key=lambda context: context.now), resolved)


class _Stretch:
    """Periodically yields the event loop to other tasks during long-running work."""

    def __init__(self) -> None:
        self._began = time.monotonic()

    async def pause_if_long(self) -> None:
        if time.monotonic() - self._began > STRETCH_SECONDS:
            await asyncio.sleep(0)
            self._began = time.monotonic()


def _build_failed_outcome(alert: Alert, error: Exception) -> AlertOutcome:
    _log.error("alert=<%s> | it could not be stored", alert.fingerprint, exc_info=error)
    reason = f"it could not be stored ({type(error).__name__}); the server's log has the details"
    return AlertOutcome(fingerprint=alert.fingerprint, incident_id=None, became="failed", reason=reason)
