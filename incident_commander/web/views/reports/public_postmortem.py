"""Drafts the postmortem and the updates for customers, from the public view of the incident and fixed wording."""

from incident_commander.core.fixes.attempts import list_attempts
from incident_commander.core.record import IncidentRecord
from incident_commander.core.story import StoryCause, build_message_story
from incident_commander.core.texts.fault_texts import get_fault_text
from incident_commander.core.texts.wording import join_with_and
from incident_commander.incidents.postmortem import escape_markdown

from .public_incident import STEP_WORDS, PublicIncident, build_public_incident, was_an_outage

_DEMO = "> **Demo incident.** It was simulated, and no customer was affected."
_SOME_PARTS = "Parts of our service"
_EFFECTS = {"disrupted": "may have failed or been unavailable", "degraded": "may have been slow or failed at times"}


def draft_public_postmortem(record: IncidentRecord, components: tuple[str, ...]) -> str:
    """Return the draft in Markdown; `components` are the public names of the incident's services."""
    incident = build_public_incident(record, components)
    cause = _select_public_cause(record)
    timeline = (f"| {each.at:%Y-%m-%d %H:%M} | {STEP_WORDS[each.step][1]} |" for each in incident.updates)
    parts = [
        f"# {escape_markdown(incident.title)} on {incident.began_at.day} {incident.began_at:%B %Y}",
        *([_DEMO] if record.incident.traits.simulated else []),
        f"## Summary\n\n{_summary(incident)}",
        f"## Impact\n\n{_impact(record, incident)}",
        "## Timeline\n\n" + "\n".join(["| Time (UTC) | Event |", "|---|---|", *timeline]),
        f"## Cause\n\n{_cause(record, cause)}",
        f"## What went well\n\n{_went_well(record, cause)}",
        f"## What we do next\n\n{_next(cause)}",
    ]
    return "\n\n".join(parts) + "\n"


def draft_public_update(record: IncidentRecord, components: tuple[str, ...]) -> str:
    """Return a draft in plain text, with the postmortem's sentences about the impact, the cause and the last step."""
    incident = build_public_incident(record, components)
    period = "during this time" if incident.ended_at else f"since {incident.spans[-1].start:%H:%M} UTC"
    impact = f"{join_with_and(components) or _SOME_PARTS} {_EFFECTS[incident.level]} {period}."
    return " ".join((impact, STEP_WORDS[incident.updates[-1].step][1], _cause(record, _select_public_cause(record))))


def _summary(incident: PublicIncident) -> str:
    began = f"The incident began on {incident.began_at:%Y-%m-%d at %H:%M} UTC"
    if incident.ended_at is None:
        return f"{began} and has not ended."
    ended = f"{incident.ended_at:%Y-%m-%d at %H:%M} UTC"
    return f"{began} and ended on {ended}. It lasted {incident.lasted}."


def _impact(record: IncidentRecord, incident: PublicIncident) -> str:
    if not was_an_outage(record):
        return "It was closed as a false alarm, or as a second report of another incident."
    names = ", ".join(escape_markdown(name) for name in incident.components) or _SOME_PARTS
    return f"{names} {_EFFECTS[incident.level]} during this time."


def _select_public_cause(record: IncidentRecord) -> StoryCause | None:
    """Return the story's cause if it is known. A model's conclusion is published only once it is confirmed."""
    cause = build_message_story(record, may_quote=False).cause
    is_established = cause.certainty == "confirmed" or (cause.certainty == "likely" and cause.found_by != "model")
    return cause if is_established and cause.fault is not None else None


def _cause(record: IncidentRecord, cause: StoryCause | None) -> str:
    if cause is None and record.diagnosis is not None and record.diagnosis.place is not None:
        return "We have identified the part of our system that failed, but not the reason."
    if cause is None:
        return "We have not established the cause."
    words = get_fault_text(cause.fault or "unknown").public
    if not words:
        return "We are not publishing details of the cause at this time."
    return f"{'The cause was' if cause.certainty == 'confirmed' else 'The likely cause was'} {words}."


def _went_well(record: IncidentRecord, cause: StoryCause | None) -> str:
    is_declared = any(event.payload.get("declared") for event in record.of_kind("incident.opened"))
    lines = [f"- Our {'team' if is_declared else 'monitoring'} reported the problem."]
    if cause is not None and cause.found_by != "person":
        lines.append("- Our measurements pointed to a cause.")
    if any(attempt.proven for attempt in list_attempts(record)):
        lines.append("- We verified the fix against measurements before we closed the incident.")
    return "\n".join(lines)


def _next(cause: StoryCause | None) -> str:
    if cause is not None:
        return "- We will review how to prevent this kind of incident."
    return "- We will look for the cause, and review how to prevent this kind of incident."
