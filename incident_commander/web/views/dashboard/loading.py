"""Loads the dashboard for viewers with access to a given set of services, and reloads only what has changed."""

import asyncio
import time
from datetime import UTC, datetime

from incident_commander.core.base import IncidentId
from incident_commander.core.event import EventKind
from incident_commander.core.incident import Incident
from incident_commander.core.llm.investigation import MODEL_EVENTS
from incident_commander.core.record import IncidentRecord
from incident_commander.core.store import Database, Unit
from incident_commander.core.story import STORY_EVENTS, Story

from ..limited import redact_events
from ..operations import Operations
from ..operator import build_fault_rows, build_quarantine_rows
from ..ops import OpsView
from ..pages.address import is_within
from ..pages.risks import Risks
from ..stories import load_stories
from .cards import add_risk_to_card, build_agent_cards, find_followed_incident, is_running, select_followed_incidents
from .health import HealthSummary, build_health_summary
from .key_figures import build_key_figures
from .situation import DashboardSituation, add_urgent_risks
from .tiles import MAX_SIMILAR_INCIDENTS, AiWork, CurrentIncident, Tile, build_ai_tiles
from .vote import summarise_latest_vote

REFRESH_SECONDS = 14.0
"""The interval between full reloads. It is slightly shorter than the interval at which pages refresh."""
TOTALS_REST_FACTOR = 20
"""Limits how often the totals are reloaded when incidents end.

The wait before the next reload is the duration of the previous load multiplied by this factor.
"""
MAX_RUNNING_INCIDENTS = 4
"""The number of running incidents that the dashboard tracks, in addition to the incidents with the latest findings."""
MAX_EVENTS = 200
"""The number of recent events that are read for an incident. This is enough for eight voting rounds."""
_MODEL_STEPS = 12
"""How many of a model's newest steps are read. Steps are large, and the card shows only a few."""

_LEADS: tuple[EventKind, ...] = (
    "stage.started", "anomalies.detected", "diagnosis.made", "predictions.made", "plans.proposed", "ballot.cast",
    "quorum.failed", "check.judged", "update.published", "postmortem.written", *MODEL_EVENTS,
)  # fmt: skip
"""The event kinds that select incidents for the dashboard.

For each kind, the incident with the newest event of that kind is a candidate for display.
"""
_ALSO_READ: tuple[EventKind, ...] = (
    "agent.ran", "incident.opened", "incident.taken", "incident.released", "incident.handed_over", "memory.recalled",
    "counsel.given",
)  # fmt: skip
_READ = tuple(dict.fromkeys((*(kind for kind in _LEADS if kind not in MODEL_EVENTS), *STORY_EVENTS, *_ALSO_READ)))
_ENDINGS: tuple[EventKind, ...] = ("postmortem.written", "outcome.remembered")
_CONTROLS: tuple[EventKind, ...] = ("fault.injected", "agent.quarantined", "agent.released", "agents.reset")
_WATCHED = tuple(dict.fromkeys((*_LEADS, *_READ, *_ENDINGS, *_CONTROLS, "incident.edited")))


