"""Loads the dashboard for visitors, who may watch demo incidents and nothing else.

It is the same whatever the real incidents are doing, so it always says that those need a sign-in.
"""

import asyncio
import time
from datetime import UTC, datetime

from incident_commander.core.base import IncidentId
from incident_commander.core.record import IncidentRecord
from incident_commander.core.story import Story

from ..operations import Operations
from ..ops import OpsView
from ..pages.incident_list import list_open_demos
from ..stories import load_stories
from .cards import build_agent_cards, find_followed_incident, is_running
from .health import HealthSummary
from .key_figures import KeyFigure, build_key_figures
from .loading import REFRESH_SECONDS, load_current_incident, load_recent_work
from .situation import StatusBand
from .tiles import AiWork, build_ai_tiles
from .vote import summarise_latest_vote


class DemoDashboard:
    """The agents, the vote, the key figures and the AI services, as far as demo incidents are concerned."""

    def __init__(self, operations: Operations) -> None:
        self._operations = operations
        self._lock = asyncio.Lock()
        self._records: dict[IncidentId, IncidentRecord] = {}
        self._stories: dict[IncidentId, Story] = {}
        self._figures: tuple[KeyFigure, ...] = ()
        self._ai_work: AiWork | None = None
        self._refresh_at = 0.0

    async def view(self) -> OpsView:
        """Return the current dashboard."""
        async with self._lock:
            finished_before = self._list_finished()
            await self._follow()
            if self._ai_work is None or self._list_finished() != finished_before or time.monotonic() > self._refresh_at:
                self._ai_work = await self._read_totals()
                self._refresh_at = time.monotonic() + REFRESH_SECONDS
            records = list(self._records.values())
            cards = build_agent_cards(records, find_story=self._find_story)
            followed, current = find_followed_incident(cards), None
            if record := self._records.get(IncidentId(followed.id)):
                current = await load_current_incident(self._operations.database, record, self._find_story(record))
            return OpsView(
                band=StatusBand(tone="hidden"),
                only_demo=True,
                cards=cards,
                followed=followed,
                vote=summarise_latest_vote(records, self._operations.rule, self._find_story),
                key_figures=self._figures,
                tiles=build_ai_tiles(self._ai_work, current),
                health_summary=HealthSummary(),
            )

    async def _follow(self) -> None:
        """Refresh the records of the demos that began since the agents were last reset."""
        records = {}
        async with self._operations.database.read() as unit:
            reset = await unit.ledger.last_of_kinds(("agents.reset",))
            for incident in await list_open_demos(unit, datetime.now(UTC)):
                record = self._records.get(incident.id)
                if record is None or record.incident != incident or is_running(record):
                    record = await load_recent_work(unit, incident, ())
                if record.events and record.events[0].sequence > reset:
                    records[incident.id] = record
            self._stories = await load_stories(unit, [record.incident for record in records.values()], ())
        self._records = records

    async def _read_totals(self) -> AiWork:
        """Refresh the key figures, and return the work of the AI services."""
        operations = self._operations
        self._figures = await build_key_figures(
            operations.results, datetime.now(UTC), is_demo=True, counts_risks=False, shown=self._figures
        )
        usage, learned = await operations.usage.report(), await operations.memory.load_totals()
        return AiWork(operations.ai_services, (), usage, learned).limit_to_demos()

    def _list_finished(self) -> list[IncidentId]:
        return [key for key, record in self._records.items() if not is_running(record)]

    def _find_story(self, record: IncidentRecord) -> Story:
        return self._stories[record.incident.id]
