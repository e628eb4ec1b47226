"""Provides Loki as a source of logs, and reports the health of that source."""

from dataclasses import dataclass
from urllib.parse import urlsplit

from incident_commander.core.files.file_copy import FileSource
from incident_commander.core.ports import SourceUnavailable
from incident_commander.core.telemetry import LogRecord, Suspect, Window
from incident_commander.core.utilities.breaker import Breaker
from incident_commander.core.utilities.http import create_http_client

from ..http_source import HttpSource
from ..json_api import REQUEST_SECONDS, parse_basic_auth
from ..prometheus.queries import load_queries
from ..source import SourceMisconfigured, SourceState
from .client import LokiClient
from .logs import LokiLogs
from .services import LokiServices


@dataclass(frozen=True, slots=True)
class LokiAt:
    """The settings for connecting to a Loki server.

    Attributes:
        token: A bearer token. As an alternative, `basic_auth` takes `user:password`. `tenant` is for multi-tenant
            servers.
        match: Matchers for every selector, such as `cluster="prod"`.
        queries: The user's Prometheus queries file, which defines the labels that identify a service.
    """

    url: str
    token: str = ""
    basic_auth: str = ""
    tenant: str = ""
    match: str = ""
    queries: FileSource | None = None


class LokiSource(HttpSource):
    """A source of Loki logs. Creating it makes no network call.

    Args:
        seconds: How long one request may take.
        breaker: The circuit breaker to use, or None to create one.

    Raises:
        SourceMisconfigured: A setting or the queries file is not valid.
    """

    def __init__(self, at: LokiAt, seconds: float = REQUEST_SECONDS, breaker: Breaker | None = None) -> None:
        _check_url(at.url)
        user = parse_basic_auth("IC_LOKI", at.basic_auth, at.token)
        headers = {}
        if at.token:
            headers["Authorization"] = f"Bearer {_header('IC_LOKI_TOKEN', at.token)}"
        if at.tenant:
            headers["X-Scope-OrgID"] = _header("IC_LOKI_TENANT", at.tenant)
        client = LokiClient(at.url, create_http_client(headers=headers, auth=user), seconds, breaker)
        services = LokiServices(client, load_queries(at.queries).labels, at.match.strip("{}, "))
        self._logs = LokiLogs(client, services)
        super().__init__(client)

    async def logs(self, window: Window) -> tuple[LogRecord, ...]:
        """Return the errors and warnings of a window, and a sample of the other lines."""
        return await self._tracked(self._logs.logs(window), "{} log lines read")

    async def routine_logs(self, suspect: Suspect, window: Window) -> tuple[LogRecord, ...]:
        return await self._logs.routine_logs(suspect, window)

    async def check(self) -> SourceState:
        """Check the source by running the error queries, and return its state."""
        try:
            labels, gaps = await self._logs.probe()
        except SourceUnavailable as error:
            return self._problem("down", error.gap)
        if gaps:
            return self._problem("degraded", gaps[0])
        named = ", ".join(f"{count} named by the label {label}" for label, count in labels.items())
        return self._last.note("ok", f"services with logs: {named}")


def _check_url(url: str) -> None:
    try:
        place = urlsplit(url)
        valid = place.scheme in ("http", "https") and place.hostname and place.port != 0
    except ValueError:  # a port that is no number, or half an IPv6 address
        valid = False
    if not valid or place.query or place.fragment:
        raise SourceMisconfigured("IC_LOKI_URL must be the URL of a Loki server, such as http://127.0.0.1:3100")
    if place.username is not None:
        raise SourceMisconfigured("IC_LOKI_URL contains credentials; move them to IC_LOKI_BASIC_AUTH")


def _header(name: str, value: str) -> str:
    """Validate a value for an HTTP header, and strip whitespace such as a file's trailing newline."""
    value = value.strip()
    if not (value.isascii() and value.isprintable()):
        raise SourceMisconfigured(f"{name} has a character that an HTTP header cannot contain; copy it again")
    return value
