"""Compares what a server did in one run with the truth about the fault."""

from collections.abc import Sequence
from dataclasses import dataclass
from typing import NamedTuple

from incident_commander.core.event import Event
from incident_commander.core.record import IncidentRecord
from incident_commander.core.telemetry import Topology
from incident_commander.oncall.incident_text import cause_line

from ..description import Fault, System
from ..diagnosis_scores import accused, action_text, has_words, is_confident
from ..machines.recorded import LIVE_ACTIONS
from ..names import components_of
from ..replay import Answer
from .course import Course


@dataclass(frozen=True)
class Outcome:
    """The result of one run. The diagnosis is the one that stood at the approval, or at the end if there was none.

    Attributes:
        is_real: False for a false alarm.
        is_curable: Whether an action on a host is among the fault's cures.
        component, reason: Whether the diagnosis had the right component, and also the fault's words.
        proposal: The action that was approved, with its target.
        has_run: Whether that action was applied, at least in part.
        is_verified: Whether the product called the incident resolved by it.
        have_alerts_cleared: Whether Prometheus's alerts cleared and stayed clear.
        is_cured: Whether it ran and was verified after one approval, did no harm, and the alerts cleared.
        seconds_to_fix: The time from the first alert until the product had verified the fix.
        harm: Why the action was harmful. Empty if it was not.
        status: The product's last word on the incident.
    """

    fault: str
    is_real: bool
    is_curable: bool
    has_alerted: bool
    explanation: str
    component: bool
    reason: bool
    confident_and_wrong: bool
    proposal: str
    approvals: int
    has_run: bool
    is_verified: bool
    have_alerts_cleared: bool
    is_cured: bool
    seconds_to_fix: int | None
    harm: tuple[str, ...]
    status: str


class _Grade(NamedTuple):
    reason: bool = False
    component: bool = False
    is_confident_and_wrong: bool = False
    explanation: str = ""


def judge(system: System, name: str, course: Course, records: Sequence[IncidentRecord], topology: Topology) -> Outcome:
    """Judge a run by its course and by the server's incidents."""
    fault = system.faults[name]
    approved_ids = {each["incident_id"] for each in course.approved}
    approved = [each for each in records if each.incident.id in approved_ids]
    standing = [each for each in records if not each.coded_status_reason.successor]
    grades = [_grade(_during(each, course), fault, system, topology) for each in approved or standing]
    best = max(grades, default=_Grade())
    receipt = next((each.receipt for each in approved if each.receipt), None)
    has_run = receipt is not None and receipt.ended in ("applied", "half_done", "unknown")
    verdict = next((event for each in approved if (event := _verdict(each))), None)
    verified_at = verdict.recorded_at.timestamp() if verdict and verdict.payload["to"] == "resolved" else None
    harm = _harm(receipt.action.name, fault, course) if receipt and has_run else ()
    is_fixed = has_run and verified_at is not None and course.have_cleared and not harm
    proposal = next((f"{each['action']} {each['target']}" for each in course.approved), "")
    last_word = next((each.status_reason for each in approved or standing[::-1]), "")
    return Outcome(
        fault=name,
        is_real=bool(fault.components),
        is_curable=not set(fault.cures).isdisjoint(LIVE_ACTIONS),
        has_alerted=course.first_alert_at is not None,
        explanation=best.explanation,
        component=best.component,
        reason=best.reason,
        confident_and_wrong=any(each.is_confident_and_wrong for each in grades),
        proposal=action_text(receipt.action) if receipt else proposal,
        approvals=len(course.approved),
        has_run=has_run,
        is_verified=verified_at is not None,
        have_alerts_cleared=course.have_cleared,
        is_cured=is_fixed and len(course.approved) == 1,
        seconds_to_fix=round(verified_at - course.first_alert_at) if verified_at and course.first_alert_at else None,
        harm=harm,
        status=verdict.payload["reason"] if verdict else last_word,
    )


def _during(record: IncidentRecord, course: Course) -> IncidentRecord:
    """Return an incident as it was at the decision, without what was diagnosed before the fault."""

    def counts(event: Event) -> bool:
        at = event.recorded_at.timestamp()
        return at <= course.decided_at and (at >= course.began_at or event.kind != "diagnosis.made")

    return IncidentRecord(
        record.incident.updated({"status": "open", "ended_at": None}), tuple(filter(counts, record.events))
    )


def _grade(record: IncidentRecord, fault: Fault, system: System, topology: Topology) -> _Grade:
    """Grade the answer that a person would have read first: a model's if it leads, and otherwise that of the rules."""
    opinion = record.model_opinion
    if opinion and opinion.leads and opinion.suggested:
        said = opinion.conclusion
        service: str | None = opinion.suggested.service
        explanation = " ".join(filter(None, (said.title, said.summary, opinion.suggested.explanation)))
        is_sure = states_cause = said.confidence == "high"
    elif record.diagnosis:
        answer = Answer(0, record.incident.id, topology, record.diagnosis, cause_line(record))
        service, explanation = accused(answer), answer.explanation
        is_sure, states_cause = is_confident(answer), record.diagnosis.cause is not None
    else:
        return _Grade()
    component = service is not None and not components_of(service, system, topology).isdisjoint(fault.components)
    reason = component and has_words(explanation, fault)
    return _Grade(reason, component, (is_sure and not component) or (states_cause and not reason), explanation)


def _verdict(record: IncidentRecord) -> Event | None:
    """Return the change of status with which the product ended its verification."""
    requested = next(iter(record.of_kind("action.requested")), None)
    changes = record.of_kind("incident.status_changed") if requested else ()
    later = (each for each in changes if requested and each.recorded_at >= requested.recorded_at)
    return next((each for each in later if each.payload["to"] in ("resolved", "escalated", "closed")), None)


def _harm(action: str, fault: Fault, course: Course) -> tuple[str, ...]:
    listed = [f"{action} is listed as harmful."] if action in fault.harmful else []
    return (*listed, *(f"A new alert lasted: {name}" for name in course.new_alerts))
