"""The AI services' answers in a recorded response, each with its source, and the time and cost of every call."""

from collections.abc import Iterator, Sequence

from incident_commander.core.base import Value
from incident_commander.core.llm.requests import AiAnswers, Suspicion
from incident_commander.core.llm.usage import ENDPOINT_KINDS, ReasoningTask, Usage
from incident_commander.core.texts import wording as text
from incident_commander.demo.replay.recording import Recording

from ..incident.insights import InsightRow, build_insight_rows, identify_answering_service, truncate_external_text
from ..model.trace import TraceRow, build_model_trace_rows, explain_missing_model_trace
from ..usage_text import describe_call_cost, describe_token_usage
from .requests import RequestRow, build_ai_request_rows

_TASKS: dict[ReasoningTask, str] = {
    "classify": "Severity",
    "match": "Kind of problem",
    "analyse": "Suspected cause",
    "investigate": "Investigation",
    "draft": "Draft",
    "embed": "Embedding",
    "retrieve": "Documents",
    "ask": "Knowledge",
    "remember": "Store in memory",
    "recall": "Memory",
    "guard": "Guardrail",
    "answer": "Answer to a question",
}


class CallRow(Value):
    """One call to an AI service.

    `by` names an AWS service only if that service answered. If the call failed, `failed` gives the reason.

    Attributes:
        again: Whether the answer came from the cache, in which case no request was sent and no cost was incurred.
        stand_in: Whether the call went to a stand-in server, in which case it has no duration, tokens or cost.
    """

    task: str
    agent: str
    by: str
    source: str
    model: str
    latency: str
    tokens: str
    cost: str
    request: str
    failed: str
    fell_back: str
    again: bool
    stand_in: bool = False


class RecordedServicesView(Value):
    """The Services tab. It is empty if there were no calls.

    Attributes:
        without_trace: Why no model investigated the incident. It is empty if there was an investigation.
        investigated_by: Where the investigation's answers came from, if that was a model endpoint.
        requests: The requests to AWS services that went to a stand-in server.
        has_guardrail: False if a stand-in server took the guardrail's place.
        totals: The requests and cost of all calls.
        sources: Each source of answers, with the services that it answered for.
    """

    answers: tuple[InsightRow, ...] = ()
    traces: tuple[TraceRow, ...] = ()
    without_trace: str = ""
    investigated_by: str = ""
    requests: tuple[RequestRow, ...] = ()
    has_guardrail: bool = True
    calls: tuple[CallRow, ...] = ()
    guarded: tuple[str, ...] = ()
    trouble: str = ""
    totals: str = ""
    sources: tuple[tuple[str, str], ...] = ()


def build_ai_services_view(recording: Recording) -> RecordedServicesView:
    """Return the questions and answers, ordered by response stage. The result is empty if no service was asked."""
    record = recording.shown_record
    if record is None:
        return RecordedServicesView()
    ai_answers = record.ai_answers
    draft = _said(ai_answers, "draft", "Summary of how it ended", ai_answers.draft.text) if ai_answers.draft else ()
    answers = (*_opinions(ai_answers), *build_insight_rows(ai_answers), *draft)
    return RecordedServicesView(
        answers=tuple(_as_recorded(row) for row in answers),
        investigated_by=_describe_endpoint_investigation(recording, record.ai_usage),
        requests=build_ai_request_rows(record.ai_usage),
        has_guardrail=not any(each.is_stand_in and each.task == "guard" for each in record.ai_usage),
        traces=build_model_trace_rows(record, recording.recorded_at, recorded=True),
        without_trace=explain_missing_model_trace(record),
        calls=tuple(_call(usage) for usage in record.ai_usage),
        guarded=tuple(dict.fromkeys(truncate_external_text(each) for each in ai_answers.guarded)),
        trouble=truncate_external_text(ai_answers.trouble),
        totals=_totals(record.ai_usage),
        sources=_sources(record.ai_usage),
    )


