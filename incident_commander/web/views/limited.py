"""Redacts incident data for readers who have access to only some services, or who are not signed in.

It hides the Kubernetes defects of other services, and the input that was sent to the model. From readers who are not
signed in, it hides the link to the call, the briefs of fixes, and all text of a model that could read the diffs of
files on hosts. Neither kind of reader sees the silences that an acknowledgement records.

A visitor who watches a demo incident sees neither people's notes, nor what was found in the team's own documents.
"""

from collections.abc import Iterator, Sequence

from incident_commander.core.base import JsonObject, Value
from incident_commander.core.diagnosis.findings import Defect, Diagnosis, Hypothesis
from incident_commander.core.event import Event
from incident_commander.core.fixes.followed import hide_brief
from incident_commander.core.fixes.written import WRITTEN_FIX_EVENTS
from incident_commander.core.llm.investigation import (
    CALL_SEPARATOR,
    MODEL_EVENTS,
    TOOL_UNAVAILABLE,
    Citation,
    Conclusion,
    ConversationStep,
    ModelInvestigation,
    ServiceJudgement,
)
from incident_commander.core.llm.model_text import STEP_TITLES, conceal_model_text
from incident_commander.core.llm.opinion import build_model_opinion
from incident_commander.core.llm.requests import AiAnswers
from incident_commander.core.record import IncidentRecord
from incident_commander.core.texts.model_texts import WITHHELD, prepare_opinion_for_message, remove_untrusted_name
from incident_commander.diagnosis.call_graph import find_service_names_in_text

Within = Sequence[str] | None
"""The services that a reader may see, in lower case; None for all."""

SIGN_IN = "The model's output can quote configuration files, so it is shown only to people who are signed in."
HIDDEN_CALL = "Sign in to see the link."


def redact_record(record: IncidentRecord, within: Within, *, is_signed_in: bool = False) -> IncidentRecord:
    """Return an incident's record with its events redacted by `redact_events`."""
    events = redact_events(record.events, within, is_signed_in=is_signed_in)
    return record if events == record.events else IncidentRecord(record.incident, events)


def redact_record_for_messages(record: IncidentRecord, *, may_quote: bool) -> IncidentRecord:
    """Return a record in which the model's conclusions have only the text that a message may contain."""

    def redacted(event: Event) -> Event:
        done = _investigation_for_messages(ModelInvestigation.model_validate(event.payload), record, may_quote)
        return event.updated({"payload": done.model_dump(mode="json")})

    events = (redacted(each) if each.kind == "model.finished" else each for each in redact_events(record.events, None))
    return IncidentRecord(record.incident, tuple(events))


def _investigation_for_messages(
    whole: ModelInvestigation, record: IncidentRecord, may_quote: bool
) -> ModelInvestigation:
    suggestions = (remove_untrusted_name(each).updated({"explanation": ""}) for each in whole.suggestions)
    conclusion = whole.conclusion
    if opinion := build_model_opinion(whole, None):
        conclusion = prepare_opinion_for_message(opinion, record.incident, may_quote=may_quote).conclusion
    return whole.updated({"suggestions": tuple(suggestions), "conclusion": conclusion})


def redact_events(events: Sequence[Event], within: Within, *, is_signed_in: bool = False) -> tuple[Event, ...]:
    """Redact event data that the reader is not allowed to see. A redacted event no longer matches its hash."""
    if within is not None and not within:
        events = list(_keep_simulated_part(events))
    if within is not None or not is_signed_in:
        events = [_hide_silences(_hide_written_fix(event)) for event in events]
    shown = events if is_signed_in else (hide_brief(_hide_call(_without_diffs(event))) for event in events)
    return tuple(shown) if within is None else tuple(_event(each, within) for each in shown)


def redact_diagnosis(diagnosis: Diagnosis, within: Within) -> Diagnosis:
    """Redact a diagnosis for a reader who has access to only some services.

    The side notes of other services are removed, and those services are removed from each defect's list of affected
    services.
    """
    if within is None:
        return diagnosis
    affected = {name for each in diagnosis.hypotheses if each.defect for name in each.defect.affected}
    radius = (name for name in diagnosis.blast_radius if name not in affected or name.lower() in within)
    notes = (_defect(each, within) for each in diagnosis.side_notes if each.service.lower() in within)
    # The first cause belongs to the incident. Another defect is no more than a side note with a probability.
    shown = (
        each for each in diagnosis.hypotheses if each.rank == 1 or not each.defect or each.service.lower() in within
    )
    causes = (_hypothesis(each, within) for each in shown)
    return diagnosis.updated({"hypotheses": tuple(causes), "blast_radius": tuple(radius), "side_notes": tuple(notes)})


def _keep_simulated_part(events: Sequence[Event]) -> Iterator[Event]:
    """Yield the events without what people and the team's own AI resources have added to a demo incident."""
    for event in events:
        if event.clock != "simulated":
            yield event
        elif event.kind == "counsel.given":
            yield event.updated({"payload": _keep_opinions(AiAnswers.model_validate(event.payload))})
        elif event.kind != "incident.noted":
            yield event.updated({"payload": conceal_model_text(event)})


def _keep_opinions(answers: AiAnswers) -> JsonObject:
    """Keep what the AI services made of the alerts. Their errors and models can name an AWS account's resources."""
    usage = tuple(call.updated({"model": "", "error": "", "fell_back": ""}) for call in answers.usage if not call.error)
    return AiAnswers(severity=answers.severity, pattern=answers.pattern, usage=usage).model_dump(mode="json")


