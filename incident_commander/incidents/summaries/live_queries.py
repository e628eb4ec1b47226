"""Runs the queries with which people read more logs and metrics of an open incident from their sources."""

import asyncio
from collections.abc import Callable, Collection
from dataclasses import replace
from functools import partial

from incident_commander.core.access.attempts import ClientLimit
from incident_commander.core.access.rights import Rights
from incident_commander.core.base import IncidentId, ServiceName
from incident_commander.core.diagnosis.telemetry_summary import TelemetrySummary
from incident_commander.core.incident import Incident
from incident_commander.core.ports import Environment, Environments
from incident_commander.core.record import IncidentRecord
from incident_commander.core.telemetry import Gap, Observations, Signal
from incident_commander.fixes.agents.case import Case
from incident_commander.llm.investigation.briefing.coverage import list_true_gaps
from incident_commander.llm.investigation.source_queries import MAX_QUERIES, MAX_QUERY_SECONDS, compute_earlier_window
from incident_commander.llm.masking import Masks
from incident_commander.telemetry.sources import Sources, open_live_environment
from incident_commander.telemetry.unconfigured import remove_telemetry

from ..collecting.details import build_platform_details, build_suspect
from ..collecting.observe import LOOKBACK
from ..model.wider_telemetry import WiderTelemetry, select_newest_matches
from ..stage_context import load_record
from ..stages import Stages
from .content.texts import mask_summary_text
from .searching import LiveQuery, LiveQueryResult, search_service_telemetry
from .storage import load_collected, store_query_result

PERSON_BURST, PERSON_SECONDS = MAX_QUERIES, 15.0
"""A person may run as many queries at once as a model, and then one every `PERSON_SECONDS`."""
TOTAL_BURST, TOTAL_SECONDS = 24, 5.0
"""The same limit for all people together, in each server process."""
MAX_CONCURRENT_QUERIES = 2
READ_SECONDS = 30.0
"""The time limit for connecting and reading the incident's window. The query then has that of a model's query."""
_EVERYBODY = "everybody"
_UNNEEDED: frozenset[Signal] = frozenset(("metrics", "logs", "traces", "changes", "account", "impact"))
"""The telemetry that is not read for a query, except for the query's own signal."""


class QueryRefused(Exception):
    """Raised when a live query is not run or does not finish. The message tells the person why, in whole sentences."""


