"""Checks the parts of AWS's answers that the readers would skip without an error if they had another form.

Each check raises `UnexpectedAnswer`.
"""

import re
from collections.abc import Callable, Iterable, Iterator, Mapping, Sequence
from datetime import datetime

from pydantic import ValidationError

from incident_commander.core.aws.metric_periods import MINUTE_SECONDS, infer_metric_period
from incident_commander.core.utilities.grouping import group_pairs

from ..resource_types import RESOURCE_TYPES
from ..resource_types.document import Document
from ..telemetry.segments import Segment
from .results import MetricTiming

MIN_VALUES_FOR_TIMING = 6
"""A metric with fewer values may be a count of rare events, which shows neither a period nor a delay."""
_NEW_STATE = re.compile(r"\bto (?:ALARM|OK|INSUFFICIENT_DATA)\b")
_WRONG_FORMAT = "has an unexpected format"


def measure_metric_timings(answers: Iterable[Document], now: datetime) -> list[MetricTiming]:
    """Return the periods and the delay of each namespace in some answers of GetMetricData. Raises UnexpectedAnswer."""
    defined = {metrics.namespace for kind in RESOURCE_TYPES.values() for metrics in kind.metric_sets}
    by_namespace = group_pairs(
        (namespace if namespace in defined else "other", times)
        for answer in answers
        for namespace, times in _series_in(answer)
        if len(times) >= MIN_VALUES_FOR_TIMING
    )
    return [_timing(namespace, series, now) for namespace, series in sorted(by_namespace.items())]


def _timing(namespace: str, series: Sequence[Sequence[float]], now: datetime) -> MetricTiming:
    # The most recent metric counts, because the others may belong to resources that are idle or gone.
    latest_end = max(times[-1] + infer_metric_period(times) for times in series)
    return MetricTiming(
        namespace=namespace,
        metrics=len(series),
        periods_seconds=tuple(sorted(set(map(infer_metric_period, series)))),
        delay_seconds=max(0, round(now.timestamp() - latest_end)),
    )


def _series_in(answer: Document) -> Iterator[tuple[str, list[float]]]:
    """Yield the namespace of each metric, and the times of its values in ascending order."""
    queries = answer.children("MetricDataQueries")
    namespaces = {query.text("Id"): query.text("MetricStat.Metric.Namespace") for query in queries}
    for result in answer.children("MetricDataResults"):
        times = sorted(datetime.fromisoformat(at).timestamp() for at in result.texts("Timestamps"))
        yield namespaces.get(result.text("Id"), ""), times


def _check_metric_data(answer: Document) -> None:
    if not answer.children("MetricDataResults"):
        raise answer.unexpected("MetricDataResults", "is missing")
    for result in answer.children("MetricDataResults"):
        result.required("StatusCode")
        if result.required("Id") not in answer.texts("MetricDataQueries.Id"):
            raise result.unexpected("Id", _WRONG_FORMAT)
        values = result.value("Values") or []
        if not isinstance(values, list) or len(values) != len(result.texts("Timestamps")):
            raise result.unexpected("Values", _WRONG_FORMAT)
    if any(at % MINUTE_SECONDS for _, times in _series_in(answer) for at in times):
        raise answer.unexpected("MetricDataResults.Timestamps", _WRONG_FORMAT)


def _check_alarms(answer: Document) -> None:
    for alarm in (*answer.children("MetricAlarms"), *answer.children("CompositeAlarms")):
        alarm.required("StateValue")
        _require_arn(alarm, "AlarmArn")
    for alarm in answer.children("CompositeAlarms"):
        alarm.required("AlarmRule")


def _check_alarm_history(answer: Document) -> None:
    for item in answer.children("AlarmHistoryItems"):
        if not _NEW_STATE.search(item.required("HistorySummary")):
            raise item.unexpected("HistorySummary", _WRONG_FORMAT)


def _check_trail(answer: Document) -> None:
    for event in answer.children("Events"):
        for name in ("EventId", "EventName", "EventSource", "CloudTrailEvent"):
            event.required(name)
        record = event.parsed("CloudTrailEvent")
        record.child("requestParameters")
        if not record.child("userIdentity"):
            raise record.unexpected("userIdentity", "is missing")


def _check_log_rows(answer: Document) -> None:
    rows = answer.value("results")
    for row in rows if isinstance(rows, list) else ():
        cells = Document({"results": row}, answer.where, answer.call).children("results")
        named = {cell.required("field"): cell.value("value") for cell in cells}
        line = Document(named, answer.where, answer.call, "results")
        line.required("@timestamp")
        line.time("@timestamp")
        if ":" not in line.required("@log"):
            raise line.unexpected("@log", _WRONG_FORMAT)


def _check_traces(answer: Document) -> None:
    for segment in answer.children("Traces.Segments"):
        try:
            Segment.model_validate_json(segment.required("Document"))
        except ValidationError:
            raise segment.unexpected("Document", _WRONG_FORMAT) from None


def _check_tags(answer: Document) -> None:
    for resource in answer.children("ResourceTagMappingList"):
        _require_arn(resource, "ResourceARN")


def _require_arn(document: Document, path: str) -> None:
    if not document.required(path).startswith("arn:"):
        raise document.unexpected(path, _WRONG_FORMAT)


CONTENT_CHECKS: Mapping[str, Callable[[Document], None]] = {
    "cloudtrail:LookupEvents": _check_trail,
    "cloudwatch:DescribeAlarmHistory": _check_alarm_history,
    "cloudwatch:DescribeAlarms": _check_alarms,
    "cloudwatch:GetMetricData": _check_metric_data,
    "logs:GetQueryResults": _check_log_rows,
    "resourcegroupstaggingapi:GetResources": _check_tags,
    "xray:BatchGetTraces": _check_traces,
}
"""The check of each call, which gets an answer merged with its request."""
CONTENT_FIELDS = frozenset(("requestParameters", "userIdentity", "@timestamp", "@log"))
"""The fields that these checks name, and that the models of the APIs do not have."""
