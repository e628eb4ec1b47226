"""The state of /transparency: the recording that a viewer has selected, its tab, and the expanded statements."""

import asyncio
from collections.abc import Callable
from urllib.parse import urlencode

import reflex as rx

from incident_commander.core.base import Value
from incident_commander.core.texts.reader_zone import get_reader_zone
from incident_commander.demo.replay.recording import Recording, UnreadableRecording
from incident_commander.web.views.local_times import localise_view_times
from incident_commander.web.views.ops import PostmortemView
from incident_commander.web.views.pages.address import PageAddress
from incident_commander.web.views.pages.incident.data import IncidentData
from incident_commander.web.views.pages.incident.postmortem import build_postmortem_view
from incident_commander.web.views.recording.analytics import AnalyticsView, build_analytics_view
from incident_commander.web.views.recording.calibration import HeldView, load_calibration_view
from incident_commander.web.views.recording.communication import CommunicationView, build_communication_view
from incident_commander.web.views.recording.confidence import ConfidenceView, build_confidence_view
from incident_commander.web.views.recording.contributions import ContributionsView, build_contributions_view
from incident_commander.web.views.recording.decisions import DecisionsTab, build_decisions_tab
from incident_commander.web.views.recording.evidence import (
    MAX_CLAIM_ID_LENGTH,
    EvidenceView,
    NoSuchClaim,
    build_evidence_view,
)
from incident_commander.web.views.recording.folder import RecordingCard, RecordingsFolder
from incident_commander.web.views.recording.picture.view import PictureView, build_picture_view
from incident_commander.web.views.recording.proof import ProofView, verify_recorded_decision
from incident_commander.web.views.recording.reasoning import ReasoningView, build_reasoning_view
from incident_commander.web.views.recording.services import RecordedServicesView, build_ai_services_view
from incident_commander.web.views.recording.summary import (
    HeadView,
    build_recording_header,
    describe_answering_services,
    describe_recorded_outcome,
)
from incident_commander.web.views.recording.tampering import TAMPERINGS, NothingToTamper

from ..components.charts import ChartView
from ..demo.view import format_scenario_label
from ..services import NotRunning, get_recording_services
from .address import PATH, TABS, YOURS, Place
from .charts import draw_reliability
from .own_run_state import get_own_recording


class CardRow(Value):
    """A recording in the list, or an unreadable file with the reason in `problem`. `query` is its URL parameter."""

    name: str = ""
    query: str = ""
    label: str = ""
    title: str = ""
    status: str = ""
    status_text: str = ""
    verdict: str = ""
    services: str = ""
    problem: str = ""


