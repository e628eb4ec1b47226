"""Expires alerts that the sender will never resolve. An unacknowledged page for the incident postpones expiry."""

import asyncio
from collections.abc import Sequence
from datetime import datetime, timedelta

from incident_commander.alerts import Intake
from incident_commander.alerts.expiry import expire_alerts
from incident_commander.core.base import IncidentId
from incident_commander.core.store import Database, StoredAlert, Unit
from incident_commander.core.store.repositories.trial_mode import load_active_trial_mode
from incident_commander.oncall.decisions.due_pages import compute_paging_plan
from incident_commander.oncall.decisions.histories import Histories
from incident_commander.oncall.routes.routing import Routing

LOOK_SECONDS = 2.0

AFTER_ACKNOWLEDGEMENT = timedelta(minutes=15)
"""How long expiry is delayed after an acknowledgement, so that the responder has time to view the incident."""

LOOK_AGAIN_AFTER = timedelta(minutes=1)
"""The delay before rechecking an incident whose page is still unsent, or is waiting for another team's answer."""

INCIDENTS_PER_TRANSACTION = 20
ALERTS_PER_TRANSACTION = 200
"""The maximum numbers of incidents and alerts to process in one transaction.

They are small, so that new alerts and pages are not delayed while thousands of alerts expire.
"""


class Expiry:
    """Expires alerts.

    It runs on the leader and reads all its state from the database, so a restart does not affect it.
    """

    def __init__(self, database: Database, intake: Intake, routing: Routing) -> None:
        self._database = database
        self._intake = intake
        self._routing = routing
        self._held: dict[IncidentId, tuple[str, datetime]] = {}
        """The incidents whose expiry is postponed, each with its assignee and the time of its next check.

        An incident is checked earlier if its assignee changes.
        """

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
        waiting, histories = [key for key in holders if key not in self._held], Histories(self._routing)
        for start in range(0, len(waiting), INCIDENTS_PER_TRANSACTION):
            batch = waiting[start : start + INCIDENTS_PER_TRANSACTION]
            # A long history is read before the write lock is taken.
            async with self._database.read() as unit:
                await _catch_up(unit, histories, now)
                for key in batch:
                    await histories.of(unit, key)
            left = {key: holders[key] for key in batch}
            while left:
                await self._expire_some(left, histories, now)
                await asyncio.sleep(0)
            for key in batch:
                histories.forget(key)

    async def _expire_some(self, left: dict[IncidentId, str], histories: Histories, now: datetime) -> None:
        """Expire alerts in one transaction, and remove the completed incidents from `left`.

        Pages are checked in the same transaction, so that no new page can be queued between the check and the expiry.
        """
        live = await self._intake.live_context()
        async with self._database.write() as unit:
            await _catch_up(unit, histories, now)
            due: list[StoredAlert] = []
            for key, holder in list(left.items()):
                alerts = await unit.alerts.expired_of(key, now, ALERTS_PER_TRANSACTION - len(due))
                if alerts and (until := await self._held_until(unit, key, alerts, histories, live.now)):
                    self._held[key] = holder, until
                else:
                    due += alerts
                if len(due) == ALERTS_PER_TRANSACTION:
                    break
                del left[key]
            await expire_alerts(unit, live, due, self._intake.expiry)

    async def _held_until(
        self, unit: Unit, incident_id: IncidentId, alerts: Sequence[StoredAlert], histories: Histories, now: datetime
    ) -> datetime | None:
        """Return the earliest time at which an incident's alerts may expire, or None if they may expire immediately."""
        incident, known = await unit.incidents.get(incident_id), await unit.outbox.known(incident_id)
        if incident.ended_at is not None:
            return None
        history = await histories.of(unit, incident_id)
        silences, in_trial_mode = histories.silences(now), await load_active_trial_mode(unit, now) is not None
        paging = compute_paging_plan(
            incident, history, known, self._routing, silences, now, in_trial_mode=in_trial_mode
        )
        if paging.is_unanswered or (known is not None and known.channels and not incident.taken_by):
            return now + LOOK_AGAIN_AFTER
        if not (acknowledgements := history.responsibility.acknowledgements):
            return None
        shortest = min((each.alert.expires_at or now) - each.alert.received_at for each in alerts)
        until = acknowledgements[-1].at + min(shortest, AFTER_ACKNOWLEDGEMENT)
        return until if until > now else None


async def _catch_up(unit: Unit, histories: Histories, now: datetime) -> None:
    await histories.follow(unit, now)
    while histories.is_behind:
        await histories.follow(unit, now)
