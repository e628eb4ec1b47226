"""Starts a fix as soon as a person has ordered it, or has approved it as a model's proposal, on any worker."""

import asyncio
import logging
from collections.abc import Awaitable, Callable
from dataclasses import dataclass

from incident_commander.core.base import IncidentId
from incident_commander.core.store import Database
from incident_commander.core.utilities.activity import wait_for_event

from ..follow_up import LOOKS_APART_SECONDS, open_round_for_order

RETRY_SECONDS = 0.5
"""How often an order is handled again while it waits, because a stage may have begun just as it was given."""

_log = logging.getLogger(__name__)


@dataclass(frozen=True, slots=True)
class OrderWatch:
    """Finds the waiting orders in the ledger, so a restart loses none. They bypass the queue of investigations.

    Attributes:
        hurry: Takes an investigation, given by its first round, straight to the incident's order.
    """

    database: Database
    hurry: Callable[[IncidentId, int], Awaitable[None]]

    async def run(self) -> None:
        """Start the orders that are waiting or are given later, until cancelled."""
        changed: set[IncidentId] = set()
        has_changed = asyncio.Event()

        def note_change(touched: frozenset[IncidentId]) -> None:
            changed.update(touched)
            has_changed.set()

        unsubscribe = self.database.subscribe(note_change)
        try:
            async with self.database.read() as unit:
                changed.update(await unit.backlog.list_unfinished())
            while True:
                has_changed.clear()
                candidates = changed.copy()
                changed.clear()
                waiting = await self._start_orders(candidates)
                changed.update(waiting)
                await asyncio.sleep(LOOKS_APART_SECONDS)
                await wait_for_event(has_changed, RETRY_SECONDS if waiting else None)
        finally:
            unsubscribe()

    async def _start_orders(self, candidates: set[IncidentId]) -> list[IncidentId]:
        """Start the orders of some incidents, and return the incidents that must be looked at again."""
        async with self.database.read() as unit:
            ordered = await unit.backlog.with_unaccepted_order(candidates)
        return [incident_id for incident_id in ordered if await self._start_order(incident_id)]

    async def _start_order(self, incident_id: IncidentId) -> bool:
        try:
            if (round := await open_round_for_order(self.database, incident_id)) is None:
                return False
            await self.hurry(incident_id, round)
        except Exception:  # noqa: BLE001 - one incident must not hold up the others
            _log.exception("incident=<%s> | the order could not be started, trying again", incident_id)
        return True
