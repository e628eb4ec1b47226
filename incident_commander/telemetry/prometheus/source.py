"""A Prometheus as a telemetry source: its ports and its state."""

import json
import time
from collections.abc import Sequence
from dataclasses import dataclass
from pathlib import Path
from urllib.parse import urlsplit

import httpx

from ...domain.alert import PRACTICE_RUN_LABEL, Alert
from ...domain.breaker import Breaker
from ...domain.ports import SourceUnavailable
from ...domain.telemetry import AlertSignal, Details, Firing, Incomplete, MetricSeries, Suspect, Topology, Window
from ..json_api import checked_secret
from ..source import LastSeen, SourceMisconfigured, SourceState
from .client import PrometheusClient, PrometheusError
from .cloudwatch import with_resource_names
from .discovery import Discovery
from .firings import read_firings
from .metrics import PrometheusMetrics
from .pace import Grid
from .queries import load_queries
from .signals import PrometheusSignals
from .sigv4 import Signing, SigV4
from .topology import PrometheusTopology

REQUEST_SECONDS = 10.0


@dataclass(frozen=True, slots=True)
class PrometheusAt:
    """The address of a Prometheus, and how to query it.

    Attributes:
        token: A bearer token; basic_auth: `user:password`; headers: any others that it needs, such as a tenant.
        match: Matchers for every selector, such as `cluster="prod"`.
        queries: A user's file of queries.
        run: The practice run whose metrics to read; empty: those of no practice run.
        sigv4: The AWS service and region to sign for, as `aps:eu-west-1`; empty: those in the URL, if any.
        is_saved: Whether it was entered on the Setup page or with `init`, and not in the environment.
    """

    url: str
    token: str = ""
    basic_auth: str = ""
    headers: tuple[tuple[str, str], ...] = ()
    match: str = ""
    queries: Path | None = None
    run: str = ""
    sigv4: str = ""
    is_saved: bool = False


class PrometheusSource:
    """See MetricsPort, TopologyPort and Source. Creating it makes no network call.

    Args:
        seconds: How long one request may take.
        breaker: The circuit breaker for a server that is down; None: a new one.

    Raises:
        SourceMisconfigured: a setting or the file of queries is not valid.
    """

    def __init__(self, at: PrometheusAt, seconds: float = REQUEST_SECONDS, breaker: Breaker | None = None) -> None:
        place = urlsplit(at.url)
        if place.scheme not in ("http", "https") or not place.hostname or place.query or place.fragment:
            raise SourceMisconfigured(
                f"IC_PROMETHEUS_URL is {at.url!r}; give the address of a Prometheus, such as http://127.0.0.1:9090"
            )
        if place.username is not None:
            raise SourceMisconfigured("IC_PROMETHEUS_URL holds a user; put user:password into IC_PROMETHEUS_BASIC_AUTH")
        if at.token and at.basic_auth:
            raise SourceMisconfigured("IC_PROMETHEUS_TOKEN and IC_PROMETHEUS_BASIC_AUTH are both set; keep one")
        user, colon, password = at.basic_auth.partition(":")
        if at.basic_auth and not colon:
            raise SourceMisconfigured("IC_PROMETHEUS_BASIC_AUTH is not user:password")
        headers = {name: checked_secret("IC_PROMETHEUS_HEADERS", value) for name, value in at.headers}
        if at.token:
            headers["Authorization"] = f"Bearer {checked_secret('IC_PROMETHEUS_TOKEN', at.token)}"
        signing = Signing.of(at.url, at.sigv4)
        if signing and (at.token or at.basic_auth):
            raise SourceMisconfigured(
                "queries to AWS are signed; remove IC_PROMETHEUS_TOKEN and IC_PROMETHEUS_BASIC_AUTH"
            )
        cloudwatch = signing is not None and signing.service == "monitoring"
        queries = with_resource_names(load_queries(at.queries)) if cloudwatch else load_queries(at.queries)
        world = f"{PRACTICE_RUN_LABEL}={json.dumps(at.run)}" + (f",{at.match}" if at.match else "")
        self._signer = SigV4(signing) if signing else None
        auth = (user, password) if at.basic_auth else self._signer
        self._http = httpx.AsyncClient(headers=headers, auth=auth, timeout=None)
        self._client = PrometheusClient(at.url, self._http, seconds, breaker, cloudwatch, is_saved=at.is_saved)
        self._match = world
        self._metrics = PrometheusMetrics(self._client, queries, world)
        self._discovery = Discovery(self._client, queries, world)
        self._signals = PrometheusSignals(self._client, world)
        self._topology = PrometheusTopology(self._client, queries, world)
        self._last = LastSeen(self._client.name)

    async def metrics(self, window: Window) -> tuple[MetricSeries, ...]:
        """See MetricsPort."""
        try:
            found = await self._metrics.metrics(window)
        except SourceUnavailable as error:
            self._last.note("down", f"{error.gap.reason}; {error.gap.remedy}")
            raise
        if isinstance(found, Incomplete):
            self._last.note("degraded", f"{found.gaps[0].reason}; {found.gaps[0].remedy}")
        else:
            self._last.note("ok", f"{len(found)} series read")
        return found

    async def details(self, suspects: Sequence[Suspect], window: Window) -> Details:
        """See DetailsPort."""
        server = await self._metrics.server(window)
        return await self._discovery.details(suspects, Grid.of_details(window, server.pace, time.time()), server)

    async def signals(
        self, alerts: Sequence[Alert], window: Window, metrics: Sequence[MetricSeries]
    ) -> tuple[AlertSignal | None, ...]:
        """See AlertRulesPort. A server that has just failed to give its metrics is not waited for a second time."""
        if self._last.state.state == "down":
            return (None,) * len(alerts)
        return await self._signals.signals(alerts, window, metrics, (await self._metrics.server(window)).pace)

    async def topology(self) -> Topology:
        """See TopologyPort."""
        return await self._topology.topology()

    async def firings(self, window: Window) -> tuple[Firing, ...]:
        """When alerts fired in a window of a day at most; see `read_firings`."""
        return await read_firings(self._client, self._match, window)

    def seen(self) -> SourceState:
        """See Source."""
        return self._last.state

    async def check(self, *, anew: bool = False) -> SourceState:
        """See Source. `anew`: do not use an answer of the last minutes."""
        try:
            there, every, interval = await self._metrics.found(anew=anew)
        except PrometheusError as error:
            return self._last.note("down", f"{error.reason}; {error.remedy}")
        if not there:
            return self._last.note(
                "degraded",
                f"it has none of the {every} expected metrics; correct IC_PROMETHEUS_MATCH, if it is set, or add yours "
                "with IC_PROMETHEUS_QUERIES",
            )
        return self._last.note("ok", f"it has {there} of the {every} expected metrics, scraped every {interval:g} s")

    async def close(self) -> None:
        """See Source."""
        self._metrics.close()
        self._discovery.close()
        self._signals.close()
        self._topology.close()
        if self._signer is not None:
            self._signer.close()
        await self._http.aclose()