class Dashboard:
    """The dashboard of one group of viewers.

    Args:
        within: The services that these viewers may see, or None for all services. Viewers with limited access see only
            the real incidents of their services. They see no information about the installation.
    """

    def __init__(
        self, operations: Operations, within: tuple[str, ...] | None, risks: Risks, *, is_signed_in: bool = False
    ) -> None:
        self._operations = operations
        self._risks = risks
        self._within = within
        self._is_signed_in = is_signed_in
        self._lock = asyncio.Lock()
        self._situation = DashboardSituation(operations, within)
        self._seen = 0
        self._newest: dict[EventKind, tuple[int, IncidentId]] = {}
        self._records: dict[IncidentId, IncidentRecord] = {}
        self._stories: dict[IncidentId, Story] = {}
        self._work = self._totals = OpsView()
        self._ai_work: AiWork | None = None
        self._current: CurrentIncident | None = None
        self._refresh_at = self._totals_rest_until = 0.0
        self._totals_outdated = False

    async def view(self) -> OpsView:
        """Return the current dashboard.

        If the latest commits affected neither agents nor votes, this needs only a few small database queries.
        """
        async with self._lock:
            refresh = time.monotonic() >= self._refresh_at
            async with self._operations.database.read() as unit:
                seen = await unit.ledger.find_last_sequence()
                news = await unit.ledger.newest_by_kind(_WATCHED, self._seen, self._within)
                self._newest |= news
                self._totals_outdated |= await self._changes_totals(unit, news)
                changed = {incident for _, incident in news.values()}
                if (moved := await self._situation.find(unit)) and self._situation.urgent:
                    changed.add(self._situation.urgent)
                if outdated := bool(news or refresh or moved):
                    await self._follow(unit, changed, refresh)
            if outdated:
                self._work = await self._read_work()
                self._current = await self._read_current_incident()
            urgent = self._situation.urgent
            if urgent in self._records and (refresh or urgent in changed):
                is_paged = refresh or "update.published" in news
                await self._situation.read(self._records[urgent], self._stories[urgent], paged=is_paged)
            band, outage, plot = self._situation.views(datetime.now(UTC))
            if refresh or (self._totals_outdated and time.monotonic() >= self._totals_rest_until):
                began = time.monotonic()
                self._totals, self._totals_outdated = await self._read_totals(), False
                self._totals_rest_until = began + TOTALS_REST_FACTOR * (time.monotonic() - began)
                self._refresh_at = began + REFRESH_SECONDS if refresh else self._refresh_at
            self._seen = seen
            cards, now = self._work.cards, datetime.now(UTC)
            if risks := await self._risks.list_unhandled(self._operations, self._within, now):
                band = add_urgent_risks(band, risks, now)
                busy = [key for key, record in self._records.items() if key == urgent or is_running(record)]
                cards = tuple(add_risk_to_card(card, risks[0], now, busy) for card in cards)
            latest = OpsView(cards=cards, tiles=self._build_tiles(), band=band, outage=outage, outage_plot=plot)
            return self._work | self._totals | latest

    def _build_tiles(self) -> tuple[Tile, ...]:
        return build_ai_tiles(self._ai_work, self._current) if self._ai_work else ()

    async def _changes_totals(self, unit: Unit, news: dict[EventKind, tuple[int, IncidentId]]) -> bool:
        """Return whether the totals must be reloaded.

        This is the case if an incident has ended, or if the first real incident may have been opened.
        """
        if not news.keys().isdisjoint(_ENDINGS) or ("incident.opened" in news and self._totals.only_demo):
            return True
        changed = news.get("incident.status_changed")
        incident = await unit.incidents.find(changed[1]) if changed else None
        return incident is not None and incident.ended_at is not None

    async def _follow(self, unit: Unit, changed: set[IncidentId], refresh: bool) -> None:
        """Refresh the records of the displayed incidents, and sort them newest first."""
        leads = sorted((self._newest[kind] for kind in _LEADS if kind in self._newest), reverse=True)
        running = [key for key, record in self._records.items() if is_running(record)]
        urgent, records = [self._situation.urgent] if self._situation.urgent else [], {}
        for key in dict.fromkeys((*(incident for _, incident in leads), *running[:MAX_RUNNING_INCIDENTS], *urgent)):
            if key in self._records and not (refresh or key in changed or key in running):
                records[key] = self._records[key]
            elif (incident := await unit.incidents.find(key)) and is_within(incident, self._within):
                records[key] = await load_recent_work(unit, incident, self._within, is_signed_in=self._is_signed_in)
        incidents = [record.incident for record in records.values()]
        self._stories = await load_stories(unit, incidents, self._within, is_signed_in=self._is_signed_in)
        self._records = records

    def _find_story(self, record: IncidentRecord) -> Story:
        return self._stories[record.incident.id]

    async def _read_work(self) -> OpsView:
        operations, everything = self._operations, self._within is None
        faults = build_fault_rows(await operations.faults.list_active()) if everything else ()
        quarantined = build_quarantine_rows(await operations.quarantine.list_active()) if everything else ()
        reset, _ = self._newest.get("agents.reset", (0, None))
        urgent = self._situation.urgent
        # Next to a real outage, a demo run's fix and checks would be mistaken for the outage's.
        records = [
            record
            for record in self._records.values()
            if record.events
            and (not record.incident.traits.simulated or (urgent is None and record.events[0].sequence > reset))
        ]
        shown = select_followed_incidents(records, urgent or "")
        vote = summarise_latest_vote(shown, operations.rule, self._find_story)
        held, faulty = [row.voter for row in quarantined], [row.voter for row in faults]
        cards = build_agent_cards(shown, held, faulty, self._find_story)
        return OpsView(
            cards=cards,
            followed=find_followed_incident(cards),
            vote=summarise_latest_vote(records, operations.rule, self._find_story) if vote.state == "none" else vote,
            faults=faults,
            quarantined=quarantined,
        )

    async def _read_current_incident(self) -> CurrentIncident | None:
        """Return the incident that the agents' cards are about. Viewers with limited access get no tiles for it."""
        record = self._records.get(IncidentId(self._work.followed.id))
        if record is None or self._within is not None:
            return None
        return await load_current_incident(self._operations.database, record, self._find_story(record))

    async def _read_totals(self) -> OpsView:
        operations, now, shown = self._operations, datetime.now(UTC), self._totals.key_figures
        if self._within is not None:
            figures = await build_key_figures(operations.results, now, self._within, shown=shown)
            return OpsView(key_figures=figures, only_demo=False, health_summary=HealthSummary())
        async with operations.database.read() as unit:
            real = await unit.incidents.any_real()
        usage, learned = await operations.usage.report(), await operations.memory.load_totals()
        self._ai_work = AiWork(operations.ai_services, operations.paused_ai_services(), usage, learned)
        return OpsView(
            key_figures=await build_key_figures(operations.results, now, is_demo=not real, shown=shown),
            only_demo=not real,
            server_load=operations.load_meter.measure(),
            health_summary=build_health_summary(await operations.health()),
        )


async def load_recent_work(
    unit: Unit, incident: Incident, within: tuple[str, ...] | None, *, is_signed_in: bool = False
) -> IncidentRecord:
    """Return an incident with the recent events that the dashboard shows, as a viewer may see them."""
    events = await unit.ledger.newest_of(incident.id, _READ, MAX_EVENTS)
    if any(event.kind == "model.started" for event in events):
        events += await unit.ledger.newest_of(incident.id, ("model.step",), _MODEL_STEPS)
    ordered = sorted(events, key=lambda event: event.sequence)
    return IncidentRecord(incident, redact_events(ordered, within, is_signed_in=is_signed_in))


async def load_current_incident(database: Database, record: IncidentRecord, story: Story) -> CurrentIncident:
    """Return the incident that the tiles are about, with the titles of the incidents that it resembles."""
    async with database.read() as unit:
        similar = [await unit.incidents.find(past) for past, _ in record.recalled.similar[:MAX_SIMILAR_INCIDENTS]]
    return CurrentIncident(record, story, {past.id: past.title for past in similar if past})
