"""The diagnosis agent, which finds the root cause and votes for the plan that fixes it.

The diagnosis itself is in `diagnosis/root_cause/pipeline.py`.
"""

from collections.abc import Mapping, Sequence
from datetime import datetime

from pydantic import Field

from incident_commander.core.base import Digest, ServiceName, Value
from incident_commander.core.diagnosis.findings import (
    Defect,
    Diagnosis,
    Evidence,
    Hypothesis,
    Impact,
    Remediation,
    ReviewedChange,
)
from incident_commander.core.diagnosis.memory import Witness
from incident_commander.core.fixes.ballot import Judgement
from incident_commander.core.fixes.plan import Plan
from incident_commander.core.telemetry import Change, Observations
from incident_commander.core.texts.fault_texts import format_hypothesis_phrase
from incident_commander.core.texts.titles import format_diagnosis_title
from incident_commander.core.texts.wording import format_probability
from incident_commander.diagnosis.changes.effects import find_checked_flags
from incident_commander.diagnosis.changes.review import ChangeReview
from incident_commander.diagnosis.root_cause.confidence import CONFIRMED, LIKELY
from incident_commander.diagnosis.root_cause.context import CauseContext
from incident_commander.diagnosis.root_cause.evidence import EvidenceTableRow
from incident_commander.diagnosis.root_cause.incident_reading import IncidentReading
from incident_commander.diagnosis.root_cause.links import find_related_services, find_services_to_examine
from incident_commander.diagnosis.root_cause.pipeline import DiagnosisAnalysis, analyse_incident
from incident_commander.diagnosis.root_cause.ranking import Adjustments
from incident_commander.diagnosis.root_cause.report.next_step import describe_observation_step
from incident_commander.diagnosis.root_cause.report.remediation import choose_remediation
from incident_commander.diagnosis.weights import Weights

from ..catalogue import load_catalogue
from .case import Case
from .earlier_cause import keeps_earlier_cause, update_ended_outage
from .fix_chance import estimate_fix_chance
from .preference import build_abstention, choose_best_scored_plan

__all__ = [
    "CONFIRMED",
    "LIKELY",
    "NAME",
    "DiagnosisFindings",
    "diagnose_from_telemetry",
    "examine",
    "find_first_alert_times",
    "judge",
    "justifies_plan",
    "list_related_services",
]

NAME = "diagnosis"

_NO_JUSTIFIED_PLAN_SCORE = 0.75
"""The least score for leaving the incident to a person if no action is justified. It beats any unjustified action."""
_MAX_UNJUSTIFIED_SCORE = 0.65
"""The highest score of an unjustified action. It is too far below `_NO_JUSTIFIED_PLAN_SCORE` to count as a tie."""
_MAX_CITED_EVIDENCE = 8


class DiagnosisFindings(Value):
    """The diagnosis, including the probability that there is no current problem or that the cause was not found.

    Attributes:
        remediation: The fix for the leading hypothesis, or None if there is no hypothesis or its cause is unknown.
        reviews: The assessment of each change, with suspected changes first.
        rows: The strength of each rule's evidence for every candidate cause. The rule weights are learned from these
            rows.
    """

    diagnosis: Diagnosis
    nothing: float
    evidence: tuple[Evidence, ...]
    confidence: float
    remediation: Remediation | None = None
    reviews: tuple[ReviewedChange, ...] = ()
    rows: tuple[EvidenceTableRow, ...] = Field(default=(), exclude=True)


def examine(case: Case, weights: Weights | None = None) -> DiagnosisFindings:
    """Diagnose a live incident, with what people suspect and what this installation remembers and has learned.

    Args:
        weights: Weights that replace the defaults of the given rules.
    """
    adjustments = Adjustments(weights or {}, (*case.recalled.testimony, *case.hints), dict(case.weights))
    # Without an alert to start from, a fault anywhere in the system would count as proven.
    alerting = find_first_alert_times(case, with_cleared=case.has_cleared and case.incident.traits.followed_up)
    analysis = analyse_incident(
        case.observations, alerting, case.impact, case.plugins, adjustments, is_declared=case.incident.is_only_declared
    )
    found, reading = analysis.diagnosis, analysis.evidence.context.reading
    if case.earlier is not None and not case.hints and keeps_earlier_cause(case.earlier, found, reading.left_out):
        missing = {"gaps": found.gaps, "late_records": found.late_records}
        found = update_ended_outage(case.earlier, reading).updated(missing)
    if case.incident.traits.followed_up and found.blast_radius:
        found = _remove_unrelated_services(found, reading)
    return _findings(analysis).model_copy(update={"diagnosis": found})


