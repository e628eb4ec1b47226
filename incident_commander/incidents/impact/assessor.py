"""Records in the ledger the prices from the cost file, and the cost of each real incident when it ends."""

import asyncio
import time
from collections.abc import Collection, Iterator, Sequence
from datetime import UTC, datetime, timedelta

from incident_commander.core.base import IncidentId, Value
from incident_commander.core.event import INSTALLATION, Event, EventKind, NewEvent
from incident_commander.core.files.file_copy import FileSource
from incident_commander.core.health import HealthRow
from incident_commander.core.impact import NOTHING, Assessment, Costs
from incident_commander.core.incident import Incident
from incident_commander.core.ports import Environment, SourceUnavailable, read_or
from incident_commander.core.provenance import Provenance
from incident_commander.core.record import IncidentRecord
from incident_commander.core.store import Database, Unit
from incident_commander.core.telemetry import MetricSeries, Observations, Topology, Window
from incident_commander.core.texts import wording as text
from incident_commander.core.times import read_end_time
from incident_commander.diagnosis.call_graph import build_call_graph

from .cost_file import CostFileError, load_costs
from .facts import classify_ending
from .former_prices import apply_priced_names
from .impact import MAX_LEAD_TIME, Concurrent, Fix, Outage, assess_outage_cost
from .response_times import load_response_times

ROW = "costs"
"""The name of the cost file's row in /health and `doctor`."""
NOT_PRODUCTION = frozenset(("staging", "development", "test", "sandbox"))
"""The environments in which outages are assumed to have no cost."""
PRICES_SECONDS = 30.0
"""The interval at which an unchanged cost file is compared with the recorded prices."""

_USUAL = timedelta(hours=1)
_DETAILED = timedelta(hours=6)
"""The length of the initial part of a long incident. The metrics of this part are queried separately.

A source returns a fixed number of points per query, so the separate query gives this part a higher resolution.
"""
_OVERLAPPING = 500
"""The number of recent cost assessments that are checked for overlap with an incident's services and time."""
_RECHECK_SECONDS = 600.0


