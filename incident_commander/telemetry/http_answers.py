"""Sends HTTP queries for telemetry sources, with a limit on response size and retries on dropped connections."""

from dataclasses import dataclass

import httpx

from incident_commander.core.utilities.http import HttpFailed, describe_http_failure, read_limited_body

MAX_CONNECTION_ATTEMPTS = 3
"""The maximum number of attempts for a query whose connection is dropped before the response begins."""

_DROPPED = (httpx.ReadError, httpx.WriteError, httpx.RemoteProtocolError)


@dataclass(frozen=True, slots=True)
class HttpResponse:
    """A complete HTTP response with a decompressed body."""

    status: int
    headers: httpx.Headers
    body: bytes


async def send_http_query(http: httpx.AsyncClient, query: httpx.Request, max_bytes: int) -> HttpResponse:
    """Send a read-only request and return the response.

    The request is retried if its connection is dropped, because a dropped connection does not mean that the server is
    down. Load balancers, servers and the connection pool all close idle connections, sometimes just as a request
    begins.

    Raises:
        AnswerTooLarge: The body is longer than `max_bytes`.
        httpx.HTTPError: No complete response was received.
    """
    response = await _send(http, query)
    try:
        return HttpResponse(response.status_code, response.headers, await read_limited_body(response, max_bytes))
    finally:
        await response.aclose()


def describe_no_response(server: str, failure: HttpFailed, seconds: float) -> str:
    """Return a message that explains why a server did not respond. `seconds` is the request's timeout."""
    if failure.is_timeout and not failure.is_explained:
        return f"{server} gave no answer in time ({seconds:g} s)"
    return f"{server} did not answer: {describe_http_failure(failure.error, str(failure.error))}"


async def _send(http: httpx.AsyncClient, query: httpx.Request) -> httpx.Response:
    for _ in range(MAX_CONNECTION_ATTEMPTS - 1):
        try:
            return await http.send(query, stream=True)
        except _DROPPED:
            continue
    return await http.send(query, stream=True)
