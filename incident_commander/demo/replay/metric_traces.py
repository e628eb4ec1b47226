"""Selects the metrics that are needed for the charts in a run's recording, and samples them at regular intervals."""

from collections.abc import Iterator, Sequence

import numpy as np

from incident_commander.core.record import IncidentRecord
from incident_commander.core.telemetry import MetricSeries, MetricTrace, convert_epoch_to_utc
from incident_commander.core.texts.wording import mentions_metric

MAX_TRACES = 40
_DIGITS = 5
"""The number of significant digits that are stored for each sample."""


def select_metric_traces(
    record: IncidentRecord, series: Sequence[MetricSeries], interval_seconds: float
) -> tuple[MetricTrace, ...]:
    """Return the metrics that an incident's checks, predictions, evidence and anomalies use, most important first.

    Args:
        series: The scraped metrics. If the incident refers to a metric that is not in `series`, that metric is skipped.
        interval_seconds: The time between two scrapes.

    Returns:
        At most `MAX_TRACES` metrics.
    """
    scraped: dict[tuple[str, str], MetricSeries] = {
        (each.service, each.metric): each for each in series if len(each.values)
    }
    kept: dict[tuple[str, str], MetricTrace] = {}
    for name in _metrics_named(record, scraped):
        if name in scraped and name not in kept and len(kept) < MAX_TRACES:
            kept[name] = _trace(scraped[name], interval_seconds)
    return tuple(kept.values())


def _metrics_named(record: IncidentRecord, scraped: dict[tuple[str, str], MetricSeries]) -> Iterator[tuple[str, str]]:
    for check in record.checks:
        yield check.service, check.metric
    for prediction in record.predictions:
        yield prediction.service, prediction.metric
    causes = record.diagnosis.hypotheses if record.diagnosis else ()
    told = [evidence for cause in causes for evidence in (*cause.evidence, *cause.against)]
    for evidence in (*told, *record.detection_evidence):
        # Evidence names its metric only in its text.
        for service, metric in scraped:
            if service == evidence.service and mentions_metric(evidence.what, metric, service):
                yield service, metric
    for anomaly in sorted(record.anomalies, key=lambda anomaly: -anomaly.score):
        yield anomaly.service, anomaly.metric
    for plan in record.plans:
        for check in plan.checks:
            yield check.service, check.metric


def _trace(series: MetricSeries, interval_seconds: float) -> MetricTrace:
    places = np.rint((series.timestamps - series.timestamps[0]) / interval_seconds).astype(int)
    values: list[float | None] = [None] * (int(places[-1]) + 1)
    for place, value in zip(places.tolist(), series.values.tolist(), strict=True):
        if np.isfinite(value):
            values[place] = float(f"{value:.{_DIGITS}g}")
    return MetricTrace(
        service=series.service,
        metric=series.metric,
        unit=series.unit,
        start=convert_epoch_to_utc(float(series.timestamps[0])),
        interval_seconds=interval_seconds,
        values=tuple(values),
    )
