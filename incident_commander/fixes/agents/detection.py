"""The detection agent, which finds anomalies in metrics and logs, and determines their onset and current status."""

import math
from dataclasses import replace
from typing import NamedTuple

from incident_commander.core.base import ServiceName, Value
from incident_commander.core.diagnosis.findings import Anomaly, Evidence, FaultKind
from incident_commander.core.fixes.ballot import Judgement
from incident_commander.core.fixes.plan import Action, Plan
from incident_commander.core.telemetry import Observations, Topology
from incident_commander.diagnosis.anomalies.deviations import Deviation, find_significant_deviations
from incident_commander.diagnosis.clues import Lead
from incident_commander.diagnosis.root_cause.lead_rules.releases import find_blamed_release
from incident_commander.diagnosis.root_cause.resources import (
    infer_service_fault,
    is_symptom,
    measure_current_impact,
    measure_own_exhaustion,
    measure_wait_for_callee,
)

from ..actions.kind import get_action_kind
from ..catalogue import load_catalogue
from .case import Case
from .coverage import measure_metric_coverage
from .leads import PROCESS_FAULTS, find_leads_without_changes
from .metric_evidence import build_metric_evidence
from .objections import Objection, apply_objections, collect_objections, object_to_wrong_target
from .opinions import Opinions, score_defect_fixes
from .preference import EVEN_ODDS, Rating, build_abstention, rate_and_choose_plan

NAME = "detection"

_MIN_STRENGTH = 0.1
"""A resource or a lead that is weaker than this is noise, and does not count as a fault."""
_LOCAL_SYMPTOM_WEIGHT = 0.7
"""The weight of a service's latency or errors as evidence that the service itself is at fault. They show no cause."""
_PROPAGATED_SYMPTOM_WEIGHT = 0.35
"""The same weight if a dependency has symptoms too. It is halved, because either service may be at fault."""
_MIN_FIRST_PROBLEM_SHARE = 0.6
"""A problem can count as the incident's first only if its strength is at least this share of the highest strength."""
_RESOLVED_ALERTS_FACTOR = 0.5
"""The share of its confidence that the agent keeps if all alerts have resolved, which contradicts the metrics."""
_MAX_ANOMALIES = 40
"""How many of the most abnormal metrics are reported. The limit bounds the size of the ledger event."""
_MAX_CITED_EVIDENCE = 8
"""How much of the evidence the vote cites, to keep the ballot readable."""
_ONGOING_ANOMALY_WEIGHT = 3.0
"""The evidence weight of a clear anomaly. It is higher than for other agents, because this one relies on anomalies."""
_ENDED_ANOMALY_WEIGHT = -1.0
"""The evidence weight of an anomaly that has ended, which speaks against acting."""

_LAG_DECAY_SECONDS = 600.0
"""A problem that began this long after the incident's first one keeps 1/e of its weight. It is probably an effect."""
_UNBLOCKED_ATTACK_PENALTY = 0.3
"""The relative score penalty for a plan that acts on an attacked service without blocking the attack.

Capacity that is added for hostile requests costs money, and traffic that is rejected for everybody costs customers.
"""
_MIN_FIT_TO_RECOMMEND = 0.3
"""Above this fit, the vote's reason says that an action can help. It affects only the wording."""


class DetectedProblem(Value):
    """A fault in a service, or symptoms with an unknown cause.

    Attributes:
        strength: How clearly the service's own resources show the problem, in [0, 1].
        lag_seconds: The time from the first clear problem in any service to the start of this service's problem.
    """

    service: ServiceName
    fault: FaultKind
    strength: float
    lag_seconds: float


class DetectionFindings(Value):
    """The anomalies and the unhealthy services that the detection agent found.

    Attributes:
        ongoing: The confidence that the symptoms are real and still present, in [0, 1].
        series_read: The number of series that were read. If it is 0, only the cluster's state can be assessed.
    """

    anomalies: tuple[Anomaly, ...]
    problems: tuple[DetectedProblem, ...]
    ongoing: float
    series_read: int
    evidence: tuple[Evidence, ...]
    confidence: float
    defect_opinions: Opinions = Opinions()
    objections: tuple[Objection, ...] = ()


