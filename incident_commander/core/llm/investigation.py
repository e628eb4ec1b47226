"""Defines the record of a language model's investigation: its steps, its conclusion and the suggested causes.

All text in these values is untrusted. It contains the same placeholders, such as `[EMAIL_1]`, that the model saw.
"""

import html
import re
from collections.abc import Iterable
from decimal import Decimal
from typing import Literal

from pydantic import Field

from ..base import ServiceName, UtcDatetime, Value
from ..diagnosis.findings import FaultKind
from ..event import Event, EventKind
from ..fixes.plan import Action, AgentOpinion, Plan
from ..marks import has_kind, mark_text
from .usage import Usage

MODEL_EVENTS: tuple[EventKind, ...] = ("model.started", "model.step", "model.finished")
"""The kinds of event that record a model's investigation.

The payload of the first kind is a ModelInvestigation without steps. The payload of the second is `{number, step:
Step}`. The payload of the third is the result of the investigation, also without steps.
"""
NO_FIX_CHOSEN = mark_text("no_fix_chosen", "No fix was chosen.")
"""Is part of `ModelInvestigation.ended`, before the reason, if the question about the fix could not be answered."""

Role = Literal["cause", "victim", "unrelated"]
"""How a model judged a service. Only earlier versions stored victims and unrelated services."""
Outcome = Literal["cause", "nothing_wrong", "faulty_alert", "cannot_tell"]
Confidence = Literal["low", "medium", "high"]
CALL_SEPARATOR = ", from "  # Between the section and the tool call in a citation's `source`. It is a stored format.


class Citation(Value):
    """A quotation in a model's answer, verified against the model's input.

    Attributes:
        line: The whole line that contains the quotation.
        source: The section of the incident summary, or the tool call, that the line comes from.
        service: The service that the line is about, or None if it is not about a single service.
    """

    quote: str
    line: str
    source: str
    service: ServiceName | None = None


class ServiceJudgement(Value):
    """A model's answer about one service, after its citations were checked.

    Attributes:
        check_next: What a person should check next; may be empty.
        next_service: The service that the model wanted to examine next, in an investigation by an earlier version.
    """

    service: ServiceName
    role: Role
    fault: FaultKind
    explanation: str
    citations: tuple[Citation, ...] = ()
    check_next: str = ""
    next_service: ServiceName | None = None


class SuggestedCause(ServiceJudgement):
    """A cause that a model suggests. It never changes the verdict, and the agents do not vote on it.

    Attributes:
        agrees: Whether the built-in checks had already found this service and kind of fault.
        actions: The actions from the catalogue that a person can order to fix this cause. Code selects them from the
            possible fixes, if there is the same evidence for them that a proposal needs.
        confidence: The model's own confidence. It is None in an investigation by an earlier version.
        is_monitored: Whether `service` is a known component. If not, it is a name that the model found in the data,
            such as a host in an error message, and is untrusted text.
        link_to: The known component at the other end, if the fault is in the link between `service` and that component.
        is_simultaneous: Whether this is a separate fault that is present at the same time as the first cause. If not,
            a later cause is an alternative to the first.
    """

    agrees: bool = False
    actions: tuple[Action, ...] = ()
    confidence: Confidence | None = None
    is_monitored: bool = True
    link_to: ServiceName | None = Field(default=None, exclude_if=lambda name: name is None)
    is_simultaneous: bool = Field(default=False, exclude_if=lambda is_simultaneous: not is_simultaneous)


class Conclusion(Value):
    """What a model concluded about a whole incident, after its citations were checked.

    Attributes:
        outcome: For `cause`, the investigation's `suggestions` hold the ranked causes, and the other fields repeat
            those of the first one. The other outcomes have no suggestions.
        check_next: The model's steps for a person; may be empty. They are not verified, and may contain commands.
        title, summary: The conclusion in a few words, and in one plain sentence. Either may be empty. An
            investigation by an earlier version has neither.
        may_quote_diffs: Whether the model could read files on hosts, or diffs. Its texts are then only for people who
            are signed in.
    """

    outcome: Outcome
    confidence: Confidence
    explanation: str
    citations: tuple[Citation, ...] = ()
    check_next: str = ""
    title: str = Field(default="", exclude_if=lambda text: not text)
    summary: str = Field(default="", exclude_if=lambda text: not text)
    may_quote_diffs: bool = Field(default=False, exclude_if=lambda may_quote: not may_quote)


