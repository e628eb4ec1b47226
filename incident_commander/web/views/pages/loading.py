"""Loads each page's data from the running services."""

from collections.abc import Collection
from dataclasses import dataclass, field, replace
from datetime import UTC, datetime, tzinfo

from cachetools import LRUCache

from incident_commander.core.base import IncidentId
from incident_commander.core.event import AgentRun
from incident_commander.core.fixes.manual import Silence
from incident_commander.core.privacy.log_access import LogAccess, get_current_log_access, limit_logs_to
from incident_commander.core.store import UnknownIncident
from incident_commander.core.store.repositories.incident_list import GROUPS, Filters
from incident_commander.core.store.repositories.trial_mode import load_active_trial_mode
from incident_commander.core.story import build_story
from incident_commander.core.texts.reader_zone import get_reader_zone
from incident_commander.demo.replay.recording import UnreadableRecording
from incident_commander.fixes.policy.kill_switch import read_kill_switch
from incident_commander.incidents.backtest.folder import UnknownBacktest
from incident_commander.incidents.learning.remembered_fixes import list_remembered_fixes
from incident_commander.oncall.predictions.upcoming import describe_held_steps
from incident_commander.oncall.silenced import check_legacy_silence
from incident_commander.oncall.silences import list_silences, read_silences_at

from ..ai import AiState, build_ai_view
from ..backtest import build_backtest_views, build_shadow_view
from ..board import AGENT_RUNS, build_agent_statistics_row
from ..dashboard.demo_only import DemoDashboard
from ..dashboard.loading import Dashboard
from ..dashboard.people import find_viewer_responder
from ..incident.insights import build_insights_view
from ..incident.learning import build_learning_view
from ..insights.follow_ups import load_own_follow_ups
from ..insights.loading import load_insights_page
from ..investigate.clues import build_clue_rows
from ..investigate.selection import InvestigateSelection
from ..limited import Within, redact_record
from ..local_times import localise_view_times
from ..memory import build_memory_views
from ..operations import Operations
from ..operator import (
    KillSwitchView,
    build_fault_rows,
    build_kill_switch_view,
    build_quarantine_rows,
    build_trust_rows,
)
from ..ops import OpsView, SilenceRow
from ..real_actions import check_real_actions
from ..recording.folder import RecordingsFolder
from ..reports.postmortems import load_visible_pins
from ..trial_mode import TrialModeView, build_trial_mode_view
from .address import BACKTEST, RECORDING, PageAddress, build_incident_href, is_within
from .attention import News, find_newest_announcement
from .demo import build_demo_views
from .ended_matches import EndedMatchesCache
from .held_pages import HeldPages
from .hidden import describe_hidden
from .incident.coordination import build_coordination_view
from .incident.data import IncidentData
from .incident.fix_card import build_fix_options
from .incident.page import build_incident_header
from .incident.postmortem import build_postmortem_view
from .incident.responders import build_responders_view
from .incident.tabs import build_selected_tab
from .incident_list import build_demo_list, build_incident_list
from .incident_row import IncidentSummaryRow, build_incident_rows
from .risks import RiskListView, Risks

_RECENT = 30
_MAX_DASHBOARDS = 200
"""How many dashboards are cached. There is one for each combination of rights and time zone."""
_TABS_WITH_PINS = ("investigate", "timeline", "postmortem")