class LiveQueries:
    """Checks, limits and runs live queries, and adds their results to the incident's summary.

    Args:
        connect: A function that creates new telemetry sources, so that a failed read does not affect the sources that
            the incident response uses.
    """

    def __init__(self, stages: Stages, environments: Environments, connect: Callable[[], Sources]) -> None:
        self._stages, self._environments, self._connect = stages, environments, connect
        self._per_person = ClientLimit(PERSON_BURST, PERSON_SECONDS)
        self._in_total = ClientLimit(TOTAL_BURST, TOTAL_SECONDS)
        self._places = asyncio.Semaphore(MAX_CONCURRENT_QUERIES)

    async def run(self, incident_id: IncidentId, query: LiveQuery, person: str, rights: Rights) -> LiveQueryResult:
        """Run a query for a person, and return what it found.

        Raises:
            QueryRefused, UnknownIncident
        """
        database = self._stages.database
        record = await load_record(database, incident_id)
        _check(record.incident, query, rights)
        async with database.read() as unit:
            summary = await load_collected(unit, incident_id)
        known = (*record.incident.services, *(each.name for each in (summary.services if summary else ())))
        onset = summary.onset if summary else record.incident.began_at
        policy = (await self._environments.environment(None)).policy
        self._admit(person)
        async with self._places:
            async with open_live_environment(partial(self._sources_for, query), policy) as live:
                environment = live.narrow_to(record.incident)
                try:
                    case = await self._case(record, environment, query)
                    service = _service_named(query.service, known, case.observations)
                    case = await asyncio.to_thread(_of_service, case, service, query)
                    sources = WiderTelemetry(case, environment, metric_words=query.words, log_search=query.matches_line)
                    window = case.observations.window
                    earlier = compute_earlier_window(window, window.start + LOOKBACK, query.minutes)
                    async with asyncio.timeout(MAX_QUERY_SECONDS):
                        seen = await sources.read(query.signal, service, earlier)
                except TimeoutError:
                    raise QueryRefused(
                        "The data source timed out. Try again, or select a shorter time range."
                    ) from None
            found = await asyncio.to_thread(search_service_telemetry, seen, service, query, onset)
        if found.items:
            result = TelemetrySummary(window=seen.window, onset=onset, items=found.items, is_partial=True)
            await store_query_result(database, incident_id, result)
        return replace(found, gaps=_gaps(seen, query))

    def _sources_for(self, query: LiveQuery) -> Sources:
        sources = self._connect()
        return sources.apply_search(query.matches_line) if query.signal == "logs" and query.words else sources

    def _admit(self, person: str) -> None:
        if self._places.locked():
            raise QueryRefused(f"{MAX_CONCURRENT_QUERIES} other queries are running. Try again in a moment.")
        if wait := self._per_person.take(person):
            raise QueryRefused(f"You have run many queries in a short time. Try again in {wait} s.")
        if wait := self._in_total.take(_EVERYBODY):
            self._per_person.give_back(person)
            raise QueryRefused(f"Your team has run many queries in a short time. Try again in {wait} s.")

    async def _case(self, record: IncidentRecord, environment: Environment, query: LiveQuery) -> Case:
        """Read the incident's window as an investigation does, but only the signal of the query."""
        needed = replace(remove_telemetry(environment, _UNNEEDED - {query.signal}), details=(), rules=(), clusters=())
        async with asyncio.timeout(READ_SECONDS):
            return await self._stages.case_at(record, needed, await environment.clock.now())


def _check(incident: Incident, query: LiveQuery, rights: Rights) -> None:
    if not rights.has("read", incident.established_services):
        raise QueryRefused("You need a role for one of this incident's services to query its sources.")
    if not rights.has("respond", (query.service,)):
        raise QueryRefused(f"You need the responder role for {query.service} to query its {query.signal}.")
    if not incident.traits.own_monitoring:
        raise QueryRefused("A demo incident has no sources to query.")
    if incident.ended_at is not None:
        raise QueryRefused("This incident has ended, so only what was stored for it can be shown.")


def _service_named(name: str, known: Collection[ServiceName], seen: Observations) -> ServiceName:
    """Return the known service with a name. An alias is not accepted, because the right was checked for the name."""
    listed = (*(each.name for each in seen.topology.services), *(each.name for each in seen.topology.machines))
    read = {each.service for part in (seen.metrics, seen.logs) for each in part}
    service = next((each for each in (*known, *listed, *read) if each.lower() == name.lower()), None)
    if service is None:
        raise QueryRefused(f"No service or host with the name “{name}” is known.")
    return ServiceName(service)


def _of_service(case: Case, service: ServiceName, query: LiveQuery) -> Case:
    """Return a case with only the lines of one service, and with the series that its platform reports."""
    seen = case.observations
    gaps = list(seen.gaps)
    lines = select_newest_matches([each for each in seen.logs if each.service == service], gaps, query.matches_line)
    details = build_platform_details(seen, [build_suspect(service, seen)], seen.window, seen.metrics)
    own = replace(seen, logs=tuple(lines), discovered=details.discovered, constant=details.constant, gaps=tuple(gaps))
    return replace(case, observations=own)


def _gaps(seen: Observations, query: LiveQuery) -> tuple[Gap, ...]:
    signals: tuple[Signal, ...] = ("metrics", "details") if query.signal == "metrics" else ("logs",)
    return tuple(
        each.updated({"reason": mask_summary_text(each.reason, Masks())}) for each in list_true_gaps(seen, *signals)
    )