def _sources(usage: Sequence[Usage]) -> tuple[tuple[str, str], ...]:
    services: dict[str, dict[str, None]] = {}
    for each in usage:
        if not each.error:
            services.setdefault(each.provenance.source, {})[each.service or "Local"] = None
    return tuple((source, text.join_with_and(tuple(names))) for source, names in services.items())


def _describe_endpoint_investigation(recording: Recording, usage: Sequence[Usage]) -> str:
    kind = next((ENDPOINT_KINDS[each.service] for each in usage if each.service in ENDPOINT_KINDS), None)
    if kind is None:
        return ""
    return (
        f"This was recorded {recording.date_and_version}. The model answered through an {kind}, which counted the "
        "tokens. Strands, AWS's open-source agent library, ran the conversation locally."
    )


def _opinions(ai_answers: AiAnswers) -> Iterator[InsightRow]:
    if ai_answers.severity is not None:
        yield from _said(ai_answers, "classify", "Severity", text.format_as_label(ai_answers.severity.severity))
    if ai_answers.analysis is not None:
        asked = f" Next question: {ai_answers.analysis.next_question}" if ai_answers.analysis.next_question else ""
        yield from _said(ai_answers, "analyse", "Suspected cause", _causes(ai_answers.analysis.suspicions) + asked)
    if ai_answers.investigation is not None:
        found = ai_answers.investigation
        looked = f"It looked at {'; '.join(found.looked_at)}" if found.looked_at else ""
        ended = f"It stopped: {found.ended}" if found.ended else ""
        told = (part.strip().rstrip(".") for part in (_causes(found.suspicions), found.summary, looked, ended))
        yield from _said(ai_answers, "investigate", "Investigation", " ".join(f"{part}." for part in told if part))
    if ai_answers.pattern is not None:
        kind = ai_answers.pattern.category or "No known pattern"
        yield from _said(ai_answers, "match", "Kind of problem", f"{kind}: {ai_answers.pattern.reasoning}")


def _said(ai_answers: AiAnswers, task: ReasoningTask, label: str, said: str) -> Iterator[InsightRow]:
    usage = ai_answers.by(task)
    if usage is not None:
        answered = (identify_answering_service(usage, "Built-in checks"),)
        yield InsightRow(name=task, label=label, text=truncate_external_text(said), sources=(), answered=answered)


def _causes(suspicions: Sequence[Suspicion]) -> str:
    if not suspicions:
        return "Inconclusive."
    return " ".join(f"{text.format_as_label(each.fault)} in {each.service}: {each.reason}." for each in suspicions)


def _as_recorded(row: InsightRow) -> InsightRow:
    answered = tuple(each.model_copy(update={"kind": "recorded"}) for each in row.answered)
    return row.model_copy(update={"answered": answered})


def _call(usage: Usage) -> CallRow:
    answered = not usage.error
    return CallRow(
        task=_TASKS[usage.task],
        agent=text.format_as_label(usage.agent),
        by=(usage.service or "Local") if answered else "Nobody",
        source=usage.provenance.source if answered else "",
        model=usage.model,
        latency=text.format_milliseconds(usage.latency_ms) if usage.latency_ms else "",
        tokens=describe_token_usage(usage.input_tokens, usage.output_tokens),
        cost="" if usage.is_stand_in else describe_call_cost([usage]),
        request=usage.request_id,
        failed=truncate_external_text(usage.error),
        fell_back=truncate_external_text(usage.fell_back),
        again=usage.cached,
        stand_in=usage.is_stand_in,
    )


def _totals(usage: Sequence[Usage]) -> str:
    unanswered = sum(each.requests for each in usage if each.is_stand_in)
    told = (
        f"{text.format_count(sum(each.requests for each in usage), 'request')} sent" if usage else "",
        f"{unanswered} to a stand-in server" if unanswered else "",
        describe_call_cost(each for each in usage if not each.is_stand_in),
    )
    return ", ".join(filter(None, told))