@dataclass(frozen=True, slots=True)
class Pages:
    """Provides the data for each page, given its address."""

    operations: Operations
    recordings: RecordingsFolder
    _dashboards: LRUCache[tuple[tuple[str, ...] | None, bool, LogAccess, tzinfo], Dashboard | DemoDashboard] = field(
        default_factory=lambda: LRUCache(_MAX_DASHBOARDS), init=False
    )
    risks: Risks = field(default_factory=Risks, init=False)
    _ended_matches: EndedMatchesCache = field(default_factory=EndedMatchesCache, init=False)
    _held_pages: HeldPages = field(default_factory=HeldPages, init=False)

    async def bar(self, within: tuple[str, ...] | None = None) -> OpsView:
        """Return the data of the navigation bar, for viewers who may read the services in `within`."""
        if within == ():
            return OpsView(needs_you=0, news=News(), kill_switch=KillSwitchView(), trial_mode=TrialModeView())
        async with self.operations.database.read() as unit:
            trial = build_trial_mode_view(await load_active_trial_mode(unit, datetime.now(UTC)))
            now = await read_silences_at(unit, datetime.now(UTC))
            return OpsView(
                needs_you=(await unit.incident_list.counts(Filters(within=within), now, over=False))["needs_you"],
                news=await find_newest_announcement(unit, now, within),
                kill_switch=build_kill_switch_view(await read_kill_switch(unit)),
                trial_mode=trial,
            )

    async def dashboard(
        self, within: tuple[str, ...] | None = None, *, is_signed_in: bool = False, sees_demos: bool = False
    ) -> OpsView:
        """Return what /ops shows next to the incident list.

        The result depends on the services that the viewer may read (`within`), but not on the filters of the list.
        """
        viewers = within, is_signed_in, get_current_log_access(), get_reader_zone()
        if viewers not in self._dashboards and within == ():
            self._dashboards[viewers] = DemoDashboard(self.operations)
        elif viewers not in self._dashboards:
            self._dashboards[viewers] = Dashboard(self.operations, within, self.risks, is_signed_in=is_signed_in)
        return await self._dashboards[viewers].view() | await self._demo(within, sees_demos=sees_demos)

    async def page(self, address: PageAddress) -> OpsView:
        """Return what one page shows below the bar."""
        with limit_logs_to(address.log_access):
            return await self._page(address)

    async def _page(self, address: PageAddress) -> OpsView:
        match address.page:
            case "list" if address.within == ():
                return await self._list_demos()
            case "list" | "practice":
                mine = (
                    find_viewer_responder(address.viewer, self.operations.notifications.routing)
                    if address.get("mine")
                    else None
                )
                filtered = address.replace_filters(risks="", page=address.get("page"))
                async with self.operations.database.read() as unit:
                    listed = await build_incident_list(
                        unit, filtered, await read_silences_at(unit, datetime.now(UTC)), mine, self._ended_matches
                    )
                incidents = await self._held_pages.mark(self.operations, listed.rows)
                view = OpsView(listing=listed.view, groups=listed.groups, sections=listed.sections, incidents=incidents)
                if address.page == "practice":
                    return view | await self._demo(address.within)
                listing, rows, folded = await self.risks.views(self.operations, address, datetime.now(UTC))
                return view | OpsView(
                    risk_list=listing,
                    risks=rows,
                    folded_risks=folded,
                    hidden_notice=describe_hidden(address),
                    own_follow_ups=await load_own_follow_ups(self.operations, address, mine.names) if mine else (),
                )
            case "incident":
                return OpsView(tab=address.tab) | await self._incident(address)
            case "silences":
                return await self._silences()
            case "insights":
                return await load_insights_page(self.operations, address)
            case "settings" if address.within is not None:
                return OpsView(tab=address.tab)  # The table of allowed fixes loads the viewer's own services.
            case "settings":
                return OpsView(
                    tab=address.tab,
                    real_actions=await check_real_actions(self.operations),
                    faults=build_fault_rows(await self.operations.faults.list_active()),
                    quarantined=build_quarantine_rows(await self.operations.quarantine.list_active()),
                ) | await self._settings(
                    address.tab,
                    may_read_fixes=address.is_signed_in and address.within is None and address.log_access is None,
                )
            case "system":
                return OpsView(health=await self.operations.health())
            case "other":
                return OpsView()

    async def incident(
        self, name: str, within: Within = None, *, is_signed_in: bool = False, needs_summary: bool = False
    ) -> IncidentData:
        """Load an incident from the database, a recording or a backtest, for a viewer who may read the services in
        `within`.

        Raises:
            UnknownIncident, UnreadableRecording, UnknownBacktest: There is no incident with this name.
        """
        if name.startswith(RECORDING):
            recording = await self.recordings.open(name.removeprefix(RECORDING))
            data = IncidentData.of_recording(name, recording)
            return data.with_summary(recording.summary, None) if needs_summary else data
        if name.startswith(BACKTEST):
            data = await IncidentData.of_backtest(name, self.operations.backtesting.backtests)
            data = replace(data, record=redact_record(data.record, within, is_signed_in=is_signed_in))
            return data.with_summary(None, within) if needs_summary else data
        database, environments = self.operations.database, self.operations.environments
        data = await IncidentData.of_stored(
            name, database, environments, within, is_signed_in=is_signed_in, needs_summary=needs_summary
        )
        return replace(data, has_model=self.operations.conversations.model is not None)

    async def real_incidents(self, *, only_public: bool) -> list[IncidentSummaryRow]:
        """Return the newest real incidents of each group, for /transparency."""
        filters, limit = Filters(only_public=only_public), _RECENT if only_public else 3
        async with self.operations.database.read() as unit:
            now = await read_silences_at(unit, datetime.now(UTC))
            return [
                row
                for group in GROUPS
                for row in await build_incident_rows(
                    unit, await unit.incident_list.page(filters, now, group, "newest", limit), group
                )
            ]

    async def select_investigated_by_model(self, incidents: Collection[str]) -> list[str]:
        """Filter the given incident IDs to those that a model has investigated."""
        async with self.operations.database.read() as unit:
            started = await unit.ledger.newest_of_each([IncidentId(each) for each in incidents], "model.started")
        return [each.incident_id for each in started]

    async def _list_demos(self) -> OpsView:
        async with self.operations.database.read() as unit:
            listed = await build_demo_list(unit, datetime.now(UTC))
        return OpsView(
            listing=listed.view,
            sections=listed.sections,
            incidents=listed.rows,
            risk_list=RiskListView(),
            hidden_notice="",
        )

    async def _demo(self, within: tuple[str, ...] | None, *, sees_demos: bool = False) -> OpsView:
        async with self.operations.database.read() as unit:
            demo, demo_plot = await build_demo_views(unit, datetime.now(UTC), within, sees_demos=sees_demos)
        return OpsView(demo=demo, demo_plot=demo_plot)

    async def _may_read(self, data: IncidentData, address: PageAddress) -> bool:
        incident = data.record.incident
        if is_within(incident, address.within) or incident.public or data.name.startswith(RECORDING):
            return True
        async with self.operations.database.read() as unit:
            return address.sees_demos and await unit.practice.is_open_to_visitors(incident.practice_run)

    async def _incident(self, address: PageAddress) -> OpsView:
        try:
            data = await self.incident(
                address.incident,
                address.within,
                is_signed_in=address.is_signed_in,
                needs_summary=address.tab == "investigate",
            )
        except (UnknownIncident, UnreadableRecording, UnknownBacktest) as error:
            return OpsView(missing=str(error))
        operations, incident = self.operations, data.record.incident
        if not await self._may_read(data, address):
            return OpsView(missing="you do not have access to it. Sign in, or ask an admin for a role for its service")
        asked = await operations.approvals.of_incident(incident)
        view = OpsView(
            missing="",
            tracker=operations.action_items.tracker,
            approvals=build_fix_options(data.record, asked),
            held_steps=await self._list_held_steps(data, address),
            hidden_notice="" if incident.traits.simulated else describe_hidden(address),
            responders=build_responders_view(
                data.record, operations.notifications.routing, is_signed_in=address.is_signed_in
            ),
        )
        routing = operations.notifications.routing if address.is_signed_in else None
        view |= OpsView(
            coordination=build_coordination_view(
                data.record, build_story(data.record), routing, operations.status_file, datetime.now(UTC)
            )
        )
        if data.summary is not None:
            view |= OpsView(clues=build_clue_rows(data.summary, InvestigateSelection.of(address)))
        if address.tab == "why":
            view |= await self._insights(data, address.within)
        has_pins = address.tab in _TABS_WITH_PINS and data.name == incident.id
        pins = await load_visible_pins(operations.database, incident.id, address.within) if has_pins else ()
        if address.tab == "postmortem":
            view |= OpsView(
                postmortem=build_postmortem_view(
                    data.record, data.snapshot, address, self.operations.status_file, pins
                ),
            )
        view |= build_incident_header(data, datetime.now(UTC), operations.manual.silence)
        view |= build_selected_tab(data, address, operations.rule, pins)
        return localise_view_times(view, incident.began_at)

    async def _list_held_steps(self, data: IncidentData, address: PageAddress) -> tuple[str, ...]:
        incident, operations = data.record.incident, self.operations
        is_paging = data.name == incident.id and incident.traits.staffed and incident.ended_at is None
        if not is_paging or not is_within(incident, address.within):
            return ()
        return await describe_held_steps(operations.database, operations.notifications.routing, incident.id)

    async def _insights(self, data: IncidentData, within: Within) -> OpsView:
        if within is not None:
            return OpsView(insights=OpsView().insights)  # they quote other incidents
        incident = data.record.incident
        usage = None if data.name != incident.id else await self.operations.usage.of_incident(incident.id)
        return OpsView(insights=build_insights_view(data.record, usage))

    async def _silences(self) -> OpsView:
        now = datetime.now(UTC)
        async with self.operations.database.read() as unit:
            silences = await list_silences(unit, now)
        return OpsView(silences=tuple(_silence_row(silence.mask(), now) for silence in silences))

    async def _settings(self, tab: str, *, may_read_fixes: bool = False) -> OpsView:
        operations = self.operations
        match tab:
            case "dry-runs":
                backtest, report = await build_backtest_views(operations.database, operations.backtesting.backtests)
                shadow = build_shadow_view(await operations.backtesting.shadow())
                return OpsView(backtest=backtest, report=report, shadow=shadow)
            case "agents":
                async with operations.database.read() as unit:
                    events = await unit.ledger.recent("agent.ran", AGENT_RUNS)
                shown = await self.dashboard()
                own = (event for event in events if (event.clock == "simulated") == shown.only_demo)
                runs = [AgentRun.model_validate(event.payload) for event in own]
                agents = tuple(build_agent_statistics_row(card.name, runs) for card in shown.cards)
                return OpsView(cards=shown.cards, followed=shown.followed, only_demo=shown.only_demo, agents=agents)
            case "memory":
                memory, weights = await operations.memory.summarise_memories(), await operations.learning.fit_weights()
                async with operations.database.read() as unit:
                    fixes = await list_remembered_fixes(unit) if may_read_fixes else ()
                view = OpsView(memory=build_memory_views(memory, fixes), learning=build_learning_view(weights))
                return view | await self._settings("ai")
            case "ai":
                usage = await operations.usage.report()
                return OpsView(
                    ai=build_ai_view(AiState(operations.ai_services, operations.paused_ai_services(), usage, None))
                )
            case _:
                return OpsView(trust=build_trust_rows(await operations.trust.rows()))


def _silence_row(silence: Silence, now: datetime) -> SilenceRow:
    return SilenceRow(
        id=silence.id,
        subject=silence.subject,
        href=build_incident_href(silence.incident.id) if silence.incident else "",
        planned=not silence.holds(now),
        period=f"{silence.starts_at:%d %b %H:%M} to {silence.ends_at:%d %b %H:%M} UTC",
        by=silence.by,
        reason=silence.reason,
        warning=check_legacy_silence(silence),
    )
