"""Provides Prometheus as a telemetry source, and reports the health of that source."""

import json
import time
from collections.abc import Sequence
from dataclasses import dataclass, replace
from decimal import Decimal
from functools import partial
from urllib.parse import urlsplit

from incident_commander.core.alert import DEMO_RUN_LABEL, Alert
from incident_commander.core.diagnosis.risk import Capacities, Capacity
from incident_commander.core.files.file_copy import FileSource
from incident_commander.core.ports import QueryFailed, SourceUnavailable
from incident_commander.core.telemetry import (
    AlertSignal,
    Details,
    Firing,
    Gap,
    Incomplete,
    MetricSeries,
    QueryResult,
    Suspect,
    Topology,
    Window,
)
from incident_commander.core.utilities.breaker import Breaker
from incident_commander.core.utilities.http import create_http_client

from ..http_source import HttpSource
from ..json_api import REQUEST_SECONDS, ApiError, parse_basic_auth
from ..source import SourceMisconfigured, SourceState, summarise_gaps
from ..ttl_cache import TtlCache
from .alert_rules.firings import read_firings
from .alert_rules.probe_failures import add_probe_failures
from .alert_rules.signals import PrometheusSignals
from .capacity.capacities import NAME, PAGE, POINTS, PrometheusCapacityScan
from .client import PrometheusClient
from .cloudwatch import add_service_name_fallback
from .connection import build_prometheus_headers, parse_label_matchers, parse_prometheus_url
from .discovery import PrometheusDiscovery
from .metrics import KEPT_SECONDS, PrometheusMetrics
from .model_queries import evaluate_model_query
from .pace import INTERVAL, PrometheusGrid
from .queries import load_queries
from .services.inventory import Surveyor
from .services.topology import PrometheusTopology
from .sigv4 import Signing, SigV4
from .trial import PrometheusTrial, run_trial

_AMP_USD_PER_SAMPLE = Decimal("0.10") / 10**9  # https://aws.amazon.com/prometheus/pricing/


@dataclass(frozen=True, slots=True)
class PrometheusAt:
    """The settings for connecting to a Prometheus server.

    Attributes:
        token: A bearer token. As an alternative, `basic_auth` takes `user:password`. `headers` adds other headers, such
            as a tenant ID.
        match: Matchers for every selector, such as `cluster="prod"`.
        queries: A user-supplied queries file.
        run: The demo run whose metrics to read. If it is empty, the metrics of all demo runs are excluded.
        sigv4: The AWS service and region to sign for, such as `aps:eu-west-1`. By default they are taken from the URL.
        is_saved: Whether the settings came from the Setup page or `init`, rather than from the environment.
    """

    url: str
    token: str = ""
    basic_auth: str = ""
    headers: tuple[tuple[str, str], ...] = ()
    match: str = ""
    queries: FileSource | None = None
    run: str = ""
    sigv4: str = ""
    is_saved: bool = False