def examine(case: Case) -> DetectionFindings:
    """Find every abnormal metric, and the services whose own resources are abnormal."""
    telemetry = case.observations
    deviations = find_significant_deviations(telemetry)
    reported = deviations[:_MAX_ANOMALIES]
    leads = _leads(telemetry)
    defect_opinions = score_defect_fixes(case, lambda action: action.rate_problem)
    metric_confidence = max((each.excursion.score for each in deviations), default=measure_metric_coverage(telemetry))
    return DetectionFindings(
        anomalies=tuple(deviation.anomaly() for deviation in reported),
        problems=_problems(deviations, leads, telemetry.topology),
        ongoing=_ongoing(case, deviations, leads),
        series_read=len(telemetry.metrics),
        defect_opinions=defect_opinions,
        objections=collect_objections(telemetry, object_to_wrong_target),
        evidence=defect_opinions.evidence + tuple(_anomaly_evidence(each, telemetry) for each in reported),
        confidence=max(defect_opinions.confidence, metric_confidence),
    )


def judge(plans: tuple[Plan, ...], findings: DetectionFindings) -> Judgement:
    """Score each plan by whether its target has a real, ongoing problem of a kind that the action can fix."""
    if findings.series_read == 0 and not findings.defect_opinions.read:
        return build_abstention(plans, "No metrics are available, so anomalies cannot be detected.")

    def rate(plan: Plan, action: Action) -> Rating:
        rating = apply_objections(_rate_by_problems(plan, action, findings), action, findings.objections)
        return findings.defect_opinions.rating_of(plan) or rating

    return rate_and_choose_plan(
        plans,
        rate=rate,
        reason_to_wait=_reason_to_wait(plans, findings),
        confidence=findings.confidence,
        evidence=findings.evidence[:_MAX_CITED_EVIDENCE],
    )


class _Indication(NamedTuple):
    """One sign of a fault in a service. Its onset is in seconds since the epoch."""

    service: ServiceName
    fault: FaultKind
    strength: float
    onset: float


_ServiceLead = tuple[ServiceName, Lead]
"""A lead and a service that it concerns, which is not always the lead's own."""


def _leads(telemetry: Observations) -> list[_ServiceLead]:
    """Return the suspected faults of each service, based only on metrics and logs.

    An attack is also listed for the edge services. Reported changes, such as deployments, are ignored, because an
    announced change does not make an anomaly normal.
    """
    edges = [service.name for service in telemetry.topology.services if service.kind == "edge"]
    leads: list[_ServiceLead] = []
    for lead in find_leads_without_changes(telemetry).leads:
        leads.append((lead.service, lead))
        if lead.fault == "attack_traffic":
            leads.extend((edge, lead) for edge in edges if edge != lead.service)
    if release := find_blamed_release(telemetry):
        # This is measured too: the release only says which instances to compare, and when.
        clue = replace((*release.differences, *release.aftermath)[0], strength=release.certainty)
        leads.append((release.service, Lead(release.service, "bad_deploy", release.onset, (clue,), release.certainty)))
    return leads


def _problems(
    deviations: tuple[Deviation, ...], leads: list[_ServiceLead], topology: Topology
) -> tuple[DetectedProblem, ...]:
    """Return one problem for each service and kind of fault, with the strongest first."""
    from_metrics = [each for deviation in deviations if (each := _indicated_by(deviation, deviations, topology))]
    merged = _merge_indications([*from_metrics, *_indicated_by_leads(leads, from_metrics)])
    strongest = max((each.strength for each in merged), default=0.0)
    clear = [each for each in merged if each.strength >= _MIN_FIRST_PROBLEM_SHARE * strongest]
    first_onset = min((each.onset for each in clear), default=0.0)
    return tuple(
        DetectedProblem(
            service=each.service,
            fault=each.fault,
            strength=min(1.0, each.strength),
            lag_seconds=max(0.0, each.onset - first_onset),
        )
        for each in sorted(merged, key=lambda each: (-each.strength, each.service, each.fault))
    )


def _indicated_by(deviation: Deviation, deviations: tuple[Deviation, ...], topology: Topology) -> _Indication | None:
    """Return the fault that a deviation shows in its service, or None if it shows none."""
    if not deviation.harmful_now:
        return None
    service = deviation.series.service
    callees = topology.callees(service)
    strength = measure_own_exhaustion(deviation) * (1.0 - measure_wait_for_callee(deviation, deviations, callees))
    if strength >= _MIN_STRENGTH:
        fault = infer_service_fault(deviation, topology.kind_of(service), deviations)
        return _Indication(service, fault, strength, deviation.onset)
    if not is_symptom(deviation):
        return None
    is_propagated = any(each.series.service in callees and is_symptom(each) and each.harmful_now for each in deviations)
    weight = _PROPAGATED_SYMPTOM_WEIGHT if is_propagated else _LOCAL_SYMPTOM_WEIGHT
    return _Indication(service, "unknown", weight * deviation.score, deviation.onset)


