"""Calls the Datadog API for active metrics (v1), time series (v2) and logs (v2).

https://docs.datadoghq.com/api/latest/metrics/ and https://docs.datadoghq.com/api/latest/logs/
"""

import asyncio
import re
import time
from collections.abc import Mapping, Sequence
from dataclasses import dataclass
from urllib.parse import urlsplit

import httpx
import numpy as np
from pydantic import BaseModel, Field, JsonValue, ValidationError

from incident_commander.core.telemetry import FloatArray
from incident_commander.core.utilities.breaker import Breaker
from incident_commander.core.utilities.http import create_http_client
from incident_commander.core.utilities.retry_after import parse_retry_delay

from ..http_answers import HttpResponse
from ..json_api import ApiError, RateLimitedApi, Remedies

KEYS = "IC_DATADOG_API_KEY and IC_DATADOG_APP_KEY"
REACH = "check the network, IC_DATADOG_SITE and IC_DATADOG_URL"
PERMISSIONS = "metrics_read, timeseries_query and logs_read_data"
_SITE = re.compile(r"api\.(?:(?P<region>[a-z0-9]+)\.)?(?P<domain>datadoghq\.(?:com|eu)|ddog-gov\.com)")


@dataclass(frozen=True, slots=True, eq=False)
class DatadogSeries:
    """One series in a Datadog response. Instances are compared by identity.

    `tags` omits any grouping tag that the series lacks.

    Attributes:
        query: The index of the query that returned the series.
        values: One value for each time in the response, with NaN for missing values.
        unit_seconds: The number of seconds per unit, or None if the values are not known to be durations.
    """

    query: int
    tags: Mapping[str, str]
    values: FloatArray
    unit_seconds: float | None = None


@dataclass(frozen=True, slots=True, eq=False)
class DatadogQueryResult:
    """The series of several queries. `times` are the starts of the intervals, in Unix seconds."""

    times: FloatArray
    groups: tuple[DatadogSeries, ...]


class DatadogClient(RateLimitedApi):
    """A client for the API of one Datadog organisation.

    Attributes:
        app_url: The address of the organisation's web app. It is empty if the API is reached through a proxy.
    """

    def __init__(self, url: str, keys: Mapping[str, str], seconds: float, breaker: Breaker | None) -> None:
        name = f"Datadog {urlsplit(url).netloc.removeprefix('api.')}"
        remedies = Remedies(REACH, REACH, "restrict what is read with IC_DATADOG_ENV")
        site = _SITE.fullmatch(urlsplit(url).netloc)
        self.app_url = f"https://{site['region'] or 'app'}.{site['domain']}" if site else ""
        super().__init__(name, url, create_http_client(headers=keys), remedies, seconds, breaker)

    async def active_metrics(self, since: int) -> frozenset[str]:
        """Return the names of the metrics that were reported since a time in Unix seconds.

        Raises:
            ApiError: The request failed.
        """
        answer = await self.ask(_Names, "GET", "/api/v1/metrics", query={"from": str(since)})
        return frozenset(answer.metrics)

    async def timeseries(self, queries: Sequence[str], start: int, end: int, step: int) -> DatadogQueryResult:
        """Run several queries from `start` to `end` (Unix seconds), with intervals of `step` seconds.

        Datadog may use longer steps.

        Raises:
            ApiError: The request failed.
        """
        asked: list[JsonValue] = [
            {"data_source": "metrics", "name": f"q{number}", "query": query} for number, query in enumerate(queries)
        ]
        attributes: dict[str, JsonValue] = {
            "from": start * 1000,
            "to": end * 1000,
            "interval": step * 1000,
            "queries": asked,
        }
        body: dict[str, JsonValue] = {"data": {"type": "timeseries_request", "attributes": attributes}}
        answer = await self.ask(_Timeseries, "POST", "/api/v2/query/timeseries", body=body)
        if answer.errors:
            raise ApiError(f"{self.name} answered: {_said(answer.errors)}", "correct the metric in IC_DATADOG_METRICS")
        found = answer.data.attributes
        lengths = {len(values) for values in found.values}
        if len(found.series) != len(found.values) or lengths - {len(found.times)}:
            raise ApiError(f"{self.name} gave series that do not match their times", REACH)
        return DatadogQueryResult(
            np.array(found.times, dtype=np.float64) / 1000.0,
            tuple(
                DatadogSeries(
                    series.query_index,
                    _tags(series.group_tags),
                    np.array(values, dtype=np.float64),
                    series.unit_seconds,
                )
                for series, values in zip(found.series, found.values, strict=True)
            ),
        )

    async def logs(self, query: str, start: int, end: int, limit: int, cursor: str = "") -> LogPage:
        """Return one page of the log events that match a query, newest first.

        Args:
            start, end: The time range, in Unix milliseconds.
            cursor: The cursor from the previous page.

        Raises:
            ApiError: The request failed.
        """
        page: dict[str, JsonValue] = {"limit": limit, **({"cursor": cursor} if cursor else {})}
        body: dict[str, JsonValue] = {
            "filter": {"query": query, "from": str(start), "to": str(end)},
            "sort": "-timestamp",
            "page": page,
        }
        return await self.ask(LogPage, "POST", "/api/v2/logs/events/search", body=body)

    def _refusal(self, status: int, body: bytes) -> ApiError:
        try:
            said = _said(_Refusal.model_validate_json(body).errors)
        except ValidationError:
            said = ""
        reason = self._answered(status, said)
        if status == 401:
            return ApiError(reason, f"set {KEYS} to valid keys of this site")
        if status == 403:
            return ApiError(reason, f"check {KEYS}, and that the application key has the permissions {PERMISSIONS}")
        if status in (400, 422):
            return ApiError(reason, "correct the metric in IC_DATADOG_METRICS, or IC_DATADOG_ENV")
        return ApiError(reason, REACH)