def _hide_written_fix(event: Event) -> Event:
    return event.updated({"payload": conceal_model_text(event)}) if event.kind in WRITTEN_FIX_EVENTS else event


def _hide_silences(event: Event) -> Event:
    """Remove the silences that an acknowledgement records for paging. They can be those of any service."""
    if event.kind != "incident.taken":
        return event
    return event.updated({"payload": {name: value for name, value in event.payload.items() if name != "silences"}})


def _hide_call(event: Event) -> Event:
    """Hide the link to a call, with which anybody could join it."""
    has_link = event.kind == "call.set" and event.payload["link"]
    return event.updated({"payload": {"link": HIDDEN_CALL}}) if has_link else event


def _without_diffs(event: Event) -> Event:
    """Remove a model's input and its own words from an event, if they may quote a diff."""
    part = event.payload.get("step" if event.kind == "model.step" else "conclusion")
    if event.kind not in MODEL_EVENTS or not (isinstance(part, dict) and part.get("may_quote_diffs")):
        return event
    if event.kind == "model.step":
        return _event(event, ())
    whole = ModelInvestigation.model_validate(event.payload)
    hidden = {"explanation": SIGN_IN, "citations": (), "check_next": ""}
    redacted = {
        "suggestions": tuple(remove_untrusted_name(each).updated(hidden) for each in whole.suggestions),
        "conclusion": whole.conclusion and whole.conclusion.updated({**hidden, "title": "", "summary": ""}),
        "fix": whole.fix and whole.fix.updated({"reason": ""}),
    }
    return event.updated({"payload": whole.updated(redacted).model_dump(mode="json")})


def _event(event: Event, within: Sequence[str]) -> Event:
    whole: Value
    limited: Value
    match event.kind:
        case "diagnosis.made":
            whole = Diagnosis.model_validate(event.payload)
            limited = redact_diagnosis(whole, within)
        case "model.started" | "model.finished":
            whole = ModelInvestigation.model_validate(event.payload)
            limited = _investigation(whole, within)
        case "action_item.followed" if str(event.payload["service"]).lower() not in within:
            return hide_brief(event)
        case "model.step":
            step = _step(ConversationStep.model_validate(event.payload["step"]), within)
            return event.updated({"payload": {**event.payload, "step": step.model_dump(mode="json")}})
        case _:
            return event
    return event if limited == whole else event.updated({"payload": limited.model_dump(mode="json")})


def _investigation(whole: ModelInvestigation, within: Sequence[str]) -> ModelInvestigation:
    """Redact a model's investigation.

    The model's first suggestion and its simultaneous faults stay visible, as the leading cause of the diagnosis does.
    They are reduced to the service and the kind of fault. Of the conclusion, the outcome and the confidence stay
    visible.
    """
    suggestions = (
        _judgement(each if each.service.lower() in within else each.updated({"actions": ()}), within)
        for place, each in enumerate(map(remove_untrusted_name, whole.suggestions))
        if place == 0 or each.is_simultaneous or each.service.lower() in within
    )
    return ModelInvestigation(
        number=whole.number,
        started_at=whole.started_at,
        leading=tuple(name for name in whole.leading if name.lower() in within),
        suggestions=tuple(suggestions),
        conclusion=whole.conclusion and _conclusion(whole.conclusion, within),
        continues=whole.continues,
        ended=whole.ended and "The investigation has ended.",
    )


def _step(whole: ConversationStep, within: Sequence[str]) -> ConversationStep:
    """Redact a step of an investigation.

    The model's input, tool results and output can contain data from any service.
    """
    is_own = whole.service is not None and whole.service.lower() in within
    return ConversationStep(
        kind=whole.kind,
        service=whole.service if is_own else None,
        title=whole.title if whole.title == TOOL_UNAVAILABLE else STEP_TITLES[whole.kind],
        judgement=_judgement(whole.judgement, within) if whole.judgement and is_own else None,
        usage=whole.usage,
    )


def _conclusion(whole: Conclusion, within: Sequence[str]) -> Conclusion:
    citations = _citations(whole.citations, within)
    return Conclusion(outcome=whole.outcome, confidence=whole.confidence, explanation=WITHHELD, citations=citations)


def _judgement[J: ServiceJudgement](whole: J, within: Sequence[str]) -> J:
    citations = _citations(whole.citations, within)
    return whole.updated({"explanation": WITHHELD, "citations": citations, "check_next": "", "next_service": None})


def _citations(citations: Sequence[Citation], within: Sequence[str]) -> tuple[Citation, ...]:
    # A source ends with the tool's arguments, which the model wrote.
    return tuple(
        Citation(quote=each.line, line=each.line, source=each.source.partition(CALL_SEPARATOR)[0], service=each.service)
        for each in citations
        if each.service is not None and each.service.lower() in within
    )


def _hypothesis(cause: Hypothesis, within: Sequence[str]) -> Hypothesis:
    if (defect := cause.defect) is None:
        return cause
    hidden = [name for name in defect.affected if name != cause.service and name.lower() not in within]
    evidence = (
        each for each in cause.evidence if each.what == defect.what or not find_service_names_in_text(each.what, hidden)
    )
    return cause.updated({"defect": _defect(defect, within), "evidence": tuple(evidence)})


def _defect(defect: Defect, within: Sequence[str]) -> Defect:
    return defect.updated({"affected": tuple(name for name in defect.affected if name.lower() in within)})
