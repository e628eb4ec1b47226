"""Builds the URLs that show a series, log lines or traces in their source's own interface.

A source attaches a link to what it reads. The link becomes a URL once the time range is known. The links are named
tuples, because very many of them are sent to worker processes.
"""

import math
import re
from collections.abc import Mapping, Sequence
from datetime import datetime
from typing import NamedTuple
from urllib.parse import quote, urlencode

_PLAIN_IN_QUERY = "(),:*!/"
"""The characters that may stay unescaped in a query string. PromQL has so many that escaping would double a URL."""


class PrometheusLink(NamedTuple):
    """A query in the graph page of Prometheus, Thanos or VictoriaMetrics.

    Attributes:
        address: The server's base URL, without credentials.
        suffix: The end of the query. It is separate, so that the series of many services can share the long beginning.
    """

    address: str
    query: str
    suffix: str = ""

    def url(self, start: datetime, end: datetime) -> str:
        parameters = {
            "g0.expr": self.query + self.suffix,
            "g0.tab": "0",
            "g0.range_input": f"{max(1, math.ceil((end - start).total_seconds() / 60))}m",
            "g0.end_input": f"{end:%Y-%m-%d %H:%M:%S}",
        }
        return f"{self.address}/graph?{urlencode(parameters, safe=_PLAIN_IN_QUERY, quote_via=quote)}"


class CloudWatchStatistic(NamedTuple):
    """A statistic of a CloudWatch metric. `path` is its namespace, its name, and each dimension's name and value."""

    path: tuple[str, ...]
    stat: str


class CloudWatchLink(NamedTuple):
    """The statistics that a series was computed from, in the CloudWatch console."""

    region: str
    statistics: tuple[CloudWatchStatistic, ...]

    def url(self, start: datetime, end: datetime) -> str:
        graph = {
            "metrics": [[*each.path, {"stat": each.stat}] for each in self.statistics],
            "view": "timeSeries",
            "region": self.region,
            "start": _aws_time(start),
            "end": _aws_time(end),
        }
        return f"{_console(self.region)}#metricsV2:graph={_jsurl(graph)}"


class DatadogMetricLink(NamedTuple):
    """A metric in Datadog's Metrics Explorer. `scope` is a comma-separated list of tags."""

    address: str
    metric: str
    scope: str
    aggregator: str

    def url(self, start: datetime, end: datetime) -> str:
        query = {"exp_metric": self.metric, "exp_scope": self.scope, "exp_agg": self.aggregator}
        times = {"start": _milliseconds(start), "end": _milliseconds(end), "paused": "true"}
        return f"{self.address}/metric/explorer?{urlencode(query | times, quote_via=quote)}"


class LogsInsightsLink(NamedTuple):
    """A log group in CloudWatch Logs Insights."""

    region: str
    group: str

    def url(self, start: datetime, end: datetime, phrase: str) -> str:
        """Return the URL of the lines that contain `phrase`, which must consist of letters and spaces."""
        only = [f'filter @message like "{phrase}"'] if phrase else []
        detail = {
            "end": _aws_time(end),
            "start": _aws_time(start),
            "timeType": "ABSOLUTE",
            "editorString": "\n| ".join(("fields @timestamp, @logStream, @message", *only, "sort @timestamp desc")),
            "source": [self.group],
        }
        return f"{_console(self.region)}#logsV2:logs-insights$3FqueryDetail$3D{_jsurl(detail)}"


class DatadogLogsLink(NamedTuple):
    """A search in Datadog's Log Explorer."""

    address: str
    query: str

    def url(self, start: datetime, end: datetime, phrase: str) -> str:
        """Return the URL of the lines that contain `phrase`, which must consist of letters and spaces."""
        query = f'{self.query} "{phrase}"' if phrase else self.query
        parameters = {"query": query, "from_ts": _milliseconds(start), "to_ts": _milliseconds(end), "live": "false"}
        return f"{self.address}/logs?{urlencode(parameters, quote_via=quote)}"


class JaegerLink(NamedTuple):
    """The traces of a service in Jaeger's search page."""

    address: str
    service: str

    def url(self, start: datetime, end: datetime, operation: str) -> str:
        times = {"lookback": "custom", "start": f"{_milliseconds(start)}000", "end": f"{_milliseconds(end)}000"}
        query = {"service": self.service, "operation": operation}
        return f"{self.address}/search?{urlencode(query | times, quote_via=quote)}"


MetricLink = PrometheusLink | CloudWatchLink | DatadogMetricLink
LogsLink = LogsInsightsLink | DatadogLogsLink


def _milliseconds(at: datetime) -> str:
    return str(int(at.timestamp() * 1000))


def _aws_time(at: datetime) -> str:
    return f"{at:%Y-%m-%dT%H:%M:%S}.000Z"


def _console(region: str) -> str:
    return f"https://{region}.console.aws.amazon.com/cloudwatch/home?region={region}"


def _jsurl(value: object) -> str:
    """Encode texts, lists and objects as JSURL, which the AWS console uses for the state of its pages."""
    if isinstance(value, Mapping):
        return f"~({'~'.join(f'{key}{_jsurl(each)}' for key, each in value.items())})"
    if isinstance(value, Sequence) and not isinstance(value, str):
        return f"~({''.join(map(_jsurl, value))})"
    return "~'" + re.sub(r"[^A-Za-z0-9_.-]", _jsurl_escape, str(value))


def _jsurl_escape(match: re.Match[str]) -> str:
    if ord(match[0]) < 0x100:
        return f"*{ord(match[0]):02x}"
    return "**" + match[0].encode("utf-16-be", "surrogatepass").hex("|", 2).replace("|", "**")
