"""Everything that the pages under /ops can show, as plain values.

Text fields are already formatted for display. Numbers that tests or programs need are in separate fields. A page must
render everything as text, never as markup.
"""

from typing import Annotated

from incident_commander.core.base import Value
from incident_commander.core.health import HealthRow

from .ai import AiView
from .backtest import BacktestReportView, BacktestView
from .board import AgentRow
from .charts import ChartView
from .dashboard.cards import AgentCard, IncidentLink
from .dashboard.health import HealthSummary
from .dashboard.key_figures import KeyFigure
from .dashboard.server_load import ServerLoad
from .dashboard.situation import OutageView, StatusBand
from .dashboard.tiles import Tile
from .incident.alerts import AlertsView, IncidentAlertRow, RuleRow
from .incident.decision import (
    ActionView,
    CheckRow,
)
from .incident.findings import ChangedRow, DefectRow, GapRow, HypothesisRow, PredictionRow
from .incident.insights import InsightsView
from .incident.learning import LabelView, LearningView
from .incident.messages import MessageRow
from .incident.stages import StageRow
from .incident.timeline import TimelineRow
from .insights.listing import CountedIncidentsView
from .insights.overview import InsightTablesView
from .insights.tables import InsightRowView
from .investigate.citations import OpenedCitation
from .investigate.clues import ClueRow
from .investigate.source_query import SourceQueryView
from .investigate.tab import InvestigateView
from .local_times import VERBATIM, Verbatim
from .memory import MemoryView
from .model.record import ModelRecordRow
from .model.suggestions import SuggestionsView
from .model.trace import TraceRow
from .model.work import ModelWorkView
from .operator import (
    FaultRow,
    KillSwitchView,
    QuarantineRow,
    TrustClassRow,
)
from .pages.attention import News
from .pages.demo import RecentDemoView
from .pages.incident.coordination import CoordinationView
from .pages.incident.fix_card import FixCard, FixOption
from .pages.incident.overview import IncidentOverview
from .pages.incident.remedies import Remedy
from .pages.incident.responders import RespondersView
from .pages.incident_list import IncidentGroupRow, IncidentSummaryRow, ListView, SectionRow
from .pages.risks import RiskListView, RiskRow
from .pages.topology import TopologyView
from .real_actions import RealActions
from .reports.figure import PostmortemFigure
from .results import BudgetRow, ExecutiveView, PeriodView, TrendRow
from .trend_plots import BarPlot
from .trial_mode import TrialModeView, WithheldRow
from .vote.model import PlanRow, VoteView
from .why.parts import WhyView


class AboutView(Value):
    """The kind of the displayed incident, and the data that the incident's controls need.

    The kind is `real`, `practice`, `recording`, `backtest`, or `fix` for the fix of a risk.

    Attributes:
        firing: How many of its alerts are firing, apart from declarations, which end when it is closed.
        alerts_may_end: Whether closing the incident might end some of those alerts instead of silencing them.
        close_waits, resolve_waits: How long the firing alerts are silenced after closing and after resolving the
            incident.
        symptom: What is broken, in more words than the title has.
        actions: The names of the actions that are set up for its services, unless the policy rules them out.
        irreversible: Those of them that cannot be undone.
        blind: What to do about an incident without telemetry. The text is empty if telemetry is available.
    """

    name: str = ""
    kind: str = ""
    recording: str = ""
    service: str = ""
    verdict: str = ""
    public: bool = False
    is_self_test: bool = False
    snoozed: str = ""
    source_kind: str = ""
    source: str = ""
    ended: bool = False
    firing: int = 0
    alerts_may_end: bool = False
    close_waits: str = ""
    resolve_waits: str = ""
    actions: tuple[str, ...] = ()
    irreversible: tuple[str, ...] = ()
    symptom: Verbatim = ""
    blind: Remedy = Remedy()


class RecentChangeRow(Value):
    """A deploy or another change around the start of an incident."""

    reference: Verbatim
    title: str
    summary: Verbatim
    at: str


class HintRow(Value):
    """An active hint that a person gave the agents."""

    kind: str
    subject: Verbatim
    by: str
    text: Verbatim


class PostmortemView(Value):
    """One version of a postmortem.

    Attributes:
        source: The text that is shown in the editor.
        markdown: The text that is shown to readers.
        html, html_after: The text before and after the figure, with all untrusted text escaped.
        revision: The number of the newest version.
        versions: A description of each version, by its number.
        note: A note that says who can read the postmortem.
    """

    audience: str = "internal"
    source: Verbatim = ""
    markdown: Verbatim = ""
    html: Verbatim = ""
    figure: PostmortemFigure = PostmortemFigure()
    html_after: Verbatim = ""
    number: int = 0
    revision: int = 0
    versions: tuple[str, ...] = ()
    editable: bool = False
    note: str = ""


class SilenceRow(Value):
    """An active or scheduled silence. If it applies to an incident, `href` links to that incident's page."""

    id: str
    subject: Verbatim
    href: str = ""
    planned: bool
    period: str
    by: str
    reason: Verbatim
    warning: str = ""


