"""Describes the events in which the agents and models investigate an incident and learn from it."""

from collections.abc import Sequence

from incident_commander.core.base import JsonObject
from incident_commander.core.diagnosis.findings import Diagnosis, Prediction
from incident_commander.core.diagnosis.labels import CauseLabel
from incident_commander.core.diagnosis.memory import Correction, Recalled, Remembered
from incident_commander.core.earlier_wording.reasons import read_event_reason, update_stored_wording
from incident_commander.core.event import AgentRun, Event
from incident_commander.core.llm.investigation import ConversationStep, ModelInvestigation
from incident_commander.core.llm.requests import AiAnswers, Passage, Suspicion
from incident_commander.core.llm.usage import ReasoningTask
from incident_commander.core.texts import wording as text
from incident_commander.core.texts.diagnosis_texts import describe_failing_service, format_evidence_sentence
from incident_commander.core.texts.fault_texts import format_fault_phrase
from incident_commander.core.texts.label_texts import describe_cause_label, describe_service_fault
from incident_commander.core.texts.missing_data import describe_missing_data
from incident_commander.core.texts.model_texts import describe_model_conclusion, remove_untrusted_name
from incident_commander.core.texts.titles import format_capitalised_title, format_diagnosis_title

from .base import EventText, capitalise_prose, get_payload_text, list_field
from .words import (
    describe_label_action,
    describe_prediction,
    format_stage_name,
)

_PREDICTION_OUTCOMES = {"hit": "came true", "miss": "did not come true", "unscored": "could not be checked"}


def describe_investigation_event(event: Event) -> EventText | None:
    """Describe an event of the investigation. Return None for any other event."""
    payload = event.payload
    match event.kind:
        case "stage.started":
            return EventText(f"{format_stage_name(get_payload_text(payload, 'stage'))} started", tone="quiet")
        case "stage.finished":
            return _stage_finished(payload)
        case "agent.ran":
            return _agent_ran(AgentRun.model_validate(payload))
        case "counsel.given":
            return _ai_services_asked(AiAnswers.model_validate(payload))
        case "model.step":
            return EventText(ConversationStep.model_validate(payload["step"]).title, tone="quiet")
        case "model.finished":
            return _model_finished(ModelInvestigation.model_validate(payload))
        case "memory.recalled":
            return _memory_recalled(Recalled.model_validate(payload))
        case "anomalies.detected":
            return _anomalies_detected(payload)
        case "diagnosis.made":
            return _diagnosis_made(Diagnosis.model_validate(payload))
        case "predictions.made":
            return _predictions(event, [Prediction.model_validate(each) for each in list_field(payload, "predictions")])
        case "predictions.scored":
            return _predictions_scored(payload)
    return None


def describe_learning_event(event: Event) -> EventText | None:
    """Describe a change to the incident memory or to a stated cause. Return None for any other event."""
    payload = event.payload
    reason = read_event_reason(event)
    by = get_payload_text(payload, "by")
    match event.kind:
        case "outcome.remembered":
            remembered = Remembered.model_validate(payload)
            resolution = remembered.outcome.resolution or "no action was taken"
            return EventText(f"Outcome stored in memory: {remembered.proof}", capitalise_prose(resolution), "quiet")
        case "memory.corrected":
            correction = Correction.model_validate(payload)
            cause = "nothing was wrong"
            if correction.cause is not None:
                cause = describe_service_fault(correction.cause.fault, correction.cause.service)
            return EventText(f"{by} corrected the cause of {correction.incident_id}: {cause}", reason, "mark")
        case "cause.labelled":
            label = CauseLabel.model_validate(payload)
            return EventText(f"{by} {describe_label_action(label)}: {describe_cause_label(label)}", reason, "mark")
    return None


def _stage_finished(payload: JsonObject) -> EventText:
    stage = format_stage_name(get_payload_text(payload, "stage"))
    if error := get_payload_text(payload, "error"):
        return EventText(f"{stage} failed and was skipped", error, "bad")
    wall_ms = payload.get("wall_ms")
    clock_seconds = payload.get("clock_seconds")
    parts = []
    if isinstance(wall_ms, int | float):
        parts.append(f"computed in {text.format_milliseconds(wall_ms)}")
    if isinstance(clock_seconds, int | float) and clock_seconds:
        parts.append(f"{text.format_duration(clock_seconds)} on the incident's clock")
    return EventText(f"{stage} finished", capitalise_prose(", ".join(parts)), "quiet")


def _agent_ran(run: AgentRun) -> EventText:
    if run.error:
        return EventText(f"{text.format_as_label(run.agent)} agent failed", run.error, "bad")
    inputs = ", ".join(f"{count:,} {what}" for what, count in run.inputs.items() if count)
    confidence = f", score {text.format_probability(run.confidence)}" if run.confidence is not None else ""
    title = f"{text.format_as_label(run.agent)} agent ran in {text.format_milliseconds(run.duration_ms)}{confidence}"
    return EventText(title, f"Read {inputs}" if inputs else "", "quiet")


def _ai_services_asked(answers: AiAnswers) -> EventText:
    if answers.trouble:
        title = "Some AI services could not be asked; the response continues without them"
        return EventText(title, ai_answers_text(answers), "warn")
    return EventText("AI services were asked in addition to the built-in checks", ai_answers_text(answers), "quiet")


