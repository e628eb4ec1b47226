"""Reads held alarms from their accounts, because CloudWatch sends no event when a suppression ends."""

import asyncio
import logging
from collections.abc import Sequence
from datetime import datetime, timedelta

from incident_commander.core.alarm import AlarmIdentity, AlarmReading
from incident_commander.core.ports import AlarmStatePort, Environments, SourceUnavailable
from incident_commander.core.store import Database

from ..intake import Intake
from .holds import AlarmHold, AlarmHolds, list_alarm_holds
from .identity import ALARM_STATUSES, build_alarm_ending

LOOK_SECONDS = 2.0

READ_INTERVAL = timedelta(minutes=1)
"""How often a held alarm is read. CloudWatch evaluates most alarms once a minute."""

READ_BEFORE_END = timedelta(seconds=10)
"""How long before the end of its hold an alarm is read for the last time."""

_log = logging.getLogger(__name__)


class HeldAlarmWatch:
    """Renews or ends holds according to the state of their alarms. A hold ends by itself if this never runs."""

    def __init__(self, database: Database, intake: Intake, environments: Environments) -> None:
        self._database, self._intake, self._environments = database, intake, environments
        self._read_at: dict[str, datetime] = {}

    async def look(self) -> None:
        """Read the held alarms that are due."""
        now = self._database.now()
        async with self._database.read() as unit:
            holds = await list_alarm_holds(unit, now)
        self._read_at = {hold.id: self._read_at.get(hold.id, hold.starts_at) for hold in holds}
        if not (due := [hold for hold in holds if self._is_due(hold, now)]):
            return
        self._read_at |= {hold.id: now for hold in due}
        live = await self._environments.environment(None)
        accounts = [source for source in live.rules if isinstance(source, AlarmStatePort)]
        readings = await asyncio.gather(*(_read_alarm(accounts, hold.alarm) for hold in due))
        for hold, reading in zip(due, readings, strict=True):
            if reading is not None:
                await self._apply(hold, reading)

    def _is_due(self, hold: AlarmHold, now: datetime) -> bool:
        read_at = self._read_at[hold.id]
        return read_at < min(read_at + READ_INTERVAL, hold.ends_at - READ_BEFORE_END) <= now

    async def _apply(self, hold: AlarmHold, reading: AlarmReading) -> None:
        now, status = self._database.now(), ALARM_STATUSES.get(reading.state)
        if status == "firing":
            async with self._database.write() as unit:
                holds = AlarmHolds(unit, now)
                if await holds.find(hold.id) == hold:  # Otherwise, an event or a person has changed it meanwhile.
                    await holds.save(hold.follow_reading(reading.phase, now))
        elif status is not None:
            await self._intake.accept([build_alarm_ending(hold.alarm, status, reading.since, "cloudwatch", now)])


async def _read_alarm(accounts: Sequence[AlarmStatePort], alarm: AlarmIdentity) -> AlarmReading | None:
    for account in accounts:
        try:
            if reading := await account.read_alarm(alarm):
                return reading
        except SourceUnavailable as error:
            _log.warning("error=<%s> | a held alarm cannot be read, so it pages at the stated time", error.gap.reason)
    return None