def diagnose_from_telemetry(
    observations: Observations,
    alerting: Mapping[ServiceName, datetime],
    impact: Impact | None = None,
    testimony: Sequence[Witness] = (),
    weights: Weights | None = None,
) -> DiagnosisFindings:
    """Diagnose an incident from its telemetry. See `analyse_incident` and `Adjustments` for the arguments."""
    adjustments = Adjustments(weights or {}, tuple(testimony))
    return _findings(analyse_incident(observations, alerting, impact, None, adjustments))


def find_first_alert_times(case: Case, *, with_cleared: bool = False) -> dict[ServiceName, datetime]:
    """Return the start time of each service's earliest alert. By default, only firing alerts count."""
    alerts = [alert for alert in case.alerts if with_cleared or alert.status == "firing"]
    latest_first = sorted(alerts, key=lambda alert: alert.starts_at, reverse=True)
    return {alert.service: alert.starts_at for alert in latest_first if alert.service is not None}


def list_related_services(case: Case) -> set[ServiceName]:
    """Return the services that may be connected with the alerts of a case, including those that have cleared."""
    return find_services_to_examine(IncidentReading(case.observations, find_first_alert_times(case, with_cleared=True)))


def justifies_plan(diagnosis: Diagnosis | None, plan: Plan) -> bool:
    """Return whether the diagnosis is certain enough to run a plan.

    The diagnosis must either identify a cause that the plan can fix, or identify the failing service and show that the
    plan will probably fix that service.
    """
    if diagnosis is None or plan.action is None:
        return False
    if diagnosis.cause is not None:
        return estimate_fix_chance(plan, diagnosis.cause) >= LIKELY
    if diagnosis.place is None or diagnosis.place.service != plan.action.target:
        return False
    return _overall_fix_chance(plan, diagnosis) >= LIKELY


def judge(plans: tuple[Plan, ...], findings: DiagnosisFindings) -> Judgement:
    """Score each plan by the probability that its action fixes the root cause."""
    if findings.confidence == 0.0:
        return build_abstention(plans, "No metrics are available, so no root cause can be found.")
    diagnosis = findings.diagnosis
    scores: dict[Digest, float] = {plan.digest: _action_score(plan, diagnosis) for plan in plans if plan.action}
    is_any_justified = any(justifies_plan(diagnosis, plan) for plan in plans)
    no_action_score = max(
        1.0 - max(scores.values(), default=0.0), 0.0 if is_any_justified else _NO_JUSTIFIED_PLAN_SCORE
    )
    scores |= {plan.digest: no_action_score for plan in plans if plan.action is None}
    reasons = {plan.digest: _reason(plan, diagnosis, is_any_justified=is_any_justified) for plan in plans}
    cited = tuple(each.reference() for each in findings.evidence[:_MAX_CITED_EVIDENCE])
    return choose_best_scored_plan(plans, scores, findings.confidence, reasons, cited)


def _remove_unrelated_services(diagnosis: Diagnosis, reading: IncidentReading) -> Diagnosis:
    """Return a diagnosis that lists no service as affected merely because it has symptoms at the same time."""
    known = diagnosis.cause or diagnosis.place
    related = find_related_services(reading, known.service if known else None)
    return diagnosis.updated({"blast_radius": tuple(name for name in diagnosis.blast_radius if name in related)})


def _action_score(plan: Plan, diagnosis: Diagnosis) -> float:
    """Return the chance that a plan fixes the cause, with a limit if the cause is probable but not proven."""
    chance = _overall_fix_chance(plan, diagnosis)
    return chance if justifies_plan(diagnosis, plan) else min(chance, _MAX_UNJUSTIFIED_SCORE)


