"""Loads each page's data from the running services."""

from collections.abc import Collection
from dataclasses import dataclass, field, replace
from datetime import UTC, datetime, tzinfo

from cachetools import LRUCache

from incident_commander.core.base import IncidentId
from incident_commander.core.event import AgentRun
from incident_commander.core.fixes.manual import Silence
from incident_commander.core.privacy.log_access import LogAccess, current_log_access, limit_logs_to
from incident_commander.core.store import UnknownIncident
from incident_commander.core.store.repositories.incident_list import GROUPS, Filters
from incident_commander.core.store.repositories.trial_mode import active_trial_mode
from incident_commander.core.texts.reader_zone import reader_zone
from incident_commander.demo.replay.recording import UnreadableRecording
from incident_commander.fixes.policy.kill_switch import kill_switch
from incident_commander.incidents.backtest.folder import UnknownBacktest
from incident_commander.incidents.people.action_items import action_items
from incident_commander.oncall.silenced import silence_warning
from incident_commander.oncall.silences import moment, silences

from ..ai import AiState, ai_view
from ..backtest import backtest_views, shadow_view
from ..board import AGENT_RUNS, agent_row
from ..dashboard.loading import Dashboard
from ..dashboard.people import responder_of
from ..incident.insights import insights_view
from ..incident.learning import learning_view
from ..investigate.clues import clue_rows
from ..investigate.selection import Selection
from ..investigate.tab import precedence
from ..limited import Within, record_within
from ..local_times import with_local_times
from ..memory import memory_views
from ..operations import Operations
from ..operator import approval_rows, fault_rows, kill_switch_view, quarantine_rows, trust_rows
from ..ops import OpsView, SilenceRow
from ..real_actions import real_actions
from ..recording.folder import RecordingsFolder
from ..reports.postmortems import pins_of
from ..reports.status.file import StatusFile
from ..trial_mode import trial_mode_view
from .address import BACKTEST, OF_PERIOD, RECORDING, Address, incident_href, is_within
from .attention import News, newest_news
from .demo import demo_views
from .hidden import describe_hidden
from .incident.data import IncidentData
from .incident.page import top_view
from .incident.postmortem import postmortem_view
from .incident.responders import responders_view
from .incident.tabs import selected_tab
from .incident_list import incident_list
from .incident_row import IncidentRow, incident_rows
from .results import period_tab
from .risks import Risks

_RECENT = 30
_MAX_DASHBOARDS = 200
"""How many dashboards are cached. There is one for each combination of rights and time zone."""
_TABS_WITH_SUMMARY = ("investigate", "now")
_TABS_WITH_PINS = ("investigate", "timeline", "postmortem")


