"""Sends HTTP queries for telemetry sources, with a limit on response size and retries on dropped connections."""

from collections.abc import Mapping
from dataclasses import dataclass
from datetime import UTC, datetime
from email.utils import parsedate_to_datetime

import httpx

MAX_CONNECTION_ATTEMPTS = 3
"""The maximum number of attempts for a query whose connection is dropped before the response begins."""

_DROPPED = (httpx.ReadError, httpx.WriteError, httpx.RemoteProtocolError)
_MAX_PAUSE_SECONDS = 86400.0


class AnswerTooLarge(Exception):
    """A response exceeds the size limit. The message is a phrase such as `larger than 16 MiB`."""


@dataclass(frozen=True, slots=True)
class HttpResponse:
    """A complete HTTP response with a decompressed body."""

    status: int
    headers: httpx.Headers
    body: bytes


async def send_http_query(http: httpx.AsyncClient, query: httpx.Request, most_bytes: int) -> HttpResponse:
    """Send a read-only request and return the response.

    The request is retried if its connection is dropped, because a dropped connection does not mean that the server is
    down. Load balancers, servers and the connection pool all close idle connections, sometimes just as a request
    begins.

    Raises:
        TooLarge: The body is longer than `most_bytes`.
        httpx.HTTPError: No complete response was received.
    """
    response = await _send(http, query)
    try:
        body = bytearray()
        async for part in response.aiter_bytes():
            body += part
            if len(body) > most_bytes:
                raise AnswerTooLarge(f"larger than {most_bytes // 2**20} MiB")
    finally:
        await response.aclose()
    return HttpResponse(response.status_code, response.headers, bytes(body))


def is_late(error: Exception) -> bool:
    """Return whether an error is a timeout."""
    return isinstance(error, TimeoutError | httpx.TimeoutException)


def describe_no_response(server: str, error: Exception, seconds: float) -> str:
    """Return a message that explains why a server did not respond. `seconds` is the request's timeout."""
    if is_late(error):
        return f"{server} gave no answer in time ({seconds:g} s)"
    return f"{server} did not answer: {str(error) or type(error).__name__}"


def parse_retry_delay(headers: Mapping[str, str], name: str = "retry-after") -> float | None:
    """Return the delay in seconds from a header such as Retry-After, capped at one day.

    Return None if the header is missing or invalid.
    """
    given = headers.get(name, "").strip()
    if given.isascii() and given.replace(".", "", 1).isdigit():
        return min(float(given), _MAX_PAUSE_SECONDS)
    try:
        until = parsedate_to_datetime(given)
    except (ValueError, OverflowError):
        return None
    left = until.replace(tzinfo=until.tzinfo or UTC) - datetime.now(UTC)
    return min(max(0.0, left.total_seconds()), _MAX_PAUSE_SECONDS)


async def _send(http: httpx.AsyncClient, query: httpx.Request) -> httpx.Response:
    for _ in range(MAX_CONNECTION_ATTEMPTS - 1):
        try:
            return await http.send(query, stream=True)
        except _DROPPED:
            continue
    return await http.send(query, stream=True)