class ModelFix(Value):
    """The action that a model chose from those that were listed for it. It runs only if a person approves it.

    Attributes:
        plan: The action with its undo and its checks. Code has set all of it, and it has none of the model's words.
        reason: Why the model expects the action to help, in its own words.
        evidence: The cited metrics, object states or changes that show the fault in the action's target.
        withheld: Why the action is not proposed, in our own words. It is empty if the action is proposed.
        opinions: What each agent thinks of the plan. It is empty if the plan is withheld, and in a demo incident.
        dependents: The services that depend on the action's target, nearest first. It is None if `opinions` is empty.
    """

    plan: Plan
    reason: str = ""
    evidence: tuple[Citation, ...] = ()
    withheld: str = ""
    opinions: tuple[AgentOpinion, ...] = Field(default=(), exclude_if=lambda opinions: not opinions)
    dependents: tuple[ServiceName, ...] | None = Field(default=None, exclude_if=lambda services: services is None)


class ConversationStep(Value):
    """One step of a conversation with a model.

    Attributes:
        kind: Determines what the other fields contain. For `question`, `text` is the incident summary that was sent.
            For `call`, `text` is the error if the call to the model failed. For `tool`, `title` is the tool call and
            `text` is its result. For `answer`, `title` states the outcome. For `rejected`, `title` is the reason and
            `text` is the rejected claim.
        service, judgement: The service that was being examined and the answer about it. Only earlier versions, which
            asked about one service at a time, set them.
        usage: The usage records of a `call` step.
        invented: For a rejected claim, the quotations and numbers that were not found in the model's input.
        may_quote_diffs: As in `Conclusion`.
        summary: What a `tool` step did, in plain words and without any of the model's text. It may be empty.
    """

    kind: Literal["question", "call", "tool", "answer", "rejected"]
    service: ServiceName | None = None
    title: str
    text: str = ""
    judgement: ServiceJudgement | None = None
    usage: tuple[Usage, ...] = ()
    invented: tuple[str, ...] = ()
    may_quote_diffs: bool = Field(default=False, exclude_if=lambda may_quote: not may_quote)
    summary: str = Field(default="", exclude_if=lambda text: not text)

    @property
    def model_calls(self) -> tuple[Usage, ...]:
        """The usage records of the step's calls to a model, including the calls that failed."""
        return tuple(each for each in self.usage if each.service is not None and each.task not in ("guard", "retrieve"))


