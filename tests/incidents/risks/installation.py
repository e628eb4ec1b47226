"""A scanner, a source of disks and a clock that a test controls."""

from datetime import UTC, datetime, timedelta
from types import SimpleNamespace
from unittest.mock import AsyncMock

import numpy as np

from incident_commander.core.diagnosis.risk import Capacities, Capacity
from incident_commander.core.ports import SourceUnavailable
from incident_commander.core.store import Database
from incident_commander.core.telemetry import Gap, MetricSeries
from incident_commander.incidents.risks.scan import RiskScanner
from incident_commander.incidents.risks.service import RiskService
from incident_commander.telemetry.recorded_changes import RecordedChanges

START = datetime(2026, 3, 2, 3, tzinfo=UTC)  # a Monday
INTERVAL = timedelta(minutes=15)


def filling(hours):
    """A disk that is full 20 hours after the start."""
    return np.clip(80 + hours, 30, 100)


def freed_at(hour):
    return lambda hours: np.where(hours < hour, filling(hours), 30)


class Disks:
    """A source with one disk in each page. `used` maps a service to its disk's usage by the hours since the start."""

    scan_name = "Disks"

    def __init__(self):
        self.used, self.defects, self.cost, self.is_down, self.cursors = {"orders": filling}, (), None, False, []

    async def scan_cost(self, most_queries):
        return self.cost

    async def capacities(self, window, most_queries, cursor=""):
        if self.is_down:
            raise SourceUnavailable(Gap(signal="metrics", reason="it does not answer", remedy="start it"))
        self.cursors.append(cursor)
        names, page = list(self.used), int(cursor or 0)
        found = await self.capacities_of(names[page : page + 1], window)
        return Capacities(found, () if page else self.defects, str(page + 1) if page + 1 < len(names) else "")

    async def capacities_of(self, locators, window):
        times = np.arange(window.end.timestamp() - 96 * 3600, window.end.timestamp() + 1, 1800)
        hours = (times - START.timestamp()) / 3600
        series = (
            MetricSeries(name, "disk_used", "percent", times, self.used[name](hours).astype(float))
            for name in locators
            if name in self.used
        )
        return tuple(Capacity(each, "disk", 100, source=self.scan_name, locator=each.service) for each in series)


class InProcess:
    async def run(self, function, *arguments):
        return SimpleNamespace(value=function(*arguments))


class Installation:
    def __init__(self, home):
        self.now, self.disks, self.after_scan = START, Disks(), AsyncMock()
        self.database = Database(home.url, home.key, lambda: self.now)
        self.service = RiskService(self.database, lambda: (self.disks,), INTERVAL)

    def scanner(self, interval=INTERVAL, is_busy=lambda: False):
        """Return a scanner that knows only what is in the database, as after a restart."""
        changes = RecordedChanges(self.database)
        return RiskScanner(
            self.database, lambda: (self.disks,), changes, InProcess(), interval, is_busy, self.after_scan
        )

    async def scan(self, *hours):
        """Scan at each of these hours after the start, and return the listed risks."""
        for hour in hours:
            self.now = START + timedelta(hours=hour)
            await self.scanner().scan()
        return (await self.service.list_risks())[0]

    async def score(self):
        self.now += timedelta(seconds=1)
        return (await self.service.list_risks())[1].model_dump(exclude_defaults=True)

    async def events(self, kind):
        async with self.database.read() as unit:
            return [each.payload for each in await unit.ledger.of_kinds((kind,))]
