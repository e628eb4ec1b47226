"""Writes short updates about a practice incident."""

from collections.abc import Sequence
from typing import Literal

from incident_commander.core.diagnosis.findings import Diagnosis, Hypothesis
from incident_commander.core.event import Event, EventKind, Update
from incident_commander.core.incident import Incident
from incident_commander.core.record import IncidentRecord, impact_now
from incident_commander.core.telemetry import TESTIMONY
from incident_commander.core.texts import wording as text
from incident_commander.core.texts.diagnosis_texts import evidence_statement
from incident_commander.core.texts.fault_texts import fault_text
from incident_commander.core.texts.missing_data import missing_data
from incident_commander.core.texts.stored_reasons import current_wording
from incident_commander.core.texts.wording import minutes, one_line

from .event_text import event_text

Moment = Literal["opened", "diagnosed", "acting", "fixed", "escalated", "closed"]

_SUBJECTS: dict[Moment, str] = {
    "opened": "New incident",
    "diagnosed": "Diagnosis",
    "acting": "Fix in progress",
    "fixed": "Resolved",
    "escalated": "Escalated to a person",
    "closed": "Closed",
}


def draft_update(moment: Moment, incident: Incident, events: Sequence[Event]) -> Update:
    """Draft a status update for a practice incident from the events so far. The update is not sent."""
    body = {"opened": _opened, "diagnosed": _diagnosed, "acting": _acting}.get(moment, _ended)
    practice = " (practice)" if incident.traits.simulated else ""
    return Update(
        audience="on_call" if moment in ("acting", "escalated") else "stakeholders",
        subject=f"{_SUBJECTS[moment]}{practice}: {one_line(incident.title)}",
        body=" ".join(body(IncidentRecord(incident, tuple(events)))),
    )


def _opened(record: IncidentRecord) -> list[str]:
    incident = record.incident
    alerts = len({event.payload.get("fingerprint") for event in record.of_kind("alert.grouped")})
    services = one_line(", ".join(incident.services)) or "an unknown service"
    return [
        f"{text.counted(alerts, 'alert') if alerts else 'No alerts'} fired for {services}.",
        f"The severity is {incident.severity}.",
        f"The first alert fired at {incident.began_at:%H:%M:%S} UTC, and the agents are investigating.",
    ]


def _diagnosed(record: IncidentRecord) -> list[str]:
    diagnosis = record.diagnosis
    if diagnosis is None:
        return ["There is no diagnosis."]
    lines = _titles(record, "diagnosis.made")
    cause = diagnosis.cause
    if cause is None:
        lines += filter(None, (evidence_statement(diagnosis), missing_data(diagnosis)))
        return [*lines, *_next_step(diagnosis)]
    confidentiality_note = fault_text(cause.fault).withheld
    # Updates name only observed evidence, not what memory or models suspect.
    observed = next((each for each in cause.evidence if each.signal not in TESTIMONY), None)
    if confidentiality_note:
        lines.append(f"The diagnosis is based on {_signals(cause)}. {confidentiality_note}")
    elif quotations := evidence_statement(diagnosis):
        lines.append(quotations)
    elif observed is not None:
        lines.append(f"Evidence: {text.full_stop(one_line(observed.what))}")
    if cause.against and not confidentiality_note:
        lines.append(f"Evidence against: {text.full_stop(one_line(cause.against[0].what))}")
    if diagnosis.blast_radius:
        lines.append(f"It also affects {text.listed(diagnosis.blast_radius)}.")
    return lines


def _signals(cause: Hypothesis) -> str:
    """List the kinds of evidence for a confidential cause, for example `logs and metrics`."""
    return text.listed(list(dict.fromkeys(evidence.signal for evidence in cause.evidence))) or "the alerts"


def _next_step(diagnosis: Diagnosis) -> list[str]:
    return [f"Next step: {one_line(diagnosis.next_question, 300)}"] if diagnosis.next_question else []


def _acting(record: IncidentRecord) -> list[str]:
    plan = record.chosen
    impact = impact_now(record.events)
    if plan is None or plan.action is None:
        return ["No action is running."]
    lines = [
        *_titles(record, "quorum.reached"),
        f"Now running: {one_line(text.plan_text(plan))}.",
        f"To roll back: {one_line(text.action_text(plan.undo))}." if plan.undo else "This cannot be undone.",
        *(f"Success criterion: {text.check_text(check)}." for check in plan.checks if not check.guard),
    ]
    if impact is not None:
        lines.append(f"Before the fix, {impact.failed_share:.1%} of customer requests failed or were too slow.")
    return lines


def _ended(record: IncidentRecord) -> list[str]:
    incident = record.incident
    diagnosis = record.diagnosis
    outcomes = record.check_outcomes
    lines = _titles(record, "incident.status_changed") or [f"Status: {text.words(incident.status)}."]
    if record.status_reason:
        lines.append(text.as_sentence(one_line(current_wording(record.status_reason), 400)))
    lines += _titles(record, "action.received", "action.refused", "action.unknown") or ["No service was changed."]
    if outcomes:
        lines.append(f"{sum(outcome.met for outcome in outcomes)} of {len(outcomes)} checks passed.")
    lines += _titles(record, "rollback.requested", "rollback.received", "rollback.refused", "rollback.unknown")
    if diagnosis is not None and diagnosis.cause is not None and fault_text(diagnosis.cause.fault).withheld:
        lines.append(fault_text(diagnosis.cause.fault).withheld)
    if incident.ended_at is not None:
        lasted = minutes((incident.ended_at - incident.began_at).total_seconds())
        lines.append(f"The incident ended {lasted} after the first alert.")
    if incident.status == "escalated" and diagnosis is not None:
        lines += _next_step(diagnosis)
    return lines


def _titles(record: IncidentRecord, *kinds: EventKind) -> list[str]:
    """Return the title of the newest event of the given kinds.

    Details are omitted, because they may be confidential.
    """
    event = record.latest(*kinds)
    return [text.full_stop(one_line(event_text(event).title))] if event else []
