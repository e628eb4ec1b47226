"""Removes from a recorded incident everything that a stand-in server made up in place of an AWS service.

What remains of such a call is the service, the task and the model that was asked for. The changed events no longer
match their hashes, so the result is only for display.
"""

import re
from urllib.parse import urlsplit

from incident_commander.core.access.bind import is_loopback
from incident_commander.core.base import JsonObject
from incident_commander.core.event import Event
from incident_commander.core.llm.investigation import ConversationStep, ModelInvestigation
from incident_commander.core.llm.requests import AiAnswers
from incident_commander.core.llm.usage import ENDPOINT_KINDS, UNPRICED, ReasoningTask, Usage
from incident_commander.core.record import IncidentRecord
from incident_commander.incidents.postmortem import write_postmortem

NOT_ANSWERED = "No real service answered."

_ANSWER_FIELDS: dict[ReasoningTask, tuple[str, ...]] = {
    "classify": ("severity",),
    "match": ("pattern",),
    "analyse": ("analysis",),
    "investigate": ("investigation",),
    "draft": ("draft",),
    "embed": ("similar",),
    "retrieve": ("similar",),
    "recall": ("similar",),
    "ask": ("knowledge", "guidance"),
    "remember": ("remembered", "trace"),
    "guard": ("guarded",),
}
_WITH_MODEL_ID = ("Claude", "Nova", "Titan embeddings", "Strands")
"""For the other services, a usage record's `model` is the ID of a resource on the server."""
_DRAFT = re.compile(r"\A.*?\n\nDrafted by [^\n]+ \(loopback\); [^\n]+\n", re.DOTALL)


def remove_stand_in_data(record: IncidentRecord) -> IncidentRecord:
    """Return the record without the answers, token counts, prices, durations and IDs of stand-in servers."""
    scripted = {each.number for each in record.model_investigations if any(u.is_stand_in for u in each.usage)}
    events: list[Event] = []
    for event in record.events:
        if event.kind == "postmortem.written" and scripted:
            payload: JsonObject | None = {**event.payload, "markdown": write_postmortem(record.incident, events)}
        else:
            payload = _payload(event, event.payload.get("number") in scripted)
        if payload is not None:
            events.append(event if payload is event.payload else event.model_copy(update={"payload": payload}))
    return IncidentRecord(record.incident, tuple(events))


def _payload(event: Event, is_scripted: bool) -> JsonObject | None:
    """Return the payload to show, or None to omit the event."""
    payload = event.payload
    match event.kind:
        case "counsel.given":
            return _answers(AiAnswers.model_validate(payload)).model_dump(mode="json")
        case "update.published":
            return {**payload, "body": _DRAFT.sub("", str(payload["body"]))}
        case "model.step":
            step = ConversationStep.model_validate(payload["step"])
            if is_scripted and step.kind not in ("question", "call"):
                return None
            said = NOT_ANSWERED if any(each.is_stand_in for each in step.usage) else step.text
            shown = step.updated({"text": said, "usage": tuple(map(_usage, step.usage))})
            return {**payload, "step": shown.model_dump(mode="json")}
        case "model.finished" if is_scripted:
            done = ModelInvestigation.model_validate(payload)
            unanswered = ModelInvestigation(
                number=done.number, started_at=done.started_at, leading=done.leading, ended=NOT_ANSWERED
            )
            return unanswered.model_dump(mode="json")
    return payload


def _answers(answers: AiAnswers) -> AiAnswers:
    tasks = {each.task for each in answers.usage if each.is_stand_in and not each.error}
    scripted = {name for task in tasks for name in _ANSWER_FIELDS.get(task, ())}
    kept = {name: value for name, value in answers if name not in scripted}
    return AiAnswers.model_validate(kept | {"usage": tuple(map(_usage, answers.usage))})


def _usage(usage: Usage) -> Usage:
    if usage.is_stand_in:
        model = usage.model if usage.service in _WITH_MODEL_ID else ""
        unmeasured = {"latency_ms": 0, "input_tokens": None, "output_tokens": None, "cost": UNPRICED}
        return usage.updated({**unmeasured, "model": model, "request_id": "", "intervened": False})
    if usage.service in ENDPOINT_KINDS and _is_this_machine(usage.provenance.source):
        # The port means nothing to a reader, and the duration says nothing about a vendor's service.
        provenance = usage.provenance.updated({"source": ENDPOINT_KINDS[usage.service]})
        return usage.updated({"provenance": provenance, "latency_ms": 0})
    return usage


def _is_this_machine(host: str) -> bool:
    return is_loopback(urlsplit(f"//{host}").hostname or "")
