"""The whole diagnosis. Live and recorded incidents, backtests and benchmarks all run `analyse_incident`."""

from collections.abc import Mapping, Sequence
from dataclasses import dataclass, replace
from datetime import datetime

from incident_commander.core.base import ServiceName
from incident_commander.core.diagnosis.findings import Diagnosis, Impact
from incident_commander.core.diagnosis.memory import Witness
from incident_commander.core.extensions.choice import PluginChoice
from incident_commander.core.telemetry import Observations

from .candidates import list_candidates
from .change_reviews import add_change_reviews
from .confidence import Confidence, judge_confidence
from .dependencies import find_dependencies
from .evidence import GatheredEvidence, gather_evidence
from .incident_reading import IncidentReading
from .leads import suggest_leads
from .ranking import NO_ADJUSTMENTS, Adjustments, Ranking, rank_candidate_causes
from .report.explanation import build_diagnosis
from .states import assess_states
from .walk import walk_from_alerts


@dataclass(frozen=True, slots=True)
class DiagnosisAnalysis:
    """A diagnosis, and the results of the steps that led to it."""

    evidence: GatheredEvidence
    ranking: Ranking
    confidence: Confidence
    diagnosis: Diagnosis


def analyse_incident(
    telemetry: Observations,
    alerting: Mapping[ServiceName, datetime],
    impact: Impact | None = None,
    plugins: PluginChoice | None = None,
    adjustments: Adjustments = NO_ADJUSTMENTS,
    *,
    is_declared: bool = False,
) -> DiagnosisAnalysis:
    """Diagnose the problem at the end of the telemetry's window. Missing telemetry never raises an error.

    Each step is in the module that it is named after.

    Args:
        alerting: The time at which each service began to alert.
        impact: The measured customer impact. If it is unknown, latency and errors are used instead.
        plugins: The plugins whose rules are applied, or None to use only the built-in rules.
        is_declared: Whether the alerts are only people's declarations.
    """
    # What do the metrics, logs and objects show? See the packages `meaning`, `observations` and `defects`.
    reading = IncidentReading(telemetry, alerting, is_declared)
    # Which components fail by themselves, and which of those do the alerts lead to?
    dependencies = find_dependencies(reading)
    states = assess_states(reading, dependencies)
    walk = walk_from_alerts(reading, dependencies, states)
    # Which causes are possible, and how probable is each?
    leads = suggest_leads(reading, plugins)
    context = add_change_reviews(list_candidates(reading, walk, leads))
    evidence = gather_evidence(context, impact)
    ranking = rank_candidate_causes(evidence, adjustments)
    # Is the most probable cause proven, and how is it put into words?
    confidence = judge_confidence(ranking, context)
    return DiagnosisAnalysis(evidence, ranking, confidence, build_diagnosis(ranking, confidence, context))


def rank_causes(
    observations: Observations,
    impact: Impact | None = None,
    alerting: Mapping[ServiceName, datetime] | None = None,
    testimony: Sequence[Witness] = (),
) -> Ranking:
    """Return only the ranked causes. It remains for released programs; new code calls `analyse_incident`."""
    analysis = analyse_incident(
        observations, alerting or {}, impact, adjustments=Adjustments(testimony=tuple(testimony))
    )
    return replace(
        analysis.ranking, guessed=analysis.ranking.top is not None and not analysis.confidence.proof.is_sufficient
    )