class TransparencyState(rx.State):
    """One viewer's recording and tab. Tabs and evidence are sent to the browser only when they are opened.

    Attributes:
        place: What is shown: a recording, or one of the fault injection views.
        label: The scenario and case of the displayed recording.
        scenarios: The recordings that are offered by their scenario's name. `cards` has all others.
        investigated: A recording with a model's investigation. It is empty if there is none.
        loaded: Whether the list of recordings was loaded.
        problem: Why the requested recording cannot be shown. It is empty if there is no problem.
        opened: The expanded statements, by id.
    """

    loaded: bool = False
    cards: list[CardRow] = []
    scenarios: list[CardRow] = []
    investigated: CardRow = CardRow()
    place: Place = "recording"
    name: str = ""
    label: str = ""
    tab: str = TABS[0]
    problem: str = ""
    head: HeadView = HeadView()
    picture: PictureView = PictureView()
    contributions: ContributionsView = ContributionsView()
    reasoning: ReasoningView = ReasoningView()
    decisions: DecisionsTab = DecisionsTab()
    confidence: ConfidenceView = ConfidenceView()
    held: HeldView = HeldView()
    reliability: ChartView = ChartView()
    communication: CommunicationView = CommunicationView()
    postmortem: PostmortemView = PostmortemView()
    services: RecordedServicesView = RecordedServicesView()
    analytics: AnalyticsView = AnalyticsView()
    opened: dict[str, EvidenceView] = {}
    proof: ProofView = ProofView()
    _digest: str = ""
    _zone: str = ""
    _sent: list[str] = []

    @rx.event()
    async def enter(self) -> None:
        """Show the content for the URL. This handler runs on page load, after a reconnect and when the URL changes."""
        url = self.router.url
        if url.path.rstrip("/") != PATH:
            return
        asked, tab, fail = (url.query_parameters.get(name, "") for name in ("recording", "tab", "fail"))
        self.place = "own" if fail == "own" else "live" if fail == "live" else "recording"
        try:
            folder = get_recording_services().folder
            await self._list_recordings(folder)
            self.loaded = True
            if self.place != "recording":
                self.problem = ""
                return
            name = asked or await folder.default_name()
            self.tab = next((each for each in TABS if each == tab), TABS[0])
            if not name:
                self._forget("")
                return
            recording = await self._open(name)
        except (NotRunning, UnreadableRecording) as error:
            self._forget(asked)
            self.problem = str(error)
            return
        await self._show(name, recording)

    @rx.event()
    async def open_claim(self, claim: str) -> None:
        """Load the evidence of a statement in the displayed recording."""
        if not isinstance(claim, str) or len(claim) > MAX_CLAIM_ID_LENGTH or claim in self.opened:
            return
        recording = await self._recording()
        if recording is None:
            return
        try:
            evidence = await _compute_view(lambda shown: build_evidence_view(shown, claim), recording)
        except NoSuchClaim:
            return
        self.opened[claim] = evidence

    @rx.event()
    async def verify(self) -> None:
        """Verify the certificate, the ledger and the file of the displayed recording."""
        recording = await self._recording()
        if recording is not None:
            self.proof = await asyncio.to_thread(verify_recorded_decision, recording)

    @rx.event()
    async def tamper(self, what: str) -> None:
        """Tamper with an in-memory copy of the recording and verify it again, to show that verification fails."""
        tampering = next((each for each in TAMPERINGS if each == what), None)
        recording = await self._recording()
        if recording is None or tampering is None:
            return
        try:
            self.proof = await asyncio.to_thread(verify_recorded_decision, recording, tampering)
        except NothingToTamper as error:
            self.problem = str(error)

    async def _list_recordings(self, folder: RecordingsFolder) -> None:
        featured = await folder.list_featured()
        self.scenarios = [
            card_row(card).updated({"label": format_scenario_label(card.scenario or "")}) for card in featured
        ]
        self.cards = [card_row(card) for card in await folder.cards() if card not in featured]
        self.investigated = next((card_row(card) for card in await folder.playable() if card.investigated), CardRow())

    async def _open(self, name: str) -> Recording:
        """Return the recording with that name.

        Raises:
            NotRunning, UnreadableRecording: There is no such recording, or it cannot be read.
        """
        if name != YOURS:
            return await get_recording_services().folder.open(name)
        own = await get_own_recording(self)
        if own is None:
            raise UnreadableRecording("You have not started a run in this browser tab. Start one under Inject faults.")
        return own

    async def _recording(self) -> Recording | None:
        """Reload the displayed recording.

        Return None if no recording is displayed, or if it cannot be read any more.
        """
        if not self.name:
            return None
        try:
            return await self._open(self.name)
        except (NotRunning, UnreadableRecording) as error:
            self.problem = str(error)
            return None

    async def _show(self, name: str, recording: Recording) -> None:
        """Load the data for a recording's open tab, unless it is already loaded."""
        zone = str(get_reader_zone())
        if (name, recording.digest, zone) != (self.name, self._digest, self._zone):
            self._forget(name)
            self._zone = zone
            self._digest, self.head = recording.digest, build_recording_header(name, recording)
            self.label = f"{format_scenario_label(recording.run.scenario)}, case {recording.run.seed}"
        self.problem = ""
        if self.tab in self._sent:
            return
        self._sent.append(self.tab)
        match self.tab:
            case "reasoning":
                self.picture = await _compute_view(build_picture_view, recording)
                self.contributions = await asyncio.to_thread(build_contributions_view, recording)
                self.reasoning = await _compute_view(build_reasoning_view, recording)
            case "decisions":
                self.decisions = await _compute_view(build_decisions_tab, recording)
            case "confidence":
                self.confidence = await _compute_view(build_confidence_view, recording)
                self.held = await asyncio.to_thread(load_calibration_view)
                self.reliability = draw_reliability(self.held)
            case "communication":
                self.communication = await _compute_view(build_communication_view, recording)
                self.postmortem = await asyncio.to_thread(_build_postmortem, name, recording)
            case "services":
                self.contributions = await asyncio.to_thread(build_contributions_view, recording)
                self.services = await _compute_view(build_ai_services_view, recording)
            case "analytics":
                self.analytics = await _compute_view(build_analytics_view, recording)

    def _forget(self, name: str) -> None:
        """Clear all data of the previously displayed recording."""
        self.name, self.problem, self._digest, self._sent = name, "", "", []
        self.label, self.head, self.opened, self.proof = "", HeadView(), {}, ProofView()
        self.reasoning, self.decisions, self.confidence = ReasoningView(), DecisionsTab(), ConfidenceView()
        self.communication, self.postmortem = CommunicationView(), PostmortemView()
        self.picture, self.contributions = PictureView(), ContributionsView()
        self.services, self.analytics = RecordedServicesView(), AnalyticsView()


async def _compute_view[View](view_of: Callable[[Recording], View], recording: Recording) -> View:
    """Compute a view in a thread, and convert the times in its stored sentences to the reader's time zone."""
    return await asyncio.to_thread(lambda: localise_view_times(view_of(recording), recording.courses.start))


def _build_postmortem(name: str, recording: Recording) -> PostmortemView:
    """Return the postmortem as the incident's page shows it, without the Markdown that only its buttons need."""
    if recording.record is None:
        return PostmortemView()
    data = IncidentData.of_recording(name, recording)
    view = build_postmortem_view(data.record, data.snapshot, PageAddress("incident"), None)
    return view.updated({"source": "", "markdown": ""})


def card_row(card: RecordingCard) -> CardRow:
    """Convert a recording's card to a list entry."""
    return CardRow(
        name=card.name,
        query=urlencode({"recording": card.name}),
        label=card.title if card.scenario is None else f"{format_scenario_label(card.scenario)}, case {card.seed}",
        title=card.title,
        status=card.status or "",
        status_text=describe_recorded_outcome(card.status) if card.status else "",
        verdict=f"Cause {card.certainty or 'unknown'}",
        services=describe_answering_services(card.services),
        problem=card.problem,
    )