def _overall_fix_chance(plan: Plan, diagnosis: Diagnosis) -> float:
    return sum(each.probability * estimate_fix_chance(plan, each) for each in diagnosis.hypotheses)


def _reason(plan: Plan, diagnosis: Diagnosis, *, is_any_justified: bool) -> str:
    if plan.action is None:
        if diagnosis.verdict == "inconclusive" and not is_any_justified:
            return "The root cause is too uncertain to act on."
        return "None of the plans would fix the root cause."
    action = load_catalogue()[plan.action.name].noun
    fixable = [each for each in diagnosis.hypotheses if each.probability * estimate_fix_chance(plan, each) > 0]
    if not fixable:
        return f"{action} would not fix any of the suspected causes."
    best = max(fixable, key=lambda each: each.probability * estimate_fix_chance(plan, each))
    if best == diagnosis.cause and best.fault == "unknown":
        return f"{action} may help, because {format_diagnosis_title(diagnosis)}."
    if best.fault == "unknown":
        return f"{action} may help {best.service}, but the cause is unknown."
    return f"{action} addresses {format_hypothesis_phrase(best)} ({format_probability(best.probability)} likely)."


def _findings(analysis: DiagnosisAnalysis) -> DiagnosisFindings:
    ranking, context = analysis.ranking, analysis.evidence.context
    top, telemetry = ranking.top, context.reading.telemetry
    has_data = bool(telemetry.metrics or telemetry.clusters or telemetry.accounts or telemetry.hosts)
    best_answer_probability = max(top.probability if top else 0.0, ranking.nothing)
    reviews = (_reviewed_change(review, top.defect if top else None) for review in ranking.reviews)
    return DiagnosisFindings(
        diagnosis=analysis.diagnosis,
        nothing=ranking.nothing,
        evidence=(*top.evidence, *top.against) if top else (),
        confidence=best_answer_probability * analysis.confidence.gap_discount if has_data else 0.0,
        remediation=_remediation(top, context) if top else None,
        reviews=tuple(sorted(reviews, key=lambda review: not review.convicted)),
        rows=analysis.evidence.rows,
    )


def _reviewed_change(review: ChangeReview, defect: Defect | None) -> ReviewedChange:
    """Return the assessment of a change. If the cause is a defect, only the change that introduced it is blamed."""
    reviewed = ReviewedChange(
        change=review.change, service=review.landed, convicted=review.blamed, reason=review.reason, does=review.does
    )
    if defect is None:
        return reviewed
    if review.change.reference in (defect.rollout, defect.change) or _is_change_on_host(review.change, defect):
        return reviewed.updated({"convicted": True, "reason": f"It introduced the defect. {defect.what}"})
    if review.blamed and not defect.rollout:
        reason = "Undoing it would not remove the defect that was found."
        return reviewed.updated({"convicted": False, "reason": reason})
    return reviewed


def _is_change_on_host(change: Change, defect: Defect) -> bool:
    """Return whether a change is that of the file, the packages or the firewall that a defect on a host is about."""
    subject = "packages" if defect.object.startswith("package ") else defect.object
    subject = "firewall" if subject.startswith("firewall") else subject
    return bool(defect.host) and change.reference.startswith(f"{defect.host}:{subject}@")


def _remediation(top: Hypothesis, context: CauseContext) -> Remediation | None:
    has_nothing_to_restore = top.change is None and top.fault in ("bad_config", "authentication_failure")
    if has_nothing_to_restore and describe_observation_step(top, context):
        return None  # the observation has its own advice
    telemetry = context.reading.telemetry
    # A commit describes what it changes, whereas a deployment only identifies the commit.
    records = [each for each in telemetry.changes if each.reference == top.change]
    change = max(records, key=lambda each: (each.kind == "commit", bool(each.detail)), default=None)
    flags = find_checked_flags(change) if change is not None else frozenset()
    is_behind_flag = any(each.kind == "flag" and each.reference in flags for each in telemetry.changes)
    return choose_remediation(top, change, telemetry.topology.kind_of(top.service), behind_flag=is_behind_flag)
