"""Every step of a model's investigations, with the tokens and the cost, for a recording or a stored incident."""

from datetime import datetime
from itertools import groupby

from incident_commander.core.base import Value
from incident_commander.core.llm.investigation import ConversationStep, ModelInvestigation
from incident_commander.core.llm.usage import Usage
from incident_commander.core.record import IncidentRecord
from incident_commander.core.texts import wording as text
from incident_commander.core.texts.fault_texts import format_fault_phrase
from incident_commander.incidents.model.follow_up import is_awaiting_request

from ..local_times import Verbatim
from ..usage_text import describe_call_cost, describe_token_usage
from .progress import describe_model_activity, format_start_time, list_model_investigations
from .steps import build_step_lines, is_tool_call
from .suggestions import CitedLine, SuggestionRow, build_cited_lines, build_conclusion_rows

MAX_INVESTIGATIONS = 5
"""The number of recent investigations that are shown. The API returns all of them."""

_KINDS = {
    "question": ("Question", "Show the data that was sent"),
    "call": ("Call", ""),
    "tool": ("Tool", "Show the result"),
    "answer": ("Answer", "Show the answer"),
    "rejected": ("Rejected", "Show the claim"),
}
"""The label of each kind of step, and the text of the link that expands the step's details."""

ONLY_ON_REQUEST = "A language model investigates a low-severity incident only on request."


class ModelStepRow(Value):
    """One step.

    Attributes:
        notes: The sentences that are shown below the title.
        data: The full text of the step, or an empty string. It is shown when the link labelled `opens` is clicked.
    """

    kind: str
    label: str
    title: str
    notes: tuple[str, ...] = ()
    cited: tuple[CitedLine, ...] = ()
    data: Verbatim = ""
    opens: str = ""


class ExaminedRow(Value):
    """The investigation steps for one service. `service` is empty for steps that concern no particular service."""

    service: str
    steps: tuple[ModelStepRow, ...]


class TraceRow(Value):
    """One investigation.

    Attributes:
        kind, source: The provenance of the model's answers. `source` is empty if no model answered.
        totals: A summary of the investigation's calls, rejected claims, tokens and cost.
        conclusion: The ranked causes, or the conclusion if it is not a cause. It is empty for an investigation by an
            earlier version, whose answers are in its steps.
    """

    title: str
    model: str
    kind: str
    source: str
    outcome: str
    totals: str
    running: bool
    examined: tuple[ExaminedRow, ...]
    conclusion: tuple[SuggestionRow, ...] = ()


def build_model_trace_rows(record: IncidentRecord, now: datetime, *, recorded: bool = False) -> tuple[TraceRow, ...]:
    """Return the investigations, newest first."""
    shown = list_model_investigations(record, now)[-MAX_INVESTIGATIONS:]
    return tuple(_trace(each, recorded) for each in reversed(shown))


def explain_missing_model_trace(record: IncidentRecord) -> str:
    """Describe why no model investigated an incident. Return an empty string if there was an investigation."""
    if record.model_investigations:
        return ""
    if record.ai_answers.investigation is not None:
        return "An earlier version investigated this incident, and did not record its steps."
    is_confirmed = record.diagnosis is not None and record.diagnosis.verdict == "confirmed"
    if is_confirmed and not record.incident.traits.followed_up:
        return "The built-in checks confirmed the cause. A model checks a confirmed cause only in a real incident."
    if is_awaiting_request(record):
        return ONLY_ON_REQUEST
    return "No model has investigated this incident."


def _trace(investigation: ModelInvestigation, recorded: bool) -> TraceRow:
    answered = next((each.provenance for each in reversed(investigation.usage) if not each.error), None)
    counts = (
        text.format_count(len(investigation.usage), "model call"),
        text.format_count(sum(map(is_tool_call, investigation.steps)), "tool call"),
        text.format_count(len(investigation.rejected), "rejected claim"),
        text.format_count(investigation.tokens, "token") if investigation.tokens else "",
        describe_call_cost([each for step in investigation.steps for each in step.usage if each.service is not None]),
    )
    started = f"started at {format_start_time(investigation)}"
    in_words = {each.number: each.in_one_line for each in build_step_lines(investigation)}
    continued = "" if investigation.continues is None else f", continuing investigation {investigation.continues}"
    return TraceRow(
        title=f"Investigation {investigation.number}, {started}{continued}",
        model=investigation.model,
        kind="recorded" if recorded else answered.kind if answered else "",
        source=answered.source if answered else "",
        outcome=_outcome(investigation),
        totals=", ".join(filter(None, counts)),
        running=not investigation.ended,
        conclusion=build_conclusion_rows(investigation),
        examined=tuple(
            ExaminedRow(
                service=service or "", steps=tuple(_step(step, in_words.get(number, "")) for number, step in steps)
            )
            for service, steps in groupby(enumerate(investigation.steps), lambda each: each[1].service)
        ),
    )


def _outcome(investigation: ModelInvestigation) -> str:
    if not investigation.ended:
        return describe_model_activity(investigation)
    if investigation.conclusion is not None:
        return investigation.ended
    causes = text.join_with_and([format_fault_phrase(each.fault, each.service) for each in investigation.suggestions])
    return f"{f'Suggested by the model: {causes}.' if causes else 'There is no suggestion.'} {investigation.ended}"


def _step(step: ConversationStep, in_words: str) -> ModelStepRow:
    label, opens = _KINDS[step.kind]
    row = ModelStepRow(kind=step.kind, label=label, title=step.title)
    if step.kind == "call":
        calls = (_call(each) for each in step.usage if each.service is not None)
        return row.updated({"notes": tuple(filter(None, (*calls, step.text)))})
    if (found := step.judgement) is not None:
        notes = (
            found.explanation,
            found.check_next and f"Check next: {found.check_next}",
            found.next_service and f"The model asked to examine {found.next_service} next.",
        )
        return row.updated({"notes": tuple(filter(None, notes)), "cited": build_cited_lines(found.citations)})
    if is_tool_call(step) and step.text:
        row = row.updated({"title": in_words, "notes": (step.title,)})
    return row.updated({"data": step.text, "opens": opens})


def _call(usage: Usage) -> str:
    is_counted = usage.input_tokens is not None or usage.output_tokens is not None
    parts = (
        usage.model or usage.service,
        text.format_milliseconds(usage.latency_ms) if usage.latency_ms else "",
        describe_token_usage(usage.input_tokens, usage.output_tokens) if is_counted else "",
        "from the cache" if usage.cached else describe_call_cost([usage]),
        "failed" if usage.error else "",
    )
    return " · ".join(filter(None, parts))
