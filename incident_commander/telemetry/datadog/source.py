"""Provides Datadog as a source of metrics and logs, and reports the health of that source."""

import copy
import re
import time
from collections.abc import Awaitable, Sequence
from dataclasses import dataclass
from decimal import Decimal
from typing import Self

from incident_commander.core.diagnosis.risk import Capacities, Capacity
from incident_commander.core.files.file_copy import FileSource
from incident_commander.core.ports import SourceUnavailable
from incident_commander.core.telemetry import Gap, Incomplete, LogRecord, MetricSeries, Signal, Window, get_result_gaps
from incident_commander.core.texts.wording import format_count
from incident_commander.core.utilities.breaker import Breaker

from ..http_source import HttpSource
from ..json_api import REQUEST_SECONDS, ApiError, validate_secret_setting, validate_url_setting
from ..source import SourceMisconfigured, SourceState, summarise_gaps
from .capacities import NAME, DatadogCapacityScan
from .client import DatadogClient, ScanClient
from .environments import build_metric_scope, list_env_tags
from .logs import DatadogLogs
from .metrics import DatadogMetrics
from .readings import load_readings

_SITE = re.compile(r"^(?:https?://)?(?:app\.|api\.)?([a-z0-9-]+(?:\.[a-z0-9-]+)+)/?$")
_ENV = re.compile(r"^(?:[\w./:-]+|\*)$")


@dataclass(frozen=True, slots=True)
class DatadogAt:
    """The settings for connecting to a Datadog organisation.

    Attributes:
        site: The Datadog site, such as `datadoghq.eu`. If `url` is set, it overrides the site's API address.
        env: The value of the `env` tag to filter by, `*` for all, or empty for each incident's environment.
        metrics: A user-supplied file of metric definitions.
    """

    api_key: str
    app_key: str
    site: str = "datadoghq.com"
    url: str = ""
    env: str = ""
    metrics: FileSource | None = None


class DatadogSource(HttpSource):
    """A source of Datadog metrics and logs. Creating it makes no network call.

    Args:
        seconds: How long one request may take.
        breaker: The circuit breaker to use, or None to create one.

    Raises:
        SourceMisconfigured: A setting or the metrics file is not valid.
    """

    scan_name = NAME

    def __init__(self, at: DatadogAt, seconds: float = REQUEST_SECONDS, breaker: Breaker | None = None) -> None:
        if not at.api_key or not at.app_key:
            raise SourceMisconfigured("Datadog needs both IC_DATADOG_API_KEY and IC_DATADOG_APP_KEY; set the other too")
        self._env = env = at.env.strip().strip("\"'").removeprefix("env:")
        if at.env and not _ENV.match(env):
            raise SourceMisconfigured(f"IC_DATADOG_ENV is {at.env!r}; give one value of the tag env, such as prod")
        url = (
            validate_url_setting("IC_DATADOG_URL", at.url, "https://api.datadoghq.eu")
            if at.url
            else address_of(at.site)
        )
        headers = {
            "DD-API-KEY": validate_secret_setting("IC_DATADOG_API_KEY", at.api_key),
            "DD-APPLICATION-KEY": validate_secret_setting("IC_DATADOG_APP_KEY", at.app_key),
        }
        self._client = DatadogClient(url, headers, seconds, breaker)
        self._scan_client = ScanClient(url, headers, 3 * seconds, None)
        self._readings = load_readings(at.metrics)
        self._scan = DatadogCapacityScan(self._scan_client, self._readings, env)
        self._metrics = DatadogMetrics(self._client, self._readings, build_metric_scope(env))
        self._logs = DatadogLogs(self._client, env)
        super().__init__(self._client)
        self._down: set[Signal] = set()

    def select_environment(self, name: str) -> Self:
        """Return a source for the metrics and logs of one environment. See `MultiEnvironmentSource`."""
        if self._env:
            return self
        selected, tags = copy.copy(self), list_env_tags(name)
        selected._metrics = DatadogMetrics(self._client, self._readings, build_metric_scope(*tags))
        selected._logs = DatadogLogs(self._client, *tags)
        return selected

    async def metrics(self, window: Window) -> tuple[MetricSeries, ...]:
        return await self._noted("metrics", self._metrics.metrics(window))

    async def logs(self, window: Window) -> tuple[LogRecord, ...]:
        """Return the error and warning lines of a window."""
        return await self._noted("logs", self._logs.logs(window))

    async def scan_cost(self, max_queries: int) -> Decimal | None:
        """Return None, because Datadog does not charge for queries."""
        return None

    async def capacities(self, window: Window, max_queries: int, cursor: str = "") -> Capacities:
        return await self._scan.capacities(window, max_queries, cursor)

    async def capacities_of(self, locators: tuple[str, ...], window: Window) -> tuple[Capacity, ...]:
        return await self._scan.capacities_of(locators, window)

    async def close(self) -> None:
        await super().close()
        await self._scan_client.close()

    async def check(self) -> SourceState:
        """Check the source by running an investigation's metric queries and a log search."""
        now, trouble = int(time.time() * 1000), ""
        try:
            await self._client.logs("*", now - 900_000, now, 1)
        except ApiError as error:
            trouble = f"{error.reason}; {error.remedy}"
        try:
            series = await self._metrics.recent()
        except SourceUnavailable as error:
            if trouble:
                return self._last.note("down", summarise_gaps(error.gaps))
            return self._last.note("degraded", f"logs can be read, but metrics cannot: {summarise_gaps(error.gaps)}")
        if trouble:
            return self._last.note("degraded", f"metrics can be read, but logs cannot: {trouble}")
        if isinstance(series, Incomplete):
            return self._last.note("degraded", summarise_gaps(series.gaps))
        if not series:
            by_default = "add yours with IC_DATADOG_METRICS, or set IC_DATADOG_ENV if they are not from production"
            remedy = "check the tag in IC_DATADOG_ENV" if self._env else by_default
            return self._last.note("degraded", f"its queries returned no metrics for the last half hour; {remedy}")
        services, metrics = {each.service for each in series}, {each.metric for each in series}
        found = f"queries for {format_count(len(services), 'service')} returned {format_count(len(metrics), 'metric')}"
        return self._last.note("ok", f"{found}; logs can be read")

    async def _noted[T](self, signal: Signal, reading: Awaitable[tuple[T, ...]]) -> tuple[T, ...]:
        self._down.discard(signal)
        try:
            found = await reading
        except SourceUnavailable as error:
            self._down.add(signal)
            self._note(signal, error.gaps)
            raise
        self._note(signal, get_result_gaps(found))
        return found

    def _note(self, signal: Signal, gaps: Sequence[Gap]) -> None:
        self._last.note_gaps(signal, gaps, "down" if self._down == {*self._last.gaps, signal} else "degraded")


def address_of(site: str) -> str:
    """Return the API address of a Datadog site. The site may also be given as the URL of its web app.

    Raises:
        SourceMisconfigured: The value is not a valid site.
    """
    found = _SITE.match(site.strip().lower())
    if found is None:
        raise SourceMisconfigured(f"IC_DATADOG_SITE is {site!r}; give a site such as datadoghq.eu or us5.datadoghq.com")
    return f"https://api.{found[1]}"
