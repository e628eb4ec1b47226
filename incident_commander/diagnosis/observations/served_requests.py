"""Measures how a service answers its real requests, from its metrics or else from its access log."""

import re
from collections.abc import Sequence
from typing import Literal, NamedTuple

import numpy as np

from incident_commander.core.base import ServiceName
from incident_commander.core.telemetry import FloatArray, MetricSeries, Observations

from ..meaning.metric_kinds import infer_metric_meaning

ASSUMED_RATE_RANGE_SECONDS = 60.0
"""The time that a sample of a rate is taken to cover at least. It can therefore still show requests that have ended."""
MAX_CHARACTERS_SEARCHED = 600
"""A request and its status are looked for in only this much of a line, to limit the time that a long line takes."""

_REQUEST = re.compile(r"\b(?:GET|HEAD|POST|PUT|PATCH|DELETE) (?:https?://[^\s/]+)?(?P<path>/[^\s\"]*)")
_STATUS_AFTER_REQUEST = re.compile(r'(?: HTTP/[\d.]+)?"? (?P<status>[1-5]\d\d)\b')
_STATUS_AFTER_TIMERS = re.compile(r" (?:[-+]?\d+/){4}[-+]?\d+ (?P<status>[1-5]\d\d|-1) ")
"""Matches the status in the HTTP log of HAProxy, where it comes before the request. It is -1 without a response."""
_STATUS_FIELD = re.compile(r"(?:(?:http|response|res)[._]){0,2}status(?:_?code)?", re.IGNORECASE)
_MONITORING_PATH = re.compile(r"health|heartbeat|[/_-](?:ping|ready|live|metrics|status|stats|up)z?\b", re.IGNORECASE)
_MONITORING_AGENT = re.compile(
    r"blackbox|prometheus|exporter|kube-probe|health.?check|uptime|check_http", re.IGNORECASE
)


class ServedRequests(NamedTuple):
    """The requests that a service received in some period.

    Attributes:
        failed_share: The share that failed in the server, in [0, 1].
        rejected_share: The share that got a status from 400 to 499, in [0, 1].
        is_sampled: Whether only some lines of the log were read, so that the true rate may be higher.
    """

    signal: Literal["metrics", "logs"]
    per_second: float
    seconds: float
    failed_share: float
    rejected_share: float
    is_sampled: bool = False

    @property
    def total(self) -> float:
        """The number of requests."""
        return self.per_second * self.seconds

    @property
    def successes_per_second(self) -> float:
        """The rate of the requests that the service answered without failing."""
        return self.per_second * (1.0 - self.failed_share)


def measure_requests(service: ServiceName, telemetry: Observations, start: float, end: float) -> ServedRequests | None:
    """Return a service's requests between two times in epoch seconds, or None if nothing could show their failure."""
    if end <= start:
        return None
    return _measure_in_metrics(service, telemetry, start, end) or _measure_in_access_log(service, telemetry, start, end)


def _measure_in_metrics(
    service: ServiceName, telemetry: Observations, start: float, end: float
) -> ServedRequests | None:
    own = [series for series in telemetry.metrics if series.service == service and not series.instance]
    rates = [_select_values(series, start, end) for series in own if series.metric == "request_rate"]
    if not rates or not rates[0].size:
        return None
    failed_share = _measure_share("errors", own, start, end)
    if failed_share is None:
        return None
    rejected_share = _measure_share("refusals", own, start, end) or 0.0
    return ServedRequests("metrics", float(rates[0].mean()), end - start, failed_share, rejected_share)


def _measure_share(kind: str, own: Sequence[MetricSeries], start: float, end: float) -> float | None:
    """Return the highest mean of the shares of one kind, in [0, 1], or None if none was measured in the period."""
    shares = []
    for series in own:
        meaning = infer_metric_meaning(series.metric, series.unit)
        if meaning.kind == kind and meaning.share and (values := _select_values(series, start, end)).size:
            whole = meaning.capacity(series.unit, float(np.nanmax(series.values))) or 1.0
            shares.append(min(1.0, float(values.mean()) / whole))
    return max(shares, default=None)


def _select_values(series: MetricSeries, start: float, end: float) -> FloatArray:
    """Return the values of the samples that cover no time outside a period."""
    is_inside = (series.timestamps >= start + max(series.reach, ASSUMED_RATE_RANGE_SECONDS)) & (
        series.timestamps <= end
    )
    return series.values[is_inside & np.isfinite(series.values)]


def _measure_in_access_log(
    service: ServiceName, telemetry: Observations, start: float, end: float
) -> ServedRequests | None:
    own = [record for record in telemetry.logs if record.service == service]
    records = [record for record in own if start <= record.at.timestamp() <= end]
    parsed = (parse_request_status(record.message, record.attributes) for record in records)
    statuses = np.array([status for status in parsed if status is not None])
    if not statuses.size:
        return None
    # The lines that were read may begin later than the period does.
    seconds = max(1.0, end - max(start, min(record.at for record in own).timestamp()))
    return ServedRequests(
        signal="logs",
        per_second=statuses.size / seconds,
        seconds=seconds,
        failed_share=float(np.mean((statuses >= 500) | (statuses < 0))),
        rejected_share=float(np.mean((statuses >= 400) & (statuses < 500))),
        is_sampled=any(record.is_sampled for record in records),
    )


def parse_request_status(message: str, attributes: Sequence[tuple[str, str]] = ()) -> int | None:
    """Return the status of the request that a line reports, or None if it reports none or one of the monitoring."""
    line = message[:MAX_CHARACTERS_SEARCHED]
    request = _REQUEST.search(line)
    if request is None or _MONITORING_PATH.search(request["path"]) or _MONITORING_AGENT.search(line):
        return None
    if match := _STATUS_AFTER_REQUEST.match(line, request.end()) or _STATUS_AFTER_TIMERS.search(line):
        return int(match["status"])
    fields = (value for name, value in attributes if _STATUS_FIELD.fullmatch(name))
    return next((int(value) for value in fields if re.fullmatch(r"[1-5]\d\d", value)), None)