class ModelInvestigation(Value):
    """One investigation of an incident by a language model.

    Attributes:
        number: The position among the incident's investigations, starting at 1.
        leading: The services that the built-in checks suspected. They are not shown to the model.
        suggestions: The suggested causes, the likeliest first.
        conclusion: The accepted answer. It is None if there is none, and in an investigation by an earlier version.
        fix: The action that the model chose, or None if no action was possible or the model chose none.
        possible_fixes: The actions that the model could choose from.
        continues: The number of the investigation whose conversation this one continues, or None if it began anew.
        explains: The services whose alerts fit the conclusion. An alert of another service continues the conversation.
        ended: A sentence that explains why the investigation ended. Empty while it is running.
        was_urgent: Whether it could use the half of the daily budget that is reserved for urgent incidents.
    """

    number: int = 1
    started_at: UtcDatetime
    leading: tuple[ServiceName, ...] = ()
    steps: tuple[ConversationStep, ...] = ()
    suggestions: tuple[SuggestedCause, ...] = ()
    conclusion: Conclusion | None = None
    ended: str = ""
    fix: ModelFix | None = Field(default=None, exclude_if=lambda fix: fix is None)
    possible_fixes: tuple[Action, ...] = Field(default=(), exclude_if=lambda actions: not actions)
    continues: int | None = Field(default=None, exclude_if=lambda number: number is None)
    explains: tuple[ServiceName, ...] = Field(default=(), exclude_if=lambda services: not services)
    was_urgent: bool = Field(default=True, exclude_if=bool)

    @property
    def faults(self) -> tuple[SuggestedCause, ...]:
        """The first cause, and the separate faults that are present at the same time. Alternatives are left out."""
        return tuple(each for index, each in enumerate(self.suggestions) if index == 0 or each.is_simultaneous)

    @property
    def confident_faults(self) -> dict[int, SuggestedCause]:
        """The faults for which a fix may be proposed, by their position among the suggestions."""
        if self.conclusion is None or self.conclusion.confidence == "low":
            return {}
        return {self.suggestions.index(each): each for each in self.faults if each.confidence != "low"}

    @property
    def declined_fixes(self) -> tuple[Action, ...]:
        """The actions that were offered to the model, if it answered that it wants none of them."""
        return self.possible_fixes if has_kind(self.ended, "fixes_declined") else ()

    @property
    def has_answer(self) -> bool:
        """Whether the model suggested a cause or reached another conclusion, including that it cannot tell."""
        return bool(self.suggestions) or self.conclusion is not None

    @property
    def is_decided(self) -> bool:
        """Whether the model suggested a cause, or concluded that nothing is wrong or that the alert rule is faulty."""
        return bool(self.suggestions) or (self.conclusion is not None and self.conclusion.outcome != "cannot_tell")

    @property
    def usage(self) -> tuple[Usage, ...]:
        """The usage records of all calls to a model, including the calls that failed."""
        return tuple(each for step in self.steps for each in step.model_calls)

    @property
    def model(self) -> str:
        """The ID of the model that answered last, or an empty string if no model answered."""
        return next((each.model for each in reversed(self.usage) if not each.error), "")

    @property
    def tokens(self) -> int:
        """The total number of input and output tokens, as counted by the provider."""
        return sum((each.input_tokens or 0) + (each.output_tokens or 0) for each in self.usage)

    @property
    def distinct_tokens(self) -> int:
        """The tokens if each is counted once. Every call repeats the conversation, so this is the longest call."""
        return max(((each.input_tokens or 0) + (each.output_tokens or 0) for each in self.usage), default=0)

    @property
    def usd(self) -> Decimal | None:
        """The total cost of the calls whose price is known, or None if no price is known."""
        priced = [each.cost.usd for each in self.usage if each.cost.usd is not None]
        return sum(priced, Decimal(0)) if priced else None

    @property
    def rejected(self) -> tuple[ConversationStep, ...]:
        """The steps in which a claim by the model was rejected."""
        return tuple(step for step in self.steps if step.kind == "rejected")


TOOL_UNAVAILABLE = "A runbook or tool is not available"
"""The title of a `tool` step that is not a call by the model."""
ALL_FIXES_DECLINED = mark_text("fixes_declined", "The model chose none of the possible actions.")
"""Ends `ModelInvestigation.ended` if the model wanted no fix. Workers of version 0.5 would reject a field for that."""
INTERRUPTED = "The investigation was interrupted by a restart."
WRITING_QUESTION = mark_text("writing_question", "Which patch or command would end the fault?")
"""The title of the `question` step in which a model may write a fix that can run."""
FIX_WRITTEN = mark_text("fix_written", "The model wrote a fix.")
"""The title of the `answer` step that has the model's reason, the place and the text of a written fix."""
_BLOCK = re.compile(r'<data name="([^"]*)">\n(.*?)\n</data>', re.DOTALL)


def parse_data_blocks(step: ConversationStep) -> list[tuple[str, list[str]]]:
    """Return the name and the lines of each block of data that the model received in a step."""
    if step.kind not in ("question", "tool"):
        return []
    return [(html.unescape(name), html.unescape(lines).split("\n")) for name, lines in _BLOCK.findall(step.text)]


def extract_model_investigations(events: Iterable[Event]) -> tuple[ModelInvestigation, ...]:
    """Return the model investigations recorded in an incident's events, oldest first.

    Only the newest one can still be running.
    """
    found: dict[object, ModelInvestigation] = {}
    steps: dict[object, list[ConversationStep]] = {}
    for event in events:
        if event.kind == "model.step":
            steps.setdefault(event.payload["number"], []).append(ConversationStep.model_validate(event.payload["step"]))
        elif event.kind in MODEL_EVENTS:
            found[event.payload["number"]] = ModelInvestigation.model_validate(event.payload)
    return tuple(
        each.model_copy(
            update={
                "steps": tuple(steps.get(number, ())),
                "ended": each.ended or ("" if place == len(found) else INTERRUPTED),
            }
        )
        for place, (number, each) in enumerate(found.items(), 1)
    )