class Assessor:
    """Calculates the cost of real incidents, using the prices that are in the ledger when each incident ends.

    Args:
        named: The services in the configuration. They count as known even if they do not appear in the telemetry.
        rows: The health rows shown at /health. The state of the cost file is written to them.
    """

    def __init__(
        self,
        database: Database,
        live: Environment,
        cost_file: FileSource | None,
        named: Collection[str],
        rows: dict[str, HealthRow],
    ) -> None:
        self._database = database
        self._live = live
        self._file = cost_file
        self._named = named
        self._unusable = ""
        self._rows = rows
        self._refused: tuple[Costs, float] | None = None
        self._is_file_broken = False
        self._lock = asyncio.Lock()

    def use(self, live: Environment) -> None:
        """Switch to a different set of telemetry sources."""
        self._live = live

    def use_file(self, cost_file: FileSource | None, named: Collection[str], unusable: str = "") -> None:
        """Switch to another version of the cost file. `unusable` says why there is none, if it is broken."""
        self._file, self._named, self._unusable = cost_file, named, unusable

    async def read_prices(self) -> None:
        """Record the cost file in the ledger if it has changed.

        If the file is invalid, report the error and keep the recorded prices.
        """
        async with self._database.read() as unit:
            recorded = await _prices(unit)
        try:
            if self._unusable:
                raise CostFileError(self._unusable)
            costs = await asyncio.to_thread(load_costs, self._file)
            if costs != recorded and not await self._record(costs, recorded):
                return
        except CostFileError as error:
            effect = "the earlier prices apply" if recorded.prices else "incidents get no cost"
            self._rows[ROW] = HealthRow(name=ROW, state="degraded", detail=f"{effect}: {error}")
            self._is_file_broken = True
            return
        self._refused = None
        self._is_file_broken = False
        if self._file is None:
            self._rows.pop(ROW, None)
        else:
            self._rows[ROW] = HealthRow(name=ROW, state="ok", detail=text.format_count(len(costs.prices), "price"))

    async def assess(self, record: IncidentRecord) -> None:
        """Record the cost of a real incident that has ended.

        A reopened incident is assessed again each time it ends.
        """
        incident, spans = record.incident, _spans(record)
        if not incident.traits.priced or not spans or not _was_outage(record):
            return
        key = f"{incident.id}/impact.assessed/{len(spans)}"
        if key in record.keys:
            return
        if incident.environment in NOT_PRODUCTION:
            unpriced = Provenance(kind="assumed", source=f"outages of {incident.environment} are not priced")
            found = Assessment(spans=spans, services=(), cost_usd=NOTHING, provenance=unpriced)
            await self._write(key, incident.id, found)
            return
        metrics, unread = await self._metrics(incident, spans)
        seen = Observations(spans[0], spans[0].start, topology=await _topology(self._live))
        graph = build_call_graph(seen)
        callers = frozenset(caller.lower() for each in incident.services for caller in graph.dependents(each))
        alerting = frozenset(each.lower() for each in incident.services)
        async with self._lock:  # of two incidents that end together, the second must see what the first counted
            async with self._database.read() as unit:
                costs, others = await _prices(unit), await unit.ledger.recent("impact.assessed", _OVERLAPPING)
                concurrent = await _concurrent(unit, incident.id, spans)
            if self._is_file_broken and not costs.prices:
                return  # The industry average applies only to teams that have no cost file.
            earlier = tuple(_find_overlapping_assessments(record, spans, others))
            outage = Outage(spans, alerting, callers, metrics, _fix(record), earlier, incident.severity, concurrent)
            outage = apply_priced_names(outage, costs, incident, seen.topology)
            found = await asyncio.to_thread(assess_outage_cost, outage, costs)
            await self._write(key, incident.id, found.updated({"notes": (*found.notes, *unread)}))

    async def _record(self, costs: Costs, recorded: Costs) -> bool:
        """Record the prices in the ledger, after checking that newly priced services are known.

        Return False without checking again if the same prices were recently rejected.
        """
        if self._refused and self._refused[0] == costs and time.monotonic() < self._refused[1]:
            return False
        accepted = {price.service for price in recorded.prices}
        if any(price.service not in accepted for price in costs.prices):
            known = await collect_known_services(self._live, self._named)
            try:
                costs = await asyncio.to_thread(load_costs, self._file, known | accepted) if known else costs
            except CostFileError:
                self._refused = costs, time.monotonic() + _RECHECK_SECONDS
                raise
        async with self._database.write() as unit:
            key = f"costs.set/{await unit.ledger.last_of_kinds(('costs.set',))}"
            await unit.ledger.append(_event(key, INSTALLATION, "costs.set", costs))
        return True

    async def _metrics(self, incident: Incident, spans: Sequence[Window]) -> tuple[list[MetricSeries], list[str]]:
        """Return the metrics from an hour before the incident until its end, and the reasons for any failed queries."""
        start, end = spans[0].start, spans[-1].end
        parts = [Window(start=start - _USUAL, end=min(end, start + _DETAILED))]
        if end > start + _DETAILED:
            parts.append(Window(start=start + _DETAILED, end=end))
        metrics: list[MetricSeries] = []
        unread: dict[str, None] = {}
        for part in parts:
            try:
                metrics += await self._live.narrow_to(incident).metrics.metrics(part)
            except SourceUnavailable as error:
                unread[f"Metrics could not be read: {error}."] = None
        return metrics, list(unread)

    async def _write(self, key: str, incident_id: IncidentId, found: Assessment) -> None:
        async with self._database.write() as unit:
            found = found.updated({"ai_usd": float(await unit.usage.spent(incident_id=incident_id))})
            await unit.ledger.append_once(_event(key, incident_id, "impact.assessed", found))


async def collect_known_services(live: Environment, named: Collection[str]) -> frozenset[str]:
    """Return the lower-case names of all known services.

    These are the services with metrics in the last hour, the services in the topology, and those in `named`. Return an
    empty set if no metrics can be read, because the topology and `named` alone rarely list every service.
    """
    now = datetime.now(UTC)
    try:
        measured = [each.service for each in await live.metrics.metrics(Window(start=now - _USUAL, end=now))]
    except SourceUnavailable:
        return frozenset()
    topology = await _topology(live)
    listed = [*(each.name for each in topology.services), *(each.name for each in topology.former_names)]
    return frozenset(name.lower() for name in (*measured, *listed, *named)) if measured else frozenset()


