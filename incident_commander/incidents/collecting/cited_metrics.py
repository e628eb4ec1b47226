"""Finds the metric that a piece of evidence is about, so that it can be stored and plotted."""

from collections.abc import Iterable

from incident_commander.core.diagnosis.findings import Evidence
from incident_commander.core.telemetry import MetricSeries, MetricTrace
from incident_commander.core.texts.wording import mentions_metric
from incident_commander.diagnosis.meaning.metric_kinds import infer_metric_meaning

_GENERAL_NAMES = {"errors": "error rate of {} ", "latency": "latency of {} ", "traffic": "requests to {} "}
"""How evidence refers to a kind of metric of a service when it does not use the metric's own name."""


def find_cited_metric[Metric: (MetricSeries, MetricTrace)](
    evidence: Evidence, metrics: Iterable[Metric]
) -> Metric | None:
    """Return the first metric that the evidence names, or else the first of the kind that it describes."""
    if evidence.signal != "metrics":
        return None
    said = evidence.what.lower()
    possible = [each for each in metrics if each.service.lower() in said]
    for each in possible:
        if mentions_metric(said, each.metric, each.service):
            return each
    for each in possible:
        name = _GENERAL_NAMES.get(infer_metric_meaning(each.metric, each.unit).kind)
        if name and name.format(each.service.lower()) in said:
            return each
    return None