def _indicated_by_leads(leads: list[_ServiceLead], from_metrics: list[_Indication]) -> list[_Indication]:
    """Return the faults that leads show. The strengths of several leads for the same fault add up."""
    totals: dict[tuple[ServiceName, FaultKind], float] = {}
    for service, lead in leads:
        totals[service, lead.fault] = totals.get((service, lead.fault), 0.0) + lead.strength
    # CPU usage without a known limit never looks exhausted, so an alert about it adds to what the metric shows.
    for each in _merge_indications(from_metrics):
        if each.fault == "overload":
            totals[each.service, each.fault] = totals.get((each.service, each.fault), 0.0) + each.strength
    return [
        _Indication(service, lead.fault, min(1.0, totals[service, lead.fault]), lead.onset)
        for service, lead in leads
        if lead.strength >= _MIN_STRENGTH
    ]


def _merge_indications(indications: list[_Indication]) -> list[_Indication]:
    """Merge the indications of the same fault in a service, keeping the highest strength and the earliest onset."""
    merged: dict[tuple[ServiceName, FaultKind], _Indication] = {}
    for each in indications:
        earlier = merged.get((each.service, each.fault), each)
        merged[each.service, each.fault] = each._replace(
            strength=max(earlier.strength, each.strength), onset=min(earlier.onset, each.onset)
        )
    return list(merged.values())


def _ongoing(case: Case, deviations: tuple[Deviation, ...], leads: list[_ServiceLead]) -> float:
    impact = max([measure_current_impact(deviations, case.impact), *(lead.concern for _, lead in leads)])
    is_firing = not case.alerts or any(alert.status == "firing" for alert in case.alerts)
    return impact if is_firing else impact * _RESOLVED_ALERTS_FACTOR


def _anomaly_evidence(deviation: Deviation, telemetry: Observations) -> Evidence:
    weight = _ONGOING_ANOMALY_WEIGHT * deviation.score if deviation.ongoing else _ENDED_ANOMALY_WEIGHT
    return build_metric_evidence(deviation, telemetry, weight)


def _rate_by_problems(plan: Plan, action: Action, findings: DetectionFindings) -> Rating:
    spec = load_catalogue()[action.name]
    problems = {each.fault: each for each in findings.problems if each.service == action.target}
    fixable = [problems[fault] for fault in _faults_fixed(plan, action, spec.addresses) if fault in problems]
    fit = max((each.strength * math.exp(-each.lag_seconds / _LAG_DECAY_SECONDS) for each in fixable), default=0.0)
    if "attack_traffic" in problems and not get_action_kind(action).stops_fault("attack_traffic"):
        fit *= 1.0 - _UNBLOCKED_ATTACK_PENALTY * problems["attack_traffic"].strength
    if fit > _MIN_FIT_TO_RECOMMEND:
        return Rating(findings.ongoing * fit, f"{spec.noun} can fix the kind of anomaly found in {action.target}.")
    return Rating(findings.ongoing * fit, f"{spec.noun} is unlikely to fix anything in {action.target}.")


def _faults_fixed(plan: Plan, action: Action, addresses: tuple[FaultKind, ...]) -> tuple[FaultKind, ...]:
    """Return the faults that an action addresses, and the ways in which they can appear in metrics.

    A bad release, a hang and a leak often show only as symptoms. A bad release can also show as a stopped service.
    """
    if "bad_deploy" in addresses:
        return (*addresses, "unknown", "service_down")
    if get_action_kind(action).restarts_processes and plan.addresses in PROCESS_FAULTS:
        return (*addresses, "unknown")
    return addresses


def _reason_to_wait(plans: tuple[Plan, ...], findings: DetectionFindings) -> str:
    if objection := findings.defect_opinions.objection(plans):
        return objection
    if findings.ongoing < EVEN_ODDS and findings.series_read and not findings.defect_opinions.every:
        return "The symptoms have ended or no longer affect anyone."
    return "None of the plans acts where the problem started."
