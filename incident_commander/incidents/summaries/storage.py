"""Stores, loads and expires the summary of an incident's telemetry.

The results of live queries are stored separately, so that a new summary does not replace them. All values are archived
with the incident, because their names contain its ID.
"""

import asyncio
from datetime import datetime, timedelta
from functools import lru_cache

from incident_commander.core.base import IncidentId
from incident_commander.core.diagnosis.telemetry_summary import Item, TelemetrySummary
from incident_commander.core.privacy.concealment import conceal_summary
from incident_commander.core.privacy.log_access import get_current_log_access
from incident_commander.core.store import Database, Unit
from incident_commander.core.store.keys import KeyFamily, PresenceMarker, ValueKey
from incident_commander.core.telemetry import MetricTrace

MAX_QUERIED_ITEMS = 60
"""The number of results of live queries that an incident keeps. The oldest are dropped first."""
_CACHED_SUMMARIES = 16
_MUCH_EARLIER = timedelta(minutes=45)
"""More than the difference between the window of an incident and that of its detailed metrics."""
_NAMES_AT_ONCE = 200
_EXPIRY_REST_SECONDS = 0.02
"""The pause between two deletions, in which other processes can take the write lock."""

_COLLECTED = KeyFamily("summary/{}/compressed", TelemetrySummary, is_masked=True, is_compressed=True)
_PLAIN = KeyFamily("summary/{}", TelemetrySummary, is_masked=True)
"""The summary as version 0.5 stores it. Storing a compressed one deletes it, so it is the newer one if both exist."""
_QUERIED = KeyFamily("summary/{}/queried", TelemetrySummary, is_masked=True)
_EXPIRED = KeyFamily("expired/{}/summary", PresenceMarker)


async def load_summary(unit: Unit, incident_id: IncidentId) -> TelemetrySummary | None:
    """Return an incident's summary with the results of live queries, or None if neither is stored.

    It has only the log lines that the current reader may see. Redrawing a page parses nothing.
    """
    whole = _combine_summaries(
        await _read_collected(unit, incident_id), await unit.values.document(_QUERIED.of(incident_id))
    )
    if whole is None or get_current_log_access() is None:
        return whole
    return conceal_summary(whole) if (await unit.incidents.get(incident_id)).traits.own_monitoring else whole


async def load_collected(unit: Unit, incident_id: IncidentId) -> TelemetrySummary | None:
    """Return an incident's summary without the results of live queries, or None if none is stored."""
    return _combine_summaries(await _read_collected(unit, incident_id), None)


async def store_summary(database: Database, incident_id: IncidentId, summary: TelemetrySummary) -> None:
    """Replace an incident's summary, and redraw its page. Raises UnknownIncident."""
    document = await asyncio.to_thread(_COLLECTED.dump, summary)
    async with database.write() as unit:
        await _put(unit, incident_id, _COLLECTED.of(incident_id), document)
        await unit.values.delete(_PLAIN.of(incident_id))
        await unit.values.delete(_EXPIRED.of(incident_id))


async def store_query_result(database: Database, incident_id: IncidentId, found: TelemetrySummary) -> None:
    """Add the result of a live query to an incident's summary, and redraw its page. Raises UnknownIncident."""
    async with database.write() as unit:
        stored = await unit.values.get(_QUERIED.of(incident_id))
        earlier = stored.items if stored else ()
        new = {each.id for each in found.items}
        items = (*found.items, *(each for each in earlier if each.id not in new))[:MAX_QUERIED_ITEMS]
        await _put(unit, incident_id, _QUERIED.of(incident_id), _QUERIED.dump(found.updated({"items": items})))


async def has_expired_summary(unit: Unit, incident_id: IncidentId) -> bool:
    """Return whether an incident had a summary that has expired."""
    return await unit.values.has(_EXPIRED.of(incident_id))


async def expire_summaries(database: Database, before: datetime) -> None:
    """Delete the summaries and query results of the incidents that ended before a time, one incident at a time.

    This looks only at the incidents that still have a summary.
    """
    after = _PLAIN.prefix
    while True:
        async with database.read() as unit:
            names = await unit.values.page_of_names(_PLAIN.prefix, after, _NAMES_AT_ONCE)
            due = await unit.archive.select_ended({name.split("/")[1] for name in names}, before)
        if not names:
            return
        for incident_id in due:
            await _expire(database, incident_id, before)
            await asyncio.sleep(_EXPIRY_REST_SECONDS)
        await asyncio.sleep(0)  # Reading from SQLite does not give other tasks a turn.
        after = names[-1]


async def _expire(database: Database, incident_id: IncidentId, before: datetime) -> None:
    async with database.write() as unit:
        if not await unit.archive.select_ended([incident_id], before):  # It was reopened or archived in the meantime.
            return
        for family in (_COLLECTED, _PLAIN, _QUERIED):
            await unit.values.delete(family.of(incident_id))
        await unit.values.put(_EXPIRED.of(incident_id), PresenceMarker())


async def _read_collected(unit: Unit, incident_id: IncidentId) -> str | None:
    return await unit.values.document(_PLAIN.of(incident_id)) or await unit.values.document(_COLLECTED.of(incident_id))


async def _put(unit: Unit, incident_id: IncidentId, key: ValueKey[TelemetrySummary], document: str) -> None:
    await unit.incidents.update(await unit.incidents.get(incident_id))  # redraws its page
    await unit.values.put_document(key, document)


@lru_cache(maxsize=_CACHED_SUMMARIES)
def _combine_summaries(collected: str | None, queried: str | None) -> TelemetrySummary | None:
    summary = _COLLECTED.parse(collected) if collected else None
    if not queried:
        return summary
    found = _QUERIED.parse(queried)
    summary = summary or found
    results = {each.id: each for each in found.items}
    known = {each.id for each in summary.items}
    items = (
        *(_with_result(each, results.get(each.id)) for each in summary.items),
        *(each for each in found.items if each.id not in known),
    )
    return summary.updated({"items": items, "queried": tuple(results)})


def _with_result(collected: Item, result: Item | None) -> Item:
    """Return an item that was collected, with the plot of a query's result if that covers other times too."""
    if collected.kind == "metric" and result is not None and result.kind == "metric":
        return collected.updated({"trace": result.trace}) if _exceeds(result.trace, collected.trace) else collected
    if collected.kind == "log" and result is not None and result.kind == "log":
        is_wider = result.counts and collected.counts and _exceeds(result.counts, collected.counts)
        fields = ("counts", "before", "since", "lines", "is_sampled")
        return collected.updated({name: getattr(result, name) for name in fields}) if is_wider else collected
    return collected


def _exceeds(trace: MetricTrace, other: MetricTrace) -> bool:
    """Return whether a trace begins well before another, or ends after it."""

    def end(of: MetricTrace) -> float:
        return of.start.timestamp() + of.interval_seconds * len(of.values)

    return trace.start < other.start - _MUCH_EARLIER or end(trace) > end(other)
