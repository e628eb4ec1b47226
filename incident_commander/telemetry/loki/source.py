"""A Loki as a telemetry source: its logs and its state."""

from dataclasses import dataclass
from pathlib import Path
from urllib.parse import urlsplit

import httpx

from ...domain.breaker import Breaker
from ...domain.ports import SourceUnavailable
from ...domain.telemetry import Incomplete, LogRecord, Window
from ..prometheus.queries import load_queries
from ..source import LastSeen, SourceMisconfigured, SourceState
from .client import LokiClient
from .logs import LokiLogs
from .services import LokiServices

REQUEST_SECONDS = 10.0


@dataclass(frozen=True, slots=True)
class LokiAt:
    """The address of a Loki, and how to query it.

    Attributes:
        token: A bearer token; basic_auth: `user:password`; tenant: for a Loki with several tenants.
        match: Matchers for every selector, such as `cluster="prod"`.
        queries: A user's file of Prometheus queries, for the labels that name a service.
    """

    url: str
    token: str = ""
    basic_auth: str = ""
    tenant: str = ""
    match: str = ""
    queries: Path | None = None


class LokiSource:
    """See LogsPort and Source. Creating it makes no network call.

    Args:
        seconds: How long one request may take.
        breaker: The circuit breaker for a server that is down; None: a new one.

    Raises:
        SourceMisconfigured: a setting or the file of queries is not valid.
    """

    def __init__(self, at: LokiAt, seconds: float = REQUEST_SECONDS, breaker: Breaker | None = None) -> None:
        _check_url(at.url)
        user, colon, password = at.basic_auth.partition(":")
        if at.token and at.basic_auth:
            raise SourceMisconfigured("IC_LOKI_TOKEN and IC_LOKI_BASIC_AUTH are both set; keep one")
        if at.basic_auth and not colon:
            raise SourceMisconfigured("IC_LOKI_BASIC_AUTH is not user:password")
        headers = {}
        if at.token:
            headers["Authorization"] = f"Bearer {_header('IC_LOKI_TOKEN', at.token)}"
        if at.tenant:
            headers["X-Scope-OrgID"] = _header("IC_LOKI_TENANT", at.tenant)
        self._http = httpx.AsyncClient(headers=headers, auth=(user, password) if at.basic_auth else None, timeout=None)
        self._client = LokiClient(at.url, self._http, seconds, breaker)
        self._services = LokiServices(self._client, load_queries(at.queries).labels, at.match.strip("{}, "))
        self._logs = LokiLogs(self._client, self._services)
        self._last = LastSeen(self._client.name)

    async def logs(self, window: Window) -> tuple[LogRecord, ...]:
        """See LogsPort."""
        try:
            found = await self._logs.logs(window)
        except SourceUnavailable as error:
            self._last.note("down", f"{error.gap.reason}; {error.gap.remedy}")
            raise
        if isinstance(found, Incomplete):
            self._last.note("degraded", f"{found.gaps[0].reason}; {found.gaps[0].remedy}")
        else:
            self._last.note("ok", f"{len(found)} log lines read")
        return found

    def seen(self) -> SourceState:
        """See Source."""
        return self._last.state

    async def check(self) -> SourceState:
        """See Source."""
        try:
            labels, gaps = await self._logs.probe()
        except SourceUnavailable as error:
            return self._last.note("down", f"{error.gap.reason}; {error.gap.remedy}")
        if gaps:
            return self._last.note("degraded", f"{gaps[0].reason}; {gaps[0].remedy}")
        named = ", ".join(f"{count} named by the label {label}" for label, count in labels.items())
        return self._last.note("ok", f"services with logs: {named}")

    async def close(self) -> None:
        """See Source."""
        self._logs.close()
        self._services.close()
        await self._http.aclose()


def _check_url(url: str) -> None:
    try:
        place = urlsplit(url)
        valid = place.scheme in ("http", "https") and place.hostname and place.port != 0
    except ValueError:  # a port that is no number, or half an IPv6 address
        valid = False
    if not valid or place.query or place.fragment:
        raise SourceMisconfigured("IC_LOKI_URL is not the address of a Loki, such as http://127.0.0.1:3100")
    if place.username is not None:
        raise SourceMisconfigured("IC_LOKI_URL holds a user; put user:password into IC_LOKI_BASIC_AUTH")


def _header(name: str, value: str) -> str:
    """A value for an HTTP header, without the line break that files end with."""
    value = value.strip()
    if not (value.isascii() and value.isprintable()):
        raise SourceMisconfigured(f"{name} has a character that an HTTP header cannot contain; copy it again")
    return value
