"""The event handlers of what people do with an incident, and of their questions about it."""

import reflex as rx
from reflex_base.event import EventSpec

from ...backtest.folder import UnknownBacktest
from ...domain.base import IncidentId, Value
from ...replay.recording import UnreadableRecording
from ...store import UnknownIncident
from ...views.operations import Operations
from ...views.pages.questions import LONGEST_QUESTION, Answer, ask_model, search
from ..operator import CALLER, TOAST, OperatorState, act
from ..services import NotRunning, running
from .commands import Form, carry_out


class PeopleState(OperatorState):
    """An operator's commands. `undoable` names the last control if it can be undone."""

    undoable: str = ""
    _undo: Form = {}

    @rx.event(background=True)
    async def command(self, form: Form) -> None:
        """Run the command that the form names."""
        control = TOAST + str(form.get("do"))[:40]

        async def work(operations: Operations, by: str) -> str:
            async with self:
                self.undoable = ""
            done = await carry_out(operations, by, form)
            if done.undo is not None:
                async with self:
                    self.undoable, self._undo = control, {**form, **done.undo}
            return done.notice

        await act(self, control, work)

    @rx.event()
    def undo(self) -> EventSpec | None:
        """Send the command that takes the last one back."""
        return PeopleState.event_handlers["command"]({**self._undo}) if self.undoable else None


class VariantRow(Value):
    """The vote with one thing left out."""

    title: str
    cause: str
    decision: str
    why: str
    flips: bool


class InquiryState(OperatorState):
    """One viewer's last answer and last repeated vote, each with the incident that it is about."""

    asked_about: str = ""
    answer: Answer = Answer()
    repeated: str = ""
    variants: list[VariantRow] = []

    @rx.event(background=True)
    async def ask(self, form: Form) -> None:
        """Answer a question from the incident's evidence: by search, then for a responder by a model, which costs."""
        name, question = str(form.get("incident"))[:200], str(form.get("question", ""))[:LONGEST_QUESTION]
        try:
            data = await running().live.pages.incident(name)
        except (NotRunning, UnknownIncident, UnreadableRecording, UnknownBacktest) as error:
            async with self:
                self.asked_about, self.answer = name, Answer(text=f"No answer: {error}")
            return
        async with self:
            self.asked_about, self.answer = name, search(question, data)
            advisor = running().operations.advisor if CALLER.get().rights.has_somewhere("respond") else None
        if advisor is None or not advisor.hears(data.record.incident):
            return

        async def work(operations: Operations, by: str) -> str:
            answer = await ask_model(advisor, question, data)
            async with self:
                self.asked_about, self.answer = name, answer or search(question, data)
            return "" if answer else "No language model answered from the evidence."

        await act(self, "ask", work)

    @rx.event(background=True)
    async def repeat_vote(self, form: Form) -> None:
        """Repeat the last vote with each agent and signal left out. It queries the sources, so it needs an operator."""
        incident = IncidentId(str(form.get("incident"))[:200])

        async def work(operations: Operations, by: str) -> str:
            found, differs = await operations.stored_votes.repeat(incident)
            async with self:
                self.repeated = incident
                self.variants = [
                    VariantRow(
                        title=each.title.capitalize() + (" agent" if each.suppose.absent else ""),
                        cause=each.cause or "no cause found",
                        decision=("Not run: " if each.ending == "kept_back" else "") + each.decision,
                        why=each.why.replace("voters", "agents")
                        + (", in a second round" if len(each.rounds) > 1 else ""),
                        flips=each.flips,
                    )
                    for each in found
                ]
            return f"{sum(each.flips for each in found)} of {len(found) - 1} change the decision. {differs}"

        await act(self, "what-if", work)
