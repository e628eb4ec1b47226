"""Turns an abnormal metric into evidence that a vote can cite."""

from incident_commander.core.diagnosis.findings import Evidence
from incident_commander.core.telemetry import Observations, convert_epoch_to_utc
from incident_commander.diagnosis.anomalies.deviations import Deviation
from incident_commander.diagnosis.words import describe_deviation

METRIC_WEIGHT = 2.0
"""The usual evidence weight of a metric that is clearly abnormal. One metric is suggestive, but not conclusive."""


def build_metric_evidence(deviation: Deviation, telemetry: Observations, weight: float | None = None) -> Evidence:
    """Return a deviation as evidence. By default, its weight is proportional to how abnormal the metric is."""
    service = deviation.series.service
    return Evidence(
        signal="metrics",
        what=describe_deviation(deviation),
        when=convert_epoch_to_utc(deviation.onset),
        service=service,
        weight=METRIC_WEIGHT * deviation.score if weight is None else weight,
        provenance=telemetry.provenance_of("metrics", service),
    )