class OpsView(Value):
    """The fields of all pages under /ops. Each page sets only the fields that it shows, and only those fields are sent.

    Attributes:
        missing: Why the requested incident was not found. It is empty if the incident exists.
        hidden_notice: What the viewer may not see of real incidents, and how to see it. Empty if nothing is hidden.
        followed: The incident that most of the agents' cards are about.
        only_demo: Whether there has been no real incident yet.
        pinned: The IDs of the pinned items that the viewer may see.
        without_changes: Why no change is listed, for when `changes` is empty.
    """

    needs_you: int = 0
    news: News = News()
    kill_switch: KillSwitchView = KillSwitchView()
    trial_mode: TrialModeView = TrialModeView()
    tab: str = ""
    hidden_notice: str = ""

    demo: RecentDemoView = RecentDemoView()
    demo_plot: ChartView = ChartView()

    listing: Annotated[ListView, VERBATIM] = ListView()
    groups: tuple[IncidentGroupRow, ...] = ()
    sections: tuple[SectionRow, ...] = ()
    incidents: tuple[IncidentSummaryRow, ...] = ()
    own_follow_ups: tuple[InsightRowView, ...] = ()
    risk_list: RiskListView = RiskListView()
    risks: tuple[RiskRow, ...] = ()
    folded_risks: tuple[RiskRow, ...] = ()

    band: StatusBand = StatusBand()
    outage: OutageView = OutageView()
    outage_plot: ChartView = ChartView()
    cards: tuple[AgentCard, ...] = ()
    followed: IncidentLink = IncidentLink()
    vote: VoteView = VoteView()
    key_figures: tuple[KeyFigure, ...] = ()
    tiles: tuple[Tile, ...] = ()
    only_demo: bool = False
    health_summary: HealthSummary = HealthSummary()
    server_load: ServerLoad = ServerLoad()

    real_actions: RealActions = RealActions()
    agents: tuple[AgentRow, ...] = ()
    figures: tuple[TrendRow, ...] = ()
    demo_figures: tuple[TrendRow, ...] = ()
    trend_plots: tuple[BarPlot, ...] = ()
    budgets: tuple[BudgetRow, ...] = ()
    model_records: tuple[ModelRecordRow, ...] = ()
    period: PeriodView = PeriodView()
    insight_tables: InsightTablesView = InsightTablesView()
    counted: CountedIncidentsView = CountedIncidentsView()
    executive: ExecutiveView = ExecutiveView()
    health: tuple[HealthRow, ...] = ()
    trust: tuple[TrustClassRow, ...] = ()
    silences: tuple[SilenceRow, ...] = ()
    faults: tuple[FaultRow, ...] = ()
    quarantined: tuple[QuarantineRow, ...] = ()
    memory: tuple[MemoryView, ...] = ()
    learning: LearningView = LearningView()
    ai: AiView = AiView()
    backtest: BacktestView = BacktestView()
    report: BacktestReportView = BacktestReportView()
    shadow: BacktestReportView = BacktestReportView()

    missing: str = ""
    head: IncidentSummaryRow = IncidentSummaryRow()
    about: AboutView = AboutView()
    responders: RespondersView = RespondersView()
    coordination: CoordinationView = CoordinationView()
    approvals: tuple[FixOption, ...] = ()
    held_steps: tuple[str, ...] = ()
    withheld: tuple[WithheldRow, ...] = ()
    overview: IncidentOverview = IncidentOverview()
    fix: FixCard = FixCard()
    clues: tuple[ClueRow, ...] = ()
    investigate: InvestigateView = InvestigateView()
    source_query: SourceQueryView = SourceQueryView()
    label: LabelView = LabelView()
    suggestions: SuggestionsView = SuggestionsView()
    model_traces: tuple[TraceRow, ...] = ()
    without_trace: str = ""
    model_work: ModelWorkView = ModelWorkView()
    citation: OpenedCitation = OpenedCitation()
    pinned: tuple[str, ...] = ()
    plots: tuple[ChartView, ...] = ()
    topology: TopologyView = TopologyView()
    stages: tuple[StageRow, ...] = ()
    alerts: tuple[IncidentAlertRow, ...] = ()
    firing: AlertsView = AlertsView()
    rules: tuple[RuleRow, ...] = ()
    timeline: tuple[TimelineRow, ...] = ()
    hypotheses: tuple[HypothesisRow, ...] = ()
    evidence_sources: tuple[tuple[str, str], ...] = ()
    also_changed: tuple[ChangedRow, ...] = ()
    side_notes: tuple[DefectRow, ...] = ()
    hints: tuple[HintRow, ...] = ()
    changes: tuple[RecentChangeRow, ...] = ()
    without_changes: str = ""
    why: WhyView = WhyView()
    plans: tuple[PlanRow, ...] = ()
    action: ActionView = ActionView()
    checks: tuple[CheckRow, ...] = ()
    predictions: tuple[PredictionRow, ...] = ()
    updates: tuple[MessageRow, ...] = ()
    gaps: tuple[GapRow, ...] = ()
    insights: InsightsView = InsightsView()
    postmortem: PostmortemView = PostmortemView()
    tracker: str = ""

    def __or__(self, other: OpsView) -> OpsView:
        """Merge two views, keeping the fields that are set in either one."""
        return self.model_copy(update={name: getattr(other, name) for name in other.model_fields_set})
