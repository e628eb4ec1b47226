"""Collects the findings about the databases of an account and region, as log lines."""

import asyncio
from collections.abc import Awaitable, Callable
from datetime import datetime
from functools import partial

from incident_commander.core.aws.sdk import AwsError, Pascal
from incident_commander.core.telemetry import DATABASE_FINDING, Gap, Incomplete, LogRecord, Window, convert_epoch_to_utc

from ..minutes import WindowReader
from ..names import AwsServiceNames
from ..place import AccountRegion
from .load import load_findings
from .storage import forecast_rds_storage

MAX_INSTANCES = 50
"""The maximum number of instances whose load and storage are read."""
MAX_EVENTS = 500
_TROUBLE = frozenset({"availability", "failover", "failure", "low storage", "recovery"})


class RdsFindings(WindowReader[tuple[LogRecord, ...]]):
    """Provides the RDS findings of one account and region as logs. It makes no calls if there are no databases."""

    async def logs(self, window: Window) -> tuple[LogRecord, ...]:
        """Return the findings in a window. If some cannot be read, the result is incomplete and lists the gaps."""
        return await self._read_window(window)

    def close(self) -> None:
        """Cancel running reads, as closing the place also does. Released programs call this."""
        self._cache.close()

    async def _read(self, start: int, end: int) -> tuple[LogRecord, ...]:
        place, inventory = self._place, await self._inventory.inventory()
        # DescribeDBInstances also lists DocumentDB and Neptune, which have other metrics.
        every = [each for each in inventory.databases if each.engine not in ("docdb", "neptune")]
        if not every or end <= start:
            return ()
        window, names = Window(start=convert_epoch_to_utc(start), end=convert_epoch_to_utc(end)), inventory.names
        instances = sorted(every, key=lambda each: each.id not in names.given)[:MAX_INSTANCES]
        gaps: dict[str, Gap] = {}
        if len(every) > MAX_INSTANCES:
            reason = f"{place.name}: load and storage are read for only {MAX_INSTANCES} of {len(every)} RDS instances"
            gaps[reason] = Gap(signal="logs", reason=reason, remedy="list the important instances under [names]")

        async def part(read: Callable[[], Awaitable[tuple[LogRecord, ...]]], what: str) -> tuple[LogRecord, ...]:
            try:
                found = await read()
            except AwsError as error:
                gaps.setdefault(error.call + error.code, place.gap("logs", error, what))
                return ()
            if isinstance(found, Incomplete):
                gaps.update((gap.reason, gap) for gap in found.gaps)
            return found

        parts = await asyncio.gather(
            part(partial(read_rds_events, place, names, window), "the RDS events"),
            part(partial(forecast_rds_storage, place, names, instances, window.end), "the RDS storage forecasts"),
            *(
                part(partial(load_findings, place, names.of(db.id), db, window), f"the load on {db.id}")
                for db in instances
            ),
        )
        records = sorted((record for each in parts for record in each), key=lambda record: record.at)
        return Incomplete(records, gaps.values()) if gaps else tuple(records)


async def read_rds_events(place: AccountRegion, names: AwsServiceNames, window: Window) -> tuple[LogRecord, ...]:
    """Return the RDS events in a window, such as failovers, restarts and changed parameters. Raises AwsError."""
    asked = {"StartTime": window.start, "EndTime": window.end, "PaginationConfig": {"MaxItems": MAX_EVENTS}}
    found, source = await place.read_all(_Events, "rds", "DescribeEvents", asked), await place.source("rds")
    records = tuple(
        LogRecord(
            at=each.date,
            service=names.of(each.source_identifier),
            level="WARN" if _TROUBLE.intersection(each.event_categories) else "INFO",
            message=f"RDS event of {each.source_identifier}: {each.message}",
            attributes=((DATABASE_FINDING, "event"),),
            source=source,
        ).masked()
        for each in found.events
        if each.source_type in ("db-instance", "db-cluster")
    )
    if not found.next_token:
        return records
    reason = f"{place.name}: only the first {MAX_EVENTS} RDS events are read"
    return Incomplete(records, [Gap(signal="logs", reason=reason, remedy="see the others in the RDS console")])


class _Event(Pascal):
    date: datetime
    source_identifier: str = ""
    source_type: str = ""
    message: str = ""
    event_categories: tuple[str, ...] = ()


class _Events(Pascal):
    events: tuple[_Event, ...] = ()
    next_token: str = ""