def _model_finished(investigation: ModelInvestigation) -> EventText:
    if investigation.conclusion is not None:
        suggestions = [remove_untrusted_name(each) for each in investigation.suggestions]
        title = describe_model_conclusion(investigation.conclusion, suggestions).removesuffix(".")
        return EventText(title, investigation.ended, "mark" if investigation.is_decided else "plain")
    causes = text.join_with_and([format_fault_phrase(each.fault, each.service) for each in investigation.suggestions])
    title = f"Suggested by the model: {causes}" if causes else "The model finished without a suggestion"
    return EventText(title, investigation.ended)


def _memory_recalled(recalled: Recalled) -> EventText:
    sentences = [each.evidence.what for each in recalled.testimony]
    sentences += [each.evidence.what for each in recalled.experience]
    title = f"{text.format_count(len(recalled.similar), 'similar incident')} found in memory"
    return EventText(title, ". ".join(sentences) or "Their causes are unknown")


def _anomalies_detected(payload: JsonObject) -> EventText:
    anomalies = list_field(payload, "anomalies")
    if not anomalies:
        return EventText("No abnormal metrics found")
    services = sorted({get_payload_text(anomaly, "service") for anomaly in anomalies})
    return EventText(
        f"{text.format_count(len(anomalies), 'abnormal metric')} found", f"Services: {', '.join(services)}"
    )


def _diagnosis_made(diagnosis: Diagnosis) -> EventText:
    evidence = format_evidence_sentence(diagnosis)
    if cause := diagnosis.cause:
        return EventText(
            f"Likely cause: {format_diagnosis_title(diagnosis)}",
            evidence or f"Evidence: {len(cause.evidence)} for, {len(cause.against)} against",
            "mark",
        )
    advice = f"Next step: {update_stored_wording(diagnosis.next_question)}" if diagnosis.next_question else ""
    title = describe_failing_service(diagnosis.place) if diagnosis.place else format_capitalised_title(diagnosis)
    return EventText(title, text.join_sentences(describe_missing_data(diagnosis), evidence, advice), "warn")


def _predictions_scored(payload: JsonObject) -> EventText:
    outcomes = [get_payload_text(outcome, "outcome") for outcome in list_field(payload, "outcomes")]
    counts = [f"{outcomes.count(key)} {phrase}" for key, phrase in _PREDICTION_OUTCOMES.items() if key in outcomes]
    if not counts:
        return EventText("No predictions to check", tone="quiet")
    return EventText("Predictions checked", ", ".join(counts))


def _predictions(event: Event, predictions: Sequence[Prediction]) -> EventText:
    """Describe the predictions by giving their count, the most likely prediction and its expected time."""
    if not predictions:
        return EventText("No predictions made", tone="quiet")
    first = max(predictions, key=lambda prediction: prediction.probability)
    within = f"within {text.format_time_between(event.occurred_at, first.by)}"
    return EventText(
        f"{text.format_count(len(predictions), 'prediction')} made",
        f"If nobody acts: {describe_prediction(first)} {within}",
    )


def ai_answers_text(answers: AiAnswers) -> str:
    """Return a one-line summary that lists the answers and the service that provided each answer."""
    parts: list[str] = []
    if answers.severity is not None:
        parts.append(f"severity {answers.severity.severity} ({_answered_by(answers, 'classify')})")
    if answers.pattern is not None:
        parts.append(f"{answers.pattern.category or 'no known pattern'} ({_answered_by(answers, 'match')})")
    if answers.analysis is not None:
        parts.append(f"suspected {_suspects(answers.analysis.suspicions)} ({_answered_by(answers, 'analyse')})")
    if answers.investigation is not None:
        suspects = _suspects(answers.investigation.suspicions)
        parts.append(f"investigated {suspects} ({_answered_by(answers, 'investigate')})")
    for answer, what, agent in (
        (answers.knowledge, "about such incidents", "diagnosis"),
        (answers.guidance, "on how to fix it", "resolution"),
    ):
        if answer is not None:
            parts.append(f"{_passages(answer.passages)} {what} ({_answered_by(answers, 'ask', agent)})")
    if answers.similar:
        parts.append(f"{_passages(answers.similar)} on similar incidents")
    if answers.draft is not None:
        parts.append(f"a summary of how it ended ({_answered_by(answers, 'draft')})")
    if answers.remembered:
        parts.append(f"stored in {answers.remembered} ({_answered_by(answers, 'remember')})")
    parts += answers.guarded
    if answers.trouble:
        parts.append(f"some could not be asked: {answers.trouble}")
    if not parts and (asked := dict.fromkeys(str(each.service) for each in answers.usage if each.is_stand_in)):
        return f"Requests were made for {text.join_with_and(list(asked))}, but no real service answered"
    return "; ".join(parts)


def _suspects(suspicions: Sequence[Suspicion]) -> str:
    return ", ".join(f"{each.service}: {text.format_identifier(each.fault)}" for each in suspicions) or "nothing"


def _passages(passages: Sequence[Passage]) -> str:
    return text.format_count(len(passages), "passage")


def _answered_by(answers: AiAnswers, task: ReasoningTask, agent: str = "") -> str:
    """Describe which service answered a task. An answer computed locally is never attributed to AWS."""
    usage = answers.by(task, agent)
    if usage is None:
        return "not asked"
    if usage.service is None:
        return f"local, since {usage.fell_back}" if usage.fell_back else "local"
    cost = "unpriced" if usage.cost.usd is None else f"{usage.cost.usd:f} USD"
    return f"{usage.service} {usage.model} by {usage.provenance.source}, {usage.latency_ms:.0f} ms, {cost}"