@dataclass(frozen=True, slots=True)
class Pages:
    """Provides the data for each page, given its address."""

    operations: Operations
    recordings: RecordingsFolder
    status_file: StatusFile | None = None
    _dashboards: LRUCache[tuple[tuple[str, ...] | None, bool, LogAccess, tzinfo], Dashboard] = field(
        default_factory=lambda: LRUCache(_MAX_DASHBOARDS), init=False
    )
    risks: Risks = field(default_factory=Risks, init=False)

    async def bar(self, within: tuple[str, ...] | None = None) -> OpsView:
        """Return the data of the navigation bar, for viewers who may read the services in `within`."""
        async with self.operations.database.read() as unit:
            trial = trial_mode_view(await active_trial_mode(unit, datetime.now(UTC)), may_read=within != ())
            if within == ():
                return OpsView(needs_you=0, news=News(), kill_switch=OpsView().kill_switch, trial_mode=trial)
            now = await moment(unit, datetime.now(UTC))
            return OpsView(
                needs_you=(await unit.incident_list.counts(Filters(within=within), now, over=False))["needs_you"],
                news=await newest_news(unit, now, within),
                kill_switch=kill_switch_view(await kill_switch(unit)),
                trial_mode=trial,
            )

    async def dashboard(self, within: tuple[str, ...] | None = None, *, is_signed_in: bool = False) -> OpsView:
        """Return the dashboard that /ops shows next to the incident list.

        The result depends on the services that the viewer may read (`within`), but not on the filters of the list.
        """
        viewers = within, is_signed_in, current_log_access(), reader_zone()
        if viewers not in self._dashboards:
            self._dashboards[viewers] = Dashboard(self.operations, within, self.risks, is_signed_in=is_signed_in)
        return await self._dashboards[viewers].view() | await self._demo(within)

    async def page(self, address: Address) -> OpsView:
        """Return what one page shows below the bar."""
        with limit_logs_to(address.log_access):
            return await self._page(address)

    async def _page(self, address: Address) -> OpsView:
        match address.page:
            case "list" | "practice":
                mine = (
                    responder_of(address.viewer, self.operations.notifications.routing) if address.get("mine") else None
                )
                filtered = address.changed(risks="", page=address.get("page"))
                async with self.operations.database.read() as unit:
                    listed = await incident_list(unit, filtered, await moment(unit, datetime.now(UTC)), mine)
                view = OpsView(
                    listing=listed.view, groups=listed.groups, sections=listed.sections, incidents=listed.rows
                )
                if address.page == "practice":
                    return view | await self._demo(address.within)
                listing, rows, folded = await self.risks.views(self.operations, address, datetime.now(UTC))
                return view | OpsView(
                    risk_list=listing, risks=rows, folded_risks=folded, hidden_notice=describe_hidden(address)
                )
            case "incident":
                return OpsView(tab=address.tab) | await self._incident(address)
            case "automation":
                return OpsView(
                    tab=address.tab,
                    real_actions=await real_actions(self.operations),
                    faults=fault_rows(await self.operations.faults.live()),
                    quarantined=quarantine_rows(await self.operations.quarantine.held()),
                ) | await (
                    period_tab(self.operations, address) if address.tab in OF_PERIOD else self._automation(address.tab)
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
            data = replace(data, record=record_within(data.record, within, is_signed_in=is_signed_in))
            return data.with_summary(None, within) if needs_summary else data
        database, environments = self.operations.database, self.operations.environments
        return await IncidentData.of_stored(
            name, database, environments, within, is_signed_in=is_signed_in, needs_summary=needs_summary
        )

    async def real_incidents(self, *, only_public: bool) -> list[IncidentRow]:
        """Return the newest real incidents of each group, for /transparency."""
        filters, limit = Filters(only_public=only_public), _RECENT if only_public else 3
        async with self.operations.database.read() as unit:
            now = await moment(unit, datetime.now(UTC))
            return [
                row
                for group in GROUPS
                for row in await incident_rows(
                    unit, await unit.incident_list.page(filters, now, group, "newest", limit), group
                )
            ]

    async def investigated_by_model(self, incidents: Collection[str]) -> list[str]:
        """Filter the given incident IDs to those that a model has investigated."""
        async with self.operations.database.read() as unit:
            started = await unit.ledger.newest_of_each([IncidentId(each) for each in incidents], "model.started")
        return [each.incident_id for each in started]

    async def _demo(self, within: tuple[str, ...] | None) -> OpsView:
        async with self.operations.database.read() as unit:
            demo, demo_plot = await demo_views(unit, datetime.now(UTC), within)
        return OpsView(demo=demo, demo_plot=demo_plot)

    async def _incident(self, address: Address) -> OpsView:
        try:
            data = await self.incident(
                address.incident,
                address.within,
                is_signed_in=address.is_signed_in,
                needs_summary=address.tab in _TABS_WITH_SUMMARY,
            )
        except (UnknownIncident, UnreadableRecording, UnknownBacktest) as error:
            return OpsView(missing=str(error))
        operations, incident = self.operations, data.record.incident
        if not (is_within(incident, address.within) or incident.public or data.name.startswith(RECORDING)):
            return OpsView(missing="you do not have access to it. Sign in, or ask an admin for a role for its service")
        asked = await operations.approvals.of_incident(incident)
        view = OpsView(missing="", approvals=approval_rows(asked) if asked else ())
        view |= OpsView(hidden_notice="" if incident.traits.simulated else describe_hidden(address))
        view |= OpsView(precedence=precedence(data, awaits_approval=asked is not None))
        if data.summary is not None:
            # Without a whole summary, the diagnosis's list of what else changed says more than the clues.
            has_clues = address.tab == "investigate" or not data.summary.is_partial
            view |= OpsView(clues=clue_rows(data.summary, Selection.of(address)) if has_clues else ())
        if address.tab == "evidence":
            view |= await self._insights(data, address.within)
        has_pins = address.tab in _TABS_WITH_PINS and data.name == incident.id
        pins = await pins_of(operations.database, incident.id, address.within) if has_pins else ()
        if address.tab == "postmortem":
            view |= OpsView(
                postmortem=postmortem_view(data.record, data.snapshot, address, self.status_file, pins),
                action_items=action_items(data.record),
                tracker=operations.action_items.tracker,
            )
        view |= top_view(data, datetime.now(UTC), operations.manual.silence)
        routing = operations.notifications.routing
        view |= OpsView(responders=responders_view(data.record, routing, is_signed_in=address.is_signed_in))
        view |= selected_tab(data, address, operations.rule, pins)
        return with_local_times(view, incident.began_at)

    async def _insights(self, data: IncidentData, within: Within) -> OpsView:
        if within is not None:
            return OpsView(insights=OpsView().insights)  # they quote other incidents
        incident = data.record.incident
        usage = None if data.name != incident.id else await self.operations.usage.of_incident(incident.id)
        return OpsView(insights=insights_view(data.record, usage))

    async def _automation(self, tab: str) -> OpsView:
        operations, now = self.operations, datetime.now(UTC)
        match tab:
            case "backtest":
                backtest, report = await backtest_views(operations.database, operations.backtesting.backtests)
                return OpsView(backtest=backtest, report=report)
            case "shadow":
                return OpsView(report=shadow_view(await operations.backtesting.shadow()))
            case "silences":
                async with operations.database.read() as unit:
                    return OpsView(silences=tuple(_silence_row(each.mask(), now) for each in await silences(unit, now)))
            case "agents":
                async with operations.database.read() as unit:
                    events = await unit.ledger.recent("agent.ran", AGENT_RUNS)
                shown = await self.dashboard()
                own = (event for event in events if (event.clock == "simulated") == shown.only_practice)
                runs = [AgentRun.model_validate(event.payload) for event in own]
                agents = tuple(agent_row(card.name, runs) for card in shown.cards)
                return OpsView(cards=shown.cards, only_practice=shown.only_practice, agents=agents)
            case "memory":
                memory, weights = await operations.memory.learned(), await operations.learning.learned()
                view = OpsView(memory=memory_views(memory), learning=learning_view(weights))
                return view | await self._automation("ai")
            case "ai":
                usage = await operations.usage.report()
                return OpsView(
                    ai=ai_view(AiState(operations.ai_services, operations.paused_ai_services(), usage, None))
                )
            case _:
                return OpsView(trust=trust_rows(await operations.trust.rows()))


def _silence_row(silence: Silence, now: datetime) -> SilenceRow:
    return SilenceRow(
        id=silence.id,
        subject=silence.subject,
        href=incident_href(silence.incident.id) if silence.incident else "",
        planned=not silence.holds(now),
        period=f"{silence.starts_at:%d %b %H:%M} to {silence.ends_at:%d %b %H:%M} UTC",
        by=silence.by,
        reason=silence.reason,
        warning=silence_warning(silence),
    )