async def _topology(live: Environment) -> Topology:
    return await read_or([], live.topology.topology, Topology())  # the diagnosis reports a gap


async def _prices(unit: Unit) -> Costs:
    newest = await unit.ledger.recent("costs.set", 1)
    return Costs.model_validate(newest[0].payload) if newest else Costs()


def _spans(record: IncidentRecord) -> tuple[Window, ...]:
    """Return the periods during which an incident was open. The first period begins when the alerts began.

    Return an empty tuple if the incident is still open.
    """
    spans: list[Window] = []
    began: datetime | None = record.incident.began_at
    for event in record.of_kind("incident.status_changed"):
        if event.occurred_at < record.incident.opened_at:
            continue  # from before the start was moved to that of a more severe alert
        if event.payload["to"] in ("resolved", "closed"):
            if began is not None:
                end = read_end_time(event.payload, event.occurred_at)
                spans.append(Window(start=min(began, end), end=end))
            began = None
        elif began is None:
            stated = event.payload.get("began_at")
            began = max(spans[-1].end, datetime.fromisoformat(str(stated))) if stated else event.occurred_at
    return () if began else tuple(spans)


async def _concurrent(unit: Unit, own: IncidentId, spans: Sequence[Window]) -> tuple[Concurrent, ...]:
    """Return the other production incidents that were open at the same time as this incident.

    False alarms, duplicates and merged incidents are excluded.
    """
    during = Window(start=spans[0].start - MAX_LEAD_TIME, end=spans[-1].end)
    found = await unit.incidents.real_between(during)
    others = [each for each in found if each.id != own and each.services and each.environment not in NOT_PRODUCTION]
    others = others[-_OVERLAPPING:]
    changes = await unit.ledger.of_incidents([each.id for each in others], ("incident.status_changed",))
    endings = {event.incident_id: classify_ending(event.key, event.payload) for event in changes}
    return tuple(
        Concurrent(
            Window(start=min(each.began_at, each.opened_at), end=max(each.opened_at, each.ended_at or during.end)),
            frozenset(name.lower() for name in each.services),
            each.severity,
        )
        for each in others
        if endings.get(each.id, "outage") == "outage"
    )


def _find_overlapping_assessments(
    record: IncidentRecord, spans: Sequence[Window], assessed: Sequence[Event]
) -> Iterator[Assessment]:
    """Yield the cost assessments of other incidents that may overlap in time with this incident."""
    own = record.latest("impact.assessed")
    for event in assessed:
        if event.incident_id == record.incident.id or event.occurred_at < spans[0].start - MAX_LEAD_TIME:
            continue
        other = Assessment.model_validate(event.payload)
        if own is not None and own.sequence < event.sequence:
            # It left out what this incident had counted before it was reopened.
            since = spans[-1].start
            other = other.updated(
                {"spans": tuple(each.updated({"start": max(each.start, since)}) for each in other.spans)}
            )
        yield other


def _was_outage(record: IncidentRecord) -> bool:
    ended = record.latest("incident.status_changed")
    return ended is not None and classify_ending(ended.key, ended.payload) == "outage"


def _fix(record: IncidentRecord) -> Fix | None:
    """Return the action that resolved an incident, or None if no action resolved it or a person ordered the action."""
    received = record.latest("action.received")
    if record.incident.status != "resolved" or received is None or record.order is not None:
        return None
    times = load_response_times()
    at_once = times.reaching_seconds + times.repair.seconds
    return Fix(received.occurred_at, (at_once, at_once + times.diagnose.seconds))


def _event(key: str, incident_id: IncidentId, kind: EventKind, payload: Value) -> NewEvent:
    return NewEvent(
        key=key,
        incident_id=incident_id,
        kind=kind,
        actor="impact model",
        clock="wall",
        occurred_at=datetime.now(UTC),
        payload=payload.model_dump(mode="json"),
    )
