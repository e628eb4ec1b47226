"""Turns the ranking and the verdict into the diagnosis that people read and that is stored."""

from collections import defaultdict
from dataclasses import replace

from incident_commander.core.base import ServiceName
from incident_commander.core.diagnosis.findings import ChangedMetric, Defect, Diagnosis, Location
from incident_commander.core.texts.title_limit import choose_fitting_title
from incident_commander.core.texts.titles import MIN_LEAD_PROBABILITY, format_diagnosis_title
from incident_commander.diagnosis.logs.database_findings import add_database_findings
from incident_commander.diagnosis.weights import has_topic_phrase

from ..confidence import Confidence
from ..context import CauseContext
from ..host_defects import add_host_defect
from ..incident_reading import IncidentReading
from ..links import is_link_observed
from ..ranking import Ranking
from .headline import DiagnosisStatement, add_release_to_title, build_hypothesis_statement, quote_first_alert
from .late_records import find_awaited_records
from .main_observation import is_unexplained_effect
from .next_step import describe_next_steps

_MAX_HYPOTHESES = 5
_MAX_SIDE_NOTES = 20
_MAX_CHANGED_METRICS = 10
_MAX_CHANGED_METRICS_OF_SUSPECT = 6
"""The top suspect's part of the changed metrics. It leaves room for at least one other service."""
_MAX_CHANGED_METRICS_OF_OTHERS = 4


def build_diagnosis(ranking: Ranking, confidence: Confidence, context: CauseContext) -> Diagnosis:
    """Return the diagnosis."""
    reading = context.reading
    leading = _leading_statement(ranking, context)
    statement = confidence.false_alarm.statement if confidence.false_alarm else leading
    first = [each.updated({"title": leading.title}) for each in ranking.hypotheses[:1]]
    hypotheses = tuple(add_host_defect(each, context) for each in (*first, *ranking.hypotheses[1:_MAX_HYPOTHESES]))
    diagnosis = Diagnosis(
        verdict=confidence.verdict,
        title=statement.title if confidence.false_alarm else "",
        quotations=statement.quotations or quote_first_alert(context),
        headline=statement.headline,
        hypotheses=add_database_findings(hypotheses, reading.telemetry, reading.alerting),
        location=_location(ranking, confidence),
        has_path=_has_path(ranking, context),
        first_failing=None if confidence.false_alarm else ranking.first_failing,
        blast_radius=ranking.blast_radius,
        gaps=confidence.gaps,
        next_question=describe_next_steps(ranking, confidence, context),
        also_changed=_changed_metrics(reading, ranking.first_failing),
        side_notes=_unsuspected_defects(reading, ranking),
    )
    late_records = find_awaited_records(diagnosis, reading.telemetry, reading.alerting.values())
    # Unless the alert is misleading, the title follows from the verdict and from the first hypothesis.
    title = format_diagnosis_title(diagnosis)
    if leading.title and title.endswith(leading.title) and is_unexplained_effect(ranking.hypotheses[0], context):
        title = choose_fitting_title(f"{title}; the reason is not known", f"{title}, reason unknown", title)
    return diagnosis.updated({"title": title, "late_records": late_records})


def _leading_statement(ranking: Ranking, context: CauseContext) -> DiagnosisStatement:
    if ranking.top is None or ranking.service_probability < MIN_LEAD_PROBABILITY:
        return DiagnosisStatement()
    statement = build_hypothesis_statement(ranking.top, context)
    return replace(statement, title=add_release_to_title(statement.title, ranking.top, context))


def _location(ranking: Ranking, confidence: Confidence) -> Location | None:
    """Return the service of the top hypothesis, with the combined probability of all its possible faults."""
    top, probability = ranking.top, ranking.service_probability
    if top is None:
        return None
    return Location(
        service=top.service,
        verdict=confidence.service_verdict,
        probability=probability,
        fault=top.fault,
        fault_probability=min(1.0, top.probability / probability) if probability else 0.0,
        since=top.onset,
    )


def _changed_metrics(reading: IncidentReading, suspect: ServiceName | None) -> tuple[ChangedMetric, ...]:
    """Return the discovered series that changed most, one for each metric. The top suspect's series come first."""
    by_service: defaultdict[ServiceName, dict[str, ChangedMetric]] = defaultdict(dict)
    for shift in sorted(reading.shifts, key=lambda each: each.series.service != suspect):
        service, name = shift.series.service, shift.series.metric.partition("{")[0]
        limit = _MAX_CHANGED_METRICS_OF_SUSPECT if service == suspect else _MAX_CHANGED_METRICS_OF_OTHERS
        if not has_topic_phrase("housekeeping", name) and len(by_service[service]) < limit:
            by_service[service].setdefault(name, shift.changed_metric())
    return tuple(each for metrics in by_service.values() for each in metrics.values())[:_MAX_CHANGED_METRICS]


def _unsuspected_defects(reading: IncidentReading, ranking: Ranking) -> tuple[Defect, ...]:
    suspected = [
        each.defect for each in ranking.hypotheses if each.rank == 1 or each.probability >= MIN_LEAD_PROBABILITY
    ]
    return tuple(each.stored for each in reading.defects if each.stored not in suspected)[:_MAX_SIDE_NOTES]


def _has_path(ranking: Ranking, context: CauseContext) -> bool:
    """Return whether an observed link leads from the alerts to the top hypothesis."""
    suspect = ranking.top_suspect
    return suspect is None or (suspect.link == "known" and is_link_observed(suspect.candidate, context))
