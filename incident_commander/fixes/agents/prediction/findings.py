"""Collects the prediction agent's forecasts, and the data that it needs to score plans."""

from collections.abc import Sequence

from incident_commander.core.base import ServiceName
from incident_commander.core.diagnosis.findings import Evidence, Prediction
from incident_commander.core.telemetry import Observations
from incident_commander.core.utilities.grouping import group_by
from incident_commander.diagnosis.anomalies.deviations import Deviation, find_significant_deviations
from incident_commander.diagnosis.call_graph import build_call_graph
from incident_commander.diagnosis.clues import Leads
from incident_commander.diagnosis.meaning.metric_kinds import infer_metric_meaning
from incident_commander.diagnosis.root_cause.lead_rules.load_surges import are_repeated
from incident_commander.diagnosis.root_cause.lead_rules.releases import find_blamed_release
from incident_commander.diagnosis.root_cause.resources import (
    GROWN,
    compute_traffic_factor,
    find_deviation_onset,
    is_symptom,
    measure_current_impact,
)

from ..case import Case
from ..coverage import measure_metric_coverage
from ..leads import (
    PROCESS_FAULTS,
    compute_strength_by_service,
    compute_support_by_service,
    find_actionable_leads,
    find_service_stop_times,
)
from ..metric_evidence import build_metric_evidence
from ..objections import Objection, collect_objections, object_to_added_load
from ..opinions import Opinions, score_defect_fixes
from ..preference import select_highest_scores
from ..signs import is_problem
from .forecasts import build_predictions
from .loads import ResourceLoad, measure_loads
from .outlook import Outlook, TimedChange

_MAX_PREDICTIONS = 6
"""How many of the most probable predictions are reported. A responder does not read a longer list."""
_MAX_EVIDENCE = 6
"""How many of the most abnormal metrics the vote cites, to keep the ballot readable."""
_STALL_PERSISTENCE = 0.9
"""The probability that a slow volume or cache does not recover by itself."""
_TRANSIENT_PERSISTENCE = 0.3
"""The probability that a problem persists even though there is a reason to expect it to end by itself."""


class PredictionFindings(Outlook):
    """The outlook, with the evidence that the vote cites."""

    series_read: int
    evidence: tuple[Evidence, ...]
    confidence: float
    defect_opinions: Opinions = Opinions()
    objections: tuple[Objection, ...] = ()


def examine(case: Case) -> PredictionFindings:
    """Forecast every persistent symptom and every resource that has a limited capacity."""
    telemetry = case.observations
    deviations = find_significant_deviations(telemetry)
    symptoms = [each for each in deviations if each.harmful_now and is_symptom(each)]
    symptom_scores = select_highest_scores((symptom.series.service, min(1.0, symptom.score)) for symptom in symptoms)
    onsets = _problem_onsets(deviations)
    loads, trends = measure_loads(telemetry)
    predictions = build_predictions(case, trends, symptoms)
    leads = find_actionable_leads(telemetry)
    graph = build_call_graph(telemetry)
    release = find_blamed_release(telemetry)
    defect_opinions = score_defect_fixes(case, lambda action: action.rate_recovery)
    metrics = [build_metric_evidence(each, telemetry) for each in deviations[:_MAX_EVIDENCE]]
    stalled = compute_strength_by_service(leads, "node_failure", "cache_failure")
    compromised = compute_strength_by_service(leads, "credential_compromise")
    stopped = {lead.service: lead.strength * lead.concern for lead in leads.leads if lead.fault == "service_down"}
    impact = measure_current_impact(deviations, case.impact)
    # The current impact may continue, or a fault may exist that does not end by itself.
    persists = max(
        impact * (1.0 - (1.0 - _TRANSIENT_PERSISTENCE) * leads.transient_probability),
        release.certainty if release else 0.0,
        *compromised.values(),
        *stopped.values(),
        *(_STALL_PERSISTENCE * strength for strength in stalled.values()),
        _full_disk_probability(predictions, loads),
    )
    metric_confidence = max((each.score for each in deviations), default=measure_metric_coverage(telemetry))
    return PredictionFindings(
        predictions=tuple(predictions[:_MAX_PREDICTIONS]),
        loads=tuple(sorted(loads, key=lambda load: (-load.exhaustion, load.service, load.resource))),
        changes=_timed_changes(telemetry, find_service_stop_times(leads) | onsets),
        symptoms=symptom_scores,
        calls=telemetry.topology.calls,
        persists=persists,
        traffic_growth={
            name: compute_traffic_factor(name, deviations) for name in symptom_scores.keys() | onsets.keys()
        },
        in_retry_storm=tuple(sorted(name for name in symptom_scores if are_repeated(name, deviations, graph))),
        attacked=compute_strength_by_service(leads, "attack_traffic"),
        stalled=stalled,
        compromised=compromised,
        stopped=stopped,
        stuck=_stuck(leads, deviations),
        bad_releases={f"{release.service} {release.change.reference}": release.certainty} if release else {},
        series_read=len(telemetry.metrics),
        defect_opinions=defect_opinions,
        objections=collect_objections(telemetry, object_to_added_load),
        evidence=(*defect_opinions.evidence, *metrics),
        confidence=max(defect_opinions.confidence, metric_confidence),
    )


def _problem_onsets(deviations: Sequence[Deviation]) -> dict[ServiceName, float]:
    """Return when the problem of each unhealthy service began, in seconds since the epoch."""
    by_service = group_by(filter(is_problem, deviations), lambda deviation: deviation.series.service)
    return {service: find_deviation_onset(tuple(problems)) for service, problems in by_service.items()}


def _timed_changes(telemetry: Observations, onsets: dict[ServiceName, float]) -> tuple[TimedChange, ...]:
    changes = []
    for change in telemetry.changes:
        if change.service is None or change.kind not in ("deploy", "config", "flag", "commit"):
            continue
        onset = onsets.get(change.service)
        seconds = onset - change.at.timestamp() if onset is not None else None
        changes.append(TimedChange(service=change.service, reference=change.reference, seconds_before_onset=seconds))
    return tuple(changes)


def _full_disk_probability(predictions: Sequence[Prediction], loads: Sequence[ResourceLoad]) -> float:
    """Return the probability that a disk is full now or will be soon. A disk does not empty by itself."""
    predicted = [
        each.probability for each in predictions if infer_metric_meaning(each.metric, each.unit).resource == "disk"
    ]
    measured = [load.exhaustion for load in loads if load.resource == "disk" and load.onset is not None]
    return max([*predicted, *measured], default=0.0)


def _stuck(leads: Leads, deviations: tuple[Deviation, ...]) -> dict[ServiceName, float]:
    """Return the evidence for a hang or a leak in each service whose traffic has not grown."""
    support = compute_support_by_service(leads, *PROCESS_FAULTS)
    return {name: strength for name, strength in support.items() if compute_traffic_factor(name, deviations) < GROWN}
