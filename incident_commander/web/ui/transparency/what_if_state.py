"""The state of the What if tab: the viewer's changes to the recorded conditions, and the results."""

import asyncio
import contextlib
import logging
from collections.abc import AsyncGenerator, Callable

import reflex as rx
from reflex.event import EventSpec

from incident_commander.core.fixes.ballot import Voter
from incident_commander.core.texts.wording import format_as_label
from incident_commander.demo.replay.counterfactuals import TookTooLong, TooManyAsked, TriedWhatIf, WhatIfQuestion
from incident_commander.demo.replay.recording import Recording
from incident_commander.demo.replay.vote_again import NotReplayable
from incident_commander.demo.replay.what_if import Replay
from incident_commander.fixes.consensus.rule import load_quorum_rule
from incident_commander.web.views.recording.what_if import (
    TriedRow,
    WhatIfView,
    build_tried_variant_row,
    build_what_if_view,
)
from incident_commander.web.views.vote.model import VoteView
from incident_commander.web.views.vote.rounds import list_votes

from ..following import Presence
from ..services import NotRunning, get_recording_services
from ..viewers import stream_while_wanted
from .agents import AgentFaultRow, NoSuchFault, build_agent_fault_rows, parse_voter_name
from .state import TransparencyState
from .supposing import MetricRow, NotSupposable, build_what_if_metric_rows, parse_what_if_choice, parse_what_if_form

log = logging.getLogger(__name__)


_MAX_SEARCH_ROWS = 100