class ScanClient(DatadogClient):
    """A client that leaves half of the organisation's rate limit to incidents."""

    _reserved_until = 0.0

    async def _send(self, request: httpx.Request) -> HttpResponse:
        if (pause := self._reserved_until - time.monotonic()) > 60:
            reason = f"the rest of the rate limit of {self.name} is kept for incidents for {pause:.0f} s"
            raise ApiError(reason, "raise its rate limit, or scan less often with IC_RISK_SCAN_MINUTES")
        await asyncio.sleep(max(pause, 0.0))
        answer = await super()._send(request)
        names = ("x-ratelimit-limit", "x-ratelimit-remaining", "x-ratelimit-reset")
        limit, left, reset = (parse_retry_delay(answer.headers, name) for name in names)
        if limit and left is not None and 2 * left <= limit:
            self._reserved_until = time.monotonic() + (reset or 0.0)
        return answer


def _said(errors: JsonValue) -> str:
    """Format the errors of a response, which may be a string, a list of strings, or objects with a title or detail."""
    several = errors if isinstance(errors, list) else [errors]
    texts = [each.get("detail") or each.get("title") if isinstance(each, dict) else each for each in several]
    return "; ".join(str(each) for each in texts if each)[:300]


def _tags(given: Sequence[str]) -> dict[str, str]:
    pairs = (each.partition(":") for each in given)
    return {name: value for name, _, value in pairs if value and value.upper() != "N/A"}


class _Names(BaseModel):
    metrics: list[str]


class _Unit(BaseModel):
    family: str = ""
    scale_factor: float = 1.0


class _Series(BaseModel):
    group_tags: list[str] = []
    query_index: int = 0
    unit: list[_Unit | None] | None = None

    @property
    def unit_seconds(self) -> float | None:
        """The number of seconds per unit, or None if the series does not use a unit of time."""
        first = self.unit[0] if self.unit else None
        return first.scale_factor if first is not None and first.family == "time" else None


class _Attributes(BaseModel):
    series: list[_Series] = []
    times: list[float] = []
    values: list[list[float | None]] = []


class _Data(BaseModel):
    attributes: _Attributes = _Attributes()


class _Timeseries(BaseModel):
    data: _Data = _Data()
    errors: JsonValue = None


class _Refusal(BaseModel):
    errors: JsonValue = None


class LogAttributes(BaseModel):
    """The reserved attributes of a log event. All other attributes are in `attributes`."""

    timestamp: JsonValue = None
    service: str | None = None
    host: str | None = None
    status: str | None = None
    message: str | None = None
    tags: list[str] = []
    attributes: dict[str, JsonValue] = {}


class LogEvent(BaseModel):
    """One log event in a page of search results."""

    attributes: LogAttributes = LogAttributes()


class _After(BaseModel):
    after: str | None = None


class _Warning(BaseModel):
    title: str = ""
    detail: str = ""


class _Meta(BaseModel):
    page: _After = _After()
    status: str = "done"
    warnings: list[_Warning] = []


class LogPage(BaseModel):
    """A page of log events."""

    data: list[LogEvent] = []
    meta: _Meta = Field(default=_Meta())

    @property
    def cursor(self) -> str:
        """The cursor of the next page, or an empty string if this is the last page."""
        return self.meta.page.after or ""

    @property
    def trouble(self) -> str:
        """The reason why the page might be incomplete, or an empty string if it is complete."""
        said = [warning.detail or warning.title for warning in self.meta.warnings]
        return "; ".join(each for each in said if each)[:300] or ("" if self.meta.status == "done" else "it timed out")