class PrometheusSource(HttpSource):
    """A source of Prometheus metrics and topology. Creating it makes no network call.

    Args:
        seconds: How long one request may take.
        breaker: The circuit breaker to use, or None to create one.

    Raises:
        SourceMisconfigured: A setting or the queries file is not valid.
    """

    scan_name = NAME

    def __init__(self, at: PrometheusAt, seconds: float = REQUEST_SECONDS, breaker: Breaker | None = None) -> None:
        url = parse_prometheus_url(at.url)
        user = parse_basic_auth("IC_PROMETHEUS", at.basic_auth, at.token)
        headers = build_prometheus_headers(at.headers, at.token)
        signing = Signing.of(url, at.sigv4)
        if signing and (at.token or at.basic_auth):
            raise SourceMisconfigured(
                "queries to AWS are signed; remove IC_PROMETHEUS_TOKEN and IC_PROMETHEUS_BASIC_AUTH"
            )
        cloudwatch = signing is not None and signing.service == "monitoring"
        queries = add_service_name_fallback(load_queries(at.queries)) if cloudwatch else load_queries(at.queries)
        world = ",".join((f"{DEMO_RUN_LABEL}={json.dumps(at.run)}", *parse_label_matchers(at.match)))
        signer = SigV4(signing) if signing else None
        http = create_http_client(headers=headers, auth=user or signer)
        # Mimir and the hosted services have no pages. Their URLs have a path, which few other servers have.
        has_pages = signing is None and not urlsplit(url).path.strip("/")
        self._client = PrometheusClient(url, http, seconds, breaker, cloudwatch, at.is_saved, has_pages)
        self._match = world
        self._surveyor = Surveyor(self._client, queries, world)
        self._metrics = PrometheusMetrics(self._client, queries, world, self._surveyor)
        self._discovery = PrometheusDiscovery(self._client, queries, world)
        self._signals = PrometheusSignals(self._client, world)
        self._topology = PrometheusTopology(self._client, queries, world, self._surveyor)
        scanner = PrometheusClient(url, http, seconds, None, cloudwatch, at.is_saved)
        self._scan = partial(PrometheusCapacityScan, scanner, queries, world, self._surveyor)
        self._is_charged = signing is not None and not cloudwatch
        self._try = partial(run_trial, self._metrics, self._discovery, len(queries.metrics), _remedy_if_empty(at))
        self._trials = self._client.attach_cache(TtlCache[int, PrometheusTrial](KEPT_SECONDS, max_entries=1))
        self._failures = 0  # a trial from before a failed read proves nothing
        super().__init__(self._client, *(part.close for part in (self._surveyor, signer) if part is not None))

    async def metrics(self, window: Window) -> tuple[MetricSeries, ...]:
        try:
            found = await self._tracked(self._metrics.metrics(window), "{} series read")
        except SourceUnavailable:
            self._failures += 1
            raise
        if isinstance(found, Incomplete):
            self._failures += 1
        return found

    async def details(self, suspects: Sequence[Suspect], window: Window) -> Details:
        server = await self._metrics.server(window)
        return await self._discovery.details(
            suspects, PrometheusGrid.of_details(window, server.pace, time.time()), server
        )

    async def signals(
        self, alerts: Sequence[Alert], window: Window, metrics: Sequence[MetricSeries]
    ) -> tuple[AlertSignal | None, ...]:
        """Return the value and threshold behind each alert. The server is not queried if it is known to be down."""
        if self._last.state.state == "down":
            return (None,) * len(alerts)
        pace = (await self._metrics.server(window)).pace
        signals = await self._signals.signals(alerts, window, metrics, pace)
        probes, grid = (await self._surveyor.current()).probes, PrometheusGrid.of_details(window, pace, time.time())
        return await add_probe_failures(self._client, self._match, grid, probes, alerts, signals)

    async def query(self, promql: str, window: Window) -> QueryResult:
        try:
            pace = (await self._metrics.server(window)).pace
        except SourceUnavailable as error:
            raise QueryFailed(f"{error.gap.reason}.") from error
        return await evaluate_model_query(
            self._client, self._match, promql, PrometheusGrid.of_query(window, pace, time.time()), pace
        )

    async def topology(self) -> Topology:
        return await self._topology.topology()

    async def known_topology(self) -> Topology:
        return await self._topology.topology(waits=False)

    async def service_names(self) -> Topology:
        return (await self._surveyor.current()).topology

    async def firings(self, window: Window) -> tuple[Firing, ...]:
        """Return the alert firing periods in a window of up to a day. See `read_firings`."""
        return await read_firings(self._client, self._match, window)

    async def scan_cost(self, max_queries: int) -> Decimal | None:
        """Estimate the cost in USD of a scan that uses its whole budget. Only Amazon's service charges for queries."""
        return max_queries * 2 * PAGE * POINTS * _AMP_USD_PER_SAMPLE if self._is_charged else None

    async def capacities(self, window: Window, max_queries: int, cursor: str = "") -> Capacities:
        """Read the history of the resources that have a limit or an expiry. CloudWatch's PromQL cannot list them."""
        return Capacities() if self._client.cloudwatch else await self._scan().capacities(window, max_queries, cursor)

    async def capacities_of(self, locators: tuple[str, ...], window: Window) -> tuple[Capacity, ...]:
        """Read some resources again. A resource that no longer exists is omitted."""
        return await self._scan().capacities_of(locators, window) if locators else ()

    async def check(self, *, anew: bool = False) -> SourceState:
        """Check the source by running an investigation's queries. The result is cached for a minute.

        Args:
            anew: Whether to confirm that the server still responds, even if a cached result exists.
        """
        try:
            if anew:
                await self._client.scalar(INTERVAL)
            trial = await self._trials.get(self._failures, self._try)
        except ApiError as error:
            return self._problem("down", error)
        except SourceUnavailable as error:
            return self._last.note("down", summarise_gaps(error.gaps))
        if not trial.found:
            return self._last.note("degraded", summarise_gaps(trial.gaps or trial.advice))
        # Advice is not stored: incidents that wait for this source go on when its stored state is ok.
        state = self._last.note("ok", trial.found)
        return replace(state, state="degraded", detail=summarise_gaps(trial.advice)) if trial.advice else state

    async def advice(self) -> tuple[Gap, ...]:
        """Return the configuration problems that are detected only by a connection check.

        The result is empty if the metrics cannot be read.
        """
        try:
            return (await self._trials.get(self._failures, self._try)).advice
        except SourceUnavailable:
            return ()


def _remedy_if_empty(at: PrometheusAt) -> str:
    """Return advice about the settings that can cause all queries to succeed without returning data."""
    causes = (
        *(["check that stored series have the labels in IC_PROMETHEUS_MATCH"] if at.match else []),
        *(["check the tenant in IC_PROMETHEUS_HEADERS"] if at.headers else []),
    )
    checks = ", ".join(causes or ["check that it scrapes your services"])
    return f"{checks}, or describe your metrics with IC_PROMETHEUS_QUERIES"
