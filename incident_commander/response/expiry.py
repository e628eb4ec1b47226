"""Lets the alerts expire that nobody will resolve, but never while a page about their incident is unacknowledged."""

import asyncio
from collections.abc import Sequence
from datetime import datetime, timedelta

from ..domain.base import IncidentId
from ..ingest import Intake
from ..ingest.expiry import expire_alerts
from ..notify.routing import Routing
from ..store import Database, StoredAlert, Unit
from .notifying.histories import read_history
from .notifying.paging import page
from .people.silences import moment

LOOK_SECONDS = 2.0

AFTER_ACKNOWLEDGEMENT = timedelta(minutes=15)
"""How long an alert stays after an acknowledgement, so that the incident does not close while somebody opens it."""

LOOK_AGAIN_AFTER = timedelta(minutes=1)
"""When an incident is checked again that has a page which is still to be sent, or which another team has to answer."""

INCIDENTS_PER_TRANSACTION = 20
ALERTS_PER_TRANSACTION = 200
"""Both are small, so that new alerts and pages do not wait while thousands of alerts expire."""


class Expiry:
    """Expires alerts in the worker that leads. All it needs is in the database, so a restart changes nothing."""

    def __init__(self, database: Database, intake: Intake, routing: Routing) -> None:
        self._database = database
        self._intake = intake
        self._routing = routing
        self._held: dict[IncidentId, tuple[str, datetime]] = {}
        """Until when incidents need no check, as long as the same person has them."""

    async def look(self) -> None:
        """Expire the alerts that are due."""
        now = self._database.now()
        async with self._database.read() as unit:
            holders = await unit.paging.with_expired_alerts(now)
        self._held = {
            key: (holder, until)
            for key, (holder, until) in self._held.items()
            if holders.get(key) == holder and now < until <= now + AFTER_ACKNOWLEDGEMENT
        }
        waiting = [key for key in holders if key not in self._held]
        while waiting:
            batch, waiting = waiting[:INCIDENTS_PER_TRANSACTION], waiting[INCIDENTS_PER_TRANSACTION:]
            live = await self._intake.live_context()
            # The pages are judged in the transaction that ends the alerts, so that no new page can come in between.
            async with self._database.write() as unit:
                due: list[StoredAlert] = []
                for key in batch:
                    alerts = await unit.alerts.expired_of(key, now, ALERTS_PER_TRANSACTION - len(due))
                    if alerts and (until := await self._held_until(unit, key, alerts, live.now)):
                        self._held[key] = holders[key], until
                        continue
                    due += alerts
                    if len(due) == ALERTS_PER_TRANSACTION:
                        waiting = [*batch[batch.index(key) :], *waiting]
                        break
                await expire_alerts(unit, live, due, self._intake.expiry)
            await asyncio.sleep(0)

    async def _held_until(
        self, unit: Unit, incident_id: IncidentId, alerts: Sequence[StoredAlert], now: datetime
    ) -> datetime | None:
        """Until when an incident's alerts stay at least; None if they may expire now."""
        incident, known = await unit.incidents.get(incident_id), await unit.outbox.known(incident_id)
        if incident.ended_at is not None:
            return None
        history = await read_history(unit, incident_id, await unit.paging.newest_sequence())
        paging = page(incident, history, known, self._routing, (await moment(unit, now)).silences, now)
        if paging.is_unanswered or (known is not None and known.channels and not incident.taken_by):
            return now + LOOK_AGAIN_AFTER
        if history.acknowledgement is None:
            return None
        shortest = min((each.alert.expires_at or now) - each.alert.received_at for each in alerts)
        until = history.acknowledgement.at + min(shortest, AFTER_ACKNOWLEDGEMENT)
        return until if until > now else None