class WhatIfState(rx.State):
    """One viewer's changes to the conditions of a recording. Only one computation runs at a time.

    Attributes:
        name: The name of the recording.
        busy: A description of the running computation. It is empty if nothing is being computed.
        view: The last result.
        flipping: The changes tried so far that alter the decision.
        holding: The changes tried so far that leave the decision unchanged.
        written_anew: A counter that increases whenever the server fills the form fields. Each increase makes the
            browser show the new values.
        searched: The progress of the search as text; empty before it starts.
        is_search_complete: Whether the search has tried every variation.
    """

    name: str = ""
    recorded: list[VoteView] = []
    agents: list[AgentFaultRow] = []
    metrics: list[MetricRow] = []
    required: str = ""
    written_anew: int = 0
    problem: str = ""
    busy: str = ""
    share: float = 0
    view: WhatIfView = WhatIfView()
    flipping: list[TriedRow] = []
    holding: list[TriedRow] = []
    searched: str = ""
    is_search_complete: bool = False
    _digest: str = ""
    _chosen: dict[Voter, str] = {}
    _turn: int = 0

    @rx.event()
    async def enter(self) -> None:
        """Populate the form for the displayed recording, if this tab is open."""
        shown = await self.get_state(TransparencyState)
        if shown.place != "recording" or shown.tab != "what-if" or not shown.head.name:
            return
        recording = await shown._recording()
        if recording is None or (shown.name, recording.digest) == (self.name, self._digest):
            return
        self._turn += 1
        self.name, self._digest, self._chosen = shown.name, recording.digest, dict(recording.run.faults)
        self.recorded = list(await asyncio.to_thread(list_votes, recording.record, recording.run.faults))
        self.metrics, self.view = build_what_if_metric_rows(recording), WhatIfView()
        self.flipping, self.holding, self.searched = [], [], ""
        self.is_search_complete = False
        self.busy = self.problem = ""
        self._fill()

    @rx.event()
    def choose(self, voter: str, choice: str) -> None:
        """Choose an option for an agent."""
        try:
            self._chosen = {**self._chosen, parse_voter_name(voter): parse_what_if_choice(choice)}
        except (NoSuchFault, NotSupposable) as error:
            self.problem = str(error)
            return
        self.problem, self.agents = "", build_agent_fault_rows(self._chosen)

    @rx.event()
    async def suppose_nothing(self) -> None:
        """Reset the form to the recorded conditions."""
        recording = await self._recording()
        self._chosen = dict(recording.run.faults) if recording else {}
        self.problem = ""
        self._fill()

    @rx.event()
    def cancel(self) -> None:
        self._turn += 1
        self.busy = ""

    @rx.event(background=True)
    async def suppose(self, form: dict[str, str]) -> EventSpec | None:
        """Repeat the recorded vote under the conditions in the form."""
        async with self:
            if self.busy:
                return None
            recording = await self._recording()
            if recording is None:
                return None
            try:
                question = parse_what_if_form(form if isinstance(form, dict) else {}, self._chosen, recording)
            except NotSupposable as error:
                self.problem = str(error)
                return None
            turn = self._begin(f"Repeating the vote, {question.title}")

        def take(replay: Replay) -> None:
            self.view = build_what_if_view(recording, question, replay)

        await self._compute(_replay_vote(recording, question), take, turn)
        return rx.scroll_to("what-if")

    @rx.event(background=True)
    async def search(self) -> None:
        """Search for individual changes to the conditions that would alter the recorded decision."""
        async with self:
            if self.busy:
                return
            recording = await self._recording()
            if recording is None:
                return
            turn = self._begin("Searching for what changes the decision")
            self.flipping, self.holding, self.searched = [], [], "No variation has been tried yet"
            self.is_search_complete = False
        await self._compute(_search_variants(recording), self._hear, turn)

    async def _compute[T](self, source: AsyncGenerator[T], take: Callable[[T], None], turn: int) -> None:
        """Pass the results of a source to `take` until the viewer leaves or starts another computation."""
        problem = ""
        presence = Presence(self.router.session.client_token)

        async def wanted() -> bool:
            async with self:
                return self._turn == turn and presence.lasts()

        try:
            async for each in stream_while_wanted(source, wanted):
                async with self:
                    if self._turn == turn:
                        take(each)
        except (NotReplayable, TooManyAsked, TookTooLong, NotRunning) as error:
            problem = format_as_label(str(error))
        except Exception as error:  # show any error to the viewer, and enable the controls again
            log.exception("recording=<%s> | counterfactual was not computed", self.name)
            problem = f"The vote could not be repeated: {error}"
        async with self:
            if self._turn == turn:
                self.busy, self.problem = "", problem

    def _hear(self, tried: TriedWhatIf) -> None:
        row = build_tried_variant_row(tried.replayed)
        if row.flips:
            self.flipping = [*self.flipping, row][:_MAX_SEARCH_ROWS]
        else:
            self.holding = [*self.holding, row][:_MAX_SEARCH_ROWS]
        self.share = round(100 * tried.done / tried.whole, 1)
        self.searched = f"{len(self.flipping)} of {tried.done} variations change the decision"
        self.is_search_complete = tried.done == tried.whole
        if not self.is_search_complete:
            self.searched += f"; {tried.whole - tried.done} are left to try"

    def _begin(self, what: str) -> int:
        self._turn += 1
        self.busy, self.problem, self.share = what, "", 0
        return self._turn

    def _fill(self) -> None:
        self.agents, self.required = build_agent_fault_rows(self._chosen), str(load_quorum_rule().required)
        self.written_anew += 1

    async def _recording(self) -> Recording | None:
        """Load the recording that this state belongs to. Return None if the viewer has since opened a different
        recording.
        """
        shown = await self.get_state(TransparencyState)
        if not self.name or shown.name != self.name:
            self.problem = "Choose a recording first."
            return None
        recording = await shown._recording()
        if recording is None:
            self.problem = shown.problem
        return recording


async def _replay_vote(recording: Recording, question: WhatIfQuestion) -> AsyncGenerator[Replay]:
    yield await get_recording_services().counterfactuals.ask(recording, question)


async def _search_variants(recording: Recording) -> AsyncGenerator[TriedWhatIf]:
    async with contextlib.aclosing(get_recording_services().counterfactuals.search(recording)) as search:
        async for each in search:
            yield each
