"""Extracts from an incident's ledger events what language models did, and what people said about their conclusions."""

from dataclasses import dataclass, field
from datetime import datetime
from decimal import Decimal
from typing import Annotated, NamedTuple

from pydantic import BeforeValidator, PlainSerializer

from incident_commander.core.diagnosis.labels import CauseLabel, StatedFault
from incident_commander.core.diagnosis.stated_faults import Review, list_concluded_faults, review_concluded_faults
from incident_commander.core.event import EventKind
from incident_commander.core.llm.investigation import ConversationStep, ModelInvestigation
from incident_commander.core.llm.proposals import find_proposal
from incident_commander.core.llm.usage import Usage
from incident_commander.core.store.repositories.milestones import Milestone

from .model_fixes import FixResult

MODEL_FACT_EVENTS: tuple[EventKind, ...] = ("model.step", "model.finished", "cause.labelled")
"""The kinds of event with which an incident's facts about models begin. A label can precede the model's conclusion."""


class ModelKey(NamedTuple):
    """A model's ID, and who served it. The same model counts separately for each provider."""

    model: str
    source: str


class Concluded(NamedTuple):
    """A conclusion other than "cannot tell". `number` identifies its investigation, and `sequence` its event."""

    number: int
    sequence: int
    started_at: datetime
    at: datetime
    faults: tuple[StatedFault, ...]


@dataclass(slots=True)
class ModelWork:
    """What one model did in one incident.

    Attributes:
        priced_calls, unpriced_calls: The answered calls with and without a known price. A refused call costs nothing.
        usd: The cost of the priced calls.
        conclusions: The model's conclusions, oldest first.
        has_proposed: Whether the model proposed a fix.
    """

    priced_calls: int = 0
    unpriced_calls: int = 0
    usd: Decimal = Decimal(0)
    conclusions: list[Concluded] = field(default_factory=list)
    has_proposed: bool = False

    def add_call(self, call: Usage) -> None:
        """Add the cost of a call."""
        if not (call.requests and call.provenance.available):
            return
        if call.cost.usd is None:
            self.unpriced_calls += 1
        else:
            self.priced_calls += 1
            self.usd += call.cost.usd


_WorkByModel = Annotated[
    dict[ModelKey, ModelWork],
    PlainSerializer(lambda work: list(work.items()), return_type=list[tuple[ModelKey, ModelWork]]),
    BeforeValidator(lambda pairs: {tuple(key): work for key, work in pairs}),
]
"""It is stored as a list of pairs, because the keys of a JSON object can only be strings."""


@dataclass(slots=True)
class ModelFacts:
    """The work of each model in one incident, and the cause that a person gave for it.

    Attributes:
        authors: The model that answered last in each investigation, by the number of the investigation.
        labelled_at: The sequence number of the label's event.
        fixes: The result of each fix that has one, by the number of the investigation that proposed it.
    """

    work: _WorkByModel = field(default_factory=dict)
    authors: dict[int, ModelKey] = field(default_factory=dict)
    label: CauseLabel | None = None
    labelled_at: int = 0
    fixes: dict[int, FixResult] = field(default_factory=dict)

    @property
    def has_proposal(self) -> bool:
        """Whether any model proposed a fix."""
        return any(each.has_proposed for each in self.work.values())

    def add(self, event: Milestone) -> None:
        """Update the facts with the incident's next event."""
        match event.kind:
            case "model.step":
                self._called(int(str(event.payload["number"])), ConversationStep.model_validate(event.payload["step"]))
            case "model.finished":
                self._finished(ModelInvestigation.model_validate(event.payload), event)
            case "cause.labelled":
                self.label, self.labelled_at = CauseLabel.model_validate(event.payload), event.sequence
            case "label.withdrawn":
                self.label = None

    def review(self, work: ModelWork) -> Review | None:
        """Return whether a person confirmed or corrected a model's conclusion, or None if nobody has.

        The label is compared with the conclusion that the person could see. If the person was faster than the model,
        it is compared with the model's first conclusion.
        """
        if self.label is None or not work.conclusions:
            return None
        seen = [each for each in work.conclusions if each.sequence < self.labelled_at]
        judged = seen[-1] if seen else work.conclusions[0]
        return (
            "confirmed"
            if judged.number == self.label.model_investigation
            else review_concluded_faults(judged.faults, self.label)
        )

    def fixes_of(self, model: ModelKey) -> list[FixResult]:
        """Return the results of the fixes that a model proposed."""
        return [result for number, result in self.fixes.items() if self.authors.get(number) == model]

    def _called(self, number: int, step: ConversationStep) -> None:
        for call in step.model_calls:
            key = ModelKey(call.model, call.provenance.source)
            self.work.setdefault(key, ModelWork()).add_call(call)
            if not call.error:
                self.authors[number] = key

    def _finished(self, done: ModelInvestigation, event: Milestone) -> None:
        if done.is_decided and (author := self.authors.get(done.number)):
            faults = list_concluded_faults(done, with_names=True)
            concluded = Concluded(done.number, event.sequence, done.started_at, event.occurred_at, faults)
            self.work[author].conclusions.append(concluded)
            self.work[author].has_proposed |= find_proposal(done) is not None
